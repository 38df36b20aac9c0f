"""A trial's scripts for PostgreSQL, with a real server. tests/real/test_first_hour.py runs the client with MariaDB."""

import os
import signal
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest
from fixtures.ports import free_port
from fixtures.waiting import wait_until

from hamgr.cli import trial
from hamgr.cli.trial.rows import read_rows

pytestmark = [pytest.mark.skipif(not Path("/usr/lib/postgresql").exists(), reason="PostgreSQL is not installed")]


def test_the_client_finds_its_rows_again_after_a_restart():
    @contextmanager
    def start(script, stop=signal.SIGKILL):
        command = ["sh", Path(trial.__file__).with_name(script)]
        with (
            (home / f"{script}.log").open("a") as log,
            subprocess.Popen(command, env=env, cwd="/", stdout=log, stderr=log, start_new_session=True) as process,
        ):
            try:
                yield
            finally:
                os.killpg(process.pid, stop)

    def read():
        return read_rows("".join(f"- {line}" for line in (home / "client.sh.log").read_text().splitlines(True)))

    def describe():
        return [each.read_text() for each in home.glob("*.log")]

    with tempfile.TemporaryDirectory() as directory:  # the server's user may not enter pytest's
        home = Path(directory)
        home.chmod(0o755)
        (home / "data").mkdir()
        env = {"PATH": os.defpath, "ENGINE": "postgres", "HOST": "127.0.0.1", "PORT": str(free_port())}
        env |= {"PASSWORD": "secret", "DATA": f"{home}/data", "ERRORS": directory}
        with start("client.sh"):
            with start("postgres.sh", signal.SIGQUIT):
                wait_until(lambda: len(read().acknowledged) > 2, seen=describe)
            with start("postgres.sh", signal.SIGQUIT):
                wait_until(lambda: read().checks == 2, seen=describe)
        assert (read().lost, read().directory) == (set(), f"{home}/data/postgres")
