"""`hamgr status`: one read of etcd, rendered."""

import os
import shutil
import sys
import time
from contextlib import closing

import click

from hamgr.api.exits import Exit
from hamgr.api.status import UNKNOWN, VERDICTS, StatusDoc, complete, judge_health
from hamgr.api.verdict import Verdicts
from hamgr.cli.connection import open_store, store_config, target
from hamgr.cli.current_status import fetch, fetch_after_handover
from hamgr.cli.exits import CommandError
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.param_types import Seconds
from hamgr.cli.render.colours import coloured, wanted
from hamgr.cli.render.protected import render_short_status
from hamgr.cli.render.status import render_oneline, render_status
from hamgr.cli.screen import clipped, find_width, fitted, wants_short_form
from hamgr.cli.status_now import quick_look, written
from hamgr.store.errors import StoreError
lazy from hamgr.cli.connection import Target
lazy from hamgr.cli.lost_zones import explain_lost_zones
lazy from hamgr.store.store import Store

_LOOK_S = 0.5
_UNHEARD_S = 12.0  # a kubelet renews its Lease every ten seconds


@click.command()
@output_option()
@click.option("--full", is_flag=True, help="All details: nodes, notices, attributes, fail counts, fencing history.")
@click.option("-s", "--simple", is_flag=True, help="One line for a monitoring system; exit code 0 to 3.")
@click.option("-w", "--watch", is_flag=True, help="Show it again whenever it changes, until interrupted.")
@click.option("--interval", type=Seconds(0.1), default=1.0, show_default=True, help="Refresh interval of --watch.")
@click.pass_context
def status(ctx: click.Context, output: str, full: bool, simple: bool, watch: bool, interval: float) -> int:
    """Show the cluster: nodes, resources, failures, fencing."""
    views = (("--simple", simple), ("--watch", watch), (f"--output {output}", output != TEXT))
    chosen = [name for name, is_chosen in views if is_chosen]
    if len(chosen) > 1:
        raise click.UsageError(f"{' and '.join(chosen)} cannot be combined: choose one", ctx)
    if watch:
        store = open_store(target(ctx))
        try:
            _watch(store, full, interval)
        finally:
            store.close()
    try:
        doc, led = _now(target(ctx))
        if simple and render_oneline(doc)[1] == UNKNOWN:
            doc = _fetch_known(target(ctx))
    except (StoreError, CommandError) as error:
        _blame_lost_zones(target(ctx), error)
        raise
    if simple:
        line, code = render_oneline(doc)
        click.echo(line)
        return code
    if output != TEXT:
        click.echo(_as_document(doc, led, output))
        return Exit.OK
    click.echo(written(doc, led=led, full=full))
    return Exit.OK


def _blame_lost_zones(where: Target, error: StoreError | CommandError) -> None:
    """Raise CommandError if the store is unreachable and a zone is lost."""
    code = error.exit_code if isinstance(error, StoreError) else error.code
    if code == Exit.UNAVAILABLE and (zones := explain_lost_zones(where)):
        raise CommandError(f"{error}\n{zones}", code)


def _now(target: Target) -> tuple[StatusDoc, bool]:
    """As `fetch`, by the quickest way; where that does not do, the other one has more to say."""
    if target.open is None and (doc := quick_look(store_config(target))) is not None:
        return doc, True
    store = open_store(target)
    try:
        return fetch_after_handover(store)
    finally:
        store.close()


def _fetch_known(target: Target) -> StatusDoc:
    """Return the status once the leader has heard from the nodes of all workloads, or after a short wait."""
    until = time.monotonic() + _UNHEARD_S
    with closing(open_store(target)) as store:
        while True:
            doc = fetch_after_handover(store)[0]
            if render_oneline(doc)[1] != UNKNOWN or time.monotonic() > until:
                return doc
            time.sleep(_LOOK_S)


def _as_document(doc: StatusDoc, led: bool, output: str) -> str:
    word = VERDICTS[judge_health(doc)]
    failover = {name: each.to_value() for name, each in Verdicts(doc).judge_all()}
    return as_document({**complete(doc), "led": led, "verdict": word, "failover": failover}, output)


def _watch(store: Store, full: bool, interval_s: float) -> None:
    """Redraw for ever; trouble with etcd is shown in place of the cluster and tried again."""
    shown = ""
    while True:
        try:
            doc, led = fetch(store)
            if wants_short_form(doc, full=full):
                text = render_short_status(doc, width=find_width())
            else:
                text = render_status(doc, led=led, full=full, brief=not full, width=find_width())
        except (StoreError, CommandError) as error:
            text = f"{error} (trying again)"
        if sys.stdout.isatty():
            text = clipped(fitted(text), shutil.get_terminal_size().lines - 1)
        if wanted(sys.stdout.isatty(), os.environ):
            text = coloured(text)
        if text != shown:
            click.clear()
            click.echo(text)
            shown = text
        time.sleep(interval_s)
