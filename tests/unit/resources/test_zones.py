"""The instances of a set start in different zones, and a new disk is created only where its pod may run."""

from pathlib import Path

import pytest
from fixtures.leader_world import SPECS, cluster_file

from hamgr.cib import history
from hamgr.cib.model import NodeState
from hamgr.cluster.records import Records
from hamgr.cluster.tree import Configured
from hamgr.kube.nodes import ZONE
from hamgr.kube.occupancy import Occupancy
from hamgr.kube.occupants import Occupant
from hamgr.nodes.node_index import NodeFacts
from hamgr.resources.disks.unbound_claims import forecast_first_pods
from hamgr.resources.planner.facts import ClaimFacts, Facts
from hamgr.resources.planner.snapshot import Activity, Snapshot
from hamgr.resources.planner.stages import plan_placement

EXAMPLES = Path(__file__).parents[3] / "config/examples"
PAIR, THREE = ((EXAMPLES / f"replicated-{size}.yaml").read_text() for size in ("pair", "three"))
SOURCE = ("default", "statefulset/mariadb")


def make_nodes(zones):
    return {f"n{n}": {"metadata": {"name": f"n{n}", "labels": {ZONE: zone}}} for n, zone in enumerate(zones, 1)}


def configure(text, nodes):
    return Configured.of(cluster_file(text.replace("[n1, n2, n3]", str(list(nodes)))).to_live_cib())


def place(text, zones, **facts):
    """Return the zone of each disk that would start."""
    nodes = make_nodes(zones)
    activity = Activity(facts=Facts({name: NodeFacts.of(node) for name, node in nodes.items()}, **facts))
    snapshot = Snapshot(configure(text, nodes), SPECS, Records(), activity, "n1", 1000)
    actions = plan_placement(snapshot.with_states(history.member_up(NodeState(n)) for n in nodes)).transition.actions
    disks = {a.resource: a.node for a in actions if a.task == "start" and a.resource.startswith("disk:")}
    return [nodes[disks[name]]["metadata"]["labels"][ZONE] for name in sorted(disks)]


def bind_in(zone):
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}
    pv = {"metadata": {"name": "pv"}, "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}}
    return ClaimFacts.of(None, pv)


@pytest.mark.parametrize("zones", ["aabb", "abab", "aaab", "abbb", "aab", "baa"])
def test_a_new_pair_gets_two_zones(zones):
    assert sorted(place(PAIR, zones)) == ["a", "b"]


@pytest.mark.parametrize(("zones", "used"), [("aabbcc", "abc"), ("aaabc", "abc"), ("aaab", "aab")])
def test_three_instances_use_as_many_zones_as_there_are(zones, used):
    assert "".join(sorted(place(THREE, zones))) == used


@pytest.mark.parametrize("number", [0, 1])
@pytest.mark.parametrize("zone", ["a", "b"])
def test_a_new_disk_avoids_the_zone_of_an_existing_one(number, zone):
    zones = place(PAIR, "aabb", claims={f"default/data-mariadb-{number}": bind_in(zone)})
    assert (zones[number], sorted(zones)) == (zone, ["a", "b"])


def test_existing_disks_stay_in_their_one_zone():
    claims = {f"default/data-mariadb-{number}": bind_in("a") for number in (0, 1)}
    assert place(PAIR, "aabb", claims=claims) == ["a", "a"]


def test_a_ban_of_the_other_zone_comes_before_the_spread():
    assert place(f"{PAIR}  - location: {{resource: mariadb-set, node: n3, score: -INFINITY}}\n", "aab") == ["a", "a"]


def forecast(zones, unread=()):
    """Instance 1 is new, and its template forbids the zone of any pod with the label app=other. One runs on n3."""
    nodes = make_nodes(zones)
    term = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "other"}}}
    spec = {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}
    workload = {"metadata": {"name": "mariadb"}, "spec": {"template": {"spec": spec}}}
    other = {
        "metadata": {"name": "other", "namespace": "default", "labels": {"app": "other"}},
        "spec": {"nodeName": "n3"},
    }
    occupancy = Occupancy(nodes.values(), [Occupant.of(other)])
    return tuple(forecast_first_pods(["mariadb:1"], configure(PAIR, nodes), {SOURCE: workload}, unread, occupancy, "c"))


@pytest.mark.parametrize(("zones", "second"), [("aabbc", ["c"]), ("aabb", ["a"]), ("bbbb", [])])
def test_a_new_disk_is_not_created_where_an_anti_affinity_forbids_its_pod(zones, second):
    claims = {"default/data-mariadb-0": bind_in(zones[0])}
    assert place(PAIR, zones, claims=claims, rejections=forecast(zones))[1:] == second


def test_no_disk_is_created_before_its_template_is_known():
    assert len(place(PAIR, "aabb", rejections=forecast("aabb", unread=[SOURCE]))) == 1
