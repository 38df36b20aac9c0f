"""The verdict on each of many workloads, beside what one crash of their node then does to them."""

import json
import time

import pytest
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.plain_workloads import KV_SERVER, make_deployment, make_stateful_set

from hamgr.api.codes import NO, UNSURE, WAIT, YES
from hamgr.api.verdict import Verdicts
from hamgr.kube.objects import POD, namespace_of
from hamgr.kube.pods import is_ready, node_of
from hamgr.kube.volumes import claims_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

HOST, OTHERS = "n1", ("n2", "n3")
SERVER = KV_SERVER | {"image": "hamgr/kvapp:1", "readinessProbe": KV_SERVER["readinessProbe"] | {"periodSeconds": 3}}
SEAT = "example.com/seat"
STAYS_DOWN_S = 20
# Each set-up has a namespace of its name, and an expected verdict.
SETUPS = {
    "healthy": YES,
    "stateful-set": YES,
    "claim": YES,
    "adopted": YES,
    "full-quota": YES,
    "policy-on-sender": f"{UNSURE} (admission-unsure)",
    "preempting": YES,
    "no-room": f"{WAIT} (no-room)",
    "backup": f"{WAIT} (claim-wanted)",
    "second-writer": f"{NO} (disk-contested)",
    "node-selector": f"{NO} (no-second-node)",
    "host-port": f"{NO} (no-second-node)",
    "anti-affinity": f"{NO} (no-second-node)",
    "pod-security": f"{NO} (unstartable)",
    "secret": f"{NO} (unstartable)",
    "adopted-secret": f"{NO} (unstartable)",
    "lowered-quota": f"{NO} (unstartable)",
    "policy-on-pod": f"{NO} (unstartable)",
    "image": f"{NO} (image-missing)",
    "no-deletion": f"{NO} (fence-refused)",
}
ADOPTED = [name for name in SETUPS if name.startswith("adopted")]
_AVOID = [{"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "idle"}}}]
_WITH_SECRET = {"envFrom": [{"secretRef": {"name": "password"}}]}
_WITH_SEAT = {"resources": {"limits": {SEAT: "1"}}}
CONTAINERS = {
    "host-port": {"ports": [{"containerPort": 7000, "hostPort": 7000}]},
    "secret": _WITH_SECRET,
    "adopted-secret": _WITH_SECRET,
    "no-room": _WITH_SEAT,
    "preempting": _WITH_SEAT,
    "image": {"imagePullPolicy": "Never", "image": "hamgr/kvapp:only-here"},
}
SPECS = {
    "node-selector": {"nodeSelector": {"kubernetes.io/hostname": HOST}},
    "anti-affinity": {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": _AVOID}}},
    "preempting": {"priorityClassName": "high"},
}


def make_object(kind, name, namespace="", version="v1", **body):
    metadata = {"name": name} | ({"namespace": namespace} if namespace else {})
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **body}


def make_idle_pod(namespace, node, volumes=(), **container):
    spec = {"nodeName": node, "containers": [{"name": "idle", "image": "pause", **container}], "volumes": list(volumes)}
    pod = make_object("Pod", f"idle-{node}", namespace, spec=spec | {"terminationGracePeriodSeconds": 0})
    pod["metadata"]["labels"] = {"app": "idle"}
    return pod


def make_policy(namespace, operation, expression):
    group, rule = "admissionregistration.k8s.io/v1", {"apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
    spec = {
        "matchConstraints": {"resourceRules": [rule | {"operations": [operation]}]},
        "validations": [{"expression": f"request.namespace != '{namespace}' || {expression}", "message": "no"}],
    }
    binding = {"policyName": namespace, "validationActions": ["Deny"]}
    return [
        make_object("ValidatingAdmissionPolicy", namespace, version=group, spec=spec),
        make_object("ValidatingAdmissionPolicyBinding", namespace, version=group, spec=binding),
    ]


def make_workload(name):
    objects = make_stateful_set(name, 1) if name == "stateful-set" else make_deployment(name)
    spec = objects[-1]["spec"]["template"]["spec"]
    spec["containers"][0] |= SERVER | CONTAINERS.get(name, {})
    spec |= SPECS.get(name, {})
    if name not in ADOPTED:
        objects[0 if name == "claim" else -1]["metadata"]["labels"] = {"hamgr.io/protect": "true"}
    kept = (each for each in objects if each["kind"] != "Service")
    return [each | {"metadata": each["metadata"] | {"namespace": name}} for each in kept]


def list_serving(cluster):
    """Return the node of each set-up's ready pod."""
    pods = (pod for pod in cluster.request("get", POD.collection())["items"] if is_ready(pod) and claims_of(pod))
    return {
        namespace_of(pod): node_of(pod)
        for pod in pods
        if namespace_of(pod) in SETUPS and "idle" not in str(pod["metadata"]["name"])
    }


def read_verdicts(cluster):
    verdicts = Verdicts(cluster.status()).judge_all()
    return {name.partition("/")[0].removesuffix("-group"): str(verdict) for name, verdict in verdicts}


def start_workloads(cluster):
    for node, seats in ((HOST, 2), *((each, 1) for each in OTHERS)):
        patch = json.dumps({"status": {"capacity": {SEAT: str(seats)}}})
        cluster.kubectl("patch", "node", node, "--subresource=status", "--type=merge", f"--patch={patch}")
    secrets = (make_object("Secret", "password", name) for name in ("secret", "adopted-secret"))
    high = make_object("PriorityClass", "high", version="scheduling.k8s.io/v1", value=1000)
    cluster.apply([*secrets, high, make_idle_pod("image", HOST, image="hamgr/kvapp:only-here", command=["true"])])
    cluster.await_hamgr()
    cluster.kubectl("cordon", *OTHERS)
    cluster.apply(each for name in SETUPS for each in make_workload(name))
    cluster.until(lambda: list_serving(cluster) == dict.fromkeys(SETUPS, HOST))
    cluster.kubectl("uncordon", *OTHERS)
    for name in ADOPTED:
        cluster.run_plugin("adopt", f"deployment/{name}", "-n", name, "--agent=pod", "--yes")
        if list_serving(cluster)[name] != HOST:
            cluster.run_plugin("move", name, HOST, "--wait")
            cluster.run_plugin("clear", name)


def add_obstacles(cluster):
    def make_waiting_pod(name, **mount):
        disk = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-{name}"}}
        return make_idle_pod(name, OTHERS[0], [disk], volumeMounts=[{"name": "data", "mountPath": "/data", **mount}])

    by_controller = "request.userInfo.username.startsWith('system:serviceaccount:kube-system:')"
    cluster.apply(
        [
            make_object("ResourceQuota", "pods", "full-quota", spec={"hard": {"pods": "1"}}),
            make_object("ResourceQuota", "pods", "lowered-quota", spec={"hard": {"pods": "0"}}),
            *make_policy("policy-on-sender", "CREATE", by_controller),
            *make_policy("policy-on-pod", "CREATE", "'team' in object.metadata.labels"),
            *make_policy("no-deletion", "DELETE", "oldObject.metadata.name.startsWith('hamgr-pull')"),
            *(make_idle_pod("no-room", node, **_WITH_SEAT) for node in OTHERS),
            *(make_idle_pod("host-port", node, **CONTAINERS["host-port"]) for node in OTHERS),
            *(make_idle_pod("anti-affinity", node) for node in OTHERS),
            make_waiting_pod("backup", readOnly=True),
            make_waiting_pod("second-writer"),
        ]
    )
    cluster.kubectl("label", "namespace", "pod-security", "pod-security.kubernetes.io/enforce=restricted")
    cluster.kubectl("delete", "secret", "--all-namespaces", "--field-selector=metadata.name=password")


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = ProtectedCluster(tmp_path_factory.mktemp("verdicts") / "sandbox")
    try:
        made.sandbox.up()
        made.apply(make_object("Namespace", name) for name in SETUPS)
        made.install("--set=etcd.size=1Gi", f"--set=namespaces={{{','.join(SETUPS)}}}")
        start_workloads(made)
        yield made
    finally:
        made.down()


def await_verdicts(cluster, expected):
    deadline = time.monotonic() + 90
    cluster.until(lambda: read_verdicts(cluster) == expected or time.monotonic() > deadline)
    assert read_verdicts(cluster) == expected, cluster.run_plugin("status", "--full")


def test_every_yes_fails_over_and_no_other_could_have(cluster):
    await_verdicts(cluster, dict.fromkeys(SETUPS, YES) | {name: SETUPS[name] for name in ("node-selector", "image")})
    add_obstacles(cluster)
    await_verdicts(cluster, SETUPS)
    doctor = json.loads(cluster.run_plugin("doctor", "-o", "json", check=False))["failover"]
    assert sorted(each["answer"] for each in doctor.values()) == sorted(v.partition(" (")[0] for v in SETUPS.values())
    assert "Can fail over: no (unstartable)" in cluster.run_plugin("why", "deployment/secret", "-n", "secret")
    assert "Can fail over: no (unstartable)" in cluster.run_plugin("why", "adopted-secret")
    events = cluster.kubectl("get", "events", "-A", "--field-selector=reason=CannotFailOver", "-o", "json")
    assert {namespace_of(each) for each in json.loads(events)["items"]} >= {n for n in SETUPS if SETUPS[n] != YES}

    def list_moved():
        return {name for name, node in list_serving(cluster).items() if node != HOST}

    able = {name for name in SETUPS if SETUPS[name].startswith((YES, UNSURE))}
    cluster.sandbox.crash(HOST)
    cluster.until(lambda: list_moved() >= able)
    kept = {
        name for name in SETUPS if SETUPS[name].endswith(("(unstartable)", "(image-missing)", "(disk-contested)"))
    } - {*ADOPTED}
    assert {name for name, node in list_serving(cluster).items() if node == HOST} >= kept

    # An operator's order overrides hamgr's own holds, so that what stays down does so because of its obstacle.
    cluster.run_plugin("fence", HOST, "--yes", "--anyway", check=False)
    cluster.until(
        lambda: (
            {name for name, node in list_serving(cluster).items() if node == HOST}
            <= {"no-deletion", "second-writer", *ADOPTED}
        )
    )
    time.sleep(STAYS_DOWN_S)
    assert {name for name in list_moved() if SETUPS[name].startswith(NO)} == set()
