"""Prints the interface of the importable hamgr, one item a line. It also runs under earlier releases."""

import contextlib
import inspect
import io
import re
import typing
from pathlib import Path

import click
from pydantic import BaseModel

from hamgr.cli import group
from hamgr.cli import main as cli
from hamgr.daemon import main as daemon
from hamgr.daemon.settings import Settings


def list_commands(command, path):
    yield f"verb {path}"
    for option in command.params:
        if isinstance(option, click.Option):
            yield from (f"flag {path} {flag}" for flag in (*option.opts, *option.secondary_opts))
    if isinstance(command, click.Group):
        ctx = click.Context(command)
        for name in command.list_commands(ctx):
            if name != "simulate":
                yield from list_commands(command.get_command(ctx, name), f"{path} {name}")


def list_flags_in_help(main, path):
    with contextlib.redirect_stdout(io.StringIO()) as text, contextlib.suppress(SystemExit):
        main([*path.split()[1:], "--help"])
    for options in re.findall(r"^ {1,6}(-\S.*?)(?:  |$)", text.getvalue(), re.MULTILINE):
        yield from (f"flag {path} {flag}" for flag in re.findall(r"(?<![\w-])--?[a-zA-Z][\w-]*", options))


def list_settings(model, prefix=""):
    for name, field in model.model_fields.items():
        key = prefix + (field.alias or name)
        yield f"setting {key}"
        for kind in (field.annotation, *typing.get_args(field.annotation)):
            if inspect.isclass(kind) and issubclass(kind, BaseModel):
                yield from list_settings(kind, f"{key}.")


def list_metrics():
    for file in Path(daemon.__file__).parent.glob("*.py"):
        yield from (f"metric {name}" for name in re.findall(r'"(hamgr_\w+)"', file.read_text()))


def list_interface():
    yield from list_commands(group.hamgr, "hamgr")
    yield from list_flags_in_help(cli.main, "hamgr simulate")
    yield from list_flags_in_help(daemon.main, "hamgrd")
    yield from list_settings(Settings)
    yield from list_metrics()


if __name__ == "__main__":
    print("\n".join(sorted(set(list_interface()))))
