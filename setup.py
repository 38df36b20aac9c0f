"""Gives each build the chart, and a version that increases with the commit. The rest is in pyproject.toml."""

import os
import runpy
import shutil
import subprocess
import time
from pathlib import Path

from setuptools import setup
from setuptools.command.build_py import build_py

NEXT_RELEASE = "0.10.0"
ROOT = Path(__file__).parent
STAMP = ROOT / "hamgr/version.py"
ARCHIVED = "$Format:%ct %H$"  # `git archive` fills this in


def run_git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], cwd=ROOT, check=True, capture_output=True, text=True).stdout.strip()


def format_version(seconds: float, local: str) -> str:
    """The commit's time orders builds: a shallow clone has neither tags nor a count of commits."""
    return f"{NEXT_RELEASE}.dev{time.strftime('%Y%m%d%H%M%S', time.gmtime(seconds))}+{local}"


def derive_version() -> str:
    """Return the version of a checkout, a git archive, a source distribution or a plain copy."""
    if (ROOT / ".git").exists() and shutil.which("git"):
        seconds, commit = run_git("log", "-1", "--format=%ct %H").split()
        local = f"g{commit[:8]}"  # Git's own abbreviation depends on how many objects the clone has
        if changed := [ROOT / name for name in run_git("diff", "--name-only", "HEAD").splitlines()]:
            edits = [path.stat().st_mtime for path in changed if path.exists()]
            return format_version(max([int(seconds), *edits]), f"{local}.dirty")
        is_release = f"v{NEXT_RELEASE}" in run_git("tag", "--points-at", "HEAD").split()
        return NEXT_RELEASE if is_release else format_version(int(seconds), local)
    if not ARCHIVED.startswith("$"):
        seconds, commit = ARCHIVED.split()
        return format_version(int(seconds), f"g{commit[:8]}")
    if STAMP.exists():
        return str(runpy.run_path(str(STAMP))["VERSION"])
    return format_version(time.time(), "copy")


class BuildWithChart(build_py):
    """Copies the chart into the package, for `hamgr install`. An editable install uses config/chart itself."""

    def run(self) -> None:
        super().run()
        if not self.editable_mode:
            copy = Path(self.build_lib, "hamgr/chart")
            shutil.rmtree(copy, ignore_errors=True)  # a template that was removed since the last build
            shutil.copytree(ROOT / "config/chart", copy)


if __name__ == "__main__":
    version = os.environ.get("HAMGR_BUILD_VERSION") or derive_version()  # set for a copy that has no git history
    STAMP.write_text(f'"""Written by setup.py."""\n\nVERSION = "{version}"\n')
    setup(version=version, cmdclass={"build_py": BuildWithChart})
