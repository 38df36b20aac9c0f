"""`hamgr drill`: a fault on purpose, on a cluster that is whole, with the time that clients were away."""

import re
import threading
import time
from contextlib import suppress
from dataclasses import asdict, replace
from datetime import datetime, timedelta
from typing import Any

import click

from hamgr.api.acceptance import offer_acceptance
from hamgr.api.codes import DATA_OUTSIDE_CLAIM, IRRELEVANT_TO_DRILLS, LOSS_NOT_ACCEPTED
from hamgr.api.exits import Exit
from hamgr.api.part_names import Names
from hamgr.api.requests import Cleanup, Drill, EndDrill, Probe, Probed, Sample
from hamgr.api.wire import from_value
from hamgr.cli.completion import NODE_OR_RESOURCE
from hamgr.cli.connection import open_store, target
from hamgr.cli.current_status import fetch, fetch_checked
from hamgr.cli.exits import CommandError
from hamgr.cli.leader_client import ask_through, confirm, follow
from hamgr.cli.name_check import find_workload, published, require_node, require_resource
from hamgr.cli.output import TEXT, as_document, full_option, output_option
from hamgr.cli.param_types import Span
from hamgr.cli.published import PublishedStore
from hamgr.cli.render.drill import Away, in_short, outages, render_drill, render_short_drill
from hamgr.cli.render.status import render_oneline
from hamgr.cli.screen import wants_short_form
from hamgr.cli.typed_workload import name_typed
from hamgr.cli.workload_names import find_parts
from hamgr.store.errors import StoreError
from hamgr.store.requests import LeaderGone
from hamgr.store.store import Store
lazy from hamgr.cli.trial.run import Options, clean_up, run_trial

_LOOKS_EVERY_S = 0.5
_FIRST_LOOKS_S = 20.0
_BEFORE_S = 2.0  # of looks before the fault: the usual pace
_AT_A_TIME_S = 20.0
_CALM_S = 3.0  # so long it has to be whole
_LEFT_BEHIND = {"failed-action", "node-barred"}  # findings that a fault leaves behind when all is well again
_TIMES = re.compile(r"(\d{1,2}):(\d{2})-(\d{1,2}):(\d{2})")
_TRIAL = "trial"
_TRIAL_TIMEOUT_S = 300.0
_DEEDS = {
    "pod": "Delete the pod of {}",
    "container": "Kill the container of {}",
    "leader": "Kill the leader's hamgrd",
    "node": "Fence node {}",
}


class Window(click.ParamType):  # type: ignore[type-arg]  # click 8.1 has no type argument
    """How long a drill may take, `10min`, or between which times of day, `02:00-04:00`. Its value: seconds left."""

    name = "window"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """The seconds from now on; none are left outside of the window. Raises click.BadParameter."""
        if (times := _TIMES.fullmatch(str(value))) is None:
            return Span().convert(value, param, ctx)
        try:
            left = left_s(datetime.now(), *map(int, times.groups()))
        except ValueError:
            self.fail(f"{value!r}: there is no such time of day", param, ctx)
        return left


def left_s(now: datetime, hour: int, minute: int, last_hour: int, last_minute: int) -> float:
    """Seconds until the window's end; 0 outside of it. It may go over midnight. Raises ValueError."""
    begin = now.replace(hour=hour, minute=minute, second=0, microsecond=0)
    end = now.replace(hour=last_hour, minute=last_minute, second=0, microsecond=0)
    if end <= begin:
        begin, end = (begin - timedelta(days=1), end) if now < end else (begin, end + timedelta(days=1))
    return (end - now).total_seconds() if begin <= now < end else 0.0


@click.command()
@click.argument("fault", type=click.Choice([*_DEEDS, _TRIAL]))
@click.argument("what", required=False, default="", metavar="[WORKLOAD|RESOURCE|NODE]", shell_complete=NODE_OR_RESOURCE)
@click.option(
    "--level", default="", help="Fencing level for a node: volume, or node to use its device  [default: as configured]"
)
@click.option(
    "--window",
    type=Window(),
    default="10min",
    show_default=True,
    help="A duration, or a time of day such as 02:00-04:00.",
)
@click.option("--node", default="", help="For a trial: the node that you will power off  [default: one without claims]")
@click.option("--timeout", type=Span(), help="For a trial: how long the failover may take  [default: 5min]")
@click.option("--clean", is_flag=True, help="For a trial: only remove what an earlier one has left.")
@click.option("-y", "--yes", is_flag=True, help="Do not ask before interrupting clients.")
@full_option()
@output_option("html")
@click.pass_context
def drill(
    ctx: click.Context,
    fault: str,
    what: str,
    level: str,
    window: float,
    yes: bool,
    output: str,
    *,
    full: bool = False,
    node: str = "",
    timeout: float | None = None,
    clean: bool = False,
) -> int:
    """Inject a fault, and measure the downtime of the applications.

    For a protected workload: hamgr drill pod deployment/NAME

    To prove a failover on your cloud without touching that workload: hamgr drill trial deployment/NAME. This creates a
    scratch database like it, tells you which node to power off within the window, and ends with a pass or a fail.

    Each application's agent checks it throughout; a database's agent writes a row. A protected workload counts as
    serving once its server answers. The drill is refused when `hamgr status -s` is not OK, and outside the window.
    The result is recorded in `hamgr events`.
    """
    if fault != _TRIAL and (node or timeout or clean or output == "html"):
        raise click.UsageError("--node, --timeout, --clean and -o html apply only to a trial", ctx)
    if clean:
        return clean_up(target(ctx), yes=yes)
    _check(ctx, fault, what, level, window)
    if fault == _TRIAL:
        return run_trial(target(ctx), Options(what, node, window, timeout or _TRIAL_TIMEOUT_S, yes, output))
    until = time.time() + window
    store = open_store(target(ctx))
    try:
        token = _require_whole(store)
        if isinstance(store, PublishedStore):
            store.refuse_change()
        status = published(store)
        is_short = wants_short_form(status, full=full)
        what, deed = _resolve_target(store, fault, what)
        confirm(f"{deed.format(name_typed(what))}? Clients will notice.", yes)
        client = _Client(store, until)
        client.wait_for_service()
        struck = ask_through(store, Drill(fault, what, level))
        if output == TEXT and is_short:
            click.echo("The drill has begun. Waiting until everything serves again.")
        elif output == TEXT:
            click.echo(f"{struck.hit}: fault injected; waiting for the cluster to recover")
        whole_s = _until_whole(store, struck.at, until, client, token if fault == "leader" else 0)
        away = outages(client.samples, struck.at)
        _put_on_record(store, in_short(struck.hit, away, whole_s), whole_s is not None)
    finally:
        store.close()
    if output == TEXT and is_short:
        named = [replace(one, resource=Names(status.adopted).of(one.resource)) for one in away]
        click.echo(render_short_drill(named, whole_s))
    elif output == TEXT:
        click.echo(render_drill(fault, struck.hit, away, whole_s))
    else:
        click.echo(as_document({"fault": fault, "hit": struck.hit, "whole_s": whole_s, **_document(away)}, output))
    return Exit.OK if whole_s is not None and all(one.away_s is not None for one in away) else Exit.ERROR


def _document(away: tuple[Away, ...]) -> dict[str, Any]:
    return {"applications": [asdict(one) for one in away]}


def _check(ctx: click.Context, fault: str, what: str, level: str, window: float) -> None:
    if fault == _TRIAL and not what:
        raise click.UsageError("a trial takes the workload whose image and StorageClass it uses: deployment/NAME", ctx)
    if (fault == "leader") is bool(what):
        wanted = "no target: the current leader is killed" if what else f"a {'node' if fault == 'node' else 'resource'}"
        raise click.UsageError(f"the fault '{fault}' takes {wanted}", ctx)
    if level and fault != "node":
        raise click.UsageError("--level applies only to the fault 'node'", ctx)
    if window <= 0:
        raise CommandError("cannot start a drill outside the time given by --window", Exit.UNAVAILABLE)


def _require_whole(store: Store) -> int:
    """The fencing token of who leads. Raises CommandError."""
    doc = fetch_checked(store).without(IRRELEVANT_TO_DRILLS)
    if at_risk := next((each.text for each in doc.found if each.code in (DATA_OUTSIDE_CLAIM, LOSS_NOT_ACCEPTED)), ""):
        raise CommandError(f"cannot start a drill: {at_risk}", Exit.UNAVAILABLE)
    line, code = render_oneline(doc)
    if code:
        raise CommandError(
            f"cannot start a drill while the cluster has warnings: {line}{offer_acceptance(doc)}", Exit.UNAVAILABLE
        )
    return doc.token


class _Client:
    """Has the leader's agents look all the while, whoever leads, in a thread of its own."""

    def __init__(self, store: Store, until: float) -> None:
        self.samples: list[Sample] = []
        self._store = store
        self._until = until
        threading.Thread(target=self._follow, name="probe", daemon=True).start()

    def wait_for_service(self) -> None:
        """Until all applications have answered for a while. Raises CommandError."""
        deadline = time.time() + _FIRST_LOOKS_S
        while time.time() < deadline:
            time.sleep(_LOOKS_EVERY_S)
            last = {sample.resource: sample.serves for sample in self.samples}
            if last and all(last.values()) and self.samples[-1].at - self.samples[0].at >= _BEFORE_S:
                return
        silent = [name for name, serves in last.items() if not serves]
        told = f"{' and '.join(silent)} does not serve" if silent else "no application answers its agent's monitor"
        raise CommandError(f"cannot start a drill: {told}", Exit.UNAVAILABLE)

    def is_served_since(self, at: float) -> bool:
        """Whether each application has been found serving since then."""
        served = {sample.resource for sample in self.samples if sample.serves and sample.at >= at}
        return served == {sample.resource for sample in self.samples}

    def _follow(self) -> None:
        while (left := self._until - time.time()) > 0:
            try:
                slice_s = min(left, _AT_A_TIME_S)  # so that nobody is asked for long after this command has ended
                self._take(follow(self._store, Probe(round(slice_s, 3)), slice_s + _FIRST_LOOKS_S, self._take))
            except LeaderGone:
                continue
            except StoreError, CommandError:
                time.sleep(_LOOKS_EVERY_S)  # etcd or the leader is away, or the drill is over

    def _take(self, news: object) -> None:
        found = news if isinstance(news, Probed) else from_value(Probed, news, strict=False)
        self.samples += found.samples


def _until_whole(store: Store, struck_at: float, until: float, client: _Client, old_token: int) -> float | None:
    """After how many seconds all was well, and stayed so for a moment; None: not before the window's end.

    old_token: of the leader that was killed, whose status stands until the next one leads; 0: it was not the leader.
    There was no failure before. So those that are on record when all serves again are the drill's, and are forgotten.
    """
    since: float | None = None
    while time.time() < until:
        time.sleep(_LOOKS_EVERY_S)
        try:
            doc, led = fetch(store)
        except StoreError, CommandError:
            since = None
            continue
        left = {finding.code for finding in doc.without(IRRELEVANT_TO_DRILLS).found}
        fine = led and doc.token != old_token and left <= _LEFT_BEHIND and doc.transition is None
        fine = fine and client.is_served_since(struck_at)
        if fine and (left or doc.failcounts):  # or a series of drills would bar the node
            with suppress(StoreError, CommandError):
                ask_through(store, Cleanup())
        since = (since or time.time()) if fine else None
        if since is not None and time.time() - max(since, struck_at) >= _CALM_S:
            return max(since - struck_at, 0.0)
    return None


def _put_on_record(store: Store, text: str, whole: bool) -> None:
    try:
        ask_through(store, EndDrill(text, whole))
    except (StoreError, CommandError) as error:
        click.echo(f"the result could not be recorded in `hamgr events`: {error}", err=True)


def _resolve_target(store: Store, fault: str, typed: str) -> tuple[str, str]:
    """Return the leader's name for what the user has typed, and the template of the question. Raises CommandError."""
    if fault in ("pod", "container"):
        if parts := find_parts(store, typed):
            return parts.server, _DEEDS[fault]
        if workload := find_workload(store, typed):
            return workload.id, "Fail over {} now, as after a crash"
    if typed and fault == "node":
        require_node(store, typed)
    elif typed:
        require_resource(store, typed)
    return typed, _DEEDS[fault]
