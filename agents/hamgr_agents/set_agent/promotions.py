"""Promote an instance, and check beforehand that a failover or a switchover is safe."""

import threading
import time
from dataclasses import replace

lazy import pymysql

from hamgr.cib.instances import number_of
from hamgr.cib.ocf import Ocf
from hamgr.kube.errors import Conflict, Forbidden, NotFound
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import (
    PRIMARY,
    SUCCESSOR,
    UNFENCED,
)
from hamgr_agents.observation import access, waiting
from hamgr_agents.removals import find_cached_removal
from hamgr_agents.replication.group import Away
from hamgr_agents.replication.isolation import isolate_primary
from hamgr_agents.replication.outcomes import (
    CannotInitialize,
    Damaged,
    Refused,
    StillApplying,
)
from hamgr_agents.replication.promotion import promote
from hamgr_agents.replication.record import DISK_ONLY
from hamgr_agents.replication.steps import NotYet
from hamgr_agents.replication.switchover import check_successor, handover_budget_s
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.set_agent.attributes import (
    SCORE_PRIMARY,
    instance_attributes,
)
from hamgr_agents.set_agent.differences import ReplicaDifferences
from hamgr_agents.set_agent.lost_pod import LostPod
from hamgr_agents.set_agent.parameters import promotes_without_disk
from hamgr_agents.set_agent.room import RoomForPrimary
from hamgr_agents.set_agent.scores import REFUSED_S, PromotionScores
from hamgr_agents.sql import said


class Promotions:
    """The actions `promote`, `isolate` and `check-switchover`."""

    def __init__(
        self, servers: SetAccess, scores: PromotionScores, room: RoomForPrimary, differences: ReplicaDifferences
    ) -> None:
        self._servers = servers
        self._scores = scores
        self._room = room
        self._differences = differences
        self._guard = threading.Lock()
        self._applying: dict[str, float] = {}  # replicas that were still applying their relay log, and until when
        self._resumes_until: dict[str, float] = {}  # damaged primaries that have given way

    def promote(self, ctx: ActionContext) -> ActionResult:
        """Promote the instance. Otherwise the result's reason names the better instance, or what is awaited."""
        accepted_by = self._scores.find_who_accepts_loss(ctx)
        with self._guard:
            patient = self._applying.get(ctx.instance, 0.0) > ctx.clock()
        try:
            until = time.monotonic() + ctx.left_s()
            may_give_way = ctx.clock() >= self._resumes_until.get(ctx.instance, 0.0)
            done = promote(
                self._servers.build_group(ctx), until, accepted_by, patient=patient, may_give_way=may_give_way
            )
        except Damaged as error:  # only once: if the replica does not take over, a damaged primary is better than none
            self._resumes_until[ctx.instance] = ctx.clock() + 2 * REFUSED_S
            return self._not_promoted(ctx, error, accepted_by)
        except StillApplying as error:  # the next attempt runs while the old primary's disk is started
            with self._guard:
                self._applying[ctx.instance] = ctx.clock() + REFUSED_S
            return waiting(str(error))
        except Refused as error:
            result = self._not_promoted(ctx, error, accepted_by)
            return replace(result, cannot_initialize=isinstance(error, CannotInitialize))
        except NotYet as error:
            return self._not_promoted(ctx, Refused(f"{ctx.label} is not promoted: {error}"), accepted_by)
        except (pymysql.MySQLError, OSError, Away, ValueError, KeyError, NotFound, Forbidden) as error:
            if why := self._servers.explain_lockout(ctx, error):
                return self._not_promoted(ctx, Refused(f"{ctx.label} is not promoted: {why}"), accepted_by)
            # A refused promotion is retried, and may find a replica that has given way before its monitor does.
            removal = find_cached_removal(ctx)
            return ActionResult(Ocf.ERR_GENERIC, f"{ctx.label} cannot be promoted: {said(error)}", removal=removal)
        return ActionResult(
            Ocf.OK,
            done.reason,
            instance_attributes(ctx, SCORE_PRIMARY, "", "yes"),
            heard=True,
            has_all=done.has_all,
            failover=done.failover,
            suspects=done.suspects,
            replaces_primary=done.replaces_primary,
        )

    def _not_promoted(self, ctx: ActionContext, refused: Refused, accepted_by: str) -> ActionResult:
        if promotes_without_disk(ctx) and refused.better is None:
            self._room.ask_for_own_server(ctx)
        return self._scores.note_refusal(ctx, refused, accepted_by)

    def isolate(self, ctx: ActionContext) -> ActionResult:
        """Return OK once the lost primary is proved unable to acknowledge writes."""
        if not promotes_without_disk(ctx):
            return ActionResult(Ocf.ERR_UNIMPLEMENTED, DISK_ONLY)
        if ctx.text("promote_after") != "replication-proof":
            return ActionResult(Ocf.ERR_UNIMPLEMENTED, "the set has `promote_after: fence`")
        primary = number_of(ctx.meta[PRIMARY]) or 0
        pod = LostPod(access(ctx).kube, list(self._servers.list_pods(ctx, primary))) if UNFENCED in ctx.meta else None
        try:
            return ActionResult(Ocf.OK, isolate_primary(self._servers.build_group(ctx), primary, pod))
        except (NotYet, Away, ValueError, KeyError, NotFound, Forbidden, Conflict) as error:
            return ActionResult(Ocf.ERR_GENERIC, said(error))

    def check_switchover(self, ctx: ActionContext) -> ActionResult:
        """Return OK if nothing would hold up a switchover from this primary to the instance in the meta."""
        budget_s = handover_budget_s(ctx.seconds("switchover_timeout"))
        try:
            group, successor = self._servers.build_group(ctx), number_of(ctx.meta[SUCCESSOR]) or 0
            check_successor(group, successor, budget_s)
            # The rows are compared only here, because clients would wait for that during the demotion.
            self._differences.require_equal_rows(ctx, group, successor)
        except Refused as error:
            return ActionResult(Ocf.ERR_GENERIC, str(error))
        except (pymysql.MySQLError, OSError, Away, ValueError, KeyError, NotFound, Forbidden) as error:
            return ActionResult(Ocf.ERR_GENERIC, f"hamgr cannot query {ctx.label}: {said(error)}")
        return ActionResult(Ocf.OK)
