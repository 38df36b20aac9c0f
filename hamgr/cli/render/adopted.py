"""Pairs and adopted databases in the short forms of `status`, `why` and `list`, and on the web page. Pure."""

from collections.abc import Iterator
from dataclasses import dataclass
from textwrap import shorten

from hamgr.api.codes import AWAITED, FENCE, MOVING, YES
from hamgr.api.healing import is_healing, is_second_failover
from hamgr.api.outage_words import describe_down, describe_switchover
from hamgr.api.status import CRITICAL, WARNING, AdoptedWorkload, Finding, ResourceStatus, StatusDoc
from hamgr.api.verdict import Verdict, Verdicts
from hamgr.cib.instances import base_of
from hamgr.cib.primaries import ALONE, STATE, fails_over_by_disk

_DOING = {
    "waiting": "hamgr is preparing its next step",
    "fencing": "hamgr is making sure that the old server cannot write",
    "moving the disk": "its disk is being attached",
    "starting": "its server is starting",
}
_LONGEST_STATE = 30  # of a replica, so that its row fits a terminal
_OF_THE_OUTAGE = (
    *("failed-action", "master-alone", "no-failover", "no-second-node", "promotion-waits", "replica", "replica-lags"),
    *("resource-ailing", "resource-down", "resource-failed", "resource-recovering", "resource-stopping"),
    *("resource-unpromoted", "restart-waits", "slow-start"),
)


@dataclass(frozen=True, slots=True)
class AdoptedView:
    """One pair or adopted database in a status."""

    status: StatusDoc
    workload: AdoptedWorkload

    @property
    def servers(self) -> list[ResourceStatus]:
        return [leaf for leaf in self.status.leaves() if base_of(leaf.id) == self.workload.server]

    @property
    def primary(self) -> ResourceStatus | None:
        return next((each for each in self.servers if each.id == self.workload.primary and each.nodes), None)

    @property
    def verdict(self) -> Verdict | None:
        """None if it does not run, and is not failing over either."""
        top = next((each for each in self.status.resources if each.id == self.workload.whole), None)
        if top is None:
            return None
        if self.workload.is_down and self.is_recovering:
            return Verdict(MOVING)
        return Verdicts(self.status).judge_resource(top) if self.primary else None

    @property
    def is_recovering(self) -> bool:
        """Whether hamgr is ending its outage, and needs nobody for that."""
        return is_healing(self.status, self.workload.failover, self.workload.parts)

    def describe_primary(self) -> str:
        if self.primary is not None:
            return ",".join(self.primary.nodes)
        return "down" if self.workload.is_down else "not ready"

    def describe_replicas(self) -> str:
        """While no server takes writes, both count as replicas."""
        if not self.workload.is_pair:
            return "-"
        others = [each for each in self.servers if each is not self.primary]
        running = [each for each in others if each.nodes]
        return "; ".join(map(self._describe_replica, running)) or ("stopped" if others else "none")

    def _describe_replica(self, replica: ResourceStatus) -> str:
        node = next((each for each in self.status.nodes if each.name in replica.nodes), None)
        if node is None or node.unclean or not node.online:
            state = "lost"
        elif replica.failed or replica.pending:
            state = "failed" if replica.failed else replica.pending.lower()
        elif self.primary is None:
            state = "waiting"
        else:  # the agent's words begin with the lag, and the warnings have the rest
            note = node.attributes.get(f"{STATE}{replica.id}", "in sync")
            state = note.partition(":")[0].partition(",")[0].partition(";")[0]
            state = shorten(state, _LONGEST_STATE, placeholder="...")
        return f"{','.join(replica.nodes)}, {state}"

    def describe_failover(self) -> str:
        """Return whether it can fail over and, of a pair, how."""
        verdict, primary = self.verdict, self.primary
        if verdict is None:
            return "-"
        if verdict.answer != YES or primary is None or not self.workload.is_pair:
            return str(verdict)
        there = next((each.attributes for each in self.status.nodes if each.name in primary.nodes), {})
        if fails_over_by_disk(primary.id, there):
            return "yes, by its disk"
        return "yes, after the replica's backlog" if there.get(f"{ALONE}{primary.id}") else "yes, by the replica"

    def report_outage(self) -> Finding | None:
        """Return the first line of the status during an outage. It never has a command."""
        state = self.workload.failover
        if state is None or not self.workload.is_down or self.status.is_stale:
            return None
        describe = describe_switchover if self.workload.is_switching_over and self.is_recovering else describe_down
        text = describe(self.workload.id, state.reason.partition("`")[0].rstrip(" .:;(") or "see below")
        if self.is_recovering:
            text += f". Wait: {_DOING[state.phase]}"
        elif any(each.code == "resource-disabled" and self._owns(each) for each in self.status.found):
            return None  # that finding says it all
        severity = WARNING if self.workload.is_stop_planned and self.is_recovering else CRITICAL
        return Finding("workload-down", text, severity, self.workload.id)

    def is_explained_by_outage(self, finding: Finding) -> bool:
        """Return whether the finding is a passing detail of a recovery. Some of those offer to give up data."""
        is_detail = (finding.code in _OF_THE_OUTAGE and self._owns(finding)) or self._is_own_fence(finding)
        return (is_detail and self.workload.is_down and self.is_recovering) or is_second_failover(self.status, finding)

    def explain(self) -> Iterator[str]:
        """Yield the first lines of `hamgr why`."""
        name = self.workload.id
        if outage := self.report_outage():
            yield f"{outage.text}."
        elif self.workload.is_pair:
            yield f"{name} is a pair. Primary: {self.describe_primary()}. Replica: {self.describe_replicas()}."
        else:
            yield f"{name} is adopted: hamgr runs its pod. Node: {self.describe_primary()}."

    def _is_own_fence(self, finding: Finding) -> bool:
        """Return whether the finding only says that the node of one of its servers is not fenced yet."""
        return finding.data.get(FENCE) == AWAITED and any(finding.node in each.nodes for each in self.servers)

    def _owns(self, finding: Finding) -> bool:
        return base_of(finding.resource) in self.workload.parts


def list_views(status: StatusDoc) -> list[AdoptedView]:
    return [AdoptedView(status, each) for each in status.adopted]
