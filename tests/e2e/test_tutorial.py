"""The commands of docs/tutorial.md work as written. `make tutorial` also writes their output into the docs."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.long, pytest.mark.timeout(600)]
ROOT = Path(__file__).parents[2]
PAGE = ROOT / "docs/tutorial.md"
BLOCK = re.compile(r"(```sh\n(.*?)```\n)(```text\n.*?```\n)?", re.DOTALL)
SEPARATOR = "end-of-block\n"


def test_the_tutorial(tmp_path):
    commands = [block[2] for block in BLOCK.finditer(PAGE.read_text())]
    env = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    env["HAMGR_SANDBOX_DIR"] = str(tmp_path / "sandbox")
    options = {"cwd": ROOT, "env": env, "capture_output": True, "text": True, "timeout": 500}
    try:
        done = subprocess.run(["bash", "-exc", f"echo {SEPARATOR}".join(commands)], check=False, **options)
    finally:
        subprocess.run(["hamgr", "sandbox", "down"], check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    output = dict(zip(commands, done.stdout.split(SEPARATOR), strict=True))
    assert "deployment/mariadb stays down if its node dies" in output["hamgr doctor\n"]
    assert "1 of 1 ready" in output["hamgr status\n"]
    assert "fell silent" in output["hamgr incident\n"]
    assert "No acknowledged write can have been lost" in output["hamgr incident\n"]
    if os.environ.get("HAMGR_WRITE_DOCS"):
        PAGE.write_text(BLOCK.sub(lambda m: m[1] + (f"```text\n{output[m[2]]}```\n" if m[3] else ""), PAGE.read_text()))
        summary, readme = output["hamgr incident\n"].partition("\n\n")[0], ROOT / "README.md"
        readme.write_text(
            re.sub(r"(?s)```text\n.*?```", lambda _: f"```text\n{summary}\n```", readme.read_text(), count=1)
        )
