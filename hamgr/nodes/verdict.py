"""Decides which nodes are alive, from what the store and Kubernetes say about each. Pure.

A hamgrd proves its node's life by its member lease. Where none runs, or it was stopped cleanly, the node's own Lease
and its Ready condition stand in, more slowly.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from math import inf

from hamgr.cluster.membership import UP, MembershipState


@dataclass(frozen=True, slots=True)
class NodeView:
    """What is seen of one node now.

    member: its member key exists and does not say that the daemon is leaving.
    silent: the members do not hear it any more, and nothing there answers (`hamgr.nodes.heartbeat.verdict`).
    promised: this boot of it stops its own instances when its hamgrd is gone.
    unasked: its kubelet is being asked whether it lives, and may still answer.
    left: its hamgrd said goodbye since it was last a member (a clean stop).
    cleared: the fencer has seen a fenced node come back clean: restarted, or rid of the fenced pods and volumes.
    ready: Kubernetes' Ready condition; None when there is no such Node object.
    deleted: there is no such object, though we see the Nodes.
    unknown: that condition is `Unknown`: the node controller's word, not the kubelet's.
    excused: it is `False` since a moment ago, for a reason that passes by itself; or `Unknown`, and no member's kubelet
        gets through to the API server.
    lease_age_s: seconds since the node's Lease was last *seen to change*, by our monotonic clock; None without one.
    answers: the kubelet's own port has answered us just now. silent_s: for how long each dial of that port has met
        silence; None when it has not, or was not dialed, which is done only once the Lease is late.
    is_port_closed: that port did not answer while the node was well either, or is silent while the machine answers on
        another. Then only the Lease can tell.
    refuses: that port used to answer and now refuses connections: the machine runs, and its kubelet is stopped.
    heard: something that runs on the node has itself answered a monitor that was begun after the Lease had become late.
    renewed: the Lease of a node that is down was renewed since then, and nobody is fencing it.
    """

    member: bool = False
    silent: bool = False
    promised: bool = False
    unasked: bool = False
    left: bool = False
    cleared: bool = False
    ready: bool | None = None
    deleted: bool = False
    unknown: bool = False
    excused: bool = False
    lease_age_s: float | None = None
    answers: bool = False
    silent_s: float | None = None
    is_port_closed: bool = False
    heard: bool = False
    renewed: bool = False
    executor: bool | None = None  # on a node without a kubelet: whether its executor holds its lease; None: it has none
    emptied: bool = False  # that executor has ended, and neither it nor the records know of anything running there
    refuses: bool = False


@dataclass(frozen=True, slots=True)
class Limits:
    """When silence becomes a verdict.

    lease_age_s: a node without hamgrd is lost when its Lease has not moved for so long (kubelets renew each 10 s),
        unless its kubelet, its machine or an instance there answers: then Kubernetes' own verdict is waited for (the
        Ready condition, after 50 s).
    silent_age_s, silence_s: and when it has not moved for so long and the kubelet's port has been silent for so long.
    settled: whether our view of etcd has been whole for long enough that a missing member key means a silent member.
    seen_for_s: for how long we have seen Leases without a break; what was renewed in one is not known.
    """

    lease_age_s: float = 25.0
    silent_age_s: float = 12.0
    silence_s: float = 3.0
    settled: bool = True
    seen_for_s: float = inf


def judge(before: MembershipState, view: NodeView, limits: Limits) -> MembershipState:
    """Give a node's standing from its last one and what is seen of it now."""
    if view.member and not view.silent and (before is not MembershipState.FENCED or view.cleared):
        return MembershipState.MEMBER
    if view.emptied and before in UP:
        return MembershipState.OFFLINE
    if view.executor is not None and before in UP:
        return _judge_by_executor(before, view, limits)
    alive = _alive(view, limits)
    match before:
        case MembershipState.MEMBER:
            if view.left:
                return MembershipState.LOST if _silent(view, limits) else MembershipState.KUBELET
            if view.silent:
                return MembershipState.LOST
            if not limits.settled or view.unasked:
                return MembershipState.MEMBER
            # Its hamgrd alone is gone. Whoever has promised to stop its instances then does so by now.
            may_live = view.answers or (view.is_port_closed and not view.deleted)
            only_hamgrd = may_live and not _silent(view, limits) and not view.promised
            return MembershipState.KUBELET if only_hamgrd else MembershipState.LOST
        case MembershipState.KUBELET:
            is_lost = not alive and _silent(view, limits) and not _only_our_view(view)
            return MembershipState.LOST if is_lost else MembershipState.KUBELET
        case MembershipState.UNSEEN | MembershipState.OFFLINE:
            return MembershipState.KUBELET if alive else before
        case MembershipState.FENCED:
            # A sign of life is not enough: it may be the partitioned host coming back with its old pods and mounts.
            return MembershipState.KUBELET if alive and view.cleared else MembershipState.FENCED
        case MembershipState.LOST:
            return MembershipState.KUBELET if alive and view.renewed else MembershipState.LOST


def _judge_by_executor(before: MembershipState, view: NodeView, limits: Limits) -> MembershipState:
    """While hamgrd restarts, the executor takes the kubelet's place as the node's sign of life."""
    if view.silent:
        return MembershipState.LOST
    if view.executor and (view.left or not view.promised):
        return MembershipState.KUBELET
    return MembershipState.LOST if limits.settled else before


def _alive(view: NodeView, limits: Limits) -> bool:
    """Whether a node lives, by its kubelet's Lease and, when that is late, by what answers there."""
    if view.deleted:  # its Lease goes with the Node object
        return view.answers
    if not view.ready or view.lease_age_s is None:
        return False
    if view.heard:
        return True
    if view.silent_s is not None and view.silent_s >= limits.silence_s:
        return view.lease_age_s < limits.silent_age_s
    return view.lease_age_s < limits.lease_age_s or view.answers or view.refuses


def _silent(view: NodeView, limits: Limits) -> bool:
    """Whether a node's kubelet does not work, as far as we could have seen otherwise.

    After an outage of the API server the Leases of all nodes are old, and none of them had a chance to renew it. Nor
    had they to contradict a node controller that has given them up for that.
    """
    if view.deleted and view.unasked:
        return False
    age_s = None if view.lease_age_s is None else min(view.lease_age_s, limits.seen_for_s)
    too_soon = view.unknown and age_s is not None and age_s < limits.lease_age_s
    return not _alive(replace(view, lease_age_s=age_s, ready=too_soon or view.excused or view.ready), limits)


def _only_our_view(view: NodeView) -> bool:
    """Whether nothing at all is known, which says more about us than about the node."""
    return view.ready is None and view.lease_age_s is None and not view.deleted


def judge_all(
    before: Mapping[str, MembershipState], observations: Mapping[str, NodeView], limits: Limits
) -> dict[str, tuple[MembershipState, MembershipState]]:
    """Give the nodes whose standing changes, as name -> (before, now)."""
    changes = {}
    for node, view in observations.items():
        old = before.get(node, MembershipState.UNSEEN)
        new = judge(old, view, limits)
        if new is not old:
            changes[node] = (old, new)
    return changes
