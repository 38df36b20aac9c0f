"""Flags and annotations take the same durations."""

import pytest

from hamgr.cli.param_types import Span
from hamgr.keep_data.snapshots.schedule import parse_interval, spell_interval


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("60s", 60), ("90s", 90), ("30 m", 1800), ("5min", 300), ("2 hours", 7200), ("PT5M", 300), ("1d", 86400)],
)
def test_a_timeout_and_a_schedule_read_a_duration_alike(text, seconds):
    assert Span().convert(text, None, None) == parse_interval(text) == seconds


def test_a_timeout_needs_no_unit():
    assert Span().convert("90", None, None) == 90


@pytest.mark.parametrize("text", ["", "90", " 3600 ", "59s", "500ms", "0d", "366d", "1.5h", "-1h", "9" * 5000 + "s"])
def test_a_schedule_needs_a_unit_and_from_a_minute_to_a_year(text):
    with pytest.raises(ValueError, match="is no interval from 1m to 365d"):
        parse_interval(text)


@pytest.mark.parametrize(
    ("typed", "stored"),
    [("24h", "24h"), (" 7d", "7d"), ("60s", "1m"), ("150s", "2m"), ("2 hours", "2h"), ("P1D", "24h")],
)
def test_a_schedule_is_stored_in_minutes_hours_or_days(typed, stored):
    assert spell_interval(typed) == stored
