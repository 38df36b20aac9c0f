"""`hamgr config` and `hamgr set`: the cluster file in force, what a change would do, and the way back."""

import tempfile
from contextlib import closing
from dataclasses import asdict
from pathlib import Path
from typing import Any

import click

from hamgr.api.exits import Exit
from hamgr.cli.carry_out import order_options
from hamgr.cli.change import Change, difference, marked, preview, put_in_force
from hamgr.cli.cluster_file import name_of, parse_cluster_file, read_text
from hamgr.cli.completion import RESOURCE, REVISION
from hamgr.cli.connection import open_store, target
from hamgr.cli.effective import effective
from hamgr.cli.exits import CommandError
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.render.table import table
from hamgr.cli.render.times import day_and_time
from hamgr.cli.revisions import require_ours, revision
from hamgr.cli.workload_names import Parts, find_parts
from hamgr.store.revisions import Revision, current, history, owner
from hamgr.store.store import Store
lazy from hamgr.cli.config_copy import fetch_lost_copy, restore_copy
lazy from hamgr.cli.set_server import change_servers
lazy from hamgr.clusterfile.edit import NoPlace, set_value
lazy from hamgr.resources.adoption.server_change import is_server_change
lazy from hamgr.resources.planner.gitops import ANNOTATION, fingerprint, stopped_by

_FILE = click.argument("file", type=click.Path(path_type=Path, readable=False))
_YES = click.option("-y", "--yes", is_flag=True, help="Do not ask, even if resources are interrupted.")
_KINDS = {"param": "params", "meta": "meta", "op": "operations"}


@click.group()
def config() -> None:
    """Show and change the current cluster file; every change is previewed first."""


config.add_command(effective)


@config.command()
@click.argument("number", type=int, required=False, metavar="[REVISION]", shell_complete=REVISION)
@output_option()
@click.pass_context
def show(ctx: click.Context, /, number: int | None, output: str) -> int:
    """Print the current cluster file, or a REVISION of `hamgr config history`."""
    store = open_store(target(ctx))
    try:
        found = _in_force(store) if number is None else revision(store, number)
    finally:
        store.close()
    if output == TEXT:
        click.echo(marked(found, store.config.cluster), nl=False)
        return Exit.OK
    section = parse_cluster_file(found.text, f"revision {found.number}").section
    click.echo(as_document(section.model_dump(mode="json", by_alias=True, exclude_defaults=True), output))
    return Exit.OK


@config.command(name="history")
@output_option()
@click.pass_context
def history_(ctx: click.Context, /, output: str) -> int:
    """List the last 50 revisions: who applied them, when, and how much they changed."""
    store = open_store(target(ctx))
    try:
        found = history(store)
    finally:
        store.close()
    if output != TEXT:
        hidden = ("mod_revision", "released")
        documents = [{key: value for key, value in asdict(one).items() if key not in hidden} for one in found]
        click.echo(as_document(documents, output))
        return Exit.OK
    befores = [None, *found[:-1]]
    rows = [
        (str(one.number), day_and_time(one.at)[:19], one.by, _size(before, one), one.file)
        for before, one in zip(befores, found, strict=True)
    ]
    title = ("REVISION", "APPLIED", "BY", "LINES", "FROM")
    click.echo(table(reversed(rows), title) or "no cluster file was applied yet")
    return Exit.OK


def _size(before: Revision | None, after: Revision) -> str:
    lines = difference(before.text if before else "", after.text, "a", "b").splitlines()[2:]
    return f"+{sum(line[:1] == '+' for line in lines)} -{sum(line[:1] == '-' for line in lines)}"


@config.command()
@click.argument("other", required=False, metavar="[FILE|REVISION]", type=click.Path(path_type=Path, readable=False))
@click.option("-f", "--file", type=click.Path(path_type=Path, readable=False), help="The cluster file; - is stdin.")
@output_option()
@click.pass_context
def diff(ctx: click.Context, /, other: Path | None, file: Path | None, output: str) -> int:
    """Compare a file or a revision with the current cluster file, and show what applying it would do."""
    path = file or other
    if path is None or (file and other):
        ctx.fail("name one file or one revision")
    store = open_store(target(ctx))
    try:
        if not file and str(path).isdecimal() and not path.exists():
            change = Change(revision(store, int(str(path))).text, f"revision {path}")
        else:
            # Drop the mark of the file's base revision, so that a copy of an older revision is not refused.
            unmarked = Change.of(read_text(path), "").text
            change = Change(unmarked, name_of(path))
        found = preview(store, change)
        place = owner(store)
    finally:
        store.close()
    if output != TEXT:
        click.echo(as_document(found.document(), output))
        return Exit.OK
    if found.before is None:
        click.echo("no cluster file was applied yet")
    elif not found.difference:
        click.echo(f"cluster {found.cluster_file.cluster}: no difference")
    else:
        click.echo(found.text())
    if found.interrupted:
        click.echo(f"It would interrupt {', '.join(found.interrupted)}.")
    if place and found.snapshot is not None and stopped_by(found.cluster_file, found.snapshot):
        click.echo(f'ConfigMap {place} needs the annotation {ANNOTATION}: "{fingerprint(change.text)}" for that.')
    return Exit.OK


@config.command()
@_FILE
@_YES
@order_options
@click.pass_context
def apply(ctx: click.Context, /, file: Path, **how: Any) -> int:
    """Make FILE the current cluster file; refused when it is an edited copy of an older revision."""
    store = open_store(target(ctx))
    try:
        return put_in_force(store, Change.of(read_text(file), name_of(file)), **how)
    finally:
        store.close()


@config.command()
@_YES
@order_options
@click.pass_context
def edit(ctx: click.Context, /, **how: Any) -> int:
    """Open the current cluster file in $EDITOR, and apply the result."""
    store = open_store(target(ctx))
    try:
        require_ours(store)
        before = _in_force(store)
        written = click.edit(marked(before, store.config.cluster), extension=".yaml")
        if written is None:
            click.echo("nothing was changed")
            return Exit.OK
        change = Change.of(written, "the edited file")
        try:
            return put_in_force(store, change, **how)
        except (CommandError, click.Abort) as error:
            kept = _keep(written)
            told = f"{error}\n" if isinstance(error, CommandError) else ""
            text = f"{told}nothing was applied; your edit is in {kept}: `hamgr config apply {kept}`"
            raise CommandError(text, error.code if isinstance(error, CommandError) else Exit.INTERRUPTED) from None
    finally:
        store.close()


def _keep(text: str) -> Path:
    with tempfile.NamedTemporaryFile("w", prefix="hamgr-", suffix=".yaml", delete=False, encoding="utf-8") as file:
        file.write(text)
    return Path(file.name)


@config.command()
@click.argument("number", type=int, metavar="REVISION", shell_complete=REVISION)
@_YES
@order_options
@click.pass_context
def rollback(ctx: click.Context, /, number: int, **how: Any) -> int:
    """Apply an earlier revision again, as a new one."""
    store = open_store(target(ctx))
    try:
        change = Change(revision(store, number).text, f"revision {number}")
        return put_in_force(store, change, **how)
    finally:
        store.close()


@config.command()
@click.option("--print", "only_print", is_flag=True, help="Print the copy instead, to merge it with a newer file.")
@_YES
@order_options
@click.pass_context
def restore(ctx: click.Context, /, only_print: bool, **how: Any) -> int:
    """Apply the copy of the cluster file that is kept in Kubernetes, after etcd has lost its data."""
    with closing(open_store(target(ctx))) as store:
        copy = fetch_lost_copy(target(ctx), store)
        if only_print:
            click.echo(copy.text, nl=False)
            return Exit.OK
        return restore_copy(store, copy, **how)


@click.command(name="set")
@click.argument("resource", shell_complete=RESOURCE)
@click.argument("changes", nargs=-1, required=True, metavar="KEY=VALUE...")
@_YES
@order_options
@click.pass_context
def set_(ctx: click.Context, /, resource: str, changes: tuple[str, ...], **how: Any) -> int:
    """Change a pair's servers, or single values of a resource in the cluster file. An empty value removes a key.

    For a pair, KEY is image or server.OPTION, as in `set deployment/mariadb server.max_connections=500`. The command
    changes the workload, restarts the servers one by one, and waits for that: up to 30 minutes, or the TIME of --wait.

    For the cluster file, KEY is param.NAME, meta.NAME or op.TASK.PROPERTY, as in op.monitor.interval=5s. Comments and
    layout of the file stay.
    """
    if any(map(is_server_change, changes)):
        return change_servers(target(ctx), resource, changes, **how)
    store = open_store(target(ctx))
    try:
        before = _in_force(store)
        text = before.text
        parts = find_parts(store, resource) or Parts(resource, resource, is_set=False)
        for change in changes:
            kind, keys, value = _parse_change(ctx, change)
            owner_id = parts.whole if kind == "meta" else parts.server
            try:
                text = set_value(text, owner_id, [_KINDS[kind], *keys], value)
            except NoPlace as error:
                raise CommandError(f"{change}: {error}; `hamgr config edit` opens the file", Exit.NO_OBJECT) from None
        changed = Change(text, f"the cluster file with {', '.join(changes)}", before.number)
        return put_in_force(store, changed, **how)
    finally:
        store.close()


def _parse_change(ctx: click.Context, change: str) -> tuple[str, list[str], str]:
    """Split `op.monitor.interval=5s` into "op", ["monitor", "interval"] and "5s". Raises UsageError."""
    name, equals, value = change.partition("=")
    key_count = 2 if name.startswith("op.") else 1  # the last key may contain dots
    kind, *keys = name.split(".", key_count)
    if not equals or kind not in _KINDS or len(keys) != key_count:
        wanted = "image=IMAGE, server.OPTION=VALUE, param.KEY=VALUE, meta.KEY=VALUE or op.TASK.PROPERTY=VALUE"
        raise click.UsageError(f"'{change}' is not one of {wanted}", ctx)
    return kind, keys, value


def _in_force(store: Store) -> Revision:
    found = current(store)
    if found is None:
        raise CommandError("no cluster file was applied yet: hamgr apply -f FILE", Exit.NO_OBJECT)
    return found
