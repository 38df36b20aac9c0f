"""The commands of docs/tutorial.md work as written."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.long, pytest.mark.timeout(600)]
ROOT = Path(__file__).parents[2]


def test_the_tutorial(tmp_path):
    script = "".join(re.findall(r"```sh\n(.*?)```", (ROOT / "docs/tutorial.md").read_text(), re.DOTALL))
    env = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    env["HAMGR_SANDBOX_DIR"] = str(tmp_path / "sandbox")
    options = {"cwd": ROOT, "env": env, "capture_output": True, "text": True, "timeout": 500}
    try:
        done = subprocess.run(["bash", "-exc", script], check=False, **options)
    finally:
        subprocess.run(["hamgr", "sandbox", "down"], check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "succeeded by level stop" in done.stdout
    assert "node n2 fell silent" in done.stdout
    assert "No acknowledged write can have been lost" in done.stdout
