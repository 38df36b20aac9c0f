"""`hamgr switchover` lists the ended sessions from the data of the demotion's event."""

import json

from hamgr.api.events import Event
from hamgr.api.requests import Switched
from hamgr.cli import switching
from hamgr.resources.executor.ended_sessions import EndedSessions


def list_sessions(monkeypatch, text, **data):
    event = Event("2026-01-01T00:00:00Z", "operation", text, resource="db:0", data=data)
    monkeypatch.setattr(
        switching, "load_events", lambda _store: [(1, Event.from_value(json.loads(json.dumps(event.to_value()))))]
    )
    return switching.ended_sessions(None, Switched("db:1", "n2", "db:0"), 0)


def test_the_first_twenty_sessions_are_listed_whatever_the_text_says(monkeypatch):
    ended = EndedSessions.from_clients(dict.fromkeys(range(23, 0, -1), "app@web"))
    listed = list_sessions(monkeypatch, "reworded", ended_sessions=ended.to_json())
    assert listed.startswith("23 (app@web), 22 (app@web), ")
    assert listed.endswith(", 4 (app@web) and 3 more")
    assert not list_sessions(monkeypatch, "ended sessions: none", ended_sessions=EndedSessions().to_json())
