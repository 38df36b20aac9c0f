"""The doctor before and after an install with its values, and its printed commands, pasted into a shell.

The release has another name and namespace than the README's. PYTEST_ARGS=-s shows every command with its output.
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.plain_workloads import make_deployment
from hamgr_sandbox.real.tools import CHECKOUT, find_program

pytestmark = [
    pytest.mark.long(reason="it installs and upgrades the chart, and crashes a node"),
    pytest.mark.timeout(900),
]

SHOP, LATE, OTHER = "shop/deployment/db", "late/deployment/db", "default/deployment/other"
HELM_COMMAND = "helm upgrade --install guard config/chart -n ha --create-namespace -f ~/values.yaml --wait"


class Cluster(ProtectedCluster):
    def paste(self, command, *codes):
        programs = (Path(sys.executable).parent, Path(find_program("helm")).parent, os.defpath)
        env = {
            "PATH": ":".join(map(str, programs)),
            "KUBECONFIG": self.sandbox.kubeconfig,
            "HOME": self.sandbox.layout.root,
        }
        done = subprocess.run(
            ["sh", "-c", command],
            env=env,
            cwd=CHECKOUT,
            input="",
            capture_output=True,
            text=True,
            timeout=240,
            check=False,
        )
        print(f"$ {command}\n{done.stdout}{done.stderr}", flush=True)
        assert done.returncode in (codes or (0,))
        return done.stdout

    def add_database(self, namespace):
        self.kubectl("create", "namespace", namespace)
        self.apply(each | {"metadata": each["metadata"] | {"namespace": namespace}} for each in make_deployment("db"))
        self.paste(f"kubectl -n {namespace} rollout status deployment/db")

    def add_untrusted_disk(self):
        claim, _, deployment = make_deployment("other")
        claim["spec"] |= {"storageClassName": "", "volumeName": "other"}
        source = {"driver": "other.csi.example", "volumeHandle": "one"}
        self.create(
            "PersistentVolume",
            "other",
            {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "csi": source},
        )
        self.apply([claim, deployment])

    def add_namespace_to_values(self, namespace):
        file = Path(self.sandbox.layout.root) / "values.yaml"
        values = yaml.safe_load(file.read_text())
        values["namespaces"].append(namespace)
        file.write_text(yaml.safe_dump(values))

    def read_state(self):
        fields = "{.metadata.uid} {.metadata.deletionTimestamp} {.metadata.labels} {.spec.taints}"
        return self.kubectl("get", "nodes,pods,deployments", "-A", f"-o=jsonpath={{range .items[*]}}{fields}{{end}}")


@pytest.fixture
def cluster(tmp_path):
    made = Cluster(tmp_path / "sandbox", "light", nodes=2, system_pods=True)
    try:
        made.sandbox.up()
        yield made
    finally:
        made.down()


def check_before_install(cluster):
    state, report = cluster.read_state(), cluster.paste("kubectl hamgr doctor", 105)
    assert f"{SHOP}: yes" in report
    assert f"{OTHER}: no (unfenceable)" in report
    cluster.paste(f"hamgr protect {SHOP} --dry-run")
    cluster.paste(f"hamgr protect {OTHER} --dry-run", 1)
    assert cluster.read_state() == state
    values = yaml.safe_load(cluster.paste("kubectl hamgr doctor --values > ~/values.yaml && cat ~/values.yaml"))
    assert (values["namespaces"], values["replaceAttacher"], values["attacherLease"]) == (["shop"], True, "attacher")


def check_with_few_rights(cluster):
    cluster.paste("kubectl create clusterrole reader --verb=get,list --resource='*.*'")
    cluster.paste("kubectl create clusterrolebinding reader --clusterrole=reader --serviceaccount=hamgr-system:reader")
    cluster.paste("kubectl -n shop create rolebinding owner --clusterrole=reader --serviceaccount=hamgr-system:owner")
    for user, conclusion in (("reader", "hamgr is not installed"), ("owner", "Cannot tell whether hamgr is installed")):
        with pytest.raises(SandboxError, match=conclusion) as refusal:
            cluster.run_plugin_as(user, "doctor", "--namespace=shop")
        print(refusal.value)
        assert f"{SHOP}: not checked yet" in str(refusal.value)


def paste_remedies(cluster):
    report = cluster.paste("kubectl hamgr doctor")
    assert "other.csi.example" in report
    assert f"{LATE}: no (rights-missing)" in report
    assert not re.search("ok +(CSI drivers|rights)|No check found|protect deployment/other", report)
    assert "Add late to `namespaces` in your values file, and repeat the install command" in report
    cluster.add_namespace_to_values("late")
    cluster.paste(HELM_COMMAND)
    assert json.loads(cluster.paste("helm get values guard -n ha -o json"))["namespaces"] == ["shop", "late"]
    commands = re.findall("`(hamgr protect [^`]*)`", cluster.paste("hamgr doctor"))
    assert len(commands) == 2
    for command in commands:
        assert "Can fail over: yes" in cluster.paste(f"{command} --yes")


def check_one_warning_after_crash(cluster):
    node = cluster.paste("kubectl -n shop get pods -l app=db -o 'jsonpath={.items[0].spec.nodeName}'")
    cluster.sandbox.crash(node)

    def has_failed_over():
        status = json.loads(cluster.run_plugin("status", "--output=json"))
        is_serving = all(each["ready"] and node not in each["pods"].values() for each in status["protected"])
        codes = {each["code"] for each in status["findings"]}
        is_over = is_serving and all(each["answer"] == "no" for each in status["failover"].values())
        return is_over and "node-offline" in codes and not any(code.startswith("workload-") for code in codes)

    cluster.until(has_failed_over)
    (warning,) = cluster.paste("hamgr status").partition("Warnings:\n")[2].partition("\n\n")[0].splitlines()
    assert all(part in warning for part in (f"node {node} is fenced", SHOP, LATE))
    assert "second node" not in cluster.paste("hamgr doctor", 1)


def test_the_doctor_answers_before_the_install_and_its_values_and_commands_work(cluster):
    cluster.add_untrusted_disk()
    cluster.add_database("shop")
    cluster.paste("kubectl wait pvc/data-other --for=jsonpath={.status.phase}=Bound")
    check_before_install(cluster)
    check_with_few_rights(cluster)
    cluster.paste(HELM_COMMAND)
    cluster.add_database("late")
    paste_remedies(cluster)
    check_one_warning_after_crash(cluster)
    cluster.paste("kubectl -n ha scale deployment/guard --replicas=0")
    cluster.until(lambda: "no hamgrd runs (the last one stopped on" in cluster.run_plugin("status"))
    assert "installed in namespace ha, but cannot be asked" in cluster.paste("hamgr doctor", 69)
