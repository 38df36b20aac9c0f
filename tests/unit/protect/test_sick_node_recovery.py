"""A protected workload that is down on a live node: what is reported, and when it is moved."""

from dataclasses import replace

import pytest
from fixtures.protected_world import DRIVER
from fixtures.sick_world import DB, SickWorld

from hamgr.alerts.message import message_of
from hamgr.api.events import Event
from hamgr.api.failovers import Failovers
from hamgr.api.incident import text_of
from hamgr.fencing.fencer.history import surplus
from hamgr.fencing.fencer.reasons import reason
from hamgr.kube.nodes import CSI_NODE_IDS, SICK
from hamgr.kube.objects import DEPLOYMENT, LEASE, NODE, POD
from hamgr.kube.pod_events import PodEvent
from hamgr.leader.requests.protected import sample_readiness
from hamgr.protect.sightings import Reached, Unanswered, name_run

pytestmark = pytest.mark.extended(reason="simulates minutes of each fault")

STOP_FIRST, DETACH = ["stop", "volume"], ["volume"]
KILLING = "Container main failed liveness probe, will be restarted"
NO_PLUGIN = 'MountVolume.MountDevice failed for volume "pv-db" : rpc error: code = Unavailable desc = connection error'
MOUNT_TIMEOUT = 'MountVolume.MountDevice failed for volume "pv-db" : rpc error: code = DeadlineExceeded'


@pytest.fixture
def world():
    return SickWorld()


@pytest.fixture
def starting(world):
    """n3 has crashed, and pod db-2 waits on n2."""
    world.crash("n3")
    world.pass_time(1)
    world.finish_move(2, "n2")
    return world


def fail_connections(world, pod="db-1", *, is_refused=False, **fields):
    world.sightings.unanswered = {world.find_uid(pod): Unanswered(3306, world.time, is_refused, **fields)}


def reach(world):
    world.sightings.reached = {"default/data-db": Reached(3306, name_run(world.kube.find(POD, "db-1")), "")}


def cut_pod_network(world, node="n3", pod="db-1"):
    fail_connections(world, pod, answered_at=world.time - 1)
    world.sightings.pod_networks = {node: False}
    world.sightings.silent_networks = frozenset({node})


def delete_pod(world, pod="db-1"):
    deletion = {"deletionTimestamp": text_of(world.time + 30), "deletionGracePeriodSeconds": 30}
    world.kube.change(POD, pod, metadata=deletion)


def fail_liveness_probe(world):
    world.add_event("Killing", KILLING)


def bar(world, node):
    world.kube.change(
        NODE, node, spec={"taints": [{"key": SICK, "value": "pod-network", "effect": "PreferNoSchedule"}]}
    )


def test_a_failed_dial_of_a_hamgrd_that_is_heard_again_moves_nothing(world):
    cut_pod_network(world)
    world.pass_time(29)
    world.observations.is_heard = lambda _node: True
    world.pass_time(5)
    assert world.list_moves() == []


def test_an_unready_pod_is_a_critical_finding_an_alert_and_an_incident(world):
    world.run_server(is_ready=False, restarts=1)
    world.pass_time(5)
    assert [(each.code, each.severity, each.node) for each in world.list_findings()] == [
        ("workload-not-ready", "critical", "n3")
    ]
    assert [message_of(each).facts["rsc"] for each in world.events if each.code == "workload_down"] == [DB]
    world.run_server(restarts=1)
    world.pass_time(0.5)
    (incident,) = world.list_incidents()
    assert (incident.ordered, incident.over, incident.outages[0].took_s) == (False, True, 5.5)
    assert (world.list_findings(), world.take_view().describe(DB)) == ([], None)


def test_a_restart_between_two_reports_of_the_kubelet_is_an_outage(world):
    world.run_server(restarts=1)
    world.pass_time()
    assert [each.cause for each in world.list_incidents()] == [f"{DB} is down: pod db-1 was restarted"]


@pytest.mark.parametrize("has_probe", [False, True])
def test_a_restarted_pod_that_does_not_answer_hamgr_may_be_down_and_its_outage_has_no_upper_bound(world, has_probe):
    spec = world.kube.find(POD, "db-1")["spec"]
    container = {key: value for key, value in spec["containers"][0].items() if has_probe or key != "readinessProbe"}
    world.kube.change(POD, "db-1", spec={"containers": [container]})
    world.sightings.reached = {"default/data-db": Reached(3306, "an earlier run", "")}
    world.run_server(restarts=1)
    world.pass_time(1)
    fail_connections(world, is_refused=True)
    world.pass_time(300)
    assert [(each.code, each.severity) for each in world.list_findings()] == [("workload-unreachable", "warning")]
    ((outage,),) = (each.outages for each in world.list_incidents())
    assert (outage.took_s <= 1, outage.served, world.list_moves()) == (True, False, [])
    assert "so it may still be down" in world.events[-1].text


def test_a_drill_does_not_count_a_ready_pod_on_a_dead_node(world):
    world.crash("n3")
    world.pass_time(1)
    assert [each.node for each in sample_readiness(world)] == [""]


def test_a_rollout_is_a_planned_outage_and_no_failover(world):
    delete_pod(world)
    world.pass_time(2)
    assert [each.severity for each in world.list_findings()] == ["warning"]
    world.kube.change(POD, "db-1", status={"phase": "Succeeded", "containerStatuses": []})
    world.kube.remove(POD, "db-1")
    world.detach("db", "n3")
    world.place_pod(2, "n2")
    world.run_server("db-2")
    world.pass_time(0.5)
    (incident,) = world.list_incidents()
    assert (incident.ordered, incident.data_certain, incident.outages[0].took_s) == (True, True, 3.0)
    assert not any(map(Failovers().take, world.events))


def test_the_clean_end_of_the_first_pod_proves_nothing_about_a_later_one_that_was_force_deleted(world):
    delete_pod(world)
    world.pass_time(2)
    world.kube.change(POD, "db-1", status={"phase": "Succeeded", "containerStatuses": []})
    world.kube.remove(POD, "db-1")
    world.place_pod(2, "n3")
    world.run_server("db-2", is_ready=False)
    world.pass_time(2)
    world.kube.remove(POD, "db-2")
    world.detach("db", "n3")
    world.place_pod(3, "n2")
    world.run_server("db-3")
    world.pass_time(0.5)
    assert [each.data["proved"] for each in world.events if each.code == "workload_up"] == [False]


@pytest.mark.parametrize("has_ended", [True, False], ids=["ended", "force-deleted"])
def test_a_fence_proves_nothing_about_a_replacement_that_was_force_deleted(starting, has_ended):
    starting.kube.change(POD, "db-2", metadata={"creationTimestamp": text_of(starting.time)})
    starting.run_server("db-2", is_ready=False)
    starting.pass_time(2)
    if has_ended:
        starting.kube.change(POD, "db-2", status={"phase": "Succeeded", "containerStatuses": []})
    starting.kube.remove(POD, "db-2")
    starting.add_pod("db", 3, "n2", {"phase": "Pending"})
    starting.run_server("db-3")
    starting.pass_time(0.5)
    assert [each.data["proved"] for each in starting.events if each.code == "workload_up"] == [has_ended]


def test_a_fence_proves_nothing_about_a_force_deleted_replacement_whose_start_was_never_reported(starting):
    starting.kube.change(POD, "db-2", metadata={"creationTimestamp": text_of(starting.time)})
    starting.pass_time(2)
    starting.kube.remove(POD, "db-2")
    starting.add_pod("db", 3, "n2", {"phase": "Pending"})
    starting.run_server("db-3")
    starting.pass_time(0.5)
    assert [each.data["proved"] for each in starting.events if each.code == "workload_up"] == [False]


@pytest.mark.parametrize(("age_s", "is_proved"), [(30, False), (7200, True)], ids=["younger", "older"])
def test_a_force_deleted_pod_on_another_node_matters_only_if_it_is_younger_than_the_server(world, age_s, is_proved):
    world.kube.change(POD, "db-1", metadata={"creationTimestamp": text_of(world.time - 3600)})
    world.add_pod("db", 9, "n1", {"phase": "Running"})
    world.kube.change(POD, "db-9", metadata={"creationTimestamp": text_of(world.time - age_s)})
    world.kube.remove(POD, "db-9")
    world.crash("n3")
    world.pass_time(1)
    world.finish_move(2, "n2")
    world.run_server("db-2")
    world.pass_time(0.5)
    assert [each.data["proved"] for each in world.events if each.code == "workload_up"] == [is_proved]


def test_without_a_fence_the_clean_end_of_a_backup_proves_nothing_about_the_server_on_a_lost_node(world):
    world.refusals["n3"] = "maintenance"
    world.kube.change(POD, "db-1", metadata={"creationTimestamp": text_of(world.time - 3600)})
    world.add_pod("db", 9, "n3", {"phase": "Succeeded"})
    world.kube.change(POD, "db-9", metadata={"creationTimestamp": text_of(world.time - 60)})
    world.kube.remove(POD, "db-9")
    world.crash("n3")
    world.pass_time(1)
    world.kube.remove(POD, "db-1")
    world.detach("db", "n3")
    world.place_pod(2, "n2")
    world.run_server("db-2")
    world.pass_time(0.5)
    assert not world.fences
    assert [each.data["proved"] for each in world.events if each.code == "workload_up"] == [False]


def test_the_incident_of_a_crash_tells_that_the_attacher_was_replaced(world):
    world.crash("n3")
    world.pass_time(1)
    world.events.append(Event(text_of(world.time), "attacher_replaced", "deleted the CSI attacher", "warning"))
    world.finish_move(2, "n2")
    world.run_server("db-2")
    world.pass_time(0.5)
    (incident,) = world.list_incidents()
    assert [each.text for each in incident.steps if each.kind == "attacher"] == ["deleted the CSI attacher"]


def test_a_rollout_that_does_not_end_becomes_an_unplanned_outage_with_an_alert(world):
    world.kube.remove(POD, "db-1")
    world.place_pod(2, "n3")
    world.pass_time(30)
    world.lead()
    world.pass_time(40)
    alerts = filter(None, (message_of(each) for each in world.events if each.resource == DB))
    assert [(each.facts["task"], each.facts["rc"]) for each in alerts] == [("stop", "0"), ("monitor", "7")]
    assert ([each.severity for each in world.list_findings()], world.list_incidents()[0].ordered) == (
        ["critical"],
        False,
    )


def test_a_crash_soon_after_a_long_outage_is_another_incident(world):
    world.run_server(is_ready=False, restarts=1)
    world.pass_time(40)
    world.run_server(restarts=1)
    world.pass_time(5)
    world.crash("n3")
    world.pass_time(1)
    assert [(each.over, "fell silent" in each.cause) for each in world.list_incidents()] == [
        (True, False),
        (False, True),
    ]


def test_the_deletion_of_a_hung_pod_is_no_bound_for_its_outage(world):
    delete_pod(world)
    world.pass_time(45)
    world.finish_move(2, "n2")
    world.run_server("db-2")
    world.pass_time(0.5)
    assert [(each.ordered, each.outages[0].served) for each in world.list_incidents()] == [(False, False)]


def test_an_incident_of_two_workloads_does_not_name_only_the_first(world):
    world.serve("other", "n2")
    for pod in ("db-1", "other-1"):
        world.run_server(pod, is_ready=False, restarts=1)
    world.pass_time()
    assert world.list_incidents()[0].cause.startswith(f"2 workloads were interrupted; first, {DB} is down")


def test_an_incident_of_two_restarts_does_not_name_only_the_first(world):
    world.serve("other", "n2")
    for pod in ("db-1", "other-1"):
        delete_pod(world, pod)
    world.pass_time(2)
    assert world.list_incidents()[0].cause.startswith(f"2 workloads were interrupted; first, {DB} is down")


def test_scaling_to_zero_is_no_outage(world):
    world.labelled.change(DEPLOYMENT, "db", spec={"replicas": 0})
    delete_pod(world)
    world.pass_time(90)
    assert world.list_incidents() == ()


def test_a_workload_leaves_a_dead_pod_network_after_a_clean_stop(world):
    cut_pod_network(world)
    world.pass_time(5)
    assert "0 of 1 pods ready and is down on n3: pod db-1 does not answer on port 3306" in world.read_status()
    assert world.list_moves() == []
    world.pass_time(24)
    assert world.list_moves() == []
    world.pass_time(2)
    assert world.list_moves() == [("n3", "pod-network", STOP_FIRST)]
    world.finish_move(2, "n2")
    world.run_server("db-2")
    world.pass_time(0.5)
    ((outage,),) = (each.outages for each in world.list_incidents())
    assert (outage.served, outage.took_s, outage.since_by) == (True, 34.0, "pod db-1 last answered")


def test_a_workload_that_serves_stays_on_a_sick_node_that_its_neighbor_leaves(world):
    world.serve("neighbor", "n3")
    world.set_condition("n3", "KernelDeadlock")
    world.run_server(is_ready=False, since_s=900)
    fail_connections(world)
    world.pass_time(35)
    assert [each.target.pods for each in world.fencer.running.values()] == [(("default", "db-1"),)]


@pytest.mark.parametrize("has_hamgrd", [True, False])
def test_a_hung_runtime_moves_a_server_only_once_it_refuses_connections(world, has_hamgrd):
    reach(world)
    if not has_hamgrd:
        world.lose("n3")
        world.pass_time(10)
    world.set_condition("n3", "Ready", "False", message="container runtime is down")
    world.pass_time(200)
    assert (world.list_moves(), world.list_findings()) == ([], [])
    for record in list(world.fencer.running.values()):
        world.end_fence(record, {"db": reason("node-returned", node="n3")})
    fail_connections(world, is_refused=True)
    world.pass_time(29)
    assert world.list_moves() == []
    world.pass_time(2)
    assert world.list_moves() == [("n3", "runtime", STOP_FIRST)]


def test_a_server_that_hamgr_has_never_reached_leaves_a_hung_runtime_after_a_minute(world):
    world.set_condition("n3", "Ready", "False", message="container runtime is down")
    world.pass_time(59)
    assert (world.list_moves(), world.list_incidents()) == ([], ())
    world.pass_time(5)
    assert world.list_moves() == [("n3", "runtime", STOP_FIRST)]
    world.finish_move(2, "n2")
    world.run_server("db-2")
    world.pass_time(0.5)
    assert [(each.over, each.outages[0].served) for each in world.list_incidents()] == [(True, False)]


def test_a_server_that_hamgr_has_never_reached_is_not_called_down_while_its_move_is_held(world):
    world.labelled.change(DEPLOYMENT, "db", metadata={"annotations": {"hamgr.io/recovery": "report"}})
    world.set_condition("n3", "Ready", "False", message="container runtime is down")
    world.pass_time(200)
    assert (world.list_moves(), world.list_incidents()) == ([], ())


def restore_with_closed_port(world):
    fail_connections(world, is_refused=True)
    world.pass_time(30)
    world.add_event("Unhealthy", "Readiness probe failed: command timed out")


def complain_of_another_mount(world):
    world.add_event("Unhealthy", "Readiness probe failed: cannot create /scripts/probe.log: Read-only file system")
    world.run_server(is_ready=False, since_s=900)


def crash_once_with_a_noisy_log(world):
    world.back_off(restarts=1, message="chmod: changing permissions of '/run': Read-only file system")


def stop_the_server_by_hand_three_times(world):
    for restarts in (1, 2, 3):
        world.run_server(restarts=restarts)
        world.pass_time(15)
        world.back_off(restarts=restarts, exitCode=0)
        world.pass_time(5)


def crash_a_sidecar(world):
    world.add_sidecar({"waiting": {"reason": "CrashLoopBackOff"}}, 9)


def crash_a_sidecar_and_then_the_server_once(world):
    crash_a_sidecar(world)
    world.pass_time(60)
    world.back_off(restarts=4, startedAt=text_of(world.time - 960))
    crash_a_sidecar(world)


def crash_a_writer_beside_a_reader(world):
    world.back_off(restarts=5)
    world.add_sidecar({"running": {"startedAt": text_of(world.time - 900)}}, is_read_only=True)


def stop_answering_under_an_old_condition(world):
    world.set_condition("n3", "ReadonlyFilesystem", age_s=60)
    world.run_server(is_ready=False, since_s=900)
    fail_connections(world)


def greet_under_a_new_condition(world):
    reach(world)
    world.set_condition("n3", "ReadonlyFilesystem")
    world.run_server(is_ready=False, since_s=900)


def stay_unreached_under_a_new_condition(world):
    world.set_condition("n3", "KernelDeadlock")
    world.run_server(is_ready=False, since_s=900)


def stay_ready_and_unreached_without_a_network_plugin(world):
    world.set_condition("n3", "Ready", "False", message="container runtime network not ready")


def restart_unseen_after_a_kill(world):
    fail_liveness_probe(world)
    world.pass_time(5)
    world.add_event("Started", "Started container main")


def answer_after_a_deletion(world):
    reach(world)
    delete_pod(world)
    world.pass_time(50)
    assert world.sightings.asked == {world.find_uid()}
    world.sightings.answered_at = {world.find_uid(): world.time}
    fail_connections(world)


def shut_down_slowly_on_a_broken_node(world):
    deletion = {"deletionTimestamp": text_of(world.time + 600), "deletionGracePeriodSeconds": 600}
    world.kube.change(POD, "db-1", metadata=deletion, spec={"terminationGracePeriodSeconds": 600})
    cut_pod_network(world)


def force_delete_a_slow_server(world):
    world.kube.change(POD, "db-1", spec={"terminationGracePeriodSeconds": 600})
    world.kube.remove(POD, "db-1")
    world.add_pod("db", 2, "n2", {"phase": "Pending"})


def fail_a_probe_with_a_short_grace_period(world):
    (container,) = world.kube.find(POD, "db-1")["spec"]["containers"]
    spec = {"containers": [container | {"livenessProbe": {"terminationGracePeriodSeconds": 1}}]}
    world.kube.change(POD, "db-1", spec=spec | {"terminationGracePeriodSeconds": 600})
    fail_liveness_probe(world)


@pytest.mark.parametrize(
    "event",
    [
        restore_with_closed_port,
        complain_of_another_mount,
        crash_once_with_a_noisy_log,
        stop_the_server_by_hand_three_times,
        crash_a_sidecar,
        crash_a_sidecar_and_then_the_server_once,
        crash_a_writer_beside_a_reader,
        stop_answering_under_an_old_condition,
        greet_under_a_new_condition,
        stay_unreached_under_a_new_condition,
        stay_ready_and_unreached_without_a_network_plugin,
        restart_unseen_after_a_kill,
        answer_after_a_deletion,
        shut_down_slowly_on_a_broken_node,
        force_delete_a_slow_server,
        fail_a_probe_with_a_short_grace_period,
    ],
)
def test_a_server_that_may_be_working_is_not_moved(world, event):
    event(world)
    world.pass_time(150)
    assert world.list_moves() == []


def test_a_move_gives_the_pod_its_whole_grace_period(world):
    world.kube.change(POD, "db-1", spec={"terminationGracePeriodSeconds": 600})
    cut_pod_network(world)
    world.pass_time(35)
    (move,) = world.fencer.running.values()
    assert (move.levels[0].level, move.levels[0].timeout_s) == ("stop", 610)


@pytest.mark.parametrize(("kill", "levels"), [(fail_liveness_probe, STOP_FIRST), (delete_pod, DETACH)])
def test_a_container_that_outlives_its_grace_period_is_moved(world, kill, levels):
    world.add_event("Unhealthy", "Liveness probe failed: command timed out")
    kill(world)
    world.pass_time(35)
    assert "does not move" not in world.read_status()
    assert (world.list_moves(), "0 of 1 pods ready" in world.read_status()) == ([], True)
    world.pass_time(6)
    assert world.list_moves() == [("n3", "unkillable", levels)]


def test_an_operators_fence_does_not_wait_for_a_container_that_cannot_be_killed():
    world = SickWorld()
    world.labelled.change(DEPLOYMENT, "db", metadata={"annotations": {"hamgr.io/recovery": "report"}})
    assert world.find_fence_target("db-1").alive
    world.add_event("Killing", KILLING)
    world.pass_time(45)
    assert "run `hamgr fence default/db-1`" in world.read_status()
    assert (
        world.list_moves(),
        world.find_fence_target("default/db-1").alive,
    ) == ([], False)


def test_a_crash_loop_is_moved_only_after_a_connection_to_the_server_has_failed(world):
    reach(world)
    world.back_off()
    world.pass_time(5)
    assert (world.list_moves(), world.sightings.asked) == ([], {world.find_uid()})
    fail_connections(world, is_refused=True)
    world.pass_time(1)
    assert world.list_moves() == [("n3", "unknown", STOP_FIRST)]


def test_a_disk_that_stays_attached_after_the_stop_is_detached(world):
    world.back_off()
    world.pass_time(1)
    (record,) = world.fencer.running.values()
    world.end_fence(record)
    world.kube.remove(POD, "db-1")
    world.add_pod("db", 2, "n2", {"phase": "Pending"})
    world.pass_time(16)
    assert world.list_moves()[1:] == [("n3", "no-unmount-after-stop", DETACH)]


def test_a_sidecar_gets_the_whole_grace_period_before_the_disk_is_detached(world):
    ended = {"name": "main", "state": {"terminated": {"exitCode": 0, "finishedAt": text_of(world.time)}}}
    sidecar = {"name": "uploader", "state": {"running": {"startedAt": text_of(world.time - 900)}}}
    deletion = {"deletionTimestamp": text_of(world.time + 120), "deletionGracePeriodSeconds": 120}
    world.kube.change(POD, "db-1", metadata=deletion, status={"containerStatuses": [ended, sidecar], "conditions": []})
    world.pass_time(125)
    assert world.list_moves() == []
    world.pass_time(10)
    assert world.list_moves() == [("n3", "no-unmount", DETACH)]


def test_the_status_offers_no_fence_of_a_whole_node_to_move_one_disk(world):
    world.labelled.change(DEPLOYMENT, "db", metadata={"annotations": {"hamgr.io/recovery": "report"}})
    world.kube.remove(POD, "db-1")
    world.add_pod("db", 2, "n2", {"phase": "Pending"})
    world.pass_time(70)
    assert "hamgr.io/recovery" in world.read_status()
    assert "hamgr fence" not in world.read_status()


def fill_disk(world):
    world.add_event("Unhealthy", "Liveness probe failed: ERROR 1114 (HY000) at line 1: The table 't' is full")
    world.back_off()


def overload(world):
    world.add_event("Unhealthy", 'Liveness probe failed: command timed out: "mariadb-admin ping" timed out after 1s')
    world.back_off(exitCode=137, restarts=5)


def roll_out_bad_configuration(world):
    world.kube.remove(POD, "db-1")
    world.place_pod(2, "n3")
    world.back_off("db-2", restarts=5, message="mkdir /run/mysqld: Read-only file system")


def mistype_command(world):
    ending = {"reason": "StartError", "exitCode": 128, "message": 'exec: "mariadd": executable file not found in $PATH'}
    world.back_off()
    (status,) = world.kube.find(POD, "db-1")["status"]["containerStatuses"]
    world.kube.change(POD, "db-1", status={"containerStatuses": [status | {"lastState": {"terminated": ending}}]})


def strike_most_nodes(world):
    for node in ("n2", "n3"):
        world.set_condition(node, "NetworkUnavailable")
    fail_connections(world)
    world.run_server(is_ready=False, since_s=900)


OWN_FAULTS = {
    "bad image": (lambda world: world.back_off(reason="ImagePullBackOff"), "its image or configuration is wrong"),
    "bad configuration": (roll_out_bad_configuration, "its configuration is the likely cause"),
    "bad command": (mistype_command, "its image or configuration is wrong"),
    "full disk": (fill_disk, "its disk is full"),
    "out of memory": (SickWorld.run_out_of_memory, "it ran out of memory"),
    "overload": (overload, "which an overload can explain"),
    "new policy": (lambda world: fail_connections(world, excuse="NetworkPolicy deny is new"), "NetworkPolicy deny"),
    "one silent pod": (fail_connections, "may be down"),
    "most nodes": (strike_most_nodes, "most nodes have this fault (n2, n3)"),
}


@pytest.mark.parametrize("fault", OWN_FAULTS)
def test_a_fault_that_no_move_would_cure_is_only_reported(world, fault):
    strike, words = OWN_FAULTS[fault]
    strike(world)
    world.pass_time(120)
    assert (world.list_moves(), words in world.read_status()) == ([], True), world.read_status()


def test_a_probe_that_timed_out_a_minute_earlier_does_not_explain_a_later_stop(world):
    world.add_event("Unhealthy", "Readiness probe failed: command timed out")
    world.pass_time(60)
    world.back_off(restarts=0, exitCode=0)
    world.pass_time(10)
    assert "overload" not in world.read_status()


def test_a_new_leader_charges_no_fencing_to_an_outage_without_a_fence(world):
    world.run_server(is_ready=False, since_s=900)
    world.pass_time(5)
    world.lead()
    world.pass_time(2)
    world.run_server(since_s=900)
    world.pass_time(1)
    assert "fencing" not in world.list_incidents()[0].outages[0].spent


def test_a_crash_recovery_of_five_minutes_is_not_interrupted_even_on_a_sick_node(world):
    world.add_event("Unhealthy", "Liveness probe failed: Input/output error")
    world.set_condition("n3", "KernelDeadlock")
    world.run_server(is_ready=False, restarts=3)
    world.pass_time(300)
    assert (world.list_moves(), "0 of 1 pods ready" in world.read_status()) == ([], True)


def test_a_sidecars_crash_loop_moves_no_disk(world):
    world.run_server(is_ready=False, since_s=900)
    exporter = {"name": "exporter", "restartCount": 9, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    statuses = world.kube.find(POD, "db-1")["status"]["containerStatuses"]
    world.kube.change(POD, "db-1", status={"containerStatuses": [*statuses, exporter]})
    world.pass_time(60)
    assert (world.list_moves(), "container exporter" in world.read_status()) == ([], True)


@pytest.mark.parametrize("serves_briefly", [False, True])
def test_an_unexplained_crash_loop_is_moved_exactly_once_whoever_leads(world, serves_briefly):
    world.back_off(restarts=1)
    world.pass_time()
    world.lead()
    world.pass_time()
    assert world.list_moves() == []
    world.back_off(restarts=2)
    world.pass_time(1)
    world.finish_move(2, "n2")
    world.run_server("db-2", is_ready=serves_briefly)
    for restarts in (3, 6, 9):
        world.pass_time(70)
        world.back_off("db-2", restarts)
        world.pass_time()
        world.lead()
    world.time += 7200
    world.pass_time()
    assert world.list_moves() == [("n3", "unknown", STOP_FIRST)]
    assert "the fault has followed it from n3 to n2" in world.read_status()


def test_a_new_leader_does_not_blame_the_configuration_before_it_has_read_which_pods_were_reached(world):
    reach(world)
    reached, world.sightings.reached = world.sightings.reached, {}
    world.back_off(restarts=1)
    world.lead()
    world.pass_time(2)
    world.sightings.reached = reached
    world.pass_time(10)
    assert [each.text for each in world.events if "configuration" in each.text] == []


def test_a_crashing_pod_that_an_operator_has_replaced_on_the_same_mount_is_moved(world):
    world.back_off(restarts=1)
    world.pass_time()
    world.kube.remove(POD, "db-1")
    world.place_pod(2, "n3")
    world.back_off("db-2")
    world.pass_time(1)
    assert world.list_moves() == [("n3", "unknown", STOP_FIRST)]


def test_moves_back_off_and_end_at_their_limit_whoever_leads(world):
    for number, (node, following) in enumerate((("n3", "n2"), ("n2", "n1"), ("n1", "n3")), 1):
        cut_pod_network(world, node, f"db-{number}")
        world.pass_time(32)
        assert number < 3 or "it pauses between attempts, and will try again at" in world.read_status()
        world.pass_time(30 * (number == 3))
        world.finish_move(number + 1, following)
        world.run_server(f"db-{number + 1}")
        world.lead()
        world.pass_time(1)
    cut_pod_network(world, "n3", "db-4")
    world.pass_time(200)
    assert (len(world.list_moves()), "has tried 3 moves within an hour" in world.read_status()) == (3, True)
    world.cluster_state.note_cleanup(world.time)
    world.pass_time(31)
    assert len(world.list_moves()) == 4


def test_a_short_fence_history_keeps_the_moves_that_the_limit_counts(world):
    world.back_off()
    world.pass_time(1)
    (move,) = world.fencer.running.values()
    soon, late = (replace(move, id="later", started_at=move.started_at + seconds) for seconds in (60, 4000))
    assert (surplus([move, soon], keep=1), surplus([move, late], keep=1)) == ([], [move.id])


@pytest.mark.parametrize("sicken", [bar, lambda world, node: world.set_condition(node, "KernelDeadlock", age_s=9000)])
def test_a_sick_node_is_a_last_choice_and_no_reason_to_wait(world, sicken):
    def describe():
        return [(each.candidates, each.avoid, each.wait) for each in world.permission.describe_protected("n3")]

    sicken(world, "n1")
    assert describe() == [(("n2",), ("n1",), "")]
    sicken(world, "n2")
    assert describe() == [(("n1", "n2"), (), "")]
    world.back_off()
    world.pass_time(1)
    assert len(world.list_moves()) == 1


def test_the_crash_of_a_sick_node_is_not_noticed_later(world):
    world.set_condition("n3", "Ready", "False", message="container runtime is down")
    world.crash("n3")
    world.pass_time(1)
    assert [each.code for each in world.list_findings()] == ["workload-down"]


def test_a_pod_that_lands_on_the_mount_that_it_should_have_left_is_moved_again(world):
    world.back_off()
    world.pass_time(1)
    (record,) = world.fencer.running.values()
    world.end_fence(record)
    world.kube.remove(POD, "db-1")
    for replicas in (0, 1):
        world.labelled.change(DEPLOYMENT, "db", spec={"replicas": replicas})
        world.pass_time(1)
    world.place_pod(2, "n3")
    world.back_off("db-2")
    world.pass_time(35)
    assert world.list_moves() == [("n3", "unknown", STOP_FIRST)] * 2


@pytest.mark.parametrize(
    ("reason", "message"),
    [
        ("CreateContainerError", "context deadline exceeded"),
        ("CreateContainerError", "failed to create container: mkdir /var/lib/containerd/x: no space left on device"),
        ("RunContainerError", "failed to create containerd task: fork/exec: resource temporarily unavailable"),
    ],
)
def test_a_runtime_that_cannot_start_the_container_is_a_fault_of_the_node(world, reason, message):
    world.back_off(restarts=0, exitCode=137)
    world.add_event("Failed", f"Error: {message}")
    (status,) = world.kube.find(POD, "db-1")["status"]["containerStatuses"]
    waiting = {"state": {"waiting": {"reason": reason, "message": message}}}
    world.kube.change(POD, "db-1", status={"containerStatuses": [status | waiting]})
    world.pass_time(29)
    assert (world.list_moves(), "does not move" in world.read_status()) == ([], False)
    world.pass_time(2)
    assert world.list_moves() == [("n3", "failed-start", STOP_FIRST)]


def test_a_failover_avoids_a_node_whose_csi_plugin_is_not_registered(world):
    for node in ("n2", "n3"):
        world.kube.change(NODE, node, metadata={"annotations": {CSI_NODE_IDS: f'{{"{DRIVER}": "{node}"}}'}})
    assert [each.avoid for each in world.permission.describe_protected("n3")] == [("n1",)]


def test_a_workload_is_not_moved_while_a_second_pod_could_take_its_disk(world):
    world.labelled.change(DEPLOYMENT, "db", spec={"replicas": 2})
    world.add_pod("db", 2, "n2", {"phase": "Pending"})
    world.back_off()
    world.pass_time(30)
    assert (world.list_moves(), "does not move it now" in world.read_status()) == ([], True)


@pytest.mark.parametrize(("reason", "message"), [("FailedMount", NO_PLUGIN), ("FailedCreatePodSandBox", "no address")])
def test_a_start_that_keeps_failing_tries_the_next_node(starting, reason, message):
    starting.add_event(reason, message, "db-2", for_s=8)
    starting.pass_time(8)
    assert (starting.list_moves(), "is down on n2 (starting)" in starting.read_status()) == ([], True)
    starting.add_event(reason, message, "db-2", for_s=16)
    starting.pass_time(1)
    assert starting.list_moves() == [("n2", "failed-start", STOP_FIRST)]


def test_mount_errors_count_only_once_one_has_followed_the_attach(starting):
    starting.attach("db", "n2", attached=False)
    starting.add_event("FailedMount", NO_PLUGIN, "db-2", for_s=8)
    starting.pass_time(8)
    starting.add_event("FailedMount", NO_PLUGIN, "db-2", for_s=16)
    starting.pass_time(2)
    starting.attach("db", "n2", attached=True)
    starting.pass_time(10)
    assert starting.list_moves() == []
    starting.add_event("FailedMount", NO_PLUGIN, "db-2", for_s=28)
    starting.pass_time(1)
    assert starting.list_moves() == [("n2", "failed-start", STOP_FIRST)]


def test_a_clock_that_was_set_back_does_not_hide_mount_errors_behind_the_schedulers_event(starting):
    starting.add_event("Scheduled", "Successfully assigned", "db-2")
    starting.pod_events["db-2"] = [replace(each, last_at=starting.time + 3600) for each in starting.pod_events["db-2"]]
    starting.add_event("FailedMount", NO_PLUGIN, "db-2", for_s=16)
    starting.pass_time(1)
    assert starting.list_moves() == [("n2", "failed-start", STOP_FIRST)]


def test_mount_errors_count_on_a_node_whose_clock_is_behind(starting):
    metadata = {"name": "n2", "namespace": "kube-node-lease"}
    starting.kube.put(LEASE, {"metadata": metadata, "spec": {"renewTime": text_of(starting.time - 600)}})
    errors = PodEvent("FailedMount", NO_PLUGIN, starting.time - 616, starting.time - 600, "main")
    starting.pod_events["db-2"] = [errors]
    starting.pass_time(1)
    assert starting.list_moves() == [("n2", "failed-start", STOP_FIRST)]


def test_an_attach_that_keeps_failing_tries_the_next_node(starting):
    starting.attach("db", "n2", attached=False, attachError={"message": "too many disks"})
    starting.pass_time(25)
    assert starting.list_moves() == []
    starting.pass_time(10)
    assert starting.list_moves() == [("n2", "failed-start", STOP_FIRST)]


@pytest.mark.parametrize(
    ("reason", "message"),
    [
        ("Pulling", "Pulling image"),
        ("VolumePermissionChangeInProgress", "Setting volume ownership for pv-db is taking longer than expected"),
        ("FailedMount", 'MountVolume.SetUp failed for volume "tls" : secret "tls" not found'),
        ("FailedMount", MOUNT_TIMEOUT),
    ],
)
def test_a_slow_start_or_a_missing_secret_is_no_failure_of_the_node(starting, reason, message):
    starting.add_event("FailedMount", NO_PLUGIN, "db-2", for_s=4)
    for number in range(10):
        starting.pass_time(30)
        starting.add_event(reason, message, "db-2", for_s=30 * number)
    assert starting.list_moves() == []


def test_mount_errors_that_have_ended_do_not_interrupt_a_silent_change_of_ownership(starting):
    starting.add_event("FailedMount", NO_PLUGIN, "db-2", for_s=50)
    starting.pod_events["db-2"] = [replace(each, last_at=starting.time - 34) for each in starting.pod_events["db-2"]]
    starting.pass_time(60)
    assert starting.list_moves() == []


def test_the_timeline_does_not_call_a_node_back_when_it_loses_its_hamgrd(world):
    world.run_server(is_ready=False)
    world.pass_time(2)
    for before, now in (("member", "kubelet"), ("kubelet", "member")):
        change = {"code": "node", "level": "info", "text": now, "data": {"before": before, "now": now}}
        world.events.append(replace(world.events[-1], node="n3", resource="", **change))
    (incident,) = world.list_incidents()
    kinds = {step.text: step.kind for step in incident.steps}
    assert (kinds["kubelet"], kinds["member"]) == ("left", "back")
