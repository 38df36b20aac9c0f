"""`hamgr replicate`: turns a single MariaDB into a pair across two zones."""

from dataclasses import dataclass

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
from hamgr.resources.adoption.workload import AdoptionError, Workload


@dataclass(frozen=True, kw_only=True)
class _Options:
    """The flags that say how to proceed. `Wishes` has those about the pair. retain: None if neither form was given."""

    helm: bool
    retain: bool | None
    full: bool
    yes: bool
    dry_run: bool


@dataclass(frozen=True, kw_only=True)
class _Plan:
    """A conversion that has passed its checks.

    manager: the tool that deploys the workload, or "". only_prints: the steps are printed, and nothing is changed.
    is_short: the form of the output.
    """

    replication: replicating.Replication
    workload: Workload
    wishes: Wishes
    warnings: list[str]
    manager: str
    changes_workload: bool
    only_prints: bool
    is_short: bool

    @property
    def needs_post_renderer(self) -> bool:
        return self.manager == "Helm" and self.changes_workload

    def list_reminders(self) -> list[str]:
        return [explain_helm_route(self.workload)] if self.needs_post_renderer else []


def _make_plan(leader: Leader, handover: Handover, wishes: Wishes, options: _Options) -> _Plan:
    """Compute the steps and run the checks. Raises AdoptionError."""
    workload = handover.workload
    manager = find_manager(workload.obj)
    replication = replicating.Replication(leader, handover, wishes)
    is_converted = replication.is_written or (replication.is_return and is_adopted(workload.obj))
    may_change = not manager or (manager == "Helm" and options.helm)
    only_prints = options.dry_run or not (is_converted or may_change)

    warnings = _check(replication, handover, only_prints=only_prints)
    if only_prints and manager == "Helm" and wants_short_form(None, full=options.full or options.dry_run):
        # After the checks, so that nobody is sent to --helm with a server that would be refused anyway.
        raise AdoptionError(
            f"Helm manages {workload}, and its next upgrade would undo the change. Repeat with --helm, and upgrade "
            "with hamgr's post-renderer from then on. Or print the steps with --dry-run"
        )
    return _Plan(
        replication=replication,
        workload=workload,
        wishes=wishes,
        warnings=warnings,
        manager=manager,
        changes_workload=not is_converted,
        only_prints=only_prints,
        is_short=wants_short_form(None, full=options.full or only_prints),
    )


def _check(replication: replicating.Replication, handover: Handover, *, only_prints: bool) -> list[str]:
    """Return the warnings."""
    warnings: list[str] = []
    if replication.is_new:
        require_no_schedule(handover, "replicate")
    replication.check()
    with tolerate_absent_leader(lambda why: warnings.extend(replication.guess_server(why)), only_prints=only_prints):
        warnings += replication.check_server()
    return [*warnings, *replication.check_pod(), *replication.check_network()]


def _find_retention(plan: _Plan, handover: Handover, options: _Options) -> Retention:
    if options.retain is False:
        return Retention(handover.kube, ())
    claims = [(plan.workload.namespace, name) for name in plan.replication.pairing.claims]
    return Retention.find(handover.kube, claims, with_unbound=True)


def _show_warnings(replication: replicating.Replication, warnings: list[str], *, is_short: bool) -> None:
    for warning in warnings:
        if not is_short:
            warn(warning)
        elif shortened := replication.drop_routine_notes(warning):
            warn(shortened)


def _print_steps(plan: _Plan, retention: Retention, options: _Options) -> int:
    """Print the steps in place of applying them. Raises AdoptionError unless the user has asked for a dry run."""
    click.echo(describe_pair(plan.replication, plan.workload, has_manifest=True), err=True)
    for line in retention.preview():
        click.echo(line, err=True)
    click.echo(render_steps(plan.replication.list_phases()), nl=False)
    if options.dry_run:
        return Exit.OK
    refusal = f"{plan.manager} manages {plan.workload} and would undo a change: commit the above instead"
    if plan.manager == "Helm":
        refusal += ", or add --helm and upgrade with hamgr's post-renderer from then on"
    raise AdoptionError(refusal)


def _show_plan(plan: _Plan) -> None:
    details = [] if plan.is_short else [describe_details(plan.replication)]
    preview = describe_pair(plan.replication, plan.workload, has_manifest=not plan.needs_post_renderer)
    click.echo("\n".join([*details, fitted(preview), *plan.list_reminders()]))


def _ask_questions(plan: _Plan, retention: Retention, options: _Options) -> bool:
    """Return whether the disks get the reclaim policy Retain. Raises CommandError, click's Abort."""
    hint = " (--full lists the settings and patches)" if plan.is_short and plan.changes_workload else ""
    confirm(f"Replicate {plan.workload}?{hint}", options.yes)
    return retention.choose(options.retain, yes=options.yes, is_database=True)


def _plan_again(plan: _Plan, leader: Leader, handover: Handover) -> replicating.Replication:
    """Repeat every check after the question. Other steps than those shown are refused, and new warnings need a yes."""
    plan.replication.require_current_plan()
    handover = handover.reread()
    current = replicating.Replication(leader, handover, plan.wishes)
    new_warnings = [each for each in _check(current, handover, only_prints=False) if each not in plan.warnings]
    if render_steps(current.list_phases()) != render_steps(plan.replication.list_phases()):
        raise AdoptionError(
            f"cannot replicate {handover.workload}: its server or the cluster has changed since the preview. Run the "
            "command again"
        )
    if new_warnings:
        _show_warnings(current, new_warnings, is_short=True)
        confirm(f"The warnings have changed. Replicate {handover.workload} all the same?", assumed=False)
    return current


def _convert(leader: Leader, handover: Handover, wishes: Wishes, options: _Options) -> int:
    plan = _make_plan(leader, handover, wishes, options)
    replication = plan.replication
    _show_warnings(replication, plan.warnings, is_short=plan.is_short)  # first, as they may explain a failed rehearsal
    rehearse_phases(replication.list_phases(), handover, leader, only_prints=plan.only_prints)
    retention = _find_retention(plan, handover, options)
    if plan.only_prints:
        return _print_steps(plan, retention, options)

    _show_plan(plan)
    retains = _ask_questions(plan, retention, options)
    if not (options.yes or replication.is_written):
        replication = _plan_again(plan, leader, handover)

    interrupt_on_termination()
    replication.run()
    kept = retention.apply() if retains else []  # the replica's claim had no disk before
    summary = summarize_pair(
        replication, leader.read_status(), plan.workload, has_manifest=not plan.needs_post_renderer
    )
    lines = [fitted(line) for line in (*kept, *summary)]
    click.echo("\n".join([*lines, *plan.list_reminders()]))
    return Exit.OK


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
    wishes = Wishes(zone, same_zone, anyway, failover, own_account)
    options = _Options(helm=helm, retain=retain, full=full, yes=yes, dry_run=dry_run)
    with open_workload(target(ctx), workload, namespace, timeout) as (leader, handover):
        claims = PairClaims.read(leader, handover)
        if claims is not None and claims.needs_renewal:
            return _renew(claims, yes=yes, dry_run=dry_run)
        if claims is not None and claims.unfinished is not None:
            command = f"hamgr unreplicate {handover.workload.arguments}"
            raise AdoptionError(f"cannot replicate {handover.workload}: `{command}` has not finished. Run it again")
        return _convert(leader, handover, wishes, options)
