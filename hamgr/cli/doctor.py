"""`hamgr doctor`: would a failover work here?"""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import click

from hamgr.api.codes import CORDONED, STOPPED, YES
from hamgr.api.exits import Exit
from hamgr.api.part_names import Names
from hamgr.api.requests import Candidate
from hamgr.api.status import Finding
from hamgr.api.verdict import Verdicts, is_obstacle, judge
from hamgr.api.wire import to_value
from hamgr.cli.checkup import (
    NOTHING_PROTECTED,
    Checkup,
    examine_cluster,
    render_checkup,
    warn_of_context,
)
from hamgr.cli.connection import Target, target
from hamgr.cli.exits import CommandError
from hamgr.cli.helm_values import describe_missing_values, fetch_values
from hamgr.cli.output import TEXT, as_document, full_option, output_option
from hamgr.cli.render.problems import assign_to_workloads
from hamgr.cli.render.short_doctor import (
    count_checks,
    list_overview,
    list_problems,
    select_for_candidate,
    state_verdicts,
)
from hamgr.cli.render.zones import judge_zone_losses
from hamgr.cli.screen import fitted, wants_short_form


def _suggest_values(where: Target, report: Checkup) -> tuple[dict[str, object], str]:
    """Raises CommandError."""
    if report.blindness:
        raise CommandError(report.blindness, Exit.NO_PERMISSION)
    workloads = (*report.diagnosis.candidates, *(Candidate(each.id) for each in report.status.protected))
    return fetch_values(where, workloads, is_new=report.is_installed is False)


def _describe(report: Checkup) -> dict[str, object]:
    candidates = {
        each.workload: judge(each.findings).to_value()
        | {"notices": [to_value(one) for one in each.findings if not is_obstacle(one)]}
        for each in report.diagnosis.candidates
    }
    return {
        "passed": report.code == Exit.OK,
        **to_value(report.diagnosis),
        "failover": {name: verdict.to_value() for name, verdict in Verdicts(report.status).judge_all()},
        "zones": judge_zone_losses(report.status),
        "installed": report.is_installed,
        "conclusion": report.conclusion,
        "own-pods": [each.text for each in report.pods],
        "candidates": candidates,
    }


def _render_short(report: Checkup, where: Target, values: Mapping[str, object] | None) -> Iterator[str]:
    """The verdict, a line for each problem, and what to do next. values: the suggested ones, if any."""
    diagnosis = report.diagnosis
    of_candidates = [finding for each in diagnosis.candidates for finding in select_for_candidate(each)]
    if report.has_leader:
        yield from _list_results(report, of_candidates)
        yield f"{count_checks(diagnosis)} {describe_missing_values(where, values)}".rstrip()
    elif report.is_installed is False:
        yield from state_verdicts({each.workload: judge(each.findings) for each in diagnosis.candidates}, "could")
        yield from list_problems((*diagnosis.findings, *of_candidates), is_overview=True)
        yield f"{report.conclusion} {count_checks(diagnosis)}"
        if values is not None:
            yield "Next: build the image as hamgr's README shows, and run `kubectl hamgr install --image NAME`."
    else:  # what a hamgr that ran could do would read like good news
        yield report.conclusion
        yield from list_problems(diagnosis.findings)
    yield from warn_of_context(where)


def _list_results(report: Checkup, of_candidates: Sequence[Finding]) -> Iterator[str]:
    names = Names(report.status.adopted)
    verdicts = {names.of_workload(name): verdict for name, verdict in Verdicts(report.status).judge_workloads()}
    findings = assign_to_workloads(report.diagnosis.findings, names)
    subjects = {*verdicts, *(each.resource for each in findings if each.resource)}
    subject = min(subjects) if len(subjects) == 1 else ""
    if report.code != Exit.OK and all(each.answer in (YES, STOPPED) for each in verdicts.values()):
        yield "A check has FAILED: see the first problem below."
    yield from state_verdicts(verdicts) if verdicts else [NOTHING_PROTECTED]
    is_drained = any(CORDONED in each.data for each in (*findings, *of_candidates))  # so a pod of hamgr has no node
    yield from (f"  ! {each.text}." for each in report.pods if not (is_drained and each.is_unschedulable))
    yield from list_overview(findings, of_candidates, subject)


@click.command()
@click.option("-f", "--file", type=click.Path(path_type=Path, readable=False), help="Check this cluster file instead.")
@click.option(
    "--values", "only_values", is_flag=True, help="Print only the Helm values for this cluster, and exit with 0."
)
@full_option()
@output_option()
@click.pass_context
def doctor(
    ctx: click.Context,
    file: Path | None,
    output: str,
    only_values: bool = False,
    *,
    full: bool = False,
) -> int:
    """Check whether everything can fail over, and change nothing. Exits with 1 if not, or only after a wait.

    It also judges each unprotected workload with a ReadWriteOnce disk, and suggests Helm values. That works before
    hamgr is installed, and the exit code is then 105.
    """
    where = target(ctx) or Target()
    if file and only_values:
        raise click.UsageError("--file and --values cannot be combined: choose one", ctx)
    report = examine_cluster(where, file, with_dry_runs=not only_values)
    values, values_file = None, ""
    try:
        if only_values or (where.open is not None and not file):
            values, values_file = _suggest_values(where, report)
    except CommandError as error:
        values_file = f"No Helm values are suggested: {error}"
        if only_values:
            raise CommandError(f"cannot suggest Helm values: {error}", error.code) from None
    if only_values:
        click.echo(as_document(values, output) if output == "json" else values_file)
        return Exit.OK
    if output != TEXT:
        click.echo(as_document(_describe(report) | {"values": values}, output))
    elif wants_short_form(report.status if report.has_leader else None, full=full):
        click.echo(fitted("\n".join(_render_short(report, where, values))))
    else:
        is_down = bool(report.pods) and report.code == Exit.UNAVAILABLE  # the values would hide the cause
        click.echo("\n".join((*render_checkup(report, where), "", "" if is_down else values_file)).rstrip())
    return report.code
