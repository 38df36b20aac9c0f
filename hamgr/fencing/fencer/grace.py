"""Keeps a move off a live node from taking the disk of a container whose grace period has not ended."""

from __future__ import annotations

from datetime import UTC, datetime

from hamgr.fencing.fencer.machine import Act, Effect, Wait
from hamgr.fencing.fencer.reasons import SICK_NODE, reason
from hamgr.fencing.fencer.records import FenceRecord
from hamgr.kube import pods
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import is_terminating, uid_of


def await_grace(kube: Kube, record: FenceRecord, act: Act) -> Act | Wait | None:
    """Return what must come before this act, or None. Raises KubeError.

    The level `stop` normally lasts for the grace period. It ends sooner if its deletion was refused or came late, or if
    somebody has deleted the pod by force. If the node dies meanwhile, the fence of that node takes the disk.
    """
    if record.reason.code != SICK_NODE:
        return None
    now = datetime.now(UTC)
    for ref in act.pods if act.effect is Effect.DELETE_POD else ():
        pod = pods.find(kube, ref.name, ref.namespace)
        if pod is None or uid_of(pod) != ref.uid or pods.has_ended(pod):
            continue
        if not is_terminating(pod):
            return Act(Effect.STOP_POD, pods=(ref,))
        if pods.is_in_grace(pod, now):
            return Wait(reason("waiting-grace", pod=str(ref)))
    unproved = next((each for each in record.tried if each.code == "stop-unproved"), None)
    is_early = now.timestamp() < record.started_at + record.levels[0].timeout_s
    return Wait(reason("waiting-grace", **unproved.data)) if unproved and is_early else None
