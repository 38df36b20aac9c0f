"""`hamgr upgrade-tables`: upgrade the system tables of a pair's servers after a new release series."""

from contextlib import closing

import click

from hamgr.api.exits import Exit
from hamgr.api.requests import TableUpgrades
from hamgr.api.wire import to_value
from hamgr.cli.completion import RESOURCE
from hamgr.cli.connection import open_store, target
from hamgr.cli.exits import CommandError
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.table_upgrades import describe_failures, describe_upgrades, request_upgrade
from hamgr.cli.workload_names import AS_SERVER


@click.command()
@click.argument("resource", callback=AS_SERVER, shell_complete=RESOURCE)
@output_option()
@click.pass_context
def upgrade_tables(ctx: click.Context, resource: str, output: str) -> int:
    """Upgrade a pair's system tables, after a new image from Helm, Git or kubectl.

    It runs `mariadb-upgrade --upgrade-system-tables` on each server that needs it, outside the binary log. Nothing
    restarts, and your own tables are not touched. `set image=` does this by itself.
    """
    with closing(open_store(target(ctx))) as store:
        servers = request_upgrade(store, resource)
    if output != TEXT:
        click.echo(as_document(to_value(TableUpgrades(servers)), output))
    if failures := describe_failures(servers):
        raise CommandError(f"{failures}. The database is not interrupted, and this command may be repeated")
    if output == TEXT:
        click.echo(describe_upgrades(servers) or "The system tables need no upgrade.")
    return Exit.OK
