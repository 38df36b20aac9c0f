"""The package has the whole chart and the trial's scripts, also when it is built from a source distribution."""

import subprocess
import sys
import zipfile

import pytest
from fixtures.packages import ROOT, build_wheel, commit_work_tree

pytestmark = pytest.mark.slow


def test_a_wheel_has_every_file_of_the_chart(tmp_path):
    commit_work_tree(tmp_path / "source")
    build = "from setuptools.build_meta import build_sdist; build_sdist('..')"
    subprocess.run([sys.executable, "-c", build], cwd=tmp_path / "source", check=True, capture_output=True)
    chart = ROOT / "config/chart"
    with zipfile.ZipFile(build_wheel(next(tmp_path.glob("hamgr-*.tar.gz")), tmp_path)) as wheel:
        packed = {name: wheel.read(name) for name in wheel.namelist() if name.startswith("hamgr/chart/")}
        assert "hamgr/cli/trial/client.sh" in wheel.namelist()
    files = filter(lambda each: each.is_file(), chart.rglob("*"))
    assert packed == {f"hamgr/chart/{each.relative_to(chart)}": each.read_bytes() for each in files}
