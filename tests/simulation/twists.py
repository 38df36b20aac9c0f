"""The twists that only the model can play."""

import time
from contextlib import ExitStack
from math import inf

from fixtures.failover_audits import Action, Gap
from fixtures.protected_campaign.actions import RIVAL
from fixtures.protected_campaign.schedules import CLOCK_TWISTS, SIMULATED_TWISTS
from fixtures.protected_campaign.twists import Twists

from hamgr.api.requests import Maintenance
from hamgr.kube.objects import DEPLOYMENT
from simulation import kernel
from simulation.model.api import ATTACHMENTS, LEASES, NODES, PODS
from simulation.model.machine import LATE_STATUS, SEVERED
from simulation.node_twists import NodeTwists

_DELAY_S = 1.0, 12.0
_FROZEN_S = 2.0, 20.0  # from less than the leader's lease to more than a failover
_HOLD_S = 15.0, 45.0  # more than hamgr waits for a node, also on slow disks
_WATCHED = (PODS, NODES, ATTACHMENTS, LEASES, "/secrets", "apps/deployments")


class SimulatedTwists(Twists):
    """blind: the times in which Kubernetes kept news from hamgr. maintenance: as in `ActionAudits`.

    holds: the times in which the twists forbid a failover.
    """

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self._world = self._cluster.sandbox
        self.blind = []
        self.maintenance = []
        self.holds = []

    def _play_twist(self, twist):
        if twist.amount_s is None:
            super()._play_twist(twist)
            return
        span = Gap(time.time(), time.time() + twist.amount_s)
        if twist.event == "stop the API server":
            self.blind.append(span)
            self.holds.append(span)
        elif twist.event not in CLOCK_TWISTS:
            self.has_hurt_server = True
        NodeTwists(self._cluster, self._workload, self._world.host(self._node)).play(twist.event, twist.amount_s)
        self._note(f"twist: end of '{twist.event}'")

    def _play(self, event, chance):
        match event:
            case "begin maintenance":
                self._keep_in_maintenance("", chance)
            case "begin maintenance of the node":
                self._keep_in_maintenance(self._node, chance)
            case "cut off most nodes":
                self._cut_off_most_nodes(chance)
            case "start a second pod":
                self._run_second_pod(chance)
            case "cordon the other nodes":
                self._cordon_other_nodes(chance)
            case "freeze the leader":
                self._freeze_leader(chance.uniform(*_FROZEN_S))
            case _ if event in SIMULATED_TWISTS:
                self._withhold_news(event, chance)
            case _:
                super()._play(event, chance)
                return
        self._note(f"twist: end of '{event}'")

    def _withhold_news(self, event, chance):
        world = self._world
        for_s = chance.uniform(*_DELAY_S)
        self.blind.append(Gap(time.time(), time.time() + for_s))
        with ExitStack() as repairs:
            if event == "delay watches":
                world.network.late_until = dict.fromkeys(chance.sample(_WATCHED, 2), kernel.now + for_s)
                self._note(f"twist: the watches of {' and '.join(world.network.late_until)} are late")
            elif event == "lose answers":
                world.network.loses_answers = True
                repairs.callback(setattr, world.network, "loses_answers", False)
            else:
                for machine in world.machines.values():
                    machine.set_fault(LATE_STATUS, is_on=True)
                    repairs.callback(machine.set_fault, LATE_STATUS, is_on=False)
            time.sleep(for_s)

    def _draw_hold_s(self, chance):
        """Return for how long this twist forbids a failover."""
        for_s = chance.uniform(*_HOLD_S)
        self.holds.append(Gap(time.time(), time.time() + for_s))
        return for_s

    def _keep_in_maintenance(self, node, chance):
        for_s = self._draw_hold_s(chance)
        if not self._cluster.ask_leader(Maintenance(on=True, node=node)):
            return
        self._note(f"twist: {node or 'the cluster'} is in maintenance")
        began = time.time()
        index = len(self.maintenance)
        self.maintenance.append((Gap(began, inf), node))
        time.sleep(for_s)
        self.maintenance[index] = Gap(began, time.time()), node
        self._cluster.ask_leader(Maintenance(on=False, node=node))

    def _cut_off_most_nodes(self, chance):
        """Cut off all nodes but one that the fault has spared. If it has spared the leader, that is the one."""
        spared = self._cluster.list_others(self._node)
        kept = self._cluster.status().leader if self._cluster.status().leader in spared else spared[0]
        machines = [self._world.machines[name] for name in self._world.node_names if name != kept]
        for_s = self._draw_hold_s(chance)
        self.moves += 1
        self.has_hurt_server = True
        for machine in machines:
            machine.set_fault(SEVERED, is_on=True)
        time.sleep(for_s)
        for machine in machines:
            machine.set_fault(SEVERED, is_on=False)

    def _run_second_pod(self, chance):
        """Add a replica. Where that would get its own disk or undo an order, another Deployment mounts the claim."""
        workload = self._workload
        for_s = self._draw_hold_s(chance)
        self.moves += 1
        if not workload.is_set and not workload.case.order:
            self._operator.change_workload(workload, "scale to 2")
            time.sleep(for_s)
            self._operator.change_workload(workload, "scale to 1")
            return
        rival = _make_rival(workload)
        self._cluster.request("post", DEPLOYMENT.collection("default"), rival)
        workload.actions.append(Action(time.time(), time.time(), "start a second pod"))
        time.sleep(for_s)
        self._cluster.request("delete", DEPLOYMENT.path(rival["metadata"]["name"], "default"))
        selector = f"--selector=app={rival['metadata']['name']}"
        self._cluster.kubectl("delete", "pods", selector, "--wait=false", "--force")  # its node may be dead
        workload.actions.append(Action(time.time(), time.time(), "remove the second pod"))

    def _cordon_other_nodes(self, chance):
        others = self._cluster.list_others(self._node)
        self._cluster.set_cordon(others, is_cordoned=True)
        time.sleep(self._draw_hold_s(chance))
        self._cluster.set_cordon([each for each in others if each in self._world.node_names], is_cordoned=False)

    def _freeze_leader(self, for_s):
        """Stop only its process, as SIGSTOP or heavy swapping does. Its node and its pod stay Ready."""
        leader = self._cluster.store_log.leader
        leader.pause()
        self._note(f"twist: the hamgrd on {leader.machine.name} is frozen for {for_s:.1f} s")
        time.sleep(for_s)
        leader.resume()


def _make_rival(workload):
    labels = {"app": f"{RIVAL}{workload.name}"}
    pod = {
        "containers": [{"name": "main", "image": workload.image, "command": ["server"]}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": workload.claim}}],
    }
    pod["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    return {"metadata": {"name": labels["app"]}, "spec": spec}
