"""`hamgr adopt`: puts a running Deployment or StatefulSet under hamgr."""

from __future__ import annotations

from collections.abc import Mapping

import click

from hamgr.api.codes import NO, YES
from hamgr.api.exits import Exit
from hamgr.api.status import StatusDoc
from hamgr.api.verdict import Verdicts, judge
from hamgr.cli.change import difference
from hamgr.cli.connection import target
from hamgr.cli.doctor import render_diagnosis
from hamgr.cli.exits import CommandError
from hamgr.cli.handover import (
    handover_options,
    interrupt_on_termination,
    open_workload,
)
from hamgr.cli.leader_client import confirm
from hamgr.cli.printed_steps import preview_patches, render_steps
from hamgr.cli.store_leader import as_leader
from hamgr.resources.adoption import adopting
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.leader import Leader
from hamgr.resources.adoption.steps import rehearse_phases
from hamgr.resources.adoption.workload import Workload
from hamgr.store.store import Store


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


class Adoption:
    """The stages of the command. Raises AdoptionError, CommandError, KubeError, StoreError."""

    read = adopting.Adoption.read

    def __init__(
        self, store: Store | Leader, handover: Handover, agent: str, login: Mapping[str, str] | None = None
    ) -> None:
        self._leader, self._handover = as_leader(store), handover
        self._planned = self.read(self._leader, handover, agent, login)
        self.is_new = self._planned.is_new

    def check(self) -> None:
        diagnosis = self._planned.diagnose()
        click.echo(f"{render_diagnosis(diagnosis)}\n", err=True)
        self._planned.check(diagnosis)

    def check_changes(self, *, only_prints: bool = False) -> None:
        rehearse_phases(self._planned.list_phases(), self._handover, self._leader, only_prints=only_prints)

    def render_for_git(self) -> str:
        return render_steps(self._planned.list_phases()) + ("" if self.is_new else self._planned.after.text)

    def describe(self) -> str:
        return _describe(self._planned, self._handover.workload)

    def run(self) -> None:
        self._planned.run()

    def await_protection(self) -> None:
        self._planned.await_parked_pod()
        _report_verdict(self._leader.read_status(), self._planned.ids, self._handover.workload)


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
        adoption = Adoption(leader, handover, agent or "")
        adoption.check()
        adoption.check_changes(only_prints=dry_run)
        if dry_run:
            click.echo(adoption.render_for_git(), nl=False)
            return Exit.OK
        click.echo(adoption.describe())
        confirm(f"Adopt {handover.workload}?", yes)
        interrupt_on_termination()
        adoption.run()
        adoption.await_protection()
    return Exit.OK
