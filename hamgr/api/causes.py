"""Turns findings into warnings for people, one for each cause. Pure.

Verdicts, metrics and JSON keep using the findings themselves.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace

from hamgr.api.codes import NO, look_up
from hamgr.api.healing import is_second_failover
from hamgr.api.status import CRITICAL, Finding, StatusDoc, some_of
from hamgr.api.verdict import Verdicts, is_obstacle, judge

_NODE_FAILURES = ("node-unclean", "node-offline", "node-silent", "kubelet-silent", "member-gone", "node-tainted")
"""Of several about one node, the earliest in this list explains the others."""
_OF_A_FAILED_NODE = (*_NODE_FAILURES, "attacher-lost", "fence-leftover", "kept-off", "machine-not-started")
_TWO_NODES = 2


def find_roots(findings: Sequence[Finding]) -> dict[str, Finding]:
    """Return the finding that reports the failure of each node."""
    return {
        each.node: each for code in reversed(_NODE_FAILURES) for each in findings if each.code == code and each.node
    }


def list_warnings(status: StatusDoc, is_wanted: Callable[[Finding], bool] = bool) -> list[Finding]:
    """Return the status's warnings as people see them."""
    return merge_by_cause(list(filter(is_wanted, _select_current(status))))


def _select_current(status: StatusDoc) -> list[Finding]:
    """While a workload is failing over, leave out that it could not do so a second time without the failed node."""
    down = {each.resource for each in status.found if each.code == "workload-down"}
    verdicts = Verdicts(status)
    reasons = {each.id: verdicts.judge_workload(each).reasons for each in status.protected if each.id in down}
    found = (each for each in status.found if not is_second_failover(status, each))
    found = (each for each in found if not (_is_idle_leaders_doubt(status, each) or repeats_server(status, each)))
    return [each for each in found if not each.cause or each in reasons.get(each.resource, (each,))]


def repeats_server(status: StatusDoc, finding: Finding) -> bool:
    """Return whether the finding says that a workload's Service cannot fail over, and its server cannot either."""
    if finding.code != "no-failover" or (owner := status.find_owner(finding.resource)) is None:
        return False
    services = {*owner.services, *owner.read_services}
    others = (each for each in status.found if each.resource.partition(":")[0] in owner.parts - services)
    return finding.resource in services and any(look_up(each.code).answer == NO for each in others)


def _is_idle_leaders_doubt(status: StatusDoc, finding: Finding) -> bool:
    """On two nodes, the other's crash looks like a cut of the leader's node. That matters only if a server is there."""
    if (finding.code, finding.node) != ("member-gone", status.leader) or len(status.nodes) != _TWO_NODES:
        return False
    primaries = {each.primary for each in status.adopted}
    hosts = {node for leaf in status.leaves() if leaf.id in primaries for node in leaf.nodes}
    hosts |= {each.pods.get(pod, "") for each in status.protected for pod in each.ready}
    is_other_reported = bool(find_roots(status.found).keys() - {status.leader})
    return status.is_told_by_workloads and is_other_reported and status.leader not in hosts


def merge_by_cause(findings: Sequence[Finding]) -> list[Finding]:
    """Fold what follows from a node's failure into that node's warning. A critical finding keeps its own line."""
    roots, kept = find_roots(findings), []
    effects: dict[Finding, list[Finding]] = {}
    for each in findings:
        root = roots.get(each.node if each.code in _OF_A_FAILED_NODE else each.cause, each)
        if root == each or each.severity == CRITICAL:
            kept.append(each)
        else:
            effects.setdefault(root, []).append(each)
    return merge_alike(replace(each, text="; ".join((each.text, *_summarize(effects.get(each, []))))) for each in kept)


def merge_alike(findings: Iterable[Finding]) -> list[Finding]:
    """Merge obstacles whose texts differ only in the name that they begin with, and so have one remedy."""
    groups: dict[Finding, list[Finding]] = {}
    for each in findings:
        nameless = replace(each, resource="", text=each.text.removeprefix(each.resource))
        groups.setdefault(nameless if is_obstacle(each) else each, []).append(each)
    merged = []
    for first, *others in groups.values():
        names = some_of([each.resource for each in others if each.resource != first.resource])
        merged.append(replace(first, text=f"{first.text}. The same applies to {names}") if names else first)
    return merged


def _summarize(effects: Sequence[Finding]) -> Iterator[str]:
    obstacles: dict[str, list[Finding]] = {}
    for each in effects:
        if each.resource and is_obstacle(each):
            obstacles.setdefault(each.resource, []).append(each)
        else:
            yield each.text
    names: dict[str, list[str]] = {}
    for name, found in obstacles.items():
        names.setdefault("cannot fail over" if judge(found).answer == NO else "would fail over late", []).append(name)
    yield from (f"meanwhile, {some_of(each)} {effect}" for effect, each in names.items())
