"""Rollouts whose new pods wait on the other node for the disk, and the commands that hamgr prints for them."""

import os
import re
import subprocess

import pytest
from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from fixtures.waiting import eventually
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.plain_workloads import make_deployment
from hamgr_sandbox.real.tools import find_program

from hamgr.api.verdict import Verdicts
from hamgr.kube.nodes import ready
from hamgr.kube.objects import NODE, VOLUME_ATTACHMENT, is_terminating, labels_of, uid_of
from hamgr.kube.pods import node_of

pytestmark = pytest.mark.timeout(900)

BEFORE, AFTER = ("undo-before", "finish-before"), ("undo-after", "finish-after")


@pytest.fixture
def cluster(tmp_path):
    quick = ("--node-monitor-grace-period=20s", "--leader-elect=false")
    with ProtectedCluster(tmp_path / "sandbox", "light", nodes=2, controllers_args=quick).installed() as made:
        yield made


def list_pods(cluster, name):
    return [pod for pod in cluster.pods(f"app={name}") if not is_terminating(pod)]


def begin_rollouts(cluster, names):
    """Restart each twice, so that the revision before the last is not the one that serves."""
    cluster.kubectl("uncordon", "n1")
    cluster.kubectl("cordon", "n2")
    for number in ("1", "2"):
        cluster.kubectl("set", "env", *(f"deployment/{name}" for name in names), f"REVISION={number}")
        cluster.until(lambda n=number: all(has_waiting_pod(cluster, name, n) for name in names))
    cluster.kubectl("uncordon", "n2")


def has_waiting_pod(cluster, name, revision):
    return {(node_of(pod), read_revision(pod)) for pod in list_pods(cluster, name)} == {("n2", ""), ("n1", revision)}


def read_revision(pod):
    return "".join(each["value"] for each in pod["spec"]["containers"][0].get("env", ()))


def judge(cluster, name):
    status = cluster.status()
    return dict(Verdicts(status).judge_all()).get(f"default/deployment/{name}") if status else None


def follow_advice(cluster, name):
    """Run the command for undoing or finishing the rollout, as the workload's name says.

    Between two revisions, the status only advises waiting for the terminating pod of the earlier one.
    """

    def find_commands():
        text = " ".join(each.text for each in judge(cluster, name).reasons[:1])
        return re.findall(rf"To {name.partition('-')[0]} [^`]*`([^`]*)`", text)

    (command,) = eventually(find_commands, f"advice on the rollout of {name}")
    path = f"{os.path.dirname(find_program('kubectl'))}:{os.environ['PATH']}"
    environment = os.environ | {"KUBECONFIG": str(cluster.sandbox.kubeconfig), "PATH": path}
    subprocess.run(["bash", "-c", command], env=environment, check=True)


def assert_chosen_revision_serves(cluster, name):
    wanted = ["" if name.startswith("undo") else "2"]
    cluster.until(lambda: list(map(read_revision, list_pods(cluster, name))) == wanted)
    assert labels_of(cluster.find_user(f"data-{name}"))["app"] == name


def test_a_failover_waits_until_the_printed_commands_have_ended_the_rollout(cluster):
    cluster.kubectl("cordon", "n1")
    for name in (*BEFORE, *AFTER):
        objects = make_deployment(name)
        del objects[-1]["spec"]["strategy"]
        cluster.apply(objects)
        cluster.kubectl("label", f"deployment/{name}", "hamgr.io/protect=true")
    clients = KeyValueClients(cluster, (*BEFORE, *AFTER))
    with clients.writing("rollout-"):
        begin_rollouts(cluster, (*BEFORE, *AFTER))
        cluster.until(lambda: all(str(judge(cluster, name)) == "no (disk-contested)" for name in (*BEFORE, *AFTER)))
        with pytest.raises(SandboxError, match="To undo the rollout"):
            cluster.run_plugin("fence", cluster.find_user("data-undo-after")["metadata"]["name"], "--yes")
        for name in BEFORE:
            follow_advice(cluster, name)
        for name in BEFORE:
            assert_chosen_revision_serves(cluster, name)
        cluster.until(lambda: all(str(judge(cluster, name)) == "yes" for name in BEFORE))

        before = {uid_of(pod) for name in AFTER for pod in list_pods(cluster, name)}
        cluster.sandbox.crash("n2")
        cluster.until(lambda: not ready(cluster.request("get", NODE.path("n2"))))
        cluster.until(lambda: node_of(cluster.find_user("data-undo-before")) == "n1")
        assert {uid_of(pod) for name in AFTER for pod in list_pods(cluster, name)} == before
        attachments = cluster.request("get", VOLUME_ATTACHMENT.collection())["items"]
        assert sum(each["spec"]["nodeName"] == "n2" for each in attachments) == len(AFTER)
        critical = {each.resource for each in cluster.status().found if each.severity == "critical"}
        assert critical >= {f"default/deployment/{name}" for name in AFTER}
        print(cluster.run_plugin("status", check=False))
        for name in AFTER:
            follow_advice(cluster, name)
        for name in AFTER:
            assert_chosen_revision_serves(cluster, name)
    assert "two_servers" not in cluster.run_plugin("events", "--output=json")
