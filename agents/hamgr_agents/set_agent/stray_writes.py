"""Handle a replica that clients may have written to, as annotations on its PersistentVolumeClaim say.

Disconnect the clients that a Service has misrouted, and keep those annotations up to date.
"""

from dataclasses import replace

from hamgr.kube.claim_marks import ANNOTATION_EXPOSED, ANNOTATION_STRAY
from hamgr.kube.objects import PVC
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.replicas import ReplicaState
from hamgr_agents.observation import access
from hamgr_agents.replication.group import Group
from hamgr_agents.replication.late_clients import LateClients
from hamgr_agents.replication.tending import TURN_S, State
from hamgr_agents.replication.view import look
from hamgr_agents.set_agent.access import SetAccess, is_ordered_by_operator
from hamgr_agents.sql import writing


class StrayWrites:
    """Steps of a replica's start and monitor."""

    def __init__(self, servers: SetAccess) -> None:
        self._servers = servers
        self._misrouted: dict[str, LateClients] = {}  # by instance, since a Service exposed it

    def unmark_new_copy(self, ctx: ActionContext, group: Group) -> None:
        """Clear the mark of stray writes after an operator's reseed. Raises KubeError.

        This must happen before the replica follows again, which ends the order.
        """
        claim, marks = self._servers.read_marks(ctx, group.me)
        order = ctx.meta.get("order_reseed", "")
        if marks.stray_writes and is_ordered_by_operator(order) and group.seed(group.me) == order:
            _annotate(ctx, claim, ANNOTATION_STRAY, None)

    def end_misrouted_clients(self, ctx: ActionContext, group: Group, state: State) -> State:
        """Disconnect clients that a Service has misrouted, and return the state without reads until they are gone.

        Raises KubeError, and what sessions raise.
        """
        claim, marks = self._servers.read_marks(ctx, group.me)
        if not marks.exposed_by:
            self._misrouted.pop(ctx.instance, None)
            return state
        clients = self._misrouted.setdefault(ctx.instance, LateClients())
        has_written = bool(state.errant) or state.kind is ReplicaState.DIVERGED
        if has_written and not marks.stray_writes:
            _annotate(ctx, claim, ANNOTATION_STRAY, f"Service {marks.exposed_by} has sent clients to it")
        if clients.is_over and (has_written or state.fit):
            _annotate(ctx, claim, ANNOTATION_EXPOSED, None)
            del self._misrouted[ctx.instance]
            return state
        with writing(group.locate(group.me), group.admit, TURN_S) as session:
            if look(session).read_only:  # a promotion may have overtaken this monitor
                clients.sweep(session, ctx.clock())
        reads = f"hamgr disconnects the clients that Service {marks.exposed_by} has sent to it"
        return state if state.broken else replace(state, reads=reads)


def _annotate(ctx: ActionContext, claim: str, key: str, value: str | None) -> None:
    access(ctx).kube.patch_merge(PVC.path(claim, ctx.text("namespace")), {"metadata": {"annotations": {key: value}}})
