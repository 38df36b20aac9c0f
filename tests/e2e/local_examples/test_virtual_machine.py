"""config/examples/virtual-machine.yaml, through its demo."""

import subprocess
import sys

from fixtures.local_examples import MARKS

pytestmark = MARKS


def test_the_guest_reboots_only_after_the_crash(tmp_path):
    command = [sys.executable, "-m", "hamgr_sandbox.classic.vm.demo", "--dir", tmp_path]
    output = subprocess.check_output(command, text=True)
    for expected in ("still boot 1", "without writes; boot 2", "still boot 2", "no write was lost"):
        assert expected in output
