"""No text controls the terminal."""

import io
import sys

import click
import pytest

from hamgr.api.status import Finding
from hamgr.cli.group import complain
from hamgr.cli.render.colours import coloured
from hamgr.cli.terminal import guard_terminal

WHERE = "The pages under docs/ are in hamgr's repository."


class Terminal(io.TextIOWrapper):
    def isatty(self):
        return True


def test_a_finding_is_one_line_without_escape_codes():
    assert Finding("preset-invalid", "a\x1b]0;title\a\nb").text == r"a\x1b]0;title\x07\nb"


def test_an_error_keeps_its_lines_and_loses_its_escape_codes(capsys):
    complain("a\x1b]0;title\a\nb", 1)
    assert capsys.readouterr().err == "hamgr: a\\x1b]0;title\\x07\nb\n"


def test_only_hamgrs_own_codes_reach_a_terminal(monkeypatch):
    terminal = Terminal(io.BytesIO(), encoding="utf-8")
    monkeypatch.setattr(sys, "stdout", terminal)
    with guard_terminal():
        click.clear()
        click.echo(coloured("FAILED é\x1b[2J\r"))
    assert terminal.buffer.getvalue().decode() == "\x1b[2J\x1b[1;1H\x1b[31mFAILED\x1b[0m é\\x1b[2J\\r\n"


@pytest.mark.parametrize("stream", [Terminal, io.TextIOWrapper])
@pytest.mark.parametrize("text", ["See docs/pair.md#convert, and docs/modes/sets.md", "Wrote /srv/docs/a.md"])
def test_a_terminal_is_told_once_where_cited_pages_are(monkeypatch, stream, text):
    output = stream(io.BytesIO(), encoding="utf-8", write_through=True)
    monkeypatch.setattr(sys, "stdout", output)
    with guard_terminal():
        click.echo(text)
        click.echo(text)
    is_told = stream is Terminal and text.startswith("See")
    assert output.buffer.getvalue().decode().splitlines() == [text, text, *[WHERE] * is_told]


def test_an_error_says_where_its_page_is(monkeypatch):
    terminal = Terminal(io.BytesIO(), encoding="utf-8", write_through=True)
    monkeypatch.setattr(sys, "stderr", terminal)
    complain("see docs/pair.md", 1)
    assert terminal.buffer.getvalue().decode().splitlines() == ["hamgr: see docs/pair.md", WHERE]


def test_yaml_that_cites_a_page_can_be_copied_from_the_screen(monkeypatch):
    terminal = Terminal(io.BytesIO(), encoding="utf-8", write_through=True)
    monkeypatch.setattr(sys, "stdout", terminal)
    with guard_terminal():
        print("protectOnly: true\n# See docs/pair.md.\nprofile: light")
    assert terminal.buffer.getvalue().decode().endswith(f"profile: light\n# {WHERE}\n")
