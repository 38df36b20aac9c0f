"""Plays one schedule: the faults strike and are undone, the cluster recovers, the checkers run."""

import heapq
import itertools
import time
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from hamgr.api.requests import Cleanup, Unfence
from hamgr.api.status import StatusDoc
from hamgr.store.errors import StoreError
from hamgr_sandbox import kvapp
from hamgr_sandbox.campaign.checkers import STUCK, Evidence, Finding, Sight, judge
from hamgr_sandbox.campaign.client import SESSIONS, Client, Write
from hamgr_sandbox.campaign.evidence import EvidenceCollector
from hamgr_sandbox.campaign.harness import Harness, Verdict
from hamgr_sandbox.campaign.nemesis import Struck, list_victims, place, strike, undo_all
from hamgr_sandbox.campaign.onlooker import Onlooker, has_pods, is_configured
from hamgr_sandbox.campaign.orders import TROUBLE, Undo, list_passing_bans, orders_in_force, put_right
from hamgr_sandbox.campaign.partitioned_client import PartitionedClient
from hamgr_sandbox.campaign.schedule import Fault, Kind, Levels, Schedule
from hamgr_sandbox.client import ApiError
from hamgr_sandbox.errors import SandboxError

WHOLE_TIMEOUT_S = 60.0
_KUBELET_BACKOFF_S = 122.0  # the longest pause of a real kubelet between two attempts to mount a volume
_SLEEPS_S = 60.0  # MariaDB, whenever it has found its disk full, and for however short a time it was
_ATTACH_EVENT_S = 240.0  # hamgr parks no pod for this long if Kubernetes sends no event for the disk's attach
_CLEAN_UP_EVERY_S = 4.0
_LOOK_S = 0.25
_READS = 3
_WHOLE_FOR_S = 1.0  # one look may see what was true before
_CUE_PATIENCE_S = 8.0  # for what a fault is to strike in the middle of
_WRITES_ALONE_S = 0.3  # after that is on record: the master is told, and clients write
_GLANCE_EVERY_S = 0.03
_STOPPED_FOR_S = 4.0  # longer than Kubernetes needs to attach a free disk and start a pod that waits for it
_OF_THE_PAST = ("fence-failed",)  # codes of findings that nothing but another fence would end
_HANDOVER_S = 3.0
_WRITE_S = 3.0  # which a write may take on a busy machine, before it shows that they are not
_RECENT_S = 0.5  # a write that was acknowledged so lately shows that clients are served


@dataclass(slots=True)
class Row:
    """The result of one schedule. Times are seconds; `findings` is empty when it went well."""

    seed: int
    levels: str = ""
    faults: list[str] = field(default_factory=list)
    missed: int = 0
    late: list[str] = field(default_factory=list)  # the requests before which a leader was frozen
    fences: list[str] = field(default_factory=list)
    early_promotions: int = 0  # begun while another instance's node was lost and not yet fenced
    acknowledged: int = 0
    acknowledged_inside: int = 0  # by the application to the client on its own node
    longest_gap_s: float = 0.0
    outage_s: float = 0.0  # these two only beside a twin
    twin_outage_s: float = 0.0
    whole_after_s: float = 0.0
    last_missing: str = ""  # what the cluster was whole without last
    took_s: float = 0.0
    findings: list[Finding] = field(default_factory=list)

    def to_json(self) -> dict[str, Any]:
        return asdict(self)


class Play:
    """All schedules of one harness, one after the other; what was acknowledged once is to be found for ever."""

    def __init__(self, harness: Harness) -> None:
        self._harness = harness
        self.acknowledged: list[kvapp.Acknowledged] = []
        self._patience_s = WHOLE_TIMEOUT_S
        self._whole_since = 0.0
        self._last_missing = ""

    def perform(self, seed: int) -> Row:
        """Play the schedule of a seed. Raises what a broken sandbox raises."""
        schedule = self._harness.application.schedule(seed)
        sleeps = self._harness.application.speaks == "sql" and Kind.DISK_FULL in (each.kind for each in schedule.faults)
        self._patience_s = WHOLE_TIMEOUT_S + (_SLEEPS_S if sleeps else 0.0)
        if self._harness.sandbox.record.options.real:
            self._patience_s += _KUBELET_BACKOFF_S
        row = Row(seed, schedule.levels)
        began = time.monotonic()
        self._harness.fence_by(schedule.levels)
        client = Client(self._connect, f"{seed}-")
        client.start()
        try:
            if missing := self._await_whole(client):
                row.findings = [Finding(STUCK, f"before the first fault: {missing}")]
                return row
            self._strike_and_judge(row, schedule, client)
        finally:
            client.stop()
            self.acknowledged += client.acknowledged()
            row.acknowledged = len(client.acknowledged())
            row.longest_gap_s = round(client.longest_gap_s(), 2)
            row.took_s = round(time.monotonic() - began, 1)
        return row

    def _connect(self) -> AbstractContextManager[Write]:
        return SESSIONS[self._harness.application.speaks](self._harness.address())

    def _strike_and_judge(self, row: Row, schedule: Schedule, client: Client) -> None:
        collector, onlooker = EvidenceCollector(self._harness), Onlooker(self._harness, client)
        onlooker.start()
        try:
            self._strike(row, schedule, client, collector, onlooker)
        finally:
            onlooker.stop()

    def _strike(
        self, row: Row, schedule: Schedule, client: Client, collector: EvidenceCollector, onlooker: Onlooker
    ) -> None:
        with self._inside(row.seed):
            struck = run(self._harness, schedule, client)
        row.faults = [str(each) for each in struck]
        row.missed = sum(bool(each.missed) for each in struck)
        row.late, self._harness.late = self._harness.late, []
        undo_all(self._harness)
        put_right(self._harness)
        sights: list[Sight] = []
        stuck = self._end_with(schedule.last, client, sights, row) if schedule.last else ""
        if stuck:
            row.findings = [Finding(STUCK, stuck)]
            return
        undone = time.monotonic()
        stuck, verdict = self._judge_data_when_whole(collector, client)
        if not stuck:
            sights.append(self._look("in the end", client, due=True))
        row.whole_after_s = round(max(0.0, self._whole_since - undone), 2)
        row.last_missing = self._last_missing
        row.acknowledged_inside = sum(write.key.startswith(f"{row.seed}-inside-") for write in self.acknowledged)
        writes = collector.writes()
        evidence = Evidence(
            [
                replace(each.fault, where=node)
                for each in struck
                for node in list_victims(self._harness, each.fault, each.where)
            ],
            verdict.log,
            apart=verdict.apart,
            fences=collector.fences(),
            moments=collector.moments(),
            storage=collector.storage(),
            switchings=collector.switchings(),
            writes=writes,
            intents=collector.intents(write.revision for write in writes),
            tainted=self._harness.tainted_nodes(),
            stuck=stuck,
            fatal=[str(each) for each in struck if each.is_fatal],
            sights=sights,
            ok_unserved_s=onlooker.stop(),
            holders_before=collector.holders,
        )
        row.fences = [str(seen) for seen in evidence.fences]
        promotions = (intent for intent in evidence.intents if intent.task == "promote")
        row.early_promotions = sum(any(other.standing == "lost" for other in each.others) for each in promotions)
        row.findings = judge(evidence)

    def _end_with(self, last: Fault, client: Client, sights: list[Sight], row: Row) -> str:
        """Give the last order, wait until it is carried out, and look for a while; what hinders it, or empty."""
        began = time.monotonic()
        while (struck := _strike(self._harness, last)[0]).missed or self._under_way():
            if time.monotonic() - began > self._patience_s:
                return f"{last.kind} is not carried out: {struck.missed or self._under_way()}"
            self._tidy_up(orders=False)
            time.sleep(1.0)
        row.faults.append(str(struck))
        ended = time.monotonic()
        while time.monotonic() - ended < _STOPPED_FOR_S:
            time.sleep(_LOOK_S)
            sights.append(self._look(f"after {last.kind}", client, due=False))
        put_right(self._harness)
        return ""

    def _under_way(self) -> str:
        """What shows that nothing may run, and something does or is on its way; empty: all is stopped."""
        status = self._harness.status()
        if status is None:
            return "there is no leader"
        for node in status.nodes:
            if not (node.online and self._harness.joined(node.name) and node.ready):
                return f"node {node.name} is not back: {node}"
        if status.transition is not None:
            return f"a transition is under way: {status.transition}"
        if running := [fence for fence in status.fencing if fence.outcome == "pending"]:
            return f"a fence is under way: {running[0]}"
        active = [leaf.id for leaf in status.leaves() if leaf.nodes and self._harness.application.is_of(leaf.id)]
        return f"{', '.join(active)} still runs" if active else ""

    def _look(self, when: str, client: Client, *, due: bool) -> Sight:
        """What runs and what is said of it. Raises ApiError, ValueError without a status."""
        since = time.monotonic()
        while (status := self._harness.status()) is None or status.transition is not None:
            if time.monotonic() - since > _HANDOVER_S:  # a leader may hand over, or end what came alive meanwhile
                if status is None:
                    raise ValueError("the leader has gone once all was over")
                break
            time.sleep(_LOOK_S)
        living = self._harness.living_pods()
        on_record = {
            f"{leaf.id.replace(':', '-')}-{node}": node
            for leaf in status.leaves()
            for node in leaf.nodes
            if has_pods(leaf)
        }
        serves = is_served(client, _WRITE_S if due else 0.0)
        return Sight(when, living, on_record, is_configured(status) and not status.found, serves, due)

    def _judge_data_when_whole(self, collector: EvidenceCollector, client: Client) -> tuple[str, Verdict]:
        """What keeps the cluster from becoming whole, and the verdict on the data; the disk may move once more."""
        for _ in range(_READS):
            if stuck := self._await_whole(client):
                return stuck, Verdict(kvapp.Audit())
            try:
                return "", collector.data([*self.acknowledged, *client.acknowledged()])
            except (OSError, ValueError, ApiError, SandboxError) as error:
                stuck = f"the data cannot be read: {error}"
        return stuck, Verdict(kvapp.Audit())

    @contextmanager
    def _inside(self, seed: int) -> Iterator[None]:
        """While the body runs, a client on the application's node writes as well. Raises ValueError without a pod."""
        pod = self._harness.active_pod()
        if pod is None:
            raise ValueError("the application runs nowhere")
        host = self._harness.sandbox.host(str(pod["spec"]["nodeName"]))
        application, address = self._harness.application, str(pod["status"]["podIP"])
        inside = PartitionedClient(
            host,
            application.speaks,
            (address, application.port),
            f"{seed}-inside-",
            limit_ms=application.query_limit_ms,
        )
        try:
            yield
        finally:
            self.acknowledged += inside.stop()

    def _await_whole(self, client: Client) -> str:
        """Wait until nothing is missing, tidying up as an operator would; what still is missing when patience ends."""
        self._whole_since = began = time.monotonic()
        self._last_missing = ""
        tidied, patience_s = float("-inf"), self._patience_s
        while (now := time.monotonic()) - self._whole_since < _WHOLE_FOR_S:
            if missing := self._missing(client):
                self._last_missing = missing
                if now - began > patience_s and self._awaits_attach_event() and is_served(client, _WRITE_S):
                    patience_s = self._patience_s + _ATTACH_EVENT_S
                if now - began > patience_s:
                    return missing
                if now - tidied > _CLEAN_UP_EVERY_S:
                    tidied = now
                    self._tidy_up()
                self._whole_since = time.monotonic()  # tidying up takes a while
            time.sleep(_LOOK_S)
        return ""

    def _awaits_attach_event(self) -> bool:
        """Return whether that wait is all that the status reports."""
        status = self._harness.status()
        texts = [finding.text for finding in status.found if finding.code not in _OF_THE_PAST] if status else []
        return bool(texts) and all("kube-controller-manager has not yet reported" in text for text in texts)

    def _missing(self, client: Client) -> str:
        """The first thing that keeps the cluster from being whole; empty: it is whole."""
        status = self._harness.status()
        if status is None or not self._harness.is_of_the_leader(status):
            return "there is no leader"
        for node in status.nodes:
            joined = node.hamgrd and self._harness.joined(node.name)
            if not (node.online and joined and node.ready) or node.unclean:
                return f"node {node.name} is not back: {node}"
        if status.transition is not None:
            return f"a transition is under way: {status.transition}"
        if running := [fence for fence in status.fencing if fence.outcome == "pending"]:
            return f"a fence is under way: {running[0]}"
        if left := self._list_leftovers(status):
            return f"failures or bans are on record: {left}"
        if missing := self._harness.application.missing(status):
            return missing
        if not is_served(client, 0.0):
            return "clients are not served"
        if found := [finding for finding in status.found if finding.code not in _OF_THE_PAST]:
            return f"hamgr finds: {found[0].text}"
        return self._missing_in_kubernetes() or ("" if self._harness.leader_answers() else "the leader does not answer")

    def _list_leftovers(self, status: StatusDoc) -> Sequence[object]:
        """Return what `_tidy_up` is to remove."""
        return status.failcounts or list_passing_bans(status)

    def _missing_in_kubernetes(self) -> str:
        try:
            if tainted := self._harness.tainted_nodes():
                return f"{tainted[0]} is out of service"
            if order := orders_in_force(self._harness):
                return order
        except ApiError as error:
            return f"the API server does not answer: {error}"
        return ""

    def _tidy_up(self, *, orders: bool = True) -> None:
        """What an operator does after trouble: forget failures, end orders, let in nodes that have fenced themselves.

        Without a leader nobody can be asked. orders: whether they end, too.
        """
        if orders:
            put_right(self._harness)
        status = self._harness.status()
        if status is None:
            return
        try:
            if status.failcounts or status.failed:
                self._harness.ask(Cleanup(), timeout_s=2.0)
            for node in self._fenced_by_themselves(status):
                self._harness.ask(Unfence(node), timeout_s=2.0)
        except StoreError:
            return

    def _fenced_by_themselves(self, status: StatusDoc) -> list[str]:
        """Nodes that wait to be let in: here none is reset by its watchdog, which would be a restart."""
        if self._harness.levels is not Levels.WATCHDOG:
            return []
        return [node.name for node in status.nodes if node.hamgrd and not node.online and not node.unclean]


def run(harness: Harness, schedule: Schedule, client: Client) -> list[Struck]:
    """Strike each fault at its time and undo it at its end. What another fault makes impossible is missed."""
    began, revision = time.monotonic(), harness.past.revision()
    order = itertools.count()
    due: list[tuple[float, int, Fault | Undo]] = [(fault.at_s, next(order), fault) for fault in schedule.faults]
    heapq.heapify(due)
    struck: list[Struck] = []
    while due:
        at, _, what = heapq.heappop(due)
        time.sleep(max(0.0, began + at - time.monotonic()))
        if not isinstance(what, Fault):
            _quietly(what)
            continue
        now = time.monotonic() - began
        if awaited := _awaited(harness, what, revision):
            if now < what.at_s + _CUE_PATIENCE_S:
                heapq.heappush(due, (now + _GLANCE_EVERY_S, next(order), what))
            else:
                struck.append(Struck(what, "", awaited))
            continue
        if what.when_alone:
            time.sleep(_WRITES_ALONE_S)
        done, undo = _strike(harness, what)
        if what.must_survive:
            time.sleep(2 * _RECENT_S)  # or a write from before the fault would count
            is_fatal = not is_served(client, WHOLE_TIMEOUT_S)
            done = replace(done, is_fatal=is_fatal, waited_s=time.monotonic() - began - now)
            began += done.waited_s
        struck.append(done)
        if undo is not None:
            heapq.heappush(due, (time.monotonic() - began + what.lasts_s, next(order), undo))
    return struck


def _awaited(harness: Harness, fault: Fault, since: int) -> str:
    """Why it is not the time for a fault yet; empty: it is. since: the revision of etcd at which its schedule began."""
    if fault.mid_fence and not harness.fence_under_way(since):
        return "no fence was to be seen"
    return "no master went on alone" if fault.when_alone and not harness.goes_on_alone() else ""


def _strike(harness: Harness, fault: Fault) -> tuple[Struck, Undo | None]:
    where = ""
    try:
        where = place(harness, fault)
        undo = strike(harness, fault, where)
    except TROUBLE as error:
        return Struck(fault, where, str(error).splitlines()[0][:120]), None
    return Struck(fault, where), undo


def _quietly(undo: Undo) -> None:
    """An undoing that another fault made impossible is made up for by `undo_all`."""
    try:
        undo()
    except TROUBLE:
        return


def is_served(client: Client, patience_s: float) -> bool:
    """Whether clients are served. patience_s: how long a write may take; on a busy machine some do."""
    until = time.monotonic() + patience_s
    while time.monotonic() - client.last_at() > _RECENT_S:
        if time.monotonic() >= until:
            return False
        time.sleep(_LOOK_S)
    return True
