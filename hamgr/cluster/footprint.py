"""The pods and claims that an instance holds."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from hamgr.cib import history
from hamgr.cib.model import Agent, NodeState
from hamgr.cluster.templates import volumes_in
from hamgr.clusterfile.agents import Agents, capabilities_of, name_of

MAKE_PODS = frozenset({"template", "template_from", "image"})
"""Parameters of which an instance has one that makes a pod."""

Disks = frozenset[tuple[str, str]]
"""(namespace, claim)"""


def disks_of(params: Mapping[str, str]) -> Disks:
    """The claims that an instance with these parameters uses, as far as they say so."""
    names = {params["claim"]} if params.get("claim") else set()
    names |= set(_claims_in(params.get("template", "")))
    return frozenset((params.get("namespace") or "default", name) for name in names)


def uses_of(params: Mapping[str, str]) -> Disks:
    """What two instances cannot both have: claims, and the workload whose template (and so whose claims) is used."""
    workload = params.get("template_from")
    return disks_of(params) | ({(params.get("namespace") or "default", workload)} if workload else frozenset())


def holds_disk(agents: Agents, agent: Agent, params: Mapping[str, str]) -> bool:
    """Whether an active instance keeps the disk of its claim on its node. Of an agent that is not installed any more
    this is taken to be so when the instance names a claim and makes no pod of its own."""
    if name_of(agent) in agents:
        return capabilities_of(agents, agent).holds_disk
    return bool(params.get("claim")) and not params.keys() & MAKE_PODS


def holder(state: NodeState, resource: str, params: Mapping[str, str], agents: Agents) -> str:
    """The other resource that has one of these disks on a node, by what is on record there; empty: none has.

    What a probe finds of a disk is that it is attached there; whose it is, the attachment does not say.
    """
    disks = disks_of(params)
    for entry in state.resources:
        another = entry.id != resource and history.is_active(entry)
        started = entry.started if another else None
        if started is None or not disks & disks_of(started.params):
            continue
        if holds_disk(agents, started.agent, started.params):
            return entry.id
    return ""


def _claims_in(template: str) -> Iterator[str]:
    found = (volume.get("persistentVolumeClaim") for volume in volumes_in(template))
    return (str(claim["claimName"]) for claim in found if isinstance(claim, dict) and claim.get("claimName"))
