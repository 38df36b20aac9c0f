"""`hamgr replicate`: turns a single MariaDB into a pair across two zones."""

from __future__ import annotations

from collections.abc import Iterator

import click

from hamgr.api.exits import Exit
from hamgr.api.status import StatusDoc
from hamgr.cli.change import difference
from hamgr.cli.connection import target
from hamgr.cli.handover import (
    handover_options,
    interrupt_on_termination,
    open_workload,
    tolerate_absent_leader,
    warn,
)
from hamgr.cli.leader_client import confirm
from hamgr.cli.post_render import explain_helm_route
from hamgr.cli.printed_steps import preview_patches, render_steps
from hamgr.cli.render.zones import explain_zone_losses
from hamgr.doctor.lenders import find_manager
from hamgr.kube.objects import STATEFUL_SET, name_of
from hamgr.kube.workloads import is_adopted
from hamgr.resources.adoption import replicating
from hamgr.resources.adoption.replicating import Wishes
from hamgr.resources.adoption.steps import Create, list_steps, rehearse_phases
from hamgr.resources.adoption.workload import AdoptionError, Workload

_COST = """\
What a pair costs:
  * Each commit waits for the replica and a synced binary log, so write throughput can fall to a third
    (docs/reference/performance.md).
  * The replica does not sync its relay log (sync_relay_log: false). If both servers crash, the pair waits for the
    primary's disk.
  * A second disk and a second server. All tables must be InnoDB. Other files on the claim are not copied.
  * The server gets the database hamgr, for a write probe, and two accounts: hamgr's and the replica's.
Expected downtime: one restart. The replica is copied while the primary serves."""

_FAILOVERS = {
    "disk": "loses no commit, but waits for the primary's disk to move, so it needs a second node in that zone.",
    "replica": "takes about 3 s and survives a zone, but can lose a commit that was cancelled with KILL.",
}

_RETURN = """\
hamgr takes this pair back. A primary that serves is not restarted. If none does, both disks are compared before one
is promoted.
"""


def _describe(replication: replicating.Replication, workload: Workload) -> str:
    if replication.is_moving_over:
        changes = difference(replication.before.text, replication.after.text, "cluster file", "with the account")
        return f"{changes}\n\nBoth instances restart, one after the other. Expected downtime: one switchover.\n"
    if replication.is_written:
        return f"{replication.pairing.clone} is in the cluster file already. hamgr waits for its replica.\n"
    phases, zone = replication.list_phases(), f", in zone {replication.zone}" if replication.zone else ""
    made = [f"{step.kind.name} {name_of(step.obj)}" for step in list_steps(phases) if isinstance(step, Create)]
    created = f"To create: {', '.join(made)}{zone}\n\n" if made else ""
    changes = difference(replication.before.text, replication.after.text, "cluster file", "with the pair")
    if replication.is_return:
        return f"{changes}\n\n{created}{_RETURN}"
    return f"{changes}\n\n{created}{preview_patches(phases)}\n\n{_explain_cost(workload, replication.failover)}"


def _explain_cost(workload: Workload, failover: str) -> str:
    by_pod = f"Clients must use a Service's name: the host name {workload.name}-0 follows no failover.\n"
    trade = "".join(
        f"--failover {name}{' (chosen)' if name == failover else ''} {text}\n" for name, text in _FAILOVERS.items()
    )
    return f"{_COST}\n{trade}{by_pod if workload.kind is STATEFUL_SET else ''}"


def _summarize(replication: replicating.Replication, status: StatusDoc, workload: Workload) -> Iterator[str]:
    zones = {node: f" in zone {zone.name}" for zone in status.zones for node in zone.nodes}
    for leaf in replication.pair.list_servers(status):
        role = "primary" if leaf.role == "Promoted" else "replica"
        yield from (f"{leaf.id} is the {role}, on {node}{zones.get(node, '')}." for node in leaf.nodes)
    yield from explain_zone_losses(status, [replication.pairing.server])
    yield from (f"Warning: {each.text}" for each in status.findings if replication.pairing.has_part(each.resource))
    yield f"To undo: hamgr unreplicate {workload.arguments}"


def _check(replication: replicating.Replication, *, only_prints: bool) -> None:
    warnings: list[str] = []
    replication.check()
    with tolerate_absent_leader(lambda why: warnings.extend(replication.guess_server(why)), only_prints=only_prints):
        warnings += replication.check_server()
    for warning in (*warnings, *replication.check_pod()):
        warn(warning)


@click.command()
@click.argument("workload", metavar="KIND/NAME")
@click.option("--zone", default="", help="The replica's zone.  [default: any other than the primary's]")
@click.option("--same-zone", is_flag=True, help="Accept a replica in the primary's zone if no other fits.")
@click.option(
    "--failover",
    type=click.Choice(list(_FAILOVERS)),
    help="What a failover waits for. replica is faster, but can lose a cancelled commit.  [default: disk]",
)
@click.option("--anyway", is_flag=True, help="Accept that the loss of one zone would stop hamgr.")
@click.option("--helm", is_flag=True, help="Change a workload that Helm manages. Upgrades then need `post-render`.")
@click.option("--own-account", is_flag=True, help="Give hamgr its own account in an existing pair. A new pair has one.")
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
    namespace: str,
    yes: bool,
    dry_run: bool,
    timeout: float,
) -> int:
    """Turn a single MariaDB into a primary and a replica in two zones. It restarts once; run it again to resume.

    It also takes back a pair that the cluster file lacks.
    """
    with open_workload(target(ctx), workload, namespace, timeout) as (leader, handover):
        found, tool = handover.workload, find_manager(handover.workload.obj)
        replication = replicating.Replication(leader, handover, Wishes(zone, same_zone, anyway, failover, own_account))
        changes_workload = not (replication.is_moving_over or (replication.is_return and is_adopted(found.obj)))
        only_prints = dry_run or bool(tool and changes_workload and not (helm and tool == "Helm"))
        _check(replication, only_prints=only_prints)
        rehearse_phases(replication.list_phases(), handover, leader, only_prints=only_prints)
        if only_prints:
            click.echo(_explain_cost(found, replication.failover), err=True)
            click.echo(render_steps(replication.list_phases()), nl=False)
            if dry_run:
                return Exit.OK
            route = ", or add --helm and upgrade with hamgr's post-renderer from then on" if tool == "Helm" else ""
            raise AdoptionError(f"{tool} manages {found} and would undo a change: commit the above instead{route}")
        reminder = [explain_helm_route(found)] if tool else []
        click.echo("\n".join([_describe(replication, found), *reminder]))
        confirm(f"Replicate {found}?", yes)
        interrupt_on_termination()
        replication.run()
        click.echo("\n".join([*_summarize(replication, leader.read_status(), found), *reminder]))
    return Exit.OK
