"""Says on which nodes the connections to a fenced pod are reset."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from hamgr.api.requests import CheckResult
from hamgr.api.resets import REPORTS, read_reports
from hamgr.api.status import Finding, some_of
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import CONFIG_MAP, Obj, name_of
from hamgr.kube.resetters import find_gaps

_NAME, _CODE = "reset of connections", "connections-not-reset"
_REMEDY = "Clients there need timeouts of their own (docs/clients.md)"


def check_resetters(kube: Kube, namespace: str, nodes: Sequence[Obj], down: Collection[str] = ()) -> list[CheckResult]:
    """Return one result for the nodes where it works, and one for the others. Raises KubeError.

    down: the lost nodes. They are left out, although Kubernetes calls their resetters ready for most of a minute.
    """
    nodes = [node for node in nodes if name_of(node) not in down]
    try:
        reports = read_reports(kube.get(CONFIG_MAP.path(REPORTS, namespace)))
    except (Forbidden, NotFound) as error:
        text = f"no connection is reset: {error}. Upgrade the chart with resetConnections=true"
        return [CheckResult(_NAME, (Finding(_CODE, text),))]
    gaps, by_reason = find_gaps(kube, namespace, nodes, reports), dict[str, list[str]]()
    for node, reason in gaps.items():
        by_reason.setdefault(reason, []).append(node)
    findings = tuple(
        Finding(_CODE, f"connections from {some_of(names)} may hang after a failover: {reason}. {_REMEDY}")
        for reason, names in by_reason.items()
    )
    working = [name for name in map(name_of, nodes) if name not in gaps]
    results = [CheckResult(f"{_NAME} on {some_of(working)}", ())] if working else []
    return results + ([CheckResult(_NAME, findings)] if findings else [])
