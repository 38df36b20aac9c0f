"""A pod that fills a new disk stays until Kubernetes evicts it. In any doubt, it fails over like every other pod."""

import pytest
from fixtures.dialing_world import POLICY, DialingWorld
from fixtures.sick_world import DB
from fixtures.supply import supply
from hamgr_sandbox.plain_workloads import PORT

from hamgr.api.incident import text_of
from hamgr.fencing.fencer.protected import explain_hold
from hamgr.kube.kubelets import Heard
from hamgr.kube.objects import NODE, POD, PV, PVC
from hamgr.protect.watch.first_starts import FirstStarts

SOCKET_PROBE = {"readinessProbe": {"exec": {"command": ["mariadb-admin", "ping"]}}}
TCP_PROBE = {"readinessProbe": {"tcpSocket": {"port": PORT}}}


class NewWorld(DialingWorld):
    """The workload db has just got its claim, and pod db-1 on n3. said: what a dial of that pod brings."""

    said = Heard.REFUSAL

    def serve(self, name, node):
        self.protect(name, node)
        self.kube.change(POD, "db-1", status={"conditions": []})
        created = {"creationTimestamp": text_of(self.time)}
        self.kube.change(PVC, "data-db", metadata=created | {"uid": "db"})  # its volume is named pv-db
        claim_ref = self.kube.find(PV, "pv-db")["spec"]["claimRef"] | {"uid": "db"}
        self.kube.change(PV, "pv-db", metadata=created, spec={"claimRef": claim_ref})
        self.kube.change(POD, "db-1", metadata=created)

    def lead(self):
        super().lead()
        stored = self.cluster_state.first_starts
        self.first_starts = supply(FirstStarts, self.parts, stored, self.sightings, self.failovers.has_outage)

    def advance(self, seconds=0.2):
        self.first_starts.advance()
        super().advance(seconds)

    def _dial(self, address, port):
        if address != "address-of-db-1":
            return super()._dial(address, port)
        return Heard.SILENCE if "n3" in self.silent else self.said

    def start(self, probes=TCP_PROBE, *, is_ready=False, for_s=15):
        main = self.kube.find(POD, "db-1")["spec"]["containers"][0]
        main = {key: value for key, value in main.items() if not key.endswith("Probe")}
        self.kube.change(POD, "db-1", spec={"containers": [main | {"ports": [{"containerPort": PORT}]} | probes]})
        self.run_server(is_ready=is_ready)
        self.set_readiness(is_ready)
        self.pass_time(for_s)

    def set_readiness(self, is_ready):
        readiness = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": text_of(self.time)}
        self.kube.change(POD, "db-1", status={"conditions": [readiness]})

    def find_hold(self, name=DB):
        """Return the code of the reason for which a fence of n3 would skip the workload, or ""."""
        (target,) = (each for each in self.permission.describe_protected("n3") if each.name == name)
        held = explain_hold(target, "n3", False)
        return held.code if held else ""

    def lose_node(self):
        """Return why the fence of n3 has skipped db, or ""."""
        self.crash("n3")
        self.pass_time(12)
        (record,) = self.fencer.running.values()
        held = explain_hold(record.target.protected[0], "n3", True)
        if held:
            self.end_fence(record, {"db": held})
        return held.code if held else ""

    def evict(self):
        self.kube.change(POD, "db-1", metadata={"deletionTimestamp": text_of(self.time + 30)})
        self.pass_time(3)


@pytest.fixture
def world():
    return NewWorld()


@pytest.mark.parametrize(("probes", "is_ready"), [(TCP_PROBE, False), ({}, True), (SOCKET_PROBE, True)])
def test_a_first_start_is_fenced_only_after_its_eviction(world, probes, is_ready):
    world.start(probes, is_ready=is_ready)
    assert [each.code for each in world.first_starts.notices] == ["first-start"]
    assert world.lose_node() == "first-start"
    world.pass_time(45)
    if is_ready:
        world.set_readiness(False)  # as Kubernetes does on a node that is NotReady
    world.pass_time(45)
    world.lead()
    world.pass_time(70)
    assert not world.fencer.running
    assert "pod db-1 has not finished its first start" in world.read_status()
    assert "`hamgr fence default/db-1`" in world.read_status()

    world.evict()
    world.finish_move(2, "n2")
    world.run_server("db-2")
    world.pass_time(5)
    incident = world.list_incidents()[-1]
    assert not incident.data_certain
    assert f"the first start of {DB} ended before hamgr saw it serve" in incident.data
    assert not world.cluster_state.first_starts.names


def test_a_new_leader_knows_of_the_refusals_that_the_last_one_has_met(world):
    world.start({}, is_ready=True, for_s=100)
    world.silent["n3"] = world.time
    world.lead()
    assert world.find_hold() == "first-start"


def test_a_restart_during_the_first_start_leaves_the_data_in_doubt(world):
    world.start()
    world.back_off(restarts=0)
    world.pass_time(5)
    assert world.find_hold() == ""
    world.said = Heard.ANSWER
    world.run_server(restarts=1)
    world.pass_time(5)
    assert "may be incomplete" in world.list_incidents()[-1].data


@pytest.mark.parametrize("probes", [{}, SOCKET_PROBE])
def test_the_first_answer_ends_the_wait_at_once_however_long_the_load_took(world, probes):
    world.start(probes, is_ready=True, for_s=120)
    world.said = Heard.ANSWER
    world.pass_time(1)
    assert (world.first_starts.notices, world.lose_node()) == ([], "")


@pytest.mark.parametrize("probes", [TCP_PROBE, SOCKET_PROBE])
def test_a_pod_that_has_become_ready_never_waits_again(world, probes):
    world.start(probes)
    world.said = Heard.SILENCE
    world.set_readiness(True)
    world.pass_time(0.5)
    assert world.find_hold() == ""
    world.set_readiness(False)
    world.pass_time(3)
    assert world.find_hold() == ""


def test_a_server_that_answers_behind_a_failing_probe_does_not_wait(world):
    world.said = Heard.ANSWER
    world.start(SOCKET_PROBE)
    assert world.find_hold() == ""


@pytest.mark.parametrize("policies", [[POLICY], None], ids=["a policy", "no right to list them"])
@pytest.mark.parametrize("said", [Heard.REFUSAL, Heard.SILENCE])
def test_a_ready_pod_that_a_policy_may_hide_does_not_wait(world, policies, said):
    world.listed["networkpolicies"] = policies
    world.said = said
    world.start({}, is_ready=True)
    assert world.lose_node() == ""


@pytest.mark.parametrize(
    ("option", "hold"),
    [
        ("--skip-networking", ""),
        ("--bind-address=127.0.0.1", ""),
        ("--port=3307", ""),
        ("--bind-address=0.0.0.0", "first-start"),
        (f"--port={PORT}", "first-start"),
    ],
)
def test_a_refusal_that_an_option_explains_is_no_evidence(world, option, hold):
    world.start({"args": [option]}, is_ready=True)
    assert world.find_hold() == hold


def test_a_pod_that_was_ready_in_its_first_seconds_does_not_wait(world):
    world.said = Heard.SILENCE
    world.start(SOCKET_PROBE, for_s=2)
    world.set_readiness(True)
    world.pass_time(1)
    world.set_readiness(False)
    world.pass_time(10)
    assert world.find_hold() == ""


def test_old_refusals_stop_counting_while_the_node_works(world):
    world.start({}, is_ready=True)
    world.said = Heard.SILENCE
    world.pass_time(65)
    assert world.find_hold() == ""


def test_a_ready_pod_that_never_opens_its_port_waits_for_half_a_day_at_most(world):
    world.start({}, is_ready=True)
    world.kube.change(POD, "db-1", metadata={"creationTimestamp": text_of(world.time - 13 * 3600)})
    world.pass_time(1)
    assert world.find_hold() == ""


@pytest.mark.parametrize("field", ["dataSource", "dataSourceRef"])
def test_a_disk_from_a_snapshot_does_not_wait(world, field):
    world.kube.change(PVC, "data-db", spec={field: {"kind": "VolumeSnapshot", "name": "nightly"}})
    world.start()
    assert world.lose_node() == ""


def test_a_disk_that_was_provisioned_for_another_claim_does_not_wait(world):
    world.kube.change(PVC, "data-db", metadata={"uid": "restored"})
    claim_ref = world.kube.find(PV, "pv-db")["spec"]["claimRef"] | {"uid": "restored"}
    world.kube.change(PV, "pv-db", spec={"claimRef": claim_ref})
    world.start()
    assert world.lose_node() == ""


@pytest.mark.parametrize(("age_s", "hold"), [(600, "first-start"), (7200, "")])
def test_an_older_disk_counts_as_new_only_while_every_pod_that_it_had_is_remembered(world, age_s, hold):
    world.kube.change(PV, "pv-db", metadata={"creationTimestamp": text_of(world.time - age_s)})
    world.start()
    assert world.find_hold() == hold


def test_the_second_pod_of_a_new_disk_does_not_wait(world):
    world.add_pod("db", 0, "n3", {"phase": "Running"})
    world.kube.remove(POD, "db-0")
    world.start()
    assert world.find_hold() == ""


def test_other_workloads_of_the_node_and_an_operators_order_do_not_wait(world):
    world.protect("other", "n3")
    world.start()
    assert (world.find_hold(), world.find_hold("default/deployment/other")) == ("first-start", "")
    target = world.permission.describe_protected("n3")[0]
    assert (bool(target.first_start), explain_hold(target, "n3", True, may_keep_pod=False)) == (True, None)


def test_nothing_waits_for_a_deleted_node(world):
    world.start()
    world.kube.remove(NODE, "n3")
    assert world.find_hold() == ""
