"""An ordinary host crash under an earlier release and under this checkout, in one cluster on 5 s / 5 s disks.

PYTHONPATH=tests python bench/against_release.py cfd6f970 [--runs 3]     # as root, after `make setup-real`
"""

from __future__ import annotations

import argparse
import os
import tempfile
from pathlib import Path
from statistics import median

from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from fixtures.real_cluster import SYSTEM
from fixtures.releases import ROOT, install_release
from hamgr_sandbox.chart import install_chart
from hamgr_sandbox.plain_workloads import make_deployment

from hamgr.kube.objects import name_of
from hamgr.kube.pods import node_of

_DISK_S = 5.0


def crash_host(cluster: ProtectedCluster, clients: KeyValueClients, name: str) -> float:
    """Crash the database's node while another node leads, and return the time without writes."""
    host = node_of(cluster.find_user("data-shop"))
    while cluster.status().leader == host:
        cluster.kubectl(
            "delete", SYSTEM, "pod", *(name_of(pod) for pod in cluster.ready_pods() if node_of(pod) == host)
        )
        cluster.await_whole(1)
    with clients.writing(f"{name}-"):
        cluster.sandbox.crash(host)
    cluster.sandbox.start(host)
    cluster.await_whole(1)
    return float(clients.find_longest_gap("shop").took_s)


def measure(cluster: ProtectedCluster, image: str, source: Path, runs: int) -> float:
    """source: the tree whose chart belongs to the image."""
    values = f"--set=profile=light,fencing.wait=0s,image.repository={image}"
    install_chart(cluster.sandbox, values, "--wait", source=source)
    cluster.await_whole(1)
    clients = KeyValueClients(cluster, ["shop"])
    outages = [crash_host(cluster, clients, f"{image}-{run}") for run in range(runs)]
    versions = {node.version for node in cluster.status().nodes}
    print(f"{', '.join(versions)}: {', '.join(f'{each:.1f} s' for each in outages)}", flush=True)
    return median(outages)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("commit", help="of a release that has the light profile")
    parser.add_argument("--runs", type=int, default=3, choices=range(1, 10))
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        os.environ["HAMGR_OLD_RELEASE"] = str(install_release(options.commit, Path(directory)))
        cluster = ProtectedCluster(Path(directory, "sandbox"), "light")
        try:
            cluster.sandbox.up()
            cluster.apply(make_deployment("shop"))
            cluster.kubectl("label", "deployment/shop", "hamgr.io/protect=true")
            cluster.sandbox.storage.slow("detach", _DISK_S)
            cluster.sandbox.storage.slow("attach", _DISK_S)
            before = measure(cluster, "hamgr-old", Path(directory, "source"), options.runs)
            now = measure(cluster, "hamgr", ROOT, options.runs)
        finally:
            cluster.down()
    print(f"this checkout / {options.commit}, medians: {now / before:.2f}")


if __name__ == "__main__":
    main()
