"""Counts the outages of a pair's or an adopted database's resources once, under its workload's name. Pure."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from hamgr.api.events import Event
from hamgr.api.incident import Outage, seconds
from hamgr.api.story import Story

type Owners = Mapping[str, tuple[str, bool]]  # by resource: the workload, and whether it only serves reads


def find_owners(events: Iterable[Event]) -> Owners:
    """Each instance is listed too, because a removed set is stopped instance by instance."""
    owners = {}
    for event in events:
        data = event.data
        if event.code in ("decision", "ailing") and data.get("workload") and "whole" in data:
            owners[data["whole"]] = owners[event.resource] = str(data["workload"]), bool(data.get("reads"))
    return owners


def merge_by_workload(story: Story, outages: Sequence[Outage], logged: Owners) -> tuple[Outage, ...]:
    """A Service for reads has an outage of its own only while its database takes writes.

    logged: the owners in the whole log. A new leader that stops a removed resource does not know whose it was.
    """
    owners = {each.resource: logged[each.resource] for each in outages if each.meant and each.resource in logged}
    owners |= find_owners(noted.event for noted in story.noted)

    merged = [each for each in outages if each.resource not in owners]
    for workload in dict.fromkeys(name for name, _ in owners.values()):
        of_writes = [each for each in outages if owners.get(each.resource) == (workload, False)]
        of_reads = [each for each in outages if owners.get(each.resource) == (workload, True)]
        merged += _merge(workload, of_writes)
        apart = [each for each in of_reads if not any(_overlap(each, other) for other in of_writes)]
        merged += _merge(f"{workload} (reads)", apart)
    return tuple(merged)


def _overlap(one: Outage, other: Outage) -> bool:
    return all(not first.until or second.since <= first.until for first, second in ((one, other), (other, one)))


def _merge(name: str, outages: Sequence[Outage]) -> Iterator[Outage]:
    groups: list[list[Outage]] = []
    for outage in sorted(outages, key=lambda each: (each.since, not each.served)):
        if groups and any(_overlap(outage, each) for each in groups[-1]):
            groups[-1].append(outage)
        else:
            groups.append([outage])
    for group in groups:
        first = replace(group[0], resource=name)
        if unended := [each for each in group if not each.until]:
            yield replace(first, until="", took_s=None, meant=all(each.meant for each in unended))
        else:
            until = max(each.until for each in group)
            yield replace(first, until=until, took_s=round(seconds(until) - seconds(first.since), 3))
