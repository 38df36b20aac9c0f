"""Telling when a fence device stops working, and when it works again."""

from __future__ import annotations

from hamgr.controller.fencing.fences import Fences
from hamgr.controller.parts import Parts


class DeviceReports:
    """Used by the control thread alone."""

    def __init__(self, fences: Fences, parts: Parts) -> None:
        self._fences = fences
        self._recorder = parts.recorder
        self._now = parts.now
        self._tested = parts.tested_devices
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
