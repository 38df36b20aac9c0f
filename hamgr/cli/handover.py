"""What the commands share that take a workload from Kubernetes or give it back."""

import signal
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from typing import Any

import click

from hamgr.cli.connection import Target, open_store
from hamgr.cli.exits import CommandError
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.param_types import Span
from hamgr.cli.screen import fitted
from hamgr.cli.store_leader import StoreLeader
from hamgr.keep_data.snapshots.schedule import ANNOTATION_EVERY
from hamgr.kube.connection import find_namespace
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import annotations_of, labels_of
from hamgr.kube.workloads import LABEL_PROTECT, is_adopted
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.leader import Leader
from hamgr.resources.adoption.workload import AdoptionError, Workload
from hamgr.store.errors import RequestTimeout, StoreUnavailable
from hamgr.store.store import Store


def report(line: str) -> None:
    with suppress(OSError):  # a closed terminal must not leave the workload stopped
        click.echo(line)


def warn(text: str) -> None:
    click.echo(fitted(f"Warning: {text}\n"), err=True)


def require_no_schedule(handover: Handover, verb: str) -> None:
    """Refuse a first conversion while snapshots are scheduled, which hamgr takes only of protected workloads."""
    workload = handover.workload
    if is_adopted(workload.obj):
        return
    for holder in (workload.obj, *handover.read_claims()):
        if labels_of(holder).get(LABEL_PROTECT) == "true" and ANNOTATION_EVERY in annotations_of(holder):
            raise AdoptionError(
                f"cannot {verb} {workload}: its scheduled snapshots would end, because hamgr takes them only of "
                f"protected workloads. End them with `hamgr snapshot {workload.arguments} --every off`, run this "
                f"command again, and then schedule dumps: `hamgr manifest dump {workload.arguments}`"
            )


def interrupt_on_termination() -> None:
    """Treat SIGTERM and SIGHUP like Ctrl-C, so that the command undoes its work."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)


def handover_options[F: Callable[..., Any]](function: F) -> F:
    for option in (
        click.option("--timeout", type=Span(), default="10min", show_default=True, help="Time limit for each step."),
        click.option("--dry-run", is_flag=True, help="Print the steps, and change nothing."),
        click.option("-y", "--yes", is_flag=True, help="Do not ask."),
        click.option(
            "-n", "--namespace", default="", help="The workload's namespace.  [default: that of the kubeconfig]"
        ),
    ):
        function = option(function)
    return function


@contextmanager
def connect(where: Target) -> Iterator[tuple[Store, Kube]]:
    with connect_to_kubernetes(where) as kube, closing(open_store(where)) as store:
        yield store, kube


@contextmanager
def open_workload(where: Target, reference: str, namespace: str, timeout_s: float) -> Iterator[tuple[Leader, Handover]]:
    with connect(where) as (store, kube):
        workload = Workload.read(kube, reference, namespace or find_namespace(kube.config))
        yield StoreLeader(store), Handover(kube, workload, report, timeout_s)


@contextmanager
def tolerate_absent_leader(warn_instead: Callable[[str], None], *, only_prints: bool) -> Iterator[None]:
    """Steps can be printed without the leader's checks. Its refusal is never tolerated."""
    try:
        yield
    except (RequestTimeout, StoreUnavailable) as error:
        if not only_prints:
            raise
        warn_instead(f"the leader cannot be asked ({error})")


@contextmanager
def connect_to_kubernetes(where: Target) -> Iterator[Kube]:
    try:
        with open_as_user(where) as kube:
            yield kube
    except AdoptionError as error:
        raise CommandError(str(error)) from None
