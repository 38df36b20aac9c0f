"""Releases the Lease of a CSI attacher that died with a node, and names that wait. docs/fencing.md has the argument."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from math import inf

from hamgr.api.status import Finding
from hamgr.cib.durations import parse_ms
from hamgr.controller.chore import Chore
from hamgr.kube.attachers import NAMESPACE, is_attacher, read_option
from hamgr.kube.cache import Cache
from hamgr.kube.errors import Conflict, Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import LEASE, POD, VOLUME_ATTACHMENT, Obj, name_of, revision_of
from hamgr.kube.pods import node_of
from hamgr.kube.rights import list_granted_names
from hamgr.kube.volumes import attachment_of

_RIGHTS_EVERY_S = 600.0
_DEFAULT_RETRY_MS = 5000
_MARGIN_S = 1.0
_AWAITS_DETACH_S = 15.0  # by then the Lease has expired anyway


class AttacherLease(Chore):
    """The right to update a Lease in kube-system, granted by name, both enables this and says which Lease it is."""

    def __init__(self, kube: Kube, cache: Cache, clock: Callable[[], float]) -> None:
        super().__init__()
        self._kube, self._cache, self._clock = kube, cache, clock
        self._names: list[str] = []
        self._names_due_at = -inf
        self._seen: dict[str, tuple[str, float, object]] = {}  # by Lease: its resourceVersion, since when, its holder
        self._release_at: dict[str, float] = {}  # by lost node: when its holder will have missed a renewal
        self._lost: frozenset[str] = frozenset()
        self._attachers: dict[str, Obj] = {}  # those on lost nodes by name, also once their pods are deleted

    def note_lost(self, nodes: Iterable[str]) -> None:
        """nodes: as for `AttacherReplacement.note_lost`. From the control thread, before that deletes a pod."""
        if (lost := frozenset(nodes)) != self._lost:
            pods = (*self._attachers.values(), *filter(is_attacher, self._cache.list(POD, NAMESPACE)))
            self._attachers, self._lost = {name_of(pod): pod for pod in pods if node_of(pod) in lost}, lost
            renewals = {holder: at for _, at, holder in self._seen.copy().values()}
            holders = (pod for pod in self._attachers.values() if _identify(pod) in renewals)
            self._release_at = {node_of(pod): renewals[_identify(pod)] + _read_patience_s(pod) for pod in holders}
            self.wake()

    def is_release_ahead(self, node: str) -> bool:
        """Whether to wait with replacing the node's attacher: one that finds the Lease held sleeps for up to 11 s."""
        return self._clock() < self._release_at.get(node, -inf)

    def run_once(self) -> None:
        attachments = list(map(attachment_of, self._cache.list(VOLUME_ATTACHMENT))) if self._attachers else []
        is_waiting = any(each.leaving and each.node in self._lost for each in attachments)
        self.findings = tuple(self._report_wait()) if is_waiting else ()
        is_urgent = is_waiting or any(self._clock() < at + _AWAITS_DETACH_S for at in self._release_at.values())
        self.pause_s = 0.25 if is_urgent else 2.0
        if self._clock() >= self._names_due_at:
            with suppress(Forbidden, NotFound):
                self._names = list_granted_names(self._kube, "update", LEASE.plural, NAMESPACE)
            self._names_due_at = self._clock() + _RIGHTS_EVERY_S
        # An old attacher that still lives could finish any other operation after its successor has undone it.
        is_settled = all(each.attached and (not each.leaving or each.node in self._lost) for each in attachments)
        for name in self._names:
            with suppress(Conflict, NotFound):
                self._watch(self._kube.get(LEASE.path(name, NAMESPACE)), may_release=is_waiting and is_settled)

    def _watch(self, lease: Obj, *, may_release: bool) -> None:
        name, holder = name_of(lease), (lease.get("spec") or {}).get("holderIdentity")
        if self._seen.get(name, ("",))[0] != revision_of(lease):
            self._seen[name] = revision_of(lease), self._clock(), holder
        pod = next((each for each in self._attachers.values() if _identify(each) == holder), None)
        if pod is None or not may_release:
            return
        if self._clock() - self._seen[name][1] >= _read_patience_s(pod):
            self._kube.put(LEASE.path(name, NAMESPACE), lease | {"spec": lease["spec"] | {"holderIdentity": ""}})
            text = f"released Lease {NAMESPACE}/{name}: its holder {holder} was on {node_of(pod)}, and missed a renewal"
            self.news.append(("attacher_lease_released", text))

    def _report_wait(self) -> Iterator[Finding]:
        remedy = "" if self._names else ". The chart's value `attacherLease` shortens this wait"
        for name, pod in self._attachers.items():
            text = (
                f"CSI attacher {NAMESPACE}/{name} was on the lost node {node_of(pod)}. If it held the attachers' "
                f"Lease, no disk is detached until another attacher has taken that over{remedy}"
            )
            yield Finding("attacher-lost", text, node=node_of(pod))


def _read_patience_s(pod: Obj) -> float:
    """Return after how long without a renewal the attacher has missed one."""
    return parse_ms(read_option(pod, "leader-election-retry-period"), _DEFAULT_RETRY_MS) / 1000 + _MARGIN_S


def _identify(pod: Obj) -> str:
    """Return the pod's name in a leader election: its host name, as the CSI sidecars sanitize it."""
    host = node_of(pod) if pod["spec"].get("hostNetwork") else pod["spec"].get("hostname") or name_of(pod)
    return re.sub(r"[^a-zA-Z0-9-]", "-", host)
