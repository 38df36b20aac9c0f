"""Look first, then decide: of a transition that probes, what waits for the answers is decided anew once they are there.

Pacemaker plans a start behind each probe and drops the plan when the probe finds the resource running, as after every
`cleanup`. Here a planned start has effects before it begins (a standby on another node gives way, people read of a
restart), so that such a plan is not made. Pure: transition in, transition out.
"""

from __future__ import annotations

from dataclasses import replace

from hamgr.controller.transition.graph import with_what_waits
from hamgr.scheduler.transition import GraphAction, Transition


def probes_first(transition: Transition) -> Transition:
    """The transition without what has to wait for its probes; the same object where nothing real does.

    A transition in which a fence waits for a probe is left as it is: no fence is put off.
    """
    probes = {action.id for action in transition.actions if is_probe(action)}
    behind = with_what_waits(transition.edges, probes) - probes
    put_off = [action for action in transition.actions if action.id in behind]
    real = [action for action in put_off if action.kind != "pseudo"]
    if not real or any(action.task == "stonith" for action in real):
        return transition
    actions = tuple(action for action in transition.actions if action.id not in behind)
    begun = {action.resource for action in actions if action.kind == "rsc" and not is_probe(action)}
    waiting = {action.resource for action in real} - begun
    return replace(
        transition,
        actions=actions,
        edges=tuple(edge for edge in transition.edges if edge[1] not in behind),
        summary=tuple(line for line in transition.summary if line.task or line.resource not in waiting),
    )


def is_probe(action: GraphAction) -> bool:
    """Whether it looks once whether a resource runs."""
    return action.kind == "rsc" and action.task == "monitor" and not action.interval_ms
