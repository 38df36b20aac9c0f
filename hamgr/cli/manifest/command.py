"""The command, which only reads and prints."""

import re
import shlex
from collections.abc import Sequence
from contextlib import closing
from dataclasses import dataclass
from typing import Any

import click
import yaml

from hamgr.api.exits import Exit
from hamgr.cli.connection import Target, open_store, target
from hamgr.cli.exits import CommandError
from hamgr.cli.handover import connect_to_kubernetes, warn
from hamgr.cli.manifest.checks import check_bucket, check_dumps_claim, check_policies
from hamgr.cli.manifest.dump import make_dump
from hamgr.cli.manifest.load import make_load
from hamgr.cli.manifest.places import RCLONE_IMAGE, Bucket, DumpFile, parse_folder, split_file
from hamgr.cli.manifest.scratch import make_loaded_scratch, make_replaying_scratch
from hamgr.cli.manifest.source import Source, read_source
from hamgr.cli.screen import say
from hamgr.cli.store_leader import StoreLeader
from hamgr.clusterfile.load import ClusterFile
from hamgr.kube.connection import find_namespace
from hamgr.kube.objects import Obj
from hamgr.kube.workloads import is_adopted
from hamgr.resources.adoption.workload import Workload

_NIGHTLY = "0 3 * * *"
_SIZE = re.compile(r"[1-9]\d*(\.\d+)?[MGTP]i?")
_SECRET = re.compile(r"[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?")
_ONLY_INNODB = "Only InnoDB tables are dumped consistently: others may change while the dump runs."
_HEADERS = {
    "dump": f"A regular dump of {{}}. Its claim keeps ten days.\n# {_ONLY_INNODB}",
    "load": "Loads one dump into {}. It has to be created, and cannot be applied.",
    "scratch": (
        "A scratch server for the dumps of {}.\n"
        "# It listens only inside its pod, and changes nothing in production. Its node needs room for the database."
    ),
}
_APPLIES_TO = {  # the options that not all manifests take
    "schedule": ("dump",),
    "size": ("dump",),
    "to": ("dump",),
    "from_": ("load", "scratch"),
    "replace": ("load",),
}


@dataclass(frozen=True, slots=True)
class _Order:
    """bucket: where a dump goes, or where `file` is."""

    what: str
    schedule: str
    size: str
    bucket: Bucket | None
    file: DumpFile | None
    should_replace: bool


class _Dumper(yaml.SafeDumper):
    """Writes what people can edit: scripts as blocks, and no anchors."""

    def ignore_aliases(self, data: object) -> bool:
        return True

    def represent_scalar(self, tag: str, value: str, style: str | None = None) -> yaml.ScalarNode:
        return super().represent_scalar(tag, value, "|" if "\n" in value else style)


def render_manifest(what: str, source: Source, objects: Sequence[Obj]) -> str:
    header = _HEADERS[what].format(source.workload)
    origin = f"Printed by `hamgr manifest {what} {source.workload.arguments}` (docs/keep-the-data.md)."
    return f"# {header}\n# {origin}\n{yaml.dump_all(objects, Dumper=_Dumper, sort_keys=False)}"


def _check_size(_ctx: click.Context, _parameter: click.Parameter, size: str) -> str:
    if size and not _SIZE.fullmatch(size):
        raise click.BadParameter(f"{size!r} is not a size such as 50Gi")
    return size


def _check_secret(_ctx: click.Context, _parameter: click.Parameter, name: str) -> str:
    if name and not _SECRET.fullmatch(name):
        raise click.BadParameter("give the name of a Secret in the workload's namespace")
    return name


@click.command()
@click.argument("what", type=click.Choice(list(_HEADERS)))
@click.argument("workload", metavar="KIND/NAME")
@click.option("--schedule", default="", help=f"When to dump, as in a crontab.  [default: {_NIGHTLY}]")
@click.option(
    "--size", default="", callback=_check_size, help="Of the claim for the dumps.  [default: as the database's]"
)
@click.option("--to", metavar="REMOTE:BUCKET/PATH", help="Also copy each dump to this bucket.")
@click.option(
    "--from", "from_", metavar="FILE", help="The dump to load: REMOTE:BUCKET/PATH/FILE, or FILE on the claim."
)
@click.option("--replace", is_flag=True, help="Drop the dump's databases before the load.")
@click.option(
    "--rclone-secret", default="", metavar="NAME", callback=_check_secret, help="The Secret with the key rclone.conf."
)
@click.option("--rclone-image", default="", metavar="IMAGE", help=f"A mirror of {RCLONE_IMAGE}.")
@click.option("-n", "--namespace", default="", help="The workload's namespace.  [default: that of the kubeconfig]")
@click.pass_context
def manifest(ctx: click.Context, /, *, workload: str, namespace: str, **options: Any) -> int:
    """Print the CronJob that dumps a MariaDB, a Job that loads a dump, or a scratch server. It changes nothing.

    Each gets the database's image, and the first two its password and Service:

    \b
      hamgr manifest dump deployment/mariadb | kubectl apply -f -
      hamgr manifest load deployment/mariadb --from FILE | kubectl create -f -

    hamgr warns, and sends an alert, if a dump or its upload fails or is overdue.
    """
    order, where = _read_order(ctx, options), target(ctx)
    with connect_to_kubernetes(where) as kube:
        found = Workload.read(kube, workload, namespace or find_namespace(kube.config))
        # A single server needs no hamgr, so a new cluster can load a dump first.
        source = read_source(kube, _read_cluster_file(where) if is_adopted(found.obj) else None, found)
        objects = _make_objects(order, source)
        if order.file is not None and order.bucket is None:
            check_dumps_claim(kube, source)
        warnings = check_bucket(kube, source, order.bucket) if order.bucket else []
        if order.what != "scratch" or order.file is None:
            warnings += check_policies(kube, source)
    for text in warnings:
        warn(text)
    _advise(order, source)
    click.echo(render_manifest(order.what, source, objects), nl=False)
    return Exit.OK


def _read_order(ctx: click.Context, options: dict[str, Any]) -> _Order:
    what, to, from_ = options["what"], options["to"], options["from_"]
    for name, manifests in _APPLIES_TO.items():
        if options[name] and what not in manifests:
            raise click.UsageError(f"--{name.rstrip('_')} applies only to {' and '.join(manifests)}", ctx)
    if what == "load" and from_ is None:
        raise click.UsageError("name the dump with --from. The newest one may be that of an empty server", ctx)
    folder, name = "", ""
    try:
        if to is not None:
            folder = parse_folder(to)
        elif from_ is not None:
            folder, name = split_file(from_)
    except ValueError as error:
        raise click.BadParameter(str(error), ctx, param_hint="--from" if to is None else "--to") from None
    secret, image = options["rclone_secret"], options["rclone_image"]
    if folder and not secret:
        raise click.UsageError("a bucket needs --rclone-secret, the Secret with your rclone.conf", ctx)
    if (secret or image) and not folder:
        raise click.UsageError("--rclone-secret and --rclone-image need a bucket in --to or --from", ctx)
    bucket = Bucket(folder, secret, image or RCLONE_IMAGE) if folder else None
    file = DumpFile(name, bucket) if name else None
    return _Order(what, options["schedule"] or _NIGHTLY, options["size"], bucket, file, options["replace"])


def _read_cluster_file(where: Target) -> ClusterFile:
    with closing(open_store(where)) as store:
        return StoreLeader(store).read_file().file


def _make_objects(order: _Order, source: Source) -> list[Obj]:
    if order.what == "dump":
        return make_dump(source, order.schedule, order.size, order.bucket)
    if order.file is None:
        if not source.is_pair:
            raise CommandError(f"{source.workload} is not a pair, so name a dump with --from", Exit.USAGE)
        return make_replaying_scratch(source)
    if order.what == "scratch":
        return make_loaded_scratch(source, order.file)
    return make_load(source, order.file, _spell_replacement(source, order.file), should_replace=order.should_replace)


def _spell_replacement(source: Source, file: DumpFile) -> str:
    words = [f"--from={file}"]
    if file.bucket is not None:
        words.append(f"--rclone-secret={file.bucket.secret}")
        if file.bucket.image != RCLONE_IMAGE:
            words.append(f"--rclone-image={file.bucket.image}")
    return (
        f"kubectl hamgr manifest load {source.workload.arguments} {shlex.join(words)} --replace | kubectl create -f -"
    )


def _advise(order: _Order, source: Source) -> None:
    if order.what == "dump":
        say(_ONLY_INNODB)
    if order.should_replace:
        warn(
            f"this Job drops each database of {source.workload} that is in the dump, with all rows since then. Before "
            "you create it, stop the application and take a dump (docs/keep-the-data.md#load-a-dump)"
        )
