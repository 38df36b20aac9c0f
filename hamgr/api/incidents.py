"""From recorded events and fences to incidents. Pure: it works the day after, and whoever leads now."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from math import inf
from typing import Any, NamedTuple

from hamgr.api.events import TWO_SERVERS, WORKLOAD_DOWN, WORKLOAD_EVENTS, WORKLOAD_UP, Event
from hamgr.api.incident import Incident, Outage, Step
from hamgr.api.incident import seconds as seconds
from hamgr.api.incident import text_of as text_of
from hamgr.api.incident_resets import add_resets
from hamgr.api.promotion_verdict import Numbered, judge_promotions
from hamgr.api.resets import CONNECTIONS_RESET
from hamgr.api.status import CLIENTS, DISK, FenceStatus, some_of
from hamgr.api.workload_outages import find_last_service, list_workload_outages

_REST_S = 15.0  # what follows later than this on a cluster at rest is another story
_AFTERMATH_S = 5.0
_OVERLAP_FOLLOWS_S = 300.0  # a second pod may still be pulling its image when the first one is ready
_LEADERSHIP = ("leader", "handing_over")  # on a cluster at rest: the beginning of another story, if of any
_TOLD = frozenset(("node", "leader", "handing_over", "order", "transition", "decision", "transition_ended"))
_TOLD |= {"operation", "fence", "fencing_held", "ailing", "recovered", "refused", "waiting"}
_TOLD |= {"node_awaited", "isolated", "not_isolated", "attacher_replaced", "attacher_lease_released"}
_TOLD |= {"pod_replaced", "attacher_took_over"}
_TOLD |= {*WORKLOAD_EVENTS}
_INTERRUPTS = ("stop", "move", "recover", "restart", "migrate", "demote", "re-promote")
_PURPOSES_IN_OLD_EVENTS = {"volume": DISK, "service": CLIENTS}  # hamgr 0.1.0 stored only the agent
_STOPS = ("stop", "demote")
_KINDS_OF_PHASES = {"waiting": "waiting", "fencing": "fence", "moving the disk": "disk", "starting": "starting"}
_DEGRADED = (190, 191)  # exit codes of a monitor: it serves all the same
_SYNCED = "Data that an application synced to disk before acknowledging it is intact."

Decision = Mapping[str, Any]


class _Noted(NamedTuple):
    """An event with its number and its time in seconds since the epoch."""

    number: int
    at: float
    event: Event

    @property
    def task(self) -> str:
        """Of an operation: start, stop, monitor, ..."""
        return str(self.event.data.get("task", ""))


class _Happened(NamedTuple):
    """A step before its place in the story is known."""

    at: float
    kind: str
    text: str
    who: str = ""


@dataclass(slots=True)
class _Story:
    """What belongs to one disturbance."""

    noted: list[_Noted] = field(default_factory=list)
    fences: list[FenceStatus] = field(default_factory=list)

    def of(self, *codes: str) -> Iterator[_Noted]:
        return (noted for noted in self.noted if noted.event.code in codes)

    @property
    def lost(self) -> dict[str, _Noted]:
        """The nodes that fell silent, by name, each with its first loss."""
        found: dict[str, _Noted] = {}
        for noted in (each for each in self.of("node") if each.event.level == "warning"):
            found.setdefault(noted.event.node, noted)
        return found

    @property
    def failures(self) -> list[_Noted]:
        return [noted for noted in self.of("operation") if noted.event.level != "info"]

    @property
    def ailing(self) -> list[_Noted]:
        """What has ceased to serve and was given time, though no other instance serves in its place."""
        return [noted for noted in self.of("ailing") if _is_ailing(noted.event)]

    @property
    def sick(self) -> list[_Noted]:
        """The unplanned outages of protected workloads on live nodes."""
        return [noted for noted in self.noted if _is_observed_outage(noted.event) and noted.event.data.get("unasked")]

    @property
    def is_unasked(self) -> bool:
        """Whether something has gone wrong by itself."""
        is_stranded = any(noted.event.data.get("unasked") for noted in self.of(*WORKLOAD_EVENTS))
        return bool(self.lost or self.ailing or is_stranded) or any(noted.task == "monitor" for noted in self.failures)

    @property
    def is_unwatched(self) -> bool:
        return any(noted.event.data.get("maintenance") for noted in self.lost.values())

    @property
    def lacks_details(self) -> bool:
        """The first release recorded decisions only as text, which gives no outage."""
        return any("action" not in noted.event.data for noted in self.of("decision"))

    @property
    def drill(self) -> _Noted | None:
        """The request for a drill, if it preceded every fault."""
        first = next((one for one in self.noted if _is_drill(one.event) or _is_fault(one.event)), None)
        return first if first and _is_drill(first.event) else None

    @property
    def decisions(self) -> list[Decision]:
        return [_decision(noted.event) for noted in self.of("decision")]

    @property
    def first(self) -> _Noted | None:
        """The first event that shows that something is disturbed; None: nothing is."""
        for noted in self.noted:
            event = noted.event
            if (event.code == "decision" and interrupts(_decision(event))) or _is_ailing(event):
                return noted
            if event.code in ("fence", WORKLOAD_DOWN) or (
                event.code in ("node", "operation") and event.level != "info"
            ):
                return noted
        return self.noted[0] if self.fences else None


def incidents(events: Iterable[tuple[int, Event]], fences: Sequence[FenceStatus]) -> tuple[Incident, ...]:
    """All disturbances on record, oldest first. events: with their numbers, in order."""
    events = list(events)
    readings = [(number, event) for number, event in events if event.code == "old_primary_read"]  # may come days later
    stories = _stories(events, fences)
    overlaps = [event for _, event in events if event.code == TWO_SERVERS]
    told = ((story, _told(story, first, readings)) for story in stories if (first := story.first) is not None)
    resets = [event for _, event in events if event.code == CONNECTIONS_RESET]
    return tuple(
        add_resets(_doubt_overlapped_data(incident, story, overlaps), story.fences, story.lost, resets)
        for story, incident in told
    )


# --- which events belong together --------------------------------------------------------------------------------


def _stories(events: Iterable[tuple[int, Event]], fences: Sequence[FenceStatus]) -> list[_Story]:
    stories: list[_Story] = []
    last, busy = float("-inf"), False
    for number, event in events:
        at = _time(event)
        is_deletion = event.code == "node_leaving" and event.data.get("deleted")
        if (event.code not in _TOLD and not is_deletion) or at is None:
            continue
        another = event.code in _LEADERSHIP and not busy and stories and any(stories[-1].of("transition_ended"))
        busy = busy and event.code != "leader"  # the last one may have left a transition behind, long ago
        struck = (
            not busy
            and (_is_fault(event) or _is_observed_outage(event))
            and stories
            and _is_over_before(stories[-1], event)
        )
        ordered = _is_order(event) and not busy and stories and _has_ended(stories[-1])
        if another or struck or ordered or (_is_drill(event) and not busy) or (not busy and at - last > _REST_S):
            stories.append(_Story(_take_wait(stories, event, at)))
        stories[-1].noted.append(_Noted(number, at, event))
        busy = event.code in ("transition", "fencing_held") or (busy and event.code != "transition_ended")
        last = at
    for fence in fences:
        if fence.started_at and (story := _story_at(stories, seconds(fence.started_at))):
            story.fences.append(fence)
    return _joined(stories)


def _take_wait(stories: list[_Story], loss: Event, at: float) -> list[_Noted]:
    """Remove from the last story the beginning of the wait that has ended with this loss of a node, and return it."""
    if not stories or loss.code != "node" or loss.level == "info":
        return []
    own = (each for each in stories[-1].of("node_awaited") if each.event.node == loss.node)
    waits = [each for each in own if at - each.at <= each.event.data.get("wait_s", 0.0) + _AFTERMATH_S][-1:]
    stories[-1].noted = [each for each in stories[-1].noted if each not in waits]
    if not stories[-1].noted:
        stories.pop()
    return waits


def _joined(stories: Sequence[_Story]) -> list[_Story]:
    """What comes next of something that is still down belongs to that outage, however much later."""
    joined: list[_Story] = []
    down: list[set[str]] = []  # of each of those
    for story in stories:
        about = {name for _, _, event in story.noted for name in (event.resource, event.data.get("whole"))}
        at = next((at for at, names in enumerate(down) if names & about), len(joined))
        if at == len(joined):
            joined.append(_Story())
            down.append(set())
        joined[at].noted += story.noted
        joined[at].fences += story.fences
        down[at] = _still_down(joined[at])
    return joined


def _still_down(story: _Story) -> set[str]:
    """The names by which later events tell of what does not serve at its end, and should."""
    wholes = {outage.resource for outage in _outages(story) if not (outage.until or outage.meant)}
    return wholes | {noted.event.resource for noted in story.ailing if noted.event.data["whole"] in wholes}


def _is_ailing(event: Event) -> bool:
    return event.code == "ailing" and "whole" in event.data and _is_the_only_one(event.data)


def _is_observed_outage(event: Event) -> bool:
    """Whether a protected workload has stopped serving without a lost node or a fence."""
    return event.code == WORKLOAD_DOWN and bool(event.data.get("observed"))


def _is_order(event: Event) -> bool:
    """A cluster file that is applied is one, too."""
    return event.code == "order" or (event.code == "transition" and event.is_reconfiguration)


def _is_drill(event: Event) -> bool:
    return event.code == "order" and event.data.get("kind") == "drill"


def _is_fault(event: Event) -> bool:
    """Whether a node was lost, or a monitor has found something wrong."""
    by_monitor = event.code == "operation" and event.data.get("task") == "monitor"
    return ((event.code == "node" or by_monitor) and event.level != "info") or _is_ailing(event)


def _has_ended(story: _Story) -> bool:
    """Whether something was disturbed, and nothing is down for that any more, so that an order is another story."""
    return story.first is not None and not _still_down(story)


def _is_over_before(story: _Story, fault: Event) -> bool:
    """Whether all that it has interrupted serves again or is not to, so that a fault is another story. What a monitor
    finds right after a disturbance may have come of that."""
    outages = list(_outages(story))
    if fault.code == "operation" and (story.is_unasked or story.failures or any(story.of("fence"))):
        ends = [seconds(outage.until) for outage in outages if outage.until]
        if not ends or seconds(fault.at) - max(ends) < _AFTERMATH_S:
            return False
    # A long outage of a workload has begun in an earlier story, which is joined with this one later.
    latest = {noted.event.resource: noted.event.code for noted in story.of(*WORKLOAD_EVENTS)}
    has_recovered = set(latest.values()) == {WORKLOAD_UP}
    return (bool(outages) or has_recovered) and all(outage.until or outage.meant for outage in outages)


def _story_at(stories: Sequence[_Story], at: float) -> _Story | None:
    """The story to which belongs what happened then."""
    begun = [story for story in stories if story.noted[0].at <= at + 1]
    return begun[-1] if begun and at <= begun[-1].noted[-1].at + _REST_S else None


def _time(event: Event) -> float | None:
    try:
        return seconds(event.at)
    except ValueError:
        return None


def _decision(event: Event) -> Decision:
    return {"resource": event.resource, "node": event.node, **event.data}


def _list_names(decisions: Iterable[Decision]) -> set[str]:
    """Return the names that operations may have. Those of an anonymous clone lack the instance's number."""
    return {name for decision in decisions for name in (decision["resource"], decision["resource"].partition(":")[0])}


def stops(decision: Decision) -> bool:
    """Whether something that runs is stopped or demoted by it, for a while at least."""
    return not (decision.get("device") or decision.get("blocked")) and decision.get("action") in _INTERRUPTS


def interrupts(decision: Decision) -> bool:
    """Whether something that served does not, for a while."""
    return stops(decision) and _is_the_only_one(decision)


def _is_the_only_one(facts: Mapping[str, Any]) -> bool:
    """Of a clone only the promoted instance is."""
    return not facts.get("copies") or facts.get("role") == "Promoted"


def ends_promoted(decision: Decision) -> bool:
    """Whether an instance of a clone is to be promoted, or to stay so."""
    role = decision.get("next_role", decision.get("role"))
    return decision.get("action") == "promote" or (bool(decision.get("dest")) and role == "Promoted")


# --- telling one -------------------------------------------------------------------------------------------------


def _told(story: _Story, first: _Noted, readings: Sequence[Numbered]) -> Incident:
    outages, is_own = tuple(_outages(story)), _is_fault(first.event) or _is_observed_outage(first.event)
    orders = [] if is_own else [noted.at for noted in story.of("order") if noted.at <= first.at]
    heard = [noted.event.data.get("heard_at", noted.at) for noted in story.lost.values()]
    began = min([first.at, *orders[-1:], *heard, *(seconds(outage.since) for outage in outages)])
    if story.drill:
        began = story.drill.at
    steps = sorted(step for step in _steps(story) if step.at >= began - 0.001)
    data, certain = _data(story, outages, readings)
    nodes = (noted.event.node for noted in (*story.ailing, *story.failures, *story.sick))
    pending = any(fence.outcome == "pending" for fence in story.fences)
    return Incident(
        id=first.number,
        began=text_of(began),
        ended=text_of(_find_end(steps, outages) or first.at),
        cause=_cause(story, first),
        ordered=bool(story.drill) or not (story.is_unasked or story.failures),
        nodes=tuple(dict.fromkeys([*story.lost, *filter(None, nodes)])),
        outages=outages,
        steps=tuple(Step(text_of(s.at), round(s.at - began, 3), s.kind, s.text, s.who) for s in steps),
        data=data,
        data_certain=certain,
        over=not pending and all(outage.until or outage.meant for outage in outages),
        unwatched=story.is_unwatched,
        unmeasured=story.lacks_details,
    )


def _find_end(steps: Sequence[_Happened], outages: Sequence[Outage]) -> float | None:
    """Return the time of the last step, unless a node returns after everything serves again."""
    ends = [seconds(outage.until) if outage.until else inf for outage in outages if not outage.meant]
    served_at = max(ends, default=-inf)
    of_nodes = ("back", "left")
    aftermath = (*of_nodes, "leader") if ends else of_nodes if any(step.kind == "proved" for step in steps) else ()
    own = list(takewhile(lambda step: step.at <= served_at or step.kind not in aftermath, steps))
    return own[-1].at if own else None


def _cause(story: _Story, first: _Noted) -> str:
    if story.drill:
        return story.drill.event.text
    if story.lost:
        return f"{'nodes' if len(story.lost) > 1 else 'node'} {' and '.join(story.lost)} fell silent"
    if faults := [*story.ailing, *(noted for noted in story.failures if noted.task == "monitor")]:
        return min(faults, key=lambda noted: noted.number).event.text
    if down := next((noted for noted in story.of(WORKLOAD_DOWN) if noted.event.data.get("unasked")), None):
        count = len({noted.event.resource for noted in story.of(WORKLOAD_DOWN)})
        return f"{count} workloads were interrupted; first, {down.event.text}" if count > 1 else down.event.text
    if _is_observed_outage(first.event):
        return first.event.text
    if orders := [noted for noted in story.of("order") if noted.at <= first.at]:
        return orders[-1].event.text
    for noted in story.of("transition"):
        return noted.event.reason
    return story.fences[0].reason if story.fences else first.event.text


# --- for how long ------------------------------------------------------------------------------------------------


def _outages(story: _Story) -> Iterator[Outage]:
    """Of each resource (a group, a clone's promoted instance) that was interrupted."""
    wholes: dict[str, list[Decision]] = {noted.event.data["whole"]: [] for noted in story.ailing}
    for decision in story.decisions:
        if "whole" in decision:
            wholes.setdefault(decision["whole"], []).append(decision)
    for whole, decisions in wholes.items():
        yield from _outages_of(story, whole, decisions)
    yield from list_workload_outages([noted.event for noted in story.noted])


def _outages_of(story: _Story, whole: str, decisions: list[Decision]) -> Iterator[Outage]:
    """Several, where it has served in between and was struck anew while others were still down."""
    parts = {decision["resource"] for decision in decisions}

    def part(noted: list[_Noted], fences: Iterable[FenceStatus]) -> tuple[_Story, list[Decision]]:
        shorter = _Story(noted, list(fences))
        return shorter, [decision for decision in shorter.decisions if decision.get("whole") == whole]

    for fault in [one for one in story.noted if one.event.resource in {"", *parts} and _is_fault(one.event)]:
        place = story.noted.index(fault)
        before, decided = part(story.noted[:place], story.fences)
        over, aftermath_s = _outage(before, whole, decided), _AFTERMATH_S if fault.event.resource else 0.0
        if over is not None and over.until and fault.at - seconds(over.until) >= aftermath_s:
            yield over
            story, decisions = part(story.noted[place:], (f for f in story.fences if seconds(f.started_at) >= fault.at))
    if (outage := _outage(story, whole, decisions)) is not None:
        yield outage


def _outage(story: _Story, whole: str, decisions: list[Decision]) -> Outage | None:
    interrupted = [decision for decision in decisions if interrupts(decision)]
    ailing = {noted.event.resource for noted in story.ailing if noted.event.data["whole"] == whole}
    if not interrupted and not ailing:
        return None
    copies = any(decision.get("copies") for decision in interrupted)
    parts = _list_names(interrupted if copies else decisions) | ailing
    known = _since(story, interrupted, parts)
    if not known and all(decision["action"] == "demote" for decision in interrupted):
        return None  # it has refused, or was not asked yet
    since, by, served = min(known, default=(story.noted[0].at, "this began", False))
    if (drill := story.drill) and since < drill.at:
        since, by, served = drill.at, "the drill began", True
    latest = {decision["resource"]: decision for decision in story.decisions}  # renamed ones are stopped by themselves
    last = [one for one in {one["resource"]: one for one in decisions}.values() if latest[one["resource"]].get("dest")]
    if copies:
        wanted = {decision["resource"] for decision in last if ends_promoted(decision)}
        until = _promoted_at(story, since, _list_names(decisions))
    else:
        wanted = {decision["resource"] for decision in last if decision.get("dest")} if interrupted else ailing
        until = _until(story, since, wanted)
    if until is None:
        meant = not wanted and not _was_struck(story, interrupted, parts)
        return Outage(whole, text_of(since), by, meant=meant, served=served)
    return Outage(whole, text_of(since), by, text_of(until), round(until - since, 3), served=served)


def _was_struck(story: _Story, interrupted: Sequence[Decision], parts: set[str]) -> bool:
    """Whether it, its node or what it needs has failed: what is only stopped then has found no other place."""
    if story.is_unasked and not any(_is_order(noted.event) for noted in story.noted):
        return True
    has_failed = any(noted.event.resource in parts for noted in story.failures if noted.task not in _STOPS)
    return has_failed or any(decision.get("source") in story.lost for decision in interrupted)


def _since(story: _Story, interrupted: Sequence[Decision], parts: set[str]) -> list[tuple[float, str, bool]]:
    """For each sign of an outage: when it began by that, how that is known, and as `Outage.served`."""
    sources = {str(decision.get("source", "")) for decision in interrupted}
    known: list[tuple[float, str, bool]] = []
    for source in sorted(sources & story.lost.keys()):
        noted = story.lost[source]
        noticed = (noted.at, f"{source} was detected as lost", False)
        known.append(find_last_service(noted.event) or noticed)
    for noted in story.of("operation", "ailing"):
        if noted.event.resource in parts:
            known += _seen_to_end(noted)
    for fence in story.fences:
        if fence.target in sources or any(f"/{part}-{source}" in fence.target for part in parts for source in sources):
            known.append((seconds(fence.started_at), f"{fence.target} was being fenced", True))
    return known


def _seen_to_end(noted: _Noted) -> Iterator[tuple[float, str, bool]]:
    """When an instance still ran, by an operation that found it otherwise or ended it."""
    name, began = noted.event.resource, noted.at - noted.event.data.get("took_ms", 0) / 1000
    before = noted.event.data.get("before_at")
    if noted.event.code == "ailing" or (noted.task == "monitor" and noted.event.level != "info"):
        failed = (began, f"the monitor of {name} failed", False)
        yield (before, f"{name} was last seen to run", True) if before else failed
    elif noted.task in _STOPS:
        yield began, f"{name} was told to {noted.task}", True


def _until(story: _Story, since: float, wanted: set[str]) -> float | None:
    """When the last of what had to start again had started, or had come back by itself; None: it has not."""
    waiting, until = set(wanted), None
    for noted, serves in _turns(story, since, wanted):
        if serves:
            waiting.discard(noted.event.resource)
            until = noted.at
        else:
            waiting.add(noted.event.resource)
    return until if wanted and not waiting else None


def _promoted_at(story: _Story, since: float, instances: set[str]) -> float | None:
    """Since when one of a clone's instances is promoted again; None: none is."""
    promoted, until = next((one.event for one in story.ailing if one.event.resource in instances), None), None
    for noted, serves in _turns(story, since, instances):
        is_promoted = promoted is not None and _is_same_instance(promoted, noted.event)
        if serves and (noted.task == "promote" or (is_promoted and noted.event.code == "recovered")):
            promoted, until = noted.event, noted.at
        elif not serves and is_promoted:
            until = None
    return until


def _is_same_instance(operation: Event, other: Event) -> bool:
    if ":" in operation.resource:
        return other.resource == operation.resource
    return (other.resource.partition(":")[0], other.node) == (operation.resource, operation.node)


def _turns(story: _Story, since: float, parts: set[str]) -> Iterator[tuple[_Noted, bool]]:
    """The events by which one of these has begun to serve (True), or has ceased to."""
    lost: set[str] = set()
    for noted in story.noted:
        event = noted.event
        if event.code == "node":
            (lost.add if event.level == "warning" else lost.discard)(event.node)
        if event.resource not in parts or noted.at < since:
            continue
        if event.code in ("operation", "ailing", "recovered") and noted.task != "notify":
            if event.data.get("rc") in _DEGRADED:
                continue
            yield noted, event.level == "info" and noted.task not in _STOPS
        elif event.code == "decision" and event.data.get("source") in lost:
            yield noted, False


# --- step by step ------------------------------------------------------------------------------------------------


def _steps(story: _Story) -> Iterator[_Happened]:
    decided: list[str] = []
    ends = list(story.of("transition_ended"))
    for noted in reversed(story.noted):  # a transition is told with its decisions, which follow it
        at, event = noted.at, noted.event
        match event.code:
            case "decision":
                decided += _in_short(_decision(event))
            case "transition":
                if decided:
                    what = ", ".join(dict.fromkeys(reversed(decided)))
                    yield _Happened(at, "decided", f"{event.reason}: {what}")
                decided = []
            case "node":
                yield from _node_steps(at, event)
            case "order":
                yield _Happened(at, "ordered", event.text)
            case "leader" | "handing_over":
                yield _Happened(at, "leader", event.text)
            case "operation":
                yield _Happened(at, _kind_of(noted), event.text)
            case "ailing":
                yield _Happened(at, "noticed", event.text)
            case "workload_down" if _is_observed_outage(event):
                yield _Happened(at, "noticed", event.text)
            case "workload_step" if event.data.get("observed"):
                yield _Happened(at, "waiting", event.text)
            case "recovered" | "workload_up":
                yield _Happened(at, "application", event.text)
            case "workload_step":
                yield _Happened(at, _KINDS_OF_PHASES.get(str(event.data.get("phase")), "waiting"), event.text)
            case "refused" | "waiting":
                yield _Happened(at, event.code, event.text)
            case "node_leaving":
                yield _Happened(at, "deleted", event.text)
            case "node_awaited":
                yield _Happened(at, "noticed", event.text)
            case "isolated":
                yield _Happened(at, "proved", event.text)
            case "fencing_held" | "not_isolated" | "pod_replaced":
                yield _Happened(at, "fence", event.text)
            case "attacher_replaced" | "attacher_lease_released" | "attacher_took_over":
                yield _Happened(at, "attacher", event.text)
            case "transition_ended" if noted is ends[-1]:
                yield _Happened(at, "ended", event.text)
    for fence in story.fences:
        yield from _fence_steps(fence)


def _node_steps(at: float, event: Event) -> Iterator[_Happened]:
    if event.level == "warning" and (heard := event.data.get("heard_at")):
        yield _Happened(heard, "heard", f"last sign of life of {event.node}", str(event.data.get("heard_by", "")))
    kind = "left" if event.data.get("before") == "member" else "back"
    yield _Happened(at, "noticed" if event.level == "warning" else kind, event.text)


def _in_short(decision: Decision) -> Iterator[str]:
    """One for each whole, not for each of its parts."""
    if decision.get("action") == "fence":
        yield f"fence {decision['node']}"
    elif "whole" in decision:
        way = dict.fromkeys(str(decision[end]) for end in ("source", "dest") if end in decision)
        yield f"{decision['action']} {decision['whole']} ({' -> '.join(way)})"


def _kind_of(noted: _Noted) -> str:
    if noted.event.level != "info":
        return "not stopped" if noted.task in _STOPS else "not started" if noted.task == "start" else "failed"
    if noted.task in _STOPS:
        return "stopped"
    agent = str(noted.event.data.get("agent", "")).rpartition(":")[2]
    purpose = str(noted.event.data.get("purpose") or _PURPOSES_IN_OLD_EVENTS.get(agent))
    return purpose if purpose in (DISK, CLIENTS) else "application"


def _fence_steps(fence: FenceStatus) -> Iterator[_Happened]:
    began = seconds(fence.started_at)
    yield _Happened(began, "fence", f"fencing {fence.target} by level {fence.level}: {fence.reason}", fence.executed_by)
    for step in fence.steps:
        if step.step.endswith(": proved"):
            text = f"{fence.target} cannot write any more: {fence.proof}"
            if fence.level == "volume" and (fence.skipped or fence.harmless):
                text = step.detail.removeprefix("PROVED: ")  # it names the disks
            elif fence.level == "volume" and set(fence.workloads) - {fence.target}:
                text = f"{fence.target} cannot write any more for {some_of(fence.workloads)}: {fence.proof}"
            yield _Happened(began + step.at_s, "fence" if fence.skipped and fence.harmless else "proved", text)
    if fence.outcome in ("failed", "superseded") and fence.took_s is not None:
        text = f"the fence of {fence.target} {'has failed' if fence.error else 'was superseded'}: {fence.error}"
        yield _Happened(began + fence.took_s, "fence", text.rstrip(": "))


# --- the data ----------------------------------------------------------------------------------------------------


def _data(story: _Story, outages: Sequence[Outage], readings: Sequence[Numbered]) -> tuple[str, bool]:
    """A sentence on acknowledged writes, and whether it says for certain that none was lost."""
    if doubt := _doubt_workloads(story, outages):
        return doubt, False
    diskless = {noted.event.resource for noted in story.of(WORKLOAD_DOWN) if noted.event.data.get("claims") == []}
    if diskless and diskless >= {outage.resource for outage in outages}:
        text = f"No disk was moved: {some_of(sorted(diskless))} has none. Files in the old pod are lost"
        return f"{text}, and its process may have kept running during a partition.", False
    fences = [fence for fence in story.fences if not _is_settled(fence, story)]
    proved = {fence.target: fence for fence in fences if fence.outcome == "succeeded"}
    unproved = dict.fromkeys(fence.target for fence in fences if fence.target not in proved)
    if not outages and not story.fences:
        return "Nothing was moved." if story.is_unwatched else "No application was interrupted.", True
    sets = {one["whole"] for one in story.decisions if one.get("copies") and interrupts(one)}
    isolated = {noted.event.node for noted in story.of("isolated")}
    if unproved and not (isolated >= unproved.keys() and sets and all(one.until for one in outages)):
        text = f"Not known yet: {' and '.join(unproved)} is not confirmed to have stopped writing."
        return (
            f"{text} To prevent two writers, no resource starts elsewhere before its disks are confirmed detached.",
            False,
        )
    of_sets, is_certain = _data_of_sets(story, sets, outages, readings)
    for fence in proved.values():
        if fence.level == "manual" and is_certain:
            text = f"If {fence.target} was off, as {fence.requested_by or 'an operator'} has confirmed"
            return f"{text}, no acknowledged write can have been lost. {_SYNCED}", False
    if sets:
        return of_sets, is_certain
    has_moved = any(noted.event.node not in ("", noted.event.data.get("source")) for noted in story.of(WORKLOAD_UP))
    if not fences and not has_moved and not any(map(interrupts, story.decisions)):
        return f"No acknowledged write can have been lost: it has kept its node and its disk. {_SYNCED}", True
    why = "the old instance had stopped before the next one started"
    if proved:
        confirmed = f"{' and '.join(proved)} {'were' if len(proved) > 1 else 'was'} confirmed"
        why = f"the disk was not attached elsewhere before {confirmed} to have stopped writing"
    return f"No acknowledged write can have been lost: {why}. {_SYNCED}", True


def _doubt_overlapped_data(incident: Incident, story: _Story, overlaps: Sequence[Event]) -> Incident:
    """Damage by two servers often shows only at the next crash recovery, so earlier overlaps count too."""
    names, until = {outage.resource for outage in incident.outages}, story.noted[-1].at + _OVERLAP_FOLLOWS_S
    found = [each for each in overlaps if each.resource in names and (_time(each) or 0.0) <= until]
    if not found:
        return incident
    text = (
        f"Not confirmed: two pods of {some_of(sorted({each.resource for each in found}))} have run on one disk, most "
        f"recently from {found[-1].at} on. Unless the application locks its files, its data may be damaged."
    )
    return replace(incident, data=text, data_certain=False)


def _is_settled(fence: FenceStatus, story: _Story) -> bool:
    """Whether the fence says nothing about the data: it has freed no workload, and each has an outage that tells."""
    if fence.skipped and fence.harmless:
        return True
    ended = {noted.event.resource for noted in story.of(WORKLOAD_UP)}
    return "/" in fence.target and fence.outcome == "failed" and bool(fence.workloads) and ended >= {*fence.workloads}


def _doubt_workloads(story: _Story, outages: Sequence[Outage]) -> str:
    """Return why no fence vouches for a protected workload's data."""
    freed = {name for fence in story.fences if fence.outcome == "succeeded" for name in fence.workloads}
    left = {name for fence in story.fences for name in fence.skipped} - freed
    if held := [
        outage.resource for outage in outages if outage.resource in left and not (outage.until or outage.meant)
    ]:
        return f"Not known yet: {some_of(held)} was not fenced. Its old pod may still write to its disk."
    ups = (noted.event for noted in story.of(WORKLOAD_UP) if noted.event.data.get("proved") is False)
    if moved := [up.resource for up in ups if up.node != up.data.get("source")]:
        return f"Not confirmed: Kubernetes has moved {some_of(moved)} without a proof that its old pod had stopped."
    return ""


def _data_of_sets(
    story: _Story, sets: set[str], outages: Sequence[Outage], readings: Sequence[Numbered]
) -> tuple[str, bool]:
    """As `_data`, where promoted instances were interrupted: by what the agents have said of their promotions."""
    if down := [one.resource for one in outages if one.resource in sets and not (one.until or one.meant)]:
        return f"Not known yet: no instance of {' and '.join(down)} is promoted.", False
    promotions = [promotion for whole in sorted(sets) for promotion in _find_promotions(story, whole)]
    if not promotions:
        return f"No acknowledged write can have been lost: no other instance was promoted. {_SYNCED}", True
    return judge_promotions(promotions, readings)


def _find_promotions(story: _Story, whole: str) -> Iterator[Numbered]:
    """Yield a set's promotions after its primary was interrupted. The story may also hold the set's first start."""
    decisions = {
        one.number: _decision(one.event) for one in story.of("decision") if one.event.data.get("whole") == whole
    }
    interrupted = min(number for number, decision in decisions.items() if interrupts(decision))
    instances = _list_names(decisions.values())
    for noted in story.of("operation"):
        is_promotion = noted.task == "promote" and noted.event.level == "info"
        if is_promotion and noted.number > interrupted and noted.event.resource in instances:
            yield noted.number, noted.event
