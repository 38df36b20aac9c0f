"""Runs the simulation from a test. It replaces Python's threads and clocks, so it needs a process of its own."""

import json
import os
import subprocess
import sys
from pathlib import Path

SCENARIOS = Path(__file__).with_name("scenarios")


def simulate(*arguments, source=None, program="simulation"):
    """Return each schedule's result as a dict. source: a folder with another version of hamgr."""
    path = os.pathsep.join(map(str, filter(None, (source, Path(__file__).parents[1]))))
    command = [sys.executable, "-P", "-m", program, "--json", *map(str, arguments)]
    done = subprocess.run(command, env=os.environ | {"PYTHONPATH": path}, capture_output=True, text=True, check=False)
    assert "schedules are clean" in done.stderr, done.stderr
    return [json.loads(line) for line in done.stdout.splitlines()]
