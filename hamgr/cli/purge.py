"""`hamgr purge`: removes what `helm uninstall` leaves in the cluster."""

from collections.abc import Iterator, Sequence

import click

from hamgr.api.exits import Exit
from hamgr.api.status import some_of
from hamgr.cli.connection import target
from hamgr.cli.exits import CommandError
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.leader_client import confirm
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.fencing.fencer.unfence import list_tainted_nodes, unfence_by_order
from hamgr.kube import leftovers, objects
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.install import Install, find_install, is_orphaned
from hamgr.kube.leftovers import Leftover
from hamgr.kube.objects import name_of, namespace_of
from hamgr.kube.takers import ANNOTATION_SHARED
from hamgr.kube.workloads import LABEL_PROTECT
from hamgr.protect.workloads.data_safety import ANNOTATION_ACCEPT_LOSS
from hamgr.protect.workloads.workload import ANNOTATION_REPLICAS, ANNOTATION_UNPROTECTED

_STAMPS = (objects.ANNOTATION_LEADER, objects.ANNOTATION_RETRIED, objects.ANNOTATION_MOVED, objects.ANNOTATION_FENCE)
_OF_WORKLOADS = (ANNOTATION_ACCEPT_LOSS, ANNOTATION_REPLICAS, ANNOTATION_UNPROTECTED, ANNOTATION_SHARED)


def _require_uninstalled(kube: Kube, install: Install | None) -> None:
    if install is not None and not is_orphaned(kube, install):
        uninstall = f"run `helm uninstall {install.release} -n {install.namespace}`"
        uninstall = uninstall if install.release else "delete its manifests"
        raise CommandError(f"hamgr is still installed in namespace {install.namespace}: first {uninstall}")
    claims = kube.list(objects.PVC.collection()).items
    kept = (claim for claim in claims if objects.FINALIZER in claim["metadata"].get("finalizers", ()))
    if names := [f"{namespace_of(claim)}/{name_of(claim)}" for claim in kept]:
        raise CommandError(f"hamgr still manages claim {some_of(names)}: first run `kubectl hamgr release --all`")


def _require_no_use_for_policies(kube: Kube, install: Install | None) -> None:
    try:
        if install is not None:
            kube.get(leftovers.POLICY.path("hamgrd-protect-only-pods"))
    except NotFound:
        raise CommandError("hamgr is installed without protectOnly, and needs the policies for its sets") from None


def _explain_kept_policies(kube: Kube) -> str:
    if claims := leftovers.list_marked_claims(kube):
        namespace, _, name = claims[0].partition("/")
        return (
            f"the policies hamgr-sets-* stay, because claim {some_of(claims)} has the mark of a replicated set. They "
            "keep a server from starting on outdated data. Delete the claims that you no longer need. For one that "
            f"you need, see `kubectl hamgr use-disk {name} -n {namespace} --dry-run`. Then repeat this command"
        )
    return ""


def _find_leftovers(kube: Kube, orphaned: Install | None) -> Iterator[Leftover]:
    yield from leftovers.find_chart_objects(kube, orphaned)  # first, since they may give a hamgrd its rights
    yield from leftovers.find_pull_pods(kube)
    yield from leftovers.find_stranded_pods(kube)
    for kind in (objects.DEPLOYMENT, objects.STATEFUL_SET):
        yield from leftovers.find_marks(kube, kind, (LABEL_PROTECT,), _OF_WORKLOADS)
    for kind in (objects.REPLICA_SET, objects.PVC):  # a ReplicaSet copies its Deployment's annotations
        yield from leftovers.find_marks(kube, kind, (), _OF_WORKLOADS)
    yield from leftovers.find_marks(kube, objects.NODE, (objects.HELD_ROLLOUTS,), (*_STAMPS, objects.HELD_ROLLOUTS))
    for kind in (objects.POD, objects.VOLUME_ATTACHMENT):
        yield from leftovers.find_marks(kube, kind, (), _STAMPS)


@click.command()
@click.option("--policies", "only_policies", is_flag=True, help="Remove only the policies for replicated sets.")
@click.option("--yes", "-y", is_flag=True, help="Do not ask.")
@click.option("--dry-run", is_flag=True, help="Only list what would be removed.")
@output_option()
@click.pass_context
def purge(ctx: click.Context, /, *, only_policies: bool, yes: bool, dry_run: bool, output: str) -> int:
    """Remove what `helm uninstall` leaves: hamgr's taints, labels, annotations and policies. Nothing restarts.

    The policies for replicated sets stay while any claim has a set's mark, and the exit code is then 1. With
    --policies, hamgr may still be installed with protectOnly. This command needs only a kubeconfig.
    """
    with open_as_user(target(ctx)) as kube:
        install = find_install(kube)
        (_require_no_use_for_policies if only_policies else _require_uninstalled)(kube, install)
        nodes, found = ([], []) if only_policies else (list_tainted_nodes(kube), [*_find_leftovers(kube, install)])
        policies = leftovers.find_set_policies(kube)
        if refusal := _explain_kept_policies(kube) if policies else "":
            policies = []
        names = [*map(str, (*found, *policies)), *(f"taints of Node {name}" for name in nodes)]
        if names and (output == TEXT or not (yes or dry_run)):
            click.echo("\n".join(("To remove:", *(f"  {name}" for name in names))), err=output != TEXT)
        if policies:
            click.echo(
                "Keep the policies if you may use `replicate` later: installed again, they can stay without effect "
                "until the API server's next start, as in a Kubernetes upgrade.",
                err=True,
            )
        if names and not dry_run:
            confirm("Remove these? Nothing restarts.", yes)
            _remove_leftovers(kube, found, nodes, policies)
        homes = [] if only_policies else leftovers.list_record_namespaces(kube)
    if output != TEXT:
        click.echo(as_document({"leftovers": names, "removed": not dry_run, "records-in": homes}, output))
    else:
        if names and not dry_run:
            click.echo("Removed them.")
        elif not (names or refusal):
            click.echo("Found nothing to remove.")
        for home in homes:
            click.echo(f"hamgr's records remain in namespace {home}. They go when you delete that namespace.")
    if refusal:
        raise CommandError(refusal)
    return Exit.OK


def _remove_leftovers(
    kube: Kube, found: Sequence[Leftover], nodes: Sequence[str], policies: Sequence[Leftover]
) -> None:
    """nodes: those that have hamgr's taints. Raises CommandError."""
    for leftover in found:
        leftover.remove(kube)
    for node in nodes:
        unfence_by_order(kube, node)
    if policies and (refusal := _explain_kept_policies(kube)):  # a claim was marked while the question waited
        raise CommandError(refusal)
    for policy in policies:
        policy.remove(kube)
