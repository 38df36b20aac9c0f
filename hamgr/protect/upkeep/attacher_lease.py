"""Releases the Lease of a CSI attacher that died with a node, and names that wait.

docs/reference/fencing.md has the argument.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from math import inf

from hamgr.advice import choose_advice
from hamgr.api.status import Finding
from hamgr.cib.durations import parse_ms
from hamgr.kube.attachers import NAMESPACE, is_attacher, read_option
from hamgr.kube.cache import Cache
from hamgr.kube.errors import Conflict, Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import LEASE, NODE, POD, VOLUME_ATTACHMENT, Obj, labels_of, listed_in, name_of, revision_of
from hamgr.kube.pods import node_of
from hamgr.kube.rights import list_granted_names
from hamgr.kube.volumes import attachment_of
from hamgr.threads.chore import Chore

_RIGHTS_EVERY_S = 600.0
_DEFAULT_RETRY_MS = 5000
_MARGIN_S = 1.0
_AWAITS_DETACH_S = 15.0  # by then the Lease has expired anyway
_HOLD_S = 3.0  # the replacement waits so long for a read of the Lease, or for a release that is due


class AttacherLease(Chore):
    """The right to update a Lease in kube-system, granted by name, both enables this and says which Lease it is."""

    def __init__(self, kube: Kube, cache: Cache, clock: Callable[[], float]) -> None:
        super().__init__()
        self._kube, self._cache, self._clock = kube, cache, clock
        self._names: list[str] = []
        self._names_due_at = -inf
        self._seen: dict[str, tuple[str, float, str]] = {}  # by Lease: its resourceVersion, since when, its holder
        self._release_at: dict[str, float] = {}  # by lost node: when its holder will have missed a renewal
        self._cleared: set[str] = set()  # lost nodes that hold no Lease which is still to be released
        self._vacated: dict[str, str] = {}  # by Lease: its holder's lost node, until another attacher has taken it
        self._lost: dict[str, float] = {}  # by node: since when
        self._attachers: dict[str, Obj] = {}  # those on lost nodes by name, also once their pods are deleted
        self.wake()  # a new leader may have come because the holder's node died, and has not seen its Lease yet

    def note_lost(self, nodes: Iterable[str]) -> None:
        """nodes: as for `AttacherReplacement.note_lost`. From the control thread, before that deletes a pod."""
        if (lost := frozenset(nodes)) != self._lost.keys():
            pods = (*self._attachers.values(), *filter(is_attacher, self._cache.list(POD, NAMESPACE)))
            self._attachers = {name_of(pod): pod for pod in pods if node_of(pod) in lost}
            still = lost.intersection(self._lost)
            self._release_at = {node: at for node, at in self._release_at.copy().items() if node in still}
            self._cleared = self._cleared & still
            self._lost = {node: self._lost.get(node, self._clock()) for node in lost}
            self.wake()

    def is_release_ahead(self, node: str) -> bool:
        """Whether to wait with replacing the node's attacher: one that finds the Lease held sleeps for up to 11 s."""
        if node in self._cleared or node not in map(node_of, self._attachers.values()):
            return False
        if all(attachment_of(each).node not in self._lost for each in self._cache.list(VOLUME_ATTACHMENT)):
            return False  # the Lease is released only for a detach from a lost node
        return self._clock() < max(self._lost[node], self._release_at.get(node, -inf)) + _HOLD_S

    def run_once(self) -> None:
        lost = set(self._lost)
        attachments = list(map(attachment_of, self._cache.list(VOLUME_ATTACHMENT))) if self._attachers else []
        is_waiting = any(each.leaving and each.node in self._lost for each in attachments)
        before, self.findings = self.findings, tuple(self._report_wait()) if is_waiting else ()
        is_recent = any(self._clock() < at + _AWAITS_DETACH_S for at in self._lost.values())
        self.pause_s = 0.25 if is_waiting or (is_recent and self._attachers) else 2.0
        if self._clock() >= self._names_due_at:
            with suppress(Forbidden, NotFound):
                self._names = list_granted_names(self._kube, "update", LEASE.plural, NAMESPACE)
            self._names_due_at = self._clock() + _RIGHTS_EVERY_S
        if self.findings and not (before or self._names):  # without the Lease, nothing shows when this wait ends
            self.news.append(("attacher_lost", self.findings[0].text))
        # An old attacher that still lives could finish any other operation after its successor has undone it.
        is_settled = all(each.attached and (not each.leaving or each.node in self._lost) for each in attachments)
        holding: set[str] = set()
        for name in self._names:
            with suppress(NotFound):
                lease = self._kube.get(LEASE.path(name, NAMESPACE))
                holding.add(self._watch(lease, is_waiting=is_waiting, is_settled=is_settled))
        self._cleared |= lost - holding

    def _watch(self, lease: Obj, *, is_waiting: bool, is_settled: bool) -> str:
        """Release the Lease if that is due. Return the lost node whose attacher is still to lose it, if any."""
        name, holder = name_of(lease), (lease.get("spec") or {}).get("holderIdentity") or ""
        if self._seen.get(name, ("",))[0] != revision_of(lease):
            self._seen[name] = revision_of(lease), self._clock(), holder
        if (pod := self._find_lost_holder(holder, self._seen[name][1])) is None:
            if holder and self._vacated.pop(name, "") in self._lost:
                self.news.append(("attacher_took_over", f"CSI attacher {holder} now holds Lease {NAMESPACE}/{name}"))
            return ""
        node, due_at = node_of(pod), self._seen[name][1] + _read_patience_s(pod)
        self._vacated[name] = node
        self._release_at.setdefault(node, due_at)
        if self._clock() < due_at or not is_waiting:
            return node
        if is_settled:
            try:
                self._kube.put(LEASE.path(name, NAMESPACE), lease | {"spec": lease["spec"] | {"holderIdentity": ""}})
            except Conflict:
                return node
            text = f"released Lease {NAMESPACE}/{name}: {node} is lost, and holder {holder} missed a renewal"
            self.news.append(("attacher_lease_released", text))
        return ""

    def _find_lost_holder(self, holder: str, renewed_at: float) -> Obj | None:
        """Return the attacher on a lost node that holds a Lease under this name.

        With hostNetwork that is the machine's host name, which its Node may not show. So a name that fits no attacher
        is taken for that of a lost one with hostNetwork, unless it has renewed the Lease since the loss.
        """
        lost = list(self._attachers.values())
        for pod in (*lost, *filter(is_attacher, self._cache.list(POD, NAMESPACE))):
            if holder.lower() in _list_identities(pod, self._cache):
                return pod if pod in lost else None
        silent = (pod for pod in lost if renewed_at <= self._lost.get(node_of(pod), -inf) + _MARGIN_S)
        return next((pod for pod in silent if holder and pod["spec"].get("hostNetwork")), None)

    def _report_wait(self) -> Iterator[Finding]:
        remedy = "" if self._names else choose_advice(". `attacherLease` in your values file shortens this wait", "")
        for name, pod in self._attachers.items():
            text = (
                f"CSI attacher {NAMESPACE}/{name} was on the lost node {node_of(pod)}. If it held the attachers' "
                f"Lease, no disk is detached until another attacher has taken that over{remedy}"
            )
            yield Finding("attacher-lost", text, node=node_of(pod))


def _read_patience_s(pod: Obj) -> float:
    """Return after how long without a renewal the attacher has missed one."""
    return parse_ms(read_option(pod, "leader-election-retry-period"), _DEFAULT_RETRY_MS) / 1000 + _MARGIN_S


def _list_identities(pod: Obj, cache: Cache) -> set[str]:
    """Return the names that the pod may have in a leader election: its host name, as the CSI sidecars sanitize it."""
    hosts = {pod["spec"].get("hostname") or name_of(pod)}
    if pod["spec"].get("hostNetwork"):
        node = cache.get(NODE, node_of(pod)) or {"metadata": {}}
        addresses = listed_in(node.get("status") or {}, "addresses")
        hosts = {node_of(pod), labels_of(node).get("kubernetes.io/hostname", node_of(pod))}
        hosts |= {each["address"] for each in addresses if each.get("type") in ("Hostname", "InternalDNS")}
        hosts |= {host.partition(".")[0] for host in hosts}
    return {re.sub(r"[^a-z0-9-]", "-", host.lower()) for host in hosts}
