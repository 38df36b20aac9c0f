"""`hamgr use-disk`: lets a single server start on one disk of a former set. It needs only Kubernetes."""

from __future__ import annotations

import click

from hamgr.api.exits import Exit
from hamgr.cli.connection import target
from hamgr.cli.exits import CommandError
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.leader_client import confirm
from hamgr.kube.claim_marks import STALE, choose_disk, read_marks
from hamgr.kube.connection import find_namespace
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import LABEL_CLUSTER, POD, PVC, Obj, labels_of, name_of
from hamgr.kube.pods import has_ended, node_of
from hamgr.kube.volumes import written_claims


def _find_loss(claim: Obj) -> str:
    """Return why the claim may lack acknowledged writes, or an empty string."""
    marks = read_marks(claim)
    if marks.copy == STALE:
        return f"it is stale: the database went on with {marks.primary_claim or 'another claim'}"
    if marks.primary_claim != name_of(claim):
        return f"the last primary's claim is {marks.primary_claim or 'not known'}"
    return "a promotion in the last seconds of the set may not be marked"


def _require_stopped(kube: Kube, namespace: str, kept: str, others: list[str]) -> None:
    for pod in kube.list(POD.collection(namespace)).items:
        is_instance = LABEL_CLUSTER in labels_of(pod)
        used = [claim for claim in written_claims(pod) if claim in others or (is_instance and claim == kept)]
        if used and node_of(pod) and not has_ended(pod):
            remedy = "Stop it first; if its node is dead, switch that off and delete the pod with --force"
            if is_instance:
                remedy = (
                    f"While hamgr runs the set, use its command `switchover` with --accept-loss. Otherwise: {remedy}"
                )
            raise CommandError(f"cannot use claim {kept}: pod {name_of(pod)} may still write to {used[0]}. {remedy}")


@click.command()
@click.argument("claim")
@click.option("--accept-loss", is_flag=True, help="Give up the writes that only the other disks have.")
@click.option("-n", "--namespace", default="", help="The claim's namespace.  [default: that of the kubeconfig]")
@click.option("-y", "--yes", is_flag=True, help="Do not ask.")
@click.option("--dry-run", is_flag=True, help="Say what would be lost, and change nothing.")
@click.pass_context
def use_disk(ctx: click.Context, /, *, claim: str, accept_loss: bool, namespace: str, yes: bool, dry_run: bool) -> int:
    """After a disaster, let a single server start on a stale disk or on a disk of a stopped set.

    The set's other claims become stale. No data is changed.
    """
    name = claim.removeprefix("pvc/")
    with open_as_user(target(ctx)) as kube:
        namespace = namespace or find_namespace(kube.config)
        claims = {name_of(each): each for each in kube.list(PVC.collection(namespace)).items}
        if name not in claims:
            raise CommandError(
                f"claim {name} does not exist in namespace {namespace}: add -n NAMESPACE", Exit.NO_OBJECT
            )
        if not read_marks(claims[name]).copy:
            click.echo(f"Claim {name} is not marked: a single server may use it already.")
            return Exit.OK
        patches = choose_disk(claims.values(), name)
        others = [other for other, _ in patches if other != name]
        click.echo(f"Claim {name} may lack acknowledged writes, because {_find_loss(claims[name])}.")
        for other in others:
            click.echo(f"Claim {other} will be stale, and keeps its data until you delete it.")
        _require_stopped(kube, namespace, name, others)
        if dry_run:
            return Exit.OK
        if not accept_loss:
            raise CommandError(f"nothing was changed. To use claim {name} anyway, add --accept-loss", Exit.USAGE)
        confirm(f"Use claim {name}?", yes)
        for each, patch in patches:
            kube.patch_merge(PVC.path(each, namespace), patch)
    click.echo(f"A single server may use claim {name}. Remove its set from the cluster file, then apply the manifest.")
    return Exit.OK
