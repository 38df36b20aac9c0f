"""Every benchmark that the manual names has a short run in the weekly job."""

import re
import runpy
from pathlib import Path

import yaml

ROOT = Path(__file__).parents[3]
SCRIPTS = {run.split()[0] for run in runpy.run_path(str(ROOT / "bench/short_runs.py"))["SHORT_RUNS"].values()}


def list_named_scripts():
    """Return the files in bench/ that the manual names, or whose make target it names."""
    manual = "\n".join(page.read_text() for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md")))
    recipes = dict(re.findall(r"^([\w-]+):.*\n((?:\t.*\n)*)", (ROOT / "Makefile").read_text(), re.MULTILINE))
    text = "\n".join((manual, *(recipes[target] for target in re.findall(r"make (bench-[\w-]+|soak)", manual))))
    bare = {name for name in re.findall(r"`(\w+\.py)\b", manual) if (ROOT / "bench" / name).exists()}
    return (bare | set(re.findall(r"bench/(\w+\.py)", text))) - {"short_runs.py"}


def test_each_benchmark_of_the_manual_has_a_short_run():
    named = list_named_scripts()
    assert "cloud_storage.py" in named
    assert named - SCRIPTS == set()


def test_each_short_run_has_its_script():
    assert [name for name in SCRIPTS if not (ROOT / "bench" / name).exists()] == []


def test_the_short_runs_are_a_weekly_job():
    workflow = yaml.safe_load((ROOT / ".github/workflows/test.yaml").read_text())
    weekly, pushed = re.findall(r"\[.*?\]", workflow["jobs"]["make"]["strategy"]["matrix"]["target"])
    assert ("bench-short" in weekly, "bench-short" in pushed) == (True, False)
