"""Plays a schedule of the real campaign on the model, and adds the audits that need the model's truth."""

import time
from contextlib import ExitStack
from math import inf

from fixtures.failover_audits import Gap
from fixtures.protected_campaign.play import STAYS_DOWN, Play
from fixtures.protected_campaign.schedules import SLOW_START_S, Case, Order, Schedule

from simulation import kernel
from simulation.action_audits import ActionAudits
from simulation.delay_audits import DelayAudits, describe_reasons
from simulation.report_audits import Reports, move_to_true_time
from simulation.stop_audits import StopAudits
from simulation.truth import Truth
from simulation.twists import SimulatedTwists
from simulation.witness import WatchedProtectedWorkload, Witness

_PREFIX = "db"
_SETTLE_S, _REPORT_S = 20, 15
_PROBE_WARNING_S = 140  # hamgr rightly warns for so long after a disk has hung
_LATE_NEWS_S = 1.0  # until hamgr has received what a twist kept from it


def reduce_to_stage(schedule):
    """Return the part of a schedule that decides how its cluster looks before anything happens."""
    cases = tuple(case._replace(order=case.order and Order("restart", 0.0)) for case in schedule.cases)
    kept = {name: getattr(schedule, name) for name in ("strikes_leader", "is_cloud", "has_application")}
    kept |= {"has_attacher_pod": schedule.has_attacher_pod, "hides_servers": schedule.hides_servers}
    return Schedule(
        0, schedule.nodes, "none", cases, closed_ports="always" * (schedule.closed_ports == "always"), **kept
    )


class SimulatedPlay(Play):
    make_workload, make_evidence, make_twists = WatchedProtectedWorkload, Witness, SimulatedTwists

    def __init__(self, cluster, schedule, node=""):
        super().__init__(cluster, schedule, None, _PREFIX, node)
        self.witness, self._others = self._evidence, []

    def set_stage(self):
        """Start the workloads, and return their node. Many schedules can continue from here, each in a fork."""
        if self._schedule.nodes > self._cluster.daemons and not self._schedule.strikes_leader:
            self._node = next(name for name, each in self._cluster.sandbox.machines.items() if not each.daemons)
        if self._schedule.has_attacher_pod:
            self._cluster.place_attacher(self._node)
            time.sleep(_SETTLE_S)  # hamgr does not time the attaches of an attacher that has just started
        self._place_workloads()
        self._cluster.await_whole(len(self._workloads) + self._bystanders)
        time.sleep(_SETTLE_S)
        return self._node

    def run_from_stage(self):
        cluster, schedule = self._cluster, self._schedule
        self._truth = truth = Truth(cluster, schedule)
        self._stops, self._delays = StopAudits(truth, schedule), DelayAudits(cluster, truth, self._twists.holds)
        blows, twists = self.witness.blows, self._twists
        self.witness.audits = ActionAudits(cluster, truth, blows, twists.maintenance, twists.blind)
        names = (each.id.rpartition("/")[2] for each in cluster.status().protected if f"/{_PREFIX}-" in each.id)
        self._others = [WatchedProtectedWorkload(cluster, name, Case("Recreate")) for name in names]
        for each in (*self._servers, *self._others):
            each.truth = truth
        for each in self._workloads:
            each.delays = self._delays
        for each in self._others:
            each.start_client()
        self._start_clients(ExitStack())
        cluster.sandbox.keeps_grace = schedule.seed % 2 == 0
        if schedule.closed_ports:
            cluster.sandbox.network.are_kubelet_ports_closed = True
        if schedule.closed_ports == "recently":
            self._stops.ports_closed_at = time.time()
        time.sleep(kernel.chance.uniform(0, 2))  # so that the fault meets the kubelets and daemons at other moments
        self._play()
        ended_at = max((gap.ended for each in (*self._workloads, *self._others) for gap in each.downtimes), default=0)
        ended_at = max([ended_at, *(gap.ended + _LATE_NEWS_S for gap in self._twists.blind)])
        kubelets = [each.kubelet for each in cluster.sandbox.machines.values()]
        if any(each.list_unreported() for each in kubelets):  # as just after a cut from the control plane
            cluster.within(_REPORT_S, lambda: not any(each.list_unreported() for each in kubelets))
            ended_at = time.time() + _LATE_NEWS_S
        cluster.within(_REPORT_S, lambda: cluster.statuses[-1][0] > ended_at)  # or an old status would pass for whole
        cluster.within(_REPORT_S, lambda: self._warns_of_probe() or not cluster.status().found)  # Events come late
        cluster.within(_PROBE_WARNING_S, lambda: not self._warns_of_probe())
        self._await_true_status()
        self._audit(time.time(), None)
        self.found += self._stops.audit(blows)
        self.found += self.witness.audits.finish()
        incidents = self._read_incidents()
        for each in self._others:
            self.found += self._audit_reports(each, incidents)

    def _warns_of_probe(self):
        return any(each.code == "probe-timed-out" for each in self._cluster.status().found)

    def measure_costs(self):
        """Return the seconds without writes of the first workload and of its twin, and its dials without a greeting."""
        workload = self._workloads[0]
        dials = sum(each.ungreeted.total() for each in self._cluster.sandbox.servers if each.app == workload.name)
        return {"lost_s": workload.measure_lost_s(), "twin_lost_s": workload.twin.measure_lost_s(), "ungreeted": dials}

    def _restore_workloads(self):
        """The application and the bystanders must serve too, even while the node is still away."""
        super()._restore_workloads()
        self.found += (f"{STAYS_DOWN}: {each.id}" for each in self._await_service(self._others, time.time()))

    def _measure_excused_s(self):
        slow_s = max((case.start_s for case in self._schedule.cases if case.start_s >= SLOW_START_S), default=0)
        starts = 1 + self._twists.moves + bool(self._fault.struck_twice)
        held_s = sum(each.took_s for each in self._twists.holds) + self._truth.blameless_s
        # On a live node, the audit of stops demands that hamgr waits for the server's shutdown.
        stop_s = max(case.stop_s for case in self._schedule.cases) * any(each.grace_s for each in self.witness.blows)
        return held_s + starts * slow_s + stop_s

    def _is_wrecked(self, workload):
        return False

    def _read_incidents(self):
        machines = self._cluster.sandbox.machines.values()
        skews = sorted({skew_s for each in machines for skew_s in each.list_skews_s()})
        downtimes = {each.id: each.downtimes for each in (*self._workloads, *self._others)}
        return [move_to_true_time(each, skews, downtimes) for each in super()._read_incidents()]

    def _audit_against_twin(self, workload, gap, twin_gap, failover_s):
        hasty_at = self._stops.list_hasty(workload, self.witness.blows)
        if reasons := self._delays.sum_reasons(workload, hasty_at):
            self.summary.append(f"only the twin of {workload.name} served for {describe_reasons(reasons)}")
        return self._delays.audit(workload, hasty_at)

    def _audit_against_witness(self, workload, gap, acts, incidents):
        return self._audit_reports(workload, incidents)

    def _audit_reports(self, workload, incidents):
        unseen_s = self._fault.unseen_s if self._is_sick else 0
        machines = self._cluster.sandbox.machines.values()
        is_stepped = any(each.clock_steps for each in machines)
        silences = {each.name: [Gap(began, ended or inf) for began, ended in each.silences] for each in machines}
        reports = Reports(
            workload, self._cluster.statuses, self._twists.blind, unseen_s, silences, has_wrong_clocks=is_stepped
        )
        for each in workload.downtimes:
            self._note(f"no server of {workload.name} works for {each.ended - each.began:.1f} s", each.began)
        yield from reports.audit_outages([outage for each in incidents for outage in each.outages])
        yield from reports.audit_statuses()
        yield from reports.audit_all_clears(self.witness.alerts)
