"""The chart's etcd loses a disk, is upgraded, loses everything and is down at the uninstall, in this order."""

import pytest
from fixtures.protected_cluster import ProtectedCluster
from fixtures.real_cluster import SYSTEM
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.examples import read_example

from hamgr.kube.objects import name_of, uid_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

SETTINGS = "--set=etcd.size=1Gi,etcd.replaceAfter=10s"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with ProtectedCluster(tmp_path_factory.mktemp("etcd") / "sandbox").installed(SETTINGS) as made:
        made.kubectl("apply", "--filename=-", stdin=read_example("plain-deployment.yaml"))
        made.await_hamgr()
        with made.writing_rows("mariadb"):
            made.run_plugin("adopt", "deployment/mariadb", "--yes")
            yield made


def list_codes(cluster):
    return {finding.code for finding in cluster.status().found}


def test_a_member_that_lost_its_disk_rejoins_and_no_upgrade_ends_the_quorum_meanwhile(cluster):
    cluster.kubectl("delete", SYSTEM, "pvc/data-hamgr-etcd-0", "pod/hamgr-etcd-0", "--wait=false")
    ready = ("get", SYSTEM, "statefulset/hamgr-etcd", "--output=jsonpath={.status.readyReplicas}")
    cluster.until(lambda: cluster.kubectl(*ready) == "2")
    with pytest.raises(SandboxError, match="only 2 of 3 members are ready"):
        cluster.install(SETTINGS, "--set=etcd.image=etcd:next")
    with pytest.raises(SandboxError, match="etcd was installed with 3"):
        cluster.install(SETTINGS, "--set=etcd.members=5")
    cluster.until(lambda: "etcd-member-down" in list_codes(cluster))
    cluster.until(lambda: len(cluster.ready_pods()) == 6 and "etcd-member-down" not in list_codes(cluster))
    assert "hamgr-etcd-0 is replaced" in cluster.run_plugin("events", "-n", "40")


def test_a_new_etcd_gets_the_cluster_file_back_without_a_restart(cluster):
    before = uid_of(cluster.find_user("mariadb-data"))
    cluster.kubectl("delete", SYSTEM, "statefulset,configmap,secret", "hamgr-etcd")
    cluster.kubectl("delete", SYSTEM, "pvc", "--selector=app.kubernetes.io/component=etcd")
    cluster.install(SETTINGS)
    cluster.kubectl("delete", SYSTEM, "pods", "--selector=app.kubernetes.io/component=hamgrd")
    cluster.until(lambda: len(cluster.ready_pods()) == 6 and "unrecorded-instance" in list_codes(cluster))
    cluster.run_plugin("config", "restore", "--yes", "--wait", "--yes")
    cluster.until(lambda: not list_codes(cluster))
    assert uid_of(cluster.find_user("mariadb-data")) == before


def test_the_uninstall_releases_the_database_while_etcd_is_down(cluster):
    cluster.kubectl("scale", SYSTEM, "statefulset/hamgr-etcd", "--replicas=0")
    cluster.until(lambda: not any("etcd" in name_of(pod) for pod in cluster.ready_pods()))
    cluster.uninstall()
    assert [pod["metadata"]["ownerReferences"][0]["kind"] for pod in cluster.pods()] == ["ReplicaSet"]
    assert cluster.find_hamgr_marks() == ["hamgr.io/given-back"]
