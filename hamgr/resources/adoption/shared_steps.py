"""The steps that several changes of mode have in common."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial

from hamgr.api.requests import AskRest
from hamgr.api.status import some_of
from hamgr.clusterfile.entries import remove_entries
from hamgr.kube.objects import SERVICE, STATEFUL_SET, Obj, name_of
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.leader import ClusterText, Leader
from hamgr.resources.adoption.read_service import is_made_for
from hamgr.resources.adoption.steps import Change, Delete, Do, Step, WriteFile, wait_until
from hamgr.resources.adoption.workload import AdoptionError, Patch, Workload


def stop_own_pod(handover: Handover) -> list[Step]:
    wait = wait_until(handover, f"the pod of {handover.workload} is gone", handover.find_own_pod)
    return [Change(handover.workload.make_patch(lent=True)), wait]


def restore_services(workload: Workload, services: Iterable[Obj]) -> list[Step]:
    return [Change(patch) for patch in map(workload.restore_service, services) if patch]


def delete_read_service(handover: Handover, stem: str) -> list[Delete]:
    """A Service that the user has created stays, whatever its name."""
    services = handover.kube.list(SERVICE.collection(handover.workload.namespace)).items
    return [Delete(SERVICE, each) for each in services if is_made_for(each, stem)]


def remove_resources(
    leader: Leader, before: ClusterText, ids: set[str], origin: str, released: tuple[str, str] | None = None
) -> tuple[ClusterText, list[Step]]:
    """Return the cluster file without these resources, and the step that applies it."""
    if not ids:
        return before, []
    after = leader.check_file(remove_entries(before.text, ids), f"the cluster file without {some_of(sorted(ids))}")
    return after, [WriteFile(before.text, after.text, origin, tuple(sorted(ids)), released)]


def await_stop(handover: Handover, leader: Leader, more_claims: Sequence[str] = ()) -> Do:
    wait = partial(handover.wait, partial(find_unstopped, leader, handover.workload, more_claims))
    return Do("Wait until hamgr has stopped these resources:", wait, ("hamgr wait",))


def find_unstopped(leader: Leader, workload: Workload, more_claims: Sequence[str] = ()) -> str:
    """A missing pod proves nothing: a start may be under way, or a fence that has not yet detached the disk."""
    if leader.ask(AskRest()).doing:
        return "hamgr to stop the resources"
    holder = leader.find_holder(workload.namespace, (*workload.claims, *more_claims, str(workload)))
    return holder and f"hamgr to stop {holder}"


def give_back(handover: Handover, start: Patch) -> Iterator[Step]:
    """Start the workload's own pod with this patch, once hamgr's pods are gone."""
    workload = handover.workload
    yield wait_until(handover, "hamgr's pods are gone", handover.find_hamgr_pod)
    if workload.exists:
        yield Do("", handover.require_current_data)
        yield Change(start)
        gated = ". Delete its pod if that stays SchedulingGated" if workload.kind is STATEFUL_SET else ""
        yield wait_until(handover, f"{workload} is ready{gated}", handover.find_unready)


def remove_leftovers(handover: Handover) -> Iterator[Step]:
    yield wait_until(handover, "hamgr has removed its finalizer from the claims", handover.find_finalizer)
    yield from (Change(patch, is_cleanup=True) for patch in handover.make_cleanup_patches())


def delete_revisions(handover: Handover, revisions: Iterable[Obj], is_harmful: Callable[[Obj], bool]) -> Do:
    """Delete the ReplicaSets that `kubectl rollout undo` must not find. revisions: those that exist now."""
    names = " ".join(name_of(each) for each in revisions if is_harmful(each))
    command = f"kubectl -n {handover.workload.namespace} delete replicaset {names}"
    return Do("", partial(handover.delete_revisions, is_harmful), (command,) if names else ())


def require_no_maintenance(leader: Leader) -> None:
    if leader.read_status().maintenance:
        raise AdoptionError("hamgr starts nothing in maintenance mode: run `hamgr maintenance off` first")
