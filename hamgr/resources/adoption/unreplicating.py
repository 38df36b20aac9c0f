"""Turns a pair back into the single database that it was.

Only the disk of the last primary may serve alone. That is checked after the set has stopped, when it cannot change.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import cached_property, partial

from hamgr.api.requests import Switchover
from hamgr.api.status import NodeStatus, StatusDoc
from hamgr.kube.claim_marks import clear_marks, mark_single_settings, mark_stale
from hamgr.kube.objects import BUDGET, PVC, SECRET, Obj, is_terminating, labels_of, name_of
from hamgr.kube.pods import is_ready
from hamgr.kube.services import is_headless
from hamgr.kube.volumes import claims_of
from hamgr.kube.workloads import PROTECTED as PROTECT_LABELS
from hamgr.kube.workloads import is_adopted
from hamgr.resources.adoption.adopting import Adoption
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.leader import Leader
from hamgr.resources.adoption.needed_disks import explain_unusable
from hamgr.resources.adoption.own_account import remove_account
from hamgr.resources.adoption.pair import Pair, find_pairing
from hamgr.resources.adoption.pairing import ADOPTED, LABEL_MADE_FOR, PROTECTED
from hamgr.resources.adoption.recovering import recover_disk
from hamgr.resources.adoption.resources import find_application
from hamgr.resources.adoption.shared_steps import (
    await_stop,
    delete_read_service,
    delete_revisions,
    find_unstopped,
    give_back,
    remove_leftovers,
    remove_resources,
    restore_services,
)
from hamgr.resources.adoption.steps import Change, Delete, Do, Phase, Step, run_phases, wait_until
from hamgr.resources.adoption.stopwatch import Stopwatch
from hamgr.resources.adoption.surviving_disk import find_decision, find_last_primary, require_survivor
from hamgr.resources.adoption.workload import AdoptionError
from hamgr.resources.executor.replicas import ReplicaStatus
from hamgr.resources.executor.sets import DAMAGED, DIFFERS, has_stopped_following, is_in_step, is_kept_out, read_primary

_SWITCHOVER_S = 30.0


class Unreplication:
    """Reads what is still to do. Raises AdoptionError, KubeError, and what the leader raises.

    keep: the instance whose disk stays, unless an interrupted run has decided that already.
    is_unwritten: the caller knows that this pair never was in the cluster file. A set of its name is then another's.
    may_move: `run` can put the disk of instance 1 behind the first claim. Printed steps name the second claim instead.
    """

    def __init__(
        self, leader: Leader, handover: Handover, keep: int, *, is_unwritten: bool = False, may_move: bool = False
    ) -> None:
        self._leader, self._handover = leader, handover
        kube, workload = handover.kube, handover.workload
        self._workload, self.before = workload, leader.read_file()
        if (pairing := find_pairing(handover, leader, self.before.file)) is None:
            raise AdoptionError(f"{workload} is not a pair that `replicate` has made")
        self.pairing, self._pair = pairing, Pair(leader, handover, pairing)
        self.marks = self._pair.read_marks()
        self._record = None if is_unwritten else leader.read_set_record(pairing.server)
        self._ids = set() if is_unwritten else pairing.list_ids(self.before.file, workload)
        # A Deployment and a StatefulSet of one name get the same names for their Secrets, budget and Service.
        self._shares_objects = is_unwritten and pairing.is_listed_in(self.before.file, workload.namespace)
        decision = None if self._ids else find_decision(pairing, workload.claims, self.marks)
        self.keep = keep if decision is None else decision
        self.kept, self.other = pairing.claims[self.keep], pairing.claims[1 - self.keep]
        if not pairing.can_keep(self.keep):
            raise AdoptionError(f"{workload} can only use claim {pairing.claims[0]}: a StatefulSet names its claims")
        self._has_served = decision is not None or read_primary(self._record) is not None
        has_begun = self._ids or self._has_served or any(each.copy for each in self.marks.values())
        self._must_confirm = bool(has_begun) and decision is None
        if self.keep and not has_begun:
            raise AdoptionError(f"claim {self.kept} has no data yet: leave out --keep")
        origin = f"unreplicate {workload} -n {workload.namespace}"
        self.after, self._removal = remove_resources(leader, self.before, self._ids, origin)
        found = ((kind, self._pair.find(kind, pairing.object_name)) for kind in (BUDGET, SECRET))
        self._made = [(kind, obj) for kind, obj in found if obj and labels_of(obj).get(LABEL_MADE_FOR) == pairing.stem]
        self._services, self._revisions = workload.list_selecting_services(kube), handover.list_revisions()
        self.read_service_removal = delete_read_service(handover, pairing.stem)
        self.moves = may_move and self.keep == 1 and decision is None
        number = 0 if self.moves else self.keep
        self._disk = pairing.make_disk_patch(workload, number) if self._has_served else {}
        self._single = replace(handover, workload=workload.with_claim(pairing.claims[number]))
        self.damaged_tables = ""
        self._adoption, self._is_clean = None, False
        self._is_adopted_again = not self._ids and bool(find_application(self.before.file, workload))
        if pairing.mode == ADOPTED and not self.moves:  # after a move, the steps are computed again
            services = [each for each in workload.find_services(kube) if not is_headless(each)]
            self._adoption = Adoption(leader, self._single, self.after, services, login=pairing.login)

    def check(self) -> None:
        """Refuse what would fail, whoever carries out the steps."""
        if self.pairing.mode != ADOPTED:
            self._single.require_unreserved_claims()
        if self.kept not in self.marks:
            choice = f": keep claim {self.other} with --keep {1 - self.keep}" if self.other in self.marks else ""
            raise AdoptionError(f"cannot unreplicate {self._workload}: claim {self.kept} does not exist{choice}")
        if self._ids:
            self._pair.require_no_fence()
            status = self._leader.read_status()
            if any(leaf.maintenance or not leaf.managed for leaf in self._pair.list_servers(status)):
                raise AdoptionError(
                    f"hamgr may not stop {self.pairing.clone}: run `hamgr manage {self.pairing.clone}` or "
                    "`hamgr maintenance off`"
                )
            self._check_kept_claim(status)
            if self._needs_switchover:
                self._find_backlog()
            else:
                self._check_damage(status)

    def _check_kept_claim(self, status: StatusDoc) -> None:
        kube, claims = self._handover.kube, {name_of(claim): claim for claim in self._pair.read_claims()}
        if not (why := explain_unusable(kube, [claims[self.kept]], status.disks)):
            return
        other = 1 - self.keep
        is_other_usable = self.other in claims and not explain_unusable(kube, [claims[self.other]], status.disks)
        has_choice = is_other_usable and self._has_served and self.pairing.can_keep(other)
        choice = f". Or keep the disk of claim {self.other} with --keep {other}" if has_choice else ""
        raise AdoptionError(
            f"cannot unreplicate {self._workload}: {why}. Repair that first: see `hamgr status`{choice}"
        )

    def _check_damage(self, status: StatusDoc) -> None:
        """A primary that crashed with tables that are not crash-safe may lack rows, whatever its GTIDs say."""
        attributes = {key: value for node in status.nodes if node.online for key, value in node.attributes.items()}
        kept, other = (f"{self.pairing.server}:{number}" for number in (self.keep, 1 - self.keep))
        self.damaged_tables = attributes.get(f"{DAMAGED}{kept}", "")
        if self.damaged_tables and is_in_step(other, attributes) and not attributes.get(f"{DAMAGED}{other}"):
            choice = f", or keep claim {self.other} with --keep {1 - self.keep}" * self.pairing.can_keep(1 - self.keep)
            raise AdoptionError(
                f"cannot unreplicate {self._workload}: {kept} has crashed, and may lack rows of {self.damaged_tables}. "
                f"Run `hamgr switchover {self.pairing.clone}` first, so that it gets a new copy{choice}"
            )

    def confirm_disk(self) -> None:
        """Refuse to print steps for a disk that may lack writes. Until the set is removed, one of the steps checks."""
        if self._ids or not self._must_confirm:
            return
        if pending := find_unstopped(self._leader, self._workload, self.pairing.claims):
            raise AdoptionError(f"the pair has not stopped yet: wait for {pending}, and run the command again")
        self._require_survivor()

    def _require_survivor(self) -> None:
        pairing = self.pairing
        if self._ids:
            raise AdoptionError(f"somebody has added {pairing.clone} to the cluster file again")
        marked = next(filter(None, (each.primary_claim for each in self._pair.read_marks().values())), "")
        is_in_history = self._leader.is_in_history(pairing.server)
        primary = find_last_primary(self._pair.read_primary(), marked, is_in_history=is_in_history)
        require_survivor(pairing, self._workload, self.keep, primary)

    def list_phases(self) -> list[Phase]:
        """The steps after a move are known only once it has ended."""
        return [*self._list_stop_phases(), *(() if self.moves else self._list_start_phases())]

    def run(self, move: Callable[[], None] | None = None) -> None:
        """The steps after the stop are computed again, because an instance may have been promoted until then.

        move: called if `moves`. It records instance 0 as the survivor.
        """
        stopped, phases = self, self._list_stop_phases()
        if phases:
            was_up, fences = self._is_kept_instance_up(), self._list_lost_nodes()
            run_phases(phases[:1], self._handover, self._leader)
            stopped = Unreplication(self._leader, self._handover.reread(), self.keep, may_move=self.moves)
            if stopped.moves:
                assert move is not None
                title = f"Moving the disk of claim {self.kept} to claim {self.other}"
                run_phases([*stopped.list_phases()[1:], Phase(title, [Do("", move)])], self._handover, self._leader)
                stopped = Unreplication(self._leader, self._handover.reread(), 0)
            stopped._is_clean = was_up and self._list_lost_nodes() <= fences
        *start, clean_up = stopped.list_phases()[1 if stopped._must_confirm else 0 :]
        run_phases(start, self._handover, self._leader)
        self._stopwatch.stop()
        run_phases([clean_up], self._handover, self._leader)

    @cached_property
    def _stopwatch(self) -> Stopwatch:
        return Stopwatch(self._leader, self._workload, "unreplicate")

    def _start_stopwatch(self) -> None:
        servers = self._pair.list_servers(self._leader.read_status())
        self._stopwatch.start(is_serving=any(each.role == "Promoted" for each in servers))

    def _is_kept_instance_up(self) -> bool:
        pods = self._pair.list_instances() if self._ids else []
        return any(is_ready(pod) and self.kept in claims_of(pod) for pod in pods)

    def _list_lost_nodes(self) -> set[str]:
        return {node.name for node in self._leader.read_status().nodes if not node.online} if self._ids else set()

    @property
    def _needs_switchover(self) -> bool:
        return bool(self._ids) and (read_primary(self._record) or 0) != self.keep

    def _list_stop_phases(self) -> list[Phase]:
        if not self._must_confirm:
            return []
        handover, workload, pairing = self._handover, self._workload, self.pairing
        stop: list[Step] = []
        if self._needs_switchover:
            stop.append(wait_until(handover, f"{pairing.server}:{self.keep} is in sync", self._find_backlog))
            stop.append(Do("", self._switch_over, (f"hamgr switchover {pairing.clone}",)))
        if self._ids:  # the annotation tells a later run what the cluster file no longer does
            stop += [Change(replace(pairing, survivor=None).record_on(workload)), Do("", self._start_stopwatch)]
            stop += self._removal
        stop.append(await_stop(handover, self._leader, pairing.claims))
        text = f"Check that claim {self.kept} has every write. Do not go on if this fails, or prints other steps:"
        command = f"hamgr unreplicate {workload} -n {workload.namespace} --keep {self.keep} --dry-run"
        return [
            Phase("Step 1 of 4: stopping the pair", stop),
            Phase("Step 2 of 4: confirming which disk has every write", [Do(text, self._require_survivor, (command,))]),
        ]

    def _list_start_phases(self) -> Iterator[Phase]:
        yield Phase("Step 3 of 4: giving the disk back to the workload", list(self._settle_claims()))
        title, workload = "Step 4 of 4: starting the single database", self._workload
        if self._adoption is None:
            yield Phase(title, [*restore_services(workload, self._services), *self._start_plain()])
        else:
            disk = [Change(workload.make_own_patch(self._disk, is_strategic=True))] if self._disk else []
            yield Phase(title, [*restore_services(workload, filter(is_headless, self._services)), *disk])
            yield from self._adoption.list_phases()
        yield Phase("", list(self._clean_up()))

    def _settle_claims(self) -> Iterator[Step]:
        """Nothing is copied before the first promotion, so until then the other claim is not stale, but empty."""
        pairing, workload = self.pairing, self._workload
        yield Change(replace(pairing, survivor=self.keep if self._has_served else None).record_on(workload))
        if (other := self._pair.find(PVC, self.other)) is not None:
            marks = mark_stale(pairing.server, self.kept) if self._has_served else clear_marks()
            yield Change(
                pairing.patch_claim(workload.namespace, 1 - self.keep, marks), is_cleanup=is_terminating(other)
            )
        yield Change(pairing.patch_claim(workload.namespace, self.keep, clear_marks()))
        if self._has_served and not self._is_adopted_again:
            yield recover_disk(self._single, pairing.kept.get("container", ""), is_clean=self._is_clean)
        if self._pair.has_single_settings():
            yield Change(pairing.patch_claim(workload.namespace, 0, mark_single_settings({})))
        if not self._shares_objects:
            yield from (Delete(kind, obj) for kind, obj in self._made)

    def _start_plain(self) -> Iterator[Step]:
        workload, single = self._workload, self._single
        if is_adopted(workload.obj):  # a Deployment would start its next pod beside one that is terminating
            yield wait_until(single, f"the pod of {workload} is gone", single.find_own_pod)
        label = {"metadata": {"labels": PROTECT_LABELS}} if self.pairing.mode == PROTECTED else {}
        yield from give_back(single, workload.make_start_patch(self._disk, label))
        yield from remove_leftovers(single)

    def _clean_up(self) -> Iterator[Step]:
        def is_harmful(revision: Obj) -> bool:
            is_gated = self._adoption is None and is_adopted(revision)
            return is_gated or self.other in claims_of(revision["spec"]["template"])

        server = self.pairing.server
        if not self._shares_objects:
            yield from remove_account(self._single, self.pairing)
            yield from self.read_service_removal
        yield delete_revisions(self._handover, self._revisions, is_harmful)
        if self._record is not None:
            yield Do("", partial(self._leader.forget_set, server), (f"hamgr forget-set {server}",))
        yield Change(self.pairing.record_on(self._workload, present=False))

    def _find_backlog(self) -> str:
        status, wanted = self._leader.read_status(), f"{self.pairing.server}:{self.keep}"
        if (node := self._locate(status)) is None:
            if status.transition is None:
                raise self._refuse_disk(f"{wanted} does not run")
            return f"{wanted} to start"  # a reseed restarts it
        why = ReplicaStatus.from_attributes(wanted, node.attributes).text
        if is_kept_out(wanted, node.attributes) or has_stopped_following(wanted, node.attributes):
            raise self._refuse_disk(f"{wanted} does not follow the primary ({why})")
        if node.attributes.get(f"{DIFFERS}{wanted}"):
            repair = f"Run `hamgr reseed {self._workload.namespace}/{self._workload}` first"
            raise self._refuse_disk(f"{wanted} cannot take over ({why})", repair)
        return "" if is_in_step(wanted, node.attributes) else f"{wanted} to catch up: {why or 'it is starting'}"

    def _switch_over(self) -> None:
        if self._pair.read_primary() == self.keep:
            return
        if (node := self._locate(self._leader.read_status())) is None:
            raise self._refuse_disk(f"{self.pairing.server}:{self.keep} does not run")
        self._leader.switch_over(Switchover(self.pairing.clone, node.name, _SWITCHOVER_S, accept_loss=False))

    def _locate(self, status: StatusDoc) -> NodeStatus | None:
        wanted = f"{self.pairing.server}:{self.keep}"
        hosts = [node for leaf in self._pair.list_servers(status) if leaf.id == wanted for node in leaf.nodes]
        return next((node for node in status.nodes if node.online and node.name in hosts), None)

    def _refuse_disk(self, why: str, repair: str = "Bring it back") -> AdoptionError:
        other = 1 - self.keep
        choice = f", or keep claim {self.other} with --keep {other}" if self.pairing.can_keep(other) else ""
        return AdoptionError(
            f"cannot unreplicate {self._workload}: {why}, so its disk may lack writes. {repair}{choice}"
        )
