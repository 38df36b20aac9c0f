"""The upgrade with systemd in docs/reference/upgrade.md, from the last release, while a pair serves."""

import json
import shutil

import pytest
from fixtures.releases import LAST_RELEASE, install_release
from fixtures.systemd_container import require_container
from fixtures.systemd_manual import await_replica, create_table, install_hamgr
from fixtures.systemd_nodes import NODES, SystemdNodes
from hamgr_sandbox.examples import read_example

from hamgr import __version__
from hamgr.kube.objects import uid_of
from hamgr.kube.pods import is_ready

pytestmark = [pytest.mark.long(reason="boots three nodes with systemd"), pytest.mark.timeout(900)]

RELEASE = "/opt/hamgr-release"  # it comes before the checkout in Python's path, so removing it stands for pip's upgrade
INSTALL_RELEASE = f"""
cp -r release {RELEASE}
mkdir -p /etc/systemd/system/hamgrd.service.d
printf '[Service]\\nEnvironment=PYTHONPATH={RELEASE}\\n' > /etc/systemd/system/hamgrd.service.d/release.conf
"""
UPGRADE = f"""
rm -r {RELEASE}
hamgrd --check && systemctl restart hamgrd
until hamgr status -s; do sleep 2; done
"""


@pytest.fixture
def cluster(tmp_path):
    require_container()
    made = SystemdNodes(tmp_path)
    shutil.copytree(install_release(LAST_RELEASE, tmp_path / "old"), made.clone / "release")
    made.variables.append(f"PYTHONPATH={RELEASE}")
    try:
        made.boot()
        for node in NODES:
            made.run(node, INSTALL_RELEASE)
        install_hamgr(made)
        made.kubectl("apply", "--filename=-", stdin=read_example("mariadb-replicated.yaml"))
        made.run("n1", "sed '/^cluster:/d; /^nodes:/d' config/examples/replicated-pair.yaml | hamgr apply -f -")
        await_replica(made)
        create_table(made)
        yield made
    finally:
        made.down()


def read_status(cluster):
    return json.loads(cluster.run("n1", "hamgr status -o json 2>/dev/null", check=False))


def list_versions(cluster):
    return {node["version"] for node in read_status(cluster)["nodes"]}


def list_servers(cluster):
    pods = filter(is_ready, cluster.pods("hamgr.io/resource"))
    return {uid_of(pod): [each["restartCount"] for each in pod["status"]["containerStatuses"]] for pod in pods}


def test_no_database_restarts_and_the_pair_fails_over_afterwards(cluster):
    assert __version__ not in list_versions(cluster)
    servers, primary, leader = list_servers(cluster), cluster.serving_node(), read_status(cluster)["leader"]
    assert len(servers) == 2

    with cluster.writing() as writer:
        for node in sorted(NODES, key=leader.__eq__):
            cluster.run(node, UPGRADE)
        cluster.until(lambda: list_versions(cluster) == {__version__})
        await_replica(cluster)
    assert (list_servers(cluster), cluster.serving_node(), read_status(cluster)["fencing"]) == (servers, primary, [])
    numbers = [row.number for row in writer.acknowledged()]
    assert numbers == list(range(numbers[0], numbers[-1] + 1)), "a write failed during the upgrade"

    with cluster.writing() as writer:
        cluster.sandbox.crash(primary)
        cluster.until(lambda: cluster.serving_node() not in (primary, None))
    assert not cluster.lost_rows(writer)
