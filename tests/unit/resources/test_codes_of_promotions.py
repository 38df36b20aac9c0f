"""What an agent says of a promotion reaches the status and the incident as fields, whatever its words are."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from unit.resources.test_adopted_outages import Site, write_pair

from hamgr.api.codes import CANNOT_INITIALIZE, REFUSAL
from hamgr.api.promotion_verdict import judge_promotions
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.kube.host import HostView
from hamgr.resources.executor.operations import OpResult
from hamgr.resources.executor.reads import WAITS_FOR_ROUTING, ReadsCode, add_reads_code, read_reads_code
from hamgr.store.revisions import Revision, current, describe_release
from hamgr.store.upgrade import parse_event


def end_first_promotion(rc, **fields):
    site = Site.at_rest(write_pair())
    for peer in site.parts.peers.of("db-db"):
        site.set_attributes(peer.node, {f"master-{peer.instance}": "100"})
    site.transitions.reschedule("scores")
    site.until(lambda: [op for op in site.ops("promote") if op.resource == "db-db"])
    (op,) = (each for each in site.ops("promote") if each.resource == "db-db")
    site.leader.operation_ended(replace(OpResult(op, rc, ExecStatus.DONE, "promoted in any words"), **fields))
    return site


@pytest.mark.parametrize("cannot_initialize", [True, False])
def test_the_status_tells_a_refusal_that_waiting_does_not_end(cannot_initialize):
    site = end_first_promotion(Ocf.ERR_GENERIC, waiting=True, cannot_initialize=cannot_initialize)
    (refusal,) = (each for each in site.read_status().found if each.code == "resource-unpromoted")
    assert refusal.data == ({REFUSAL: CANNOT_INITIALIZE} if cannot_initialize else {})


@pytest.mark.parametrize("replaces_primary", [True, False])
def test_only_the_replacement_of_a_primary_casts_doubt_on_unlogged_writes(replaces_primary):
    site = end_first_promotion(Ocf.OK, has_all=True, replaces_primary=replaces_primary)
    stored = [each.to_value() for each in site.events if each.data.get("task") == "promote"][-1]
    assert bool(judge_promotions([(1, parse_event(stored))], []).caveat) == replaces_primary


@pytest.mark.parametrize(
    ("reason", "has_caveat"),
    [("promoted db:1: it has every transaction of db:0", True), ("db:0 remains the master: it has its disk", False)],
)
def test_a_promotion_of_release_0_8_keeps_its_verdict(reason, has_caveat):
    stored = {"code": "operation", "data": {"task": "promote", "reason": reason, "has_all": True}}
    assert bool(judge_promotions([(1, parse_event(stored))], []).caveat) == has_caveat


def test_the_sentences_that_other_releases_compare_are_not_reworded():
    assert WAITS_FOR_ROUTING == "it was demoted, and hamgr disconnects the clients that are still routed to it"
    assert describe_release("shop", "deployment/db") == "release deployment/db -n shop"


def test_a_daemon_without_access_to_its_host_has_a_code_beside_the_sentence_of_release_0_9():
    stored = {"kubelet": "", "disks": {}, "leftovers": (), "blind": False, "unseen": "it has no access to its host"}
    assert HostView(has_host_access=False).to_json() == stored | {"has_host_access": False}
    view = HostView.from_json(stored)
    assert (view.has_host_access, view.unseen, view.is_complete) == (False, "", False)


@pytest.mark.parametrize(
    ("origin", "released"),
    [("release deployment/db -n shop", ("shop", "deployment/db")), ("unreplicate deployment/db -n shop", None)],
)
def test_a_revision_says_which_workload_it_has_released(origin, released):
    assert read_revision({"file": origin}).released == released


def read_revision(document):
    return current(SimpleNamespace(get=lambda _key: SimpleNamespace(value=document, mod_revision=1)))


def test_a_stored_code_holds_with_any_wording():
    released = ("shop", "deployment/db")
    assert read_revision(Revision(1, "", file="reworded", released=released).document()).released == released
    assert not HostView.from_json(HostView(has_host_access=False).to_json() | {"unseen": "reworded"}).has_host_access
    attributes = add_reads_code("db:0", {"reads-db:0": WAITS_FOR_ROUTING}) | {"reads-db:0": "reworded"}
    assert read_reads_code("db:0", attributes) is ReadsCode.WAITS_FOR_ROUTING


def test_the_code_of_a_demoted_instance_ends_with_its_reason():
    demoted = add_reads_code("db:0", {"reads-db:0": WAITS_FOR_ROUTING})
    assert read_reads_code("db:0", demoted | add_reads_code("db:0", {"reads-db:0": "it lags"})) is ReadsCode.UNFIT
    assert read_reads_code("db:0", demoted | {"reads-db:0": "yes"}) is ReadsCode.SERVES  # as release 0.9 leaves it
