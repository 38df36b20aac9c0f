"""Gives each machine a wall clock of its own, which can be stepped."""

import sys

from greenlet import getcurrent

from simulation import kernel

_READERS = ("hamgr.", "simulation.model.kubelet", "simulation.model.pod_worker")
_FORMATTERS = ("simulation.threads", "hamgr_sandbox.controllers.events")


def read_wall_clock():
    """hamgrd and the kubelet read their machine's clock.

    The API server and the audits get the true time. They run in the task of whoever has sent a request, so the calling
    module tells them apart.
    """
    now, owner = kernel.EPOCH + kernel.now, getattr(getattr(getcurrent(), "process", None), "owner", None)
    if owner is None or not owner.machine.clock_steps:
        return now
    frame = sys._getframe(1)
    while frame.f_globals["__name__"] in _FORMATTERS:
        frame = frame.f_back
    return now + sum(owner.machine.clock_steps) if frame.f_globals["__name__"].startswith(_READERS) else now
