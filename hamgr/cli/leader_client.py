"""How a command asks the leader for something and waits for its answer."""

import sys
import time
from collections.abc import Callable

import click

from hamgr.api.exits import Exit
from hamgr.api.requests import Done, NotUnderstood, Request
from hamgr.cli.connection import Target, open_store
from hamgr.cli.exits import CommandError
from hamgr.store.errors import RequestTimeout, StoreError
from hamgr.store.membership import MEMBERS
from hamgr.store.requests import LeaderGone, RequestHandle, RequestRefused, Requests
from hamgr.store.store import Store

TIMEOUT_S = 20.0
_MAY_BE_DONE = "It may have been carried out: see `hamgr events` and `hamgr status`"
DIAGNOSIS_S = 90.0


def ask[A](target: Target, request: Request[A], timeout_s: float = TIMEOUT_S) -> A:
    """Submit one request and return the leader's answer.

    Raises RequestRefused, RequestTimeout, StoreUnavailable and the store's other errors.
    """
    store = open_store(target)
    try:
        return ask_through(store, request, timeout_s)
    finally:
        store.close()


def ask_through[A](store: Store, request: Request[A], timeout_s: float = TIMEOUT_S) -> A:
    """As `ask`, with a connection that is open already. Whoever gives up by Ctrl-C is told what becomes of it.

    If the leader is lost before it answers, its successor is asked, unless that could carry out an order twice.
    """
    deadline, left_s, doubt = time.monotonic() + timeout_s, timeout_s, ""
    while True:
        try:
            return _ask(store, request, left_s, None)
        except LeaderGone as error:
            if not (request.only_asks or request.is_repeatable):
                raise LeaderGone(f"{error}. {_MAY_BE_DONE}, and repeat the command only if it was not") from None
            if time.monotonic() >= deadline:
                raise LeaderGone(f"{error}. The command may be repeated") from None
            click.echo(f"{error}: asking the next leader", err=True)
            left_s = max(deadline - time.monotonic(), min(timeout_s, TIMEOUT_S))  # an election takes its time
            doubt = "" if request.only_asks else ". The previous leader may have carried it out: see `hamgr status`"
        except RequestRefused as error:
            raise RequestRefused(f"{error}{doubt}", error.exit_code) from None
        except RequestTimeout as error:
            again = ". The command may be repeated" if doubt else ""
            raise RequestTimeout(f"{error}{doubt}{again}") from None


def inform(store: Store, request: Request[Done]) -> None:
    """Ask for something that only goes into a record, and so must not end the command. An older leader refuses it."""
    try:
        ask_through(store, request)
    except (StoreError, CommandError) as error:
        click.echo(f"`hamgr events` and `hamgr incident` may lack this step ({request.kind}): {error}", err=True)


def follow[A](store: Store, request: Request[A], timeout_s: float, on_told: Callable[[object], None]) -> A:
    """As `ask_through`, for what takes long: `on_told` gets what the leader tells meanwhile. Raises also LeaderGone."""
    return _ask(store, request, timeout_s, on_told)


def _ask[A](store: Store, request: Request[A], timeout_s: float, on_told: Callable[[object], None] | None) -> A:
    requests = Requests(store)
    ticket = requests.submit(request.kind, request.to_body(), ttl_s=round(timeout_s) + 10)
    try:
        if store.get("leader") is None:
            cause = "" if store.read(MEMBERS).entries else ". No hamgrd runs; `hamgr status` says how to start it"
            click.echo(f"there is no leader: waiting up to {timeout_s:g} s for a leader{cause}", err=True)
        if on_told is None:
            answer = requests.wait(ticket, timeout_s)
        else:
            answer = requests.wait(ticket, timeout_s, on_told, while_led=True)
    except KeyboardInterrupt:
        raise CommandError(_given_up(requests, ticket), Exit.INTERRUPTED) from None
    try:
        return request.read_answer(answer)
    except NotUnderstood as error:
        raise CommandError(str(error), error.code) from None


def _given_up(requests: Requests, ticket: RequestHandle) -> str:
    try:
        if requests.call_off(ticket):
            return "interrupted before a leader took it: nothing was done"
    except StoreError:
        pass  # it expires, unless the leader takes it before
    return "interrupted, but it may still be carried out: see `hamgr events` and `hamgr status`"


def confirm(question: str, assumed: bool) -> None:
    """Ask on a terminal; elsewhere --yes is needed. Raises CommandError, click's Abort."""
    if assumed:
        return
    if not sys.stdin.isatty():
        raise CommandError(f"{question} Pass --yes, as there is no terminal to ask on", Exit.USAGE)
    click.confirm(question, abort=True, err=True)
