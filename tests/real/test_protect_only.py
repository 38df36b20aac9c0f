"""The chart's value protectOnly, as the README installs it: what still works, and what hamgrd is refused.

The tests share one cluster, and the last one gives hamgrd its full rights.
"""

import json
import re
import time

import pytest
import yaml
from fixtures.protected_cluster import KeyValueClients, ProtectedCluster
from fixtures.real_cluster import SYSTEM
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.plain_workloads import KV_SERVER, make_deployment
from hamgr_sandbox.real.tools import CHECKOUT

from hamgr.fencing.fencer.observe import OWN_TAINT
from hamgr.kube.images import LABEL_PULLS_FOR, Pull, puller
from hamgr.kube.objects import VOLUME_ATTACHMENT, name_of, uid_of
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]

AS_HAMGRD = ("--as=system:serviceaccount:hamgr-system:hamgrd", "--as-group=kubectl")
SERVER = KV_SERVER | {
    "image": "hamgr/kvapp:1",
    "envFrom": [{"secretRef": {"name": "password"}}],
    "securityContext": {"capabilities": {"add": ["CHOWN"]}},
}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    made = ProtectedCluster(tmp_path_factory.mktemp("protect-only") / "sandbox", "light", nodes=2)
    with made.installed("--set=protectOnly=true,admissionPolicies=false"):
        # `kubectl patch` reads a subresource first, which hamgrd does not.
        made.kubectl("create", "clusterrole", "status", "--verb=get", "--resource=nodes/status")
        made.kubectl("create", "clusterrolebinding", "status", "--clusterrole=status", "--group=kubectl")
        made.kubectl("create", "secret", "generic", "password")
        made.apply(make_deployment("shop", SERVER))
        made.find_user("data-shop")
        made.await_hamgr()
        made.run_plugin("protect", "deployment/shop", "--yes")
        made.await_whole(1)
        yield made


def find_refusal(cluster, *arguments, stdin=""):
    """Return why the API server refuses hamgrd this request; empty if it does not."""
    try:
        cluster.kubectl(*AS_HAMGRD, *arguments, stdin=stdin)
    except SandboxError as error:
        return str(error)
    return ""


def count_policy_refusals(cluster):
    pattern = r'^apiserver_validating_admission_policy_check_total\{.*"deny".*"hamgrd-protect-only.* (\d+)$'
    return sum(map(int, re.findall(pattern, cluster.kubectl("get", "--raw=/metrics"), re.MULTILINE)))


def await_verdict(cluster, verdict):
    cluster.until(lambda: f"Can fail over: {verdict}" in cluster.run_plugin("why", "deployment/shop", check=False))


def test_a_crash_and_a_drill_lose_no_write_and_the_image_is_pulled_in_advance(cluster):
    await_verdict(cluster, "yes")
    clients, node = KeyValueClients(cluster, ["shop"]), node_of(cluster.find_user("data-shop"))
    with clients.writing("crash-"):
        cluster.sandbox.crash(node)
    pulled = f"--field-selector=reason=Pulled,involvedObject.name={name_of(cluster.find_user('data-shop'))}"
    assert "already present" in cluster.kubectl("get", "events", pulled)
    cluster.sandbox.start(node)
    cluster.await_whole(1)
    with clients.writing("drill-"):
        cluster.run_plugin("drill", "pod", "deployment/shop", "--yes")
    cluster.await_whole(1)
    assert count_policy_refusals(cluster) == 0
    assert "forbidden" not in cluster.kubectl("logs", SYSTEM, "-lapp.kubernetes.io/component=hamgrd", "--tail=-1")


def test_a_replacement_that_cannot_start_is_reported_and_a_pause_keeps_the_old_pod(cluster):
    pod = cluster.find_user("data-shop")
    cluster.kubectl("delete", "secret", "password")
    cluster.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
    await_verdict(cluster, "no (unstartable)")
    report = cluster.run_plugin("doctor", check=False)
    with KeyValueClients(cluster, ["shop"]).writing("pause-"):
        cluster.sandbox.freeze(node_of(pod))
        time.sleep(10)
        cluster.sandbox.thaw(node_of(pod))
        cluster.await_hamgr()
    cluster.kubectl("create", "secret", "generic", "password")
    cluster.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce-")
    assert "Secret default/password" in report
    assert "violates PodSecurity" in report
    await_verdict(cluster, "yes")
    assert uid_of(cluster.find_user("data-shop")) == uid_of(pod)


@pytest.mark.parametrize(
    "right",
    [
        "create services",
        "patch services",
        "patch endpointslices",
        "create pods --subresource=binding",
        "patch deployments --subresource=scale",
        "patch persistentvolumeclaims",
        "list secrets",
    ],
)
def test_hamgrd_lacks_the_rights_for_resources(cluster, right):
    assert cluster.kubectl("auth", "can-i", *right.split()).strip() == "yes"
    assert find_refusal(cluster, "auth", "can-i", "delete", "pods") == ""
    assert find_refusal(cluster, "auth", "can-i", *right.split())


@pytest.mark.parametrize(
    ("part", "change", "reason"),
    [
        ("metadata", {"name": "other"}, "only pods that pull an image"),
        ("metadata", {"labels": {LABEL_PULLS_FOR: "sandbox", "app": "shop"}}, "a Service could select"),
        ("spec", {"automountServiceAccountToken": True}, "no volume, token or Secret"),
        ("spec", {"volumes": [{"name": "a", "persistentVolumeClaim": {"claimName": "a"}}]}, "no volume"),
        ("spec", {"hostPID": True}, "no access to the host"),
        ("spec", {"initContainers": [{"name": "a", "image": "pause"}]}, "one container"),
        ("container", {"command": ["sleep", "1"]}, "runs `true`"),
        ("container", {"envFrom": SERVER["envFrom"]}, "no volume, token or Secret"),
        ("container", {"securityContext": SERVER["securityContext"]}, "no privileges"),
    ],
)
def test_hamgrd_may_create_no_pod_that_does_more_than_pull(cluster, part, change, reason):
    pod = puller(Pull("absent", "default", SERVER["image"]), cluster.find_user("data-shop"), "sandbox")
    (pod["spec"]["containers"][0] if part == "container" else pod[part]).update(change)
    assert reason in find_refusal(cluster, "create", "--validate=false", "--filename=-", stdin=json.dumps(pod))


def send_patch(cluster, target, patch):
    names = {
        "pod": ["pod", name_of(cluster.find_user("data-shop"))],
        "attachment": ["volumeattachment", name_of(cluster.request("get", VOLUME_ATTACHMENT.collection())["items"][0])],
        "node": ["node", "n1"],
        "status": ["node", "n1", "--subresource=status"],
    }
    return find_refusal(cluster, "patch", *names[target], "--dry-run=server", f"--patch={json.dumps(patch)}")


@pytest.mark.parametrize(
    ("target", "patch"),
    [
        *((each, {"metadata": {"annotations": {"hamgr.io/leader": "7"}}}) for each in ("pod", "node", "attachment")),
        ("node", {"spec": {"taints": [OWN_TAINT, {"key": "hamgr.io/any", "effect": "PreferNoSchedule"}]}}),
        ("status", {"status": {"volumesInUse": ["a"], "volumesAttached": None}}),
    ],
)
def test_hamgrd_may_send_the_patches_of_a_fence(cluster, target, patch):
    assert send_patch(cluster, target, patch) == ""


@pytest.mark.parametrize(
    ("target", "patch", "reason"),
    [
        ("pod", {"spec": {"containers": [{"name": "main", "image": "pause"}]}}, "nothing in a spec"),
        ("pod", {"metadata": {"labels": {"app": None}}}, "no labels"),
        ("pod", {"metadata": {"annotations": {"a": "b"}}}, "only annotations that begin"),
        ("attachment", {"metadata": {"finalizers": ["example.com/a"]}}, "finalizers"),
        ("node", {"metadata": {"annotations": None}}, "only annotations that begin"),
        ("node", {"spec": {"unschedulable": True}}, "nothing in a spec"),
        ("node", {"spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}}, "only its own taints"),
        ("node", {"spec": {"taints": [{"key": "hamgr.io/fenced", "effect": "NoExecute"}]}}, "NoExecute"),
        ("status", {"metadata": {"labels": {"a": "b"}}}, "no labels"),
        ("status", {"status": {"capacity": {"pods": "1"}}}, "only volumesInUse"),
    ],
)
def test_hamgrd_may_send_no_other_patch(cluster, target, patch, reason):
    before = count_policy_refusals(cluster)
    refusal = send_patch(cluster, target, patch)
    assert re.search(f"denied request: with protectOnly.*{reason}", refusal), refusal
    assert count_policy_refusals(cluster) > before


def test_hamgrd_may_taint_a_node_with_other_taints_but_not_remove_those(cluster):
    cluster.create("Node", "dead", {})
    try:
        cluster.kubectl("taint", "node", "dead", "example.com/gone:NoExecute")

        def send(edit):
            return find_refusal(cluster, "patch", "node", "dead", "--type=json", f"--patch={json.dumps([edit])}")

        assert send({"op": "add", "path": "/spec/taints/-", "value": OWN_TAINT}) == ""
        assert "only its own taints" in send({"op": "remove", "path": "/spec/taints"})
    finally:
        cluster.kubectl("delete", "node", "dead")


@pytest.mark.parametrize(("name", "own", "expected"), [("inherits", [], "new"), ("names", [{"name": "old"}], "old")])
def test_a_pull_uses_the_pull_secrets_that_a_replacement_would_get(cluster, name, own, expected):
    def set_account_secret(secret):
        account = {"metadata": {"name": name}, "imagePullSecrets": [{"name": secret}]}
        cluster.apply([{"apiVersion": "v1", "kind": "ServiceAccount", **account}])

    def find_pull():
        pulls.extend(pod for pod in cluster.pods(LABEL_PULLS_FOR) if pod["spec"]["serviceAccountName"] == name)
        return pulls

    pulls, objects = [], make_deployment(name, KV_SERVER | {"image": f"hamgr/kvapp:{name}"})
    objects[-1]["spec"]["template"]["spec"] |= {"serviceAccountName": name, "imagePullSecrets": own}
    set_account_secret("old")
    cluster.apply(objects)
    assert cluster.find_user(f"data-{name}")["spec"]["imagePullSecrets"] == [{"name": "old"}]
    set_account_secret("new")
    cluster.kubectl("label", "deployment", name, "hamgr.io/protect=true")
    cluster.until(find_pull)
    cluster.kubectl("delete", "deployment", name)
    assert pulls[0]["spec"]["imagePullSecrets"] == [{"name": expected}]


def test_adopt_and_replicate_stop_nothing_and_print_the_upgrade_that_they_need(cluster, tmp_path):
    mariadb = {
        "image": "mariadb:1",
        "env": [{"name": "MARIADB_ROOT_PASSWORD", "value": "change-me"}],
        "volumeMounts": [{"name": "data", "mountPath": "/var/lib/mysql"}],
        "readinessProbe": {"tcpSocket": {"port": 3306}, "periodSeconds": 1},
    }
    claim, _, deployment = make_deployment("db", mariadb)
    cluster.apply([claim, deployment])
    pod = uid_of(cluster.find_user("data-db"))
    for command in (["replicate", "--same-zone", "--anyway"], ["adopt"]):
        with pytest.raises(SandboxError, match=r"Set\s`protectOnly:\sfalse`\sin\syour\svalues\sfile"):
            cluster.run_plugin(*command, "deployment/db", "--yes")
    assert uid_of(cluster.find_user("data-db")) == pod
    assert "hamgr.io/" not in cluster.kubectl("get", "deployment/db", "--output=json")

    values = tmp_path / "values.yaml"
    installed = yaml.safe_load(cluster.helm("get", "values", SYSTEM, "hamgr", "--output=yaml"))  # the upgrade step
    values.write_text(yaml.safe_dump(installed | {"protectOnly": False}))
    upgrade = "upgrade", "--install", SYSTEM, "hamgr", str(CHECKOUT / "config/chart"), f"--values={values}"
    cluster.helm(*upgrade)
    cluster.until(lambda: not send_patch(cluster, "pod", {"metadata": {"labels": {"a": "b"}}}))
    assert "serves on" in cluster.run_plugin("adopt", "deployment/db", "--yes")
    with pytest.raises(SandboxError, match="with protectOnly it could not start it again"):
        cluster.helm(*upgrade, "--set=protectOnly=true")
