"""Whether a pod that runs could be started again: a kubelet needs its Secrets and ConfigMaps only at a start, so that
nothing tells of one that was deleted before the next failover."""

from __future__ import annotations

import threading
from contextlib import suppress
from dataclasses import dataclass

from hamgr.executor.agent import ActionContext
from hamgr.executor.sets import UNSTARTABLE
from hamgr.kube.errors import Forbidden, KubeError
from hamgr.kube.objects import Obj, namespace_of, uid_of
from hamgr_agents.observation import ask_for
from hamgr_agents.pod_template import references

_EVERY_S = 120.0  # they are not watched: that would take the right to list all Secrets
_AGAIN_S = 10.0  # while one is missing


def missing_reference(ctx: ActionContext, pod: Obj) -> str:
    """The Secret or ConfigMap that a pod needs and that does not exist; empty: none. Raises KubeError."""
    for needed in references(pod):
        with suppress(Forbidden):  # not ours to see: the kubelet will tell
            if ask_for(ctx, needed.kind, needed.name, namespace_of(pod)) is None:
                told = f"{needed.kind.name} {namespace_of(pod)}/{needed.name}"
                return f"{told}, needed for {needed.used_for}, does not exist"
    return ""


def _without_token(pod: Obj) -> Obj:
    """The volume that Kubernetes adds for the service account is its own to keep whole."""
    volumes = [each for each in pod["spec"].get("volumes") or [] if not each["name"].startswith("kube-api-access-")]
    return pod | {"spec": pod["spec"] | {"volumes": volumes}}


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

    def attributes(self, ctx: ActionContext, pod: Obj) -> dict[str, str | None]:
        """For a recurring monitor of a pod that is ready. The first one asks nobody: a failover may be under way."""
        key, uid, now = (ctx.name, ctx.node), uid_of(pod), ctx.clock()
        with self._lock:
            known = self._looked.get(key)
            if known is None or known.uid != uid:
                self._looked[key] = _Looked(uid, now + _AGAIN_S)
                return {}
        if now >= known.due_at:
            missing = known.missing
            with suppress(KubeError):
                missing = missing_reference(ctx, _without_token(pod))
            known = _Looked(uid, now + (_AGAIN_S if missing else _EVERY_S), missing)
            with self._lock:
                self._looked[key] = known
        return {} if known.missing is None else {f"{UNSTARTABLE}{ctx.name}": known.missing or None}
