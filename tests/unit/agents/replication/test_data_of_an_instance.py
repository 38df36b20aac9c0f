"""When the data of an instance may be replaced or taken back: by its agent's answers, without Kubernetes."""

import json
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

import pytest
from fixtures.bound_claims import make_bound_claim, refer_to
from fixtures.replicated_set import MemoryRecord
from hamgr_agents.mariadb_replicated import ReplicatedMariaDbAgent
from hamgr_agents.pod import PodAgent
from hamgr_agents.pod_template import ANNOTATION_DONORS, TemplateError
from hamgr_agents.replication.instance_pod import EMPTY, NOBODY, PREPARE
from hamgr_agents.replication.record import SetRecord, from_json
from hamgr_agents.set_agent.parameters import replica_user_of
from hamgr_agents.set_agent.start_order import check_start_order

from hamgr.cib.ocf import Ocf
from hamgr.kube.errors import NotFound, Unavailable
from hamgr.kube.objects import POD, PVC, Kind
from hamgr.kube.pods import judge_pod
from hamgr.kube.volumes import claims_of
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import PROMOTED, UNPROMOTED, Peer

TEMPLATE = {
    "spec": {
        "containers": [{"name": "db", "image": "mariadb", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-1"}}],
    }
}
MASTER = Peer("db:0", 0, "n1", PROMOTED, "10.0.0.1", attributes={"master-db:0": "1000"})
FIT = Peer("db:2", 2, "n2", UNPROMOTED, "10.0.0.3", attributes={"master-db:2": "100"})


class Record:
    """What is on record of the set."""

    def __init__(self, **value: Any) -> None:
        self.read = lambda: value


def context(record: Record, *peers: Peer, **orders: str) -> ActionContext:
    """Of db:1, which is to start on n3."""
    params = {"template": json.dumps(TEMPLATE), "replica_secret": "s", "replica_secret_key": "p", "user": "root"}
    known = (*peers, Peer("db:1", 1))
    return ActionContext("db", "n3", instance="db:1", params=params, meta=orders, peers=known, record=record)  # type: ignore[arg-type]


def prepared(ctx: ActionContext) -> tuple[str, str, str]:
    """HAMGR_SEED and HAMGR_REPLACED of the pod that it would get, and who may give a copy."""
    template = ReplicatedMariaDbAgent()._completed(ctx, TEMPLATE)
    variables = {each["name"]: each.get("value") for each in template["spec"]["initContainers"][0]["env"]}
    return (
        str(variables["HAMGR_SEED"]),
        str(variables["HAMGR_REPLACED"]),
        template["metadata"]["annotations"][ANNOTATION_DONORS],
    )


def test_data_are_replaced_only_while_another_instance_is_the_master_and_there() -> None:
    ordered = {"order_reseed": "anna 1000"}
    assert prepared(context(Record(master=0, term=1), MASTER, FIT, **ordered))[0] == "anna 1000"
    itself = context(Record(master=1, term=2), replace(MASTER, role=UNPROMOTED), FIT, **ordered)
    assert prepared(itself)[0] == ""
    assert prepared(context(Record(master=0, term=1), replace(MASTER, lost=True), FIT, **ordered))[0] == ""
    assert prepared(context(Record(master=0, term=1), replace(MASTER, role=UNPROMOTED), FIT, **ordered))[0] == ""


def test_a_copy_comes_from_who_has_everything() -> None:
    behind = replace(FIT, attributes={"master-db:2": "-INFINITY"})
    assert prepared(context(Record(master=0), MASTER, FIT))[2] == "10.0.0.3:4444 10.0.0.1:4444"
    assert prepared(context(Record(master=0), MASTER, behind))[2] == "10.0.0.1:4444"
    assert prepared(context(Record(master=0), replace(MASTER, pod_ip="fd00::1")))[2] == "[fd00::1]:4444"


def test_no_pod_is_parked_that_would_replace_or_take_back_data_at_some_time_later() -> None:
    agent = ReplicatedMariaDbAgent()
    former = context(Record(master=0, replaced={"1": "2@0-0-7"}), MASTER)
    assert prepared(former)[1] == "2@0-0-7"
    ordered = context(Record(master=0), MASTER, order_reseed="anna 1000")
    for ctx in (former, ordered):
        parked = agent.park(ctx)
        assert parked.rc is Ocf.ERR_GENERIC
        assert "must replicate from the primary first" in parked.reason


def test_a_record_that_cannot_be_read_has_a_start_wait_and_is_nothing_to_a_stop() -> None:
    """Both failed, and one healthy node after the other was fenced."""
    agent, cache = ReplicatedMariaDbAgent(), SimpleNamespace(last_seen=lambda *_: None)
    ctx = replace(context(Record(master="db:0"), MASTER), kube=object(), cache=cache)  # type: ignore[arg-type]
    started = agent.start(ctx)
    assert (started.waiting, "correct or delete it" in started.reason) == (True, True)
    assert "is not parked" in agent.park(ctx).reason
    assert claims_of(agent._wanted_or_last(ctx) or {}) == ("data-1",)


@pytest.mark.parametrize(("disk", "failover"), [("old", "2@0-0-7"), ("", "2@0-0-7"), ("from a snapshot", "")])
def test_only_the_disk_of_a_replaced_master_has_anything_to_take_back(
    monkeypatch: pytest.MonkeyPatch, disk: str, failover: str
) -> None:
    """Or all that the new master has written would be in the ledger, as what the set went on without."""
    monkeypatch.setattr("hamgr_agents.set_agent.access.SetAccess.identify_own_disk", lambda *_: disk)
    assert prepared(context(Record(master=0, replaced={"1": "2@0-0-7"}, disks={"1": "old"}), MASTER))[1] == failover


class Disks:
    """The PersistentVolumes that there are, for the cache and the API server."""

    def __init__(self, *handles: str) -> None:
        csi = [{"driver": "csi.test", "volumeHandle": handle} for handle in handles]
        self.items = [{"metadata": {"name": each["volumeHandle"]}, "spec": {"csi": each}} for each in csi]

    def get(self, *_: object) -> Any:
        raise NotFound(404, "NotFound", "no such claim")

    def list(self, what: object) -> Any:
        return self if isinstance(what, str) else self.items


def test_a_set_begins_anew_once_all_disks_on_record_are_gone() -> None:
    """Nobody could give a copy of data that are nowhere, and so no instance would ever start."""
    value = {
        "master": 1,
        "term": 3,
        "disks": {"0": "kubernetes.io/csi/csi.test^a", "1": "kubernetes.io/csi/csi.test^b"},
    }
    agent = ReplicatedMariaDbAgent()
    for handles, begins in ((("b", "c"), False), (("c", "d"), True)):
        shared, disks = MemoryRecord(dict(value)), Disks(*handles)
        ctx = replace(context(Record()), record=shared, kube=disks, cache=disks)  # type: ignore[arg-type]
        assert check_start_order(ctx, agent._servers) is None  # it was the master, and so it had the newest data
        assert bool(shared.read().get("anew")) is begins
        assert (prepared(ctx)[2] == "") is begins  # an empty disk may become an empty database now
        another = check_start_order(replace(ctx, instance="db:2"), agent._servers)
        assert (another is not None and "db:1 is promoted first" in another.reason) is begins


@pytest.mark.parametrize(
    ("phase", "claim", "begins"),
    [
        ("Released", {"spec": {"volumeName": "c"}}, True),
        ("Released", {"spec": {}}, True),  # its class binds it only for a pod
        ("Released", {"spec": {"volumeName": "b"}}, False),
        ("Released", None, False),
        ("Available", {"spec": {}}, False),
    ],
)
def test_a_restored_set_begins_anew_beside_a_kept_disk_unless_that_may_return(phase, claim, begins):
    disks = Disks("b", "c", "d")
    disks.items[0]["spec"]["claimRef"] = {"namespace": "default", "name": "old"}
    disks.items[0]["status"] = {"phase": phase}
    cache = SimpleNamespace(list=disks.list, get=lambda _kind, name, *_: claim if name == "old" else disks.get())
    shared = MemoryRecord({"master": 1, "term": 3, "disks": {"1": "kubernetes.io/csi/csi.test^b"}})
    ctx = replace(context(Record()), record=shared, kube=disks, cache=cache)
    assert check_start_order(ctx, ReplicatedMariaDbAgent()._servers) is None
    assert bool(shared.read().get("anew")) is begins


@pytest.mark.parametrize("left", [{"disks": {"2": "kubernetes.io/csi/csi.test^a"}}, {"anew": True}])
def test_a_smaller_set_of_the_same_name_does_not_wait_for_a_master_that_it_has_not(left: dict[str, Any]) -> None:
    shared, disks = MemoryRecord({"master": 2, "term": 3} | left), Disks("c", "d")
    ctx = replace(context(Record(), Peer("db:0", 0)), record=shared, kube=disks, cache=disks)  # type: ignore[arg-type]
    agent = ReplicatedMariaDbAgent()
    assert check_start_order(replace(ctx, instance="db:0"), agent._servers) is None
    assert check_start_order(ctx, agent._servers) is not None


class Disk:
    """The claim of db:1 and its PersistentVolume, and all pods that there are."""

    def __init__(self, *pods: dict[str, Any]) -> None:
        self.pods = pods

        self.pv = {"metadata": {"name": "pv"}, "spec": {"csi": {"driver": "csi.test", "volumeHandle": "b"}}}
        self.pv["spec"] |= refer_to("data")

    def get(self, kind: Kind, *_: str) -> Any:
        return make_bound_claim("data", "pv") if kind == PVC else self.pv

    def list(self, kind: Kind, labels: dict[str, str] | None = None) -> Any:
        if kind != POD:
            return [self.pv]
        return [pod for pod in self.pods if (labels or {}).items() <= pod["metadata"]["labels"].items()]


def test_a_set_that_was_renamed_goes_on_from_what_is_on_record_of_it() -> None:
    """Its instance 0 was promoted first, as if it were new, with whatever that had: others may have had more."""
    before = {"master": 2, "term": 3, "armed": [1], "disks": {"1": "kubernetes.io/csi/csi.test^b"}}
    others = {"old": before, "web": {"master": 1, "disks": {"1": "kubernetes.io/csi/csi.test^c"}}}
    shared, agent = MemoryRecord(beside=dict(others)), ReplicatedMariaDbAgent()
    labels = {"hamgr.io/cluster": "hamgr", "hamgr.io/resource": "old"}
    pod = {"metadata": {"name": "old-2-n1", "labels": labels}, "status": {"phase": "Running"}}
    ctx = replace(context(Record()), record=shared, kube=Disk(), cache=Disk(pod))  # type: ignore[arg-type]
    waits = check_start_order(ctx, agent._servers)
    assert waits is not None
    assert (waits.waiting, waits.reason) == (True, "its data belongs to old, which is still running")
    assert shared.read() == {}
    assert check_start_order(replace(ctx, cache=Disk()), agent._servers) is None  # type: ignore[arg-type]
    assert (shared.read(), list(shared.others())) == (before, ["web"])


def test_so_does_one_that_got_the_name_of_a_set_whose_disks_are_gone() -> None:
    live = {"master": 2, "term": 3, "disks": {"1": "kubernetes.io/csi/csi.test^b"}}
    gone = {"master": 0, "term": 9, "disks": {"0": "kubernetes.io/csi/csi.test^a"}}
    shared = MemoryRecord(gone, beside={"new": live})
    ctx = replace(context(Record()), record=shared, kube=Disks("b"), cache=Disk())  # type: ignore[arg-type]
    assert check_start_order(ctx, ReplicatedMariaDbAgent()._servers) is None
    assert shared.read() == live


def test_a_set_with_new_disks_begins_by_itself() -> None:
    others = {"web": {"master": 1, "disks": {"1": "kubernetes.io/csi/csi.test^c"}}}
    shared, disk = MemoryRecord(beside=others), Disk()
    ctx = replace(context(Record()), record=shared, kube=disk, cache=disk)  # type: ignore[arg-type]
    waits = check_start_order(ctx, ReplicatedMariaDbAgent()._servers)
    assert waits is not None
    assert "db:0 is promoted first" in waits.reason
    assert shared.read() == {}


def test_an_api_server_that_is_away_vouches_for_no_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    """A master on a disk made of a snapshot counted as the one with all that was acknowledged, as nobody could look."""

    def away(*_: object) -> None:
        raise Unavailable(0, "Unavailable", "no answer")

    agent, pod = ReplicatedMariaDbAgent(), {"spec": TEMPLATE["spec"]}
    monkeypatch.setattr(agent._servers, "list_pods", lambda *_: iter([pod]))
    monkeypatch.setattr("hamgr_agents.set_agent.access.volume_behind", away)
    with pytest.raises(Unavailable):
        agent._servers.identify_disk(context(Record()), 1)


def starting(*, prepares: bool) -> dict[str, Any]:
    """A pod whose server does not run yet."""
    state = {"running": {"startedAt": "2026-12-22T13:00:00Z"}} if prepares else {"terminated": {"exitCode": 0}}
    return {
        "metadata": {"name": "db-1-n3", "namespace": "default", "uid": "u"},
        "spec": {"nodeName": "n3", "containers": [{"name": "db"}], "initContainers": [{"name": PREPARE}]},
        "status": {
            "phase": "Pending",
            "initContainerStatuses": [{"name": PREPARE, "containerID": "c", "restartCount": 0, "state": state}],
            "containerStatuses": [
                {"name": "db", "restartCount": 0, "state": {"waiting": {"reason": "PodInitializing"}}}
            ],
        },
    }


def test_a_long_copy_is_looked_after_by_the_monitor_and_holds_up_nothing_else(monkeypatch: pytest.MonkeyPatch) -> None:
    """While a start goes on no other decision is made: the master's node was lost meanwhile, and nobody fenced it."""
    now, agent, pod = [1000.0], ReplicatedMariaDbAgent(), starting(prepares=True)
    ctx = replace(context(Record(master=0), MASTER), clock=lambda: now[0], deadline=1120.0)
    assert not isinstance(agent._progress(ctx, pod, judge_pod(pod)), ActionResult)
    now[0] += 3.0
    begun = agent._progress(ctx, pod, judge_pod(pod))
    assert isinstance(begun, ActionResult)
    assert begun.rc is Ocf.OK
    monkeypatch.setattr(agent._copies, "_find_own_pod", lambda _ctx: pod)
    now[0] += 3600.0
    assert agent._copies._is_copied(ctx, pod)
    assert agent.monitor(ctx).reason == "its data directory is being prepared"  # it may be the existing disk
    pod["status"]["podIP"] = "127.0.0.1"
    monkeypatch.setattr("hamgr_agents.set_agent.copies.copy_progress", lambda *_: "1 MB received")
    assert agent.monitor(ctx).reason == "a copy of the data is being made"
    pod = starting(prepares=False)  # its server has the time of a start
    now[0] += 60.0
    assert agent._copies._is_copied(ctx, pod)
    now[0] += 61.0
    assert not agent._copies._is_copied(ctx, pod)


def test_a_replaced_master_that_takes_its_time_is_not_said_to_get_a_copy(monkeypatch: pytest.MonkeyPatch) -> None:
    agent, pod = ReplicatedMariaDbAgent(), starting(prepares=True)
    pod["spec"]["initContainers"][0]["env"] = [{"name": "HAMGR_REPLACED", "value": "2@0-0-7"}]
    monkeypatch.setattr(agent._copies, "_find_own_pod", lambda _ctx: pod)
    assert agent.monitor(context(Record(master=0), MASTER)).reason == "it was the primary, and recovers as a replica"


def test_a_server_that_was_started_on_its_own_data_has_no_such_time() -> None:
    """It may be the master: while it does not come up, another one can be promoted."""
    now, agent = [1000.0], ReplicatedMariaDbAgent()
    ctx = replace(context(Record(master=0), MASTER), clock=lambda: now[0])
    assert agent._copies._is_copied(ctx, starting(prepares=True))
    now[0] += 1.0
    assert not agent._copies._is_copied(ctx, starting(prepares=False))


@pytest.mark.parametrize(("known", "anew"), [("", True), ("2@0-0-7", False)])
def test_a_master_that_is_replaced_while_it_starts_gets_a_pod_that_knows_so(known: str, anew: bool) -> None:
    """It was started as a master, kept what only it had written, and was kept out of the set for that."""
    agent, pod, ended = ReplicatedMariaDbAgent(), starting(prepares=True), []
    pod["spec"]["initContainers"][0]["env"] = [{"name": "HAMGR_REPLACED", "value": known}]
    kube = SimpleNamespace(delete=lambda _path, uid, **_: ended.append(uid))
    ctx = replace(context(Record(master=0, replaced={"1": "2@0-0-7"}), MASTER), kube=kube, cache=kube)  # type: ignore[arg-type]
    agent._progress(replace(ctx, deadline=ctx.clock() + 100.0), pod, judge_pod(pod))
    assert ended == (["u"] if anew else [])


@pytest.mark.parametrize("change", ["a donor", "a copy", "another disk", "a minute"])
def test_an_empty_disk_waits_for_somebody_to_copy_from(monkeypatch: pytest.MonkeyPatch, change: str) -> None:
    """Its start failed, and it was banned from one node after the other."""
    now, disk, agent, pod, ended = [1000.0], ["a"], ReplicatedMariaDbAgent(), starting(prepares=False), []
    monkeypatch.setattr(agent._servers, "identify_own_disk", lambda _ctx: disk[0])
    kube = SimpleNamespace(delete=lambda _path, uid, **_: ended.append(uid), list=lambda *_, **_more: [])
    ctx = replace(context(Record(master=0)), kube=kube, cache=kube, clock=lambda: now[0])  # type: ignore[arg-type]
    pod["metadata"]["annotations"] = {ANNOTATION_DONORS: NOBODY}
    pod["status"]["initContainerStatuses"][0]["state"]["terminated"]["exitCode"] = EMPTY
    assert not isinstance(agent._progress(ctx, pod, judge_pod(pod)), ActionResult)
    assert ended == ["u"]
    assert "its disk is empty" in agent._missing(ctx, pod)
    if change == "a donor":
        pod["metadata"]["annotations"][ANNOTATION_DONORS] = "10.0.0.1:4444"
    elif change == "a copy":  # and then the donor is lost
        copying = starting(prepares=True)
        agent._progress(ctx, copying, judge_pod(copying))
    elif change == "another disk":
        disk[0] = "b"
    else:
        now[0] += 61.0
    assert not agent._missing(ctx, pod)


@pytest.mark.parametrize(("runs_at", "waits"), [("10.0.0.1", False), ("10.0.0.9", True)])
def test_a_start_whose_donor_was_lost_waits_for_another(
    monkeypatch: pytest.MonkeyPatch, runs_at: str, waits: bool
) -> None:
    """It failed, and the instance was banned from a node that had nothing to do with it."""
    agent, pod, ended = ReplicatedMariaDbAgent(), starting(prepares=False), []
    monkeypatch.setattr(agent._servers, "identify_own_disk", lambda _ctx: "a")
    monkeypatch.setattr(agent, "_rival", lambda *_, **_more: None)
    master = {"metadata": {}, "status": {"podIP": runs_at}}
    kube = SimpleNamespace(delete=lambda _path, uid, **_: ended.append(uid), list=lambda *_, **_more: [master])
    ctx = replace(context(Record(master=0), MASTER), kube=kube, cache=kube)  # type: ignore[arg-type]
    pod["metadata"]["annotations"] = {ANNOTATION_DONORS: "10.0.0.1:4444"}
    pod["status"]["initContainerStatuses"][0]["state"]["terminated"]["exitCode"] = EMPTY
    agent._progress(ctx, pod, judge_pod(pod))
    assert (ended, "has stopped" in agent._missing(ctx, pod)) == ((["u"], True) if waits else ([], False))
    master["status"]["podIP"] = "10.0.0.1"  # it was restarted, and has got its old address
    assert not agent._missing(ctx, pod)
    master["status"]["podIP"] = runs_at
    pod["metadata"]["annotations"][ANNOTATION_DONORS] = "10.0.0.9:4444"
    assert not agent._missing(ctx, pod)


def test_a_statefulset_that_deletes_its_claims_is_refused_also_when_it_is_scaled_to_0() -> None:
    spec = {"replicas": 0, "template": TEMPLATE, "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}
    kube = SimpleNamespace(get=lambda _path: {"metadata": {"name": "db"}, "spec": spec})
    params = {"template_from": "statefulset/db", "namespace": "default"}
    ctx = replace(context(Record(), MASTER), params=params, kube=kube, cache=kube)  # type: ignore[arg-type]
    with pytest.raises(TemplateError, match="whenScaled to Retain"):
        ReplicatedMariaDbAgent().wanted(ctx)
    assert PodAgent().wanted(ctx), "a clone of plain pods has no record, and would never fail over"


def test_each_set_has_an_account_of_its_own_for_its_replicas() -> None:
    """With one for all, a replica was let in by another set's master that had got the address of its own."""
    ctx = context(Record(master=0), MASTER)
    elsewhere = replace(ctx, params={**ctx.params, "namespace": "staging"})
    sets = (ctx, elsewhere, replace(ctx, resource="other"), replace(ctx, cluster="other"))
    assert len({replica_user_of(each) for each in (*sets, replace(ctx, instance="db:0"))}) == len(sets)


@pytest.mark.parametrize(
    ("disk", "seed", "lacks_rows"),
    [("a", "root@n1 1", True), ("a", "", True), ("", "", True), ("a", "root@n1 2", False), ("b", "", False)],
)
def test_a_replica_that_has_had_a_filter_lacks_rows_until_it_has_another_copy(
    disk: str, seed: str, lacks_rows: bool
) -> None:
    marked = from_json(SetRecord(primary=0).with_copy(1, "a", "root@n1 1", filters=True).promoted(2, "").to_json())
    assert (1 in marked.with_copy(1, disk, seed, filters=False).incomplete) is lacks_rows
    assert marked.promoted(1, "").incomplete == {}, "somebody has accepted the loss"


@pytest.mark.parametrize(
    ("disk", "seed", "unrelated"), [("a", "", True), ("", "", True), ("a", "root@n1 2", False), ("b", "", False)]
)
def test_data_of_another_history_are_that_until_they_are_another_copy(disk: str, seed: str, unrelated: bool) -> None:
    marked = from_json(SetRecord(primary=0).with_history(1, "a", "", has_errant=True).to_json())
    assert (1 in marked.with_history(1, disk, seed, has_errant=False).unrelated) is unrelated


def test_going_back_keeps_out_an_instance_of_which_no_disk_is_on_record() -> None:
    """It may have followed the master since before the record began."""
    record = SetRecord(primary=0, disks={0: "a"}).with_history(1, "b", "", has_errant=True)
    copies = {0: ("", ""), 1: ("b", ""), 2: ("", "")}
    assert record.gone_back_to(1, copies).unrelated == {0: ("a", ""), 2: ("", "")}
    assert record.gone_back_to(2, copies) == record
