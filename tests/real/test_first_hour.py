"""Outside the checkout, from a wheel and from a Git URL: the install, `protect`, a crash, the report and three trials.

The tests are the steps of one story, on two nodes with one CSI attacher.
"""

import json
import os
import shutil
import subprocess
import tarfile
import time
from contextlib import contextmanager
from pathlib import Path

import pytest
from fixtures.packages import build_wheel, commit_work_tree, install_package
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.disks import DRIVER, DiskStore
from hamgr_sandbox.examples import read_example
from hamgr_sandbox.real.tools import find_program

from hamgr.kube.nodes import ready
from hamgr.kube.objects import NODE, PV, name_of, uid_of
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long(reason="installs hamgr, and crashes a node four times"), pytest.mark.timeout(900)]

TRIAL = ("drill", "trial", "deployment/mariadb", "--yes")


class Owner:
    """Has the package, kubectl and Helm, and no checkout."""

    def __init__(self, cluster, programs, home):
        self.home = home
        tools = (str(Path(find_program(name)).parent) for name in ("kubectl", "helm"))
        self._env = {"PATH": os.pathsep.join((str(programs), *tools, os.defpath)), "HOME": str(home)}
        self._kubeconfig = f"--kubeconfig={cluster.sandbox.kubeconfig}"

    @contextmanager
    def start(self, *words):
        command = [find_program("kubectl"), "hamgr", *words, self._kubeconfig]
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        with subprocess.Popen(command, cwd=self.home, env=self._env, text=True, **streams) as process:
            try:
                yield process
            finally:
                process.kill()

    def run(self, *words, code=0):
        with self.start(*words) as process:
            return finish(process, code)

    def read_last_result(self):
        file = max(self.home.glob("hamgr-trial-*.json"))
        result = json.loads(file.read_text())
        assert ("PASS" if result["passed"] else "FAIL") in file.with_suffix(".html").read_text()
        return result


def read_until(process, words=None):
    shown = ""
    for line in process.stdout:
        print(time.strftime("%T"), line, end="", flush=True)
        shown += line
        if words and words in line:
            return shown
    assert words is None, shown
    return shown


def finish(process, code):
    shown = read_until(process)
    assert process.wait() == code, shown
    return shown


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    slow = {"attach_latency_s": 2, "detach_latency_s": 2}
    made = ProtectedCluster(tmp_path_factory.mktemp("hour") / "sandbox", "light", nodes=2, system_pods=True, **slow)
    try:
        made.sandbox.up()
        made.kubectl("delete", "namespace", "hamgr-system", "--wait=false")  # the sandbox creates it
        made.kubectl("apply", "--filename=-", stdin=read_example("mariadb-deployment.yaml"))
        yield made
    finally:
        made.down()


@pytest.fixture(scope="module")
def owners(cluster, tmp_path_factory):
    """One with a wheel, and one with the package from a Git URL. They share a directory."""
    home, builds = tmp_path_factory.mktemp("home"), tmp_path_factory.mktemp("builds")
    url = commit_work_tree(builds / "hamgr.git")
    sources = {"wheel": build_wheel(url, builds), "git": url}
    made = {name: Owner(cluster, install_package(source, builds / name), home) for name, source in sources.items()}
    shutil.rmtree(builds / "hamgr.git")
    return made


@pytest.fixture
def owner(owners):
    return owners["wheel"]


def list_objects(cluster):
    kinds = "deployments,replicasets,services,secrets,configmaps,networkpolicies,pvc,pv"
    pods = [pod for pod in cluster.pods("") if not name_of(pod).startswith("hamgr-pull-")]
    return {
        (name_of(each), uid_of(each)) for each in (*json.loads(cluster.kubectl("get", kinds, "-ojson"))["items"], *pods)
    }


def await_calm(cluster):
    def is_calm():
        status = cluster.status()
        has_warnings = not status or {each.code for each in status.found} - {"no-configuration", "fence-failed"}
        return not has_warnings and status.members == 2 and cluster.has_all_pods() and not cluster.list_tainted()

    cluster.until(is_calm)
    cluster.until(lambda: all(map(ready, cluster.request("get", NODE.collection())["items"])))


def find_spare_node(cluster):
    (spare,) = set(cluster.sandbox.node_names) - {node_of(cluster.find_user("mariadb-data"))}
    return spare


def test_the_install_needs_only_the_package_and_the_same_command_upgrades(cluster, owners):
    cluster.find_user("mariadb-data")
    cluster.until(lambda: "hamgr-system" not in cluster.kubectl("get", "namespaces"))
    shown = owners["wheel"].run("install", "--image=hamgr:first", "--yes")
    assert "in namespace kube-system: delete pods" in shown
    assert "STATUS: deployed" in shown
    with (owners["git"].home / "values.yaml").open("a") as values:
        values.write("fencing: {fence-loop-interval: 1s}\n")  # the trials crash one node three times
    assert 'fence-loop-interval: (the default) -> "1s"' in owners["git"].run("install", "--yes")
    await_calm(cluster)


def test_a_trial_passes_after_a_killed_one_and_leaves_everything_as_it_was(cluster, owners):
    owner, node, before = owners["git"], find_spare_node(cluster), list_objects(cluster)
    with owner.start(*TRIAL):
        cluster.until(lambda: len(cluster.pods("hamgr.io/trial")) == 2)
    with owner.start(*TRIAL) as trial:
        shown = read_until(trial, f"Power off node {node} now")
        assert all(each in shown for each in ("Removed them", "  hamgr-system/hamgr-", "No power fence is configured"))
        slices = cluster.kubectl("get", "endpointslices", "--selector=kubernetes.io/service-name=mariadb", "-ojson")
        assert "hamgr-trial" not in slices
        cluster.sandbox.crash(node)
        assert "PASS, " in finish(trial, 0)
    result = owner.read_last_result()
    assert (result["rows_lost"], result["driver"], result["kubernetes"][:3]) == (0, DRIVER, "v1.")
    assert min(result["detection_s"], result["detach_s"], result["attach_s"]) > 0
    assert min(result["client_outage_s"], result["hamgr_outage_s"]) > result["detach_s"] + result["attach_s"]
    assert list_objects(cluster) == before
    cluster.sandbox.start(node)
    await_calm(cluster)


def test_a_trial_fails_for_a_disk_that_loses_synced_rows(cluster, owner):
    node, disks = find_spare_node(cluster), DiskStore(cluster.sandbox.layout.disks)
    with owner.start(*TRIAL) as trial:
        read_until(trial, f"Power off node {node} now")
        (client,) = (name_of(pod) for pod in cluster.pods("hamgr.io/trial") if name_of(pod).endswith("-client"))
        disk = cluster.sandbox.storage.handle(client.removesuffix("-client"))
        disks.copy(disk, "earlier")
        rows = cluster.kubectl("logs", client).count("ack ")
        cluster.until(lambda: cluster.kubectl("logs", client).count("ack ") > rows + 5)
        cluster.sandbox.storage.hang("attach", disk)
        cluster.sandbox.crash(node)
        cluster.until(lambda: disks.holder(disk) is None)
        (disks.root / "earlier/image").replace(disks.root / disk / "image")
        disks.delete("earlier")
        cluster.sandbox.storage.clear()
        assert "FAIL, " in finish(trial, 1)
    assert owner.read_last_result()["rows_lost"] >= 5
    cluster.sandbox.start(node)
    await_calm(cluster)


def test_a_trial_fails_for_a_hung_detach_and_says_what_to_do(cluster, owner):
    node, before = find_spare_node(cluster), list_objects(cluster)
    with owner.start(*TRIAL, "--timeout=15s") as trial:
        read_until(trial, f"Power off node {node} now")
        cluster.sandbox.storage.hang("detach")
        cluster.sandbox.crash(node)
        shown = finish(trial, 1)
    result = owner.read_last_result()
    assert result["summary"].startswith("The detach hangs")
    assert all(each in shown for each in ("Next: Force a stop", "`hamgr report`", "still deleting"))
    assert result["disk"] in map(name_of, cluster.request("get", PV.collection())["items"])
    cluster.sandbox.storage.clear()
    cluster.sandbox.start(node)
    owner.run("drill", "trial", "--clean")
    assert list_objects(cluster) == before
    await_calm(cluster)


def test_the_protected_database_survives_a_crash_and_the_report_has_the_clouds_facts(cluster, owner):
    assert "is protected" in owner.run("protect", "deployment/mariadb", "--yes")
    cluster.await_whole(1)
    node = node_of(cluster.find_user("mariadb-data"))
    with cluster.writing_rows("mariadb"):
        cluster.sandbox.crash(node)
    cluster.sandbox.start(node)
    owner.run("report", "--file=report.tar.gz")
    with tarfile.open(owner.home / "report.tar.gz") as archive:
        files = {each.name.partition("/")[2]: archive.extractfile(each).read().decode() for each in archive}
    disk = cluster.sandbox.storage.handle("mariadb-data")
    assert disk in files["kubernetes/ticket.txt"]
    assert "Nodes that stopped responding: n" in files["kubernetes/ticket.txt"]
    assert any("leading" in text for name, text in files.items() if name.endswith("/attacher.log"))
    assert "pod/default/mariadb-" in files["kubernetes/events.txt"]
    assert "default/deployment/mariadb" in files["doctor.txt"]
    assert [name for name, text in files.items() if cluster.password in text or "InnoDB" in text] == []
    cluster.await_whole(1)
