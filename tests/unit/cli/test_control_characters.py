"""Text from users cannot split a line of output or control the terminal."""

from __future__ import annotations

from hamgr.api.events import Event
from hamgr.api.status import NodeStatus, StatusDoc
from hamgr.cli.render.events import render_event
from hamgr.cli.render.incident import shortened
from hamgr.cli.render.status import render_status
from hamgr.cli.render.table import table

RAW, ESCAPED = "één\ntwo \x1b[31m\r\x9b", r"één\ntwo \x1b[31m\r\x9b"


def test_events_incidents_and_tables_escape_control_characters():
    assert render_event(Event("2026-01-01T00:00:00Z", "attribute", RAW)).endswith(ESCAPED)
    assert shortened(RAW) == table([[RAW]]) == ESCAPED


def test_status_escapes_control_characters():
    doc = StatusDoc("shop", nodes=(NodeStatus("n1", attributes={"note": RAW}),))
    assert ESCAPED in render_status(doc, full=True)
