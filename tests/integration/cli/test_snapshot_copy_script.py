"""The script of `snapshot test`, with the real client."""

import os
import select
import socket
import subprocess
from pathlib import Path

from hamgr.cli import snapshots

SCRIPT = Path(snapshots.__file__).with_name("start_copy.sh")


def test_it_asks_only_its_own_socket_whatever_the_variables_say(tmp_path):
    (tmp_path / "mysql").mkdir()
    (server := tmp_path / "mariadbd").write_text("#!/bin/sh\nsleep 0.5; exit 1")
    server.chmod(0o755)
    with socket.create_server(("127.0.0.1", 0)) as production:
        variables = {"MYSQL_HOST": "127.0.0.1", "MYSQL_TCP_PORT": str(production.getsockname()[1])}
        variables["PATH"] = f"{tmp_path}:{os.defpath}"
        done = subprocess.run(["sh", SCRIPT, tmp_path, tmp_path / "socket"], env=variables, timeout=30, check=False)
        assert (done.returncode, select.select([production], [], [], 0)[0]) == (1, [])
