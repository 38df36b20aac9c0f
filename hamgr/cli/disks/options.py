"""The options that `snapshot` and `restore` have in common."""

import re
from collections.abc import Callable
from typing import Any

import click

from hamgr.cli.output import output_option


def workload_options[F: Callable[..., Any]](function: F) -> F:
    namespace = click.option(
        "-n", "--namespace", default="", help="The workload's namespace.  [default: the kubeconfig's]"
    )
    return namespace(output_option()(function))


def check_source_name(_ctx: click.Context, _option: click.Parameter, value: str) -> str:
    """Return a snapshot's name, or pv/NAME. It becomes part of a request's path."""
    found = re.fullmatch(r"(?:(pv|persistentvolume)/|volumesnapshot[\w.]*/|vs/)?([a-z0-9][a-z0-9.-]{0,252})", value)
    if value and found is None:
        raise click.BadParameter(f"{value[:80]!r} is not the name of a snapshot or a volume")
    return f"pv/{found[2]}" if found and found[1] else found[2] if found else ""
