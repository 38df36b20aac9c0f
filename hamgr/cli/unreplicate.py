"""`hamgr unreplicate`: turns a pair that `hamgr replicate` made back into the single database that it was.

Only the disk of the last primary may serve alone. That is checked after the set has stopped, when it cannot change.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

import click

from hamgr.adoption import pairing as marks
from hamgr.adoption.handover import Handover
from hamgr.adoption.pairing import Pairing
from hamgr.adoption.workload import AdoptionError, Patch, Workload
from hamgr.api.exits import Exit
from hamgr.api.requests import Switchover
from hamgr.api.status import NodeStatus
from hamgr.cib.instances import SUFFIX
from hamgr.cli.adopt import Adoption
from hamgr.cli.change import Change, check_file, difference
from hamgr.cli.connection import target
from hamgr.cli.handover import connect, handover_options, read_configuration, report
from hamgr.cli.leader_client import confirm
from hamgr.cli.name_check import published
from hamgr.cli.output import TEXT
from hamgr.cli.pair import Pair
from hamgr.cli.release import find_unstopped
from hamgr.cli.revisions import require_ours, write
from hamgr.cli.switching import switch
from hamgr.clusterfile.entries import remove_entries
from hamgr.executor.replicas import ReplicaStatus
from hamgr.executor.sets import has_stopped_following, is_in_step, is_kept_out
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import NotFound
from hamgr.kube.objects import BUDGET, PVC, SECRET, annotations_of, labels_of, name_of, uid_of
from hamgr.kube.volumes import claims_of
from hamgr.kube.workloads import is_adopted
from hamgr.protection.workloads import PROTECTED
from hamgr.store import revisions
from hamgr.store.store import Store

_SWITCHOVER_S = 30.0


class Unreplication:
    """Reads what is still to do. Raises AdoptionError, CommandError, KubeError, StoreError.

    keep: the instance whose disk stays. An interrupted run that has marked the other one stale has decided already.
    """

    def __init__(self, store: Store, handover: Handover, keep: int) -> None:
        self._store, self._handover, self._kube = store, handover, handover.kube
        workload = self._workload = handover.workload
        if (pairing := Pairing.read(workload)) is None:
            raise AdoptionError(f"{workload} is not a pair that `hamgr replicate` has made")
        self._pairing, self._pair = pairing, Pair(store, handover, pairing)
        states = {name_of(each): annotations_of(each).get(marks.ANNOTATION_COPY) for each in self._pair.read_claims()}
        stale = [number for number, name in enumerate(pairing.claims) if states.get(name) == marks.STALE]
        stale = [0] if pairing.claims[1] in workload.claims else stale
        self._is_decided, self._keep = bool(stale), 1 - stale[0] if stale else keep
        if self._keep and SUFFIX not in pairing.claim:
            raise AdoptionError(f"{workload} can only use claim {pairing.claims[0]}: a StatefulSet names its claims")
        self._revision, self._before, file = read_configuration(store)
        self._ids = pairing.list_ids(file, workload)
        self._after = remove_entries(self._before, self._ids) if self._ids else self._before
        check_file(Change(self._after, f"the cluster file without {pairing.clone}"))

    def describe(self) -> str:
        kept, other = self._pairing.claims[self._keep], self._pairing.claims[1 - self._keep]
        return (
            f"{difference(self._before, self._after, 'cluster file', 'without the pair')}\n\n"
            f"{self._workload} will run {self._pairing.mode} on claim {kept}. "
            f"Claim {other} stays until you delete it.\n"
            f"The server gets the argument {marks.HIDE_SAVED}, so that dumps leave out that directory.\n"
            "Expected downtime: one restart, after a switchover if the other instance is the primary.\n"
        )

    def check(self) -> None:
        self._handover.require_rights()
        if self._pairing.mode != marks.ADOPTED:
            self._handover.require_unreserved_claims()
        if self._ids:
            require_ours(self._store)
            self._pair.require_no_fence()
            if any(leaf.maintenance or not leaf.managed for leaf in self._pair.list_servers(published(self._store))):
                raise AdoptionError(
                    f"hamgr may not stop {self._pairing.clone}: run `hamgr manage` or `maintenance off`"
                )

    def run(self) -> None:
        has_run = bool(self._ids) or self._pair.has_begun() or self._pair.read_primary() is not None
        if self._keep and not (has_run or self._is_decided):
            raise AdoptionError(f"claim {self._pairing.claims[1]} has no data yet: leave out --keep")
        if has_run and not self._is_decided:
            self._stop_set()
        self._settle_claims()
        self._start_single()

    def _stop_set(self) -> None:
        report("Step 1 of 4: stopping the pair")
        store, pairing, pair = self._store, self._pairing, self._pair
        if self._ids:
            self._switch_over()
            write(store, self._revision, self._after, f"unreplicate {self._workload} -n {self._workload.namespace}")
        self._handover.wait(lambda: find_unstopped(store, self._workload, pairing.claims))
        report("Step 2 of 4: confirming which disk has every write")
        primary = recorded = pair.read_primary()
        # Without a record no instance was promoted, unless the store has lost it together with the history.
        if primary is None and (self._ids or any(each.file == pair.origin for each in revisions.history(store))):
            primary = 0
        if primary != self._keep:
            known = "is not on record" if primary is None else f"was {pairing.server}:{primary}"
            raise AdoptionError(
                f"the pair is stopped, but its last primary {known}, so claim {pairing.claims[self._keep]} may lack "
                f"writes. Run `hamgr replicate {self._workload}` to start the pair again"
                + ("" if primary is None else f", or go on with --keep {primary}")
            )
        if pair.find(PVC, pairing.claims[1 - self._keep]):
            state = None if recorded is None else marks.STALE  # nothing is copied before the first promotion
            pairing.mark_claim(self._workload.namespace, 1 - self._keep, state).apply(self._kube)

    def _switch_over(self) -> None:
        if (self._pair.read_primary() or 0) == self._keep:
            return
        wanted = f"{self._pairing.server}:{self._keep}"

        def find_backlog() -> str:
            attributes = self._locate(wanted).attributes
            why = ReplicaStatus.from_attributes(wanted, attributes).text
            if is_kept_out(wanted, attributes) or has_stopped_following(wanted, attributes):
                raise self._refuse_disk(f"{wanted} does not follow the primary ({why})")
            return "" if is_in_step(wanted, attributes) else f"{wanted} to catch up: {why or 'it is starting'}"

        self._handover.wait(find_backlog)
        order = Switchover(self._pairing.clone, self._locate(wanted).name, _SWITCHOVER_S, accept_loss=False)
        switch(self._store, order, TEXT)

    def _locate(self, instance: str) -> NodeStatus:
        status = published(self._store)
        hosts = [node for leaf in self._pair.list_servers(status) if leaf.id == instance for node in leaf.nodes]
        if found := [node for node in status.nodes if node.online and node.name in hosts]:
            return found[0]
        raise self._refuse_disk(f"{instance} does not run")

    def _refuse_disk(self, why: str) -> AdoptionError:
        other = 1 - self._keep
        may_keep = not other or SUFFIX in self._pairing.claim
        choice = f", or keep claim {self._pairing.claims[other]} with --keep {other}" if may_keep else ""
        return AdoptionError(
            f"cannot unreplicate {self._workload}: {why}, so its disk may lack writes. Bring it back{choice}"
        )

    def _settle_claims(self) -> None:
        report("Step 3 of 4: giving the disk back to the workload")
        workload, pairing = self._workload, self._pairing
        states = [annotations_of(each).get(marks.ANNOTATION_COPY) for each in self._pair.read_claims()]
        if self._keep or marks.STALE in states:
            pairing.give_disk(workload, self._keep).apply(self._kube)
        pairing.mark_claim(workload.namespace, self._keep, None).apply(self._kube)
        self._pair.forget_record()
        for kind in (BUDGET, SECRET):
            found = self._pair.find(kind, pairing.object_name)
            if found and labels_of(found).get(marks.LABEL_MADE_FOR) == pairing.stem:
                with suppress(NotFound):
                    self._kube.delete(kind.path(pairing.object_name, workload.namespace), uid=uid_of(found), grace=0)

    def _start_single(self) -> None:
        report("Step 4 of 4: starting the single database")
        workload = Workload.read(self._kube, str(self._workload), self._workload.namespace)
        handover, mode = replace(self._handover, workload=workload), self._pairing.mode
        services = workload.list_selecting_services(self._kube)
        if mode == marks.ADOPTED:
            services = [each for each in services if each["spec"].get("clusterIP") == "None"]
        for patch in filter(None, map(workload.restore_service, services)):
            patch.apply(self._kube)
        if mode == marks.ADOPTED:
            Adoption(self._store, handover, "", self._pairing.login).run()
        else:
            if is_adopted(workload.obj):
                handover.stop_own_pod()  # a Deployment would start its next pod beside one that is terminating
            if mode == marks.PROTECTED:
                Patch(workload.kind, workload.name, workload.namespace, {"metadata": {"labels": PROTECTED}}).apply(
                    self._kube
                )
            handover.give_back()
        other = self._pairing.claims[1 - self._keep]
        handover.delete_revisions(lambda each: other in claims_of(each["spec"]["template"]))
        self._pairing.record_on(workload, present=False).apply(self._kube)
        if self._keep:
            report(f"Warning: name claim {self._pairing.claims[1]} in your manifest too. {other} lacks later writes.")
        report(f"{workload} is a single database again, {mode}. Delete claim {other} when you no longer need it.")


@click.command()
@click.argument("workload", metavar="KIND/NAME")
@click.option("--keep", type=click.IntRange(0, 1), default=0, show_default=True, help="The instance whose disk stays.")
@handover_options
@click.pass_context
def unreplicate(
    ctx: click.Context, /, *, workload: str, keep: int, namespace: str, yes: bool, dry_run: bool, timeout: float
) -> int:
    """Turn a pair back into the single database that it was. It restarts once; run it again to resume."""
    with connect(target(ctx)) as (store, kube):
        found = Workload.read(kube, workload, namespace or find_namespace(kube.config))
        unreplication = Unreplication(store, Handover(kube, found, report, timeout), keep)
        click.echo(unreplication.describe())
        if not dry_run:
            unreplication.check()
            confirm(f"Unreplicate {found}?", yes)
            unreplication.run()
    return Exit.OK
