"""Groups recorded events and fences into incidents. Pure, so the result does not depend on the leader."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import takewhile
from math import inf

from hamgr.api.adopted_outages import Owners, find_owners, merge_by_workload
from hamgr.api.events import (
    ADOPTED_DOWN,
    FENCE_DECIDED,
    TWO_SERVERS,
    WORKLOAD_DOWN,
    WORKLOAD_EVENTS,
    WORKLOAD_UP,
    Event,
)
from hamgr.api.incident import Incident, Outage, Step, seconds, text_of
from hamgr.api.incident_data import describe_data, doubt_overlapped_data
from hamgr.api.incident_outages import list_outages
from hamgr.api.incident_resets import add_resets, add_sessions
from hamgr.api.incident_signs import describe_samples
from hamgr.api.incident_steps import Happened, list_steps
from hamgr.api.part_names import name_instance
from hamgr.api.promotion_verdict import Numbered
from hamgr.api.resets import CONNECTIONS_RESET, SESSIONS_ENDED
from hamgr.api.status import FenceStatus
from hamgr.api.story import (
    AFTERMATH_S,
    Noted,
    Story,
    is_displacement,
    is_drill,
    is_fault,
    is_observed_outage,
    is_order,
    list_drains,
    read_time,
)

_REST_S = 15.0  # on an idle cluster, a longer gap between events begins a new story
_ENDS_WORK = ("transition_ended", FENCE_DECIDED)
_LEADERSHIP = ("leader", "handing_over")  # on an idle cluster, these begin a new story
_TOLD = frozenset(("node", "leader", "handing_over", "order", "transition", "decision", "transition_ended"))
_TOLD |= {"operation", "fence", "fencing_held", "ailing", "recovered", "refused", "waiting"}
_TOLD |= {"node_awaited", "isolated", "not_isolated", "attacher_replaced", "attacher_lease_released"}
_TOLD |= {"pod_replaced", "attacher_took_over", "attacher_lost", "reseed"}
_TOLD |= {*WORKLOAD_EVENTS, FENCE_DECIDED}


def incidents(events: Iterable[tuple[int, Event]], fences: Sequence[FenceStatus]) -> tuple[Incident, ...]:
    """Return all recorded incidents, oldest first. events: with their numbers, in order."""
    events = list(events)
    readings = [(number, event) for number, event in events if event.code == "old_primary_read"]  # may come days later
    stories = group_stories(events, fences)
    overlaps = [event for _, event in events if event.code == TWO_SERVERS]
    stops = [(number, event) for number, event in events if event.code == ADOPTED_DOWN]
    owners = find_owners(event for _, event in events)
    told = (
        (story, _told(story, first, readings, stops, owners)) for story in stories if (first := story.first) is not None
    )
    resets = [event for _, event in events if event.code == CONNECTIONS_RESET]
    found = [
        add_resets(doubt_overlapped_data(incident, story, overlaps), story.fences, story.lost, resets)
        for story, incident in told
    ]
    return add_sessions(found, (event for _, event in events if event.code == SESSIONS_ENDED))


@dataclass(slots=True)
class _Work:
    """What the leader has begun. Until that ends, no pause between two events begins a new story."""

    has_transition: bool = False
    unfenced: set[str] = field(default_factory=set)  # the nodes whose fence is due

    @property
    def is_open(self) -> bool:
        return self.has_transition or bool(self.unfenced)

    def note(self, event: Event) -> None:
        is_fenced = event.code == "fence" and event.data.get("outcome") == "succeeded"
        if event.code == "transition":
            self.has_transition = True
        elif event.code == "transition_ended":
            self.has_transition = False
            self.unfenced.clear()
        elif event.code in (FENCE_DECIDED, "fencing_held"):
            self.unfenced.add(event.node)
        elif (is_fenced and event.data.get("target") == event.node) or (event.code == "node" and event.level == "info"):
            self.unfenced.discard(event.node)


def group_stories(events: Iterable[tuple[int, Event]], fences: Sequence[FenceStatus]) -> list[Story]:
    """Split the log into the parts that each make at most one incident."""
    stories: list[Story] = []
    last = float("-inf")
    work = _Work()
    for number, event in events:
        at = read_time(event)
        is_deletion = event.code == "node_leaving" and event.data.get("deleted")
        if (event.code not in _TOLD and not is_deletion) or at is None:
            continue
        is_handover = event.code in _LEADERSHIP and not work.is_open and stories and any(stories[-1].of(*_ENDS_WORK))
        if event.code == "leader":  # the last leader may have left its work unfinished
            work = _Work()
        if is_handover or (not work.is_open and _begins_story(stories, event, at - last)):
            stories.append(Story(_take_wait(stories, event, at)))
        stories[-1].noted.append(Noted(number, at, event))
        work.note(event)
        last = at
    for fence in fences:
        if fence.started_at and (story := _story_at(stories, seconds(fence.started_at))):
            story.fences.append(fence)
    return _joined(stories)


def _begins_story(stories: Sequence[Story], event: Event, quiet_s: float) -> bool:
    """For an event outside any transition. quiet_s: the time since the last event."""
    if not stories or quiet_s > _REST_S or is_drill(event):
        return True
    if is_fault(event) or is_observed_outage(event):
        return _is_over_before(stories[-1], event)
    if (drains := list_drains(event)) and set(drains) <= set(stories[-1].drains):
        return False  # the eviction that follows a drain's switchover
    return bool(drains or is_displacement(event) or is_order(event)) and _has_ended(stories[-1])


def _take_wait(stories: list[Story], loss: Event, at: float) -> list[Noted]:
    """Remove the event that began the wait for this lost node from the last story, and return it."""
    if not stories or loss.code != "node" or loss.level == "info":
        return []
    own = (each for each in stories[-1].of("node_awaited") if each.event.node == loss.node)
    waits = [each for each in own if at - each.at <= each.event.data.get("wait_s", 0.0) + AFTERMATH_S][-1:]
    stories[-1].noted = [each for each in stories[-1].noted if each not in waits]
    if not stories[-1].noted:
        stories.pop()
    return waits


def _joined(stories: Sequence[Story]) -> list[Story]:
    """Merge each story into an earlier one in which the same resource is still down.

    A story can continue several earlier ones. The events of each open outage then go to the story that began it.
    """
    joined: list[Story] = []
    down: list[set[str]] = []  # for each joined story
    for story in stories:
        about = {name for _, _, event in story.noted for name in (event.resource, event.data.get("whole"))}
        at = next((at for at, names in enumerate(down) if names & about), len(joined))
        if at == len(joined):
            joined.append(Story())
            down.append(set())
        owners = [next((n for n, names in enumerate(down) if each.event.resource in names), at) for each in story.noted]
        for owner, noted in zip(owners, story.noted, strict=True):
            joined[owner].noted.append(noted)
        joined[at].fences += story.fences
        for owner in {at, *owners}:
            down[owner] = _still_down(joined[owner])
    return joined


def _still_down(story: Story) -> set[str]:
    """Return the names of the resources that should serve at the end of the story, but do not."""
    wholes = {outage.resource for outage in list_outages(story) if not (outage.until or outage.meant)}
    return wholes | {noted.event.resource for noted in story.ailing if noted.event.data["whole"] in wholes}


def _has_ended(story: Story) -> bool:
    """Return whether the story has an incident, and all of its outages are over."""
    return story.first is not None and not _still_down(story)


def _is_over_before(story: Story, fault: Event) -> bool:
    """Return whether all outages ended before the fault. A monitor that fails right afterwards is part of them."""
    outages = list(list_outages(story))
    if fault.code == "operation" and story.failures and not (outages or story.lost):
        # A replica's failure has interrupted nothing, and must not pass for the cause of a later outage.
        is_other = all(each.event.resource != fault.resource for each in story.failures)
        return is_other and seconds(fault.at) - story.noted[-1].at >= AFTERMATH_S
    if fault.code == "operation" and (story.is_unasked or story.failures or any(story.of("fence"))):
        ends = [seconds(outage.until) for outage in outages if outage.until]
        if not ends or seconds(fault.at) - max(ends) < AFTERMATH_S:
            return False
    # A long outage of a workload has begun in an earlier story, which is joined with this one later.
    latest = {noted.event.resource: noted.event.code for noted in story.of(*WORKLOAD_EVENTS)}
    has_recovered = set(latest.values()) == {WORKLOAD_UP}
    return (bool(outages) or has_recovered) and all(outage.until or outage.meant for outage in outages)


def _story_at(stories: Sequence[Story], at: float) -> Story | None:
    """Return the story that was in progress at that time."""
    begun = [story for story in stories if story.noted[0].at <= at + 1]
    return begun[-1] if begun and at <= begun[-1].noted[-1].at + _REST_S else None


def _told(
    story: Story, first: Noted, readings: Sequence[Numbered], stops: Sequence[Numbered], owners: Owners
) -> Incident:
    """stops: the events that began the outages of pairs and adopted databases."""
    outages = tuple(list_outages(story))
    is_own = is_fault(first.event) or is_observed_outage(first.event) or is_displacement(first.event) or story.drains
    orders = [] if is_own else [noted.at for noted in story.of("order") if noted.at <= first.at]
    heard = [noted.event.data.get("heard_at", noted.at) for noted in story.lost.values()]
    began = min([first.at, *orders[-1:], *heard, *(seconds(outage.since) for outage in outages)])
    if story.drill:
        began = story.drill.at
    steps = sorted(step for step in list_steps(story) if step.at >= began - 0.001)
    data, certain = describe_data(story, outages, readings)
    nodes = (noted.event.node for noted in (*story.ailing, *story.failures, *story.sick))
    pending = any(fence.outcome == "pending" for fence in story.fences)
    return Incident(
        id=first.number,
        began=text_of(began),
        ended=text_of(_find_end(steps, outages) or first.at),
        cause=_cause(story, first, [each for at, each in stops if story.noted[0].number < at < story.noted[-1].number]),
        ordered=bool(story.drill) or story.is_trial or not (story.is_unasked or story.failures),
        nodes=tuple(dict.fromkeys([*story.lost, *filter(None, nodes)])),
        outages=merge_by_workload(story, outages, owners),
        steps=tuple(Step(text_of(s.at), round(s.at - began, 3), s.kind, s.text, s.who) for s in steps),
        data=data,
        data_certain=certain,
        over=not pending and all(outage.until or outage.meant for outage in outages),
        unwatched=story.is_unwatched,
        unmeasured=story.lacks_details,
        signs=tuple(line for noted in story.lost.values() for line in describe_samples(noted.event)),
        has_fences=bool(story.fences),
        writes_may_have_waited=story.stops_replica and not outages,
    )


def _find_end(steps: Sequence[Happened], outages: Sequence[Outage]) -> float | None:
    """Return the time of the last step, unless a node returns after everything serves again."""
    ends = [seconds(outage.until) if outage.until else inf for outage in outages if not outage.meant]
    served_at = max(ends, default=-inf)
    of_nodes = ("back", "left")
    aftermath = (*of_nodes, "leader") if ends else of_nodes if any(step.kind == "proved" for step in steps) else ()
    own = list(takewhile(lambda step: step.at <= served_at or step.kind not in aftermath, steps))
    return own[-1].at if own else None


def _cause(story: Story, first: Noted, stops: Sequence[Event]) -> str:
    if story.drill:
        return story.drill.event.named_text
    if story.is_trial:
        return f"planned: trial of the loss of {' and '.join(story.lost)}"
    if story.lost:
        return f"{'nodes' if len(story.lost) > 1 else 'node'} {' and '.join(story.lost)} fell silent"
    if faults := [*story.ailing, *(noted for noted in story.failures if noted.task == "monitor")]:
        return min(faults, key=lambda noted: noted.number).event.named_text
    if story.drains and not (story.is_unasked or story.failures):
        return f"planned: drain of {' and '.join(story.drains)}"
    unasked = (noted for noted in story.of(WORKLOAD_DOWN) if noted.event.data.get("unasked"))
    if down := next(unasked, first if is_observed_outage(first.event) else None):
        count = len({noted.event.resource for noted in story.of(WORKLOAD_DOWN)})
        return f"{count} workloads were interrupted; first, {down.event.text}" if count > 1 else down.event.text
    if story.drains:  # a step of it has failed
        return f"drain of {' and '.join(story.drains)}"
    if is_displacement(first.event):
        return (
            f"planned: {name_instance(first.event.workload, first.event.resource)} was evicted from {first.event.node}"
        )
    if purposes := dict.fromkeys(str(each.data["purpose"]) for each in stops if each.data.get("purpose")):
        return f"{'' if story.failures else 'planned: '}{'; '.join(purposes)}"
    if orders := [noted for noted in story.of("order") if noted.at <= first.at]:
        return orders[-1].event.named_text
    if switchover := next((each for each in stops if each.data.get("switchover")), None):
        # It has waited for the replica, so the transition's own reason is only that this has caught up.
        return f"{'' if story.failures else 'planned: '}switchover from {switchover.node}"
    for noted in story.of("transition"):
        return noted.event.reason
    return story.fences[0].reason if story.fences else first.event.named_text
