"""`make campaign-bugs` is seldom run: that its bugs can still be made is seen here."""

from __future__ import annotations

import ast
from pathlib import Path

import pytest
from hamgr_sandbox.campaign.bugs import BUGS, copy_with


@pytest.mark.parametrize("name", BUGS)
def test_each_bug_still_fits_the_source(name: str, tmp_path: Path) -> None:
    copy_with(BUGS[name], tmp_path / "source")
    for change in BUGS[name].changes:
        ast.parse((tmp_path / "source" / change.file).read_text())
