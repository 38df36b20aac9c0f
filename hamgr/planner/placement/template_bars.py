"""Bars nodes by the template that a resource's next start uses: the one that last served, or the current one."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any

from hamgr.cib.model import Cib
from hamgr.cluster.bars import Bars, with_bars, without_bars
from hamgr.cluster.claims import Claim
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.pod_specs import Source, claims_used, find_barred_nodes
from hamgr.cluster.tree import primitives
from hamgr.clusterfile.agents import Agents
from hamgr.kube.objects import Obj, listed_in
from hamgr.kube.volumes import claims_among
from hamgr.scheduler.engine import assign_nodes

_OF_SERVED = " in the template that last served (`hamgr restart` applies the new one)"


@dataclass(frozen=True, slots=True)
class Served:
    """What the controller needs of an instance's template history, which its agent keeps in etcd."""

    source: str
    spec: Mapping[str, Any]  # only what selects nodes
    claims: tuple[Claim, ...]
    planned: bool  # the last stop was planned, so the next start tries the current template
    rejected: str  # fingerprint of a template that failed its trial


def read_served(value: Any) -> Served | None:
    """Return None if the history is malformed, or has no template that may start again."""
    match value:
        case {"source": str(source), "served": {"spec": dict(spec)}} if not value.get("irreversible"):
            claims = tuple((source.partition("/")[0], name) for name, _ in claims_among(listed_in(spec, "volumes")))
            selectors = {key: spec[key] for key in ("nodeSelector", "affinity") if isinstance(spec.get(key), dict)}
            return Served(source, selectors, claims, bool(value.get("planned")), str(value.get("rejected") or ""))
    return None


@dataclass(frozen=True, slots=True)
class Choice:
    """The nodes that each of a resource's two templates bars, with the reasons."""

    served: Mapping[str, str]
    current: Mapping[str, str]
    tries_current: bool


def list_choices(
    cib: Cib,
    nodes: Mapping[str, Obj],
    volumes: Mapping[Claim, Obj],
    workloads: Mapping[Source, Obj],
    agents: Agents,
    histories: Mapping[str, Served],
    current: Bars,
) -> dict[str, Choice]:
    """Return the resources whose two templates fit different nodes. current: the bars of the current templates."""
    found = {}
    for primitive in primitives(cib):
        held, served = holdings_of(primitive), histories.get(primitive.id)
        if served is None or not held.has_pod or served.source != f"{held.namespace}/{held.workload}":
            continue
        tries_current = served.planned or not (held.workload or served.rejected)
        if tries_current and not set(served.claims) <= set(claims_used(primitive, workloads, agents)):
            continue  # the agent never goes back to other data
        barred = find_barred_nodes(served.spec, [volumes[claim] for claim in served.claims if claim in volumes], nodes)
        if barred.keys() != (new := current.get(primitive.id, {})).keys():
            old = {node: why if node in new else why + _OF_SERVED for node, why in barred.items()}
            found[primitive.id] = Choice(old, new, tries_current)
    return found


def choose_bars(
    cib: Cib, current: Bars, choices: Mapping[str, Choice], stays: Callable[[str, str], bool], now: int
) -> Bars:
    """Bar by the template that is due, or by the other one if only that gets a node. What runs may stay."""

    def spare(bars: Bars) -> dict[str, dict[str, str]]:
        left = {name: {node: why for node, why in bars[name].items() if not stays(name, node)} for name in bars}
        return {name: nodes for name, nodes in left.items() if nodes}

    due = {**current, **{name: each.served for name, each in choices.items() if not each.tries_current}}
    trials = {name: each.current for name, each in choices.items() if each.tries_current}
    if choices and (stranded := choices.keys() & find_unplaced(cib, {**spare(due), **trials}, now)):
        other = {name: choices[name].served if name in trials else choices[name].current for name in stranded}
        due |= {name: other[name] for name in stranded - find_unplaced(cib, spare(due | other), now)}
    return spare(due)


def find_misfits(cib: Cib, bars: Bars, choices: Mapping[str, Choice], now: int) -> dict[str, str]:
    """Return the resources that would get no node because of their current template, each with the reason."""
    trials = {name: each.current for name, each in choices.items() if each.current}
    if not trials:
        return {}
    stranded = trials.keys() & find_unplaced(cib, {**bars, **trials}, now) - find_unplaced(cib, bars, now)
    return {name: min(trials[name].values()) for name in sorted(stranded)}


def find_unplaced(cib: Cib, bars: Bars, now: int) -> set[str]:
    """Return the primitives that the scheduler gives no node, with these bars in place of the recorded ones."""
    placed = assign_nodes(with_bars(without_bars(cib), bars), now)
    return {leaf.id for top in placed.resources for leaf in top.leaves() if leaf.assigned_to is None}
