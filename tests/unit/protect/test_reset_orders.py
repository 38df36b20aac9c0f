"""The leader orders resets only for pods that it has taken away, and reports what came of them."""

from dataclasses import replace

import pytest
from fixtures.reset_world import ADDRESSES, ENDED, ResetWorld

from hamgr.api.incident import text_of
from hamgr.api.incidents import incidents
from hamgr.api.resets import CONNECTIONS_RESET, ORDERS, REPORTS, Report, Tally, encode, read_orders, read_reports
from hamgr.doctor.resets import check_resetters
from hamgr.fencing.fencer.records import Outcome, Phase, Proof
from hamgr.kube.objects import NODE, POD


def test_a_fenced_pod_is_ordered_once_it_is_deleted_and_for_a_minute():
    world = ResetWorld()
    world.fence()
    assert world.list_orders() == []
    world.kube.remove(POD, "db-1")
    (first,), (second,) = world.list_orders(), world.list_orders()
    assert (first.pod, first.addresses, first.ports) == ("default/db-1", ("10.1.0.2", "fd01::2"), (3306,))
    assert (first.is_first, second.is_first, first.checked != second.checked) == (True, False, True)
    assert world.list_orders(60) == world.list_orders() == []


def test_a_deleted_pod_without_a_disk_is_ordered_only_while_its_node_stays_dead():
    world = ResetWorld()
    deletion = {"deletionTimestamp": text_of(world.time + 30), "deletionGracePeriodSeconds": 30}
    world.kube.change(POD, "db-1", metadata=deletion)
    world.abandoned.append(world.kube.find(POD, "db-1"))
    assert [(each.pod, each.ports) for each in world.list_orders()] == [("default/db-1", (3306,))]
    world.abandoned.clear()
    assert world.list_orders() == []


def test_the_order_of_a_pod_that_was_deleted_by_force_lasts_a_minute_also_under_a_leader_that_never_saw_it():
    world = ResetWorld()
    world.crash("n2")
    world.abandoned.append(world.kube.find(POD, "db-1"))
    world.kube.remove(POD, "db-1")
    (first,) = world.list_orders()
    world.abandoned.clear()
    world.start_chore()
    world.chore.run_once()  # before the new leader has judged any node
    (continued,) = world.list_orders(50)
    assert continued == replace(first, checked=continued.checked, is_first=False)
    assert world.list_orders(10) == []


def test_a_cut_shorter_than_the_wait_orders_nothing():
    world = ResetWorld()
    world.silent["n2"] = world.time
    world.pass_time(1)
    assert world.list_orders() == []
    del world.silent["n2"]
    world.pass_time(15)
    assert world.list_orders() == []


@pytest.mark.parametrize("is_fencing", [False, True])
def test_a_clean_shutdown_orders_nothing(is_fencing):
    world = ResetWorld()
    if is_fencing:
        world.fence()
    terminating = {"deletionTimestamp": "2027-01-01T00:00:00Z", "deletionGracePeriodSeconds": 30}
    world.kube.change(POD, "db-1", metadata=terminating)
    assert world.list_orders() == []
    world.kube.change(POD, "db-1", status=ENDED)
    world.kube.remove(POD, "db-1")
    assert world.list_orders() == []


def test_a_pod_that_a_fence_has_stopped_is_ordered_only_after_the_proof():
    world = ResetWorld()
    world.fence(phase=Phase.STOP)
    assert world.list_orders() == []
    world.kube.change(POD, "db-1", status=ENDED)
    (record,) = world.leader.fences.records
    proofs = (Proof("stopped", "default/db-1", "ended"),)
    world.chore.advance([replace(record, proofs=proofs, outcome=Outcome.SUCCEEDED, ended_at=world.parts.now())], (), ())
    world.chore.run_once()
    assert list(world.api.maps[ORDERS]) == [world.uid]


def test_a_primary_that_its_agent_deleted_under_a_held_fence_is_ordered(monkeypatch):
    world = ResetWorld()
    labels = {"hamgr.io/cluster": world.parts.cluster_name, "hamgr.io/resource": "db", "hamgr.io/instance": "0"}
    world.kube.change(POD, "db-1", metadata={"labels": labels})
    world.kube.remove(POD, "db-1")
    assert world.list_orders() == []
    monkeypatch.setattr(world.chore, "_list_isolated", lambda: {("db:0", "n2")})
    assert [each.pod for each in world.list_orders()] == ["default/db-1"]


@pytest.mark.parametrize("address", ["10.1.0.2", "fd01::2"])
def test_an_order_ends_for_good_when_another_pod_receives_an_address(address):
    world = ResetWorld()
    world.take_away()
    assert world.list_orders()
    world.add_other(address)
    assert world.list_orders() == []
    world.add_other("10.9.9.9")
    assert world.list_orders() == []


@pytest.mark.parametrize(("port", "count"), [(9100, 1), (3306, 0)])
def test_on_the_hosts_network_only_a_pod_with_the_same_port_ends_the_order(port, count):
    world = ResetWorld(hostNetwork=True)
    world.add_other("10.1.0.2", hostNetwork=True, containers=[{"name": "c", "ports": [{"containerPort": port}]}])
    world.take_away()
    assert len(world.list_orders()) == count


def test_on_the_hosts_network_the_order_ends_when_the_node_returns_with_its_address():
    world = ResetWorld(hostNetwork=True)
    world.take_away()
    assert world.list_orders()
    del world.silent["n2"]
    assert world.list_orders() == []


def test_on_a_live_nodes_network_a_new_server_that_declares_no_port_ends_the_order():
    world = ResetWorld(hostNetwork=True)
    world.take_away()
    del world.silent["n2"]
    assert world.list_orders()
    world.kube.put(POD, {"metadata": {"name": "db-2"}, "spec": {"hostNetwork": True}, "status": ADDRESSES})
    assert world.list_orders() == []


def test_a_leader_with_an_outdated_view_of_the_pods_orders_nothing():
    world = ResetWorld()
    world.take_away()
    world.kube.staleness_s = lambda _kind: 10.0
    assert world.list_orders() == []


def test_the_ports_include_those_of_the_pods_services_but_no_others():
    world = ResetWorld()
    world.api.lists["services"] = [
        {"spec": {"selector": {"pod-template-hash": "abc", "hamgr.io/role": "active"}, "ports": [{"port": 4000}]}},
        {"spec": {"selector": {"pod-template-hash": "abc"}, "ports": [{"port": 1, "targetPort": "sql"}]}},
        {"spec": {"selector": {"app": "other"}, "ports": [{"port": 5000}]}},
    ]
    world.take_away()
    assert world.list_orders()[0].ports == (3306, 4000)


def test_a_new_leader_continues_the_order_and_removes_leftovers():
    world = ResetWorld()
    world.take_away()
    world.api.maps |= {ORDERS: {"old": "{}"}}
    world.start_chore()
    assert (len(world.list_orders()), list(world.api.maps[ORDERS])) == (1, [world.uid])


def test_the_incident_says_that_clients_may_hang_until_resets_are_reported():
    world = ResetWorld()
    world.take_away()
    assert "clients without timeouts may still hang: restart them" in world.describe_clients()
    world.report("n1", Tally(3, 0, 1000.0, 1000.0))
    world.list_orders()
    world.report("n3", Tally(4, 0, 1001.0, 1002.0))
    for _ in range(3):
        world.list_orders(2)
    assert [each.data["reset"] for each in world.events if each.code == CONNECTIONS_RESET] == [3, 7]
    assert world.describe_clients().startswith("hamgr reset 7 connections from ")
    assert "hang" not in world.describe_clients()


def test_the_incident_does_not_advise_a_value_that_is_set():
    world = ResetWorld()
    world.take_away()
    assert "resetConnections" in world.describe_clients()
    assert "resetConnections" not in world.describe_clients(resets_connections=True)
    assert "resetConnections" not in world.describe_clients(under_systemd=True)


def test_the_incident_counts_the_resets_of_a_fence_that_its_story_lacks():
    world = ResetWorld()
    world.take_away()
    world.report("n1", Tally(2, 0, 1000.0, 1000.0))
    world.list_orders(0)
    world.parts.recorder.emit("pod_replaced", "a later step")
    (incident,) = incidents(enumerate(world.events), [])
    assert incident.resets.count == 2


def test_resets_stay_counted_when_a_resetter_forgets_them():
    world = ResetWorld()
    world.take_away()
    for node, tally in (("n1", Tally(3, 0, 1000.0, 1000.0)), ("n1", Tally()), ("n3", Tally(1, 0, 1001.0, 1001.0))):
        world.report(node, tally)
        world.list_orders(2)
    assert "hamgr reset 4 connections" in world.describe_clients()


def test_the_incident_names_what_the_reset_has_missed():
    world = ResetWorld()
    world.take_away()
    world.report("n1", Tally(1, 2, 1000.0, 1000.0))
    del world.api.lists["pods"][1:]
    world.list_orders()
    assert "may still hang: 2 did not answer the reset; no resetter worked on n3." in world.describe_clients()


def test_the_doctor_says_on_which_nodes_the_resetter_runs_and_what_is_wrong_on_the_others():
    world = ResetWorld()
    world.api.maps[REPORTS]["n2"] = encode(Report("the node does not track connections"))
    world.api.lists["pods"].pop()
    works, fails = check_resetters(world.api, "hamgr-system", world.kube.list(NODE))
    assert works == replace(works, name="the resetter runs on n1", findings=())
    assert "from n2 may hang after a failover: the node does not track connections" in fails.findings[0].text
    assert "from n3 may hang after a failover: no resetter is ready" in fails.findings[1].text


def test_the_doctor_does_not_blame_pod_security_for_a_super_node_without_a_resetter():
    world = ResetWorld()
    super_node = {"metadata": {"name": "eklet-1", "labels": {"node.kubernetes.io/instance-type": "eklet"}}}
    _, fails = check_resetters(world.api, "hamgr-system", [*world.kube.list(NODE), super_node])
    (finding,) = fails.findings
    assert "from eklet-1 may hang after a failover: the resetter cannot run on a virtual node" in finding.text


def test_the_doctor_does_not_say_that_the_resetter_runs_on_a_lost_node():
    world = ResetWorld()
    (works,) = check_resetters(world.api, "hamgr-system", world.kube.list(NODE), down=["n2"])
    assert works.name == "the resetter runs on n1, n3"


def list_warnings(world):
    results = check_resetters(world.api, "hamgr-system", world.kube.list(NODE))
    assert results[0].name == "the resetter runs on n1, n2, n3"
    return " ".join(finding.text for each in results for finding in each.findings)


def test_the_doctor_warns_of_the_clients_that_a_running_resetter_cannot_reach():
    world = ResetWorld()
    world.api.maps[REPORTS]["n1"] = encode(Report(limit="some clients get no reset"))
    world.kube.change(NODE, "n2", status={"allocatable": {"tke.cloud.tencent.com/direct-eni": "3"}})
    assert "from n1 may hang after a failover: some clients get no reset" in list_warnings(world)
    assert "from n2 may hang after a failover: a pod with an exclusive network interface" in list_warnings(world)


@pytest.mark.parametrize(
    ("spec", "warns"),
    [
        ({"policyTypes": ["Ingress"]}, True),
        ({"ingress": [{"ports": [{"port": 80}]}]}, True),
        ({"policyTypes": ["Ingress"], "ingress": [{}]}, False),
        ({"policyTypes": ["Egress"]}, False),
    ],
)
def test_the_doctor_warns_of_a_network_policy_that_can_block_a_reset(spec, warns):
    world = ResetWorld()
    world.api.lists["networkpolicies"] = [{"metadata": {"namespace": "shop", "name": "web"}, "spec": spec}]
    assert ("a client under NetworkPolicy shop/web may hang" in list_warnings(world)) == warns


@pytest.mark.parametrize("text", ["", "[]", "{}", '{"pod":"a","addresses":["x"],"ports":[1],"tallies":{"a":1}}'])
def test_a_malformed_message_orders_nothing_and_counts_as_a_problem(text):
    assert read_orders({"data": {"a": text}}) == {}
    assert read_reports({"data": {"a": text}}) == {"a": Report("its report cannot be read")}
