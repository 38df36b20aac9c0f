"""The planner's output."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from hamgr.api.part_names import NO_NAMES, Names
from hamgr.cib.model import Cib
from hamgr.cib.transition import GraphAction, SummaryLine, Transition
from hamgr.cluster.records import Records
from hamgr.resources.planner.actions import ASIDES


@dataclass(frozen=True, slots=True)
class Wait:
    """Why an action does not run now: a code for programs, a sentence for people."""

    code: str
    resource: str
    task: str
    node: str
    reason: str

    def __str__(self) -> str:
        return self.describe(NO_NAMES)

    def describe(self, names: Names) -> str:
        place = f" on {self.node}" if self.node else ""
        return f"{self.task} of {names.of(self.resource)}{place} waits: {self.reason}"


@dataclass(slots=True)
class Plan:
    """Each stage fills in its part. The controller persists `records`, then dispatches `runnable`."""

    records: Records
    cib: Cib = field(default_factory=Cib)  # the scheduler's final input, with the directives
    transition: Transition = field(default_factory=Transition)  # all actions, including those that wait
    runnable: Transition = field(default_factory=Transition)

    # Placement
    wanted_waits: frozenset[str] | None = None  # the starts that still wait for an object; None: as before
    probed_pods: Mapping[str, str] = field(default_factory=dict)  # resource: node where its parked pod gets a probe
    assumed_running: tuple[tuple[str, str], ...] = ()  # (instance, node) that `records` now count as running

    # Replication
    postponed: tuple[Wait, ...] = ()  # restarts and role changes that directives keep out of `transition`
    later_restarts: tuple[SummaryLine, ...] = ()  # the rest of a rolling restart
    later_starts: tuple[GraphAction, ...] = ()  # the starts of `later_restarts` that need a check
    starts_after_switchover: tuple[GraphAction, ...] = ()  # those of a primary that hands over only to restart
    wanted_demotions: frozenset[str] = frozenset()  # primitives that the constraints alone would demote
    poll: bool = False  # plan again after a pause, since no event may announce that a replica is ready

    # Admission and invariants
    waiting: dict[int, Wait] = field(default_factory=dict)  # by action id: `transition` minus `runnable`
    checks: tuple[GraphAction, ...] = ()  # the actions that their agents must check before a voluntary stop
    cancelled: tuple[GraphAction, ...] = ()  # running starts that a planned stop ends
    violations: tuple[Wait, ...] = ()
    awaits_probes: bool = False
    replan: str = ""  # why another plan is needed after this one

    def adopt(self, cib: Cib, transition: Transition) -> None:
        """Take over a trial: the scheduler's input, and its answer."""
        self.cib = cib
        self.transition = transition

    def list_waits(self) -> list[Wait]:
        """Return the waits that an operator cares about: no monitors, notifications or pseudo actions."""
        waits = list(self.postponed)
        for action in self.transition.actions:
            if action.id in self.waiting and action.kind == "rsc" and action.task not in ASIDES:
                waits.append(self.waiting[action.id])
        return waits
