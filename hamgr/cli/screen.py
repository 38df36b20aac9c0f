"""Text made to fit a terminal. What goes into a pipe is never touched: programs and logs want whole lines."""

import sys
lazy import shutil
lazy import textwrap

lazy import click

lazy from hamgr.api.status import StatusDoc

_HANGING = 4  # how much deeper the rest of a line stands
_GLUE = "\0"  # stands for the spaces of a command while its line is broken


def wants_short_form(status: StatusDoc | None, *, full: bool) -> bool:
    """The one rule for all commands: a person reads this, and the cluster has no hand-written resources.

    status: None if no hamgrd can be asked, as before the install. full: the user has passed --full.
    """
    return not full and sys.stdout.isatty() and (status is None or status.is_told_by_workloads)


def fitted(*lines: str) -> str:
    """The text with its long lines broken between words, where stdout is a terminal."""
    text, width = "\n".join(lines), find_width()
    return text if width is None else folded(text, width)


def find_width() -> int | None:
    """Return the terminal's columns, or None if stdout is no terminal."""
    return shutil.get_terminal_size().columns if sys.stdout.isatty() else None


def say(*lines: str) -> None:
    """Print what precedes a command's result on stderr, if there is anything."""
    if any(lines):
        click.echo(fitted(*lines), err=True)


def folded(text: str, width: int) -> str:
    """Each longer line broken between words, its rest indented; lines with tabs are columns, and stay."""
    return "\n".join(_folded_line(line, width) for line in text.split("\n"))


def _folded_line(line: str, width: int) -> str:
    if len(line) <= width or "\t" in line:
        return line

    words = line.lstrip()
    lead = line[: len(line) - len(words)]
    rest = lead + " " * _HANGING
    parts = words.split("`")
    if len(parts) % 2:  # a command stays on one line, so that it can be pasted
        parts[1::2] = [command.replace(" ", _GLUE) for command in parts[1::2]]
    words = "`".join(parts)
    text = textwrap.fill(
        words, width, initial_indent=lead, subsequent_indent=rest, break_long_words=False, break_on_hyphens=False
    )
    return text.replace(_GLUE, " ")


def clipped(text: str, height: int) -> str:
    """The first lines, and how many are missing: what `--watch` can show of it."""
    lines = text.split("\n")
    if len(lines) <= height:
        return text
    kept = max(height - 1, 1)
    return "\n".join([*lines[:kept], f"... {len(lines) - kept} more lines: `hamgr status`, or a taller window"])
