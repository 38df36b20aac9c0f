"""`hamgr release`: gives a workload back to Kubernetes."""

from __future__ import annotations

import re
from contextlib import suppress

import click

from hamgr.adoption.handover import Handover
from hamgr.adoption.resources import find_resources
from hamgr.adoption.workload import AdoptionError, Workload
from hamgr.api.exits import Exit
from hamgr.api.requests import AskRest, Diagnose
from hamgr.api.status import some_of
from hamgr.cib import history
from hamgr.cib.model import Primitive
from hamgr.cli.change import Change, check_file, difference
from hamgr.cli.connection import target
from hamgr.cli.handover import connect, handover_options, read_configuration, render_patches
from hamgr.cli.leader_client import ask_through, confirm
from hamgr.cli.live import read_live
from hamgr.cli.name_check import published
from hamgr.cli.revisions import require_ours, write
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.pod_specs import Source, source_of
from hamgr.cluster.tree import primitives
from hamgr.clusterfile.entries import remove_entries
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    SERVICE,
    name_of,
)
from hamgr.kube.workloads import is_adopted
from hamgr.store import revisions
from hamgr.store.store import Store


class Release:
    """Reads and checks what a release needs. Raises AdoptionError, CommandError, KubeError, StoreError."""

    def __init__(self, store: Store, handover: Handover) -> None:
        self._store, self._handover = store, handover
        kube, workload = handover.kube, handover.workload
        self._revision, self._before, file = read_configuration(store)
        resources = find_resources(file, workload)
        self.ids = {resource.id for resource in resources}
        self._after = remove_entries(self._before, self.ids) if resources else self._before
        check_file(Change(self._after, f"the cluster file without {workload}"))
        named = {holdings_of(one).service for one in resources if isinstance(one, Primitive)}
        if not resources and is_adopted(workload.obj):
            named = set(map(name_of, workload.find_services(kube)))
        services = (one for one in kube.list(SERVICE.collection(workload.namespace)).items if name_of(one) in named)
        self._patches = list(filter(None, map(workload.restore_service, services)))

    def describe(self) -> str:
        patches = render_patches([*self._patches, self._handover.workload.make_patch(lent=False)])
        return f"{difference(self._before, self._after, 'cluster file', 'after the release')}\n\n{patches}\n"

    def check(self) -> None:
        """Refuse if hamgr would not stop its pod, or Kubernetes could not start the workload's."""
        handover, workload = self._handover, self._handover.workload
        handover.require_rights()
        handover.require_unreserved_claims()
        for patch in (*self._patches, workload.make_patch(lent=False)):
            patch.apply(handover.kube, dryRun="All")
        if workload.spec.get("paused"):
            raise AdoptionError(f"cannot release {workload}: its rollout is paused. Run `kubectl rollout resume`")
        if not self.ids:
            return
        require_ours(self._store)
        handover.require_working_template()
        diagnosis = ask_through(self._store, Diagnose(), handover.timeout_s)
        own = [leaf for leaf in published(self._store).leaves() if leaf.id in self.ids]
        if held := [leaf.id for leaf in own if leaf.maintenance or not leaf.managed]:
            raise AdoptionError(
                f"cannot release {workload}: hamgr may not stop {some_of(held)}. Run `hamgr manage` or "
                "`hamgr maintenance off` first"
            )
        running = {leaf.id for leaf in own if leaf.nodes}
        for finding in diagnosis.findings:
            if finding.code == "start-impossible" and finding.resource in running:
                raise AdoptionError(f"cannot release {workload} while it serves: {finding.text}")

    def run(self) -> None:
        handover = self._handover
        for patch in self._patches:  # first, because only the cluster file may name these Services
            patch.apply(handover.kube)
        if self.ids:
            origin = f"release {handover.workload} -n {handover.workload.namespace}"
            write(self._store, self._revision, self._after, origin)
        if self._revision is not None:
            handover.wait(self._find_pending)
        handover.give_back()

    def _find_pending(self) -> str:
        """A missing pod proves nothing: a start may be under way, or a fence that has not yet detached the disk."""
        if ask_through(self._store, AskRest()).doing:
            return "hamgr to stop the resources"
        claims = {(self._handover.workload.namespace, claim) for claim in self._handover.workload.claims}
        held = claims | {(self._handover.workload.namespace, str(self._handover.workload))}
        for state in read_live(self._store).cib().node_states:
            for entry in filter(history.is_active, state.resources):
                if holdings_of(entry.started).exclusive & held:
                    return f"hamgr to stop {entry.id} on {state.name}"
        return ""


def _list_lenders(store: Store, kube: Kube) -> list[Source]:
    """Raises AdoptionError if a resource has no workload to go back to."""
    applications = [one for one in primitives(read_configuration(store)[2].to_cib()) if holdings_of(one).has_pod]
    if bare := [one.id for one in applications if source_of(one) is None]:
        raise AdoptionError(
            f"cannot release {some_of(bare)}: there is no Deployment or StatefulSet to take over. Remove that from "
            "the cluster file first"
        )
    sources = set(filter(None, map(source_of, applications)))
    for revision in revisions.history(store):  # an interrupted release has left the cluster file already
        if found := re.fullmatch(r"release (\S+) -n (\S+)", revision.file):
            with suppress(NotFound):
                if is_adopted(Workload.read(kube, found[1], found[2]).obj):
                    sources.add((found[2], found[1]))
    return sorted(sources)


@click.command()
@click.argument("workload", required=False, metavar="[KIND/NAME]")
@click.option("--all", "everything", is_flag=True, help="Release every workload, as before uninstalling hamgr.")
@handover_options
@click.pass_context
def release(
    ctx: click.Context, /, *, workload: str, everything: bool, namespace: str, yes: bool, dry_run: bool, timeout: float
) -> int:
    """Give a Deployment or StatefulSet back to Kubernetes, with its data and its Services. It restarts once."""
    if bool(workload) == everything:
        ctx.fail("name one workload, such as deployment/mariadb, or give --all")
    with connect(target(ctx)) as (store, kube):
        sources = _list_lenders(store, kube) if everything else [(namespace or find_namespace(kube.config), workload)]
        handovers = [Handover(kube, Workload.read(kube, name, where), click.echo, timeout) for where, name in sources]
        for handover in handovers:
            planned, lent = Release(store, handover), handover.workload
            if not (planned.ids or is_adopted(lent.obj) or lent.spec.get("replicas") == 0):
                click.echo(f"{lent} is not managed by hamgr.")
                return Exit.OK
            click.echo(planned.describe())
            if not dry_run:
                planned.check()
        if dry_run or not handovers:
            return Exit.OK
        confirm(f"Restart {some_of([name for _, name in sources])} without hamgr's protection?", yes)
        for handover in handovers:
            try:
                Release(store, handover).run()
            except BaseException:
                lent = handover.workload
                click.echo(f"The release is incomplete: run `hamgr release {lent} -n {lent.namespace}`.", err=True)
                raise
            click.echo(f"{handover.workload} runs without hamgr.")
    return Exit.OK
