"""Audits whether hamgr was allowed to stop each server that it stopped. They need the model's truth."""

from math import inf

from fixtures.failover_audits import Gap

from hamgr.kube.objects import is_terminating, name_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import grace_of
from simulation.truth import has_hamgrd

STOPPED, UNCLEAN_STOP = "working-server-stopped", "unclean-stop"

_SILENCE_S, _LONG_SILENCE_S = 1.5, 9.0  # before hamgr may stop a server: on fast disks, and on slow ones or without any
_DIAL_S = 1.0  # takes the place of the shorter one where no heartbeats can be missed: one dial of the kubelet
_FLAP_S = 3.0  # a node that is back for less is still in the same silence
_LAST_LOOK_S = 1.0  # from hamgr's last look at a node to its request
_ROUNDING_S = 1.5  # a deletionTimestamp has whole seconds, and the signal follows the deletion
_SICK_S = 10.0  # the shortest time that a server on a live node must have failed for


class StopAudits:
    """hamgr takes a server's disk by force only on a node that is lost. It stops any other only if that has failed."""

    def __init__(self, truth, schedule):
        self._truth, self._schedule = truth, schedule
        self.ports_closed_at = inf  # when a firewall closed the kubelets' ports, which had answered until then

    def audit(self, blows):
        deleted = set()  # the servers whose pods were rightly deleted by force, so that their disks must follow
        for blow in blows:
            if blow.pod and 0 < blow.grace_s < grace_of(blow.pod):
                yield f"{UNCLEAN_STOP}: hamgr gave {name_of(blow.pod)} only {blow.grace_s} s of its grace period"
            for server, signs in blow.victims.items():
                if server in deleted or self._is_lost(blow, signs.greeted_at, has_disk=bool(server.mounts)):
                    deleted.add(server)
                else:
                    yield from _audit_stop(blow, server, signs)

    def list_hasty(self, workload, blows):
        """Return when hamgr took the workload's pod or disk although its node was not lost, and it had not failed."""
        found, outage_ends_at = [], -inf
        for blow in (each for each in blows if each.strikes(workload)):
            if blow.at < outage_ends_at:  # the first blow of an outage decides, and the others follow from it
                continue
            outage_ends_at = workload.find_next_write(blow.at)
            greeted_at = max((each.greeted_at for each in blow.victims.values()), default=-inf)
            has_failed = blow.at - workload.find_last_write(blow.at) >= _SICK_S
            if not (has_failed or self._is_lost(blow, greeted_at, has_disk=True)):
                found.append(blow.at)
        return found

    def _is_lost(self, blow, greeted_at, *, has_disk):
        """Its kubelet is away, and either Kubernetes has given the node up or no other node is greeted there."""
        machine, at = blow.machine, blow.at
        silent_s, absent_s = _measure_s(machine.silences, at), _measure_s(machine.absences, at)
        readiness = self._truth.list_readiness(machine.name, Gap(at - _LAST_LOOK_S, at))
        if absent_s > 0 and False in readiness:
            return True
        is_ordered = blow.pod is None or is_terminating(blow.pod) or None in readiness
        dark_s = max(silent_s, absent_s if is_ordered else min(absent_s, at - greeted_at))
        dark_s = max(dark_s, min(self._measure_hidden_s(machine, at), at - greeted_at))
        dark_s = max(dark_s, _measure_abandoned_s(machine, at))
        least_s = _SILENCE_S if has_hamgrd(machine, at - dark_s) else _DIAL_S
        is_slow = (self._schedule.is_cloud or not has_disk) and None not in readiness  # a deleted Node gets no wait
        return dark_s >= (_LONG_SILENCE_S if is_slow else least_s)

    def _measure_hidden_s(self, machine, at):
        """Return for how long a live node has looked frozen: its hamgrd stalls, and a new firewall hides its kubelet.

        The first renewal of its Lease behind the firewall ends that, since it shows that the port is only closed.
        """
        if any(self.ports_closed_at < each < at - _LAST_LOOK_S for each in machine.renewals):
            return 0.0
        return min(_measure_s(machine.stalls, at), at - self.ports_closed_at)


def _measure_abandoned_s(machine, at):
    """Return for how long no other node has reached a machine that now looks crashed.

    Its hamgrd has been killed, and its kubelet has not renewed its Lease since.
    """
    last = next((each for each in reversed(machine.daemons) if each.joined_at < at - _LAST_LOOK_S), None)
    if last is None or last.ended > at or last.exit_code == 0:
        return 0.0
    if any(last.ended < each < at - _LAST_LOOK_S for each in machine.renewals):
        return 0.0
    return _measure_s(machine.isolations, at)


def _audit_stop(blow, server, signs):
    pod = blow.pod
    what = f"hamgr {f'deleted {name_of(pod)}' if pod else f'detached the disk of {server.pod_name}'}"
    facts = (
        f"silence: {_measure_s(blow.machine.silences, blow.at):.1f} s, "
        f"without a kubelet: {_measure_s(blow.machine.absences, blow.at):.1f} s, "
        f"without a greeting for another node: {blow.at - signs.greeted_at:.1f} s"
    )
    if blow.at - signs.worked_at < _SICK_S and server.sigterm_at > blow.at:
        yield f"{STOPPED}: {what} {blow.at - signs.worked_at:.1f} s after it worked; {facts}"
    elif blow.is_forced and pod and not _is_overdue(pod, blow.at):
        yield f"{UNCLEAN_STOP}: {what} by force within its grace period; {facts}"
    elif not pod and blow.at < server.sigterm_at + server.grace_s - _ROUNDING_S < inf:
        yield f"{UNCLEAN_STOP}: {what} within its grace period; {facts}"


def _is_overdue(pod, at):
    return is_terminating(pod) and parse_time(pod["metadata"]["deletionTimestamp"]) <= at


def _measure_s(spans, at):
    """Return the length of the span that lasted until hamgr's last look, with those that ended just before it."""
    since, slack_s = at, _LAST_LOOK_S
    for began, ended in reversed(spans):
        if began < since and (ended or inf) > since - slack_s:
            since, slack_s = began, _FLAP_S
    return at - since
