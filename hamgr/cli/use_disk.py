"""`hamgr use-disk`: starts a single server on one disk of a former set. It needs only Kubernetes."""

import click

from hamgr.api.exits import Exit
from hamgr.cli.connection import target
from hamgr.cli.exits import CommandError
from hamgr.cli.handover import report
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.leader_client import confirm
from hamgr.cli.param_types import Span
from hamgr.cli.single_server import describe_choice, start_on_disk
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import PVC
from hamgr.resources.adoption.disk_loss import explain_stale
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.using_disk import DiskChoice, DiskUse, LossRefusedError, refuse_loss
from hamgr.resources.adoption.workload import AdoptionError


def _mark_only(kube: Kube, choice: DiskChoice, *, accept_loss: bool, yes: bool, dry_run: bool) -> None:
    """Without a workload there is no image to recover the disk with. A stale claim's manifest would be refused."""
    again = f"with `replicas: 0`, then run `hamgr use-disk {choice.claim} -n {choice.namespace}`"
    if not choice.marks.copy:
        click.echo(f"Claim {choice.claim} is not marked, and no workload uses it. Apply its manifest {again}.")
        return
    click.echo("\n".join(describe_choice(choice)))
    choice.require_stopped(None)
    if dry_run:
        return
    if not accept_loss:
        raise refuse_loss(choice, explain_stale(choice.marks) or "no workload is left to read the disks with")
    confirm(f"Use claim {choice.claim}?", yes)
    for name, patch in choice.patches:
        kube.patch_merge(PVC.path(name, choice.namespace), patch)
    click.echo(f"Claim {choice.claim} is chosen, but not recovered yet. Apply its manifest {again}.")


@click.command()
@click.argument("claim")
@click.option("--accept-loss", is_flag=True, help="Give up the writes that only the other disks have.")
@click.option("-n", "--namespace", default="", help="The claim's namespace.  [default: that of the kubeconfig]")
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@click.option("--dry-run", is_flag=True, help="Say what the marks know, and change nothing.")
@click.option("--recover-only", is_flag=True, help="Recover an unmarked claim, and start no server.")
@click.option("--timeout", type=Span(), default="10min", show_default=True, help="Time limit for each step.")
@click.pass_context
def use_disk(
    ctx: click.Context,
    /,
    *,
    claim: str,
    accept_loss: bool,
    namespace: str,
    yes: bool,
    dry_run: bool,
    recover_only: bool = False,
    timeout: float = 600.0,
) -> int:
    """Start a single server on one disk of a stopped set, or on a snapshot of one.

    It compares the set's disks, and recovers the chosen one from its logs. The other claims become stale. Run it again
    to resume.
    """
    with open_as_user(target(ctx)) as kube:
        try:
            choice = DiskChoice(kube, namespace or find_namespace(kube.config), claim.removeprefix("pvc/"))
        except NotFound as error:
            raise CommandError(error.message, Exit.NO_OBJECT) from None
        try:
            if (workload := choice.find_workload()) is None:
                _mark_only(kube, choice, accept_loss=accept_loss, yes=yes, dry_run=dry_run)
            elif recover_only:
                use = DiskUse(Handover(kube, workload, report, timeout), choice, accepts_loss=accept_loss)
                use.recover_unmarked(dry_run=dry_run)
            else:
                handover = Handover(kube, workload, report, timeout)
                start_on_disk(handover, choice, accept_loss=accept_loss, yes=yes, dry_run=dry_run)
        except AdoptionError as error:
            raise CommandError(str(error), Exit.USAGE if isinstance(error, LossRefusedError) else Exit.ERROR) from None
        except KeyboardInterrupt:
            raise CommandError("interrupted: run the same command again to resume", Exit.INTERRUPTED) from None
    return Exit.OK
