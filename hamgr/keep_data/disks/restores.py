"""Follows each `hamgr restore` from what it leaves in Kubernetes, because the command may be killed at any point."""

from collections import deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from hamgr.api.codes import RESTORE_UNFINISHED, RESTORING
from hamgr.api.conditions import UNKNOWN, WELL, Condition
from hamgr.api.data_verdict import DataVerdict
from hamgr.api.downtimes import Downtime
from hamgr.api.incident import text_of
from hamgr.api.status import Finding
from hamgr.keep_data.disks.claims import ClaimRecord, spell_restore
from hamgr.kube.objects import PV, annotations_of, is_terminating, name_of, namespace_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import is_ready
from hamgr.kube.reclaim import ANNOTATION_DATA_AS_OF, ANNOTATION_RESTORED, is_being_restored, name_restored_claim
from hamgr.kube.volumes import claims_of
from hamgr.kube.workloads import format_id
from hamgr.protect.workloads.catalog import Catalog

UNFINISHED_AFTER_S = 90.0
_STATED_S = 7200.0  # after its end, so that a recipient who has failed gets the message at the next attempt
_LONGEST_NAME = 253
_LOOK_S = 2.0  # between two looks


@dataclass(frozen=True, slots=True)
class Restore:
    """Times are seconds since the epoch; 0: not yet. workload: the protected object, or else the one with the record.

    began: when the leader first saw it. down_since: when the claim last had a ready server, while it has none.
    volume: the claim's new disk. outcome: where that has its data from, and what is left behind.
    """

    workload: str
    began: float
    down_since: float = 0.0
    ended: float = 0.0
    volume: str = ""
    outcome: str = ""
    has_new_outcome: bool = False  # which the year's record still lacks


class RestoreWatch:
    """Used by one thread, except that another takes `downtimes`.

    records: by NAMESPACE/CLAIM; `look` replaces the mapping. recorded: the workloads that have a record now, likewise.
    """

    def __init__(self, catalog: Catalog) -> None:
        self._catalog = catalog
        self.records: Mapping[str, Restore] = {}
        self.recorded: Mapping[str, str] = {}
        self.downtimes: deque[Downtime] = deque()
        self._serving: set[str] = set()
        self._stopped_at: dict[str, float] = {}

    def has_recent_restore(self, now: float) -> bool:
        """Return whether a restore is under way that does not count as unfinished yet."""
        return any(not each.ended and now - each.began < UNFINISHED_AFTER_S for each in self.records.values())

    def find_recorded(self) -> None:
        self.recorded = {
            f"{namespace_of(obj)}/{name_restored_claim(obj) or name_of(obj)}": format_id(
                namespace_of(obj), kind, name_of(obj)
            )
            for kind, obj in self._catalog.list_claim_users()
            if is_being_restored(obj)
        }

    def look(
        self, before: Mapping[str, ClaimRecord], claims: Mapping[str, ClaimRecord], unchanged_at: float, now: float
    ) -> None:
        """before, claims: at the last look, and now. unchanged_at: until when nothing had changed since that look."""
        self._follow_servers(claims, unchanged_at)
        records = {key: each for key, each in self.records.items() if not each.ended or now - each.ended < _STATED_S}
        for key, workload in self.recorded.items():
            if key not in records or records[key].ended:
                records[key] = Restore(claims[key].workload if key in claims else workload, now)
        for key in before.keys() & claims.keys():
            running = records[key] if key in records and not records[key].ended else None
            if (swap := self._describe_swap(before[key], claims[key], is_known=running is not None)) is None:
                continue
            running = running or Restore(claims[key].workload, unchanged_at)
            if running.has_new_outcome:  # no server has started on the last restore's disk
                self._add_downtime(running, now)
                running = replace(running, down_since=now)
            since = running.down_since or self._find_stop(key, running, was_lost=bool(before[key].lost))
            records[key] = replace(running, down_since=since, volume=swap[0], outcome=swap[1], has_new_outcome=True)
        for key, restore in records.items():
            if not restore.ended:
                records[key] = self._follow(key, restore, claims.get(key), now)
        self.records = records

    def _follow_servers(self, claims: Mapping[str, ClaimRecord], unchanged_at: float) -> None:
        serving = {
            f"{workload.namespace}/{claim}"
            for workload in self._catalog.list_workloads()
            for pod in workload.list_server_pods()
            if is_ready(pod) and not is_terminating(pod)
            for claim in claims_of(pod)
        }
        stopped_at = self._stopped_at | dict.fromkeys(self._serving - serving, unchanged_at)
        self._stopped_at = {key: at for key, at in stopped_at.items() if key in claims}
        self._serving = serving

    def _find_stop(self, key: str, restore: Restore, *, was_lost: bool) -> float:
        """The time without a claim counts too, but not that for which the owner had scaled the workload to 0."""
        stopped_at = self._stopped_at.get(key, restore.began)
        if was_lost and key not in self._serving:
            return stopped_at
        return max(stopped_at, restore.began - _LOOK_S)

    def _describe_swap(self, before: ClaimRecord, after: ClaimRecord, *, is_known: bool) -> tuple[str, str] | None:
        """Return the volume and the outcome, if a restore has just given the claim another disk."""
        if after.disk is None or not after.is_chosen or after.disk.is_same(before.disk):
            return None
        volume = after.disk.volume
        annotations = annotations_of(self._catalog.cache.get(PV, volume) or {"metadata": {}})
        source = annotations.get(ANNOTATION_RESTORED, "")[:_LONGEST_NAME]
        is_bound_by_hand = not is_known and source != f"pv/{volume}" and any(map(after.disk.is_same, before.lost))
        if not source or is_bound_by_hand:
            return None
        as_of = parse_time(annotations.get(ANNOTATION_DATA_AS_OF))
        outcome = f"restored from {source}" + (f", as of {text_of(as_of)[:19].replace('T', ' ')} UTC" if as_of else "")
        replaced = before.disk or next(reversed(before.lost), None)
        if replaced is not None and not replaced.is_same(after.disk) and self._catalog.cache.get(PV, replaced.volume):
            outcome += f"; later writes stayed on pv/{replaced.volume}"
        return volume, outcome

    def _follow(self, key: str, restore: Restore, claim: ClaimRecord | None, now: float) -> Restore:
        is_serving = key in self._serving
        if claim is not None and not is_serving and not restore.down_since:
            restore = replace(restore, down_since=self._find_stop(key, restore, was_lost=bool(claim.lost)))
        workload, is_recorded = self._catalog.find_workload(restore.workload), key in self.recorded
        if not is_serving and (is_recorded or (workload is not None and workload.replicas)):
            return restore
        if restore.down_since and (restore.has_new_outcome or is_serving):
            self._add_downtime(restore, now)
        # With an applied manifest, a server may run for days while the record stays.
        return replace(restore, down_since=0.0, has_new_outcome=False, ended=0.0 if is_recorded else now)

    def _add_downtime(self, restore: Restore, now: float) -> None:
        verdict, cause = DataVerdict.UNRECORDED, "an interrupted restore"
        if restore.has_new_outcome:
            verdict, cause = DataVerdict.RESTORED, restore.outcome
        since = round(min(restore.down_since, now), 3)
        self.downtimes.append(Downtime(restore.workload, since, round(now, 3), True, True, str(verdict), cause))

    def list_findings(self, now: float) -> Iterator[Finding]:
        for key in sorted(self.recorded.keys() & self.records.keys()):
            yield self._report(key, now)

    def _report(self, key: str, now: float) -> Finding:
        restore, name = self.records[key], self.recorded[key]
        is_stopped = (self._catalog.find_object(name) or {"spec": {}})["spec"].get("replicas") == 0
        if now - restore.began < UNFINISHED_AFTER_S:
            code, state = RESTORING, f"{name} is {'stopped for a restore' if is_stopped else 'being restored'}"
        else:
            code = RESTORE_UNFINISHED
            state = f"the restore of {name} is unfinished{', and it is stopped' if is_stopped else ''}"
        advice = (
            f"If that command was interrupted, run {spell_restore(name)}: it offers to finish, and says how to undo"
        )
        return Finding(code, f"{state}. {advice}", resource=restore.workload)

    def list_conditions(self, now: float) -> Iterator[Condition]:
        for claim, restore in self.records.items():
            key, workload = f"restore/{claim}", restore.workload
            if claim in self.recorded:
                if (finding := self._report(claim, now)).code == RESTORING:
                    yield Condition(key, UNKNOWN)
                else:
                    task = "restore_unfinished"
                    yield Condition(
                        key, "unfinished", task, finding.text, workload=workload, code=finding.code, evidence=task
                    )
            elif restore.outcome:
                state, text = f"on {restore.volume} since {restore.began:.0f}", f"{workload} was {restore.outcome}"
                yield Condition(key, state, "restored", text, "info", workload)
            elif restore.ended and self._catalog.find_object(workload) is not None:
                text = f"All clear: no restore of {workload} is unfinished any more"
                yield Condition(key, WELL, "restore_ok", text, workload=workload, disproves=bool)
            else:
                yield Condition(key, UNKNOWN)
