"""Telling when a fence device stops working, and when it works again."""

from __future__ import annotations

from collections.abc import Callable
from typing import cast

from hamgr.controller.fencing.fences import Fences
from hamgr.controller.parts import Parts
from hamgr.controller.state.event_recorder import EventRecorder


class DeviceReports:
    """Used by the control thread alone."""

    def __init__(self, fences: Fences, parts: Parts | EventRecorder, now: Callable[[], float] | None = None) -> None:
        """Programs written for 0.4.0 pass a recorder and the time since the epoch instead of the parts."""
        self._fences = fences
        if now is None:
            parts = cast("Parts", parts)
            self._recorder, self._now, self._tested = parts.recorder, parts.now, parts.tested_devices
        else:
            self._recorder, self._now, self._tested = cast("EventRecorder", parts), now, {}
        self._sick: dict[str, str] = {}  # devices that do not work, as was told

    def advance(self) -> None:
        """Have the devices asked when it is time, and tell what has changed."""
        self._fences.look_at_devices()
        self._tested.update(self._fences.tested_devices)
        sick = self._fences.sick_devices()
        for name in sick.keys() - self._sick.keys():
            self._recorder.emit("fence_device", sick[name], level="error", device=name)
        for name in self._sick.keys() - sick.keys():
            self._recorder.emit("fence_device", f"fence device {name} works again", device=name)
        if sick.keys() != self._sick.keys():
            self._fences.note_change(self._now())
        self._sick = sick
