"""When the leader connects to protected pods, and what it concludes about them and their nodes."""

import pytest
from fixtures.dialing_world import POLICY, DialingWorld
from hamgr_sandbox.plain_workloads import PORT

from hamgr.api.incident import text_of
from hamgr.kube.kubelets import Heard
from hamgr.kube.objects import DEPLOYMENT, NODE, POD, PVC
from hamgr.kube.workloads import PROTECTED
from hamgr.protect.sick.node_bars import BAR_S


@pytest.fixture
def world():
    return DialingWorld()


def cut_pod_network(world, *more):
    world.unreachable = {"db-1", "hamgrd-n3", *more}
    world.pass_time(45)


def test_a_healthy_server_gets_one_connection_after_each_start_whoever_leads(world):
    world.pass_time(120)
    world.lead()
    world.pass_time(10)
    assert world.connections == 1
    world.run_server(restarts=1)
    world.pass_time(10)
    assert world.connections == 2


@pytest.mark.parametrize("is_leader_new", [False, True])
def test_a_dead_pod_network_moves_the_workload_and_bars_its_node_until_a_pod_answers(world, is_leader_new):
    if is_leader_new:
        world.lead()
    cut_pod_network(world)
    assert [cause for _, cause, _ in world.list_moves()] == ["pod-network"]
    world.finish_move(2, "n2")
    world.pass_time(30)
    assert world.read_bar() == "pod-network:PreferNoSchedule"
    world.unreachable.clear()
    world.pass_time()
    assert not world.read_bar()


def test_neither_a_new_leader_nor_the_loss_of_the_third_node_ends_the_outage_of_a_silent_pod(world):
    world.labelled.change(DEPLOYMENT, "db", metadata={"annotations": {"hamgr.io/recovery": "report"}})
    cut_pod_network(world)
    world.lead()
    world.pass_time(0.5)
    assert "0 of 1 pods ready" in world.read_status()
    cut_pod_network(world, "hamgrd-n2")
    assert [each.until for incident in world.list_incidents() for each in incident.outages] == [""]
    world.unreachable.clear()
    world.pass_time(6)
    assert (world.list_findings(), [each.over for each in world.list_incidents()]) == ([], [True])


def test_a_backup_job_on_a_protected_claim_does_not_erase_that_the_server_has_answered(world):
    world.labelled.remove(DEPLOYMENT, "db")
    world.kube.change(PVC, "data-db", metadata={"labels": PROTECTED})
    world.pass_time()
    server = world.kube.find(POD, "db-1")
    owner = {"kind": "Job", "name": "backup", "uid": "job", "controller": True}
    spec = server["spec"] | {"containers": [{"name": "backup"}]}
    metadata = {"name": "backup-1", "ownerReferences": [owner]}
    assert list(world.stored) == ["default/data-db"]
    world.kube.put(POD, {"metadata": metadata, "spec": spec, "status": server["status"]})
    world.pass_time()
    assert list(world.stored) == ["default/data-db"]


def test_the_old_address_of_a_replaced_hamgrd_does_not_prove_a_dead_pod_network(world):
    world.parts.observations.is_heard_by_peers = lambda *_: True
    world.unreachable = {"hamgrd-n3"}
    world.pass_time(4)
    world.hamgrd_suffix, world.parts.observations.is_heard_by_peers = "-next", lambda *_: False
    world.pass_time(2)
    assert (world.sightings.pod_networks, world.read_bar()) == ({"n3": True}, {})


def test_a_rebooted_node_gets_time_to_give_its_pods_new_addresses(world):
    world.unreachable = {"db-1", "hamgrd-n3"}
    world.pass_time(1.5)
    world.kube.change(NODE, "n3", status={"nodeInfo": {"bootID": "next"}})
    world.pass_time(20)
    assert (world.list_moves(), world.read_bar()) == ([], {})
    world.pass_time(80)
    assert len(world.list_moves()) == 1


def test_a_pod_that_hamgr_has_never_reached_is_not_called_down(world):
    world.stored = {"default/data-db": "damaged"}
    world.lead()
    cut_pod_network(world)
    assert (world.list_moves(), [each.code for each in world.list_findings()]) == ([], ["workload-unreachable"])


def test_an_untested_pod_is_doubted_while_a_returned_node_gets_time_for_its_pod_network(world):
    world.stored = {}
    world.unreachable = {"db-1", "hamgrd-n3"}
    world.lead()
    world.pass_time(1.5)
    world.kube.change(NODE, "n3", status={"nodeInfo": {"bootID": "next"}})
    world.pass_time(8)
    assert [each.code for each in world.list_findings()] == ["workload-unreachable"]
    assert (world.list_moves(), world.read_bar()) == ([], {})
    world.unreachable.clear()
    world.pass_time(3)
    assert world.list_findings() == []


def test_a_leader_that_reaches_no_third_node_only_warns(world):
    cut_pod_network(world, "hamgrd-n2")
    assert (world.list_moves(), [each.code for each in world.list_findings()]) == ([], ["workload-unreachable"])


def block_hamgr(world):
    """The hourly connection is the first to fail."""
    world.unreachable = {"db-1"}
    world.time += 3600
    world.pass_time(30)


def test_a_silent_pod_on_a_sound_node_may_be_down_and_has_no_outage(world):
    world.pass_time()
    block_hamgr(world)
    assert (world.list_moves(), world.list_incidents(), "may be down" in world.read_status()) == ([], (), True)


def test_the_warning_about_a_silent_pod_ends_after_ten_minutes_if_its_probe_vouches_for_it(world):
    world.pass_time()
    block_hamgr(world)
    world.time += 600
    world.pass_time(10)
    assert world.list_findings() == []


def test_a_server_that_a_firewall_has_long_hidden_is_not_moved_for_a_later_node_condition(world):
    world.pass_time()
    block_hamgr(world)
    world.time += 240
    world.pass_time(10)
    world.set_condition("n3", "ReadonlyFilesystem")
    world.pass_time(90)
    assert (world.list_moves(), world.list_incidents()) == ([], ())


def test_an_unready_server_that_answers_stays_on_a_broken_node_until_it_falls_silent(world):
    world.pass_time()
    world.set_condition("n3", "Ready", "False", message="container runtime is down")
    world.run_server(is_ready=False, since_s=900)
    world.pass_time(120)
    assert world.list_moves() == []
    world.unreachable = {"db-1"}
    world.pass_time(45)
    assert [cause for _, cause, _ in world.list_moves()] == ["runtime"]


def test_an_old_node_condition_is_a_notice_and_no_taint(world):
    world.set_condition("n3", "ReadonlyFilesystem")
    world.pass_time()
    assert world.read_bar() == "node-condition:PreferNoSchedule"
    world.time += BAR_S
    world.pass_time()
    assert (world.read_bar(), world.bars.findings, [each.code for each in world.bars.notices]) == (
        {},
        (),
        ["node-condition"],
    )


def test_a_failed_start_that_follows_the_pod_clears_the_first_node_and_ends_the_moves(world):
    world.kube.remove(POD, "db-1")
    world.place_pod(2, "n3")
    world.add_event("FailedCreatePodSandBox", "container init was OOM-killed", "db-2", for_s=20)
    world.pass_time()
    world.bars.note_fence(*world.fencer.running.values())
    world.finish_move(3, "n2")
    assert world.read_bar() == "failed-start:PreferNoSchedule"
    for number in range(12):
        world.add_event("FailedCreatePodSandBox", "container init was OOM-killed", "db-3", for_s=10 * number)
        world.pass_time(10)
    assert (len(world.list_moves()), world.read_bar("n3"), world.read_bar("n2")) == (1, {}, {})
    assert "neither n3 nor n2 can create the pod's sandbox" in world.read_status()


@pytest.mark.parametrize(("policies", "words"), [([POLICY], "NetworkPolicy deny is new"), (None, "may not list")])
def test_a_failed_connection_that_a_policy_may_explain_is_reported_for_ten_minutes(world, policies, words):
    world.listed["networkpolicies"] = policies
    cut_pod_network(world)
    assert (world.list_moves(), words in world.read_status()) == ([], True)
    assert bool(world.dials.notices) == (policies is None)
    world.time += 600
    world.pass_time(10)
    (finding,) = world.list_findings()
    assert (words in finding.text, "hamgr's own pod on n3 is unreachable" in finding.text) == (False, True)


def test_a_policy_that_has_admitted_hamgr_explains_no_later_failure(world):
    world.listed["networkpolicies"] = [POLICY]
    world.pass_time(10)
    world.run_server(restarts=1)
    world.pass_time(20)
    cut_pod_network(world)
    assert len(world.list_moves()) == 1


def test_reporting_only_sets_no_taint(world):
    world.labelled.change(DEPLOYMENT, "db", metadata={"annotations": {"hamgr.io/recovery": "report"}})
    cut_pod_network(world)
    assert (world.list_moves(), world.read_bar(), "is down on n3" in world.read_status()) == ([], {}, True)


def test_the_bar_after_a_failed_start_outlasts_its_leader_and_then_ends(world):
    world.kube.remove(POD, "db-1")
    world.place_pod(2, "n3")
    world.add_event("FailedCreatePodSandBox", "no address", "db-2", for_s=20)
    world.pass_time()
    world.bars.note_fence(*world.fencer.running.values())
    world.finish_move(3, "n2")
    world.lead()
    world.pass_time(60)
    assert world.read_bar() == "failed-start:PreferNoSchedule"
    world.time += BAR_S
    world.pass_time()
    assert not world.read_bar()


def test_a_kill_for_a_failed_liveness_probe_counts_until_the_container_restarts(world):
    subject = {"name": "db-1", "uid": world.find_uid(), "fieldPath": "spec.containers{main}"}
    event = {"reason": "Killing", "message": "Container main failed liveness probe, will be restarted"}
    world.listed["events"] = [event | {"involvedObject": subject, "firstTimestamp": text_of(world.time)}]
    world.pass_time()
    assert "has failed its liveness probe" in world.read_status()
    world.run_server(restarts=1)
    world.pass_time()
    assert (world.list_findings(), [len(each.outages) for each in world.list_incidents()]) == ([], [1])


def test_a_server_that_answers_after_the_grace_period_of_its_kill_serves_and_stays(world):
    subject = {"name": "db-1", "uid": world.find_uid(), "fieldPath": "spec.containers{main}"}
    event = {"reason": "Killing", "message": "Container main failed liveness probe, will be restarted"}
    world.listed["events"] = [event | {"involvedObject": subject, "firstTimestamp": text_of(world.time)}]
    world.add_event(event["reason"], event["message"])
    world.pass_time(120)
    assert (world.list_moves(), world.list_findings()) == ([], [])


def test_a_policy_that_rejects_only_the_next_leader_causes_no_outage_of_a_server_without_a_probe(world):
    main = world.kube.find(POD, "db-1")["spec"]["containers"][0]
    main = {key: value for key, value in main.items() if not key.endswith("Probe")}
    world.kube.change(POD, "db-1", spec={"containers": [main | {"ports": [{"containerPort": PORT}]}]})
    world.listed["networkpolicies"] = [POLICY]
    world.pass_time(10)
    world._dial = lambda _address, _port: Heard.REFUSAL
    world.lead()
    for _ in range(130):
        world.advance(60)
    assert world.list_incidents() == ()
