"""MariaDB under mysqld_safe, PostgreSQL and a StatefulSet of three survive a crash and a partition."""

import os
import re
import shlex
from pathlib import Path

import pytest
import yaml
from fixtures.postgres import make_postgres, writing_to_postgres
from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from hamgr_sandbox.examples import read_example
from hamgr_sandbox.plain_workloads import make_deployment, make_stateful_set

from hamgr.kube.objects import POD, name_of
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

OWN_FILE = os.environ.get("HAMGR_MANIFESTS")
MANIFESTS = Path(OWN_FILE).read_text() if OWN_FILE else read_example("plain-deployment.yaml")
OBJECTS = {each["kind"]: each for each in yaml.safe_load_all(MANIFESTS)}
CLAIM, SERVICE = name_of(OBJECTS["PersistentVolumeClaim"]), name_of(OBJECTS["Service"])
MARIADB = f"deployment/{name_of(OBJECTS['Deployment'])}"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = ProtectedCluster(tmp_path_factory.mktemp("applications") / "sandbox")
    with made.installed("--set=namespaces={kube-public},protectAllNamespaces=true"):
        made.password = OBJECTS["Deployment"]["spec"]["template"]["spec"]["containers"][0]["env"][0]["value"]
        made.apply(make_stateful_set("ring", 3))
        made.await_hamgr()
        host = node_of(made.find_user("data-ring-2"))
        others = [node for node in made.sandbox.node_names if node != host]
        made.kubectl("cordon", *others)
        made.apply(OBJECTS.values())
        postgres = make_postgres(wal="/wal/pg")
        made.apply(make_deployment("postgres", postgres, volumes=("data", "wal"), mode="ReadWriteOncePod"))
        assert {node_of(made.find_user(claim)) for claim in (CLAIM, "data-postgres")} == {host}
        made.kubectl("uncordon", *others)
        assert "--allow-replicas" in made.run_plugin("protect", "statefulset/ring", "--yes", check=False)
        made.run_plugin("protect", "statefulset/ring", "--yes", "--allow-replicas")
        made.run_plugin("protect", MARIADB, "--yes")
        made.kubectl("label", "pvc/data-postgres", "hamgr.io/protect=true")
        yield made


@pytest.mark.parametrize(("fault", "repair"), [("crash", "start"), ("partition", "heal")])
def test_all_serve_again_while_the_node_is_away(cluster, fault, repair):
    cluster.await_whole(3)
    claims = (CLAIM, "data-postgres", "data-ring-2")
    (host,) = {node_of(cluster.find_user(claim)) for claim in claims}
    closed, target = (node for node in cluster.sandbox.node_names if node != host)
    cluster.kubectl("cordon", closed)  # so that the next fault hits all three again
    ring = KeyValueClients(cluster, ["ring-0", "ring-1", "ring-2"])
    with (
        cluster.writing_rows(SERVICE),
        writing_to_postgres(cluster, "postgres", fault),
        ring.writing(fault, inside=host),
    ):
        getattr(cluster.sandbox, fault)(host)
    assert {node_of(cluster.find_user(claim)) for claim in claims} == {target}
    getattr(cluster.sandbox, repair)(host)
    cluster.kubectl("uncordon", closed)
    cluster.await_whole(3)


def test_the_doctors_patches_apply_and_stop_the_server_cleanly(cluster):
    def list_patches():
        return re.findall(r"`kubectl (-n default patch .*)`", cluster.run_plugin("doctor"))

    patches = list_patches()
    assert any("preStop" in patch for patch in patches)
    with cluster.writing_rows(SERVICE):
        for patch in patches:
            cluster.kubectl(*shlex.split(patch))
        cluster.kubectl("rollout", "status", MARIADB)
    assert list_patches() == []
    path = POD.path(name_of(cluster.find_user(CLAIM)), "default")
    cluster.request("patch", path, {"metadata": {"finalizers": ["example.com/keep"]}})
    cluster.kubectl("scale", MARIADB, "--replicas=0")
    cluster.until(lambda: cluster.request("get", path)["status"]["phase"] != "Running")
    assert cluster.request("get", path)["status"]["phase"] == "Succeeded"
