"""Starts a single server on one disk of a former set. For `use-disk` and `unreplicate`."""

from collections.abc import Iterator

import click

from hamgr.cli.handover import report
from hamgr.cli.leader_client import confirm
from hamgr.cli.manifest_edits import explain_single_manifest
from hamgr.cli.printed_steps import render_steps
from hamgr.doctor.lenders import find_manager
from hamgr.kube.objects import STATEFUL_SET
from hamgr.resources.adoption.disk_loss import explain_stale
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.pairing import ADOPTED, HIDE_SAVED
from hamgr.resources.adoption.steps import rehearse_phases, run_phases
from hamgr.resources.adoption.using_disk import DiskChoice, DiskUse, refuse_loss
from hamgr.resources.adoption.workload import AdoptionError


def describe_choice(choice: DiskChoice) -> Iterator[str]:
    if why := explain_stale(choice.marks):
        yield f"Claim {choice.claim} may lack acknowledged writes, because {why}."
    elif choice.marks.copy:
        yield f"By the marks, the last primary's claim is {choice.marks.primary_claim or 'not known'}."
    for other in choice.others:
        yield f"Claim {other} will be stale, and keeps its data until you delete it."


def _summarize(use: DiskUse, handover: Handover) -> Iterator[str]:
    workload, choice, has_moved = handover.workload, use.choice, use.choice.claim not in handover.workload.claims
    mode = "protected by hamgr" if use.is_protected else "without failover by hamgr"
    yield f"{workload} is a single database on claim {choice.claim}, {mode}."
    if has_moved:
        field = "spec.ordinals.start" if workload.kind is STATEFUL_SET else "the claim's name"
        yield (
            f"Warning: change {field} in your manifest too. Do not delete claim {workload.claims[0]} before that, or "
            "the old manifest would create it again and start an empty database."
        )
    if use.pairing is not None and use.pairing.mode == ADOPTED and not choice.is_copy:
        yield f"To have hamgr run it again: `hamgr adopt {workload.arguments}`"
    stale = " ".join(sorted({*choice.others, *choice.given_up}))
    if use.pairing is not None and (workload.kind is not STATEFUL_SET or choice.claim.endswith("-0")):
        delete = f"`kubectl delete pvc {stale} -n {workload.namespace}`, then " if stale else ""
        yield f"To make it a pair again: {delete}`hamgr replicate {workload.arguments}`"
    if use.pairing is not None:
        yield explain_single_manifest(workload, is_adopted=False)


def start_on_disk(
    handover: Handover, choice: DiskChoice, *, accept_loss: bool, yes: bool, dry_run: bool, may_choose: bool = False
) -> None:
    """may_choose: take whichever disk of the set has every write, in place of the chosen one."""
    workload, use = handover.workload, DiskUse(handover, choice, accepts_loss=accept_loss)
    may_choose = may_choose and bool(choice.rivals) and not choice.is_primary
    if use.is_done:
        click.echo(f"Claim {choice.claim} is not marked, and {workload} serves from it already.")
        return
    tool = find_manager(workload.obj)
    is_managed = tool not in ("", "Helm")  # hamgr's post-renderer follows the live objects
    disk = "the disk that has every write. Its other claims become stale" if may_choose else f"claim {choice.claim}"
    if not (accept_loss or dry_run) and (why := explain_stale(choice.marks)):
        raise refuse_loss(choice, why)  # first, or the user would stop the server on the other claim in vain
    use.check()
    for line in () if may_choose else describe_choice(choice):
        click.echo(line)
    if workload.kind is STATEFUL_SET and not (may_choose or choice.claim.endswith("-0")):
        click.echo(f"Warning: {workload} gets spec.ordinals.start, so `replicate` cannot make it a pair again.")
    click.echo(f"{workload} will run as a single server with the argument {HIDE_SAVED}, on {disk}.")
    if choice.is_primary:
        click.echo("The pair is stopped first. Expected downtime: two starts of a pod.")
    if dry_run:
        return
    rehearse_phases(use.list_phases()[: 1 if is_managed else None], handover, None, only_prints=False)
    confirm(f"Start {workload} as a single server?", yes)
    use.stop_instances()
    if may_choose:
        choice = DiskChoice(handover.kube, choice.namespace, use.choose_claim(), is_copy=choice.is_copy)
        use = DiskUse(handover, choice, accepts_loss=False)
    else:
        use.require_no_loss()
    use.check()
    recovery, start = use.list_phases()
    run_phases([recovery], handover, None)
    if is_managed:
        click.echo(render_steps([start]), nl=False)
        raise AdoptionError(
            f"the disk is ready, but {tool} manages {workload} and would undo a change: commit the above"
        )
    run_phases([start], handover, None)
    report("\n".join(_summarize(use, handover)))
