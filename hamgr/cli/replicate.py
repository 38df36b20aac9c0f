"""`hamgr replicate`: turns a single MariaDB into a pair across two zones.

There is no journal. Each step can be repeated, and the objects show which are still to do.
"""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace

import click
import yaml

from hamgr.adoption import pairing as marks
from hamgr.adoption.handover import Handover
from hamgr.adoption.pairing import Pairing
from hamgr.adoption.resources import choose_agent, find_resources
from hamgr.adoption.second_disk import choose_node
from hamgr.adoption.workload import AdoptionError, Patch, Workload
from hamgr.api.codes import look_up
from hamgr.api.exits import Exit
from hamgr.api.requests import Diagnose, Unprotect
from hamgr.api.status import Finding, some_of
from hamgr.cib.instances import number_of
from hamgr.cli.change import Change, check_file, difference
from hamgr.cli.connection import target
from hamgr.cli.doctor import DIAGNOSIS_S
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
from hamgr.cli.pair import Pair
from hamgr.cli.release import find_unstopped
from hamgr.cli.render.zones import explain_zone_losses
from hamgr.cli.revisions import require_ours, write
from hamgr.cli.unreplicate import Unreplication
from hamgr.clusterfile.entries import remove_entries
from hamgr.clusterfile.load import ClusterFile
from hamgr.doctor.lenders import find_manager
from hamgr.executor.sets import ALONE, is_in_step
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import AlreadyExists
from hamgr.kube.objects import (
    BUDGET,
    POD,
    PVC,
    SECRET,
    SERVICE,
    STATEFUL_SET,
    Kind,
    Obj,
    annotations_of,
    labels_of,
    name_of,
    uid_of,
)
from hamgr.kube.pods import has_ended
from hamgr.kube.replica_exposure import ANNOTATION_ANY_ROLE
from hamgr.kube.rights import Right
from hamgr.kube.services import selects
from hamgr.kube.volumes import SELECTED_NODE
from hamgr.planner.node_set import WATCHED_ONLY
from hamgr.protection.workloads import LABEL_PROTECT, format_id
from hamgr.store.errors import StoreError
from hamgr.store.membership import MEMBERS, members_of
from hamgr.store.store import Store

_COST = """\
What a pair costs:
  * Each commit waits for the replica and a synced binary log, so write throughput can fall to a third
    (docs/performance.md).
  * A commit that is cancelled with KILL in about the first half second of a cut-off can get OK and be lost
    (docs/replication-safety.md).
  * A second disk and a second server. All tables must be InnoDB.
  * The server gets the database hamgr, for a write probe, and an account for the replica.
Expected downtime: one restart. The replica is copied while the primary serves."""


@dataclass(frozen=True, slots=True)
class Wishes:
    zone: str
    same_zone: bool
    anyway: bool


class Replication:
    """Reads what is still to do. Raises AdoptionError, CommandError, KubeError, StoreError."""

    def __init__(self, store: Store, handover: Handover, wishes: Wishes) -> None:
        self._store, self._handover, self._kube = store, handover, handover.kube
        workload = self._workload = handover.workload
        _, self._before, file = read_configuration(store)
        recorded = Pairing.read(workload)
        self._is_new = recorded is None
        self._pairing = pairing = recorded or self._plan(file)
        self._pair = Pair(store, handover, pairing)
        if any(annotations_of(each).get(marks.ANNOTATION_COPY) == marks.STALE for each in self._pair.read_claims()):
            raise AdoptionError(f"cannot replicate {workload}: {self._explain_stale_claim()}")
        self._is_written = not self._is_new and pairing.clone in pairing.list_ids(file, workload)
        self._services = self._find_services()
        self._without, self._after, self._zone = self._before, self._before, ""
        if not self._is_written:
            if ids := {each.id for each in find_resources(file, workload)}:
                self._without = remove_entries(self._before, ids)
            self._add_set(file)
        self._objects = list(self._list_missing_objects(wishes))

    def _add_set(self, file: ClusterFile) -> None:
        plain = [name_of(each) for each in self._services if each["spec"].get("clusterIP") != "None"]
        names = plain or list(map(name_of, self._services))
        self._after = self._pairing.add_set(self._without, file, self._workload, names)
        check_file(Change(self._after, f"the cluster file with {self._pairing.clone}"))

    def _plan(self, file: ClusterFile) -> Pairing:
        workload, refusal = self._workload, f"cannot replicate {self._workload}"
        is_adopted = bool(find_resources(file, workload))
        obstacles = [] if is_adopted else list(self._handover.find_obstacles())
        if choose_agent(workload)[0] != "mariadb":
            obstacles.append("it is not a MariaDB")
        if len(workload.claims) > 1:
            obstacles.append(f"it writes to several claims ({some_of(workload.claims)}), and a pair copies only one")
        for claim in self._handover.read_claims():
            if LABEL_PROTECT in labels_of(claim):
                obstacles.append(f"its claim is protected: run `hamgr unprotect pvc/{name_of(claim)}` first")
            if not claim["spec"].get("volumeName"):
                obstacles.append(f"claim {name_of(claim)} has no volume yet")
        if obstacles:
            raise AdoptionError(f"{refusal}: {'; '.join(obstacles)}")
        self._handover.require_current_data()
        is_protected = labels_of(workload.obj).get(LABEL_PROTECT) == "true"
        return Pairing.plan(
            workload, marks.ADOPTED if is_adopted else marks.PROTECTED if is_protected else marks.PLAIN, file
        )

    def _explain_stale_claim(self) -> str:
        if self._is_new:
            return f"claim {self._pairing.claims[1]} has an earlier replica's outdated data. Delete it first"
        return "`hamgr unreplicate` has not finished. Run it again"

    def _find_services(self) -> list[Obj]:
        """Return those that must lead to the primary. One that also leads to other pods cannot be changed."""
        workload, own = self._workload, set(map(uid_of, self._pair.list_pods()))
        pods = self._kube.list(POD.collection(workload.namespace)).items
        others = [pod for pod in pods if uid_of(pod) not in own and not has_ended(pod)]
        found = workload.list_selecting_services(self._kube)
        for service in self._kube.list(SERVICE.collection(workload.namespace)).items if self._is_new else ():
            is_lost = name_of(service) not in map(name_of, found)
            if is_lost and any(selects(service, labels_of(pod)) for pod in pods if uid_of(pod) in own):
                raise AdoptionError(
                    f"cannot replicate {workload}: Service {name_of(service)} selects its pod by a label that the "
                    "pair's pods will not have. Select by the labels of the pod template"
                )
        found = [each for each in found if annotations_of(each).get(ANNOTATION_ANY_ROLE) != "true"]
        for service in found if self._is_new else ():
            if any(service["spec"]["selector"].items() <= labels_of(pod).items() for pod in others):
                raise AdoptionError(
                    f"cannot replicate {workload}: Service {name_of(service)} also selects other pods, and would send "
                    f"clients to the replica. Narrow its selector, or annotate it with {ANNOTATION_ANY_ROLE}=true"
                )
        return found

    def _list_missing_objects(self, wishes: Wishes) -> Iterator[tuple[Kind, Obj]]:
        pairing, workload = self._pairing, self._workload
        for kind, name in ((SECRET, pairing.object_name), (BUDGET, pairing.object_name), (PVC, pairing.claims[1])):
            if (found := self._pair.find(kind, name)) is not None:
                # A claim from an undone attempt never had data: `unreplicate` marks one that had.
                if labels_of(found).get(marks.LABEL_MADE_FOR) != pairing.stem:
                    raise AdoptionError(f"cannot replicate {workload}: {kind.name} {name} exists already. Delete it")
                if kind is PVC:
                    self._require_zone(found, wishes.zone)
            elif kind is PVC:
                yield kind, self._make_claim(wishes)
            else:
                yield kind, pairing.make_budget() if kind is BUDGET else pairing.make_secret(secrets.token_hex(24))

    def _require_zone(self, claim: Obj, wanted: str) -> None:
        node = annotations_of(claim).get(SELECTED_NODE)
        zone = next((each.name for each in published(self._store).zones if node in each.nodes), wanted)
        if wanted not in ("", zone):
            raise AdoptionError(
                f"cannot replicate {self._workload} to zone {wanted}: an earlier run has created claim "
                f"{name_of(claim)} in zone {zone}. Leave out --zone, or unreplicate and delete that claim"
            )

    def _make_claim(self, wishes: Wishes) -> Obj:
        status, first = published(self._store), self._pair.read_claims()[0]
        usable = (node for node in status.nodes if not node.standby and WATCHED_ONLY not in node.attributes)
        members = [node.name for node in usable if node.online]
        members = members or list(members_of(self._store.read(MEMBERS)))
        node, self._zone = choose_node(
            self._kube, self._workload, first, members, wishes.zone, same_zone=wishes.same_zone
        )
        if fatal := next((zone for zone in status.zones if zone.stops_hamgr and not wishes.anyway), None):
            raise AdoptionError(
                f"cannot replicate {self._workload}: the loss of zone {fatal.name} could stop the pair's writes, "
                f"because {fatal.stops_hamgr}. Spread etcd's members and hamgrd over three zones, or add --anyway"
            )
        return self._pairing.make_claim(first, {SELECTED_NODE: node})

    @property
    def _patches(self) -> list[Patch]:
        services = [self._workload.lend_service(each, parked_too=False) for each in self._services]
        return [self._workload.make_patch(lent=True), *services]

    def check(self) -> None:
        if self._is_written:
            return
        require_ours(self._store)
        self._pair.require_no_fence()
        if published(self._store).maintenance:
            raise AdoptionError("hamgr starts nothing in maintenance mode: run `hamgr maintenance off` first")
        if len({member.version for member in members_of(self._store.read(MEMBERS)).values()}) > 1:
            raise AdoptionError(f"cannot replicate {self._workload}: finish the upgrade of hamgr first")
        self._handover.require_rights(Right("patch", PVC.plural, "", self._workload.namespace))
        for patch in self._patches:
            patch.apply(self._kube, dryRun="All")
        for kind, obj in self._objects:
            self._kube.post(kind.collection(self._workload.namespace), obj, dryRun="All")

    def check_server(self) -> None:
        """Have the leader query the running server. The replica's Secret and claim need not exist yet."""
        if not self._is_written:
            self._keep_behavior()
        found = [each for each in self._diagnose() if each.code != "start-impossible" and not number_of(each.resource)]
        self._refuse_obstacles(found)
        for note in (each for each in found if each.code in ("agent-note", "set-needs-api-server")):
            click.echo(f"Warning: {note.text}\n", err=True)

    def _keep_behavior(self) -> None:
        servers = ask_through(self._store, Diagnose(self._after), DIAGNOSIS_S).servers
        if kept := next((each.params for each in servers if self._pairing.has_part(each.instance)), None):
            self._pairing = replace(self._pairing, kept=kept)
            self._add_set(read_configuration(self._store)[2])
        elif not self._pairing.kept:
            click.echo("Warning: the server's settings are unknown. Check the parameter `events`.\n", err=True)

    def _diagnose(self) -> list[Finding]:
        found = () if self._is_written else ask_through(self._store, Diagnose(self._after), DIAGNOSIS_S).findings
        return [each for each in found if not each.resource or self._pairing.has_part(each.resource)]

    def _refuse_obstacles(self, findings: list[Finding]) -> None:
        if reasons := [each.text for each in findings if look_up(each.code).refuses]:
            raise AdoptionError(f"cannot replicate {self._workload}: {reasons[0]}")

    def render_for_git(self) -> str:
        """The Secret is a command, so that no password gets into Git."""
        namespace, name = self._workload.namespace, self._pairing.object_name
        objects = yaml.safe_dump_all([obj for kind, obj in self._objects if kind is not SECRET], explicit_start=True)
        return (
            f"# 1. Create the replica's password:\n"
            f"#   kubectl -n {namespace} create secret generic {name} "
            '--from-literal=password="$(openssl rand -hex 24)"\n'
            f"# 2. Add these objects in namespace {namespace}:\n{objects}---\n"
            f"# 3. Remove the label {LABEL_PROTECT}, and make these changes in the manifests:\n"
            + "".join(f"#   {line}\n" for line in render_patches(self._patches).splitlines())
            + f"# 4. Once the pod is gone, apply this cluster file:\n{self._after}"
        )

    def describe(self) -> str:
        if self._is_written:
            return f"{self._pairing.clone} is in the cluster file already. hamgr waits for its replica.\n"
        made = [f"{kind.name} {name_of(obj)}" for kind, obj in self._objects]
        created = f"To create: {', '.join(made)}{f', in zone {self._zone}' if self._zone else ''}\n\n" if made else ""
        changes = difference(self._before, self._after, "cluster file", "with the pair")
        by_pod = f"Clients must use a Service's name: the host name {self._workload.name}-0 follows no failover.\n"
        warning = by_pod if self._workload.kind is STATEFUL_SET else ""
        return f"{changes}\n\n{created}{render_patches(self._patches)}\n\n{_COST}\n{warning}"

    def run(self) -> None:
        """A failure or Ctrl-C before the primary serves restores the single database. Later, the leader goes on."""
        may_undo = self._is_new or not (self._is_written or self._pair.has_begun())
        try:
            if not self._is_written:
                self._prepare()
                self._stop_single()
                self._write_set()
            self._mark_claims()
            self._pair.await_primary()
        except (Exception, KeyboardInterrupt):
            if may_undo:
                self._undo()
            raise
        report("Step 5 of 5: copying the data. The primary serves, and Ctrl-C does not stop the copy")
        self._handover.wait(self._find_uncopied, per_answer=True)

    def _prepare(self) -> None:
        """Everything that can fail while the single database still serves."""
        report("Step 1 of 5: creating the replica's disk")
        pair, workload = self._pair, self._workload
        if self._is_new:
            pair.forget_record()  # of an earlier set under this name
        self._pairing.record_on(workload).apply(self._kube)
        for kind, obj in self._objects:
            with suppress(AlreadyExists):
                self._kube.post(kind.collection(workload.namespace), obj)
        self._handover.wait(pair.find_unbound)
        self._refuse_obstacles(self._diagnose())

    def _stop_single(self) -> None:
        """A disk that is still attached stays so: the primary starts on its node, as after a restart of its pod."""
        report("Step 2 of 5: stopping the single database")
        store, workload, handover = self._store, self._workload, self._handover
        if LABEL_PROTECT in labels_of(workload.obj):
            ask_through(store, Unprotect(format_id(workload.namespace, workload.kind, workload.name)))
            Patch(
                workload.kind, workload.name, workload.namespace, {"metadata": {"labels": {LABEL_PROTECT: None}}}
            ).apply(self._kube)
        if self._without != self._before:
            self._write(self._before, self._without, f"stop {workload} for a pair")
        if self._pairing.mode == marks.ADOPTED:
            handover.wait(lambda: find_unstopped(store, workload))
        handover.stop_own_pod()
        handover.mark_claims(given_back=False)
        for patch in self._patches[1:]:
            patch.apply(self._kube)

    def _write_set(self) -> None:
        report("Step 3 of 5: adding the pair to the cluster file")
        self._write(self._without, self._after, self._pair.origin)

    def _write(self, before: str, after: str, origin: str) -> None:
        revision, now, _ = read_configuration(self._store)
        if now != before:
            raise AdoptionError("somebody has changed the cluster file meanwhile: run the command again")
        write(self._store, revision, after, origin)

    def _mark_claims(self) -> None:
        report("Step 4 of 5: starting the primary")
        for number in (0, 1):
            self._pairing.mark_claim(self._workload.namespace, number, marks.MEMBER).apply(self._kube)

    def _undo(self) -> None:
        workload = Workload.read(self._kube, str(self._workload), self._workload.namespace)
        if Pairing.read(workload) is not None:
            report(f"The pair did not start. Restoring {workload}; if that fails, run `hamgr unreplicate`.")
            handover = replace(self._handover, workload=workload, timeout_s=max(self._handover.timeout_s, UNDO_S))
            Unreplication(self._store, handover, keep=0).run()

    def _find_uncopied(self) -> str:
        status = published(self._store)
        attributes = {node.name: node.attributes for node in status.nodes}
        for leaf in self._pair.list_servers(status):
            there = attributes.get(next(iter(leaf.nodes), ""), {})
            if leaf.role != "Promoted" and not is_in_step(leaf.id, there):
                waits = (each.text for each in status.findings if each.resource == leaf.id)
                return f"the replica {leaf.id}: {leaf.note or next(waits, 'it is starting')}"
        primaries = (leaf for leaf in self._pair.list_servers(status) if leaf.role == "Promoted")
        is_covered = any(not attributes[leaf.nodes[0]].get(f"{ALONE}{leaf.id}") for leaf in primaries)
        return "" if is_covered else "the replica to acknowledge commits"

    def summarize(self) -> Iterator[str]:
        status = published(self._store)
        zones = {node: f" in zone {zone.name}" for zone in status.zones for node in zone.nodes}
        for leaf in self._pair.list_servers(status):
            role = "primary" if leaf.role == "Promoted" else "replica"
            yield from (f"{leaf.id} is the {role}, on {node}{zones.get(node, '')}." for node in leaf.nodes)
        yield from explain_zone_losses(status, [self._pairing.server])
        yield from (f"Warning: {each.text}" for each in status.findings if self._pairing.has_part(each.resource))
        yield f"To undo: hamgr unreplicate {self._workload}"


@click.command()
@click.argument("workload", metavar="KIND/NAME")
@click.option("--zone", default="", help="The replica's zone.  [default: any other than the primary's]")
@click.option("--same-zone", is_flag=True, help="Accept a replica in the primary's zone if no other fits.")
@click.option("--anyway", is_flag=True, help="Accept that the loss of one zone would stop hamgr.")
@handover_options
@click.pass_context
def replicate(
    ctx: click.Context,
    /,
    *,
    workload: str,
    zone: str,
    same_zone: bool,
    anyway: bool,
    namespace: str,
    yes: bool,
    dry_run: bool,
    timeout: float,
) -> int:
    """Turn a single MariaDB into a primary and a replica in two zones. It restarts once; run it again to resume."""
    with connect(target(ctx)) as (store, kube):
        found = Workload.read(kube, workload, namespace or find_namespace(kube.config))
        replication = Replication(store, Handover(kube, found, report, timeout), Wishes(zone, same_zone, anyway))
        if (tool := find_manager(found.obj)) or dry_run:
            try:
                replication.check_server()
            except (AdoptionError, CommandError, StoreError) as error:  # the changes can be printed without a leader
                click.echo(f"Warning: {error}\n", err=True)
            click.echo(f"{_COST}\n", err=True)
            click.echo(replication.render_for_git(), nl=False)
            if dry_run:
                return Exit.OK
            raise AdoptionError(f"{tool} manages {found} and would undo a change: commit the above instead")
        replication.check()
        replication.check_server()
        click.echo(replication.describe())
        confirm(f"Replicate {found}?", yes)
        interrupt_on_termination()
        replication.run()
        click.echo("\n".join(replication.summarize()))
    return Exit.OK
