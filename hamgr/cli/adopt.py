"""`hamgr adopt`: puts a running Deployment or StatefulSet under hamgr."""

from __future__ import annotations

import textwrap
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace

import click

from hamgr.adoption.handover import Handover
from hamgr.adoption.resources import add_group, find_application, find_resources
from hamgr.adoption.workload import AdoptionError, Patch, Workload
from hamgr.api.codes import NO, YES, look_up
from hamgr.api.exits import Exit
from hamgr.api.requests import AskRest, CheckResult, Diagnose, Diagnosis
from hamgr.api.status import CRITICAL, Finding
from hamgr.api.verdict import Verdicts, judge
from hamgr.cib.model import Primitive
from hamgr.cli.change import Change, check_file, difference
from hamgr.cli.connection import target
from hamgr.cli.doctor import DIAGNOSIS_S, render_diagnosis
from hamgr.cli.exits import CommandError
from hamgr.cli.handover import (
    UNDO_S,
    connect,
    handover_options,
    interrupt_on_termination,
    read_configuration,
    render_patches,
    report,
)
from hamgr.cli.leader_client import ask_through, confirm
from hamgr.cli.name_check import published
from hamgr.cli.release import Release
from hamgr.cli.revisions import require_ours, write
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.homes import HOMES
from hamgr.doctor.lenders import MANAGERS_CHECK
from hamgr.kube.connection import find_namespace
from hamgr.kube.objects import (
    name_of,
)
from hamgr.kube.workloads import is_adopted
from hamgr.store.membership import MEMBERS, members_of
from hamgr.store.store import Store

_PARKING_S = 60.0


class Adoption:
    """Reads what an adoption needs. Raises AdoptionError, CommandError, KubeError, StoreError."""

    def __init__(self, store: Store, handover: Handover, agent: str, login: Mapping[str, str] | None = None) -> None:
        self._store, self._handover = store, handover
        workload = self._workload = handover.workload
        self._revision, self._before, file = read_configuration(store)
        self.is_new = find_application(file, workload) is None
        if self.is_new and (obstacles := list(handover.find_obstacles())):
            raise AdoptionError(f"cannot adopt {workload}: {'; '.join(obstacles)}")
        if self._revision is None and (homes := store.get(HOMES)) and homes.value:  # a new file would stop them
            raise AdoptionError("hamgr has records of resources but no cluster file: run `hamgr config restore` first")
        running_as = handover.find_running_resource(store.config.cluster) if self.is_new else ""
        self._restarts = self.is_new and not running_as
        handover.require_current_data()
        services = workload.find_services(handover.kube)
        self._after = self._before
        if self.is_new:
            self._after = add_group(
                self._before, file, workload, list(map(name_of, services)), agent, running_as, login
            )
        file = check_file(Change(self._after, f"the cluster file with {workload}"))
        self._parts = [part for part in find_resources(file, workload) if isinstance(part, Primitive)]
        named = {holdings_of(part).service for part in self._parts}
        self._services = [service for service in services if name_of(service) in named]
        self._is_upgraded = False  # whether every hamgrd labels parked pods
        self._ids = {part.id for part in self._parts}

    @property
    def _service_patches(self) -> list[Patch]:
        return [self._workload.lend_service(service, parked_too=self._is_upgraded) for service in self._services]

    @property
    def _patches(self) -> list[Patch]:
        unmark = self._handover.make_mark_patches(given_back=False)
        return [self._workload.make_patch(lent=True), *self._service_patches, *unmark]

    def check(self) -> None:
        """Print the doctor's findings about this workload, and refuse if it could not fail over."""

        def matters(finding: Finding) -> bool:
            return finding.resource in ("", *self._ids) and finding.code != "service-selector"  # that gets patched

        checks = ask_through(self._store, Diagnose(self._after), DIAGNOSIS_S).checks
        versions = {member.version for member in members_of(self._store.read(MEMBERS)).values()}
        self._is_upgraded = len(versions) == 1 and any(one.name == MANAGERS_CHECK for one in checks)  # came together
        diagnosis = Diagnosis(tuple(CheckResult(one.name, tuple(filter(matters, one.findings))) for one in checks))
        click.echo(f"{render_diagnosis(diagnosis)}\n", err=True)
        if any(each.severity == CRITICAL and _is_refused(each.code) for each in diagnosis.findings):
            raise CommandError(f"cannot adopt {self._workload}: a failover would not work. Nothing was changed")

    def check_changes(self) -> None:
        if self.is_new:
            require_ours(self._store)
            if self._revision and published(self._store).maintenance:
                raise AdoptionError("hamgr starts nothing in maintenance mode: run `hamgr maintenance off` first")
        self._handover.require_rights()
        for patch in self._patches:
            patch.apply(self._handover.kube, dryRun="All")

    def render_for_git(self) -> str:
        commands = textwrap.indent(render_patches(self._patches), "#   ")
        return f"# Make these changes, and apply this file once the workload's pod is gone:\n{commands}\n{self._after}"

    def describe(self) -> str:
        if not self.is_new:
            return f"{self._workload} is in the cluster file already.\n{render_patches(self._patches)}\n"
        before = self._before if self._revision else ""
        grace_s = self._workload.pod_spec.get("terminationGracePeriodSeconds", 30)
        changes = difference(before, self._after, "cluster file", "after the adoption")
        if not self._restarts:
            return f"{changes}\n\nExpected downtime: none. hamgr takes its running pod back.\n"
        return (
            f"{changes}\n\n{render_patches(self._patches)}\n\n"
            f"Expected downtime: one restart. The pod gets up to {grace_s} s to stop, then its disk is detached and "
            "attached again, and the application starts.\n"
            "While hamgr is down, a deleted pod is replaced only once, and only if it has a parked pod. After that, "
            "`hamgr release` brings the workload back.\n"
        )

    def run(self) -> None:
        """Return once the workload serves under hamgr. A new adoption that fails or is interrupted is undone."""
        handover, is_written = self._handover, False
        try:
            handover.stop_own_pod()
            handover.mark_claims(given_back=False)
            handover.label_active_pod()
            for patch in self._service_patches:  # only now: a terminating pod may serve until its end
                patch.apply(handover.kube)
            if self._restarts:
                handover.await_detach()
            if self.is_new:
                is_written = True  # even a write that fails may have arrived
                write(self._store, self._revision, self._after, f"adopt {self._workload}")
            handover.wait(self._find_unstarted)
        except (Exception, KeyboardInterrupt):
            if self._restarts and (self._workload.spec.get("replicas") != 0 or is_adopted(self._workload.obj)):
                self._undo(is_written=is_written)
            raise

    def _undo(self, *, is_written: bool) -> None:
        kube, name = self._handover.kube, str(self._workload)
        report(f"The adoption did not finish. Restoring {name}; if that fails, run `adopt` or `release` again.")
        workload = Workload.read(kube, name, self._workload.namespace)
        handover = replace(self._handover, workload=workload, timeout_s=max(self._handover.timeout_s, UNDO_S))
        if is_adopted(workload.obj):
            handover.stop_own_pod()  # a Deployment would start its next pod beside one that is terminating
            if is_written:
                Release(self._store, handover).run()
            else:
                for patch in filter(None, map(workload.restore_service, workload.find_services(kube))):
                    patch.apply(kube)
                handover.give_back()
        report(f"{name} runs without hamgr again.")

    def _find_unstarted(self) -> str:
        status = published(self._store)
        leaves = {leaf.id: leaf for leaf in status.leaves()}
        for part in self._parts:
            if (leaf := leaves.get(part.id)) and leaf.nodes and not (leaf.pending or leaf.failed):
                continue
            for failure in status.failed:
                if (failure.resource, failure.task) == (part.id, "start") and status.transition is None:
                    raise AdoptionError(f"{part.id} failed to start on {failure.node}: {failure.reason}")
            causes = (f" ({one.text})" for one in status.findings if (one.resource, one.code) == (part.id, "waits"))
            return f"hamgr to start {part.id}{next(causes, '')}"
        return ""

    def await_protection(self) -> None:
        def find_pending() -> str:
            rest = ask_through(self._store, AskRest())
            if rest.doing or rest.status_lags:
                return "hamgr to check the failover"
            parking = (leaf.parking for leaf in published(self._store).leaves() if leaf.id in self._ids)
            return next((f"the parked pod on {nodes[0]}" for nodes in parking if nodes), "")

        with suppress(AdoptionError):  # a parked pod only saves time
            replace(self._handover, timeout_s=_PARKING_S).wait(find_pending)
        status = published(self._store)
        tops = [top for top in status.resources if any(leaf.id in self._ids for leaf in top.leaves())]
        nodes = sorted({node for leaf in status.leaves() if leaf.id in self._ids for node in leaf.nodes})
        verdict = judge(reason for top in tops for reason in Verdicts(status).judge_resource(top).reasons)
        subjects = (*self._ids, *(top.id for top in tops), *nodes)
        found = (each for each in status.findings if (each.resource or each.node) in subjects)
        for finding in dict.fromkeys((*verdict.reasons, *found)):
            click.echo(f"Warning: {finding.text}", err=True)
        if not nodes or verdict.answer == NO:
            raise CommandError(f"{self._workload} is adopted but cannot fail over now: see `hamgr status`")
        answer = " and can fail over" if verdict.answer == YES else f". Can fail over: {verdict}"
        click.echo(f"{self._workload} serves on {nodes[0]}{answer}. To undo: hamgr release {self._workload}")


def _is_refused(code: str) -> bool:
    """An adoption restarts the pod, so it also needs a second node."""
    return look_up(code).refuses or code in ("no-second-node", "no-room")


@click.command()
@click.argument("workload", metavar="KIND/NAME")
@click.option("--agent", type=click.Choice(["mariadb", "pod"]), help="[default: mariadb for MariaDB and MySQL images]")
@handover_options
@click.pass_context
def adopt(
    ctx: click.Context, /, *, workload: str, agent: str, namespace: str, yes: bool, dry_run: bool, timeout: float
) -> int:
    """Let hamgr run a Deployment or StatefulSet of one replica, such as deployment/mariadb. It restarts once."""
    with connect(target(ctx)) as (store, kube):
        found = Workload.read(kube, workload, namespace or find_namespace(kube.config))
        adoption = Adoption(store, Handover(kube, found, report, timeout), agent or "")
        adoption.check()
        if dry_run:
            click.echo(adoption.render_for_git(), nl=False)
            return Exit.OK
        adoption.check_changes()
        click.echo(adoption.describe())
        confirm(f"Adopt {found}?", yes)
        interrupt_on_termination()
        adoption.run()
        adoption.await_protection()
    return Exit.OK
