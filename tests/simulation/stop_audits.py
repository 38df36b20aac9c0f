"""Audits whether hamgr was allowed to stop each server that it stopped. They need the model's truth."""

from math import inf

from hamgr.kube.objects import is_terminating, name_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import grace_of

STOPPED, UNCLEAN_STOP = "working-server-stopped", "unclean-stop"

_SILENCE_S, _LONG_SILENCE_S = 1.5, 9.0  # before hamgr may stop a server: on fast disks, and on slow ones or without any
_DIAL_S = 1.0  # takes the place of the shorter one where no heartbeats can be missed: one dial of the kubelet
_FLAP_S = 3.0  # a node that is back for less is still in the same silence
_LAST_LOOK_S = 1.0  # from hamgr's last look at a node to its request
_ROUNDING_S = 1.5  # a deletionTimestamp has whole seconds, and the signal follows the deletion
_SICK_S = 10.0  # the shortest time that a server on a live node must have failed for


def audit_blows(blows, schedule):
    """hamgr stops a server only on a node that has been silent for its wait, or that has stopped working by itself."""
    fenced = set()
    for blow in blows:
        if blow.pod and 0 < blow.grace_s < grace_of(blow.pod):
            yield f"{UNCLEAN_STOP}: hamgr gave {name_of(blow.pod)} only {blow.grace_s} s of its grace period"
        for server, worked_at in blow.victims.items():
            silent_s, pod = _measure_silence_s(blow.machine, blow.at, schedule), blow.pod
            what = f"hamgr {f'deleted {name_of(pod)}' if pod else f'detached the disk of {server.pod_name}'}"
            least_s = _SILENCE_S if _has_hamgrd(blow.machine, blow.at - silent_s) else _DIAL_S
            wait_s = _LONG_SILENCE_S if schedule.is_cloud or not server.mounts else least_s
            if server in fenced or silent_s >= (least_s if schedule.deletion else wait_s):
                fenced.add(server)
            elif blow.at - worked_at < _SICK_S and server.sigterm_at > blow.at:
                yield f"{STOPPED}: {what} {blow.at - worked_at:.1f} s after it worked; silence: {silent_s:.1f} s"
            elif blow.is_forced and pod and not _is_overdue(pod, blow.at):
                yield f"{UNCLEAN_STOP}: {what} by force within its grace period; silence: {silent_s:.1f} s"
            elif not pod and blow.at < server.sigterm_at + server.grace_s - _ROUNDING_S < inf:
                yield f"{UNCLEAN_STOP}: {what} within its grace period; silence: {silent_s:.1f} s"


def was_isolated(blow, schedule):
    return _find_isolation(blow.machine, blow.at, schedule) < blow.at


def _is_overdue(pod, at):
    return is_terminating(pod) and parse_time(pod["metadata"]["deletionTimestamp"]) <= at


def _has_hamgrd(machine, at):
    """A crash ends hamgrd at the moment at which the silence begins."""
    return any(each.joined_at < at - 0.01 < min(each.ended, each.sigterm_at) for each in machine.daemons)


def _find_isolation(machine, at, schedule):
    """Return since when no address of a running machine answers, or `at`. From outside, that is a partition.

    It needs a kubelet's port that has closed too recently for hamgr to know, and a hamgrd that is frozen, or was
    killed and has lost its pod.
    """
    last = next((each for each in reversed(machine.daemons) if each.joined_at < at), None)
    if schedule.closed_ports != "recently" or last is None:
        return at
    if last.paused_at < at and not last.paused_at < last.resumed_at < at - _LAST_LOOK_S:
        return last.paused_at
    return min(at, machine.freed_at.get(last.address, at)) if last.exit_code else at


def _measure_silence_s(machine, at, schedule):
    since, slack_s = _find_isolation(machine, at, schedule), _LAST_LOOK_S
    for began, ended in reversed(machine.silences):
        if began < since and (ended or inf) > since - slack_s:
            since, slack_s = began, _FLAP_S
    return at - since
