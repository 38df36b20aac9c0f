"""The words of `hamgr protect` for one workload: its findings, its question, and its result."""

from collections.abc import Collection, Iterator
from dataclasses import replace

from hamgr.api.codes import COMMITS_UNSYNCED, YES
from hamgr.api.requests import Diagnosis
from hamgr.api.status import Finding
from hamgr.api.verdict import Verdict
from hamgr.cli.protect_changes import Changes, Examination
from hamgr.cli.render.diagnosis import render_diagnosis
from hamgr.cli.render.findings import explain_verdict
from hamgr.cli.render.short_doctor import is_correctable, list_problems, state_verdicts
from hamgr.kube.workloads import LABEL_PROTECT
from hamgr.protect.workloads.data_safety import ANNOTATION_ACCEPT_LOSS


def render_checks(examined: Examination, corrected: Collection[str] = ()) -> str:
    """Show the checks that have found something, and only count the others. corrected: codes to leave out."""
    checks = examined.diagnosis.checks
    found = []
    for check in checks:
        if left := tuple(examined.fix.shorten(each) for each in check.findings if each.code not in corrected):
            found.append(replace(check, findings=left))
    quiet = [each for each in checks if not each.findings]
    skipped = sum(bool(each.skipped) for each in quiet)
    counts = f"Checks passed: {len(quiet) - skipped}; skipped: {skipped}."
    return f"{render_diagnosis(Diagnosis(tuple(found)))}\n{counts} `hamgr doctor --full` lists them.\n".lstrip()


def render_short_checks(examined: Examination) -> str:
    """Show what the user should know before the question. What `protect` can correct comes with the result."""
    findings = examined.refusals or [each for each in examined.diagnosis.findings if not is_correctable(each)]
    return "\n".join(list_problems(findings))


def list_result(examined: Examination, changes: Changes, verdict: Verdict) -> Iterator[str]:
    name = examined.name
    undo = "To remove the label" if changes.has_patch or changes.sets_strategy else "To undo"
    yield f"{name} is protected. {undo}: hamgr unprotect {name}"
    yield from explain_verdict(verdict)
    yield from (f"Warning: {each.text}." for each in examined.diagnosis.findings if each.code == COMMITS_UNSYNCED)
    yield from examined.fix.summarize(is_applied=changes.has_patch, has_recreate=changes.sets_strategy)
    yield from _advise_manifest(changes)


def list_short_result(examined: Examination, changes: Changes, verdict: Verdict) -> Iterator[str]:
    name = examined.name
    fix = examined.fix
    findings = examined.diagnosis.findings
    state = "is protected" if changes.adds_label else "was already protected"
    if changes.has_patch:
        state = "has the patch" if not changes.adds_label else "is protected, has the patch"
    elif changes.sets_strategy:
        state = "has the strategy Recreate" if not changes.adds_label else "is protected, has the strategy Recreate"
    if verdict.answer == YES:
        yield f"{name} {state}, and can fail over."
    else:
        yield f"{name} {state}, but {next(state_verdicts({'it': verdict}))}"
        yield from list_problems(select_new_reasons(verdict, findings), name)

    corrected = changes.list_corrected(fix)
    if left := [each for each in findings if is_correctable(each) and each.code not in corrected]:
        yield from list_problems(left, name)
        yield f"  {fix.advise_correction(has_recreate=changes.sets_strategy)}".rstrip()
    if changes.adds_label:
        yield f"To end the protection: `hamgr unprotect {name}`"
    yield from _advise_manifest(changes)


def select_new_reasons(verdict: Verdict, shown: Collection[Finding]) -> list[Finding]:
    texts = {each.text for each in shown}
    return [each for each in verdict.reasons if each.text not in texts]


def _advise_manifest(changes: Changes) -> Iterator[str]:
    added = [f'the label {LABEL_PROTECT}: "true"'] if changes.adds_label else []
    if changes.accepts_loss:
        added.append(f'the annotation {ANNOTATION_ACCEPT_LOSS}: "true"')
    if changes.has_patch or changes.sets_strategy:
        added.append("the patch" if changes.has_patch else "the strategy Recreate")
    if added:
        yield f"If Helm or Git has its manifest, add {' and '.join(added)} there too."
