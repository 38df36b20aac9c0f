"""`hamgr adopt`: puts a running Deployment or StatefulSet under hamgr."""

import click

from hamgr.api.codes import NO, YES
from hamgr.api.exits import Exit
from hamgr.api.status import StatusDoc
from hamgr.api.verdict import Verdicts, judge
from hamgr.cli.change import difference
from hamgr.cli.connection import target
from hamgr.cli.exits import CommandError
from hamgr.cli.handover import (
    handover_options,
    interrupt_on_termination,
    open_workload,
    require_no_schedule,
)
from hamgr.cli.leader_client import confirm
from hamgr.cli.printed_steps import preview_patches, render_steps
from hamgr.cli.render.diagnosis import render_diagnosis
from hamgr.resources.adoption import adopting
from hamgr.resources.adoption.steps import rehearse_phases
from hamgr.resources.adoption.workload import Workload


def _describe(adoption: adopting.Adoption, workload: Workload) -> str:
    patches = preview_patches(adoption.list_phases())
    if not adoption.is_new:
        return f"{workload} is in the cluster file already.\n{patches}\n"
    before = adoption.before.text if adoption.before.is_applied else ""
    grace_s = workload.pod_spec.get("terminationGracePeriodSeconds", 30)
    changes = difference(before, adoption.after.text, "cluster file", "after the adoption")
    if not adoption.restarts:
        return f"{changes}\n\nExpected downtime: none. hamgr takes its running pod back.\n"
    return (
        f"{changes}\n\n{patches}\n\n"
        f"Expected downtime: one restart. The pod gets up to {grace_s} s to stop, then its disk is detached and "
        "attached again, and the application starts.\n"
        "While hamgr is down, a deleted pod is replaced only once, and only if it has a parked pod. After that, "
        "`hamgr release` brings the workload back.\n"
    )


def _report_verdict(status: StatusDoc, ids: set[str], workload: Workload) -> None:
    tops = [top for top in status.resources if any(leaf.id in ids for leaf in top.leaves())]
    nodes = sorted({node for leaf in status.leaves() if leaf.id in ids for node in leaf.nodes})
    verdict = judge(reason for top in tops for reason in Verdicts(status).judge_resource(top).reasons)
    subjects = (*ids, *(top.id for top in tops), *nodes)
    found = (each for each in status.findings if (each.resource or each.node) in subjects)
    for finding in dict.fromkeys((*verdict.reasons, *found)):
        click.echo(f"Warning: {finding.text}", err=True)
    if not nodes or verdict.answer == NO:
        raise CommandError(f"{workload} is adopted but cannot fail over now: see `hamgr status`")
    answer = " and can fail over" if verdict.answer == YES else f". Can fail over: {verdict}"
    click.echo(f"{workload} serves on {nodes[0]}{answer}. To undo: hamgr release {workload}")


@click.command()
@click.argument("workload", metavar="KIND/NAME")
@click.option("--agent", type=click.Choice(["mariadb", "pod"]), help="[default: mariadb for MariaDB and MySQL images]")
@handover_options
@click.pass_context
def adopt(
    ctx: click.Context, /, *, workload: str, agent: str, namespace: str, yes: bool, dry_run: bool, timeout: float
) -> int:
    """Let hamgr run a Deployment or StatefulSet of one replica, such as deployment/mariadb. It restarts once."""
    with open_workload(target(ctx), workload, namespace, timeout) as (leader, handover):
        adoption = adopting.Adoption.read(leader, handover, agent or "")
        if adoption.is_new:
            require_no_schedule(handover, "adopt")
        diagnosis = adoption.diagnose()
        click.echo(f"{render_diagnosis(diagnosis)}\n", err=True)
        adoption.check(diagnosis)
        rehearse_phases(adoption.list_phases(), handover, leader, only_prints=dry_run)
        if dry_run:
            click.echo(
                render_steps(adoption.list_phases()) + ("" if adoption.is_new else adoption.after.text), nl=False
            )
            return Exit.OK
        click.echo(_describe(adoption, handover.workload))
        confirm(f"Adopt {handover.workload}?", yes)
        interrupt_on_termination()
        adoption.run()
        adoption.await_parked_pod()
        _report_verdict(leader.read_status(), adoption.ids, handover.workload)
    return Exit.OK
