"""`hamgr unreplicate`: turns a pair back into the single database that it was."""

from collections.abc import Iterator
from functools import partial

import click
from click.core import ParameterSource

from hamgr.api.exits import Exit
from hamgr.cli.change import difference
from hamgr.cli.connection import target
from hamgr.cli.handover import (
    handover_options,
    open_workload,
    report,
)
from hamgr.cli.leader_client import confirm
from hamgr.cli.manifest_edits import explain_single_manifest
from hamgr.cli.output import full_option
from hamgr.cli.pair_claims import PairClaims
from hamgr.cli.printed_steps import preview_patches, render_steps
from hamgr.cli.restore.record import Record
from hamgr.cli.screen import fitted, wants_short_form
from hamgr.cli.single_server import start_on_disk
from hamgr.doctor.lenders import find_manager
from hamgr.kube.objects import name_of
from hamgr.resources.adoption import unreplicating
from hamgr.resources.adoption.pairing import ADOPTED, HIDE_SAVED, PROTECTED
from hamgr.resources.adoption.steps import rehearse_phases
from hamgr.resources.adoption.unrecorded_pair import choose_unrecorded_disk
from hamgr.resources.adoption.workload import AdoptionError, Workload


def _explain_mode(mode: str) -> str:
    return {PROTECTED: "protected by hamgr", ADOPTED: "adopted by hamgr"}.get(mode, "without failover by hamgr")


def _describe(planned: unreplicating.Unreplication, workload: Workload) -> str:
    reads = "".join(
        f"Service {name_of(step.obj)} is deleted, so its clients need the writers' Service. A dump's CronJob "
        f"from hamgr 0.9 or earlier then fails: print it again with `hamgr manifest dump {workload.arguments}`.\n"
        for step in planned.read_service_removal
    )
    disks = (
        f"claim {planned.kept}, {_explain_mode(planned.pairing.mode)}. Claim {planned.other} stays until you delete it."
    )
    if planned.moves:
        disks = (
            f"the disk of claim {planned.kept}, {_explain_mode(planned.pairing.mode)}. That disk moves to claim "
            f"{planned.other}, whose own disk is kept. Both get the reclaim policy Retain."
        )
    return (
        f"{workload} will run on {disks}\n"
        f"{reads}The server gets the argument {HIDE_SAVED}, so that dumps leave out that directory.\n"
        "Its own configuration applies again, also for the event scheduler and for durability.\n"
        f"{explain_single_manifest(workload, is_adopted=planned.pairing.mode == ADOPTED)}\n"
        "Expected downtime: one restart, after a switchover if the other instance is the primary.\n"
    )


def _summarize_move(planned: unreplicating.Unreplication, workload: Workload, moved: Record) -> Iterator[str]:
    first, second = planned.pairing.claims
    text = f"{workload} is a single database again, {_explain_mode(planned.pairing.mode)}."
    yield f"{text} Claim {first} has the disk of {second}, which is gone: do not name {second} in your manifest."
    if moved.replaced:
        doubts = [each.stray_writes for name, each in planned.marks.items() if name == first and each.stray_writes]
        doubts += [f"a crash may have cost rows of {planned.damaged_tables}"] if planned.damaged_tables else []
        check = f" Check it first: {'; '.join(doubts)}." if doubts else ""
        yield f"The old disk, pv/{moved.replaced}, lacks later writes, and costs money until you delete it.{check}"
    yield explain_single_manifest(workload, is_adopted=planned.pairing.mode == ADOPTED)


def _finish_move(claims: PairClaims, record: Record, *, yes: bool, dry_run: bool) -> None:
    """Until the disk has arrived, no other step can be computed."""
    workload = claims.pair.handover.workload
    if claims.is_written:
        raise AdoptionError(f"cannot unreplicate {workload}: `hamgr replicate {workload.arguments}` has not finished")
    text = f"an interrupted run was moving pv/{record.volume} to claim {record.claim_name}"
    if dry_run:
        raise AdoptionError(f"cannot print the steps for {workload}: {text}. Run the command without --dry-run")
    confirm(f"For {workload}, {text}. Finish that?", yes)
    claims.move(record)


def _summarize(planned: unreplicating.Unreplication, workload: Workload) -> Iterator[str]:
    if planned.keep:
        yield (
            f"Warning: name claim {planned.kept} in your manifest too. {planned.other} lacks later writes. Do not "
            "delete it before that, or the old manifest would create it again and start an empty database."
        )
    advice = (
        f"Delete claim {planned.other} when you no longer need it. With the reclaim policy Retain, its disk stays and "
        "costs money until you delete that too."
    )
    if (marks := planned.marks.get(planned.other)) and marks.stray_writes:
        advice = f"Check claim {planned.other} before you delete it: it may have stray writes ({marks.stray_writes})."
    elif planned.damaged_tables:
        advice = (
            f"Keep claim {planned.other} until you have checked {planned.damaged_tables}: a crash may have cost rows."
        )
    yield f"{workload} is a single database again, {_explain_mode(planned.pairing.mode)}. {advice}"
    yield explain_single_manifest(workload, is_adopted=planned.pairing.mode == ADOPTED)


@click.command()
@click.argument("workload", metavar="KIND/NAME")
@click.option("--keep", type=click.IntRange(0, 1), default=0, show_default=True, help="The instance whose disk stays.")
@full_option()
@handover_options
@click.pass_context
def unreplicate(
    ctx: click.Context,
    /,
    *,
    workload: str,
    keep: int,
    full: bool,
    namespace: str,
    yes: bool,
    dry_run: bool,
    timeout: float,
) -> int:
    """Turn a pair back into the single database that it was. It restarts once; run it again to resume.

    A copy in another namespace, or a pair that hamgr has no record of, keeps the disk that has every write.
    """
    with open_workload(target(ctx), workload, namespace, timeout) as (leader, opened):
        handover = opened
        claims = PairClaims.read(leader, handover)
        moved = claims.unfinished if claims else None
        if claims is not None and moved is not None:
            _finish_move(claims, moved, yes=yes, dry_run=dry_run)
            handover = handover.reread()
        elif claims is not None and not (claims.is_written or dry_run):
            claims.end_swap()
        is_named = ctx.get_parameter_source("keep") is not ParameterSource.DEFAULT
        if choice := choose_unrecorded_disk(leader, handover, keep if is_named else None):
            start_on_disk(handover, choice, accept_loss=False, yes=yes, dry_run=dry_run, may_choose=not is_named)
            return Exit.OK
        found, tool = handover.workload, find_manager(handover.workload.obj)
        only_prints = dry_run or tool not in ("", "Helm")  # hamgr's post-renderer follows the live objects
        planned = unreplicating.Unreplication(leader, handover, keep, may_move=not only_prints)
        planned.check()
        move = None
        if claims is not None and planned.moves:
            claims.check(list(planned.pairing.claims))
            moved = claims.plan_move()
            move = partial(claims.move, moved)
        if only_prints:
            planned.confirm_disk()
        rehearse_phases(planned.list_phases(), handover, leader, only_prints=only_prints)
        if only_prints:
            click.echo(_describe(planned, found), err=True)
            click.echo(render_steps(planned.list_phases()), nl=False)
            if dry_run and planned.keep and tool in ("", "Helm"):
                first, second = planned.pairing.claims
                click.echo(
                    f"These steps are for a manifest in Git. Without --dry-run, the disk of claim {second} moves to "
                    f"claim {first}, and your manifest must go on naming {first}.",
                    err=True,
                )
            if dry_run:
                return Exit.OK
            raise AdoptionError(f"{tool} manages {found} and would undo a change: commit the above instead")
        if not wants_short_form(None, full=full):
            changes = difference(planned.before.text, planned.after.text, "cluster file", "without the pair")
            click.echo(f"{changes}\n\n{preview_patches(planned.list_phases())}\n")
        click.echo(fitted(_describe(planned, found)))
        confirm(f"Unreplicate {found}?", yes)
        if claims is not None and planned.moves:
            claims.retain_disks()
        planned.run(move)
        report(fitted(*(_summarize_move(planned, found, moved) if moved else _summarize(planned, found))))
    return Exit.OK
