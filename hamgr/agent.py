"""The public API for authors of resource agents. docs/develop/contributing.md has an example."""

from hamgr.cib.model import Footprint
from hamgr.executor.agent import ActionContext, ActionResult, ActionTimeout, Agent
from hamgr.executor.metadata import Action, Capabilities, Metadata, Parameter
from hamgr.executor.ocf import Ocf
from hamgr.executor.replicas import ReplicaState, ReplicaStatus
from hamgr.executor.sets import PROMOTED, READS, STATE, STOPPED, UNPROMOTED, Peer, SharedRecord, promotion_score
from hamgr.kube.objects import NODE, labels_of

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
    "Parameter",
    "Peer",
    "ReplicaState",
    "ReplicaStatus",
    "SharedRecord",
    "labels_of",
    "promotion_score",
]
