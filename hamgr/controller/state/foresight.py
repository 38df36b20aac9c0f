"""What a change would lead to: the scheduler is asked, and its answer is carried out on paper. Pure."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache, partial
from typing import Any

from hamgr.api.incidents import interrupts, stops
from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib, Primitive
from hamgr.cib.roles import PROMOTED
from hamgr.clusterfile.agents import Agents
from hamgr.controller.state.overrides import Override, Overrides
from hamgr.controller.transition.decisions import facts
from hamgr.controller.transition.disk_order import MAKE_PODS
from hamgr.controller.transition.standbys import may_stay
from hamgr.controller.transition.staying import scored
from hamgr.controller.tree import Configured, tree, whole_of
from hamgr.kube.objects import pod_name
from hamgr.scheduler import schedule
from hamgr.scheduler.engine import run
from hamgr.scheduler.output import sentences
from hamgr.scheduler.output.explain import Candidate, accounts
from hamgr.scheduler.simulator import execute, view
from hamgr.scheduler.transition import SummaryLine, Transition


@dataclass(frozen=True, slots=True)
class Foresight:
    """changes: what would be done, a line a resource. places: where each primitive would run in the end, with its role.
    interrupted: what serves and would not for a while, as people call it: groups, not their members.
    """

    changes: tuple[SummaryLine, ...]
    places: Mapping[str, Mapping[str, str]]
    interrupted: tuple[str, ...]
    told: tuple[Mapping[str, Any], ...] = field(default=())  # the changes as `facts` has them, by whole
    in_turn: frozenset[str] = frozenset()  # the wholes of which a pod waits for another application, without standby

    @property
    def stopped(self) -> tuple[str, ...]:
        """What something is stopped of, by whole: also one of a clone's instances."""
        return tuple(dict.fromkeys(str(one["whole"]) for one in self.told if "whole" in one and stops(one)))

    @property
    def fenced(self) -> tuple[str, ...]:
        """The nodes that would be fenced."""
        return tuple(line.node for line in self.changes if line.task)


def foresee(cib: Cib, now: int, agents: Agents | None = None) -> Foresight:
    """What the cluster would do about this configuration and state. now: seconds since the epoch. agents: for who
    wants `Foresight.in_turn`."""
    transition = schedule(cib, now)
    told = [facts(line, cib) for line in transition.summary]
    interrupted = dict.fromkeys(str(one["whole"]) for one in told if "whole" in one and interrupts(one))
    in_turn = frozenset(() if agents is None else _in_turn(cib, transition, agents))
    there = places(_in_the_end(cib, transition, now), now)
    return Foresight(transition.summary, there, tuple(interrupted), tuple(told), in_turn)


def _in_turn(cib: Cib, transition: Transition, agents: Agents) -> Iterator[str]:
    early = may_stay(transition, Configured.of(cib), agents)
    for start in (each for each in transition.actions if each.task == "start" and each.params.keys() & MAKE_PODS):
        if pod_name(start.resource, start.node) not in early and (whole := whole_of(cib, start.resource)) is not None:
            yield whole.id


def _in_the_end(cib: Cib, transition: Transition, now: int) -> Cib:
    """A master that is moved with its disk gets its promotion score once it runs, and only then its role."""
    paper = execute(cib, transition, now).cib
    promoted = {base_of(line.resource) for line in transition.summary if line.next_role == PROMOTED}
    left = (line for line in transition.summary if line.role == PROMOTED and base_of(line.resource) not in promoted)
    if moved := [(line.resource, line.dest) for line in left if line.action == "move"]:
        paper = scored(paper, moved, 1)
        paper = execute(paper, schedule(paper, now), now).cib
    return paper


def places(cib: Cib, now: int) -> dict[str, dict[str, str]]:
    """Where each primitive runs, by what is recorded: its nodes, each with the role there."""
    found: dict[str, dict[str, str]] = {}
    for one in view(cib, now).resources:
        found.setdefault(one.id, {})[one.node] = one.role
    return found


def obstacle(cib: Cib, resource: str, node: str, role: str, now: int) -> str:
    """Why a resource would not be on a node, asked with the order that sends it there; empty: it would be."""
    there = places(execute(cib, schedule(cib, now), now).cib, now)
    if _is_on(roles_of(there, parts(cib, resource)), node, role):
        return ""
    found = accounts(run(cib, now, explain=True), resource)
    here = [account for account in found if role and node in account.nodes]  # a role goes to the instance that is there
    for account in here:
        if reasons := (*account.circumstances, *account.unpromotable):
            return sentences.circumstance(reasons[0]).rstrip(".")
    for account in here or found:
        if account.circumstances:
            return sentences.circumstance(account.circumstances[0]).rstrip(".")
        for candidate in account.candidates:
            if candidate.node == node and (why := _against(candidate)):
                return why
    return "the scheduler puts it elsewhere"


def _against(candidate: Candidate) -> str:
    """What weighs most against a node."""
    if candidate.unfit:
        return sentences.UNFIT[candidate.unfit]
    worst = min(candidate.steps, key=sentences.change, default=None)
    return "" if worst is None or sentences.change(worst) >= 0 else sentences.step(worst)


def parts(cib: Cib, resource: str) -> tuple[str, ...]:
    """The primitives that a resource consists of; itself where it is one."""
    found = (part for top in cib.resources for part in tree(top) if part.id == resource)
    return tuple(leaf.id for part in found for leaf in tree(part) if isinstance(leaf, Primitive))


def roles_of(there: Mapping[str, Mapping[str, str]], primitives: Collection[str]) -> dict[str, str]:
    """Of such `places` the nodes with one of these primitives or a numbered instance of one, and the highest role."""
    found: dict[str, str] = {}
    for name, on in there.items():
        if name in primitives or base_of(name) in primitives:
            found |= {node: role for node, role in on.items() if found.get(node) != PROMOTED}
    return found


def runs(cib: Cib, resource: str, now: int) -> dict[str, str]:
    """The nodes on which anything of a resource is on record as running, with its role there."""
    return roles_of(places(cib, now), parts(cib, resource))


def _is_on(roles: Mapping[str, str], node: str, role: str) -> bool:
    """role: empty for any."""
    return node in roles and role in ("", roles[node])


def _unsettled(cib: Cib, now: int) -> set[str]:
    """What the scheduler has something left to do about: a set gets where it is going in several transitions."""
    return {base_of(line.resource) for line in schedule(cib, now).summary}


def fulfilled(
    overrides: Overrides, assemble: Callable[[], Cib], now: int, moving: Callable[[], Collection[str]]
) -> Overrides:
    """Without the orders that were to hold until they are carried out, and are; the same object where none is.

    moving: the primitives, by their configured ids, of which something is under way or still to be done.
    """
    entries = overrides.entries()
    once = {
        name: entries[name] for name, signature in overrides.signatures.items() if signature.once and name in entries
    }
    if not once:
        return overrides
    cib = assemble()
    unsure = {base_of(entry.id) for state in cib.node_states for entry in state.resources if history.is_unsure(entry)}
    busy = unsure.union(moving())
    there, unsettled = cache(partial(places, cib, now)), cache(partial(_unsettled, cib, now))  # once for all orders
    for name, order in once.items():
        primitives = parts(cib, order.resource if isinstance(order, Override) else name.split("/")[1])
        if busy.intersection(primitives):
            continue
        roles = roles_of(there(), primitives)
        if isinstance(order, Override):
            is_done = _is_on(roles, order.node, order.role) is (order.score > 0) and unsettled().isdisjoint(primitives)
        else:
            is_done = not roles  # a restart: it is stopped, and may run again
        if is_done or not primitives:  # or gone from the cluster file
            overrides = overrides.without(name)
    return overrides
