"""States which workloads cannot fail over, or have lost their label. Pure.

The event log has every change of a verdict. People get only those that last, and one message for one cause.
"""

import re
from collections.abc import Iterator
from functools import partial

from hamgr.api.codes import DATA_OUTSIDE_CLAIM, LOSS_NOT_ACCEPTED, MOVING, NO, UNSURE, WAIT, YES
from hamgr.api.conditions import UNKNOWN, WELL, Condition, Occasion
from hamgr.api.part_names import Names
from hamgr.api.short_ids import name_once
from hamgr.api.status import Finding, StatusDoc, some_of
from hamgr.api.verdict import Verdict, Verdicts
from hamgr.leader.status.replica_health import list_sets_without_replica

LASTS_S = 10.0  # for which a verdict must hold; the restart of a hamgrd passes sooner

MISTAKES = {  # findings that are sent in place of the verdict, with the task and the summary of their message
    "label-lost": ("label_lost", "will no longer fail over"),
    "label-invalid": ("label_lost", "will not fail over"),
    "pair-manifest": ("pair_manifest", "has the manifest of a pair"),
}
_SUMMARIES = {UNSURE: "may be unable to fail over", WAIT: "can fail over only after a wait", NO: "cannot fail over"}
# These obstacles also endanger the data, so they are news even after a "no" with another cause.
_DATA_AT_RISK = (DATA_OUTSIDE_CLAIM, LOSS_NOT_ACCEPTED, "disk-attached-twice", "disk-doomed", "drbd-stale-copy")
_RANKS = {MOVING: 1, UNSURE: 2, WAIT: 3, NO: 4, **dict.fromkeys(_DATA_AT_RISK, 5)}
_MAY_BE_DOWN = ("workload-not-ready", "workload-unreachable", "probe-timed-out")
_NODE_MAY_BE_DOWN = ("member-gone", "node-silent", "node-offline")


def list_failover_conditions(status: StatusDoc) -> Iterator[Condition]:
    names = Names(status.adopted)
    mistakes = {each.resource: each for each in status.found if each.code in MISTAKES}
    for subject, finding in mistakes.items():
        yield _warn(subject, finding.code, *MISTAKES[finding.code], finding, names)
    doubted = _list_doubted(status)
    for subject, verdict in Verdicts(status).judge_workloads():
        if subject not in mistakes:
            yield _state_verdict(subject, verdict, names, may_be_down=subject in doubted)


def _list_doubted(status: StatusDoc) -> set[str]:
    """Return what gets no all-clear now, because it may be down or lacks its replica."""
    doubted = {each.resource for each in status.found if each.code in _MAY_BE_DOWN}
    doubted |= {*list_sets_without_replica(status), *(each.whole for each in status.adopted if each.is_down)}
    if silent := {each.node for each in status.found if each.code in _NODE_MAY_BE_DOWN}:
        doubted |= {each.id for each in status.protected if silent & {each.pods.get(pod) for pod in each.ready}}
    return doubted


def _state_verdict(subject: str, verdict: Verdict, names: Names, *, may_be_down: bool) -> Condition:
    key = f"failover/{subject}"
    if verdict.answer in _SUMMARIES:
        summary = _SUMMARIES[verdict.answer]
        if risk := next((each for each in verdict.reasons if each.code in _DATA_AT_RISK), None):
            return _warn(subject, risk.code, "cannot_fail_over", summary, risk, names)
        return _warn(subject, verdict.answer, "cannot_fail_over", summary, verdict.reasons[0], names)
    if verdict.answer == MOVING and verdict.reasons:  # a failover ends with an all-clear; a mere restart does not
        return Condition(key, MOVING, rank=_RANKS[MOVING])
    if verdict.answer != YES or may_be_down:
        return Condition(key, UNKNOWN)
    workload = names.of_workload(subject)
    return Condition(
        key, WELL, "can_fail_over", _describe_all_clear, workload=workload, after_s=LASTS_S, cause=YES, is_logged=False
    )


def _warn(subject: str, state: str, task: str, summary: str, reason: Finding, names: Names) -> Condition:
    return Condition(
        f"failover/{subject}",
        state,
        task,
        partial(_describe_warning, summary, reason, names),
        workload=names.of_workload(subject),
        code=reason.code,
        after_s=LASTS_S,
        rank=_RANKS.get(state, 0),
        cause=f"{summary} ({reason.code})",
        is_logged=False,
    )


def _describe_all_clear(occasion: Occasion) -> str:
    return f"All clear: {some_of(occasion.workloads)} can fail over again"


def _describe_warning(summary: str, reason: Finding, names: Names, occasion: Occasion) -> str:
    first, *others = occasion.workloads
    why = _drop_headline(reason.text, names.of(reason.resource))
    if others and "/" in first and first in why:  # the details are those of the first
        return name_once(f"{first} {summary}: {why.rstrip('.')}. Likewise: {some_of(others)}", first)
    return f"{some_of(occasion.workloads)} {summary}: {why}"


def _drop_headline(text: str, subject: str) -> str:
    """Return a finding's text without what the alert's summary has said already."""
    headline = rf"^(?:{re.escape(subject)}|\S+) cannot fail over( or restart)?(?::|, because) "
    return re.sub(headline, lambda found: "it cannot restart either: " if found[1] else "", text)
