"""`hamgr overrides`: what operators have ordered beside the cluster file: who, when, until when, and the way back."""

from dataclasses import asdict

import click

from hamgr.api.exits import Exit
from hamgr.api.requests import RemoveOverrides
from hamgr.cli.connection import open_store, target
from hamgr.cli.leader_client import ask_through
from hamgr.cli.live import read_live
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.override_list import Ordered, list_overrides
from hamgr.cli.render.table import table
from hamgr.cli.render.times import day_and_time


@click.command()
@click.option(
    "--remove-orphaned", is_flag=True, help="Remove the overrides of resources and nodes that are not configured."
)
@click.option("--remove", metavar="NAME", multiple=True, help="Remove this override. Repeatable.")
@output_option()
@click.pass_context
def overrides(ctx: click.Context, remove_orphaned: bool, remove: tuple[str, ...], output: str) -> int:
    """List the overrides of the cluster file, and the commands that undo them."""
    store = open_store(target(ctx))
    try:
        live = read_live(store)
        found = tuple(list_overrides(live.overrides, live.cluster_file.to_live_cib()))
        names = [*remove, *(one.name for one in found if remove_orphaned and one.orphaned)]
        if names:
            for name in ask_through(store, RemoveOverrides(tuple(names))).removed:
                click.echo(f"removed {name}")
            return Exit.OK
    finally:
        store.close()
    if output != TEXT:
        click.echo(as_document([asdict(one) for one in found], output))
        return Exit.OK
    rows = [(one.what, one.by or "-", day_and_time(one.at or "unknown")[:19], _end(one), one.undo) for one in found]
    click.echo(table(rows, ("ORDERED", "BY", "AT", "UNTIL", "UNDO")) or "there are no overrides")
    if any(one.orphaned for one in found):
        click.echo("ORPHANED ones have no effect: hamgr overrides --remove-orphaned", err=True)
    return Exit.OK


def _end(one: Ordered) -> str:
    return "it is done" if one.once else day_and_time(one.until)[:19] if one.until else "undone"
