"""The short form of the doctor's findings, which `protect` uses too: verdicts, problems, and one remedy. Pure."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from hamgr.api.causes import merge_by_cause
from hamgr.api.codes import (
    ANSWERS,
    MOVING,
    NO,
    NOTICE,
    REHEARSED_BY_CALLER,
    SECRETS_UNSEEN,
    STOPPED,
    UNCHECKED,
    UNSURE,
    WAIT,
    YES,
    look_up,
)
from hamgr.api.requests import Candidate, Diagnosis
from hamgr.api.status import WARNING, Finding, by_severity, count_merged, shorten, some_of
from hamgr.api.verdict import Verdict
from hamgr.cib.text import escape_controls
from hamgr.cli.render.problems import end_sentence, merge_drains, merge_maintenance
from hamgr.protect.workloads.advice import (
    PROBE_ENDS_START,
    ROLLING_UPDATE,
    TEMPLATE_CODES,
    drop_patch,
    needs_manifest_change,
    offers_patch,
)

_ANSWERS = {
    YES: "{names} {can} fail over.",
    STOPPED: "{names} {are} stopped.",
    UNCHECKED: "hamgr has not checked yet whether {names} {can} fail over.",
    UNSURE: "hamgr cannot tell whether {names} {can} fail over.",
    WAIT: "{names} {can} fail over only after a wait.",
    MOVING: "{names} {can} be checked only after the failover or start that is in progress.",
    NO: "{names} {can} NOT fail over.",
}
_HEADLINES = {
    "ignores-sigterm": "every stop waits out the grace period and ends in a crash (mysqld_safe ignores SIGTERM)",
    PROBE_ENDS_START: "a probe can kill the server during a long crash recovery",
    ROLLING_UPDATE: "with the strategy RollingUpdate, an upgrade can run two servers on the disk, or block failovers",
}
_RECLAIM = "deleting a database's claim also deletes its disk (reclaim policy Delete); see `hamgr doctor --full`"
_SETTLED = (REHEARSED_BY_CALLER, SECRETS_UNSEEN)
_MOST_LISTED = 3  # problems of one code, or workloads to correct


def state_verdicts(verdicts: Mapping[str, Verdict], can: str = "can") -> Iterator[str]:
    """Yield a sentence for each answer, the worst first. can: the verb, such as "could"."""
    for answer in reversed(ANSWERS):
        if names := [name for name, verdict in verdicts.items() if verdict.answer == answer]:
            yield _ANSWERS[answer].format(names=some_of(names), can=can, are="are" if len(names) > 1 else "is")


def is_correctable(finding: Finding) -> bool:
    """Return whether a flag of `protect` corrects it, or prints the change. A claim has no template."""
    return finding.code in _HEADLINES and offers_patch(finding) and "/pvc/" not in finding.resource


def list_problems(findings: Iterable[Finding], subject: str = "", *, is_overview: bool = False) -> Iterator[str]:
    """Yield a line for each cause, the worst first.

    subject: a workload that needs no naming. is_overview: of many obstacles with one code, only count the later ones.
    """
    found = _drop_settled(list(merge_maintenance(by_severity(findings))))
    if any(each.code == "single-hamgrd" and each.resource for each in found):
        found = [each for each in found if each.code != "single-hamgrd" or each.resource]

    # The doctor makes every obstacle critical, and critical findings would not be merged with their cause.
    serious = [replace(each, severity=WARNING) for each in found if _is_serious(each)]
    notices = dict.fromkeys(_abridge(each, subject) for each in found if not _is_serious(each))
    causes = merge_by_cause(merge_drains(serious))
    for each in (*(shorten(causes, _MOST_LISTED) if is_overview else causes), *shorten(notices, _MOST_LISTED)):
        text = each.text.removeprefix(f"{subject} cannot fail over: ")
        yield f"  ! {escape_controls(end_sentence(text))}"


def _drop_settled(findings: Sequence[Finding]) -> list[Finding]:
    """Leave out a check that passed with the caller's rights, and hamgrd's notice that it could not make that check."""
    checked = {each.resource for each in findings if each.code == REHEARSED_BY_CALLER}
    return [each for each in findings if each.resource not in checked or each.code not in _SETTLED]


def _is_serious(finding: Finding) -> bool:
    return look_up(finding.code).severity != NOTICE


def _abridge(finding: Finding, subject: str) -> Finding:
    if finding.code == "reclaim-policy-delete":
        return replace(finding, text=_RECLAIM)
    if finding.code == "unprotected":
        return replace(finding, text=finding.text.replace(" stays down", " is not protected, and stays down", 1))
    if not is_correctable(finding):
        return finding
    name = "" if finding.resource == subject else f"{finding.resource}: "
    return replace(finding, text=f"{name}{_HEADLINES[finding.code]}")


def list_corrections(findings: Iterable[Finding], subject: str = "") -> Iterator[str]:
    """Yield the problems that `protect` corrects, and after those of each workload its command."""
    by_workload: dict[str, list[Finding]] = {}
    for each in filter(is_correctable, findings):
        by_workload.setdefault(each.resource, []).append(each)
    for name, found in by_workload.items():
        yield from list_problems(found, subject)
        yield f"  {_advise_correction(name, found)}"


def list_overview(findings: Sequence[Finding], others: Iterable[Finding], subject: str = "") -> Iterator[str]:
    """Yield the problems and then the corrections, a few of each kind. others: findings that get no correction."""
    correctable = list(filter(is_correctable, findings))
    codes = {each.code for each in correctable}
    counts = [each for each in findings if each.code in codes and count_merged(each) > 1]
    problems = (each for each in (*findings, *others) if not is_correctable(each) and each not in counts)
    yield from list_problems(problems, subject, is_overview=True)

    names = list(dict.fromkeys(each.resource for each in correctable))
    left_out = set(names[_MOST_LISTED:]) if len(names) > _MOST_LISTED + 1 else set()
    yield from list_corrections((each for each in correctable if each.resource not in left_out), subject)
    if more := sum(each.resource in left_out for each in correctable) + sum(map(count_merged, counts)):
        yield f"  ! and {more} more that `protect` can correct."


def _advise_correction(name: str, found: Sequence[Finding]) -> str:
    them = name_problems(len({each.code for each in found}))
    if not any(each.code in TEMPLATE_CODES for each in found):
        also = ", and then set Recreate in the manifest too" if needs_manifest_change(found[0]) else ""
        return f"To correct {them} without a restart, run `hamgr protect {name} --recreate`{also}."
    if any(map(needs_manifest_change, found)):
        return f"To correct {them} in your chart or manifest: `hamgr protect {name} --fix --dry-run` prints the YAML."
    return f"To correct {them} with one restart: `hamgr protect {name} --fix`"


def name_problems(count: int) -> str:
    return {1: "that", 2: "both"}.get(count, f"these {count}")


def select_for_candidate(candidate: Candidate) -> list[Finding]:
    """Return what to say of an unprotected workload. If `protect` would refuse it, other findings can wait."""
    refusals = [each for each in candidate.findings if look_up(each.code).refuses]
    selected = []
    for each in refusals or candidate.findings:
        if each.code == ROLLING_UPDATE:
            problem = drop_patch(each)
            selected.append(replace(problem, text=f"{problem.text}. `protect` offers to correct that"))
        else:
            selected.append(each)
    return selected


def count_checks(diagnosis: Diagnosis) -> str:
    quiet = [each for each in diagnosis.checks if not each.findings]
    passed = sum(not each.skipped for each in quiet)
    return f"{passed} check{'s' * (passed != 1)} passed (--full shows all)."
