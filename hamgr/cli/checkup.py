"""Runs the doctor's checks, with or without a leader, and renders them in full. For `doctor` and `report`."""

from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path

from hamgr.api.codes import look_up
from hamgr.api.exits import Exit
from hamgr.api.requests import Candidate, CheckResult, Diagnose, Diagnosis
from hamgr.api.status import CRITICAL, MOST_OF_A_KIND, Finding, StatusDoc, count_merged, shorten
from hamgr.api.verdict import Verdict, Verdicts, is_obstacle
from hamgr.cli.absence import Absence, find_pod_problems, open_preview, open_running_store
from hamgr.cli.connection import Target, open_store
from hamgr.cli.current_status import fetch_checked
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.leader_client import DIAGNOSIS_S, ask_through
from hamgr.cli.own_checks import BY_CALLER, rehearse_as_caller
from hamgr.cli.render.diagnosis import render_candidates, render_diagnosis, render_verdicts
from hamgr.cli.render.zones import explain_zone_losses
from hamgr.doctor.own_pods import PodProblem
lazy from hamgr.cli.cluster_file import read_cluster_file

_FAILED = "Something cannot fail over, or only after a wait: see FAIL above."
NOTHING_PROTECTED = "No workload is protected, so nothing fails over yet."


@dataclass(frozen=True, slots=True)
class Checkup:
    """condition: under which the verdicts on the candidates hold. blindness: as in `Preview`. pods: why hamgr's own
    do not run."""

    diagnosis: Diagnosis
    status: StatusDoc
    condition: str
    conclusion: str
    code: int
    is_installed: bool | None = True
    blindness: str = ""
    pods: tuple[PodProblem, ...] = ()
    has_leader: bool = True


def _check_state(status: StatusDoc, verdicts: Iterable[Verdict], known: Diagnosis) -> CheckResult:
    """Return the findings of the status and its verdicts that the checks of the setup have not made."""
    seen = {(each.code, each.resource) for each in known.findings} | {("no-configuration", "")}
    reasons = dict.fromkeys(reason for verdict in verdicts for reason in verdict.reasons)
    found = (each for each in dict.fromkeys((*status.found, *reasons)) if (each.code, each.resource) not in seen)
    graded = (_grade(each, is_reason=each in reasons) for each in found)
    counted = {(each.code, each.severity) for each in known.findings if count_merged(each) > 1}
    new = (each for each in graded if (each.code, each.severity) not in counted)
    return CheckResult("current state", tuple(shorten(new, MOST_OF_A_KIND)))


def _grade(finding: Finding, *, is_reason: bool = False) -> Finding:
    code = look_up(finding.code)
    return (
        replace(finding, severity=CRITICAL)
        if is_reason or code.ends_protection or (is_obstacle(finding) and not code.spares_resources)
        else finding
    )


def _add_state(candidate: Candidate, status: StatusDoc) -> Candidate:
    """Add what stops every failover from its nodes now, such as maintenance."""
    general = (each for each in status.found if not each.resource and each.node in ("", *candidate.nodes))
    found = (each for each in general if is_obstacle(each) and each.code != "no-configuration")
    return replace(candidate, findings=tuple(dict.fromkeys((*candidate.findings, *found))))


def _examine_with_leader(where: Target, file: Path | None) -> Checkup:
    """Raises Absence."""
    text = read_cluster_file(file)[1] if file else ""
    with closing(open_running_store(where, open_store)) as store:
        diagnosis = ask_through(store, Diagnose(text, with_candidates=True), DIAGNOSIS_S)
        status = StatusDoc("") if file else fetch_checked(store)
    candidates = tuple(_add_state(each, status) for each in diagnosis.candidates)
    if own := rehearse_as_caller(where, diagnosis.findings):
        diagnosis = Diagnosis((*diagnosis.checks, CheckResult(BY_CALLER, tuple(map(_grade, own)))))
    checked = status.with_more(each for each in diagnosis.findings if each.resource)
    if not file:
        state = _check_state(status, (verdict for _, verdict in Verdicts(status).judge_all()), diagnosis)
        diagnosis = Diagnosis((*diagnosis.checks, state))
    if not diagnosis.passed:
        conclusion = _FAILED
    elif not (file or status.protected or any(leaf.id != "fencing" for leaf in status.leaves())):
        conclusion = NOTHING_PROTECTED
    else:
        conclusion = f"No check found an obstacle to a failover{' of what hamgr protects' if candidates else ''}."
    code = Exit.OK if diagnosis.passed else Exit.ERROR
    if pods := () if file else tuple(find_pod_problems(where)):
        causes = (f"{each.text}." for each in pods)
        conclusion = "\n".join((conclusion, "Some of hamgr's own pods are not ready.", *causes))
    diagnosis = replace(diagnosis, candidates=candidates)
    return Checkup(diagnosis, checked, "if you protected them", conclusion, code, pods=pods)


def _examine_alone(where: Target, absence: Absence, *, with_dry_runs: bool) -> Checkup:
    with open_as_user(where) as kube:
        preview = open_preview(kube, where)
        diagnosis = preview.diagnose(with_dry_runs=with_dry_runs)
    conclusion = f"{absence}."
    if preview.blindness:
        conclusion = (
            f"There may be workloads that you cannot see. Ask a cluster administrator to run this.\n{conclusion}"
        )
    elif not diagnosis.candidates:
        conclusion = f"Found no workload with a ReadWriteOnce disk to protect.\n{conclusion}"
    condition = "if it ran with the suggested values and its default fencing"
    report = Checkup(diagnosis, StatusDoc(""), condition, conclusion, absence.code, absence.is_installed)
    return replace(report, blindness=preview.blindness, pods=tuple(map(PodProblem, absence.causes)), has_leader=False)


def render_checkup(report: Checkup, where: Target) -> Iterator[str]:
    yield f"{render_diagnosis(report.diagnosis)}\n"
    yield from render_candidates(
        f"Could hamgr fail over these workloads, {report.condition}?", report.diagnosis.candidates
    )
    yield from explain_zone_losses(report.status)
    yield from render_verdicts(dict(Verdicts(report.status).judge_all()))
    yield report.conclusion
    yield from warn_of_context(where)


def warn_of_context(where: Target) -> Iterator[str]:
    if where.kubernetes and (where.kubernetes.context or where.kubernetes.kubeconfig):
        yield "The printed commands use your current context. Switch it to this cluster before you paste one."


def examine_cluster(where: Target, file: Path | None = None, *, with_dry_runs: bool = True) -> Checkup:
    try:
        return _examine_with_leader(where, file)
    except Absence as absence:
        if file:
            raise
        return _examine_alone(where, absence, with_dry_runs=with_dry_runs)


def render_full_doctor(where: Target) -> str:
    """Return the doctor's findings as `--full` prints them. Raises CommandError, StoreError."""
    return "\n".join(render_checkup(examine_cluster(where), where))
