"""Keeps the marks on the claims current, and repairs what the admission policies would have refused."""

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from hamgr.advice import advise_new_manifest
from hamgr.api.codes import WORKLOAD
from hamgr.api.status import Finding
from hamgr.kube.cache import Cache
from hamgr.kube.claim_marks import (
    ANNOTATION_EXPOSED,
    LABEL_SET,
    MEMBER,
    STALE,
    Marks,
    choose_disk,
    read_marks,
    write_marks,
)
from hamgr.kube.errors import Conflict, Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    ANNOTATION_GIVEN_BACK,
    LABEL_CLUSTER,
    LABEL_INSTANCE,
    LABEL_RESOURCE,
    POD,
    PVC,
    SERVICE,
    Kind,
    Obj,
    annotations_of,
    is_terminating,
    labels_of,
    name_of,
    namespace_of,
    revision_of,
    uid_of,
)
from hamgr.kube.pods import has_ended, has_run
from hamgr.kube.replica_exposure import ROLE_LABELS, exposes
from hamgr.kube.volumes import claims_of, written_claims
from hamgr.resources.executor.sets import read_primary
from hamgr.resources.set_guard.foreign_servers import (
    describe_server,
    is_foreign_writer,
    is_server,
    locate_workload,
    stop_server,
)
from hamgr.resources.set_guard.marking import ReplicatedSet, compute_marks, has_begun
from hamgr.resources.set_guard.missing_pairs import explain_missing_pair
from hamgr.resources.set_guard.self_test import find_missing_guards
from hamgr.threads.chore import Chore

REPORTED_S = 300.0
"""For how long the status stays critical after a repair: the manifest that caused it is probably still wrong."""
_PAUSED = "hamgr changes nothing in maintenance mode or for an unmanaged set"
_CHECK_S = 60.0
_POLICY_LAG_S = 5.0  # until every API server knows of new marks
_MISSING_S = 5.0  # `replicate` and `unreplicate` change the marks and the cluster file one after the other


@dataclass(frozen=True, slots=True)
class Configuration:
    """What the control thread tells the guard. paused: the sets that are unmanaged or in maintenance mode."""

    sets: tuple[ReplicatedSet, ...] = ()
    paused: frozenset[str] = frozenset()


class SetGuard(Chore):
    """Makes no request while no claim is marked and no set exists."""

    pause_s = 1.0

    def __init__(
        self,
        kube: Kube,
        cache: Cache,
        cluster: str,
        read_record: Callable[[str], Mapping[str, Any]],
        clock: Callable[[], float],
        on_news: Callable[[], None],
    ) -> None:
        super().__init__()
        self._kube, self._cache, self._cluster = kube, cache, cluster
        self._read_record, self._clock, self._on_news = read_record, clock, on_news
        self.configuration: Configuration | None = None  # None: the cluster file is not known yet
        self._sets: dict[tuple[str, str], ReplicatedSet] = {}  # also removed ones, whose last promotion may be unmarked
        self._namespaces: frozenset[str] = frozenset()
        self._idle_at: object = None
        self._reports: dict[tuple[str, str], tuple[Finding, float]] = {}  # by namespace and object; until when
        self._foreign_pods: set[str] = set()  # only their last state may show that they have run
        self._noted_pods: set[str] = set()  # their stray writes are marked
        self._due_at: dict[tuple[str, ...], float] = {}
        self._unguarded: dict[tuple[str, str], list[Finding]] = {}  # by namespace and set
        self._missing: dict[tuple[str, str], tuple[Finding, float]] = {}  # by namespace and set; since when
        self._unsubscribe: Callable[[], None] = lambda: None

    def begin(self) -> None:
        self._unsubscribe = self._cache.subscribe(self._note_change)
        super().begin()

    def close(self) -> None:
        self._unsubscribe()
        super().close()

    def _note_change(self, kind: Kind, _change: str, obj: Obj, _old: Obj | None) -> None:
        is_suspect = kind is SERVICE or (kind is POD and LABEL_CLUSTER not in labels_of(obj))
        if is_suspect and namespace_of(obj) in self._namespaces:
            self.wake()

    def run_once(self) -> None:
        if self._idle_at == (situation := (self._cache.changes(PVC), self.configuration)):
            return
        # Claims first: a command clears a mark only after the set has left the configuration.
        claims, configuration = self._cache.list(PVC), self.configuration
        if configuration is None:
            return
        self._sets |= {(one.namespace, one.id): one for one in configuration.sets}
        groups = self._group_claims(claims, configuration)
        self._sets = {key: one for key, one in self._sets.items() if key in groups}
        self._due_at = {key: at for key, at in self._due_at.items() if key[:2] in groups}
        self._unguarded = {
            (one.namespace, one.id): self._unguarded.get((one.namespace, one.id), []) for one in configuration.sets
        }
        self._namespaces = frozenset(namespace for namespace, _ in groups)
        self._note_missing_pairs(groups, configuration)
        try:
            for (namespace, set_id), members in groups.items():
                with suppress(Conflict, NotFound):  # the cache is behind
                    self._guard_set(namespace, set_id, members, configuration)
        finally:
            self._publish([claim for members in groups.values() for claim in members])
        self._idle_at = None if groups or self.findings else situation

    def _group_claims(self, claims: list[Obj], configuration: Configuration) -> dict[tuple[str, str], list[Obj]]:
        owners = {(one.namespace, name): one.id for one in configuration.sets for name in one.claims.values()}
        groups = defaultdict[tuple[str, str], list[Obj]](list)
        for claim in claims:
            namespace, marks = namespace_of(claim), read_marks(claim)
            is_ours = marks.pods.get(LABEL_CLUSTER, self._cluster) == self._cluster
            if (owner := owners.get((namespace, name_of(claim)))) or (marks.copy and is_ours):
                groups[namespace, owner or marks.set].append(claim)
        return groups

    def _note_missing_pairs(self, groups: dict[tuple[str, str], list[Obj]], configuration: Configuration) -> None:
        before, self._missing = self._missing, {}
        for key in sorted(groups.keys() - {(one.namespace, one.id) for one in configuration.sets}):
            names, ours = set(map(name_of, groups[key])), self._cache.list(POD, key[0], {LABEL_CLUSTER: self._cluster})
            pods = [pod for pod in ours if LABEL_INSTANCE in labels_of(pod) and names.intersection(claims_of(pod))]
            is_stopping = key in self._sets and any(map(is_terminating, pods))
            if not is_stopping and (finding := explain_missing_pair(groups[key], pods, configuration.sets)):
                self._missing[key] = finding, before[key][1] if key in before else self._clock()

    def _guard_set(self, namespace: str, set_id: str, claims: list[Obj], configuration: Configuration) -> None:
        one = self._sets.get((namespace, set_id))
        labels = {LABEL_CLUSTER: self._cluster, LABEL_RESOURCE: set_id}
        pods = [pod for pod in self._cache.list(POD, namespace, labels) if not has_ended(pod)]
        is_listed, is_paused = one in configuration.sets, set_id in configuration.paused
        marks = self._compute_marks(one, claims, pods, is_listed=is_listed)
        guarded = [name for name, its in marks.items() if its.copy]
        if is_listed or pods:
            self._restore_selectors(namespace, marks, is_paused=is_paused)
        else:  # the set is gone, so its last primary's disk may serve
            free = [name for name in guarded if marks[name].copy == MEMBER and marks[name].primary_claim in (name, "")]
            guarded = [name for name in guarded if name not in free]
            if self._keep_serving_disk(namespace, claims, free, marks):
                return
        known = (*self._cache.list(POD, namespace), *self._cache.list_departed(POD))
        for name in guarded:
            for pod in (pod for pod in known if namespace_of(pod) == namespace and is_foreign_writer(pod, name)):
                if self._is_running(pod):
                    self._stop_server(pod, name, marks[name], is_paused=is_paused)
                if uid_of(pod) in self._foreign_pods - self._noted_pods and has_run(pod):
                    self._note_writes(pod, name, marks, pods)
            if marks[name].copy == STALE and marks[name].workload:
                self._check_template(namespace, name, marks[name])
        for claim in claims:
            self._write_marks(claim, marks[name_of(claim)])
        if is_listed:
            self._test_guards_when_due(namespace, set_id, marks)

    def _keep_serving_disk(self, namespace: str, claims: list[Obj], free: list[str], marks: dict[str, Marks]) -> bool:
        """If a single server runs on one of the free claims, record that claim as the chosen disk and return True."""
        kept = next((name for name in free if self._serves_alone(namespace, name, marks[name])), "")
        if kept:
            for name, patch in choose_disk(claims, kept):
                self._kube.patch_merge(PVC.path(name, namespace), patch)
        return bool(kept)

    def _is_running(self, pod: Obj) -> bool:
        """Return False for a pod that has ended or was deleted, even if another pod has its name now."""
        current = self._cache.get(POD, name_of(pod), namespace_of(pod))
        return current is not None and uid_of(current) == uid_of(pod) and not has_ended(pod)

    def _test_guards_when_due(self, namespace: str, set_id: str, marks: dict[str, Marks]) -> None:
        member = next((its for its in marks.values() if its.copy == MEMBER), None)
        if member and self._is_due(namespace, set_id):
            self._test_guards(namespace, member)

    def _serves_alone(self, namespace: str, claim: str, marks: Marks) -> bool:
        writers = (pod for pod in self._cache.list(POD, namespace) if is_foreign_writer(pod, claim))
        return marks.primary_claim == claim and any(is_server(pod, marks) and has_run(pod) for pod in writers)

    def _compute_marks(
        self, one: ReplicatedSet | None, claims: list[Obj], pods: list[Obj], *, is_listed: bool
    ) -> dict[str, Marks]:
        marks = {name_of(claim): read_marks(claim) for claim in claims}
        if one is None or not (is_listed or any(its.copy == MEMBER for its in marks.values())):
            return marks
        primary = read_primary(self._read_record(one.id))
        may_add, services = is_listed and has_begun(one, pods, primary), self._cache.list(SERVICE, one.namespace)
        given_back = {name_of(claim) for claim in claims if ANNOTATION_GIVEN_BACK in annotations_of(claim)}
        for name, old in marks.items():
            if old.copy == MEMBER or (may_add and not old.copy and name not in given_back):
                new = compute_marks(one, old, self._cluster, primary, pods, services)
                marks[name] = replace(new, exposed_by="") if new.primary_claim == name else new
        return marks

    def _write_marks(self, claim: Obj, marks: Marks) -> None:
        if marks != read_marks(claim) or (marks.copy and LABEL_SET not in labels_of(claim)):
            patch = write_marks(marks)
            patch["metadata"]["resourceVersion"] = revision_of(claim)
            with suppress(Forbidden):  # hamgr no longer manages that namespace
                self._kube.patch_merge(PVC.path(name_of(claim), namespace_of(claim)), patch)

    def _restore_selectors(self, namespace: str, marks: dict[str, Marks], *, is_paused: bool) -> None:
        members = {name: its for name, its in marks.items() if its.copy == MEMBER}
        shared = next(iter(members.values()), Marks())
        replicas = [claim for claim in members if claim != shared.primary_claim]
        for name, key in shared.services.items():
            service = self._cache.get(SERVICE, name, namespace)
            if service is None or key not in ROLE_LABELS or not exposes(service, shared.pods, shared.ports):
                continue
            for claim in (claim for claim in replicas if not members[claim].exposed_by):
                note = {"metadata": {"annotations": {ANNOTATION_EXPOSED: name}}}
                self._kube.patch_merge(PVC.path(claim, namespace), note)
            selector = {key: ROLE_LABELS[key]}
            patch = {"metadata": {"resourceVersion": revision_of(service)}, "spec": {"selector": selector}}
            restore = partial(self._kube.patch_merge, SERVICE.path(name, namespace), patch)
            obstacle = _PAUSED if is_paused else _attempt(restore)
            text = (
                f"Service {namespace}/{name} lost `{key}: {selector[key]}` from its selector, so clients could write "
                f"to a replica ({', '.join(f'claim {claim}' for claim in replicas)}). "
                f"{obstacle or 'hamgr has restored the selector'}. Add the label to the manifest"
            )
            self._report(namespace, f"service/{name}", text, is_repaired=not obstacle)

    def _note_writes(self, pod: Obj, claim: str, marks: dict[str, Marks], instances: list[Obj]) -> None:
        """Mark the disks that may differ from the primary's since a foreign server has run on this claim."""
        created = pod["metadata"].get("creationTimestamp", "")
        holders = (each for each in instances if claim in claims_of(each) and has_run(each))
        if any(each["metadata"].get("creationTimestamp", "") < created for each in holders):
            return  # that server has had the lock on the data all along
        if claim == marks[claim].primary_claim:
            cause = f"it lacks what {describe_server(pod)} may have written to the primary's claim {claim}"
            affected = [name for name, its in marks.items() if name != claim and its.copy == MEMBER]
        else:
            cause, affected = f"{describe_server(pod)} has run a server of its own on it", [claim]
        if all(marks[name].stray_writes for name in affected):  # from now on, an operator may remove the marks
            self._noted_pods.add(uid_of(pod))
        marks |= {name: replace(marks[name], stray_writes=marks[name].stray_writes or cause) for name in affected}

    def _stop_server(self, pod: Obj, claim: str, marks: Marks, *, is_paused: bool) -> None:
        namespace, server = namespace_of(pod), describe_server(pod)
        what = "is stale" if marks.copy == STALE else f"belongs to the set {marks.set}".strip()
        cause = f"{server} asked for a server on claim {namespace}/{claim}, which {what}"
        remedy = _advise(namespace, claim, marks)
        if is_server(pod, marks):
            self._foreign_pods.add(uid_of(pod))
            obstacle = _PAUSED if is_paused else _attempt(partial(stop_server, self._kube, pod, claim))
            text = f"{cause}. {obstacle or 'hamgr has stopped it'}. {remedy}"
            self._report(namespace, server, text, marks.workload, is_repaired=not obstacle)
        elif marks.copy == STALE and not marks.pods:  # an earlier release marked it, and may have allowed this use
            self._report(namespace, server, f"{cause}. {remedy}", marks.workload, is_repaired=False)

    def _report(self, namespace: str, subject: str, text: str, workload: str = "", *, is_repaired: bool) -> None:
        before = self._reports.get((namespace, subject))
        if before is None or before[0].text != text:
            self.news.append(("set_overridden", text))
        lasts_s = REPORTED_S if is_repaired else 3 * self.pause_s
        data = {WORKLOAD: f"{namespace}/{workload}"} if workload else {}
        self._reports[namespace, subject] = Finding("set-overridden", text, data=data), self._clock() + lasts_s

    def _is_due(self, *key: str) -> bool:
        """Return whether it is time for a check that takes requests."""
        due = self._due_at.setdefault(key, self._clock() + _POLICY_LAG_S)
        if is_due := self._clock() >= due:
            self._due_at[key] = self._clock() + _CHECK_S
        return is_due

    def _test_guards(self, namespace: str, marks: Marks) -> None:
        services = [each for name in marks.services if (each := self._cache.get(SERVICE, name, namespace))]
        missing = find_missing_guards(self._kube, namespace, marks, services)
        self._unguarded[namespace, marks.set] = [Finding("set-unguarded", f"{marks.set}: {text}") for text in missing]

    def _check_template(self, namespace: str, claim: str, marks: Marks) -> None:
        """A workload that was scaled down on a stale claim has no pod to tell of it."""
        subject = f"pvc/{claim}"
        if (namespace, subject) in self._reports or self._is_due(namespace, marks.set, claim):
            with suppress(NotFound, Forbidden):
                template = self._kube.get(locate_workload(marks.workload, namespace))["spec"]["template"]
                if claim in written_claims(template):
                    text = f"{marks.workload} cannot run, because its claim {namespace}/{claim} is stale"
                    self._report(namespace, subject, f"{text}. {_advise(namespace, claim, marks)}", is_repaired=False)

    def _publish(self, claims: list[Obj]) -> None:
        if self._foreign_pods or self._noted_pods:
            known = set(map(uid_of, (*self._cache.list(POD), *self._cache.list_departed(POD))))
            self._foreign_pods &= known
            self._noted_pods &= known
        self._reports = {key: report for key, report in self._reports.items() if report[1] > self._clock()}
        findings = (*(finding for finding, _ in self._reports.values()), *_list_stray_writes(claims))
        notices = tuple(notice for found in self._unguarded.values() for notice in found)
        missing = [finding for finding, since in self._missing.values() if self._clock() - since >= _MISSING_S]
        findings += tuple(each for each in missing if each.code == "set-missing")
        notices += tuple(each for each in missing if each.code != "set-missing")
        if (findings, notices) != (self.findings, self.notices):
            self.findings, self.notices = findings, notices
            self._on_news()


def _attempt(repair: Callable[[], object]) -> str:
    """Return why a repair is forbidden, or an empty string once it is done."""
    try:
        repair()
    except Forbidden as error:
        return f"hamgr cannot undo that ({error.message}). {advise_new_manifest()}"
    return ""


def _advise(namespace: str, claim: str, marks: Marks) -> str:
    if marks.copy != STALE:
        undo = f"`hamgr unreplicate {marks.workload or 'deployment/NAME'} -n {namespace}`"
        return f"Keep `replicas: 0` in the manifest, or go back to one server with {undo} or `release`"
    return (
        f"Use only {marks.primary_claim or 'the other claim'} in the manifest. If that is lost for good, run "
        f"`hamgr use-disk {claim} --accept-loss -n {namespace}`"
    )


def _list_stray_writes(claims: list[Obj]) -> Iterator[Finding]:
    for claim in claims:
        if (marks := read_marks(claim)).stray_writes:
            remedy = "delete the claim" if marks.copy == STALE else "run hamgr's `reseed` for its instance"
            text = (
                f"claim {namespace_of(claim)}/{name_of(claim)} may differ from the database by stray writes: "
                f"{marks.stray_writes}. hamgr does not overwrite it. Save the rows that you need, then {remedy}"
            )
            data = {WORKLOAD: f"{namespace_of(claim)}/{marks.workload}"} if marks.workload else {}
            yield Finding("stray-writes", text, data=data)
