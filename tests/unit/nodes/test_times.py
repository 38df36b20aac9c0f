"""The manual shows the detector's times as the code has them."""

import re
from pathlib import Path

from hamgr.nodes import times


def test_the_manual_has_one_row_for_each_time():
    page = (Path(__file__).parents[3] / "docs/reference/detector.md").read_text()
    shown = [float(each) for each in re.findall(r"^\| ([\d.]+) s \|", page.partition("## Times")[2], re.MULTILINE)]
    assert shown == [value for name, value in vars(times).items() if name.endswith("_S")]
