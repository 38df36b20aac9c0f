"""Waits until nothing is under way any more, for `hamgr wait` and the option `--wait`."""

import time
from collections.abc import Callable
from typing import Any

import click

from hamgr.api.exits import Exit
from hamgr.api.requests import AskRest, Rest
from hamgr.cli.exits import CommandError
from hamgr.cli.leader_client import TIMEOUT_S, ask_through
from hamgr.cli.param_types import Span
from hamgr.cli.typed_workload import name_typed_later
from hamgr.store.store import Store

USUAL_S = 300.0
_LOOKS_EVERY_S = 0.5
_STATUS_S = 5.0  # for which the status is waited for: with hundreds of resources it takes its time
_FIRST_PAUSE_S = 0.1
_SILENT_S = 20.0  # for which one step may last before the user hears of it


class StartFailed(CommandError):
    """The cluster is at rest, and a start since the last order has failed."""


def wait_option[F: Callable[..., Any]](function: F) -> F:
    """The option `--wait[=TIME]`; its value is seconds, None where it was not given."""
    option = click.option(
        "--wait",
        "wait_s",
        type=Span(),
        is_flag=False,
        flag_value=f"{USUAL_S:g}s",
        metavar="[TIME]",
        help="Return when it is carried out, or fail after TIME.  [default TIME: 5min]",
    )
    return option(function)


def until_rest(
    store: Store, timeout_s: float | None, *, with_starts: bool = True, meanwhile: Callable[[], object] = bool
) -> None:
    """Ask the leader until nothing is under way; None: do not wait. Raises CommandError after so long, StoreError.

    with_starts: also until the starts have got what they have begun to wait for, which is said once, and until
    `hamgr status` tells what has come of it all; and raises StartFailed. meanwhile: called after each look that
    finds the cluster busy.
    """
    if timeout_s is None:
        return
    deadline, told, awaited = time.monotonic() + timeout_s, "", set[str]()
    patience_s, step, step_began = TIMEOUT_S, "", 0.0
    while True:
        rest = ask_through(store, AskRest(), patience_s)
        patience_s = max(deadline - time.monotonic(), TIMEOUT_S)  # there was a leader, so wait for the next one
        awaited.update(rest.new if with_starts else ())  # and stay so, whatever others order meanwhile
        own = ((name_typed_later(name), why) for name, why in rest.waiting.items() if name in awaited)
        waits = ", ".join(f"{name} waits: {why}" for name, why in own)
        doing = rest.doing or waits
        if not doing:
            if with_starts:
                _conclude(store, rest, deadline)
            return
        if doing != step:
            step, step_began = doing, time.monotonic()
        is_slow = time.monotonic() - step_began >= _SILENT_S
        if (news := waits or (f"Still waiting: {doing}" if is_slow else "")) not in ("", told):
            told = news
            click.echo(told, err=True)
        if time.monotonic() >= deadline:
            text = (
                f"still busy after {timeout_s:g} s ({doing}); the cluster keeps working on it: `hamgr status`, `hamgr "
                "events`"
            )
            raise CommandError(text, Exit.TIMEOUT)
        meanwhile()
        time.sleep(_LOOKS_EVERY_S)


def _conclude(store: Store, rest: Rest, deadline: float) -> None:
    """At rest: tell what has come of the starts. Raises StartFailed."""
    if rest.status_lags:
        _await_status(store, min(deadline, time.monotonic() + _STATUS_S))
    if rest.failed:
        raise StartFailed(f"{'; '.join(rest.failed)}; `hamgr status` says what runs")
    for name, why in rest.waiting.items():
        click.echo(f"{name_typed_later(name)} still waits, as before: {why}", err=True)


def _await_status(store: Store, deadline: float) -> None:
    """A script's next line is likely to be `hamgr status`. That it lags is no error: the order is carried out."""
    pause_s = _FIRST_PAUSE_S
    while time.monotonic() < deadline:
        time.sleep(pause_s)
        pause_s = min(1.5 * pause_s, _LOOKS_EVERY_S)
        if not ask_through(store, AskRest()).status_lags:
            return
