"""The leader has sessions ended only for deleted pods on a lost node, and reports what came of it."""

import json

import pytest
from fixtures.protected_world import READY
from fixtures.reset_world import ENDED, ResetWorld
from fixtures.supply import supply

from hamgr.api.resets import ORDERS, REPORTS, Order, Report, Tally, encode, read_orders, read_session_orders
from hamgr.kube.census import Census
from hamgr.kube.objects import POD, SERVICE
from hamgr.protect.upkeep.session_orders import SessionOrders

TERMINATING = {"deletionTimestamp": "2027-01-01T00:00:00Z", "deletionGracePeriodSeconds": 30}
RUNNING = {"phase": "Running", "containerStatuses": [{"name": "web", "state": {"running": {}}}]}


class World(ResetWorld):
    """The database is on n2. The pod `web`, which is not protected, is on n3."""

    def __init__(self, **spec):
        super().__init__(**spec)
        self.add_client("web", "n3", "10.3.0.2")
        self.start_sessions()

    def start_sessions(self):
        self.sessions = supply(SessionOrders, self.parts, self.api, self.kube, 10.0)

    def add_client(self, name, node, address, labels=None, **spec):
        metadata = {"name": name, "uid": name, "labels": labels or {}}
        status = RUNNING | READY | {"podIP": address}
        self.kube.put(POD, {"metadata": metadata, "spec": {"nodeName": node, **spec}, "status": status})

    def run_for(self, seconds=1, dead=None):
        """Return the orders afterwards."""
        for _ in range(2 * seconds):
            self.pass_time(0.5)
            lost = self.leader.node_monitor.list_dead_nodes() if dead is None else dead
            self.sessions.advance(lost, self.parts.awaited, self.abandoned)
            self.sessions.run_once()
        return list(read_session_orders({"data": self.api.maps[ORDERS]}).values())

    def list_clients(self, seconds=1, dead=None):
        return [uid for order in self.run_for(seconds, dead) for uid in order.clients]

    def lose_web(self):
        self.crash("n3")
        self.run_for(15)
        self.kube.remove(POD, "web")
        (order,) = self.run_for()
        return order

    def report_sessions(self, tally):
        (key,) = self.api.maps[ORDERS]
        self.api.maps[REPORTS]["n2"] = encode(Report("", {key: tally}))
        self.run_for(4)


def test_a_deleted_pod_on_a_lost_node_is_ordered_until_the_node_answers():
    world = World()
    order = world.lose_web()
    assert (order.node, order.clients) == ("n3", {"web": ("10.3.0.2",)})
    assert order.servers == {"10.1.0.2": (), "fd01::2": ()}
    (later,) = world.run_for(90)
    assert later.lost_for_s > order.lost_for_s + 75
    assert world.run_for(dead=()) == []


@pytest.mark.parametrize("is_collected", [False, True], ids=["evicted", "removed by the garbage collector"])
def test_a_pod_is_ordered_only_once_kubernetes_has_deleted_it(is_collected):
    world = World()
    world.crash("n3")
    assert world.list_clients(60) == []
    if is_collected:
        world.kube.change(POD, "web", status={"phase": "Failed"})
        world.kube.remove(POD, "web")
    else:
        world.kube.change(POD, "web", metadata=TERMINATING)
    assert world.list_clients() == ["web"]


def test_a_deleted_pod_on_a_live_node_is_not_ordered():
    world = World()
    world.add_client("alive", "n1", "10.1.1.2")
    world.kube.remove(POD, "alive")
    assert list(world.lose_web().clients) == ["web"]


def test_a_pod_that_its_kubelet_has_ended_is_not_ordered():
    world = World()
    world.kube.change(POD, "web", status=ENDED)
    world.kube.remove(POD, "web")
    world.crash("n3")
    assert world.list_clients(15) == []


def test_a_deleted_pod_is_not_ordered_during_the_wait_or_after_a_shorter_cut():
    world = World()
    world.kube.change(POD, "web", metadata=TERMINATING)
    for _ in range(2):
        assert [world.list_clients(dead={"n3"}) for _ in range(7)] == [[]] * 7
        assert world.list_clients(5, dead=()) == []
    assert world.list_clients(9, dead={"n3"}) == ["web"]


def test_a_pod_that_hamgr_has_replaced_is_ordered_at_once():
    world = World()
    world.abandoned.append(world.kube.find(POD, "web"))
    world.kube.remove(POD, "web")
    assert world.list_clients(dead={"n3"}) == ["web"]


def test_an_order_ends_for_good_when_another_pod_receives_the_address():
    world = World()
    world.lose_web()
    world.add_client("heir", "n1", "10.3.0.2")
    assert world.list_clients() == []
    world.kube.remove(POD, "heir")
    assert world.list_clients() == []


def test_a_leader_with_an_outdated_view_of_the_pods_withdraws_the_order():
    world = World()
    world.lose_web()
    world.kube.staleness_s = lambda _kind=None: 10.0
    assert world.list_clients(dead={"n3"}) == []


def test_a_client_on_the_hosts_network_is_not_ordered_and_the_incident_names_it():
    world = World()
    world.add_client("agent", "n3", "10.0.0.3", hostNetwork=True)
    world.kube.remove(POD, "agent")
    assert list(world.lose_web().clients) == ["web"]
    world.report_sessions(Tally())
    assert "locks: default/agent used the host's network, so hamgr cannot tell which" in world.describe_clients()


def test_the_servers_are_the_protected_pods_and_hamgrs_own_on_the_other_nodes():
    world = World(hostNetwork=True)
    own = {"hamgr.io/cluster": world.parts.cluster_name}
    world.add_client("adopted", "n1", "10.1.1.2", own)
    world.add_client("lost-replica", "n3", "10.3.0.7", own)
    world.add_client("plain", "n1", "10.1.1.3")
    service = {"selector": {"pod-template-hash": "abc"}, "ports": [{"port": 4000}]}
    world.kube.put(SERVICE, {"metadata": {"name": "db"}, "spec": service})
    assert world.lose_web().servers == {"10.1.0.2": (3306, 4000), "fd01::2": (3306, 4000), "10.1.1.2": ()}


def test_a_new_leader_that_never_saw_the_pod_continues_the_order():
    world = World()
    before = world.lose_web()
    keys = list(world.api.maps[ORDERS])
    world.kube.census = Census()
    world.start_sessions()
    assert world.run_for(dead=()) == []  # it has not judged the node yet
    (after,) = world.run_for()
    assert (after.clients, list(world.api.maps[ORDERS])) == (before.clients, keys)
    assert after.lost_for_s > before.lost_for_s


def test_each_kind_of_order_is_no_order_of_the_other_kind():
    """A resetter of 0.6.0 needs `addresses` and `ports`, and would reset the connections *to* them."""
    world = World()
    world.lose_web()
    (text,) = world.api.maps[ORDERS].values()
    assert not {"addresses", "ports"} & json.loads(text).keys()
    assert (world.list_orders(), list(world.api.maps[ORDERS].values())) == ([], [text])
    released = '{"pod":"a/b","addresses":["10.1.0.2"],"ports":[1],"checked":"1","is_first":true}'
    assert read_orders({"data": {"uid": released}}) == {"uid": Order("a/b", ("10.1.0.2",), (1,), "1", True)}
    assert read_session_orders({"data": {"uid": released, "other": "[]"}}) == {}


def test_the_incident_counts_the_ended_sessions_also_long_after_the_loss():
    world = World()
    world.crash("n3")
    world.run_for(100)
    world.kube.change(POD, "web", metadata=TERMINATING)
    world.run_for()
    world.report_sessions(Tally(7, 0, 1000.0, 1000.0))
    assert world.describe_clients().startswith("hamgr ended 7 database sessions of deleted pods on n3.")
    assert "may still hold" not in world.describe_clients()


def test_the_incident_says_which_sessions_remain():
    world = World()
    world.lose_web()
    world.run_for(4)
    assert "may still hold locks: no resetter ended sessions on n2." in world.describe_clients()
    world.report_sessions(Tally(0, 1, spared=2))
    text = world.describe_clients()
    assert "may still hold locks: the database did not answer hamgr's probe of 1 session." in text
    assert "hamgr kept 2 sessions open, because the client was still active after the node was lost." in text


def test_the_incident_does_not_advise_ending_the_sessions_of_a_client_that_still_works():
    world = World()
    world.lose_web()
    world.report_sessions(Tally(spared=1))
    assert "hamgr kept 1 session open" in world.describe_clients()
    assert "KILL" not in world.describe_clients()


def test_without_the_resetter_the_incident_says_how_to_end_a_dead_clients_session():
    world = World()
    world.take_away()
    assert "A client that died with n2 may still hold locks in a database. To end" in world.describe_clients()
