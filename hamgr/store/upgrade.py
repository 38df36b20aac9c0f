"""Converts what earlier releases have stored to today's form. No other module knows the old forms.

All releases use store format 1, because a higher number would stop the previous hamgrd during an upgrade. So each
function here recognizes an old record by its shape, and leaves today's records alone.

`hamgr status` imports this module and must start fast, so the code that measures incidents is imported late.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from itertools import groupby
from typing import Any

from hamgr.api.bounds import NOTICE_S, Bounds, find_last_service
from hamgr.api.conditions import TROUBLE, name_state
from hamgr.api.data_verdict import DataVerdict
from hamgr.api.events import WORKLOAD_EVENTS, WORKLOAD_STEP, WORKLOAD_UP, Event
from hamgr.api.incident import seconds
from hamgr.api.published import DOWNTIMES
from hamgr.api.status import CLIENTS, DISK, StatusDoc
from hamgr.secret_forms import drop_commands
from hamgr.store.store import Store
from hamgr.store.values import Json
lazy from hamgr.api.downtimes import PAGE_LINES, Downtime, Page, name_page, read_pages
lazy from hamgr.api.incidents import group_stories, incidents
lazy from hamgr.api.workload_outages import group_outages

_OUTAGES = "state/outages/"
_LEDGERS = "state/ledgers/"
OLD_SERVERS = "state/servers/"

_PURPOSES = {"volume": DISK, "service": CLIENTS}  # by agent
_SHORTEST_FULL_LOG = 200  # events, in the light profile
_DAMAGED = (KeyError, TypeError, ValueError, AttributeError)  # raised for a record that somebody has edited


# --- quoted commands -----------------------------------------------------------------------------------------------


def drop_quoted_commands(value: Any) -> Any:
    """Versions up to 0.7 stored a kubelet's messages whole. They can quote a probe's command with a password."""
    if isinstance(value, str):
        return drop_commands(value)
    if isinstance(value, list):
        return [drop_quoted_commands(each) for each in value]
    if isinstance(value, Mapping):
        return {key: drop_quoted_commands(each) for key, each in value.items()}
    return value


def parse_status(value: Json) -> StatusDoc:
    """Return the stored status. Raises ValueError."""
    return StatusDoc.from_value(drop_quoted_commands(value))


# --- events --------------------------------------------------------------------------------------------------------


def parse_event(value: Json) -> Event:
    """Return one stored event. Only `parse_events` can add the bounds of an outage."""
    event = Event.from_value(drop_quoted_commands(value))
    data = dict(event.data)
    # Versions up to 0.2 stored these only in the text.
    has_reason = event.code in ("transition", WORKLOAD_STEP) or data.get("task") == "promote"
    if has_reason and (reason := event.text.partition(": ")[2]):
        data.setdefault("reason", reason)
    if event.code == "transition":
        data.setdefault("reconfigured", "the configuration has changed" in event.text)
    # Versions up to 0.8 said only in the agent's reason that a promotion had replaced another primary.
    if event.code == "operation" and data.get("task") == "promote":
        data.setdefault("replaces_primary", str(data.get("reason", "")).startswith("promoted "))
    # Version 0.1 stored an operation's agent, but not its purpose.
    if event.code == "operation" and (purpose := _PURPOSES.get(str(data.get("agent", "")).rpartition(":")[2])):
        data.setdefault("purpose", purpose)
    # Versions up to 0.5 stored `proved` in place of a verdict.
    if event.code == WORKLOAD_UP and data.get("proved") is True:
        data.setdefault("verdict", str(DataVerdict.STOPPED))
    return replace(event, data=data)


def parse_events(values: Iterable[Json]) -> list[Event]:
    """Return the events of a whole log, oldest first."""
    events = list(map(parse_event, values))
    if all(Bounds.read(event.data) for event in events if event.code in WORKLOAD_EVENTS):
        return events

    # Versions up to 0.6 stored no bounds. They follow from the other events of the same incident.
    bounds: dict[int, Bounds] = {}  # by the identity of the outage's last event
    with suppress(*_DAMAGED):
        for story in group_stories(enumerate(events), ()):
            for logged in group_outages(noted.event for noted in story.noted):
                last = logged.up or logged.events[-1]
                waits = [each.event for each in story.of("node_awaited") if each.event.node == logged.events[0].node]
                bounds[id(last)] = Bounds.read(last.data) or _measure_old_outage(logged.events, logged.loss, waits)
    return [
        replace(event, data={**event.data, "outage": bounds[id(event)].to_value()}) if id(event) in bounds else event
        for event in events
    ]


def _measure_old_outage(own: Sequence[Event], loss: Event | None, waits: Sequence[Event]) -> Bounds:
    """own: the outage's events. loss: of its node. waits: each time that this node fell silent."""
    down = own[0]
    up = next((each for each in own if each.code == WORKLOAD_UP), None)
    since, by, is_bound = _find_start(down, loss)
    if up is None:
        return Bounds(since, by)
    may_have_died_before = loss is not None and find_last_service(loss) is None
    is_bound = is_bound and not may_have_died_before and _is_upper_bound(own, up, since, () if loss else waits)
    if loss and not is_bound:
        since, by = _find_certain_start(down, loss, waits)

    if "until" in up.data:
        until = up.data["until"]
    elif "seen_down_at" in up.data and not is_bound:
        until = up.data["seen_down_at"]
    else:  # the failed connections to a pod that is Ready again may be hamgr's alone
        until = max(up.data.get("unanswered_since", seconds(up.at)), seconds(down.at))
    return Bounds(since, by, max(until, since), is_bound)


def _is_upper_bound(own: Sequence[Event], up: Event, since: float, recovered_waits: Iterable[Event]) -> bool:
    """Return whether an outage whose start is a bound can be called "at most" so long. up: its end."""
    may_have_hung_before = any(each.data.get("unasked") for each in own[1:])
    was_silent_before = any(
        -NOTICE_S <= since - seconds(each.at) <= each.data.get("wait_s", 0) for each in recovered_waits
    )
    may_be_ready_before_it_serves = not up.data.get("probed", True)
    has_ended_unseen = "until" in up.data  # the pod may have been Ready on a node that was cut off
    return not (may_have_hung_before or was_silent_before or may_be_ready_before_it_serves or has_ended_unseen)


def _find_certain_start(down: Event, loss: Event, waits: Iterable[Event]) -> tuple[float, str]:
    """Return the start of an outage that lasted "at least". Without heartbeats, a node's last sign is long before."""
    since, by, _ = _find_start(down, loss)
    silent_at = min([seconds(loss.at), *(at for each in waits if (at := seconds(each.at)) > since)])
    if silent_at - since <= NOTICE_S:
        return since, by
    return min(_find_start(down, None)[:2], (silent_at, f"{loss.node} was found silent"))


def _find_start(down: Event, loss: Event | None) -> tuple[float, str, bool]:
    """Return the earliest sign of the outage, what it was, and whether the outage cannot have begun before it."""
    signs = [(seconds(down.at), f"it was found down on {down.node}", False)]
    if loss and (sign := find_last_service(loss)):
        signs.append(sign)
    if since := down.data.get("since"):
        signs.append((since, str(down.data.get("since_by")), bool(down.data.get("bound"))))
    return min(signs)


# --- pairs ---------------------------------------------------------------------------------------------------------


def is_unmarked_pair(clone: str, group: str, server: str, params: Mapping[str, str]) -> bool:
    """Versions up to 0.8 wrote no mark into a pair's entry. The arguments are its ids, and its server's parameters.

    The ids suffice: unlike a parameter, none can change while the servers run. The file itself is not rewritten,
    because its owner may apply it again from Git.
    """
    stem = server.removesuffix("-db")
    has_generated_ids = (group, server) == (f"{stem}-server", f"{stem}-db")
    return clone == f"{stem}-set" and (has_generated_ids or _has_generated_secret(server, params))


def infer_pair_workload(
    server: str, params: Mapping[str, str], workload: str, made_for: str, claims: Iterable[str]
) -> str:
    """Versions up to 0.8 did not mark a claim as a pair's. Return KIND/NAME if its other marks show that, or "".

    made_for: its label of that name, which is all that 0.4.0 left. claims: the names of all claims of its set.
    """
    if made_for:
        is_of_stateful_set = any(name.endswith(f"-{made_for}-0") for name in claims)
        return workload or f"{'statefulset' if is_of_stateful_set else 'deployment'}/{made_for}"
    return workload if _has_generated_secret(server, params) else ""


def _has_generated_secret(server: str, params: Mapping[str, str]) -> bool:
    return params.get("replica_secret") == f"{server.removesuffix('-db')}-pair"


# --- the leader's state --------------------------------------------------------------------------------------------


def list_state_changes(stored: Mapping[str, Json], events: Sequence[Event], now: float) -> dict[str, Json | None]:
    """Return the writes that bring the keys below `state/` up to date. None deletes a key."""
    state = {
        key: drop_quoted_commands(value)  # a deep copy
        for key, value in stored.items()
        if key.startswith((_OUTAGES, _LEDGERS, OLD_SERVERS, DOWNTIMES))
    }
    keys_before = set(state)
    _convert_servers(state)
    _convert_open_outages(state, events)
    with suppress(*_DAMAGED):
        _add_downtimes(state, events, now)
    return {key: state.get(key) for key in sorted(keys_before | set(state)) if state.get(key) != stored.get(key)}


def read_standing(node: Mapping[str, Any]) -> Any:
    """Return the standing in a node's record. Versions up to 0.7 stored "offline" as "unseen" with a flag."""
    standing = node.get("standing", "unseen")
    return "offline" if standing == "unseen" and node.get("offline") is True else standing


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


# --- what people were told -----------------------------------------------------------------------------------------

OLD_VERDICTS = "notified"
OLD_ETCD_WARNINGS = "notified-store"
OLD_REMINDERS = "reminded"
OLD_SNAPSHOT_WARNINGS = "snapshots"

_DAY_S = 86400.0
# 0.9 did not record the cause of a "no", so it outranks every cause.
_OLD_RANKS = {"in progress": 1, "unsure": 2, "only after a wait": 3, "no": 6}
_OLD_LEVELS = {1: "FILLING", 2: "LOW", 3: "FULL"}

type _Told = Iterator[tuple[str, dict[str, Any]]]


def convert_old_warnings(store: Store, state: Mapping[str, Json], events: Sequence[Event], now: float) -> Json:
    """Return the notifier's subjects for all that version 0.9 has told. Raises StoreUnavailable.

    state: the keys below `state/`. The old keys stay, because a 0.9 hamgrd may lead again during an upgrade.
    """

    def read(key: str) -> Any:
        return entry.value if (entry := store.get(key)) else {}

    sources = (
        _convert_verdicts(read(OLD_VERDICTS)),
        _convert_etcd_warnings(read(OLD_ETCD_WARNINGS)),
        _convert_reminders(read(OLD_REMINDERS)),
        _convert_snapshot_warnings(read(OLD_SNAPSHOT_WARNINGS)),
        _convert_disk_warnings(read("disks")),
        _convert_announcements(state),
        _convert_logged_warnings(events, now),
    )
    subjects = {}
    for source in sources:
        with suppress(*_DAMAGED):
            for key, told in source:
                subjects[key] = told | {"is_from_old_version": True}
    return subjects


def _convert_verdicts(told: Mapping[str, str]) -> _Told:
    for workload, answer in told.items():
        state = "in progress" if answer == "all-clear owed" else answer
        yield f"failover/{workload}", {"state": state, "rank": _OLD_RANKS.get(state, 0)}


def _convert_etcd_warnings(sent: Mapping[str, Any]) -> _Told:
    for code, each in sent.items():
        yield f"etcd/{code}", {"state": TROUBLE, "at": each["at"], "evidence": " ".join(each["nodes"])}


def _convert_reminders(times: Mapping[str, Any]) -> _Told:
    for node, each in times.items():
        told = {"slow_state": TROUBLE, "slow_since": each["since"]}
        if each["due"] - each["since"] > _DAY_S:  # it is not the first reminder that is due
            told |= {"state": TROUBLE, "at": each["due"] - _DAY_S}
        yield f"maintenance/{node}", told


def _convert_snapshot_warnings(codes: Mapping[str, str]) -> _Told:
    for workload in codes:
        yield f"snapshot/{workload}", {"state": TROUBLE}


def _convert_disk_warnings(disks: Mapping[str, Any]) -> _Told:
    for subject, record in disks.get("space", {}).items():
        if level := _OLD_LEVELS.get(record.get("told")):
            yield f"space/{subject}", {"state": level}
    for claim, record in disks.get("claims", {}).items():
        if record.get("lost"):
            disk = record.get("disk")
            yield f"claim/{claim}", {"state": f"on {disk.get('handle') or disk['volume']}" if disk else "lost"}


def _convert_announcements(state: Mapping[str, Any]) -> _Told:
    """0.9 sent each new value of these attributes."""
    for key, node in state.items():
        attributes = node.get("attributes", {}) if key.startswith("state/nodes/") else {}
        for name, value in attributes.items():
            resource = name.partition(":")[0]
            if name.startswith("differs-"):
                yield f"replica/{resource.removeprefix('differs-')}", {"state": TROUBLE}
            elif name.startswith("log-space-"):
                yield f"logs/{resource.removeprefix('log-space-')}", {"state": name_state(value)}


def _convert_logged_warnings(events: Sequence[Event], now: float) -> _Told:
    """0.9 found these in the event log. It repeated a warning about dumps daily."""
    dumps = {each.resource: each for each in events if str(each.data.get("task")).startswith("dump_")}
    for workload, event in dumps.items():
        if event.level == "warning" and now - seconds(event.at) < _DAY_S:
            yield f"dump/{workload}", {"state": TROUBLE, "at": seconds(event.at), "evidence": event.at}
    for event in events:
        if event.data.get("task") == "start_refused":
            obstacle = event.text.partition(": ")[2].rpartition(". It keeps serving")[0]
            yield f"start/{event.resource.partition(':')[0]}", {"state": name_state(obstacle)}
