"""Words what an incident's events and fences prove about acknowledged writes. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from hamgr.api.data_verdict import DataVerdict
from hamgr.api.events import WORKLOAD_DOWN, WORKLOAD_UP, Event
from hamgr.api.incident import Incident, Outage
from hamgr.api.promotion_verdict import Judgment, Numbered, judge_promotions
from hamgr.api.scratch_names import is_scratch
from hamgr.api.status import FenceStatus, some_of
from hamgr.api.story import Story, interrupts, list_names, read_decision, read_time

_OVERLAP_FOLLOWS_S = 300.0  # a second pod may still be pulling its image when the first one is ready
_NO_LOSS = "acknowledged write can have been lost, provided that the server syncs each commit to disk"
_NO_CLAIM = (
    "No claim keeps the files of {}: those of a replaced pod are lost, and its process may have kept running during a "
    "partition."
)
_CHECK = "Check the data for lost writes."
_DOUBTS = {  # the worst comes first
    DataVerdict.OUTSIDE_CLAIM: "Data may be lost: {} keeps its database outside its claim, so a restart erases it.",
    DataVerdict.OVERLAPPED: (
        f"Not confirmed: a new pod of {{}} started on the disk before the old pod had stopped. {_CHECK}"
    ),
    DataVerdict.INCOMPLETE: (
        "Not confirmed: the first start of {} ended before hamgr saw it serve, so its database or the dump that it was "
        "loading may be incomplete. Check the data, or start again with an empty claim."
    ),
    DataVerdict.UNPROVED: (
        "Not confirmed: hamgr has no proof that every earlier pod of {} had stopped before the next one started. "
        f"{_CHECK}"
    ),
}


def describe_data(story: Story, outages: Sequence[Outage], readings: Sequence[Numbered]) -> tuple[str, bool]:
    """Return a sentence about acknowledged writes, and whether it excludes a loss."""
    if outages and all(each.meant and is_scratch(each.resource) for each in outages):
        return "Only the scratch database of a trial was interrupted, and it was deleted with its data.", True
    text, is_certain = _describe_proofs(story, outages, readings)
    diskless = _list_diskless(story)
    unsynced = {}  # by workload: the setting with which it loses commits
    for noted in (*story.of(WORKLOAD_UP), *story.of(WORKLOAD_DOWN)):
        if noted.event.data.get("unsynced"):
            unsynced[noted.event.resource] = str(noted.event.data["unsynced"])
    if not unsynced and not diskless:
        return text, is_certain

    # A proof is about disks and synced commits, so it must name the workloads for which it holds.
    interrupted = {outage.resource for outage in outages}
    warnings = [_warn_of_unsynced(story, unsynced)] if unsynced else []
    if diskless:
        warnings.append(_NO_CLAIM.format(some_of(sorted(diskless))))
    others = sorted(interrupted - diskless - unsynced.keys())
    if is_certain and others:
        return " ".join([f"For {some_of(others)}: {text}", *warnings]), False
    is_doubted = not is_certain and (interrupted - diskless or _doubt_workloads(story, outages))
    return " ".join([text, *warnings] if is_doubted else warnings), False


def _list_diskless(story: Story) -> set[str]:
    return {noted.event.resource for noted in story.of(WORKLOAD_DOWN) if noted.event.data.get("claims") == []}


def _warn_of_unsynced(story: Story, unsynced: Mapping[str, str]) -> str:
    of_nodes = [fence for fence in story.fences if fence.outcome == "succeeded" and "/" not in fence.target]
    fenced = unsynced.keys() & {name for fence in of_nodes for name in fence.workloads}
    groups = ((fenced, ""), (unsynced.keys() - fenced, ", unless the server kept running or stopped cleanly"))
    warnings = [f"Writes may be lost in {some_of(sorted(names))}{unless}" for names, unless in groups if names]
    return f"{'. '.join((*warnings, *unsynced.values()))}."


def describe_verdict(workload: str, verdict: DataVerdict) -> str:
    """Return a sentence for an outage of which nothing is left but its verdict."""
    if verdict is DataVerdict.NO_DISK:
        return _NO_CLAIM.format(workload)
    if verdict is DataVerdict.RESTORED:
        return f"A restore has given {workload} another disk. Its later writes stayed on the replaced one."
    if verdict is DataVerdict.UNRECORDED:
        return f"What hamgr knew about the acknowledged writes of {workload} is no longer recorded."
    return _DOUBTS.get(verdict, "No two pods of {} wrote to its disk together.").format(workload)


def _describe_no_outage(story: Story) -> str:
    if story.stops_replica:
        return "No primary was stopped, but its writes may have waited for the replica."
    return "No application was interrupted."


def _describe_proofs(story: Story, outages: Sequence[Outage], readings: Sequence[Numbered]) -> tuple[str, bool]:
    """Each step rules out one reason for doubt. Only the last one can exclude a loss."""
    if doubt := _doubt_workloads(story, outages):
        return doubt, False

    if not outages and not story.fences:
        return "Nothing was moved." if story.is_unwatched else _describe_no_outage(story), True

    fences = [fence for fence in story.fences if not _is_settled(fence, story)]
    proved = {fence.target: fence for fence in fences if fence.outcome == "succeeded"}
    sets = {each["whole"] for each in story.decisions if each.get("copies") and interrupts(each)}
    unproved = list(dict.fromkeys(fence.target for fence in fences if fence.target not in proved))
    if unproved and not (sets and _has_isolated(story, unproved, outages)):
        text = f"Not known yet: {' and '.join(unproved)} is not confirmed to have stopped writing."
        promise = "To prevent two writers, no resource starts elsewhere before its disks are confirmed detached."
        return f"{text} {promise}", False

    # A workload gets its verdict only when its outage ends.
    stateful = {noted.event.resource for noted in story.of(WORKLOAD_DOWN)} - _list_diskless(story)
    if down := sorted(stateful.intersection(_list_still_down(outages))):
        return f"Not confirmed yet: the outage of {some_of(down)} has not ended.", False

    of_sets, is_excluded, caveat = _data_of_sets(story, sets, outages, readings)
    for fence in proved.values():
        if fence.level == "manual" and is_excluded:  # a person's word is no proof
            text = f"If {fence.target} was off, as {fence.requested_by or 'an operator'} has confirmed"
            return f"{text}, no {_NO_LOSS}.{caveat}", False
    if sets:
        return of_sets + caveat, is_excluded and not caveat
    return f"No {_NO_LOSS}: {_name_proof(story, bool(fences), list(proved))}.", True


def _has_isolated(story: Story, nodes: Sequence[str], outages: Sequence[Outage]) -> bool:
    """A set may promote before the fence has ended, once the old primary can get no write acknowledged."""
    isolated = {noted.event.node for noted in story.of("isolated")}
    return isolated.issuperset(nodes) and all(outage.until for outage in outages)


def _list_still_down(outages: Sequence[Outage]) -> list[str]:
    return [outage.resource for outage in outages if not (outage.until or outage.meant)]


def _name_proof(story: Story, has_fences: bool, proved: Sequence[str]) -> str:
    if proved:
        confirmed = f"{' and '.join(proved)} {'were' if len(proved) > 1 else 'was'} confirmed"
        return f"the disk was not attached elsewhere before {confirmed} to have stopped writing"
    was_replaced = any(DataVerdict.read(noted.event) is DataVerdict.STOPPED for noted in story.of(WORKLOAD_UP))
    if has_fences or was_replaced or any(map(interrupts, story.decisions)):
        return "the old instance had stopped before the next one started"
    return "it has kept its node and its disk"


def doubt_overlapped_data(incident: Incident, story: Story, overlaps: Sequence[Event]) -> Incident:
    """Damage by two servers often shows only at the next crash recovery, so earlier overlaps count too.

    overlaps: their events. An outage's own last event has those that its ledger knew, however old they are.
    """
    found = []  # when, and in which workload
    for noted in story.of(WORKLOAD_UP):
        if DataVerdict.read(noted.event) is DataVerdict.OUTSIDE_CLAIM:  # that is worse
            return incident
        if at := noted.event.data.get("overlapped_at"):
            found.append((str(at), noted.event.resource))
    names = {outage.resource for outage in incident.outages}
    until = story.noted[-1].at + _OVERLAP_FOLLOWS_S
    for event in overlaps:
        if event.resource in names and (read_time(event) or 0.0) <= until:
            found.append((event.at, event.resource))
    if not found:
        return incident
    text = (
        f"Not confirmed: two pods of {some_of(sorted({name for _, name in found}))} have run on one disk, most "
        f"recently from {max(found)[0]} on. Unless the application locks its files, its data may be damaged."
    )
    return replace(incident, data=text, data_certain=False)


def _is_settled(fence: FenceStatus, story: Story) -> bool:
    """Return whether the fence freed no workload, so that only the outages' verdicts count."""
    if fence.skipped and fence.harmless:
        return True
    ended = {noted.event.resource for noted in story.of(WORKLOAD_UP)}
    return "/" in fence.target and fence.outcome == "failed" and bool(fence.workloads) and ended >= {*fence.workloads}


def _doubt_workloads(story: Story, outages: Sequence[Outage]) -> str:
    """Return why a protected workload's data are in doubt, or ""."""
    freed = {name for fence in story.fences if fence.outcome == "succeeded" for name in fence.workloads}
    left = {name for fence in story.fences for name in fence.skipped} - freed
    if held := [name for name in _list_still_down(outages) if name in left]:
        return f"Not known yet: {some_of(held)} was not fenced. Its old pod may still write to its disk."
    # A scratch database that was deleted while it was down has no data left to check.
    ends = [up.event for up in story.of(WORKLOAD_UP) if up.event.node or not is_scratch(up.event.resource)]
    for verdict, text in _DOUBTS.items():
        if names := {end.resource for end in ends if DataVerdict.read(end) is verdict}:
            return text.format(some_of(sorted(names)))
    return ""


def _data_of_sets(story: Story, sets: set[str], outages: Sequence[Outage], readings: Sequence[Numbered]) -> Judgment:
    """Return the verdict for interrupted primaries, from the agents' reports of the promotions."""
    workloads = {noted.event.data.get("whole"): noted.event.workload for noted in story.of("decision")}
    if down := [workloads.get(name) or name for name in _list_still_down(outages) if name in sets]:
        return Judgment(f"Not known yet: no instance of {' and '.join(down)} is promoted.", is_excluded=False)
    promotions = [promotion for whole in sorted(sets) for promotion in _find_promotions(story, whole)]
    if not promotions:
        return Judgment(f"No {_NO_LOSS}: no other instance was promoted.", is_excluded=True)
    return judge_promotions(promotions, readings)


def _find_promotions(story: Story, whole: str) -> Iterator[Numbered]:
    """Yield a set's promotions after its primary was interrupted. The story may also hold the set's first start."""
    decisions = {
        one.number: read_decision(one.event) for one in story.of("decision") if one.event.data.get("whole") == whole
    }
    interrupted = min(number for number, decision in decisions.items() if interrupts(decision))
    instances = list_names(decisions.values())
    for noted in story.of("operation"):
        is_promotion = noted.task == "promote" and noted.event.level == "info"
        if is_promotion and noted.number > interrupted and noted.event.resource in instances:
            yield noted.number, noted.event
