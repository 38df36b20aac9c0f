"""A pair beside a protected twin, and the play that holds the pair against it."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from hamgr.api.status import StatusDoc
from hamgr.cluster.node_rules import CROWDED
from hamgr.kube.pods import is_ready, node_of
from hamgr_sandbox import kvapp
from hamgr_sandbox.campaign import habits
from hamgr_sandbox.campaign.applications import ReplicatedPair
from hamgr_sandbox.campaign.checkers import STUCK, Finding
from hamgr_sandbox.campaign.client import Client, sql_session
from hamgr_sandbox.campaign.closed_node import SERVER_MEMORY, Closure, close_node, open_node
from hamgr_sandbox.campaign.evidence import EvidenceCollector
from hamgr_sandbox.campaign.harness import Application, Harness, Shape, Verdict
from hamgr_sandbox.campaign.orders import list_passing_bans
from hamgr_sandbox.campaign.play import WHOLE_TIMEOUT_S, Play, Row, is_served
from hamgr_sandbox.campaign.schedule import NODES, Kind, Schedule
from hamgr_sandbox.campaign.slow_recovery import delay_recovery
from hamgr_sandbox.campaign.twin import list_twin_objects, locate_twin, move_twin
from hamgr_sandbox.campaign.twin_schedules import draw_with_twin

WORSE_THAN_TWIN, CALLED_DIFFERENT, ROWS_CHANGED = "worse-than-twin", "called-different", "rows-changed"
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
            park: {park}
  - {{id: writes, agent: service, params: {{service: mariadb-rw, resource: mariadb}}}}
  - {{id: reads, agent: service, params: {{service: mariadb-ro, resource: mariadb, role: unpromoted}}}}
constraints:
  - colocation: {{resource: writes, with: mariadb-set, with-role: Promoted}}
  - order: {{first: mariadb-set, first-action: promote, then: writes, then-action: start}}
"""


class TwinnedPair(ReplicatedPair):
    """slow: all servers start late after a crash. two_nodes: they avoid the last node, and the pair's share none.

    crowded: the pair's servers share no node, and the third one is tainted, cordoned or full during the faults.
    """

    def __init__(
        self, failover: str = "disk", *, slow: bool = False, two_nodes: bool = False, crowded: bool = False
    ) -> None:
        self._slow, self._two_nodes, self.is_crowded = slow, two_nodes, crowded
        self.keeps_computed_values = failover == "disk"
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
        pod = workload["spec"]["template"]["spec"]
        required, host = "requiredDuringSchedulingIgnoredDuringExecution", "kubernetes.io/hostname"
        if self._two_nodes or self.is_crowded:
            apart = {"topologyKey": host, "labelSelector": workload["spec"]["selector"]}
            pod["affinity"] = {"podAntiAffinity": {required: [apart]}}
        if self._two_nodes:
            nodes = {"matchExpressions": [{"key": host, "operator": "In", "values": list(NODES[:2])}]}
            pod["affinity"]["nodeAffinity"] = {required: {"nodeSelectorTerms": [nodes]}}
        if self.is_crowded:
            pod["containers"][0]["resources"] = {"requests": {"memory": str(SERVER_MEMORY)}}

    def resources(self, shape: Shape) -> str:
        del shape
        return _PAIR.format(failover=self._failover, park=str(not self.is_crowded).lower())  # it would keep its place

    def schedule(self, seed: int) -> Schedule:
        return draw_with_twin(seed)

    def prepare(self, harness: Harness) -> None:
        for locate in (harness.address, partial(locate_twin, harness)):
            self.create_tables(locate, *habits.TABLES)


class TwinPlay(Play):
    """Nobody tidies up here, so a warning that remains after the repair fails the schedule."""

    def __init__(self, harness: Harness) -> None:
        super().__init__(harness)
        assert isinstance(harness.application, TwinnedPair)
        self._pair = harness.application
        self._habits: habits.Habits | None = None
        self._closed = ""
        self._full: set[str] = set()  # the nodes that were full in this sandbox

    def _tidy_up(self, *, orders: bool = True) -> None:
        del orders

    def _list_leftovers(self, status: StatusDoc) -> Sequence[object]:
        """A fail count expires by itself, and is judged only by the warning that it causes."""
        # A node that has rejected a pod is tried again only after four minutes.
        rejections = {str(ban) for ban in status.bans if ban.node in self._full and CROWDED in str(ban)}
        return [ban for ban in list_passing_bans(status) if ban not in rejections]

    def _strike_and_judge(self, row: Row, schedule: Schedule, client: Client) -> None:
        harness = self._harness
        if (primary := harness.active_pod()) is None:
            raise ValueError("the pair has no primary")
        move_twin(harness, node_of(primary))
        address, collector = locate_twin(harness), EvidenceCollector(harness)
        twin = Client(partial(sql_session, address), f"{row.seed}-")
        twin.start()
        try:
            with habits.keep_habits(harness.address) as own, habits.keep_habits(lambda: address) as twins:
                if missing := self._await_whole(client) or (
                    "" if is_served(twin, WHOLE_TIMEOUT_S) else "no twin serves"
                ):
                    row.findings = [Finding(STUCK, f"before the first fault: {missing}")]
                    return
                self._habits, preparations = own, self._prepare(row.seed, schedule, own, twins)
                before_s = client.sum_outages_s(), twin.sum_outages_s()
                super()._strike_and_judge(row, schedule, client)
                row.faults[:0] = preparations
                if not twins.run_once(habits.DROP_COMPUTED, WHOLE_TIMEOUT_S) or not is_served(twin, WHOLE_TIMEOUT_S):
                    row.findings.append(Finding(STUCK, f"the twin does not serve: {twins.last_error}"))
        finally:
            twin.stop()
        row.outage_s = round(client.sum_outages_s() - before_s[0], 1)
        row.twin_outage_s = round(twin.sum_outages_s() - before_s[1], 1)
        if row.outage_s > row.twin_outage_s + _ALLOWANCE_S:
            text = f"the pair was down for {row.outage_s} s, its twin for {row.twin_outage_s} s"
            row.findings.append(Finding(WORSE_THAN_TWIN, text))
        alarms = (each for each in collector.list_events() if each.data.get("task") == "replica_differs")
        # No client bypasses the log, so only the computed values differ.
        row.findings += [
            Finding(CALLED_DIFFERENT, each.text) for each in alarms if habits.COMPUTED_TABLE not in each.text
        ]
        for name, changes in (("pair", own.changes), ("twin", twins.changes)):
            row.findings += [
                Finding(ROWS_CHANGED, f"the {name} has other rows in {table} than its client saw") for table in changes
            ]

    def _prepare(self, seed: int, schedule: Schedule, *clients: habits.Habits) -> list[str]:
        """Close the third node, and change the schema. Return what was done. Raises ApiError and TimeoutError."""
        done = []
        if self._pair.is_crowded:
            self._closed = min(set(NODES) - set(map(node_of, filter(is_ready, self._harness.pods()))))
            closure = list(Closure)[seed % len(Closure)]
            close_node(self._harness, self._closed, closure)
            if closure is Closure.FULL:
                self._full.add(self._closed)
            done.append(f"{self._closed} is {closure}")
        # A switchover and `failover: replica` can change these values.
        if self._pair.keeps_computed_values and all(fault.kind is not Kind.SWITCHOVER for fault in schedule.faults):
            if not all(each.run_once(habits.ADD_COMPUTED, WHOLE_TIMEOUT_S) for each in clients):
                raise TimeoutError("the schema was not changed in time")
            done.append("a column gets computed values")
        return done

    def _judge_data_when_whole(self, collector: EvidenceCollector, client: Client) -> tuple[str, Verdict]:
        """The computed values go once the client has read them again, because the replica has others."""
        assert self._habits is not None
        if not self._habits.run_once(habits.DROP_COMPUTED, self._patience_s):
            return "clients are not served", Verdict(kvapp.Audit())
        if self._closed:
            open_node(self._harness, self._closed)
        return super()._judge_data_when_whole(collector, client)


TWINNED: Mapping[str, Callable[[], Application]] = {
    "twin-pair": TwinnedPair,
    "twin-slow": partial(TwinnedPair, slow=True),
    "twin-two-nodes": partial(TwinnedPair, slow=True, two_nodes=True),
    "twin-crowded": partial(TwinnedPair, crowded=True),
    "twin-replica": partial(TwinnedPair, "replica", slow=True),
}
