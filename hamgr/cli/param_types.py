"""Types of options: seconds (click's own range lets `nan` pass, which no clock can wait for) and points in time."""

import re
import time
from datetime import datetime
from typing import Any

import click

lazy from hamgr.clusterfile.options import parse_duration_s

_YEAR_S = 31536000
_UNITS_S = {"s": 1, "sec": 1, "m": 60, "min": 60, "h": 3600, "hr": 3600, "d": 86400, "w": 604800, "y": 31536000}
_AGO = re.compile(rf"(\d+(?:\.\d+)?)\s*({'|'.join(_UNITS_S)})")
_TIME = re.compile(r"\d{1,2}:\d{2}(:\d{2}(\.\d+)?)?")


class Seconds(click.FloatRange):
    """A number of seconds, at least `least` and at most a year."""

    name = "seconds"

    def __init__(self, least: float) -> None:
        super().__init__(least, _YEAR_S)
        self._least = least

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """The number. Raises click.BadParameter."""
        try:
            seconds = float(value)
        except ValueError:
            seconds = float("nan")
        if not self._least <= seconds <= _YEAR_S:  # nor is nan
            self.fail(f"{value!r} is not a number of seconds from {self._least:g} to {_YEAR_S}", param, ctx)
        return seconds

    def _describe_range(self) -> str:
        """Keeps the range out of the help text."""
        return ""


class Moment(click.ParamType):  # type: ignore[type-arg]  # click 8.1 has no type argument
    """A point in time: how long ago (`2h`), a time of today (`03:12`), or a date and time; local where no zone says
    otherwise. Its value is seconds since the epoch."""

    name = "time"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """The moment. Raises click.BadParameter."""
        text = str(value).strip()
        if ago := _AGO.fullmatch(text):
            return time.time() - float(ago[1]) * _UNITS_S[ago[2]]
        try:
            if _TIME.fullmatch(text):
                text = f"{datetime.now():%Y-%m-%d} {text}"
            return datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()
        except ValueError:
            self.fail(f"{value!r} is not a time: write 2h for two hours ago, 03:12, or 2026-12-18 03:12:00", param, ctx)


class Span(click.ParamType):  # type: ignore[type-arg]  # as above
    """A span of time, such as `30s`, `5min`, `2h` or `1d`. Its value is seconds, above 0."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """The seconds. Raises click.BadParameter."""
        if isinstance(value, float):
            return value
        try:
            seconds = parse_duration_s(str(value))
        except ValueError as error:
            self.fail(str(error), param, ctx)
        if seconds <= 0:
            self.fail(f"{value!r} would expire immediately", param, ctx)
        return seconds
