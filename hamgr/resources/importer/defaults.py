"""Writes out the defaults in which Pacemaker differs from a cluster file, so that an import keeps its meaning."""

from __future__ import annotations

from dataclasses import replace

from hamgr.cib import model, scores
from hamgr.cib.versions import Behavior

_OPTIONS = {"cluster-recheck-interval": "15min"}
_RESOURCES = {"resource-stickiness": "0", "migration-threshold": "INFINITY", "failure-timeout": "0"}


def add_pacemaker_defaults(cib: model.Cib) -> model.Cib:
    """Return the CIB with the defaults of its Pacemaker version set explicitly."""
    return replace(
        cib,
        options=_with_fallbacks(cib.options, _OPTIONS | Behavior(cib.decide_as).option_defaults),
        rsc_defaults=_with_fallbacks(cib.rsc_defaults, _RESOURCES),
        resources=tuple(_complete_clone(cib, rsc) if isinstance(rsc, model.Clone) else rsc for rsc in cib.resources),
    )


def _complete_clone(cib: model.Cib, clone: model.Clone) -> model.Clone:
    given = dict(pair for one in (*cib.rsc_defaults, *clone.meta) for pair in one.pairs)
    implied = {"resource-stickiness": "1"}
    if Behavior(cib.decide_as).node_max_implies_unique and scores.parse(given.get("clone-node-max")) > 1:
        implied["globally-unique"] = "true"
    return replace(clone, meta=_with_fallbacks(clone.meta, {k: v for k, v in implied.items() if k not in given}))


def _with_fallbacks(sets: tuple[model.NvSet, ...], values: dict[str, str]) -> tuple[model.NvSet, ...]:
    """Return the sets plus values that apply only where none of the sets gives one."""
    always = {name for one in sets if one.rule is None for name, _ in one.pairs}
    missing = tuple(pair for pair in values.items() if pair[0] not in always)
    if len(sets) == 1 and sets[0].rule is None:
        return (replace(sets[0], pairs=sets[0].pairs + missing),)
    # Of sets with equal scores, the first has the lowest precedence.
    return model.NvSet(missing, score=min((one.score for one in sets), default=0)), *sets
