"""The README and the guide agree, and their commands are complete."""

import pytest
from fixtures.manual import GUIDE, list_commands, list_prose_commands

from tests.unit.docs.test_printed_commands import parse_line

README, *PAGES = GUIDE


def test_the_guide_has_the_commands_of_the_readme():
    def list_lines(page):
        return {line for block in list_commands(page) for line in block.splitlines()}

    assert list_lines(README) - {line for page in PAGES for line in list_lines(page)} == set()


@pytest.mark.parametrize("page", GUIDE, ids=lambda page: page.name)
def test_hamgr_accepts_the_verbs_and_options_of_each_command(page):
    lines = [*list_prose_commands(page), *(line for block in list_commands(page) for line in block.splitlines())]
    for line in lines:
        if "kubectl hamgr " in line:
            parse_line(line)
