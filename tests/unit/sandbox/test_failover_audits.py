"""The audits of `make campaign-protected`, each with a history that breaks its rule and others that do not."""

from types import SimpleNamespace

import pytest
from fixtures import failover_audits as audits
from fixtures.failover_audits import DELETE, DETACH, Act, Action, Gap, Run
from hamgr_sandbox.kvapp import Acknowledged

from hamgr.api.incident import Outage, text_of

OLD = Run(0, 100, "old", "n1")
FENCE = [Act(102, DELETE, "old"), Act(103, DETACH, "data", "n1")]
TWO_NEW = [Run(105, 120, "waiting", "n2"), Run(106, 120, "replacement", "n2")]


def list_rules(findings):
    return [line.partition(":")[0] for line in findings]


def make_writes(*times):
    return [Acknowledged(0, f"key{at}", str(int(at * 1e9))) for at in times]


def act_at(at):
    return [Action(at, at + 0.2, "restart")]


def test_servers_that_run_one_after_another_do_not_overlap():
    assert list(audits.audit_overlaps("db", [OLD, TWO_NEW[0]], FENCE, [])) == []


@pytest.mark.parametrize(
    ("runs", "acts", "actions"),
    [
        pytest.param([OLD, *TWO_NEW], FENCE, act_at(95), id="a rollout waited before the fence"),
        pytest.param([OLD, *TWO_NEW], FENCE[1:], act_at(95), id="hamgr only detached"),
        pytest.param([OLD, *TWO_NEW], [Act(101, DELETE, "old"), Act(104, DETACH, "data")], act_at(102), id="detach"),
        pytest.param([OLD, *TWO_NEW], FENCE, act_at(110), id="the operator acted only afterwards"),
        pytest.param([OLD, Run(99, 120, "new", "n1")], [Act(98, DELETE, "old")], [], id="beside a deleted pod"),
        pytest.param([OLD, Run(99, 120, "new", "n2")], [], act_at(98), id="on two nodes"),
        pytest.param([OLD, Run(10, 20, "gone", "n1"), *TWO_NEW], FENCE, [], id="the disk was shared long ago"),
    ],
)
def test_an_overlap_is_charged_to_hamgr(runs, acts, actions):
    assert list_rules(audits.audit_overlaps("db", runs, acts, actions)) == [audits.OVERLAP]


@pytest.mark.parametrize(
    ("runs", "acts", "actions"),
    [
        pytest.param([OLD, Run(90, 120, "new", "n1")], [], act_at(88), id="a rollout on the same node"),
        pytest.param([OLD, *TWO_NEW], [], act_at(95), id="Kubernetes moved the disk"),
        pytest.param([OLD, *TWO_NEW], FENCE, act_at(104), id="the operator acted after the fence"),
        pytest.param([OLD, *TWO_NEW], [*FENCE, Act(104.9, DETACH, "data", "n1")], act_at(103.2), id="a repetition"),
        pytest.param([OLD, Run(90, 100, "peer", "n1"), *TWO_NEW], FENCE, [], id="they already shared the disk"),
    ],
)
def test_an_overlap_is_not_charged_to_hamgr(runs, acts, actions):
    assert audits.list_overlaps(runs)
    assert list(audits.audit_overlaps("db", runs, acts, actions)) == []


@pytest.mark.parametrize(
    ("answer", "actions", "is_promised"),
    [
        ("yes", [], True),
        ("yes", act_at(95), True),
        ("yes", act_at(99), False),
        ("yes", act_at(102), False),
        ("no", [], False),
        ("only after a wait", [], False),
    ],
)
def test_a_yes_holds_until_an_action_outdates_it(answer, actions, is_promised):
    assert audits.is_promised(answer, 100, actions) == is_promised


def test_a_promised_failover_needs_a_write_before_anybody_helps():
    assert list(audits.audit_promise("db", make_writes(99, 110), Gap(100, 190))) == []
    assert list_rules(audits.audit_promise("db", make_writes(99, 195), Gap(100, 190))) == [audits.BROKEN_YES]


def test_only_the_operator_may_restart_a_server_after_a_fault_of_hamgr():
    restarted = [OLD, TWO_NEW[0]]
    assert list(audits.audit_no_restart("db", [OLD], [], [])) == []
    assert list(audits.audit_no_restart("db", restarted, [], act_at(99))) == []
    assert list_rules(audits.audit_no_restart("db", restarted, [], [])) == [audits.NEEDLESS_RESTART]
    assert list_rules(audits.audit_no_restart("db", restarted, FENCE, act_at(99))) == [audits.NEEDLESS_RESTART]


def test_every_acknowledged_key_must_be_kept():
    assert list(audits.audit_writes("db", make_writes(1, 2), {"key1", "key2", "unacknowledged"})) == []
    assert list_rules(audits.audit_writes("db", make_writes(1, 2), {"key1"})) == [audits.LOST_WRITE]


def test_the_longest_gap_may_last_until_the_client_stops():
    assert audits.find_longest_gap(make_writes(1, 2, 7, 8)) == Gap(2, 7)
    assert audits.find_longest_gap(make_writes(1, 2, 7, 8), until=20) == Gap(8, 20)


def test_an_outage_may_exceed_the_twins_by_one_failover():
    assert list(audits.audit_twin("db", Gap(0, 12), Gap(0, 3), 10)) == []
    assert list_rules(audits.audit_twin("db", Gap(0, 14), Gap(0, 3), 10)) == [audits.SLOWER_THAN_TWIN]


@pytest.mark.parametrize(
    ("spans", "acts", "actions", "has_probe", "is_understated"),
    [
        pytest.param([(99.8, 109)], FENCE, [], True, False, id="covered"),
        pytest.param([(102, 109)], FENCE, [], True, True, id="begins late"),
        pytest.param([(102, 109)], FENCE, [], False, True, id="begins late without a probe"),
        pytest.param([(99.8, 105)], FENCE, [], True, True, id="ends early"),
        pytest.param([(99.8, 105)], FENCE, [], False, False, id="ends early without a probe"),
        pytest.param([], FENCE, [], True, True, id="a fence without an outage"),
        pytest.param([], [], [], True, False, id="a pause without a fence"),
        pytest.param([(115, 118)], [], [], True, False, id="a later outage"),
        pytest.param([(102, 109)], FENCE, act_at(99), True, False, id="the operator began the outage"),
        pytest.param([(102, 109)], FENCE, act_at(90), True, True, id="the operator acted long before"),
    ],
)
def test_the_incident_must_cover_the_clients_gap(spans, acts, actions, has_probe, is_understated):
    outages = [{"resource": "db", "since": text_of(since), "until": text_of(until)} for since, until in spans]
    found = audits.audit_incident("db", Gap(100, 110), outages, acts, actions, has_probe=has_probe)
    assert list_rules(found) == [audits.UNDERSTATED] * is_understated


def make_incident(since, until, *, is_certain, served=True):
    outage = Outage("db", text_of(since), "", text_of(until), served=served)
    return SimpleNamespace(outages=[outage], data_certain=is_certain, data="")


@pytest.mark.parametrize(
    ("incidents", "warned_at", "rules"),
    [
        ([], [], [audits.OVERLAP_UNREPORTED]),
        ([], [107], []),
        ([], [50], [audits.OVERLAP_UNREPORTED]),
        ([make_incident(100, 107, is_certain=False)], [], []),
        ([make_incident(500, 507, is_certain=False)], [], [audits.OVERLAP_UNREPORTED]),
        ([make_incident(500, 507, is_certain=False, served=False)], [], []),
        (
            [make_incident(100, 107, is_certain=False), make_incident(110, 112, is_certain=True)],
            [107],
            [audits.FALSE_INTACT],
        ),
    ],
)
def test_an_overlap_needs_a_warning_and_no_incident_in_it_may_vouch_for_the_data(incidents, warned_at, rules):
    assert list_rules(audits.audit_data_verdict("db", TWO_NEW, incidents, warned_at)) == rules


@pytest.mark.parametrize(("unlabeled", "rules"), [((0, 1000), []), ((0, 100), [audits.OVERLAP_UNREPORTED])])
def test_only_an_overlap_that_ends_before_the_label_is_back_needs_no_warning(unlabeled, rules):
    assert list_rules(audits.audit_data_verdict("db", TWO_NEW, [], [], audits.Gap(*unlabeled))) == rules
