"""What the plugin imports before it can read the status."""

import subprocess
import sys

KUBECONFIG = """\
current-context: a
clusters: [{name: a, cluster: {server: "https://127.0.0.1:1"}}]
users: [{name: a, user: {token: x}}]
contexts: [{name: a, context: {cluster: a, user: a}}]
"""
CODE = """
import pathlib, sys
import hamgr.cli.kubectl, hamgr.cli.status, hamgr.kubestore.store
from hamgr.kube.connection import Connection, KubeConfig
assert Connection(KubeConfig(pathlib.Path(sys.argv[1]))).headers() == {"authorization": "Bearer x"}
assert (sys.get_lazy_imports(), sys.get_lazy_imports_filter()) == ("normal", None)
print(*sys.modules)
"""


def test_a_connection_to_the_light_store_loads_no_library_that_it_does_not_use(tmp_path):
    (tmp_path / "config").write_text(KUBECONFIG)
    done = subprocess.run([sys.executable, "-c", CODE, tmp_path / "config"], capture_output=True, text=True, check=True)
    unused = ("structlog", "asyncio", "pydantic", "requests", "oauthlib", "websocket", "kubernetes.dynamic")
    assert set(done.stdout.split()).intersection(unused) == set()
