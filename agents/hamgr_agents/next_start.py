"""Whether a running pod could start again. A deleted Secret or a new admission rule shows only at a start."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace

from hamgr.executor.agent import ActionContext
from hamgr.kube.errors import Forbidden, KubeError
from hamgr.kube.objects import Kind, Obj, namespace_of, uid_of
from hamgr_agents.observation import access
from hamgr_agents.pod_template import TemplateError, references

_EVERY_S = 120.0  # they are not watched: that would take the right to list all Secrets
_AGAIN_S = 10.0  # while something is wrong
_LOOK_S = 2.0  # of a monitor's time


def missing_reference(pod: Obj, read: Callable[[Kind, str, str], Obj | None]) -> str:
    """The Secret or ConfigMap that a pod needs and lacks, or the key of one; empty: none. Raises KubeError.

    read: an object by kind, name and namespace; None: there is none.
    """
    for needed in references(pod):
        told = f"{needed.kind.name} {namespace_of(pod)}/{needed.name}"
        try:
            found = read(needed.kind, needed.name, namespace_of(pod))
        except Forbidden:  # not ours to see: the kubelet will tell
            continue
        if found is None:
            return f"{told}, needed for {needed.used_for}, does not exist"
        if absent := needed.keys.difference(found.get("data") or (), found.get("binaryData") or ()):
            return f"{told} has no key {min(absent)}"
    return ""


@dataclass(frozen=True, slots=True)
class _Looked:
    uid: str
    due_at: float  # monotonic seconds
    found: Mapping[str, str | None] = field(default_factory=dict)


class NextStart:
    """Remembers what was found of each instance's pod. By (resource, node); thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._looked: dict[tuple[str, str], _Looked] = {}

    def recheck(self, instance: str) -> None:
        """Have the next monitor check again, because a pod of the instance was refused."""
        with self._lock:
            self._looked |= {
                key: replace(known, due_at=0.0) for key, known in self._looked.items() if key[0] == instance
            }

    def attributes(
        self, ctx: ActionContext, pod: Obj, check: Callable[[ActionContext, Obj], Mapping[str, str | None]]
    ) -> Mapping[str, str | None]:
        """Return the last result of ``check``, refreshed if it is due. For a recurring monitor of a ready pod; the
        first one asks nobody, as a failover may be under way."""
        key, uid, now = (ctx.name, ctx.node), uid_of(pod), ctx.clock()
        with self._lock:
            known = self._looked.get(key)
            if known is None or known.uid != uid:
                self._looked[key] = _Looked(uid, now + _AGAIN_S)
                return {}
        if now >= known.due_at:
            found, brief = known.found, replace(ctx, kube=access(ctx).kube.within(min(_LOOK_S, ctx.left_s() / 4)))
            with suppress(KubeError, TemplateError):
                found = check(brief, pod)
            known = _Looked(uid, now + (_EVERY_S if found and not any(found.values()) else _AGAIN_S), found)
            with self._lock:
                self._looked[key] = known
        return known.found
