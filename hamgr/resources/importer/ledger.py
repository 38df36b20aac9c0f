"""What the import has taken over so far, and notes for a person on what it has not."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from hamgr.cib import model, scores
from hamgr.clusterfile.agents import Agents
from hamgr.clusterfile.options import Kind, why_unused
from hamgr.clusterfile.rules import render_rule
from hamgr.resources.importer.spelling import respell

Raw = dict[str, Any]  # a part of a cluster file, as YAML has it
UNSET = "#default"  # Pacemaker skips a pair with this value

# Facts that Pacemaker's daemons write among the options; nobody has configured them.
_FACTS = frozenset({"dc-version", "cluster-infrastructure", "have-watchdog", "last-lrm-refresh"})


class Ledger:
    """The notes, and which names of the configuration the cluster file knows."""

    def __init__(self, agents: Agents, descriptions: Mapping[str, str]) -> None:
        """agents: those that are installed."""
        self.agents = agents
        self.notes: list[str] = []
        self.nodes: dict[str, str] = {}  # what they are called now, by their old name
        self.resources: set[str] = set()
        self.devices: set[str] = set()
        self.has_local = False  # whether a resource needs a node executor
        self.tags: dict[str, list[str]] = {}
        self.descriptions = dict(descriptions)  # those not imported yet, by id

    def take_description(self, name: str) -> Raw:
        """Return the key `description` for an id, or nothing if it has none."""
        return {"description": self.descriptions.pop(name)} if name in self.descriptions else {}

    def known(self, sets: Iterable[model.NvSet], table: Mapping[str, Kind], what: str, owner: str) -> list[Raw]:
        """The sets with the values that hamgr knows and can use; a note on each of the others."""
        return plain_sets(sets, lambda name, value: self.take(name, value, table, what, owner))

    def take(self, name: str, value: str, table: Mapping[str, Kind], what: str, owner: str) -> str | None:
        """Return the value as a cluster file writes it. If it cannot have it, add a note and return None."""
        if name in _FACTS:
            return None
        if name not in table:
            trouble = "hamgr has none of that name"
        elif not (trouble := why_unused(name)):
            for spelling in (value, respell(name, value)):
                try:
                    table[name].check(spelling)
                except ValueError as error:
                    trouble = trouble or str(error)
                else:
                    return spelling
        self.notes.append(f"{f'{owner}: ' if owner else ''}{what} {name}: not imported; {trouble}")
        return None


def plain_sets(
    sets: Iterable[model.NvSet], take: Callable[[str, str], str | None] = lambda name, value: value
) -> list[Raw]:
    """Sets of names and values as a cluster file has them. take: returns the value to write, or None."""
    found = []
    for one in sets:
        given: dict[str, str] = {}
        for name, value in one.pairs:
            if value != UNSET:
                given.setdefault(name, value)  # of duplicate names, Pacemaker uses the first
        values = {name: taken for name, value in given.items() if (taken := take(name, value)) is not None}
        if values:
            rule = {"rule": render_rule(one.rule)} if one.rule else {}
            score = {"score": scores.text(one.score)} if one.score else {}
            found.append(
                {"id": one.id, **score, **rule, "values": values} if one.id else {**score, **rule, "values": values}
            )
    return _plain(found)


def _plain(found: list[Raw]) -> list[Raw]:
    """A single set that always holds needs neither id nor score."""
    if len(found) == 1 and "rule" not in found[0]:
        return [{"values": found[0]["values"]}]
    return found


def add(raw: Raw, key: str, value: Any) -> None:
    """Put a value into a part of the file, unless there is nothing to it."""
    if value:
        raw[key] = value
