"""What the doctor says about the platform's own pods, and `protect` about a slow start."""

from types import SimpleNamespace

import pytest

from hamgr.api.incident import text_of
from hamgr.doctor.facts import Survey
from hamgr.doctor.platform import check_platform
from hamgr.doctor.values import _suggest_deployments
from hamgr.protect.workloads.replacement import describe_failover_price

ALLOCATOR, SCHEDULER = "tke-eni-ipamd", "tke-eni-ip-scheduler"
DB = "shop/deployment/db"


def make_pod(deployment, node="n1", **container):
    owner = {"kind": "ReplicaSet", "name": f"{deployment}-abc", "controller": True}
    metadata = {"name": f"{deployment}-1", "namespace": "kube-system", "labels": {"pod-template-hash": "abc"}}
    return {
        "metadata": metadata | {"ownerReferences": [owner]},
        "spec": {"nodeName": node, "containers": [{"name": "main", **container}]},
        "status": {"conditions": [{"type": "Ready", "status": "True"}]},
    }


def check(pods, listed=(), *, has_right=True):
    """The database runs on n1."""
    facts = SimpleNamespace(
        cache=SimpleNamespace(list=lambda *_: pods),
        replaced_deployments=listed,
        survey=Survey(may_replace_attacher=has_right),
        judge=SimpleNamespace(down=()),
        protected=[SimpleNamespace(id=DB, node="n1")],
    )
    return list(check_platform(facts))


def test_an_unlisted_allocator_is_named_with_the_value_but_delays_nothing_outside_the_static_mode():
    (finding,) = check([make_pod(ALLOCATOR), make_pod("metrics-server")])
    assert (finding.code, f"Add {ALLOCATOR} to `replaceDeployments`" in finding.text) == ("platform-pod-unlisted", True)


def test_a_hamgrd_under_systemd_names_its_setting_instead_of_the_charts_value(monkeypatch):
    monkeypatch.setenv("NOTIFY_SOCKET", "/run/systemd/notify")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    (finding,) = check([make_pod(ALLOCATOR)])
    assert "`replace-deployments` in hamgrd.yaml" in finding.text
    assert "Helm" not in finding.text


@pytest.mark.parametrize(("nodes", "delayed"), [(["n1"], [DB]), (["n2"], []), (["n1", "n2"], [])])
def test_in_the_static_mode_a_single_allocator_on_the_databases_node_delays_its_failover(nodes, delayed):
    found = check([make_pod(SCHEDULER, "n2"), *(make_pod(ALLOCATOR, node) for node in nodes)])
    assert [each.resource for each in found if each.code == "platform-pod-dies-with-node"] == delayed


@pytest.mark.parametrize("has_right", [True, False])
def test_a_listed_deployment_is_reported_only_without_the_right_to_delete_its_pod(has_right):
    assert bool(check([make_pod(ALLOCATOR)], [ALLOCATOR], has_right=has_right)) is not has_right


def test_the_suggested_value_keeps_the_users_own_entries_and_is_left_out_if_empty():
    def suggest(pods, listed):
        kube = SimpleNamespace(list=lambda _path: SimpleNamespace(items=pods))
        return [each.value for each in _suggest_deployments(kube, listed)]

    assert suggest([make_pod(ALLOCATOR), make_pod("coredns")], ["own"]) == [["own", ALLOCATOR]]
    assert suggest([make_pod("coredns")], []) == []


@pytest.mark.parametrize(
    ("container", "is_asked"),
    [
        ({"image": "registry.k8s.io/autoscaling/cluster-autoscaler:v1.30.7"}, True),
        ({"image": "own/ca", "command": ["./cluster-autoscaler", "--status-taint=other"]}, True),
        ({"image": "own/ca", "command": ["./cluster-autoscaler", "--status-taint=hamgr.io/fenced"]}, False),
        ({"image": "a/cluster-autoscaler", "args": ["--status-taint", "hamgr.io/fenced"]}, False),
        ({"image": "registry.k8s.io/cpa/cluster-proportional-autoscaler:v1.8.9"}, False),
    ],
)
def test_an_autoscaler_is_asked_for_the_option_that_it_lacks(container, is_asked):
    texts = [each.text for each in check([make_pod("autoscaler", **container)])]
    assert ["`--status-taint=hamgr.io/fenced`" in text for text in texts] == [True] * is_asked


@pytest.mark.parametrize(("ready_after_s", "is_told"), [(20, False), (45, True), (86400, False)])
def test_protect_names_the_wait_if_the_last_start_took_more_than_twenty_seconds(ready_after_s, is_told):
    ready = {"type": "ContainersReady", "status": "True", "lastTransitionTime": text_of(1000 + ready_after_s)}
    running = {"name": "main", "state": {"running": {"startedAt": text_of(1000)}}}
    pod = make_pod("web") | {"status": {"conditions": [ready], "containerStatuses": [running]}}
    text = describe_failover_price("shop/deployment/web", [pod])
    assert (f"took {ready_after_s} s" in text and "`fencing.wait`" in text, bool(text)) == (is_told, is_told)


def test_the_last_start_includes_the_init_containers_which_a_replacement_runs_again():
    migration = {"name": "migrate", "state": {"terminated": {"startedAt": text_of(960), "finishedAt": text_of(1000)}}}
    running = {"name": "main", "state": {"running": {"startedAt": text_of(1000)}}}
    ready = {"type": "ContainersReady", "status": "True", "lastTransitionTime": text_of(1005)}
    status = {"conditions": [ready], "initContainerStatuses": [migration], "containerStatuses": [running]}
    assert "took 45 s" in describe_failover_price("shop/deployment/web", [make_pod("web") | {"status": status}])
