"""The README and the guide work as written, on two nodes with one CSI attacher and a database outside `default`.

The tests are the steps of one story on one cluster. It first follows the README's commands, from the install to the
uninstall. Then it installs hamgr again for the guide's other commands. `make tutorial` writes their output into the
manual. tests/integration/test_image_builds.py covers the step that builds the image.
"""

import json
import re
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import HTTPCookieProcessor, ProxyHandler, build_opener

import pytest
import yaml
from fixtures.manual import GUIDE, ROOT, find_prose_command, list_commands, list_prose_commands
from fixtures.manual_reader import Reader
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.examples import read_example
from hamgr_sandbox.real.control import REGISTRY_PORT

from hamgr import __version__
from hamgr.kube.objects import DEPLOYMENT, POD, name_of, uid_of
from hamgr.kube.pods import is_ready, node_of

pytestmark = [pytest.mark.long(reason="installs, crashes, upgrades and uninstalls a cluster"), pytest.mark.timeout(900)]

README, UPGRADE = ROOT / "README.md", ROOT / "docs/reference/upgrade.md"
INSTALL, PROTECT, CLIENTS, DAILY, TROUBLE, TKE = (
    ROOT / f"docs/{name}.md" for name in ("install", "protect", "clients", "daily", "troubleshooting", "tke")
)
DATABASE, APPLICATION = "shop/deployment/mariadb", "shop/deployment/web"
IDLE = "trap exit TERM; sleep infinity & wait"
# These need a cloud. test_power_fence.py tests the power fence against imitations of the clouds.
NOT_RUN = {"kubectl hamgr fence test power-fence", "kubectl hamgr fence NODE --level node"}
NOT_RUN |= {"helm template | kubectl apply"}  # names a way to install, which test_starting_over.py tests
# Kubernetes replaces these in a drain or a failover. They may come and go, but must not have a mark of hamgr's.
TRANSIENT = {"Pod", "VolumeAttachment"}


class ShopCluster(ProtectedCluster):
    @property
    def mistyped_image(self):
        return f"{self.sandbox.record.plan.host}:{REGISTRY_PORT}/hamrg"

    def pods(self, selector="app=mariadb", namespace="shop"):
        return self.sandbox.request("get", POD.collection(namespace), labelSelector=selector)["items"]

    def find_address(self, service):
        self.until(lambda: self.sandbox.load_balancer_address(service, "shop"))
        return self.sandbox.load_balancer_address(service, "shop")

    def find_database(self):
        return self.find_user("mariadb-data")

    def list_attacher_nodes(self):
        return [node_of(pod) for pod in self.pods("app=attacher", "kube-system") if is_ready(pod)]

    def start_shop_beside_attacher(self):
        self.until(self.list_attacher_nodes)
        (other,) = set(self.sandbox.node_names) - set(self.list_attacher_nodes())
        self.kubectl("cordon", other)
        self.kubectl("create", "namespace", "shop")
        self.kubectl("apply", "--namespace=shop", "--filename=-", stdin=read_example("mariadb-deployment.yaml"))
        self.kubectl("create", "deployment", "web", "--namespace=shop", "--image=busybox:1", "--", "sh", "-c", IDLE)
        self.find_database()
        self.until(self.list_application_nodes)
        self.kubectl("uncordon", other)

    def list_application_nodes(self):
        pods = [pod for pod in self.pods("app=web") if "deletionTimestamp" not in pod["metadata"]]
        return [node_of(pod) for pod in pods if is_ready(pod)]

    def read_deployment(self):
        return self.request("get", DEPLOYMENT.path("mariadb", "shop"))

    def change_deployment(self, spec):
        self.kubectl("patch", "deployment/mariadb", "--namespace=shop", f"--patch={json.dumps({'spec': spec})}")
        self.kubectl("rollout", "status", "deployment/mariadb", "--namespace=shop")

    def change_server(self, **fields):
        self.change_deployment({"template": {"spec": {"containers": [{"name": "mariadb", **fields}]}}})

    def list_objects(self):
        """Return the objects of every kind that the API server can list, except Events."""
        kinds = set(self.kubectl("api-resources", "--verbs=list", "--output=name").split())
        kinds -= {"events", "events.events.k8s.io", "componentstatuses"}
        options = ("--all-namespaces", "--output=json", "--show-managed-fields=false")
        return json.loads(self.kubectl("get", ",".join(kinds), *options))["items"]

    def read_marks(self):
        """Return each object's labels, annotations, finalizers and taints, and the words in it that name hamgr."""
        marks = {}
        for each in self.list_objects():
            meta = each["metadata"]
            meta.setdefault("annotations", {}).pop("endpoints.kubernetes.io/last-change-trigger-time", None)
            found = {name: meta.get(name) for name in ("labels", "annotations", "finalizers")}
            if each["kind"] == "Node":
                found["taints"] = each["spec"].get("taints")
                each["status"].pop("images", None)  # the kubelet's cache
            text = json.dumps(each).replace(str(self.sandbox.layout.root), "").replace("sandbox.hamgr.io", "")
            found["mentions"] = sorted(set(re.findall(r"hamgr[\w./-]*", text)))
            if each["kind"] not in TRANSIENT or found["mentions"]:
                marks[each["kind"], meta.get("namespace"), meta["name"]] = found
        return marks


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    slow = {"attach_latency_s": 5, "detach_latency_s": 5}
    made = ShopCluster(tmp_path_factory.mktemp("manual") / "sandbox", "light", nodes=2, system_pods=True, **slow)
    try:
        made.sandbox.up()
        made.kubectl("delete", "namespace", "hamgr-system", "--wait=false")  # the sandbox creates it
        made.start_shop_beside_attacher()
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

        def log_message(self, *_):
            pass

    host, made = cluster.sandbox.record.plan.host, Reader(cluster)
    with ThreadingHTTPServer((host, 0), Webhook) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        made.placeholders["WEBHOOK_URL"] = f"http://{host}:{server.server_port}/"
        yield made
        server.shutdown()
    print(*(message["text"] for message in messages), sep="\n")


@pytest.fixture(scope="module")
def marks_before(cluster):
    return cluster.read_marks()


def test_the_doctor_answers_before_the_install_and_changes_nothing(cluster, reader, marks_before):
    assert reader.run(INSTALL, "hamgr doctor\n", exit_code=105).startswith(f"{DATABASE} could fail over.")
    assert yaml.safe_load(reader.run(INSTALL, "doctor --values"))["namespaces"] == ["shop"]
    assert "delete pods" in reader.run(INSTALL, "TAG --dry-run")
    assert not reader.values.exists()
    assert cluster.read_marks() == marks_before


def test_the_install_names_a_mistyped_image_and_the_same_command_installs_the_corrected_one(cluster, reader):
    mistyped = {"--image REGISTRY/hamgr": f"--timeout 20s --image {cluster.mistyped_image}"}
    failure = reader.run(INSTALL, "install --image", exit_code=1, changes=mistyped, is_sample=False)
    diagnosis = reader.run(INSTALL, "hamgr doctor\n", exit_code=69, is_sample=False)
    for text in (failure, diagnosis):
        assert f"cannot pull the image {cluster.mistyped_image}:first" in " ".join(text.split())
    expected = {"profile": "light", "namespaces": ["shop"], "replaceAttacher": True, "resetConnections": True}
    values = yaml.safe_load(reader.values.read_text())
    assert {name: values[name] for name in expected} == expected
    assert values["attacherLease"] in cluster.kubectl("get", "leases", "--namespace=kube-system").split()
    assert "STATUS: deployed" in reader.run(INSTALL, "install --image", is_sample=False)
    assert {pod["spec"]["containers"][0]["image"] for pod in cluster.ready_pods()} == {"hamgr:first"}


def test_the_printed_values_suffice_to_protect_both_workloads_and_send_a_message(cluster, reader, messages):
    before = {uid_of(pod) for pod in cluster.pods("app")}
    assert f"{DATABASE} is protected" in reader.run(PROTECT, "protect deployment/mariadb")
    assert f"{APPLICATION} is protected" in reader.run(PROTECT, "protect deployment/web")
    cluster.await_whole(2)
    shown = reader.run(README, "alert test")
    assert all(re.search(rf"{name} +1/1 +n\d +yes", shown) for name in (DATABASE, APPLICATION))
    assert any("test" in message["text"].lower() for message in messages)
    assert {uid_of(pod) for pod in cluster.pods("app")} == before


def test_a_drain_moves_the_database_and_loses_no_row(cluster, reader):
    node = reader.placeholders["NODE"] = node_of(cluster.find_database())
    with cluster.writing_rows("mariadb"):
        assert f"node/{node} drained" in reader.run(README, "kubectl drain")
    assert node_of(cluster.find_database()) != node
    cluster.until(lambda: {each.code for each in cluster.status().found} == {"no-second-node", "single-hamgrd"})
    (warning,) = re.findall(r"(?s)WARNING: .*", reader.run(DAILY, "hamgr status", is_sample=False))
    assert re.findall("`(.*?)`", warning) == [f"kubectl uncordon {node}"]
    reader.run_prose(README, "uncordon NODE")
    cluster.await_whole(2)


def test_a_crash_of_both_workloads_and_the_only_attacher_loses_no_row_and_is_reported(cluster, reader, messages):
    node, earlier = node_of(cluster.find_database()), len(messages)
    assert cluster.list_attacher_nodes() == cluster.list_application_nodes() == [node]
    with cluster.writing_rows("mariadb"):
        cluster.sandbox.crash(node)
    survivor = node_of(cluster.find_database())
    assert survivor != node
    cluster.until(lambda: cluster.list_application_nodes() == [survivor])

    def has_heard_of_outage_and_recovery():
        tasks = {each["facts"].get("task") for each in messages[earlier:] if each["resource"] == DATABASE}
        return tasks >= {"monitor", "start"}

    cluster.until(has_heard_of_outage_and_recovery)
    report = reader.run(README, "hamgr incident")
    assert f"node {node} stopped responding" in report.splitlines()[0]
    assert all(re.search(rf"{name} was down for at (most|least) \d+ s", report) for name in (DATABASE, APPLICATION))
    assert "No acknowledged write can have been lost" in report
    assert f"node {node} is fenced" in reader.run(DAILY, "hamgr status", is_sample=False)
    assert "hamgr.io/fenced" in reader.run(TROUBLE, "{.spec.taints}", changes={"NODE": node})
    assert "reset" in reader.run(CLIENTS, "incident --full")
    cluster.sandbox.start(node)
    cluster.await_whole(2)


def test_the_uninstall_keeps_the_workloads_running_and_leaves_nothing(cluster, reader, marks_before):
    before = {uid_of(pod) for pod in cluster.pods("app")}
    reader.run(README, "helm uninstall")
    assert {uid_of(pod) for pod in cluster.pods("app")} == before
    assert cluster.read_marks() == marks_before
    assert "Found nothing to remove" in reader.run_prose(TROUBLE, "purge")


def test_the_guide_installs_it_again_and_protects_the_database(cluster, reader):
    reader.values.unlink()
    reader.run(INSTALL, "enforce=privileged")
    reader.run(INSTALL, "install --image")
    reader.run(INSTALL, "upgrade --install")
    assert f"{DATABASE} is protected" in reader.run(PROTECT, "protect deployment/mariadb", is_sample=False)
    reader.run(PROTECT, "unprotect")
    assert f"{DATABASE} can fail over" in reader.run(PROTECT, "protect --all")
    assert "hamgr-resetter" in reader.run(CLIENTS, "get daemonset")


def test_the_webhook_works_from_a_secret_and_leaves_the_values_file(cluster, reader):
    reader.run(INSTALL, "secret/chat")
    assert reader.placeholders["WEBHOOK_URL"] not in reader.values.read_text()
    cluster.await_whole(1)
    assert "delivered" in reader.run(INSTALL, "alert test")


def test_the_queries_about_commits_find_an_unsafe_table(cluster):
    settings, tables = re.findall(r"(?s)```sql\n(.*?)```", PROTECT.read_text())
    with cluster.connect_to(*cluster.find_address("mariadb")) as connection, connection.cursor() as cursor:
        cursor.execute(settings)
        assert cursor.fetchall() == ((1, 0, 0),)
        cursor.execute("CREATE DATABASE search")
        cursor.execute("CREATE TABLE search.words (id INT) ENGINE=MyISAM")
        cursor.execute(tables)
        assert cursor.fetchall() == (("search", "words", "MyISAM"),)
        cursor.execute("DROP DATABASE search")


def test_protect_sets_the_strategy_without_a_restart(cluster, reader):
    before = uid_of(cluster.find_database())
    cluster.change_deployment({"strategy": {"type": "RollingUpdate"}})
    reader.run(PROTECT, "--recreate")
    assert cluster.read_deployment()["spec"]["strategy"] == {"type": "Recreate"}
    assert uid_of(cluster.find_database()) == before


def test_a_server_that_does_not_sync_can_fail_over_once_its_loss_is_accepted(cluster, reader):
    cluster.change_server(args=["--innodb-flush-log-at-trx-commit=2"])
    assert "can fail over" in reader.run(PROTECT, "--accept-loss")
    cluster.change_server(args=None)


def test_the_write_probe_is_added_under_a_client(cluster, reader):
    with cluster.writing_rows("mariadb"):
        reader.run(PROTECT, "--write-probe")
    assert "exec" in cluster.find_database()["spec"]["containers"][0]["livenessProbe"]
    cluster.change_server(livenessProbe=None, startupProbe=None)


def test_a_hasty_probe_is_corrected_and_the_printed_undo_brings_it_back(cluster, reader):
    cluster.change_server(livenessProbe={"tcpSocket": {"port": 3306}, "initialDelaySeconds": 30})
    cluster.await_whole(1)
    label = "label", "deployment/mariadb", "--namespace=shop"
    cluster.kubectl(*label, "app.kubernetes.io/managed-by=Helm")
    assert "initialDelaySeconds: 3600" in reader.run(PROTECT, "--fix --dry-run")
    cluster.kubectl(*label, "app.kubernetes.io/managed-by-")
    with cluster.writing_rows("mariadb"):
        report = reader.run(PROTECT, "--fix\n")
    assert cluster.find_database()["spec"]["containers"][0]["livenessProbe"]["initialDelaySeconds"] == 3600
    cluster.await_whole(1)
    cluster.kubectl(*re.search("`kubectl (.* rollout undo .*)`", report)[1].split())
    cluster.kubectl("rollout", "status", "deployment/mariadb", "--namespace=shop")
    assert cluster.find_database()["spec"]["containers"][0]["livenessProbe"]["initialDelaySeconds"] == 30
    cluster.await_whole(1)


def test_the_daily_checks_say_that_the_database_can_fail_over(cluster, reader):
    cluster.await_disk_usage()
    assert re.search(rf"{DATABASE} +1/1 +n\d +yes", reader.run(DAILY, "hamgr status"))
    assert "CLUSTER OK" in reader.run(DAILY, "status -s")
    (spare,) = set(cluster.sandbox.node_names) - {node_of(cluster.find_database())}
    assert spare in reader.run(DAILY, "hamgr why")
    assert spare in reader.run(TROUBLE, "get nodes -L")
    assert "ALLOWVOLUMEEXPANSION" in reader.run(TKE, "get storageclass")
    assert APPLICATION in reader.run(DAILY, "hamgr doctor")
    assert "leading" in reader.run_prose(TROUBLE, "--tail=200")
    with reader.start(find_prose_command(DAILY, "hamgr web")) as terminal:
        address = re.search(r"http://\S+", terminal.read(until=r"http://\S+\n"))[0]
        with build_opener(ProxyHandler({}), HTTPCookieProcessor()).open(address, timeout=30) as page:
            assert "deployment/mariadb" in page.read().decode()
    reader.run_prose(DAILY, "maintenance on")
    cluster.until(lambda: cluster.status().maintenance)
    reader.run_prose(DAILY, "maintenance off")
    cluster.await_whole(1)


def test_a_viewer_may_read_the_status_and_no_secret(cluster, reader):
    reader.run(DAILY, "create rolebinding")
    reader.run(TKE, "create secret")
    alice = ("--as=alice", "--namespace=hamgr-system", "--output=name")
    assert cluster.kubectl("get", "configmap/hamgr-status-main", *alice)
    with pytest.raises(SandboxError, match="Forbidden"):
        cluster.kubectl("get", "secret/cloud-keys", *alice)


def test_a_drill_is_measured_and_reported(cluster, reader):
    with cluster.writing_rows("mariadb"):
        assert re.search(r"was down for \d+ s", reader.run(DAILY, "hamgr drill"))
    cluster.await_whole(1)


def test_a_trial_passes_and_leaves_nothing_to_clean(cluster, reader):
    (spare,) = set(cluster.sandbox.node_names) - {node_of(cluster.find_database())}
    try:
        steps = {f"Power off node {spare}": lambda: cluster.sandbox.crash(spare)}
        assert "PASS, " in reader.run(DAILY, "drill trial", steps=steps)
    finally:
        cluster.sandbox.start(spare)
    cluster.await_whole(1)
    reader.run(DAILY, "trial --clean")
    assert cluster.pods("hamgr.io/trial") == []


def test_the_remedies_move_the_database_off_a_node_and_restart_the_application(cluster, reader):
    pod = cluster.find_database()
    reader.placeholders["POD"] = name_of(pod)
    assert "Events:" in reader.run(TROUBLE, "describe pod")
    with cluster.writing_rows("mariadb"):
        reader.run_prose(TROUBLE, "fence POD -n shop")
    assert uid_of(cluster.find_database()) != uid_of(pod)
    cluster.await_whole(1)
    node = reader.placeholders["NODE"] = node_of(cluster.find_database())
    assert node in reader.run(TROUBLE, "NODE --dry-run")
    with cluster.writing_rows("mariadb"):
        cluster.sandbox.crash(node)
        reader.run_prose(TROUBLE, "fence NODE")
    assert node_of(cluster.find_database()) != node
    assert node in reader.run_prose(TROUBLE, "fence history NODE")
    cluster.sandbox.start(node)
    assert "restarted" in reader.run_prose(TROUBLE, "restart deployment/web -n shop")
    reader.run_prose(DAILY, "> incident.html")
    assert "deployment/mariadb" in (reader.home / "incident.html").read_text()
    reader.run_prose(DAILY, "hamgr report")
    assert list(reader.home.glob("hamgr-report-*.tar.gz"))
    cluster.await_whole(1)


def test_the_years_list_has_the_drill_and_the_id_of_each_outage(cluster, reader):
    assert "drill" in reader.run(DAILY, "--since 1y")
    first = re.search(r"(?m)^(\d+) ", cluster.run_plugin("incident", "--since=1y"))[1]
    assert "deployment/mariadb" in reader.run(DAILY, "incident ID", changes={"ID": first})


def test_an_upgrade_replaces_the_daemons_and_keeps_the_database_running(cluster, reader):
    before = uid_of(cluster.find_database())
    assert "CLUSTER OK" in reader.run_prose(INSTALL, "status -s")
    reader.run(UPGRADE, "helm get values")
    assert 'image.tag: "first" -> "second"' in reader.run(INSTALL, "NEW_TAG", changes={"NEW_TAG": "second"})
    unchanged = reader.run_prose(INSTALL, "hamgr install")
    assert unchanged.startswith("The rights stay as they are.\nThe values are those already installed.")
    cluster.await_whole(1)
    assert {pod["spec"]["containers"][0]["image"] for pod in cluster.ready_pods()} == {"hamgr:second"}
    assert reader.run_prose(INSTALL, "hamgr version").count(__version__) == 3
    assert uid_of(cluster.find_database()) == before


def test_the_dry_run_of_a_purge_lists_the_label_and_unprotect_removes_it_without_hamgr(cluster, reader):
    cluster.uninstall()
    assert "hamgr.io/protect" in reader.run(INSTALL, "purge --dry-run")
    reader.run(PROTECT, "unprotect", is_sample=False)
    assert "hamgr.io" not in cluster.kubectl("get", "deployments", "--namespace=shop", "--show-labels")


def test_the_story_has_run_every_command_of_the_readme_and_the_guide(reader):
    pages = (page for page in GUIDE if page.name not in ("pair.md", "keep-the-data.md"))  # they have their own tests
    commands = {each.strip() for page in pages for each in (*list_commands(page), *list_prose_commands(page))}
    assert commands - reader.executed == NOT_RUN
