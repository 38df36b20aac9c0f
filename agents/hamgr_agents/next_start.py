"""Whether a running pod could start again. A deleted Secret or a new admission rule shows only at a start."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from hamgr.executor.agent import ActionContext
from hamgr.executor.sets import UNSTARTABLE
from hamgr.kube.errors import Forbidden, KubeError
from hamgr.kube.objects import Kind, Obj, namespace_of, uid_of
from hamgr_agents.admission import find_refusal
from hamgr_agents.observation import access, ask_for
from hamgr_agents.pod_template import TemplateError, references

_EVERY_S = 120.0  # they are not watched: that would take the right to list all Secrets
_AGAIN_S = 10.0  # while one is missing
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
    missing: str | None = None  # None: nobody has looked yet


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

    def attributes(self, ctx: ActionContext, pod: Obj, wanted: Callable[[ActionContext], Obj]) -> dict[str, str | None]:
        """For a recurring monitor of a pod that is ready; the first one asks nobody, as a failover may be under way.

        wanted: the pod of the next start, whose template may be another one by now.
        """
        key, uid, now = (ctx.name, ctx.node), uid_of(pod), ctx.clock()
        with self._lock:
            known = self._looked.get(key)
            if known is None or known.uid != uid:
                self._looked[key] = _Looked(uid, now + _AGAIN_S)
                return {}
        if now >= known.due_at:
            missing, brief = known.missing, replace(ctx, kube=access(ctx).kube.within(min(_LOOK_S, ctx.left_s() / 4)))
            with suppress(KubeError, TemplateError):
                coming = wanted(brief)
                missing = missing_reference(coming, partial(ask_for, brief)) or find_refusal(brief, coming)
            known = _Looked(uid, now + (_AGAIN_S if missing else _EVERY_S), missing)
            with self._lock:
                self._looked[key] = known
        return {} if known.missing is None else {f"{UNSTARTABLE}{ctx.name}": known.missing or None}
