"""The deliberate bugs of the classic campaign still fit the source."""

from pathlib import Path

import pytest
from hamgr_sandbox.classic.bugs import BUGS


@pytest.mark.parametrize("name", BUGS)
def test_each_change_has_one_place(name):
    for change in BUGS[name].changes:
        assert (Path(__file__).parents[3] / change.file).read_text().count(change.old) == 1
