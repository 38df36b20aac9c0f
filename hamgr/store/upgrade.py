"""Converts what earlier releases have stored to today's form. No other module knows the old forms.

All releases use store format 1, because a higher number would stop the previous hamgrd during an upgrade. So each
function here recognizes an old record by its shape, and leaves today's records alone.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from dataclasses import asdict
from itertools import groupby
from typing import Any

from hamgr.api.bounds import Bounds
from hamgr.api.data_verdict import DataVerdict
from hamgr.api.downtimes import PAGE_LINES, Downtime, Page, name_page, read_pages
from hamgr.api.events import WORKLOAD_EVENTS, WORKLOAD_STEP, WORKLOAD_UP, Event
from hamgr.api.incident import seconds
from hamgr.api.incidents import incidents
from hamgr.api.published import DOWNTIMES
from hamgr.store.values import Json

_OUTAGES = "state/outages/"
_LEDGERS = "state/ledgers/"
OLD_SERVERS = "state/servers/"

_SHORTEST_FULL_LOG = 200  # events, in the light profile
_DAMAGED = (KeyError, TypeError, ValueError, AttributeError)  # raised for a record that somebody has edited


# --- the leader's state --------------------------------------------------------------------------------------------


def list_state_changes(stored: Mapping[str, Json], events: Sequence[Event], now: float) -> dict[str, Json | None]:
    """Return the writes that bring the keys below `state/` up to date. None deletes a key."""
    state = {
        key: deepcopy(value)
        for key, value in stored.items()
        if key.startswith((_OUTAGES, _LEDGERS, OLD_SERVERS, DOWNTIMES))
    }
    keys_before = set(state)
    _convert_servers(state)
    _convert_open_outages(state, events)
    with suppress(*_DAMAGED):
        _add_downtimes(state, events, now)
    return {key: state.get(key) for key in sorted(keys_before | set(state)) if state.get(key) != stored.get(key)}


def _convert_servers(state: dict[str, Json]) -> None:
    """Version 0.6 had no ledgers. It stored only the last run of each claim's server."""
    for key in [each for each in state if each.startswith(OLD_SERVERS)]:
        old = state.pop(key)
        with suppress(*_DAMAGED):
            for claim, run in old["claims"].items():
                ledger = _open_ledger(state, key.removeprefix(OLD_SERVERS), claim)
                overlapped_at = ledger.get("overlapped_at")
                ledger.clear()  # it is from before a downgrade
                ledger.update(run=run, overlapped_at=overlapped_at)


def _open_ledger(state: dict[str, Json], workload: str, claim: str) -> dict[str, Any]:
    ledger: dict[str, Any] = state.setdefault(_LEDGERS + workload, {"claims": {}})["claims"].setdefault(claim, {})
    return ledger


def _convert_open_outages(state: dict[str, Json], events: Sequence[Event]) -> None:
    """Versions up to 0.5 began and ended outages only in the event log. A restored store has only those events too."""
    logged: dict[str, dict[str, Any]] = {}
    starts: dict[str, Mapping[str, Any]] = {}
    for event in (each for each in events if each.code in WORKLOAD_EVENTS):
        source = str(event.data.get("source", event.node))
        key = f"{_OUTAGES}{event.resource}@{source}"
        with suppress(*_DAMAGED):
            if event.code == WORKLOAD_UP:
                logged.pop(key, None)
                starts.pop(key, None)
                if key in state and state[key]["charged_until"] < seconds(event.at):
                    del state[key]
                continue
            logged[key] = _extend_record(logged.get(key), event, source)
            if event.data.get("since"):
                starts[key] = event.data

    for key, record in logged.items():
        state.setdefault(key, record)
    for key in [each for each in state if each.startswith(_OUTAGES)]:
        with suppress(*_DAMAGED):
            _move_writers(state, state[key])
            if key in starts:
                _add_start(state, state[key], starts[key])


def _extend_record(known: dict[str, Any] | None, event: Event, source: str) -> dict[str, Any]:
    """Return an outage's record as of this event. known: as of its earlier events."""
    at = seconds(event.at)
    data = event.data
    is_observed = bool(data.get("observed"))
    first = {
        "workload": event.resource,
        "source": source,
        "began": at,
        "step": ["waiting", "application" if is_observed else "fencing", ""],
        "told": [],
        "is_planned": True,
        "old_pod": ["", ""],
        "served": None,
        "phase_since": at,
        "charged_until": at,
        "spent": [],
    }
    record: dict[str, Any] = dict(known or first)
    record["claims"] = sorted(map(str, data["claims"]))
    record["is_observed"] = is_observed
    record["is_planned"] = is_observed and record["is_planned"] and not data.get("unasked")
    if "pod" in data:
        record["old_pod"] = [str(data["pod"]), str(data["pod_uid"])]
    if "served_s" in data:
        record["served"] = [float(data["served_s"]), int(data["restarts"])]
    if event.code == WORKLOAD_STEP:
        phase = data["phase"]
        if phase != record["step"][0]:
            record["phase_since"] = at
        record["step"] = [phase, data["owner"], event.reason]
        record["charged_until"] = at
        record["spent"] = [[str(owner), float(took_s)] for owner, took_s in data["spent"].items()]
        record["told"] = sorted({*record["told"], phase, f"{phase}: {event.reason}"})
    return record


def _move_writers(state: dict[str, Json], record: dict[str, Any]) -> None:
    """Version 0.6 kept the pods that may write in the outage's record, by UID and without their names."""
    if not record.get("writers"):
        return
    writers = record.pop("writers")
    servers = record.pop("servers", {})
    for claim in record["claims"]:
        ledger = _open_ledger(state, record["workload"], claim)
        old_name, old_uid = record["old_pod"]
        names = {old_uid: old_name}
        if run := ledger.get("run"):
            names[run["uid"]] = run["pod"]
        ledger["interrupted"] = servers.get(claim, "")
        ledger["writers"] = []
        for uid, writer in writers:
            # Without its name, nobody can follow a pod to its end. It stays as a doubt, and is entered anew if it runs.
            is_lost = uid not in names and writer["ended_at"] is None
            ledger["writers"].append(writer | {"uid": f"?{uid}" if is_lost else uid, "name": names.get(uid, "")})


def _add_start(state: dict[str, Json], record: Mapping[str, Any], start: Mapping[str, Any]) -> None:
    """Versions up to 0.6 kept the first sign of an outage only in its first event. Today the ledger's spans have it."""
    found = {"seen": "down", "since": record["began"], "by": f"it was found down on {record['source']}"}
    sign = {"seen": "down", "since": float(start["since"]), "by": str(start["since_by"])}
    down = min(found, sign, key=lambda span: span["since"])
    before = [{"seen": "not seen", "since": down["since"]}]
    if start["bound"] and sign["since"] <= found["since"]:
        before = [{"seen": "serving", "since": sign["since"]}, sign | {"seen": "not seen"}]
    for claim in record["claims"] or [""]:
        ledger = _open_ledger(state, record["workload"], claim)
        if not any(span["seen"] == "down" for span in ledger.get("spans", ())):
            ledger["spans"] = [*before, down]


def _add_downtimes(state: dict[str, Json], events: Sequence[Event], now: float) -> None:
    """Versions up to 0.6 kept finished outages only in the event log."""
    ends = [event for event in events if event.code == WORKLOAD_UP]
    if not ends or read_pages(state):
        return
    lines = []
    for incident in incidents(enumerate(events), ()):
        for outage in incident.outages:
            own = [up for up in ends if up.resource == outage.resource and up.at >= outage.until]
            if outage.until and own:
                bounds = Bounds(seconds(outage.since), outage.since_by, seconds(outage.until), outage.served)
                verdict = str(DataVerdict.read(own[0]))
                cause = incident.cause.removeprefix(f"{outage.resource} is down: ")
                lines.append(Downtime.of(outage.resource, bounds, cause, verdict, is_planned=incident.ordered))
    # Two lost nodes can end in the same outage.
    lines = [next(same) for _, same in groupby(lines, lambda line: (line.workload, line.since, line.until))]

    partial_until = round(now, 3) if len(events) >= _SHORTEST_FULL_LOG else 0.0
    follows = 0.0
    for number, first in enumerate(range(0, len(lines), PAGE_LINES), 1):
        page = Page(lines[first : first + PAGE_LINES], follows, partial_until if number == 1 else 0.0)
        state[DOWNTIMES + name_page(number)] = asdict(page)
        follows = page.until
