"""The public API for authors of resource agents. docs/reference/agents.md has an example."""

from hamgr.cib.model import Footprint
from hamgr.cib.ocf import Ocf
from hamgr.clusterfile.agents import Capabilities
from hamgr.kube.objects import NODE, labels_of
from hamgr.resources.executor.agent import ActionContext, ActionResult, ActionTimeout, Agent
from hamgr.resources.executor.metadata import Action, Metadata, Parameter
from hamgr.resources.executor.old_primary import OldPrimary
from hamgr.resources.executor.replicas import ReplicaState, ReplicaStatus
from hamgr.resources.executor.sets import (
    PROMOTED,
    READS,
    STATE,
    STOPPED,
    UNPROMOTED,
    Peer,
    SharedRecord,
    promotion_score,
)

__all__ = [
    "NODE",
    "PROMOTED",
    "READS",
    "STATE",
    "STOPPED",
    "UNPROMOTED",
    "Action",
    "ActionContext",
    "ActionResult",
    "ActionTimeout",
    "Agent",
    "Capabilities",
    "Footprint",
    "Metadata",
    "Ocf",
    "OldPrimary",
    "Parameter",
    "Peer",
    "ReplicaState",
    "ReplicaStatus",
    "SharedRecord",
    "labels_of",
    "promotion_score",
]
