"""Choose an instance's promotion score, which a refused promotion lowers."""

import threading
import time
from dataclasses import dataclass, replace
from math import inf

from hamgr.cib.instances import RELUCTANT, number_of
from hamgr.cib.ocf import Ocf
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import (
    FIT,
    PROMOTED,
    promotion_score,
)
from hamgr_agents.observation import waiting
from hamgr_agents.replication.outcomes import (
    PrimaryIsBack,
    Refused,
)
from hamgr_agents.replication.record import SetRecord, from_json
from hamgr_agents.replication.tending import State
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.set_agent.attributes import (
    SCORE_BEHIND,
    SCORE_FIRST,
    SCORE_HEIR,
    SCORE_NEVER,
    SCORE_PRIMARY,
)
from hamgr_agents.set_agent.parameters import promotes_without_disk

_GIVES_WAY_S = 3.0  # how long a demoted primary has the first claim to its role
REFUSED_S = 60.0  # how long a refusal in favor of another instance counts, while that one runs


@dataclass(frozen=True, slots=True)
class _Refusal:
    """A refusal to promote an instance, in favor of the instance ``better``. Times are on the context's clock."""

    better: int
    until: float
    by_order: bool = False  # it was refused although an operator had accepted a loss
    has_more: bool = False  # as in `recovery.Refuse`
    promoted_by: float = inf  # the refusal also ends at this time, unless ``better`` is promoted


class PromotionScores:
    """Remembers each promotion that was refused in favor of another instance."""

    def __init__(self, servers: SetAccess) -> None:
        self._servers = servers
        self._guard = threading.Lock()
        self._gave_way: set[str] = set()  # instances that have given way since their set last had a primary
        self._refused: dict[str, _Refusal] = {}
        self._joining: set[str] = set()  # instances that have not followed since their start or the primary's return

    def note_start(self, instance: str) -> None:
        with self._guard:
            self._joining.add(instance)

    def choose_score(self, ctx: ActionContext, record: SetRecord, state: State) -> int | str | None:
        """Return the instance's promotion score for the scheduler. The promotion itself may still be refused."""
        by_order = bool(self.find_who_accepts_loss(ctx))
        if record.primary is None and not by_order:
            return SCORE_FIRST if ctx.number == 0 else None
        if state.fit and has_primary(ctx) and not ctx.meta.get("order_successor"):
            self._note_joined(ctx.instance)
        if self._is_refused(ctx):
            return SCORE_NEVER
        if by_order and ctx.meta["order_successor"] != ctx.instance:  # the order's location is not on its node
            return SCORE_HEIR
        if record.primary == ctx.number:
            return SCORE_PRIMARY
        if state.broken and not by_order:  # SCORE_NEVER would override even an operator's order
            return SCORE_NEVER
        if not state.fit:
            return SCORE_BEHIND
        return RELUCTANT if self._may_lack_writes(ctx, record) else FIT

    def _note_joined(self, instance: str) -> None:
        """Let an instance that has joined be promoted, if it was refused during a start or a failover.

        A refusal during a switchover stays, so that there is a pause before the next attempt.
        """
        with self._guard:
            if instance in self._joining:
                self._joining.remove(instance)
                self._refused.pop(instance, None)

    def _may_lack_writes(self, ctx: ActionContext, record: SetRecord) -> bool:
        """Return whether no instance is promoted, and this one may lack acknowledged writes.

        It may if the last primary's disk is needed, or if it has given way to another instance. That holds even while
        the other one is down, because it may be moving to the only node that can have the role.
        """
        with self._guard:
            if has_primary(ctx):
                self._gave_way.discard(ctx.instance)
                return False
            gave_way = ctx.instance in self._gave_way
        is_handed_over = record.handover is not None and time.time() < record.handover.until
        needs_disk = bool(record.alone or record.why_by_disk(disk_only=not promotes_without_disk(ctx)))
        return gave_way or (needs_disk and not is_handed_over)

    def find_who_accepts_loss(self, ctx: ActionContext) -> str:
        """Return who has accepted the loss that this instance's promotion causes, or "".

        An order names one instance. It passes only to an instance that has all of that one's transactions, and more.
        """
        successor = ctx.meta.get("order_successor", "")
        with self._guard:
            refusal = self._refused.get(successor)
        is_heir = refusal is not None and refusal.by_order and refusal.has_more and refusal.better == ctx.number
        return ctx.meta.get("order_accept_loss", "") if successor == ctx.instance or is_heir else ""

    def _is_refused(self, ctx: ActionContext) -> bool:
        """Return whether another instance should be promoted instead. A refusal ends when that instance is gone."""
        with self._guard:
            refusal = self._refused.get(ctx.instance)
            if refusal is not None and not ctx.meta.get("order_successor"):  # the next order is judged anew
                refusal = self._refused[ctx.instance] = replace(refusal, by_order=False)
        if refusal is None or (self.find_who_accepts_loss(ctx) and not refusal.by_order):
            return False
        is_promoted = any(peer.role == PROMOTED for peer in ctx.peers if peer.number == refusal.better)
        until = refusal.until if is_promoted else min(refusal.until, refusal.promoted_by)
        if until > ctx.clock() and self._servers.is_up(ctx, refusal.better):
            return True
        with self._guard:
            self._refused.pop(ctx.instance, None)
        return False

    def note_refusal(self, ctx: ActionContext, refused: Refused, accepted_by: str) -> ActionResult:
        """Return the result of a refused promotion. It is retried, unless another instance should be promoted."""
        better, promoted_by = refused.better, inf
        if better is None and not accepted_by:  # a constraint may keep the role from that one
            better, promoted_by = self._find_preferred_instance(ctx), ctx.clock() + _GIVES_WAY_S
        if better is None:
            return waiting(str(refused))
        until = ctx.clock() + REFUSED_S
        with self._guard:
            self._refused[ctx.instance] = _Refusal(better, until, bool(accepted_by), refused.has_more, promoted_by)
            if refused.better is not None:
                self._gave_way.add(ctx.instance)
            if isinstance(refused, PrimaryIsBack):
                self._joining.add(ctx.instance)
        scores = promotion_score(ctx.instance, SCORE_NEVER)
        return ActionResult(Ocf.ERR_GENERIC, str(refused), attributes=scores, waiting=True)

    def _find_preferred_instance(self, ctx: ActionContext) -> int | None:
        """Return the instance that could be promoted if the scheduler did not choose this one, or None.

        That is the instance whose loss was accepted, since an order attracts the role to every instance on its node.
        Without an order, it is a running primary that has waited in vain for its successor.
        """
        if successor := ctx.meta.get("order_successor"):
            return number_of(successor)
        try:
            record = from_json(ctx.record.read())
        except ValueError:
            return None
        if record.primary is None or record.primary == ctx.number or record.handover is None:
            return None
        if self._servers.is_up(ctx, record.primary) and time.time() >= record.handover.until:
            return record.primary
        return None


def has_primary(ctx: ActionContext) -> bool:
    return any(peer.role == PROMOTED and not peer.lost for peer in ctx.peers)
