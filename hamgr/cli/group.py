"""The click group behind `hamgr`: verbs by name from a table, and every error as a sentence with an exit code."""

import gc
import os
import re
import sys
from collections.abc import Mapping, Sequence
from importlib import import_module
from pathlib import Path
from typing import Any
lazy from difflib import get_close_matches
lazy from importlib.metadata import entry_points

import click

from hamgr import __version__
from hamgr.api.exits import Exit
from hamgr.cli.connection import ENV_CONFIG, Target, resolve
from hamgr.cli.exits import CommandError
from hamgr.cli.kubectl_words import translate_words
from hamgr.cli.terminal import escape_foreign_controls, guard_terminal
from hamgr.cli.verbs import ELSEWHERE, FIRST_TASKS, SANDBOX_SUMMARY, SIMULATE_SUMMARY, TASKS, VERBS
lazy from hamgr.api.requests import VERBS as ORDERS
lazy from hamgr.cli.orders import command
lazy from hamgr.store.errors import StoreError

_COLLECT_AFTER = 50_000  # new objects: many commands import as many as that only when they run
_SHOWS_ALL = "hamgr.shows_all"
_EXIT_CODES = (
    "0 done, 1 failed, 64 wrong usage, 66 file missing, 68 no such node, 69 unreachable or refused, 77 not permitted, "
    "78 wrong configuration, 105 no such object, 124 no answer in time."
)
NEEDS_WSL = "this command runs on Linux and macOS. On Windows, install it and kubectl in WSL, and run it there"
_NO_SANDBOX = (
    "the sandbox is not installed here: it is the package hamgr-sandbox in hamgr's source tree; run `make setup` in a "
    "checkout and use its .venv/bin/hamgr, or `pip install CHECKOUT/sandbox`"
)


def _orders() -> Mapping[str, Any]:
    """The verbs that are nothing but a request to the leader: only for who asks for one, or for all verbs."""
    return ORDERS


class LazyGroup(click.Group):
    """Commands that are imported when they are asked for; the overview needs none of them."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [*VERBS, *_orders(), "sandbox", "simulate"]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name == "sandbox":
            return _sandbox()
        if cmd_name not in VERBS:
            return command(cmd_name) if cmd_name in _orders() else None
        module, attribute, _ = VERBS[cmd_name]
        found = getattr(import_module(module), attribute)
        assert isinstance(found, click.Command)
        gc.freeze()  # or the first collections would look through all modules, a tenth of a command's time
        gc.set_threshold(_COLLECT_AFTER)
        gc.enable()
        return found

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        rows = [(name, summary) for name, (_, _, summary) in VERBS.items()]
        rows += [(name, verb.summary) for name, (_, verb) in _orders().items()]
        rows += [("sandbox", SANDBOX_SUMMARY), ("simulate", SIMULATE_SUMMARY)]
        summaries = dict(rows)
        for number, (task, names) in enumerate(TASKS.items(), 1):
            with formatter.section(task):
                formatter.write_dl([(name, summaries.pop(name)) for name in names.split()])
            if number == FIRST_TASKS and not ctx.meta.get(_SHOWS_ALL):
                formatter.write_paragraph()
                formatter.write_text("`hamgr --help-all` lists the other commands and the exit codes.")
                return
        with formatter.section("Other commands"):
            formatter.write_dl(sorted(summaries.items()))
        with formatter.section("Exit codes"):
            formatter.write_text(_EXIT_CODES)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        known = not args or args[0].startswith("-") or args[0] in VERBS or args[0] == "sandbox"
        if not known and args[0] not in _orders():
            ctx.fail(f"there is no command '{args[0]}'{_instead(args[0], self.list_commands(ctx))}")
        name, command, words = super().resolve_command(ctx, args)
        if name is None or command is None or name == "sandbox" or ctx.resilient_parsing:
            return name, command, words
        return name, command, translate_words(ctx, name, command, words)


def _instead(name: str, known: Sequence[str]) -> str:
    """What to type in place of a command that does not exist."""
    if name in ELSEWHERE:
        return f": it is `hamgr {ELSEWHERE[name]}` here (docs/modes/migration.md has the others)"
    near = get_close_matches(name, known, n=1)
    return f" (did you mean '{near[0]}'?)" if near else ": `hamgr --help-all` lists them"


def _sandbox() -> click.Command:
    """The command of the distribution hamgr-sandbox. Raises CommandError when that is not installed."""
    for point in entry_points(group="hamgr.commands", name="sandbox"):
        found = point.load()
        assert isinstance(found, click.Command)
        return found
    raise CommandError(_NO_SANDBOX, Exit.UNAVAILABLE)


def _show_all(ctx: click.Context, _option: click.Parameter, is_given: bool) -> None:
    if is_given and not ctx.resilient_parsing:
        ctx.meta[_SHOWS_ALL] = True
        click.echo(ctx.get_help())
        ctx.exit()


@click.command(cls=LazyGroup, context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 110})
@click.option(
    "--config",
    "config",
    type=click.Path(path_type=Path, readable=False),  # whoever reads it tells what is wrong, and with which code
    help=f"hamgrd's settings file, for how to reach etcd  [default: ${ENV_CONFIG} or /etc/hamgr/hamgrd.yaml]",
)
@click.option(
    "--help-all", is_flag=True, is_eager=True, expose_value=False, callback=_show_all, help="List all commands."
)
@click.version_option(__version__, prog_name="hamgr")
@click.pass_context
def hamgr(ctx: click.Context, config: Path | None) -> None:
    """Keep single-instance applications running on Kubernetes, one writer at a time.
    Start with `hamgr doctor`, then `hamgr protect deployment/NAME` and `hamgr status`.
    """
    ctx.obj = ctx.obj or resolve(config)


def run(arguments: Sequence[str], about: Target | None = None) -> int:
    """Run a command line; every failure ends as one sentence on stderr. about: which cluster, if that is known."""
    if sys.platform == "win32":
        return complain(NEEDS_WSL, Exit.UNAVAILABLE)
    try:
        with guard_terminal():
            result = hamgr.main(list(arguments), prog_name="hamgr", standalone_mode=False, obj=about)
        sys.stdout.flush()
    except click.exceptions.Abort:
        return complain("interrupted", Exit.INTERRUPTED)
    except KeyboardInterrupt:
        return Exit.INTERRUPTED
    except click.exceptions.NoArgsIsHelpError as error:
        click.echo(error.format_message())
        return Exit.USAGE
    except click.ClickException as error:
        return complain(_sentence(error), Exit.USAGE, _usage(error))
    except CommandError as error:
        return complain(str(error), error.code)
    except BrokenPipeError:  # `hamgr events | head`
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return Exit.OK
    except Exception as error:  # noqa: BLE001 - no traceback reaches a person
        return _store_complaint(error)
    return int(result or Exit.OK)


def _store_complaint(error: Exception) -> int:
    """The store's errors are sentences with an exit code already; anything else is a bug, said in one line."""
    if isinstance(error, StoreError):
        return complain(str(error), error.exit_code)
    if os.environ.get("HAMGR_TRACEBACK"):
        raise error
    kind = type(error).__name__
    return complain(f"internal error ({kind}: {error}); HAMGR_TRACEBACK=1 shows where", Exit.ERROR)


def _sentence(error: click.ClickException) -> str:
    """click's words in one line, with the choice that may have been meant."""
    text = " ".join(error.format_message().split())
    kind = getattr(getattr(error, "param", None), "type", None)
    if isinstance(kind, click.Choice) and (wrong := re.search(r"'([^']*)' is not one of", text)):
        near = get_close_matches(wrong[1], [str(choice) for choice in kind.choices], n=1)
        text += f" Did you mean '{near[0]}'?" if near else ""
    return text


def _usage(error: click.ClickException) -> str:
    ctx = getattr(error, "ctx", None)
    return f"{ctx.get_usage()}\n" if ctx is not None else ""


def complain(message: str, code: int, before: str = "") -> int:
    """One sentence on stderr; returns the exit code."""
    with guard_terminal():
        click.echo(escape_foreign_controls(f"{before}hamgr: {message}"), err=True)
    return code
