"""Drawing a lost instance to the standby that waits for it, where that is the sooner way back; see `standby`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial, reduce
from typing import Protocol

import structlog

from hamgr.cib import history
from hamgr.cib.instances import number_of
from hamgr.cib.model import Cib, NodeState
from hamgr.controller.apart import Answers, NotYet
from hamgr.controller.nodes.membership import UP
from hamgr.controller.placement import preference_rule
from hamgr.controller.state.cluster import Cluster
from hamgr.controller.state.cluster_state import ClusterState
from hamgr.scheduler.transition import Transition

_Staying = Callable[[Cib, Mapping[str, str]], set[str]]

log = structlog.get_logger(__name__)


class Standbys(Protocol):
    """Where a resource's standbys are, as `Parking` tells it; empty: nowhere."""

    def standby_of(self, resource: str) -> str:
        """One that is warm."""

    def running_standby_of(self, resource: str) -> str:
        """One that has the disk already."""

    def could_warm(self, resource: str, node: str) -> bool:
        """Whether it serves, none is warm on that node, and one could be."""


class StandbyPreference:
    """Sets standbys' marks and takes them away. Used by the control thread alone."""

    def __init__(self, cluster: Cluster, cluster_state: ClusterState, answers: Answers, standbys: Standbys) -> None:
        self._cluster = cluster
        self._cluster_state = cluster_state
        self._answers = answers
        self._standbys = standbys
        self._failed: list[tuple[str, str]] = []  # resource and node
        self._blameless: set[tuple[str, str]] = set()  # those of them whose disk or kubelet is at fault
        self._drawn: dict[str, str] = {}  # resource: standby's node, for the decision that is being made
        self._probed: dict[str, str] = {}  # resource: where its running standby was looked for since it last started

    def note_failure(self, resource: str, node: str, *, not_its_own: bool) -> None:
        """An instance has failed; see `draw_the_failed`. not_its_own: as in `ActionResult`."""
        self._failed.append((resource, node))
        if not_its_own:
            self._blameless.add((resource, node))

    def draw_the_failed(self) -> None:
        """Where a standby waits with everything but the disk, an instance that has failed is back sooner than in place,
        where it would cost the standby besides. Unless it would be moved back from there, which costs a second outage.

        For all of them at once: when a node is drained, there are as many as it has pods. Raises NotYet."""
        left = [(resource, node) for resource, node in self._failed if not self._follow_disk(resource)]
        going = [(self._with_standby(resource), node) for resource, node in left if self._may_go(resource, node)]
        self._drawn |= self._draw(going, self._staying_apart)

    def _with_standby(self, resource: str) -> str:
        """Of the members of its group that are restarted with a resource, the first that has a standby: the database
        on a disk that has failed. Else the resource itself."""
        configured = self._cluster.configured
        restarted = configured.companions(resource)[configured.place_of(resource) :]
        return next(filter(self._standby_of, restarted), resource)

    def _follow_disk(self, resource: str) -> bool:
        """Draw a resource's group to the standby that runs already, whatever it prefers. False: there is none."""
        for member in self._cluster.configured.companions(resource):
            if node := self._running_unprobed(member):
                self._cluster_state.update(node, partial(preference_rule.mark, resource=member))
                self._drawn[member] = node
                return True
        return False

    def probe_running_standbys(self, transition: Transition) -> bool:
        """Have a group probed where its standby runs already, if it is to start elsewhere: that start would fail, and
        bar a healthy node. What is on record stays, or is stopped first. Whether that changes the transition."""
        starts = (action for action in transition.actions if action.task == "start")
        found = {a.resource: node for a in starts if (node := self._running_unprobed(a.resource)) not in ("", a.node)}
        for resource, node in found.items():
            state = preference_rule.unmark(self._cluster_state.state(node), resource)
            down = [each for name in self._cluster.companions(resource) for each in history.not_running(state, name)]
            self._cluster_state.set_state(reduce(history.forget_resource, down, state))
        self._probed |= found
        return bool(found)

    def _running_unprobed(self, resource: str) -> str:
        """Each is probed once: a watch that is late must not hold up the start."""
        node = self._standbys.running_standby_of(resource)
        return node if node != self._probed.get(resource) and self._cluster_state.membership(node) in UP else ""

    def take_back(self) -> None:
        """The decision is put off: by then a lost node may be back, and what serves there must not be drawn away."""
        while self._drawn:
            resource, node = self._drawn.popitem()
            self._cluster_state.update(node, partial(preference_rule.unmark, resource=resource))

    def settle(self) -> None:
        """The decision is made: its marks stay."""
        self._failed.clear()
        self._blameless.clear()
        self._drawn.clear()

    def prefer_standby(self, resource: str, node: str) -> None:
        """The same for an instance that is about to be fenced, here and now: the fence goes by where it will start."""
        if self._may_go(resource, node):
            staying = partial(preference_rule.staying, now=self._cluster.time())
            self._draw([(self._with_standby(resource), node)], staying)

    def _standby_of(self, resource: str) -> str:
        return self._running_unprobed(resource) or self._standbys.standby_of(resource)

    def _may_go(self, resource: str, node: str) -> bool:
        """Not one that has broken down by itself both here and at its standby: what is wrong with the application must
        not have it tour all nodes. A pod that was deleted or evicted, or a bad disk, says nothing against it."""
        standby = self._standby_of(self._with_standby(resource))
        states = (self._cluster_state.state(each) for each in (node, standby))
        is_blameless = (resource, node) in self._blameless
        return bool(standby) and (is_blameless or not all(_broke_down(state, resource) for state in states))

    def prefer_standbys(self, transition: Transition) -> bool:
        """Have what is lost with a node taken over where a standby waits, as `draw_the_failed`. Whether that changes
        the transition. Raises NotYet.

        As a rule the scheduler starts it there anyway: a standby is parked where it would. But a node that has come
        back since then, with nothing on it yet, may be the better one before anything could get warm there."""
        fenced = {action.node for action in transition.actions if action.task == "stonith"}
        starts = [(action.resource, action.node) for action in transition.actions if action.task == "start"]
        stops = {(action.resource, action.node) for action in transition.actions if action.task == "stop"}
        starts = [start for start in starts if start not in stops]  # what is only restarted for another one is not lost
        if fenced and self._drawn and any(self._standby_of(name) not in ("", node) for name, node in starts):
            # Those that were drawn have pushed others off: all are now, or that would go on one by one.
            starts = [(name, "" if number_of(name) is None else node) for name, node in starts]
        drawn = self._draw(starts, self._staying_apart, fenced) if fenced else {}
        self._drawn |= drawn
        return bool(drawn)

    def _staying_apart(self, cib: Cib, drawn: Mapping[str, str]) -> set[str]:
        return self._answers.of(preference_rule.staying, cib, drawn)

    def _draw(
        self, resources: Iterable[tuple[str, str]], staying: _Staying, down: Collection[str] = ()
    ) -> dict[str, str]:
        """Those that are drawn, with their standbys' nodes.

        resources: each with the node where it would start otherwise. down: where nothing can start."""
        before: dict[str, NodeState] = {}
        drawn: dict[str, str] = {}
        for resource, node in resources:
            waiting = self._standby_of(resource)
            if not waiting or waiting == node or waiting in down:
                continue
            state = self._cluster_state.state(waiting)
            if preference_rule.is_marked(state, resource):
                continue
            before.setdefault(waiting, state)
            drawn[resource] = waiting
            self._cluster_state.set_state(preference_rule.mark(state, resource))
        if not drawn:
            return {}
        stay: set[str] = set()
        try:
            stay = staying(self._cluster.cib(), drawn)
        except NotYet:
            raise
        except Exception:  # a scheduler that fails must not end the round; without the standby it takes longer, no more
            log.exception("scheduler_failed")
        finally:
            for node, state in before.items():
                marked = [resource for resource in sorted(stay) if drawn[resource] == node]
                self._cluster_state.set_state(reduce(preference_rule.mark, marked, state))
        return {resource: drawn[resource] for resource in stay}

    def forget_standbys(self, resource: str = "") -> None:
        """The standby that drew a resource (or any has, without one) must not draw it a second time, later on."""
        self._probed = {name: node for name, node in self._probed.items() if resource not in ("", name)}
        for node in self._cluster_state.memberships:
            if preference_rule.is_marked(self._cluster_state.state(node), resource):
                self._cluster_state.update(node, partial(preference_rule.unmark, resource=resource))


def _broke_down(state: NodeState, resource: str) -> bool:
    """Whether a resource has a fail count on the node, and its last failure was more than that it was found gone."""
    return bool(history.fail_counts(state).get(resource)) and not history.was_found_gone(state, resource)
