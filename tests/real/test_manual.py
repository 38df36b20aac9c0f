"""The README's install works as written, on two nodes with one CSI attacher and a database outside `default`.

The tests are the steps of one story on one cluster. `make tutorial` writes their output into the manual.
tests/integration/test_image_builds.py covers the step that builds the image.
"""

import json
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import yaml
from fixtures.manual import ROOT
from fixtures.manual_reader import Reader
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.examples import EXAMPLES

from hamgr import __version__
from hamgr.kube.objects import POD, uid_of
from hamgr.kube.pods import is_ready, node_of

pytestmark = [pytest.mark.long(reason="installs, crashes, upgrades and uninstalls a cluster"), pytest.mark.timeout(900)]

README, INSTALL, UPGRADE = ROOT / "README.md", ROOT / "docs/install.md", ROOT / "docs/reference/upgrade.md"
DATABASE = "shop/deployment/mariadb"


class ShopCluster(ProtectedCluster):
    def pods(self, selector="app=mariadb", namespace="shop"):
        return self.sandbox.request("get", POD.collection(namespace), labelSelector=selector)["items"]

    def find_address(self, service):
        self.until(lambda: self.sandbox.load_balancer_address(service, "shop"))
        return self.sandbox.load_balancer_address(service, "shop")

    def find_database(self):
        return self.find_user("mariadb-data")

    def list_attacher_nodes(self):
        return [node_of(pod) for pod in self.pods("app=attacher", "kube-system") if is_ready(pod)]

    def start_database_beside_attacher(self):
        self.until(self.list_attacher_nodes)
        (other,) = set(self.sandbox.node_names) - set(self.list_attacher_nodes())
        self.kubectl("cordon", other)
        self.kubectl("create", "namespace", "shop")
        self.kubectl("apply", "--namespace=shop", f"--filename={EXAMPLES / 'mariadb-deployment.yaml'}")
        self.find_database()
        self.kubectl("uncordon", other)

    def read_objects(self):
        """Return the cluster's objects without their status, which Kubernetes keeps changing."""
        kinds = "namespaces,nodes,deployments,pods,services,pvc,pv,volumeattachments,configmaps,secrets,clusterroles"
        items = json.loads(self.kubectl("get", kinds, "--all-namespaces", "--output=json"))["items"]
        return [each | {"status": None, "metadata": each["metadata"] | {"resourceVersion": None}} for each in items]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = ShopCluster(tmp_path_factory.mktemp("manual") / "sandbox", "light", nodes=2, system_pods=True)
    try:
        made.sandbox.up()
        made.kubectl("delete", "namespace", "hamgr-system", "--wait=false")  # the sandbox creates it
        made.start_database_beside_attacher()
        made.until(lambda: "hamgr-system" not in made.kubectl("get", "namespaces"))
        yield made
    finally:
        made.down()


@pytest.fixture(scope="module")
def messages():
    """What the webhook has received."""
    return []


@pytest.fixture(scope="module")
def reader(cluster, messages):
    class Webhook(BaseHTTPRequestHandler):
        def do_POST(self):
            messages.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    host, made = cluster.sandbox.record.plan.host, Reader(cluster)
    with ThreadingHTTPServer((host, 0), Webhook) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        made.placeholders["WEBHOOK_URL"] = f"http://{host}:{server.server_port}/"
        yield made
        server.shutdown()
    print(*(message["text"] for message in messages), sep="\n")


def test_the_doctor_answers_before_the_install_and_changes_nothing(cluster, reader):
    before = cluster.read_objects()
    reader.run(README, "doctor --values")
    assert DATABASE in reader.run(README, "hamgr doctor\n", exit_code=105, shown_in=INSTALL)
    assert cluster.read_objects() == before
    expected = {"profile": "light", "namespaces": ["shop"], "replaceAttacher": True, "resetConnections": True}
    values = yaml.safe_load(reader.values.read_text())
    assert {name: values[name] for name in expected} == expected
    assert values["attacherLease"] in cluster.kubectl("get", "leases", "--namespace=kube-system").split()


def test_the_printed_values_suffice_to_protect_the_database_and_send_a_message(cluster, reader, messages):
    before = uid_of(cluster.find_database())
    reader.run(README, "helm install", shown_in=INSTALL)
    assert f"{DATABASE} is protected" in reader.run(README, "hamgr protect", shown_in=INSTALL)
    assert re.search(rf"{DATABASE} +1/1 +n\d +yes", reader.run(README, "alert test", shown_in=INSTALL))
    assert any("test" in message["text"].lower() for message in messages)
    assert uid_of(cluster.find_database()) == before


def test_a_crash_of_the_database_and_the_only_attacher_loses_no_row_and_is_reported(cluster, messages):
    cluster.await_whole(1)
    node, earlier = node_of(cluster.find_database()), len(messages)
    assert cluster.list_attacher_nodes() == [node]
    with cluster.writing_rows("mariadb"):
        cluster.sandbox.crash(node)
    assert node_of(cluster.find_database()) != node
    cluster.sandbox.start(node)

    def has_heard_of_outage_and_recovery():
        tasks = {each["facts"].get("task") for each in messages[earlier:] if each["resource"] == DATABASE}
        return tasks >= {"monitor", "start"}

    cluster.until(has_heard_of_outage_and_recovery)
    cluster.await_whole(1)


def test_an_upgrade_replaces_the_daemons_and_keeps_the_database_running(cluster, reader):
    before = uid_of(cluster.find_database())
    assert "CLUSTER OK" in reader.run(UPGRADE, "status -s")
    reader.run(UPGRADE, "helm get values")
    reader.values.write_text(reader.values.read_text().replace("tag: first", "tag: second"))
    reader.run(UPGRADE, "helm upgrade")
    cluster.await_whole(1)
    assert {pod["spec"]["containers"][0]["image"] for pod in cluster.ready_pods()} == {"hamgr:second"}
    assert reader.run(UPGRADE, "hamgr version").count(__version__) == 3
    assert uid_of(cluster.find_database()) == before


def test_the_uninstall_keeps_the_database_running(cluster, reader):
    before = uid_of(cluster.find_database())
    reader.run(README, "helm uninstall")
    assert uid_of(cluster.find_database()) == before
    assert not cluster.list_tainted()
    assert "hamgr" not in cluster.kubectl("get", "namespaces,clusterroles,deployments", "-A", "--show-labels")
