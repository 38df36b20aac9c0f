"""The node attributes by which an instance reports its state and promotion score."""

from collections.abc import Mapping

from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.replicas import ReplicaState, ReplicaStatus
from hamgr.resources.executor.sets import READS, UNTENDED, WRITES, promotion_score
from hamgr_agents.replication.record import from_json

SCORE_HEIR, SCORE_PRIMARY, SCORE_FIRST, SCORE_BEHIND, SCORE_NEVER = 2000, 1000, 10, 1, "-INFINITY"


def role_of(ctx: ActionContext) -> str:
    return next((peer.role for peer in ctx.peers if peer.instance == ctx.instance and peer.node == ctx.node), "")


def unpromotable(ctx: ActionContext) -> Mapping[str, str | None]:
    """Return the score for a replica that does not report its position, as when its disk hangs or is full.

    Its promotion would fail, and any other promotion would have to wait for its stop.
    """
    return promotion_score(ctx.instance, SCORE_NEVER)


def state_attribute(
    ctx: ActionContext, message: str, kind: ReplicaState = ReplicaState.UNKNOWN
) -> dict[str, str | None]:
    return ReplicaStatus(kind if message else ReplicaState.SYNCED, message).to_attributes(ctx.instance)


def write_attributes(ctx: ActionContext, why: str, untended: str = "") -> dict[str, str | None]:
    return {f"{WRITES}{ctx.instance}": why or None, f"{UNTENDED}{ctx.instance}": untended or None}


def instance_attributes(
    ctx: ActionContext, score: int | str | None, message: str, reads: str, kind: ReplicaState = ReplicaState.UNKNOWN
) -> Mapping[str, str | None]:
    return {
        **promotion_score(ctx.instance, score),
        **state_attribute(ctx, message, kind),
        **({f"{READS}{ctx.instance}": reads} if reads else {}),
    }


def is_primary_on_record(ctx: ActionContext) -> bool:
    try:
        return from_json(ctx.record.read()).primary == (ctx.number or 0)
    except ValueError:  # nobody is promoted then
        return False
