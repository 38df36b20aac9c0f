"""What hamgrd loads before it knows its store."""

import subprocess
import sys


def test_hamgrd_loads_grpc_only_for_etcd():
    code = "import sys, hamgr.daemon.main, hamgr.daemon.wiring; print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert "hamgr.leader.session" in loaded
    assert {"grpc", "etcd3"}.isdisjoint(loaded)
