"""`hamgr doctor`: would a failover work here?"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import click

from hamgr.api.codes import look_up
from hamgr.api.exits import Exit
from hamgr.api.requests import CheckResult, Diagnose, Diagnosis
from hamgr.api.status import CRITICAL, MOST_OF_A_KIND, Finding, StatusDoc, shorten, some_of
from hamgr.api.verdict import Verdict, Verdicts, is_obstacle
from hamgr.api.wire import to_value
from hamgr.cli.cluster_file import read_cluster_file
from hamgr.cli.connection import open_store, target
from hamgr.cli.leader_client import ask_through
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.own_checks import rehearse_as_caller
from hamgr.cli.render.zones import explain_zone_losses, judge_zone_losses
from hamgr.cli.status import fetch_checked

DIAGNOSIS_S = 90.0
BY_CALLER = "next pods, with your rights"
_FAILED = "Something cannot fail over, or only after a wait: see FAIL above."


def render_diagnosis(diagnosis: Diagnosis) -> str:
    lines = []
    for check in diagnosis.checks:
        is_critical = any(finding.severity == CRITICAL for finding in check.findings)
        lines.append(f"{'FAIL' if is_critical else 'warn' if check.findings else 'ok':6}{check.name}")
        lines += [f"        {finding.text} [{finding.code}]" for finding in check.findings]
    return "\n".join(lines)


def _render_verdicts(verdicts: Mapping[str, Verdict]) -> Iterator[str]:
    names: dict[str, list[str]] = {}
    for name, verdict in verdicts.items():
        names.setdefault(str(verdict), []).append(name)
    return (f"Can fail over: {answer}: {some_of(each)}" for answer, each in names.items())


def _check_state(status: StatusDoc, verdicts: Iterable[Verdict], known: Diagnosis) -> CheckResult:
    """Return the findings of the status and its verdicts that the checks of the setup have not made."""
    seen = {(each.code, each.resource) for each in known.findings} | {("no-configuration", "")}
    reasons = dict.fromkeys(reason for verdict in verdicts for reason in verdict.reasons)
    found = (each for each in dict.fromkeys((*status.found, *reasons)) if (each.code, each.resource) not in seen)
    return CheckResult(
        "current state", tuple(shorten((_grade(each, is_reason=each in reasons) for each in found), MOST_OF_A_KIND))
    )


def _grade(finding: Finding, *, is_reason: bool = False) -> Finding:
    code = look_up(finding.code)
    return (
        replace(finding, severity=CRITICAL)
        if is_reason or code.ends_protection or (is_obstacle(finding) and not code.spares_resources)
        else finding
    )


@click.command()
@click.option("-f", "--file", type=click.Path(path_type=Path, readable=False), help="Check this cluster file instead.")
@output_option()
@click.pass_context
def doctor(ctx: click.Context, file: Path | None, output: str) -> int:
    """Check whether everything can fail over, and change nothing. Exits with 1 if not, or only after a wait."""
    text = read_cluster_file(file)[1] if file else ""
    with closing(open_store(target(ctx))) as store:
        diagnosis = ask_through(store, Diagnose(text), DIAGNOSIS_S)
        status = StatusDoc("") if file else fetch_checked(store)
    if own := rehearse_as_caller(target(ctx), diagnosis.findings):
        diagnosis = Diagnosis((*diagnosis.checks, CheckResult(BY_CALLER, tuple(map(_grade, own)))))
    checked = status.with_more(each for each in diagnosis.findings if each.resource)
    verdicts = dict(Verdicts(checked).judge_all())
    if not file:
        state = _check_state(status, (verdict for _, verdict in Verdicts(status).judge_all()), diagnosis)
        diagnosis = Diagnosis((*diagnosis.checks, state))
    if output != TEXT:
        failover = {name: verdict.to_value() for name, verdict in verdicts.items()}
        document = {"passed": diagnosis.passed, **to_value(diagnosis), "failover": failover}
        click.echo(as_document(document | {"zones": judge_zone_losses(checked)}, output))
    else:
        click.echo(
            "\n".join([render_diagnosis(diagnosis), "", *explain_zone_losses(checked), *_render_verdicts(verdicts)])
        )
        click.echo("No check found an obstacle to a failover." if diagnosis.passed else _FAILED)
        if not (file or status.protected or any(leaf.id != "fencing" for leaf in status.leaves())):
            click.echo("No workload is protected. To check one: hamgr protect deployment/NAME --dry-run")
    return Exit.OK if diagnosis.passed else Exit.ERROR
