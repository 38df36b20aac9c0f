"""The public API for authors of resource agents. docs/contributing.md has an example."""

from hamgr.cib.model import Footprint
from hamgr.executor.agent import ActionContext, ActionResult, ActionTimeout, Agent
from hamgr.executor.metadata import Action, Capabilities, Metadata, Parameter
from hamgr.executor.ocf import Ocf
from hamgr.executor.replicas import ReplicaState, ReplicaStatus
from hamgr.executor.sets import PROMOTED, READS, STATE, STOPPED, UNPROMOTED, Peer, SharedRecord, promotion_score

__all__ = [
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
    "promotion_score",
]
