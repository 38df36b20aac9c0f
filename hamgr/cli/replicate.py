"""`hamgr replicate`: turns a single MariaDB into a pair across two zones."""

import click

from hamgr.api.exits import Exit
from hamgr.cli.connection import target
from hamgr.cli.handover import (
    handover_options,
    interrupt_on_termination,
    open_workload,
    require_no_schedule,
    tolerate_absent_leader,
    warn,
)
from hamgr.cli.leader_client import confirm
from hamgr.cli.manifest_edits import explain_helm_route
from hamgr.cli.output import full_option
from hamgr.cli.pair_claims import PairClaims
from hamgr.cli.pair_preview import FAILOVERS, describe_details, describe_pair, summarize_pair
from hamgr.cli.printed_steps import render_steps
from hamgr.cli.retention import Retention, retain_option
from hamgr.cli.screen import fitted, wants_short_form
from hamgr.doctor.lenders import find_manager
from hamgr.kube.workloads import is_adopted
from hamgr.resources.adoption import replicating
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.leader import Leader
from hamgr.resources.adoption.replicating import Wishes
from hamgr.resources.adoption.steps import rehearse_phases
from hamgr.resources.adoption.workload import AdoptionError


def _check(replication: replicating.Replication, handover: Handover, *, only_prints: bool) -> list[str]:
    """Return the warnings."""
    warnings: list[str] = []
    if replication.is_new:
        require_no_schedule(handover, "replicate")
    replication.check()
    with tolerate_absent_leader(lambda why: warnings.extend(replication.guess_server(why)), only_prints=only_prints):
        warnings += replication.check_server()
    return [*warnings, *replication.check_pod(), *replication.check_network()]


def _plan_again(
    shown: replicating.Replication, warnings: list[str], leader: Leader, handover: Handover, wishes: Wishes
) -> replicating.Replication:
    """Repeat every check after the question. Other steps than those shown are refused, and new warnings need a yes."""
    shown.require_current_plan()
    handover = handover.reread()
    current = replicating.Replication(leader, handover, wishes)
    new = [each for each in _check(current, handover, only_prints=False) if each not in warnings]
    if render_steps(current.list_phases()) != render_steps(shown.list_phases()):
        raise AdoptionError(
            f"cannot replicate {handover.workload}: its server or the cluster has changed since the preview. Run the "
            "command again"
        )
    if new:
        for text in filter(None, map(current.drop_routine_notes, new)):
            warn(text)
        confirm(f"The warnings have changed. Replicate {handover.workload} all the same?", assumed=False)
    return current


def _renew(claims: PairClaims, *, yes: bool, dry_run: bool) -> int:
    """Make a pair whole whose claim was deleted."""
    pair, workload = claims.pair, claims.pair.handover.workload
    claims.check_renewal()
    text = f"An interrupted run has created the claims of {workload} again. The pair only has to start."
    if deleted := claims.list_deleted():
        text = "".join(f"Claim {name} was deleted. " for name in deleted) + (
            "Each deleted claim is created again on the same disk, which gets the reclaim policy Retain. Expected "
            "downtime: one restart of both servers. No write is lost."
        )
    click.echo(fitted(text))
    if dry_run:
        return Exit.OK
    confirm(f"Repair {workload}?", yes)
    claims.renew()
    pair.handover.wait(pair.find_unpromoted)
    pair.handover.wait(pair.find_uncopied, per_answer=True)
    click.echo(f"{workload} is a whole pair again.")
    return Exit.OK


@click.command()
@click.argument("workload", metavar="KIND/NAME")
@click.option("--zone", default="", help="The replica's zone.  [default: any other than the primary's]")
@click.option("--same-zone", is_flag=True, help="Accept a replica in the primary's zone if no other fits.")
@click.option(
    "--failover",
    type=click.Choice(list(FAILOVERS)),
    help="What a failover waits for. replica is faster, but can lose some writes.  [default: disk]",
)
@click.option("--anyway", is_flag=True, help="Accept that the loss of one zone would stop hamgr.")
@click.option("--helm", is_flag=True, help="Change a workload that Helm manages. Upgrades then need `post-render`.")
@click.option("--own-account", is_flag=True, help="Give hamgr its own account in an existing pair. A new pair has one.")
@retain_option
@full_option()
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
    failover: str | None = None,
    helm: bool = False,
    own_account: bool = False,
    retain: bool | None = None,
    full: bool = False,
    namespace: str,
    yes: bool,
    dry_run: bool,
    timeout: float,
) -> int:
    """Turn a single MariaDB into a primary and a replica in two zones. It restarts once; run it again to resume.

    It also creates a pair's deleted claim again, gives an earlier pair its Service for reads, and takes back a pair
    that the cluster file lacks.
    """
    with open_workload(target(ctx), workload, namespace, timeout) as (leader, handover):
        if (claims := PairClaims.read(leader, handover)) is not None and claims.needs_renewal:
            return _renew(claims, yes=yes, dry_run=dry_run)
        if claims is not None and claims.unfinished is not None:
            command = f"hamgr unreplicate {handover.workload.arguments}"
            raise AdoptionError(f"cannot replicate {handover.workload}: `{command}` has not finished. Run it again")
        found, tool = handover.workload, find_manager(handover.workload.obj)
        wishes = Wishes(zone, same_zone, anyway, failover, own_account)
        replication = replicating.Replication(leader, handover, wishes)
        changes_workload = not (replication.is_written or (replication.is_return and is_adopted(found.obj)))
        only_prints = dry_run or bool(tool and changes_workload and not (helm and tool == "Helm"))
        is_short = wants_short_form(None, full=full or only_prints)
        warnings = _check(replication, handover, only_prints=only_prints)
        if only_prints and tool == "Helm" and wants_short_form(None, full=full or dry_run):
            # After the checks, so that nobody is sent to --helm with a server that would be refused anyway.
            raise AdoptionError(
                f"Helm manages {found}, and its next upgrade would undo the change. Repeat with --helm, and upgrade "
                "with hamgr's post-renderer from then on. Or print the steps with --dry-run"
            )
        for text in filter(None, map(replication.drop_routine_notes, warnings) if is_short else warnings):
            warn(text)
        rehearse_phases(replication.list_phases(), handover, leader, only_prints=only_prints)
        disks = [(found.namespace, name) for name in replication.pairing.claims]
        retention = Retention.find(handover.kube, () if retain is False else disks, with_unbound=True)
        if only_prints:
            click.echo(describe_pair(replication, found, has_manifest=True), err=True)
            for line in retention.preview():
                click.echo(line, err=True)
            click.echo(render_steps(replication.list_phases()), nl=False)
            if dry_run:
                return Exit.OK
            route = ", or add --helm and upgrade with hamgr's post-renderer from then on" if tool == "Helm" else ""
            raise AdoptionError(f"{tool} manages {found} and would undo a change: commit the above instead{route}")
        reminder = [explain_helm_route(found)] if tool == "Helm" and changes_workload else []
        details = [] if is_short else [describe_details(replication)]
        preview = fitted(describe_pair(replication, found, has_manifest=not reminder))
        click.echo("\n".join([*details, preview, *reminder]))
        hint = " (--full lists the settings and patches)" if is_short and changes_workload else ""
        confirm(f"Replicate {found}?{hint}", yes)
        retains = retention.choose(retain, yes=yes, is_database=True)
        if not (yes or replication.is_written):
            replication = _plan_again(replication, warnings, leader, handover, wishes)
        interrupt_on_termination()
        replication.run()
        kept = retention.apply() if retains else []  # only now has the replica's claim a disk
        summary = summarize_pair(replication, leader.read_status(), found, has_manifest=not reminder)
        click.echo("\n".join([*map(fitted, (*kept, *summary)), *reminder]))
    return Exit.OK
