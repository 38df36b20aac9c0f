"""What every command does on a terminal: it escapes foreign control characters, and says where the manual is."""

import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, TextIO

from hamgr.cib.text import escape_controls

# Line ends, the colours of render/colours.py, and click.clear().
_OWN_CONTROLS = re.compile(r"(\n|\x1b\[(?:0|1|31|33)m|\A\x1b\[2J\x1b\[1;1H\Z)")
_LINE_WITH_PAGE = re.compile(r"(?m)^(?P<comment># )?.*(?<![\w/])docs/[\w/-]+\.md")
_WHERE_PAGES_ARE = "The pages under docs/ are in hamgr's repository.\n"


def escape_foreign_controls(text: str) -> str:
    """Escape all control characters except tabs and those that hamgr prints itself."""
    parts = _OWN_CONTROLS.split(text)
    parts[::2] = map(escape_controls, parts[::2])
    return "".join(parts)


class _Terminal:
    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self.citation: re.Match[str] | None = None

    def write(self, text: str) -> int:
        self.citation = self.citation or _LINE_WITH_PAGE.search(text)
        self._stream.write(escape_foreign_controls(text))
        return len(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


@contextmanager
def guard_terminal() -> Iterator[None]:
    """Escape what is written to stdout and stderr if they are terminals. A pipe may carry a user's file: it stays.

    The package has no manual, so a text that cites a page is followed by one line that says where it is. After
    a citation in a comment, that line is a comment too: users copy YAML from the screen.
    """
    before = sys.stdout, sys.stderr
    guarded: list[Any] = [_Terminal(each) if each and each.isatty() else each for each in before]
    sys.stdout, sys.stderr = guarded
    try:
        yield
    finally:
        sys.stdout, sys.stderr = before
    for each in guarded:
        if isinstance(each, _Terminal) and each.citation:
            each.write((each.citation["comment"] or "") + _WHERE_PAGES_ARE)
            break
