"""What is really wrong with each node and since when, and how long hamgr may take to conclude that."""

import time
from math import inf

from fixtures.failover_audits import Gap

from hamgr.kube.nodes import condition
from hamgr.kube.objects import name_of
from hamgr.kube.pods import address_of, is_ready
from simulation.model.api import NODES, PODS
from simulation.model.machine import CSI, DEAF, MUTE, POD_NETWORK, RUNTIME

SILENT, ABSENT, UNREACHABLE, BAD_DISK = "silent", "without a kubelet", "unreachable", "failing its disks"

LEASE_LATE_S = 11.5  # until a Lease that is renewed every 10 s is plainly late
_KUBELET_ROUND_S = 65.0  # hamgr dials the kubelet of a node that seems well once a minute
_WAIT_S, _SLOW_WAIT_S = 2.0, 10.0  # for a silent node: on fast disks, and on slow ones or without any
_VERDICT_S = 3.0  # from the end of that wait to the verdict
_OLD_LEASE_S = 25.0  # of a Lease without a renewal, until that alone makes a node lost
_NOT_READY_S = 55.0  # until Kubernetes has given up a kubelet
_EVIDENCE_S = 30.0  # for which a live node must be broken
_SIGNS_S = {UNREACHABLE: 15.0, BAD_DISK: 15.0, CSI: 15.0, RUNTIME: 135.0}  # until it shows as broken
_TAKEOVER_S = 3.0  # until a new leader has looked at everything


class Truth:
    """The clients call `look` ten times a second.

    blameless_s: for how long a node has been unreachable without the witnesses that a move needs.
    """

    def __init__(self, cluster, schedule):
        self._world, self._store, self._schedule = cluster.sandbox, cluster.store_log, schedule
        self._troubles = {}  # by machine: what it has, and since when
        self._readiness = {}  # by node: each change as its time and True, False, or None for a deletion
        self._led_at = self._api_lost_at = -inf
        self._looked_at, self.blameless_s = time.time(), 0.0
        self._world.api.listeners[NODES].append(self._note_node)

    def _note_node(self, event):
        state = event.new and condition(event.new, "Ready").get("status") == "True"
        changes = self._readiness.setdefault(name_of(event.new or event.old), [(-inf, True)])
        if changes[-1][1] != state:
            changes.append((time.time(), state))

    def list_readiness(self, node, span):
        """Return the states that the Node had in that time."""
        changes = self._readiness.get(node, [(-inf, True)])
        before = [state for at, state in changes if at <= span.began][-1]
        return {before, *(state for at, state in changes if span.began < at <= span.ended)}

    def was_deleted(self, node, at):
        return None in self.list_readiness(node, Gap(at, at))

    def look(self):
        now = time.time()
        for machine in self._world.machines.values():
            trouble = _name_trouble(machine)
            if trouble != self._troubles.get(machine, ("",))[0]:
                self._troubles[machine] = trouble, now
            if trouble == UNREACHABLE and not self.can_blame(machine):
                self.blameless_s += now - self._looked_at
        self._looked_at = now
        leader = self._store.leader
        if is_fit(leader):
            self._led_at = now
        if not leader.machine.reaches_api():
            self._api_lost_at = now

    def find_trouble(self, machine):
        """Return what is wrong with the machine, or "", and for how long that has been so."""
        trouble, since = self._troubles.get(machine, ("", -inf))
        return trouble, time.time() - since

    def measure_leaderless_s(self):
        return time.time() - self._led_at

    def has_settled_leader(self):
        since = max(self._store.elected_at, self._store.leader.resumed_at, self._api_lost_at)
        return is_fit(self._store.leader) and time.time() - since > _TAKEOVER_S

    def measure_listening_s(self):
        """Return for how long the leader's process has been able to watch the nodes without a break."""
        leader = self._store.leader
        return time.time() - max(leader.joined_at, leader.resumed_at, self._api_lost_at)

    def list_fit_daemons(self):
        machines = self._world.machines.values()
        return [machine.daemons[-1] for machine in machines if machine.daemons and is_fit(machine.daemons[-1])]

    def can_greet_another_node(self, server):
        """Return whether a hamgrd on another node would get the server's greeting, and could tell the leader."""
        machine, leader = server.machine, self._store.leader.machine
        if self._schedule.hides_servers or not (server.can_greet() and machine.has_pod_network()):
            return False
        pod = self._world.api.find(PODS, server.pod_name, "default")
        if pod is not None and not (address_of(pod) and is_ready(pod)):  # no Service sends clients there
            return False
        others = (each.machine for each in self.list_fit_daemons() if each.machine is not machine)
        return any(
            each.has_link_to(machine) and machine.has_link_to(each) and each.has_link_to(leader) for each in others
        )

    def bound_verdict_s(self, machine, *, has_disk=True):
        """Return how long the machine's present trouble may last until hamgr concludes that its servers are down."""
        trouble, age_s = self.find_trouble(machine)
        wait_s = _VERDICT_S + (_SLOW_WAIT_S if self._schedule.is_cloud or not has_disk else _WAIT_S)
        if trouble == ABSENT:
            return _NOT_READY_S + wait_s
        if trouble != SILENT:
            return _SIGNS_S.get(trouble, 0.0) + _EVIDENCE_S
        has_beaten = has_hamgrd(machine, time.time() - age_s - 1)
        unheard_s = max(age_s - self.measure_listening_s(), 0.0)
        if has_beaten and not unheard_s and not self._schedule.closed_ports:
            return wait_s
        return unheard_s + _OLD_LEASE_S + wait_s

    def is_verdict_due(self, server):
        """Return whether hamgr must know by now that a server which does not work is down."""
        trouble, age_s = self.find_trouble(server.machine)
        if not self.has_settled_leader() or (trouble == UNREACHABLE and not self.can_blame(server.machine)):
            return False
        return not trouble or age_s > self.bound_verdict_s(server.machine, has_disk=bool(server.mounts))

    def bound_unseen_s(self, server):
        """Return for how long an outage that begins now shows no sign, because no heartbeat can be missed."""
        machine = server.machine
        if any(each.exit_code != 0 for each in machine.daemons[-1:]):
            return 0.0
        if _name_trouble(machine) == UNREACHABLE and not server.mounts:
            return inf  # hamgr does not dial such a pod, and a silent kubelet's port alone may be a firewall
        return {SILENT: LEASE_LATE_S, ABSENT: LEASE_LATE_S, UNREACHABLE: _KUBELET_ROUND_S}.get(
            _name_trouble(machine), 0
        )

    def can_blame(self, machine):
        """Whether a node that the others cannot reach is provably at fault: its hamgrd and two others must show it.

        Its server must have stopped answering too. About one that never could, hamgr only warns.
        """
        others = [each for each in self.list_fit_daemons() if each.machine is not machine]
        return has_hamgrd(machine, time.time()) and len(others) >= 2 and not self._schedule.hides_servers


def is_fit(daemon):
    is_connected = daemon.machine.has_pod_network() and daemon.machine.reaches_api()
    return daemon.is_running and not daemon.process.is_stopped and is_connected


def has_hamgrd(machine, at):
    """A crash ends hamgrd at the moment at which the silence begins."""
    return any(each.joined_at < at - 0.01 < min(each.ended, each.sigterm_at) for each in machine.daemons)


def _name_trouble(machine):
    if machine.is_silent:
        return SILENT
    if machine.absences[-1][1] is None:
        return ABSENT
    if not machine.faults.isdisjoint((POD_NETWORK, MUTE, DEAF)):
        return UNREACHABLE
    if any(each.is_hung or each.is_read_only for each in machine.mounts.values()):
        return BAD_DISK
    return next((each for each in (RUNTIME, CSI) if each in machine.faults), "")
