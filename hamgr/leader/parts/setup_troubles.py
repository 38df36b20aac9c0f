"""Reports what is wrong with hamgr's own setup: its ConfigMap, the recipients of its alerts, and its presets."""

from collections.abc import Callable, Iterable, Iterator, Mapping

from hamgr.alerts.sender import AlertSender
from hamgr.api.status import Finding
from hamgr.threads.part import Part


class SetupTroubles(Part):
    def __init__(
        self,
        explain_source: Callable[[], str],
        alerts: AlertSender | None,
        preset_problems: Mapping[str, Iterable[str]],
    ) -> None:
        """explain_source: returns why the cluster file in the ConfigMap is not in force, or ""."""
        self._explain_source = explain_source
        self._alerts = alerts
        self._preset_problems = preset_problems

    def list_findings(self) -> Iterator[Finding]:
        if why := self._explain_source():
            yield Finding("config-map", f"{why}. The previous cluster file stays in effect")
        if self._alerts is not None:
            for text in self._alerts.troubles():
                yield Finding("alert", text)
        for problems in self._preset_problems.values():
            for problem in problems:
                yield Finding("preset-invalid", f"a Helm value (or hamgrd's presets.yaml) is invalid: {problem}")
