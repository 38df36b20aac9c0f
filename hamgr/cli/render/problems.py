"""What the short forms of the commands do to findings: one line for each cause. Pure."""

from collections.abc import Callable, Iterable
from dataclasses import replace

from hamgr.api.causes import list_warnings, repeats_server
from hamgr.api.codes import CORDONED, FENCE, NOT_BEGUN
from hamgr.api.part_names import Names
from hamgr.api.status import CRITICAL, Finding, StatusDoc, some_of
from hamgr.cli.render.adopted import list_views


def merge_drains(findings: Iterable[Finding]) -> list[Finding]:
    """Replace the obstacles whose remedy is to uncordon a node by one finding about that node."""
    kept = []
    by_node: dict[str, list[Finding]] = {}
    for each in findings:
        if node := each.data.get(CORDONED):
            by_node.setdefault(node, []).append(each)
        else:
            kept.append(each)
    merged = []
    for node, found in by_node.items():
        names = some_of(sorted({each.resource for each in found} - {""})) or "a workload"
        text = (
            f"node {node} is cordoned, so {names} cannot fail over. When your work on it is done, run "
            f"`kubectl uncordon {node}`; or add a node"
        )
        merged.append(Finding(found[0].code, text, found[0].severity, node=node))
    return [*merged, *kept]


def merge_maintenance(findings: Iterable[Finding]) -> list[Finding]:
    """If a node is lost during a maintenance, lead with the one command that lets the failover begin."""
    found = list(findings)
    waiting = [each for each in found if each.data.get(FENCE) == NOT_BEGUN]
    paused = next((each for each in found if each.code == "maintenance" and not (each.node or each.resource)), None)
    if not waiting or paused is None:
        return found
    nodes = some_of(sorted(each.node for each in waiting))
    text = f"node {nodes} needs a failover, but the cluster is in maintenance. Run `hamgr maintenance off`"
    # Such a cluster has no resources, so all that the scheduler can warn of is the same unfenced node.
    others = (each for each in found if each not in (paused, *waiting) and each.code != "scheduler")
    return [Finding(paused.code, text, CRITICAL), *others]


def assign_to_workloads(findings: Iterable[Finding], names: Names) -> list[Finding]:
    """Return the findings with a workload in place of each of its resources, because merging lists `resource`.

    This is only for display. A verdict needs the original findings.
    """
    return [replace(each, resource=names.of_workload(each.resource)) for each in findings]


def list_short_warnings(status: StatusDoc, is_wanted: Callable[[Finding], bool] = bool) -> list[Finding]:
    """Return the status's warnings, as `list_warnings` does, with one for a drain and one for a maintenance.

    The outage of a pair or an adopted database comes first.
    """
    views = list_views(status)
    outages = [outage for view in views if (outage := view.report_outage())]
    found = [each for each in status.found if not repeats_server(status, each)]
    found = [each for each in found if not any(view.is_explained_by_outage(each) for view in views)]
    status = status.with_findings(assign_to_workloads(found, Names(status.adopted))) if views else status
    wanted = status.with_findings(merge_drains(merge_maintenance(filter(is_wanted, status.found))))
    return [*filter(is_wanted, outages), *list_warnings(wanted)]


def end_sentence(text: str) -> str:
    return text if text.endswith((".", "?")) else f"{text}."
