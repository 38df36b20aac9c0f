"""Converts a Pacemaker configuration to the sections of a cluster file: the reverse of `hamgr.clusterfile.build.build`.

Where Pacemaker has other defaults than a cluster file, they are written out, so that the import keeps its meaning.
A setting that hamgr lacks is left out, and a resource whose agent hamgr lacks is kept. Both get a note.
"""

import re
from dataclasses import replace

from hamgr.cib import booleans, model, scores
from hamgr.cib.versions import Behavior
from hamgr.clusterfile.agents import Agents
from hamgr.clusterfile.options import CLONE_META, CLUSTER_OPTIONS, OPERATION_META
from hamgr.clusterfile.values import DNS_NAME
from hamgr.resources.importer.alerts import imported_alert
from hamgr.resources.importer.constraints import imported_constraint, named_resources
from hamgr.resources.importer.fencing import imported_fencing
from hamgr.resources.importer.ledger import UNSET, Ledger, Raw, add, plain_sets
from hamgr.resources.importer.resources import imported_resource
from hamgr.resources.importer.spelling import PACEMAKER_META

_PACEMAKER_OPTIONS = {"cluster-recheck-interval": "15min"}
_FLAGS = ("standby", "maintenance")


class Translation:
    """The import of one configuration: `section` for the cluster file, `notes` for a person."""

    def __init__(self, cib: model.Cib, cluster: str, agents: Agents) -> None:
        """agents: those that are installed, which take the place of others."""
        cib = _add_pacemaker_defaults(cib)
        ledger = Ledger(agents, cib.descriptions)
        self.section: Raw = {"cluster": cluster}
        add(self.section, "options", ledger.known(cib.options, CLUSTER_OPTIONS, "cluster option", ""))
        self.section["nodes"] = [raw for node in cib.nodes if (raw := _node(ledger, node))]
        defaults = {
            "resources": ledger.known(cib.rsc_defaults, CLONE_META, "meta-attribute", "resource defaults"),
            "operations": ledger.known(cib.op_defaults, OPERATION_META, "property", "operation defaults"),
        }
        resources = [raw for resource in cib.resources if (raw := imported_resource(ledger, resource))]
        add(self.section, "fencing", imported_fencing(ledger, cib))
        add(self.section, "defaults", {name: sets for name, sets in defaults.items() if sets})
        add(self.section, "resources", resources)
        add(self.section, "tags", _tags(ledger, cib))
        add(
            self.section,
            "constraints",
            [raw for entry in cib.constraints if (raw := imported_constraint(ledger, entry))],
        )
        add(self.section, "alerts", [raw for alert in cib.alerts if (raw := imported_alert(ledger, alert))])
        lost = [f"description of {name}: not imported; it was {text!r}" for name, text in ledger.descriptions.items()]
        self.notes = [*cib.warnings, *ledger.notes, *lost]


def _node(ledger: Ledger, node: model.Node) -> Raw:
    if node.type != "member":
        ledger.notes.append(f"node {node.name}: not imported; hamgr has no nodes of type {node.type}")
        return {}
    name = node.name
    if not DNS_NAME.match(name):
        name = re.sub(r"[^-.a-z0-9]+", "-", name.lower()).strip("-.") or "node"
        ledger.notes.append(f"node {node.name}: imported as {name}; nodes are called as in Kubernetes")
    ledger.nodes[node.name] = name
    raw: Raw = {"name": name, **ledger.take_description(node.id)}
    if node.score:
        ledger.notes.append(f"node {node.name}: score: not imported; use location constraints")
    for flag in _FLAGS:
        for one in node.attributes:
            for key, value in one.pairs:
                if key == flag:
                    raw[flag] = booleans.text(booleans.is_true(value))
    attributes = plain_sets(node.attributes, lambda key, value: None if key in _FLAGS else value)
    utilization = plain_sets(node.utilization)
    return {
        **raw,
        **({"attributes": attributes} if attributes else {}),
        **({"utilization": utilization} if utilization else {}),
    }


def _tags(ledger: Ledger, cib: model.Cib) -> Raw:
    """Return the tags, with one for each template that a constraint names."""
    named = {name for entry in cib.constraints for name in named_resources(entry)}
    templates = {name: members for name, members in cib.templates.items() if name in named}
    found = ledger.tags
    for name, members in {**cib.tags, **templates}.items():
        there = [member for member in members if member in ledger.resources]
        if there:
            found[name] = there
        else:
            ledger.notes.append(f"tag {name}: not imported; it names no resource")
    ledger.resources.update(found)
    return found


def _add_pacemaker_defaults(cib: model.Cib) -> model.Cib:
    """Return the CIB with the defaults of its Pacemaker version set explicitly."""
    return replace(
        cib,
        options=_with_fallbacks(cib.options, _PACEMAKER_OPTIONS | Behavior(cib.decide_as).option_defaults),
        rsc_defaults=_with_fallbacks(cib.rsc_defaults, PACEMAKER_META),
        resources=tuple(_complete_clone(cib, rsc) if isinstance(rsc, model.Clone) else rsc for rsc in cib.resources),
    )


def _complete_clone(cib: model.Cib, clone: model.Clone) -> model.Clone:
    given = dict(pair for one in (*cib.rsc_defaults, *clone.meta) for pair in one.pairs if pair[1] != UNSET)
    implied = {"resource-stickiness": "1"}
    if Behavior(cib.decide_as).node_max_implies_unique and scores.parse(given.get("clone-node-max")) > 1:
        implied["globally-unique"] = "true"
    return replace(clone, meta=_with_fallbacks(clone.meta, {k: v for k, v in implied.items() if k not in given}))


def _with_fallbacks(sets: tuple[model.NvSet, ...], values: dict[str, str]) -> tuple[model.NvSet, ...]:
    """Return the sets plus values that apply only where none of the sets gives one."""
    always = {name for one in sets if one.rule is None for name, value in one.pairs if value != UNSET}
    missing = tuple(pair for pair in values.items() if pair[0] not in always)
    if len(sets) == 1 and sets[0].rule is None:
        return (replace(sets[0], pairs=sets[0].pairs + missing),)
    # Of sets with equal scores, the first has the lowest precedence.
    return model.NvSet(missing, score=min((one.score for one in sets), default=0)), *sets
