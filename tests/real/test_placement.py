"""hamgr's pods follow the same placement rules as the pods that kube-scheduler places."""

import json

import pytest
import yaml
from fixtures.live_cluster import CLUSTER, LiveCluster
from fixtures.placement_table import CASES, HOST, NODE_ZONES, Case, make_neighbor, make_pod, require
from fixtures.plain_workload import CONTAINER

from hamgr.cluster.state import STATE, recorded
from hamgr.kube.objects import NODE, POD, annotations_of, labels_of, uid_of
from hamgr.kube.pods import ADMISSION, explain_unschedulable, is_ready, node_of

pytestmark = pytest.mark.timeout(900)

PODS = POD.collection("default")


@pytest.fixture(scope="module")
def live(tmp_path_factory):
    made = LiveCluster(tmp_path_factory.mktemp("placement"))
    try:
        yield made.up()
    finally:
        made.down()


def list_pods(live, selector):
    return live.request("get", PODS, labelSelector=selector)["items"]


def cordon_all_but(live, nodes):
    def is_tainted(name):
        return "node.kubernetes.io/unschedulable" in str(live.request("get", NODE.path(name))["spec"].get("taints"))

    for name in NODE_ZONES:
        live.request("patch", NODE.path(name), {"spec": {"unschedulable": name not in nodes}})
    live.wait(lambda: all(is_tainted(name) != (name in nodes) for name in NODE_ZONES))


def ask_scheduler(live, cases):
    """Leave one node open at a time. Pinning the pods would change how their spread is counted."""

    def is_decided(pod):
        return node_of(pod) or (explain_unschedulable(pod) and not pod["status"].get("nominatedNodeName"))

    allowed = {name: [] for name in cases}
    for node in NODE_ZONES:
        cordon_all_but(live, [node])
        for name, case in cases.items():
            live.request("post", PODS, make_pod(name, "db", case.spec))
        live.wait(lambda: all(map(is_decided, list_pods(live, "role=db"))))
        for pod in filter(node_of, list_pods(live, "role=db")):
            allowed[labels_of(pod)["case"]].append(node_of(pod))
        for name in cases:
            live.request("delete", f"{PODS}/db-{name}")
        live.wait(lambda: not list_pods(live, "role=db"))
    cordon_all_but(live, NODE_ZONES)
    return allowed


def assert_hamgr_allows(live, cases, allowed):
    """Each resource prefers n1, which many of the templates forbid."""

    def read_allowed():
        banned = {(rule.resource, rule.node) for rule in recorded(live.store.read(STATE)).rules}
        return {name: [node for node in NODE_ZONES if (name, node) not in banned] for name in cases}

    file = yaml.safe_load(CLUSTER)
    for name, case in cases.items():
        template = json.dumps(make_pod(name, "db", case.spec))
        file["resources"].append({"id": name, "agent": "pod", "params": {"template": template}})
        file["constraints"].append({"location": {"resource": name, "node": "n1", "score": 50}})
    live.apply(json.dumps(file))
    try:
        live.wait(lambda: sum(map(is_ready, list_pods(live, "role=db"))) == len(cases))
        places = {labels_of(pod)["case"]: node_of(pod) for pod in list_pods(live, "role=db")}
        assert {name: node for name, node in places.items() if node not in allowed[name]} == {}
        assert {places[name] for name in cases if "n1" in allowed[name]} == {"n1"}
        live.wait(lambda: read_allowed() == allowed)
        single = {name for name in cases if len(allowed[name]) == 1}
        live.wait(lambda: {each.resource for each in live.status().findings if each.code == "no-failover"} == single)
        assert not live.status().failcounts
    finally:
        live.apply()
        live.wait(lambda: not list_pods(live, "role=db"))


def test_templates_get_the_nodes_that_kube_scheduler_allows(live):
    live.request("post", "/apis/scheduling.k8s.io/v1/priorityclasses", {"metadata": {"name": "high"}, "value": 1000})
    capacity = {"example.com/full": "1", "example.com/priority": "1"}
    for node in NODE_ZONES:
        live.request("patch", f"{NODE.path(node)}/status", {"status": {"capacity": capacity}})
        live.wait(lambda: "example.com/full" in live.request("get", NODE.path(node))["status"]["allocatable"])  # noqa: B023
    for name in (name for name, case in CASES.items() if case.neighbor_on):
        live.request("post", PODS, make_neighbor(name))
    live.wait(lambda: all(map(is_ready, list_pods(live, "role=neighbor"))))
    allowed = ask_scheduler(live, CASES)
    assert allowed == {name: case.allowed.split() for name, case in CASES.items()}
    live.request("post", PODS, make_neighbor("priority"))  # it was preempted
    live.wait(lambda: all(map(is_ready, list_pods(live, "role=neighbor"))))
    assert_hamgr_allows(live, CASES, allowed)
    assert not list_pods(live, "case=priority")


def test_tolerations_get_the_nodes_that_kube_scheduler_allows(live):
    cases = {
        "tolerant": Case("n1 n2 n3", {"tolerations": [{"key": "pool", "value": "db"}]}),
        "intolerant": Case("n2 n3", {"tolerations": [{"key": "pool", "value": "web"}]}),
    }
    live.request(
        "patch", NODE.path("n1"), {"spec": {"taints": [{"key": "pool", "value": "db", "effect": "NoSchedule"}]}}
    )
    try:
        allowed = ask_scheduler(live, cases)
        assert allowed == {name: case.allowed.split() for name, case in cases.items()}
        assert_hamgr_allows(live, cases, allowed)
    finally:
        live.request("patch", NODE.path("n1"), {"spec": {"taints": None}})


def test_a_parked_pod_takes_over_while_kube_scheduler_is_down(live):
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "kv-data"}}
    spec = {"containers": [CONTAINER], "volumes": [volume]} | require("podAntiAffinity", "kv", HOST)
    file = yaml.safe_load(CLUSTER)
    file["resources"][0]["members"][1]["params"] = {"template": json.dumps(spec)}
    live.apply(json.dumps(file))
    live.wait(
        lambda: [ADMISSION in annotations_of(pod) for pod in list_pods(live, "hamgr.io/resource=kv")] == [True] * 2
    )
    live.await_whole()
    parked = live.request("get", f"{PODS}/kv-{live.standby()}")
    live.sandbox.control.kill_service("scheduler", stay_down=True)
    with live.writing("parked"):
        live.sandbox.crash(live.host())
        live.wait(lambda: live.identity()[0] == uid_of(parked))
