"""States the warnings that put data at risk and have no watcher of their own. Pure.

They get no all-clear, because most of them also vanish while their server is down.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence

from hamgr.api.codes import TABLES, WORKLOAD
from hamgr.api.conditions import Condition, name_state
from hamgr.api.part_names import Names
from hamgr.api.status import CRITICAL, Finding, StatusDoc
from hamgr.cib.instances import base_of
from hamgr.leader.alerting.replicas import is_told_as_replica

LASTS_S = 30.0  # hamgr itself ends some of these within seconds
_MOST_QUOTED = 3

AT_RISK = frozenset(
    [
        "two-servers",
        "disk-doubled",
        "disk-shared",
        "resource-multiply-active",
        "late-pod",
        "misnamed-instance",
        "stray-instance",
        "unknown-instance",
        "unwatched-instance",
        "writes-unsafe",
        "drbd-unsafe",
        "unsupported-server",
        "replica-exposed",
        "set-overridden",
        "stray-writes",
        "set-missing",
        "namespace-deleted",
    ]
)
_CAUSES = {"stray-writes": "set-overridden"}  # a finding that follows from another shares its message


def list_risk_conditions(status: StatusDoc) -> Iterator[Condition]:
    names = Names(status.adopted)
    by_key: dict[str, list[Finding]] = defaultdict(list)
    for finding in status.found:
        if finding.code == "writes-unsafe" and is_told_as_replica(finding, status):
            continue
        if finding.code in AT_RISK:
            subject = base_of(finding.resource) or finding.data.get(WORKLOAD) or name_state(finding.text)
            by_key[f"risk/{_CAUSES.get(finding.code, finding.code)}/{subject}"].append(finding)
    for key, findings in by_key.items():
        first = findings[0]
        rank = 1 if all(TABLES in each.data for each in findings) else 2  # it rises when the warning gets worse
        yield Condition(
            key,
            str(rank),
            "data_at_risk",
            first.text if first.resource else _join(findings),
            "error" if first.severity == CRITICAL else "warning",
            workload=names.of_workload(base_of(first.resource)) or first.data.get(WORKLOAD, ""),
            node=first.node,
            code=first.code,
            after_s=LASTS_S,
            rank=rank,
        )


def _join(findings: Sequence[Finding]) -> str:
    text = "; ".join(each.text for each in findings[:_MOST_QUOTED])
    if len(findings) > _MOST_QUOTED:
        text += f"; and {len(findings) - _MOST_QUOTED} more: see `hamgr status`"
    return text
