"""`hamgr incident`: what happened, why, for how long, what became of the data, what to do next."""

import time
from collections.abc import Iterable

import click

from hamgr.api.downtimes import Total, add_older_outages, read_pages, sum_downtimes
from hamgr.api.exits import Exit
from hamgr.api.incident import Incident, seconds
from hamgr.api.published import DOWNTIMES
from hamgr.api.status import StatusDoc
from hamgr.cli.connection import open_store, target
from hamgr.cli.current_status import fetch
from hamgr.cli.exits import CommandError
from hamgr.cli.name_check import is_in_given_namespace, published
from hamgr.cli.output import TEXT, as_document, full_option, output_option
from hamgr.cli.param_types import Moment
from hamgr.cli.recorded_incidents import read_incidents
from hamgr.cli.render.incident import (
    describe_gaps,
    render_incident,
    render_list,
    render_totals,
    what_next,
)
from hamgr.cli.render.short_incident import render_short_incident
from hamgr.cli.screen import fitted, wants_short_form
from hamgr.store.eventlog import load_events
from hamgr.store.store import Store
from hamgr.store.upgrade import drop_quoted_commands
lazy from hamgr.cli.render.incident_html import page


@click.command()
@click.argument("id", type=int, required=False, metavar="[ID]")
@click.option("--last", is_flag=True, help="The last unplanned incident. This is the default.")
@click.option("--since", type=Moment(), metavar="TIME", help="All since 2h or 1y ago, 03:12, or a date and time.")
@click.option("--totals", "only_totals", is_flag=True, help="With --since: only each workload's total downtime.")
@full_option()
@output_option("html")
@click.pass_context
def incident(
    ctx: click.Context,
    id: int | None,
    last: bool,
    since: float | None,
    output: str,
    *,
    only_totals: bool = False,
    full: bool = False,
) -> int:
    """Show an incident: its time, cause, downtime, effect on the data, and the next step.

    The report is built from recorded events, so it survives a leader change. --since lists the IDs, and each
    workload's planned and unplanned downtime. Of a workload, it lists the outages of a year.
    """
    if (id is not None) + last + (since is not None) > 1:
        raise click.UsageError("ID, --last and --since cannot be combined: give one of them", ctx)
    if only_totals and (since is None or output == "html"):
        raise click.UsageError("--totals needs --since, as in `hamgr incident --since 1y --totals`, and no HTML", ctx)
    store = open_store(target(ctx))
    try:
        found = read_incidents(store)
        doc = _read_status(store)
        logged_since = None if since is None else _find_start_of_log(store)
        pages = read_pages(drop_quoted_commands(store.read(DOWNTIMES).values)) if id is None else []
    finally:
        store.close()
    is_short = wants_short_form(doc, full=full)
    if id is None:
        found = _keep_given_namespace(add_older_outages(found, pages))
    if since is not None:
        chosen = [one for one in found if seconds(one.ended) >= since or not one.over]
        totals = sum_downtimes(chosen, since, time.time(), pages)
        if output == TEXT:
            click.echo(_render_period(chosen, totals, only_totals=only_totals, is_short=is_short))
        elif only_totals:
            click.echo(as_document([each.to_value() for each in totals], output))
        for gap in describe_gaps(since, pages, logged_since, doc):
            click.echo(gap, err=output != TEXT)
        if output == TEXT or only_totals:
            return Exit.OK
    else:
        chosen = [_chosen(found, id)]
    if output == "html":
        click.echo(page(chosen, doc))
    elif output == TEXT:
        render = render_short_incident if is_short else render_incident
        click.echo(fitted(render(chosen[0], doc)))
    else:
        plain = [{**one.to_value(), "next": what_next(one, doc)} for one in chosen]
        click.echo(as_document(plain if since is not None else plain[0], output))
    return Exit.OK


def _render_period(chosen: list[Incident], totals: list[Total], *, only_totals: bool, is_short: bool) -> str:
    tables = []
    if not only_totals:
        tables.append(render_list(chosen, is_short=is_short))
    if totals:
        tables.append(render_totals(totals, is_short=is_short))
    return "\n\n".join(tables) or "no downtime is recorded in this period"


def _keep_given_namespace(found: Iterable[Incident]) -> tuple[Incident, ...]:
    return tuple(one for one in found if is_in_given_namespace(*(each.resource for each in one.outages)))


def _read_status(store: Store) -> StatusDoc:
    """The next step depends on whether a leader has just said this. Without any status, the events still count."""
    try:
        return fetch(store)[0]
    except CommandError:
        return published(store)


def _find_start_of_log(store: Store) -> str | None:
    """Return the time of the oldest event, if the log has dropped earlier ones. Raises StoreUnavailable."""
    for number, event in load_events(store):
        return event.at if number > 1 else None
    return None


def _chosen(found: tuple[Incident, ...], id: int | None) -> Incident:
    """The one of that id, else the last that nobody had asked for. Raises CommandError."""
    if id is not None:
        for one in found:
            if one.id == id:
                return one
        known = (
            f"recorded incidents are {', '.join(str(one.id) for one in found[-10:])}" if found else "none is recorded"
        )
        raise CommandError(
            f"there is no incident {id}: {known}; `hamgr incident --since 7d` lists them", Exit.NO_OBJECT
        )
    unasked = [one for one in found if not one.ordered]
    if detailed := [one for one in unasked if one.id]:  # a line of the year's record has no ID
        return detailed[-1]
    if unasked:
        text = "the details of the last unplanned incident were dropped; `hamgr incident --since 1y` lists it"
        raise CommandError(text, Exit.NO_OBJECT)
    more = "; `hamgr incident --since 7d` lists drills and requested changes" if found else ""
    raise CommandError(f"no unplanned incident is recorded{more}", Exit.NO_OBJECT)
