"""Audits whether hamgr was allowed to stop each server that it stopped. They need the model's truth."""

from math import inf

from hamgr.kube.objects import is_terminating, name_of
from hamgr.kube.pod_events import parse_time

STOPPED, UNCLEAN_STOP = "working-server-stopped", "unclean-stop"

_SILENCE_S, _LONG_SILENCE_S = 1.5, 9.0  # before hamgr may stop a server: on fast disks, and on slow ones or without any
_FLAP_S = 3.0  # a node that is back for less is still in the same silence
_LAST_LOOK_S = 1.0  # from hamgr's last look at a node to its request
_SICK_S = 10.0  # the shortest time that a server on a live node must have failed for


def audit_blows(blows, schedule):
    """hamgr stops a server only on a node that has been silent for its wait, or that has stopped working by itself."""
    fenced = set()
    for blow in blows:
        for server, worked_at in blow.victims.items():
            silent_s, pod = _measure_silence_s(blow.machine, blow.at), blow.pod
            what = f"hamgr {f'deleted {name_of(pod)}' if pod else f'detached the disk of {server.pod_name}'}"
            wait_s = _LONG_SILENCE_S if schedule.is_cloud or not server.mounts else _SILENCE_S
            if pod and blow.is_forced and not server.mounts:
                yield f"{UNCLEAN_STOP}: {what} by force, although it has no disk"
            elif server in fenced or silent_s >= (_SILENCE_S if schedule.deletion else wait_s):
                fenced.add(server)
            elif blow.at - worked_at < _SICK_S and server.sigterm_at > blow.at:
                yield f"{STOPPED}: {what} {blow.at - worked_at:.1f} s after it worked; silence: {silent_s:.1f} s"
            elif blow.is_forced and pod and not _is_overdue(pod, blow.at):
                yield f"{UNCLEAN_STOP}: {what} by force within its grace period; silence: {silent_s:.1f} s"


def _is_overdue(pod, at):
    return is_terminating(pod) and parse_time(pod["metadata"]["deletionTimestamp"]) <= at


def _measure_silence_s(machine, at):
    since, slack_s = at, _LAST_LOOK_S
    for began, ended in reversed(machine.silences):
        if began < at and (ended or inf) > since - slack_s:
            since, slack_s = began, _FLAP_S
    return at - since
