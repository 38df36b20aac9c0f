"""`hamgr wait`: returns once the cluster is idle."""

import click

from hamgr.api.exits import Exit
from hamgr.cli.connection import open_store, target
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.param_types import Span
from hamgr.cli.waiting import USUAL_S, StartFailed, until_rest


@click.command()
@click.option("--timeout", type=Span(), default=f"{USUAL_S:g}s", show_default="5min", help="Time limit.")
@output_option()
@click.pass_context
def wait(ctx: click.Context, timeout: float, output: str) -> int:
    """Wait until earlier requests have been carried out and no fence is running."""
    store = open_store(target(ctx))
    try:
        until_rest(store, timeout)
    except StartFailed as failure:  # at rest it is, and nothing was ordered here
        click.echo(str(failure), err=True)
    finally:
        store.close()
    if output != TEXT:
        click.echo(as_document({"at-rest": True}, output))
    return Exit.OK
