"""`why` and the doctor say what the loss of each zone would do."""

from dataclasses import replace

import pytest
from fixtures.checked_world import ADOPTED_MODE, PROTECTED_MODE, CheckedWorld
from hamgr_sandbox.examples import FAST_PAIR, REPLICATED

from hamgr.api.codes import NOTICE, look_up
from hamgr.api.status import Finding, StatusDoc, WorkloadStatus, ZoneStatus
from hamgr.cli.cluster_file import read_valid
from hamgr.cli.lost_zones import list_lost_zones
from hamgr.cli.render.zones import explain_zone_losses, judge_zone_losses
from hamgr.doctor.facts import Survey
from hamgr.doctor.zones import check_zones, describe_zones
from hamgr.kube.nodes import ZONE
from hamgr.kube.objects import NODE, PV

PAIR = FAST_PAIR.read_cluster_file()


def make_world(mode, zones, etcd="123"):
    world = CheckedWorld(mode)
    for number, zone in enumerate(zones, 1):
        node = world.cache.get(NODE, f"n{number}")
        world.cache.put(NODE, node | {"metadata": {"name": f"n{number}", "labels": {ZONE: zone}}})
    world.store.config.endpoints = tuple(f"https://ip-n{node}:{2379 + at}" for at, node in enumerate(etcd))
    return world


@pytest.mark.parametrize("mode", [PROTECTED_MODE, ADOPTED_MODE])
def test_a_single_database_in_a_zone_is_told_its_fate_without_a_warning(mode):
    world = make_world(mode, "aab", etcd="")
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a"]}]}
    world.cache.change(PV, "pv-db", spec={"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}})
    status = StatusDoc.from_value(world.start().settle().to_value())
    assert not status.findings
    assert list(explain_zone_losses(status, [world.name])) == [
        "If a zone is lost:",
        "  * a: it stays down until the zone returns, because no other zone can run it",
        "  * b: it keeps serving",
    ]


@pytest.mark.parametrize(
    ("zones", "etcd", "effect"),
    [("abc", "123", "once its disk is detached"), ("aab", "", "most nodes"), ("aab", "123", "2 of its 3 members")],
)
def test_a_disk_without_a_zone_moves_only_if_hamgr_survives(zones, etcd, effect):
    world = make_world(PROTECTED_MODE, zones, etcd)
    assert effect in judge_zone_losses(world.start().settle())[world.name]["a"]


def collect_pair(zones, etcd, text=PAIR, down=()):
    """The primary is on n1, the replica on n3."""
    world = make_world(ADOPTED_MODE, zones, etcd)
    world.down = set(down)
    for number, node in enumerate(("n1", "n3")):
        labels = {"hamgr.io/cluster": "sandbox", "hamgr.io/resource": "mariadb", "hamgr.io/instance": str(number)}
        world.add_pod(f"mariadb-{number}", node, labels=labels)
    file = read_valid(text, "")
    facts = world.start().checkup._take_view().collect_facts(file, file.to_live_cib(), Survey())
    return replace(facts, primaries={"mariadb:0"})


@pytest.mark.parametrize(
    ("zones", "etcd", "setting", "warnings"),
    [
        ("abc", "123", "", []),
        ("aab", "", "", []),
        ("aab", "123", "", ["zone a: writes stop, because etcd would lose 2 of its 3 members"]),
        ("abb", "123", "", ["zone b: writes stop, because they wait for a replica and etcd"]),
        ("abc", "123", "promote_after: fence", ["Set `promote_after: replication-proof`"]),
        ("abc", "123", "failover: disk", ["Set `failover: replica`"]),
        ("aba", "", "", ["all instances of mariadb-set are in zone a"]),
        ("aaa", "123", "", []),
    ],
)
def test_a_set_is_warned_of_each_zone_whose_loss_stops_its_writes(zones, etcd, setting, warnings):
    usual = "failover: replica" if "failover" in setting else "promote_after: replication-proof"
    text = PAIR.replace(usual, setting) if setting else PAIR
    found = [each.text for each in check_zones(collect_pair(zones, etcd, text))]
    assert len(found) == len(warnings), found
    assert all(warning in text for warning, text in zip(warnings, found, strict=True))


def test_a_pair_over_three_zones_survives_each():
    effects = [zone.effects["mariadb"] for zone in describe_zones(collect_pair("abc", "123"))]
    assert effects == ["a replica is promoted", "it keeps serving", "it keeps serving, without a replica"]


def test_the_status_names_a_lost_zone_and_the_command():
    (finding,) = check_zones(collect_pair("aab", "", down=["n1", "n2"]))
    assert finding.text.startswith("zone a is lost, with n1, n2")
    assert "hamgr fence --confirm" in finding.text


def test_without_the_store_a_lost_zone_is_found_by_the_leases_of_its_nodes():
    nodes = make_world(PROTECTED_MODE, "abb").cache.list(NODE)

    def find(*seconds):
        times = (f"2027-01-01T00:00:{second:02}.000000Z" for second in seconds)
        leases = [{"metadata": {"name": f"n{n}"}, "spec": {"renewTime": at}} for n, at in enumerate(times, 1)]
        return list(list_lost_zones(nodes, leases))

    assert find(40, 10, 15) == ["Zone b is lost, with n2, n3."]
    assert not find(40, 10, 35)


def test_an_etcd_member_that_is_down_does_not_count_as_surviving_a_zone():
    facts = collect_pair("abc", "123")
    for degraded in (replace(facts, etcd_down=[facts.etcd.endpoints[1]]), collect_pair("abc", "123", down=["n2"])):
        first, second, _ = describe_zones(degraded)
        assert first.effects["mariadb"].startswith("writes stop, because etcd")
        assert not second.stops_hamgr


def test_a_node_that_is_down_counts_towards_the_majority_that_holds_fences():
    world = make_world(PROTECTED_MODE, "abc", etcd="")
    world.down = {"n3"}
    assert "most nodes" in judge_zone_losses(world.start().settle())[world.name]["a"]


@pytest.mark.parametrize("mode", [PROTECTED_MODE, ADOPTED_MODE])
@pytest.mark.parametrize(
    ("code", "ending"), [("unstartable", "cannot fail over (unstartable)"), ("no-room", "after a wait (no-room)")]
)
def test_the_forecast_for_a_zone_promises_no_more_than_the_verdict(mode, code, ending):
    world = make_world(mode, "abc")
    status = world.start().settle().with_more([Finding(code, "an obstacle", resource=world.name)])
    effects = judge_zone_losses(status)[world.name]
    assert effects["a"].endswith(ending)
    assert effects["b"] == "it keeps serving"


def test_a_stateful_set_keeps_its_pods_in_other_zones():
    workload = WorkloadStatus("default/statefulset/db", 2, ("db-0", "db-1"), {"db-0": "n1", "db-1": "n2"})
    status = StatusDoc("", protected=(workload,), zones=(ZoneStatus("a", ("n1",)), ZoneStatus("b", ("n2",))))
    assert judge_zone_losses(status)[workload.id]["a"].startswith("its pods in other zones keep running")


def test_a_pair_in_one_zone_moves_if_its_disks_have_no_zone():
    assert describe_zones(collect_pair("aba", ""))[0].effects["mariadb"].startswith("it moves to another zone")


def test_the_finding_of_a_lost_zone_names_the_primary_that_runs_elsewhere():
    found = {each.code: each.text for each in check_zones(collect_pair("abc", "", down=["n3"]))}
    assert "A primary runs outside it: mariadb-set on n1." in found["zone-lost"]


def test_the_default_pair_gets_only_a_notice_for_its_zone():
    (finding,) = check_zones(collect_pair("abc", "123", REPLICATED.read_cluster_file()))
    assert look_up(finding.code).severity == NOTICE
