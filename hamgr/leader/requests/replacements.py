"""Refuses a request that would stop something which could not start again."""

from collections.abc import Callable
from functools import reduce

from hamgr.api import requests as api
from hamgr.api.exits import Exit
from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.transition import GraphAction
from hamgr.leader.requests.refusal import Refusal
from hamgr.resources.engine import ResourceEngine
from hamgr.resources.planner.eligibility.templates import TemplateFit
from hamgr.resources.planner.placement.assembly import Assembler
from hamgr.resources.planner.preview import parts
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.resources.planner.stages import plan

_REREAD_S = 1.5  # for a template that was corrected just before the request


class ChecksPending(Exception):
    """Nothing was changed yet. The request must be carried out again in a later round."""


class Replacements:
    """Used by the control thread alone."""

    def __init__(self, resources: ResourceEngine, clock: Callable[[], float]) -> None:
        self._observe = resources.observe
        self._checks = resources.start_checks
        self._disks = resources.disks
        self._clock = clock
        self._pending: dict[object, tuple[float, tuple[GraphAction, ...]]] = {}  # by request: since when, for what

    def require_startable(self, request: object) -> tuple[GraphAction, ...]:
        """Return the starts that the request forces without a check. Raises Refusal, ChecksPending."""
        if isinstance(request, api.Reseed):
            self._refuse_deleted_disk("reseed", request.instance)
        if isinstance(request, api.Restart) and not request.anyway:
            self._refuse_deleted_disk("restart", request.resource)
        if not isinstance(request, api.Move | api.Ban | api.Standby | api.Restart):
            return ()
        if request.anyway:
            return self._list_starts(request)
        if obstacles := self.find_obstacles(request):
            text = f"{'; '.join(obstacles)}. Nothing was changed: fix that first, or force the stop with `--anyway`"
            raise Refusal(text, Exit.UNAVAILABLE)
        return ()

    def _refuse_deleted_disk(self, verb: str, resource: str) -> None:
        """Raises Refusal if it runs on a claim or volume that is being deleted, also where only its pod restarts."""
        snapshot = self._observe()
        own = {resource, *parts(snapshot.configured.cib, resource)}
        instances = {name for name in snapshot.configured.primitives if name in own or base_of(name) in own}
        for state in snapshot.records.member_states:
            if why := self._disks.doomed(state.name, instances):
                raise Refusal(f"cannot {verb} {snapshot.names.of(resource)}: {why}", Exit.UNAVAILABLE)

    def find_obstacles(self, request: object) -> tuple[str, ...]:
        """Raises ChecksPending."""
        earlier = self._pending.pop(request, None)
        since, starts = earlier or (self._clock(), self._list_starts(request))
        if earlier is None:
            self._disks.refresh_templates({start.resource for start in starts})
        if obstacles := self._checks.check(starts, since):
            return tuple(obstacles.values())
        if obstacles is not None:
            misfits = self._find_misfits(request, starts)
            if not misfits or self._clock() - since >= _REREAD_S:
                return misfits
        self._pending[request] = since, starts
        raise ChecksPending

    def _find_misfits(self, request: object, starts: tuple[GraphAction, ...]) -> tuple[str, ...]:
        """Check the nodes of the new templates. The plan cannot: until the stop it goes by those that served."""
        started, (after, _) = {(start.resource, start.node) for start in starts}, self._assume(request)
        fit = TemplateFit(Assembler(after.leader).build_situation(after))
        if isinstance(request, api.Move):
            for name, choice in fit.choices.items():
                if (name, request.node) in started and (why := choice.current.get(request.node)):
                    return (f"the new template of {after.names.of(name)} does not fit {request.node} ({why})",)
        misfits = ((name, why) for name, why in fit.find_misfits().items() if name in dict(started))
        return tuple(
            f"the new template of {after.names.of(name)} fits no available node ({why})" for name, why in misfits
        )

    def _list_starts(self, request: object) -> tuple[GraphAction, ...]:
        """Return the starts that the request causes, and those already planned for what it names."""
        if isinstance(request, api.Standby) and not request.on:
            return ()
        (after, named), blocked = self._assume(request), self._checks.obstacles
        planned = plan(after)
        starts = [s for s in planned.checks if s.resource not in blocked or base_of(s.resource) in named]
        if isinstance(request, api.Restart) and request.anyway:  # also the instances whose turn comes later
            starts += (start for start in planned.later_starts if base_of(start.resource) in named)
        return tuple(starts)

    def _assume(self, request: object) -> tuple[Snapshot, tuple[str, ...]]:
        """Return the planner's input with the request in force, and the resources that the request names."""
        before = self._observe()
        overrides, cib, states = before.records.overrides, before.configured.cib, before.records.member_states
        match request:
            case api.Move() | api.Ban():
                change = overrides.prefer if isinstance(request, api.Move) else overrides.ban
                after = before.with_overrides(change(request.resource, request.node, request.role))
                named = parts(cib, request.resource)
            case api.Standby(on=True):
                after = before.with_overrides(overrides.node_attribute(request.node, "standby", "on"))
                named = tuple(
                    base_of(e.id) for e in before.records.state(request.node).resources if history.is_active(e)
                )
            case api.Restart():
                named = parts(cib, request.resource)
                instances = [name for name in before.configured.primitives if base_of(name) in named]
                after = before.with_states(reduce(history.outdated, instances, state) for state in states)
            case _:
                return before, ()
        return after, named
