"""What the commands share that take a workload from Kubernetes or give it back."""

from __future__ import annotations

import json
import shlex
import signal
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager, suppress
from typing import Any, TypeVar

import click

from hamgr.adoption.workload import AdoptionError, Patch
from hamgr.cli.cluster_file import read_valid
from hamgr.cli.connection import Target, open_store
from hamgr.cli.exits import CommandError
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.param_types import Span
from hamgr.clusterfile.load import ClusterFile
from hamgr.kube.gateway import Kube
from hamgr.store.revisions import Revision, current
from hamgr.store.store import Store

F = TypeVar("F", bound=Callable[..., Any])
UNDO_S = 600.0


def report(line: str) -> None:
    with suppress(OSError):  # a closed terminal must not leave the workload stopped
        click.echo(line)


def interrupt_on_termination() -> None:
    """Treat SIGTERM and SIGHUP like Ctrl-C, so that the command undoes its work."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)


def handover_options(function: F) -> F:
    for option in (
        click.option("--timeout", type=Span(), default="10min", show_default=True, help="Time limit for each step."),
        click.option("--dry-run", is_flag=True, help="Print the cluster file and the patches, and change nothing."),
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
def connect_to_kubernetes(where: Target) -> Iterator[Kube]:
    try:
        with open_as_user(where) as kube:
            yield kube
    except AdoptionError as error:
        raise CommandError(str(error)) from None


def read_configuration(store: Store) -> tuple[Revision | None, str, ClusterFile]:
    """Return the current revision, with its text and meaning; without one, those of an empty cluster file."""
    revision = current(store)
    text = revision.text if revision else f'cluster: "{store.config.cluster}"\nfencing:\n  levels: [volume]\n'
    return revision, text, read_valid(text, "the cluster file")


def render_patches(patches: Iterable[Patch]) -> str:
    return "\n".join(
        f"kubectl -n {namespace} patch {kind.name.lower()} {name} --type=merge -p {shlex.quote(json.dumps(body))}"
        for kind, name, namespace, body in patches
    )
