"""`hamgr doctor`: would a failover work here?"""

from __future__ import annotations

from contextlib import closing
from dataclasses import replace
from pathlib import Path

import click

from hamgr.api.exits import Exit
from hamgr.api.requests import CheckResult, Diagnose, Diagnosis
from hamgr.api.status import BLOCKS_FAILOVER, CRITICAL, Finding, some_of
from hamgr.api.wire import to_value
from hamgr.cli.cluster_file import read_cluster_file
from hamgr.cli.connection import open_store, target
from hamgr.cli.leader_client import ask_through
from hamgr.cli.name_check import published
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.status import fetch
from hamgr.store.store import Store

DIAGNOSIS_S = 90.0
_FAILED = "At least one resource cannot fail over: see FAIL above."


def render_diagnosis(diagnosis: Diagnosis) -> str:
    lines = []
    for check in diagnosis.checks:
        is_critical = any(finding.severity == CRITICAL for finding in check.findings)
        lines.append(f"{'FAIL' if is_critical else 'warn' if check.findings else 'ok':6}{check.name}")
        lines += [f"        {finding.text} [{finding.code}]" for finding in check.findings]
    return "\n".join(lines)


def _check_state(store: Store, known: Diagnosis) -> CheckResult:
    """Return the status's findings that the checks of the setup have not made."""
    status, codes = fetch(store)[0], {finding.code for finding in known.findings} | {"no-configuration"}
    found = [replace(one, severity=CRITICAL) if one.code in BLOCKS_FAILOVER else one for one in status.findings]
    if unmanaged := [leaf.id for leaf in status.leaves() if leaf.maintenance or not (leaf.managed or leaf.blocked)]:
        text = f"hamgr may not move {some_of(unmanaged)}. Run `hamgr manage` or `hamgr maintenance off`"
        found.append(Finding("resource-unmanaged", text, CRITICAL))
    return CheckResult("current state", tuple(finding for finding in found if finding.code not in codes))


@click.command()
@click.option("-f", "--file", type=click.Path(path_type=Path, readable=False), help="Check this cluster file instead.")
@output_option()
@click.pass_context
def doctor(ctx: click.Context, file: Path | None, output: str) -> int:
    """Check whether a failover would work, and change nothing. Exits with 1 if it would not."""
    text = read_cluster_file(file)[1] if file else ""
    with closing(open_store(target(ctx))) as store:
        diagnosis = ask_through(store, Diagnose(text), DIAGNOSIS_S)
        if not file:
            diagnosis = Diagnosis((*diagnosis.checks, _check_state(store, diagnosis)))
        status = published(store)
        is_empty = not (file or status.protected or any(leaf.id != "fencing" for leaf in status.leaves()))
    if output != TEXT:
        click.echo(as_document({"passed": diagnosis.passed, **to_value(diagnosis)}, output))
    else:
        click.echo(render_diagnosis(diagnosis))
        click.echo("\nNo check found an obstacle to a failover." if diagnosis.passed else f"\n{_FAILED}")
        if is_empty:
            click.echo("No workload is protected yet. To check one: hamgr protect deployment/NAME --dry-run")
    return Exit.OK if diagnosis.passed else Exit.ERROR
