"""A pair beside a protected twin, and the play that holds the pair against it."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from hamgr.api.status import StatusDoc
from hamgr.kube.pods import node_of
from hamgr_sandbox.campaign import habits
from hamgr_sandbox.campaign.applications import ReplicatedPair
from hamgr_sandbox.campaign.checkers import STUCK, Finding
from hamgr_sandbox.campaign.client import Client, sql_session
from hamgr_sandbox.campaign.evidence import EvidenceCollector
from hamgr_sandbox.campaign.harness import Application, Harness, Shape
from hamgr_sandbox.campaign.orders import list_passing_bans
from hamgr_sandbox.campaign.play import WHOLE_TIMEOUT_S, Play, Row, is_served
from hamgr_sandbox.campaign.schedule import NODES, Schedule
from hamgr_sandbox.campaign.slow_recovery import delay_recovery
from hamgr_sandbox.campaign.twin import list_twin_objects, locate_twin, move_twin
from hamgr_sandbox.campaign.twin_schedules import draw_with_twin

WORSE_THAN_TWIN, CALLED_DIFFERENT = "worse-than-twin", "called-different"
_ALLOWANCE_S = 5.0
_SLOW_RECOVERY_S = 10
# The settings that `replicate` writes, and the mark by which hamgr knows a pair.
_PAIR = """resources:
  - clone: mariadb-set
    description: hamgr.io/pair=statefulset/mariadb
    promotable: true
    meta: {{globally-unique: true, clone-max: 2}}
    of:
      group: server
      members:
        - {{id: disk, agent: volume, params: {{claim: "data-mariadb-{{instance}}"}}}}
        - id: mariadb
          agent: mariadb-replicated
          params:
            template_from: statefulset/mariadb
            replica_secret: mariadb-replica
            failover: {failover}
            promote_after: replication-proof
            sync_relay_log: false
  - {{id: writes, agent: service, params: {{service: mariadb-rw, resource: mariadb}}}}
  - {{id: reads, agent: service, params: {{service: mariadb-ro, resource: mariadb, role: unpromoted}}}}
constraints:
  - colocation: {{resource: writes, with: mariadb-set, with-role: Promoted}}
  - order: {{first: mariadb-set, first-action: promote, then: writes, then-action: start}}
"""


class TwinnedPair(ReplicatedPair):
    """slow: all servers start late after a crash. two_nodes: they avoid the last node, and the pair's share none."""

    def __init__(self, failover: str = "disk", *, slow: bool = False, two_nodes: bool = False) -> None:
        self._slow, self._two_nodes = slow, two_nodes
        super().__init__(cloud=True, failover=failover)

    def objects(self) -> Iterable[tuple[str, Mapping[str, Any]]]:
        for collection, original in (*super().objects(), *list_twin_objects()):
            obj = dict(original)
            if obj["kind"] in ("StatefulSet", "Deployment"):
                self._adapt(obj)
            yield collection, obj

    def _adapt(self, workload: dict[str, Any]) -> None:
        if self._slow:
            delay_recovery(workload, _SLOW_RECOVERY_S)
        if self._two_nodes:
            required, host = "requiredDuringSchedulingIgnoredDuringExecution", "kubernetes.io/hostname"
            nodes = {"matchExpressions": [{"key": host, "operator": "In", "values": list(NODES[:2])}]}
            apart = {"topologyKey": host, "labelSelector": workload["spec"]["selector"]}
            workload["spec"]["template"]["spec"]["affinity"] = {
                "nodeAffinity": {required: {"nodeSelectorTerms": [nodes]}},
                "podAntiAffinity": {required: [apart]},
            }

    def resources(self, shape: Shape) -> str:
        del shape
        return _PAIR.format(failover=self._failover)

    def schedule(self, seed: int) -> Schedule:
        return draw_with_twin(seed)

    def prepare(self, harness: Harness) -> None:
        for locate in (harness.address, partial(locate_twin, harness)):
            self.create_tables(locate, *habits.TABLES)


class TwinPlay(Play):
    """Nobody tidies up here, so a warning that remains after the repair fails the schedule."""

    def _tidy_up(self, *, orders: bool = True) -> None:
        del orders

    def _list_leftovers(self, status: StatusDoc) -> Sequence[object]:
        """A fail count expires by itself, and is judged only by the warning that it causes."""
        return list_passing_bans(status)

    def _strike_and_judge(self, row: Row, schedule: Schedule, client: Client) -> None:
        harness = self._harness
        if (primary := harness.active_pod()) is None:
            raise ValueError("the pair has no primary")
        move_twin(harness, node_of(primary))
        address, collector = locate_twin(harness), EvidenceCollector(harness)
        twin = Client(partial(sql_session, address), f"{row.seed}-")
        twin.start()
        try:
            with habits.keep_habits(harness.address), habits.keep_habits(lambda: address):
                if missing := self._await_whole(client) or (
                    "" if is_served(twin, WHOLE_TIMEOUT_S) else "no twin serves"
                ):
                    row.findings = [Finding(STUCK, f"before the first fault: {missing}")]
                    return
                before_s = client.sum_outages_s(), twin.sum_outages_s()
                super()._strike_and_judge(row, schedule, client)
                if not is_served(twin, WHOLE_TIMEOUT_S):
                    row.findings.append(Finding(STUCK, "the twin does not serve"))
        finally:
            twin.stop()
        row.outage_s = round(client.sum_outages_s() - before_s[0], 1)
        row.twin_outage_s = round(twin.sum_outages_s() - before_s[1], 1)
        if row.outage_s > row.twin_outage_s + _ALLOWANCE_S:
            text = f"the pair was down for {row.outage_s} s, its twin for {row.twin_outage_s} s"
            row.findings.append(Finding(WORSE_THAN_TWIN, text))
        alarms = (each for each in collector.list_events() if each.data.get("task") == "replica_differs")
        row.findings += [Finding(CALLED_DIFFERENT, each.text) for each in alarms]  # no client bypasses the log


TWINNED: Mapping[str, Callable[[], Application]] = {
    "twin-pair": TwinnedPair,
    "twin-slow": partial(TwinnedPair, slow=True),
    "twin-two-nodes": partial(TwinnedPair, slow=True, two_nodes=True),
    "twin-replica": partial(TwinnedPair, "replica", slow=True),
}
