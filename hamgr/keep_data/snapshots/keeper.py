"""Follows the schedules of snapshots, in a thread of its own. No failover waits for it, or reads what it finds."""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache

from hamgr.api.codes import SCHEDULE_LOST, SNAPSHOT_FAILED, SNAPSHOT_LATE
from hamgr.api.conditions import TROUBLE, UNKNOWN, WELL, Condition, Occasion
from hamgr.api.incident import seconds, text_of
from hamgr.api.status import Finding, SnapshotStatus, StatusDoc, some_of
from hamgr.keep_data.snapshots.known_schedules import KnownSchedules
from hamgr.keep_data.snapshots.schedule import (
    ANNOTATION_EVERY,
    ANNOTATION_KEEP,
    Schedule,
    explain_delay,
    explain_failure,
    is_due,
    list_expired,
    read_schedule,
    select_scheduled,
)
from hamgr.keep_data.snapshots.snapshot import (
    LABEL_SNAPSHOT,
    SCHEDULED,
    Snapshot,
    SnapshotError,
    choose_claim,
    choose_class,
    make_snapshot,
    sort_newest_first,
)
from hamgr.kube.errors import AlreadyExists, Conflict, Forbidden, Invalid, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.install import advise_upgrade
from hamgr.kube.objects import PVC, Obj, annotations_of, is_terminating, name_of, namespace_of, revision_of, uid_of
from hamgr.kube.pods import is_ready
from hamgr.kube.reclaim import name_restored_claim
from hamgr.kube.snapshots import (
    NO_SNAPSHOT_API,
    VOLUME_SNAPSHOT,
    create_snapshot,
    derive_class_kind,
    find_snapshot_kind,
    snapshot_behind,
)
from hamgr.kube.volumes import was_bound
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.workload import Workload
from hamgr.store.shared import StoredRecord
from hamgr.threads.chore import Chore
from hamgr.threads.part import StatusEdit

_LOOK_S = 10.0
_LOOK_PER_SNAPSHOT_S = 0.04  # each look lists them all, so many snapshots are looked at less often
_MOST_CREATED = 10  # in one look, so that a thousand new schedules do not reach the cloud at once

type _ByClaim = Mapping[tuple[str, str], Sequence[Snapshot]]


class SnapshotKeeper(Chore):
    """The snapshots are its only memory of what a schedule has done."""

    def __init__(
        self,
        kube: Kube,
        catalog: Catalog,
        known: StoredRecord | None,
        now: Callable[[], float],
        wake: Callable[[], None],
    ) -> None:
        """known: for `KnownSchedules`. wake: has the leader make a round."""
        super().__init__()
        self._kube = kube
        self._catalog = catalog
        self._known = KnownSchedules(known)
        self._lost: list[str] = []
        self._kind = VOLUME_SNAPSHOT
        self._now = now
        self._wake = wake
        self._states: Mapping[str, SnapshotStatus] = {}
        self._schedules: dict[str, Mapping[str, str]] = {}  # each workload's annotations at the last look
        self._next_look_at = 0.0
        self._created = 0  # in this look
        self._has_changed = False

    def run_once(self) -> None:
        if not self._catalog.is_complete:
            return
        protected = self._catalog.list_workloads()
        workloads = [each for each in protected if ANNOTATION_EVERY in annotations_of(each.obj)]
        schedules = {each.id: annotations_of(each.obj) for each in workloads}
        lost = self._known.list_lost(protected, self._now())
        is_unchanged = (schedules, lost) == (self._schedules, self._lost)
        if is_unchanged and (not schedules or self._now() < self._next_look_at):
            return
        self._next_look_at = self._now() + _LOOK_S
        self._schedules, self._lost = schedules, lost
        self._look(workloads)

    def _look(self, workloads: Sequence[Workload]) -> None:
        by_claim, obstacle = self._list_snapshots() if workloads else ({}, "")
        self._next_look_at += _LOOK_PER_SNAPSHOT_S * sum(map(len, by_claim.values()))
        list_classes = cache(lambda: self._kube.list(derive_class_kind(self._kind).collection()).items)
        self._created = 0
        states, findings = {}, list(map(_report_loss, self._lost))
        for workload in workloads:
            states[workload.id] = SnapshotStatus()
            try:
                claims = self._list_claims(workload)
                snapshots = by_claim.get((workload.namespace, next(iter(claims), "")), ())
                schedule = read_schedule(annotations_of(workload.obj), snapshots)
                states[workload.id] = SnapshotStatus(schedule.every_s, schedule.keep)
                if obstacle:
                    raise SnapshotError(obstacle)
                claim = choose_claim(claims)
                pv = self._catalog.cache.find_pv(workload.namespace, claim)
                states[workload.id] = _summarize(schedule, snapshots, name_of(pv) if pv else "")
                if finding := self._follow(workload, schedule, claim, pv, snapshots, list_classes):
                    findings.append(finding)
            except SnapshotError as error:
                findings.append(_report_failure(workload, str(error)))
        if self._created >= _MOST_CREATED:
            self._next_look_at = self._now() + _LOOK_S
        self._publish(states, tuple(findings))

    def _list_snapshots(self) -> tuple[_ByClaim, str]:
        """Return hamgr's snapshots by their namespace and claim, and why they cannot be listed."""
        by_claim = defaultdict(list)
        try:
            self._kind = find_snapshot_kind(self._kube)
            for obj in self._kube.list(self._kind.collection(), label_selector=LABEL_SNAPSHOT).items:
                by_claim[namespace_of(obj), Snapshot(obj).claim].append(Snapshot(obj, self._kind))
        except Forbidden:
            return {}, f"hamgrd may not list VolumeSnapshots. {advise_upgrade('scheduleSnapshots=true')}"
        except NotFound:
            return {}, NO_SNAPSHOT_API
        return by_claim, ""

    def _list_claims(self, workload: Workload) -> list[str]:
        """A StatefulSet that is scaled to 0 still has its first pod's claims."""
        if not workload.replicas and workload.kind is not PVC:
            workload = Workload(workload.kind, workload.obj | {"spec": workload.obj["spec"] | {"replicas": 1}}, ())
        return workload.list_disks(self._catalog.cache)

    def _follow(
        self,
        workload: Workload,
        schedule: Schedule,
        claim_name: str,
        pv: Obj | None,
        snapshots: Sequence[Snapshot],
        list_classes: Callable[[], Sequence[Obj]],
    ) -> Finding | None:
        """Take and delete what the schedule asks for, and return its warning. Raises SnapshotError, KubeError."""
        claim = self._catalog.cache.get(PVC, claim_name, workload.namespace)
        if claim is None or pv is None:
            return None  # the watch of claims reports a lost one
        scheduled, now = select_scheduled(snapshots, workload.id, name_of(pv)), self._now()
        # Without a ready pod the disk may be moving, which a cloud can hold up for a snapshot. Or its data is damaged,
        # and new snapshots would push out the good ones.
        is_serving = any(map(is_ready, workload.list_server_pods()))
        pause = self._explain_pause(claim)
        try:
            for snapshot in list_expired(schedule, scheduled):
                if not self._is_in_use(snapshot):
                    self._delete(snapshot)
            if is_serving and not pause and is_due(schedule, scheduled, now) and self._created < _MOST_CREATED:
                snapshot_class = choose_class(list_classes(), pv, schedule.snapshot_class)
                body = make_snapshot(workload, claim, snapshot_class, SCHEDULED, now)
                scheduled[:0] = self._create(body, workload, schedule)
        except NotFound:
            raise SnapshotError(NO_SNAPSHOT_API) from None
        except (Forbidden, Invalid) as error:
            raise SnapshotError(f"Kubernetes refuses: {error.message}") from None
        if why := explain_failure(scheduled, now):
            return _report_failure(workload, why)
        # A stopped workload writes nothing, so its newest snapshot is as good as it was.
        if workload.replicas and (why := explain_delay(schedule, scheduled, now, pause)):
            return Finding(SNAPSHOT_LATE, f"the snapshot of {workload.id} is late: {why}", resource=workload.id)
        return None

    def _explain_pause(self, claim: Obj) -> str:
        """A snapshot that is not ready would keep the claim that a restore has to replace."""
        users = (obj for _, obj in self._catalog.list_claim_users(namespace_of(claim)))
        if name_of(claim) in map(name_restored_claim, users):
            return "its restore is unfinished"
        return "its claim is being deleted" if is_terminating(claim) else ""

    def _is_in_use(self, snapshot: Snapshot) -> bool:
        """Return whether a disk is being created from it, as for a restore or a test."""
        claims = self._catalog.cache.list(PVC, namespace_of(snapshot.obj))
        return any(snapshot_behind(each) == snapshot.name and not was_bound(each) for each in claims)

    def _create(self, body: Obj, workload: Workload, schedule: Schedule) -> list[Snapshot]:
        body["metadata"]["annotations"][ANNOTATION_KEEP] = str(schedule.keep)
        try:
            created = create_snapshot(self._kube, self._kind, workload.namespace, body)
        except AlreadyExists:  # one was taken by hand in this second
            return []
        self._created += 1
        return [Snapshot(created, self._kind)]

    def _delete(self, snapshot: Snapshot) -> None:
        """One that has changed since the list, as by a test's result, is judged again."""
        with suppress(NotFound, Conflict):
            version = revision_of(snapshot.obj)
            self._kube.delete(snapshot.path, uid=uid_of(snapshot.obj), grace=0, resource_version=version)

    def _publish(self, states: Mapping[str, SnapshotStatus], findings: tuple[Finding, ...]) -> None:
        warnings = {each.resource: each for each in findings}
        now = self._now()
        conditions = [_state_schedule(name, each, warnings.get(name), now) for name, each in states.items()]
        self.conditions = (*conditions, *map(_state_presence, states), *(_state_loss(warnings[n]) for n in self._lost))
        if (states, findings) != (self._states, self.findings):
            self._states, self.findings, self._has_changed = states, findings, True
            self._wake()

    def tend(self) -> bool:
        """Return whether there is something new for the status."""
        has_changed, self._has_changed = self._has_changed, False
        return has_changed

    def prepare_status(self) -> StatusEdit:
        return self._add_schedules

    def _add_schedules(self, status: StatusDoc) -> StatusDoc:
        if not (states := self._states):
            return status
        return replace(status, protected=tuple(replace(e, snapshots=states.get(e.id)) for e in status.protected))


def _summarize(schedule: Schedule, snapshots: Sequence[Snapshot], volume: str) -> SnapshotStatus:
    ready = sort_newest_first(each for each in snapshots if each.is_ready and each.volume == volume)
    if not ready:
        return SnapshotStatus(schedule.every_s, schedule.keep, awaits_first=not any(e.is_ready for e in snapshots))
    tested_at = max(each.tested for each in ready) or None
    return SnapshotStatus(schedule.every_s, schedule.keep, ready[0].name, text_of(ready[0].taken_at), tested_at)


def _state_schedule(workload: str, status: SnapshotStatus, warning: Finding | None, now: float) -> Condition:
    """A failure that turns into a delay is the same trouble, and only a recent snapshot ends it."""
    key = f"snapshot/{workload}"
    if warning is not None:
        task = warning.code.replace("-", "_")
        before, _, after = warning.text.partition(workload)

        def describe(occasion: Occasion) -> str:
            return f"{before}{some_of(occasion.workloads)}{after}"

        return Condition(key, TROUBLE, task, describe, workload=workload, code=warning.code, cause=before + after)
    if status.newest_at and now - seconds(status.newest_at) < status.every_s:
        text = f"All clear: {workload} has a recent snapshot again"
        return Condition(key, WELL, "snapshot_ok", text, workload=workload)
    return Condition(key, UNKNOWN)


def _state_presence(workload: str) -> Condition:
    text = f"All clear: {workload} has a schedule of snapshots again"
    return Condition(f"schedule/{workload}", WELL, "snapshot_ok", text, workload=workload)


def _state_loss(warning: Finding) -> Condition:
    name, task = warning.resource, "snapshot_schedule_lost"
    return Condition(f"schedule/{name}", TROUBLE, task, warning.text, workload=name, code=warning.code, after_s=_LOOK_S)


def _report_loss(workload: str) -> Finding:
    text = (
        f"{workload} has lost its schedule of snapshots, as by a replaced manifest. Put the annotation "
        f"{ANNOTATION_EVERY} into the manifest, or end it with `kubectl hamgr snapshot {workload} --every off`"
    )
    return Finding(SCHEDULE_LOST, text, resource=workload)


def _report_failure(workload: Workload, why: str) -> Finding:
    return Finding(SNAPSHOT_FAILED, f"hamgr cannot take snapshots of {workload.id}: {why}", resource=workload.id)
