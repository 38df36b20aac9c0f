"""When a silent node is lost before its lease has run out: a pure judgment of reports and answers.

It only comes before what the lease would say. Whoever renews its lease in etcd is alive, whoever hears it or not.
"""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Evidence:
    """What speaks against a node.

    silent_s: for how long the leader itself has not heard it; None: it never did.
    reports: how many others report that they have not heard it for long enough. A report that is missing is none.
    others: how many nodes are configured beside it, whether a hamgrd runs there or not.
    unanswered: its hamgrd and its kubelet were asked since, and nothing came back. A connection that is refused is an
        answer here, of a host that is up; one that is accepted is none, since a frozen host's kernel accepts it too.
    unrenewed: etcd says that it has missed a renewal of its member lease.
    """

    silent_s: float | None = None
    reports: int = 0
    others: int = 0
    unanswered: bool = False
    unrenewed: bool = False


def is_lost(evidence: Evidence, silence_s: float) -> bool:
    """Whether the node is gone. False: it lives, or nobody can tell yet, and its lease decides."""
    return is_unreachable(evidence, silence_s) and evidence.unrenewed


def is_unreachable(evidence: Evidence, silence_s: float) -> bool:
    """Whether a majority misses the node and nothing there answers. It may still reach etcd."""
    if evidence.silent_s is None or evidence.silent_s < silence_s:
        return False
    majority = evidence.others // 2 + 1
    return 1 + evidence.reports >= majority and evidence.unanswered
