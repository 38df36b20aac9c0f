"""Pictures of `hamgr web` for the documentation: `make screenshots`.

It installs the chart on a real sandbox, protects a MariaDB and crashes its node. Needs root and Chromium.
"""

import asyncio
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from fixtures.browser import browser
from fixtures.ports import free_port
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.examples import read_example

from hamgr.kube.pods import node_of

DOCS = Path(__file__).parents[1] / "docs/images"


async def take(address: str) -> None:
    """The cluster, and its last incident."""
    async with browser() as page:
        await page.resize(1000, 400)
        await page.open(address)
        await page.until("!!document.querySelector('thead th')")
        await page.picture(DOCS / "web-cluster.png")
        await page.open(address.partition("/?")[0] + "/incidents")
        await page.open(await page.value("document.querySelector('a[href^=\"/incidents/\"]').href"))
        await page.until("!!document.querySelector('.strip')")
        await page.picture(DOCS / "web-incident.png")


def protect_database(cluster: ProtectedCluster) -> None:
    """Start the manual's MariaDB, and protect it."""
    cluster.await_hamgr()
    cluster.kubectl("apply", "--filename=-", stdin=read_example("mariadb-deployment.yaml"))
    cluster.find_user("mariadb-data")
    cluster.run_plugin("protect", "deployment/mariadb", "--yes")
    cluster.await_whole(1)


@contextmanager
def crashed_cluster() -> Iterator[Path]:
    """Yield the kubeconfig of a cluster whose database has failed over, and whose crashed node is back."""
    with tempfile.TemporaryDirectory(prefix="hs-") as directory:
        cluster = ProtectedCluster(Path(directory), "light", nodes=2, attach_latency_s=5, detach_latency_s=5)
        with cluster.installed("--set=protectOnly=true,resetConnections=true"):
            protect_database(cluster)
            host = node_of(cluster.find_user("mariadb-data"))
            with cluster.writing_rows("mariadb"):
                cluster.sandbox.crash(host)
            cluster.sandbox.start(host)
            cluster.await_whole(1)
            cluster.await_disk_usage()
            yield cluster.sandbox.kubeconfig


def main() -> None:
    """Take them."""
    with crashed_cluster() as kubeconfig:
        command = [str(Path(sys.executable).with_name("kubectl-hamgr")), "web", f"--kubeconfig={kubeconfig}"]
        with subprocess.Popen(
            [*command, "--listen", f"127.0.0.1:{free_port()}"], stdout=subprocess.PIPE, text=True
        ) as process:
            try:
                assert process.stdout is not None
                asyncio.run(take(process.stdout.readline().strip()))
            finally:
                process.terminate()


if __name__ == "__main__":
    main()
