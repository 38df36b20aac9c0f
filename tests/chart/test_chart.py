"""The Helm chart: by Helm's own engine, Kubernetes' own schemas, a real etcd and hamgrd's reader of settings."""

import base64
import functools
import json
import re
import socket
import ssl
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yaml
from fixtures.ports import free_port
from fixtures.waiting import wait_until

from hamgr.cli.relay import _connect
from hamgr.daemon.settings import load_settings
from hamgr.kube.affinity import matches_selector, why_not_for_pod
from hamgr.store.config import StoreConfig
from hamgr.store.errors import StoreError
from hamgr.store.etcd_store import EtcdStore

helm = pytest.importorskip("helm_python", reason="Helm's engine comes as a library for x86-64 alone")
kubernetes_validate = pytest.importorskip("kubernetes_validate")

ROOT = Path(__file__).parents[2]
CONFIG = ROOT / "config"
OWN_ETCD = {"etcd": {"members": 0, "endpoints": ["https://etcd-1.example.com:2379"], "secret": "etcd-client"}}
THREE = {"etcd": {"image": "example/etcd:v3.6.5"}}
MONITORED = {"monitoring": {"enabled": True, "dashboard": True, "labels": {"release": "prometheus"}}}
WHOLE = {**THREE, **MONITORED, "namespaces": ["shop", "books"], "admissionPolicies": True, "snapshots": True}
WHOLE |= {"replaceAttacher": True, "resetConnections": True, "image": {"architectures": ["amd64"]}}
PROTECT_ONLY = {"profile": "light", "protectOnly": True}
OPERATORS = "monitoring.coreos.com/v1"  # the Prometheus operator's, of which Kubernetes has no schemas


def rendered(values, namespace="hamgr-system"):
    """The manifests as they would be applied, and the notes."""
    files = helm.Chart.load(CONFIG / "chart").render(values, name="hamgr", namespace=namespace)
    notes = "".join(text for name, text in files.items() if name.endswith("NOTES.txt"))
    texts = [text for name, text in files.items() if not name.endswith("NOTES.txt")]
    return [document for text in texts for document in yaml.safe_load_all(text) if document], notes


def one(objects, kind, name):
    (found,) = [each for each in objects if each["kind"] == kind and each["metadata"]["name"] == name]
    return found


@pytest.mark.parametrize("values", [THREE, OWN_ETCD, WHOLE, {"profile": "light"}, PROTECT_ONLY])
def test_helm_and_kubernetes_accept_it(values):
    report = helm.lint(CONFIG / "chart", values, strict=True)
    assert [message for message in report["messages"] if message["severity"] > 1] == []
    for version in ("1.30", "1.33"):
        for each in rendered(values)[0]:
            if each["apiVersion"] != OPERATORS:
                kubernetes_validate.validate(each, version, strict=True)


@pytest.mark.parametrize(("profile", "kind"), [("etcd", "DaemonSet"), ("light", "Deployment")])
@pytest.mark.parametrize(
    ("value", "annotation"),
    [
        (None, ""),
        ("secret/keys", ""),
        ("arn:aws:iam::123456789012:role/hamgr", "eks.amazonaws.com/role-arn"),
        ("qcs::cam::uin/100:roleName/hamgr", "tke.cloud.tencent.com/role-arn"),
    ],
)
def test_power_fence_annotates_the_account_or_mounts_the_secret(profile, kind, value, annotation, tmp_path):
    objects, notes = rendered({"profile": profile, "powerFence": value})
    (tmp_path / "hamgrd.yaml").write_text(one(objects, "ConfigMap", "hamgr")["data"]["hamgrd.yaml"])
    section = load_settings(tmp_path / "hamgrd.yaml").power_fence
    assert section.enabled == ("erase local disks" in notes) == bool(value)
    annotations = one(objects, "ServiceAccount", "hamgrd")["metadata"].get("annotations", {})
    assert annotations[annotation] == value if annotation else not annotations
    assert "annotations" not in one(objects, "ServiceAccount", "hamgrd-disk-usage")["metadata"]
    pod = one(objects, kind, "hamgr")["spec"]["template"]["spec"]
    secrets = {each["name"]: each["secret"]["secretName"] for each in pod["volumes"] if "secret" in each}
    mounts = {each["mountPath"]: secrets.get(each["name"]) for each in pod["containers"][0]["volumeMounts"]}
    assert mounts.get(section.params.get("credentials_path")) == ("keys" if value == "secret/keys" else None)


@pytest.mark.parametrize("profile", ["etcd", "light"])
@pytest.mark.parametrize(("section", "name"), [("power-fence", "secret_key"), ("power_fence", "SecretId")])
def test_keys_among_the_settings_reach_hamgrd_through_a_secret_alone(profile, section, name, tmp_path):
    params = {"access_key": "AKID-1", name: "s3cret", "region": "eu-west-1"}
    objects, notes = rendered({"profile": profile, "settings": {section: {"enabled": True, "params": params}}})
    assert [word for word in ("AKID-1", "s3cret") if word in f"{objects}{notes}"] == []
    assert "eu-west-1" in one(objects, "ConfigMap", "hamgr")["data"]["hamgrd.yaml"]
    pod = one(objects, "Deployment" if profile == "light" else "DaemonSet", "hamgr")["spec"]["template"]["spec"]
    secret = one(objects, "Secret", pod["volumes"][0]["projected"]["sources"][0]["secret"]["name"])
    (tmp_path / "hamgrd.yaml").write_bytes(base64.b64decode(secret["data"]["hamgrd.yaml"]))
    assert load_settings(tmp_path / "hamgrd.yaml").power_fence.params == params


def test_the_chart_has_no_symbolic_link_for_helm_to_warn_about():
    assert [path for path in (CONFIG / "chart").rglob("*") if path.is_symlink()] == []


@pytest.mark.parametrize(
    ("values", "remedy"),
    [
        ({"powerFence": True}, "powerFence must be secret/NAME"),
        ({"settings": {"power-fence": {"params": "key"}}}, "params must be a mapping"),
        ({"profile": "lite"}, "choose etcd or light"),
        ({"profile": "light", "replicas": 11}, "replicas must be between 2 and 10"),
        ({"profile": "light", "settings": {"self-fencing": "kill"}}, "need etcd and the host"),
        ({"protectOnly": "false"}, "protectOnly must be true or false"),
        (PROTECT_ONLY | {"snapshots": True}, "set snapshots=false or protectOnly=false"),
        ({"etcd": {"image": ""}}, "name etcd's image"),
        ({"etcd": {"replaceAfter": "soon"}}, "etcd.replaceAfter is not a duration"),
        ({"etcd": {"members": 0}}, "name the members of your own etcd in etcd.endpoints"),
    ],
)
def test_what_is_missing_is_named(values, remedy):
    with pytest.raises(helm.HelmError, match=remedy):
        rendered(values)


@pytest.mark.parametrize("values", [THREE, {**OWN_ETCD, "settings": {"times": {"member-ttl": "7s"}}}])
def test_hamgrd_accepts_its_settings(values, tmp_path, monkeypatch):
    monkeypatch.setenv("HAMGR_NODE", "n7")
    text = one(rendered(values)[0], "ConfigMap", "hamgr")["data"]["hamgrd.yaml"]
    (tmp_path / "hamgrd.yaml").write_text(text)
    settings = load_settings(tmp_path / "hamgrd.yaml")
    assert (settings.cluster, settings.node) == ("main", "n7")
    assert all(endpoint.startswith("https://") for endpoint in settings.etcd.endpoints)
    if "settings" in values:
        assert settings.times.member_ttl == "7s"


def test_more_settings_of_a_section_join_those_of_the_chart(tmp_path):
    more = {"etcd": {"request-timeout": "5s"}, "metrics": {"listen": "127.0.0.1:9433"}}
    text = one(rendered({**OWN_ETCD, "cluster": "1", "settings": more})[0], "ConfigMap", "hamgr")["data"]["hamgrd.yaml"]
    (tmp_path / "hamgrd.yaml").write_text(text)
    settings = load_settings(tmp_path / "hamgrd.yaml")
    assert (settings.cluster, list(settings.etcd.endpoints)) == ("1", OWN_ETCD["etcd"]["endpoints"])
    assert (settings.etcd.request_timeout, settings.metrics.listen) == ("5s", "127.0.0.1:9433")


def test_members_of_etcd_find_each_other_by_the_names_that_their_certificate_has():
    objects, _ = rendered(THREE)
    settings = yaml.safe_load(one(objects, "ConfigMap", "hamgr")["data"]["hamgrd.yaml"])
    hosts = [f"hamgr-etcd-{member}.hamgr-etcd.hamgr-system.svc" for member in range(3)]
    assert settings["etcd"]["endpoints"] == [f"https://{host}:2379" for host in hosts]
    command = one(objects, "StatefulSet", "hamgr-etcd")["spec"]["template"]["spec"]["containers"][0]["command"]
    (members,) = [part.partition("=")[2] for part in command if part.startswith("--initial-cluster=")]
    assert members == ",".join(f"hamgr-etcd-{n}=https://{host}:2380" for n, host in enumerate(hosts))
    certificate = base64.b64decode(one(objects, "Secret", "hamgr-etcd")["data"]["tls.crt"])
    asked = ["openssl", "x509", "-noout", "-ext", "subjectAltName"]
    told = subprocess.run(asked, input=certificate, check=True, capture_output=True).stdout.decode()
    assert all(f"DNS:{host}" in told for host in hosts), "a wildcard says nothing in a cluster with a domain of its own"


def test_each_namespace_gets_the_rights_of_the_manifest_for_systemd():
    objects, _ = rendered(WHOLE)
    roles = [each for each in objects if (each["kind"], each["metadata"]["name"]) == ("Role", "hamgrd")]
    rights = {each["metadata"]["namespace"]: each["rules"] for each in roles}
    (own,) = [
        each["rules"]
        for each in yaml.safe_load_all((CONFIG / "rbac.yaml").read_text())
        if each["kind"] == "Role" and each["metadata"]["namespace"] == "default"
    ]
    assert rights["shop"] == rights["books"] == own
    assert "default" not in rights
    policy = one(objects, "ValidatingAdmissionPolicy", "hamgrd-pods")
    assert policy["spec"]["validations"][0]["expression"] == "request.namespace in ['shop', 'books']"


@pytest.mark.parametrize(("reads", "more"), [(True, {"secrets"}), (None, {"secrets"}), (False, set())])
def test_protect_only_replaces_the_role_of_each_namespace_and_confines_the_releases_account(reads, more):
    objects, _ = rendered(PROTECT_ONLY | {"namespaces": ["shop", "ha"], "readSecrets": reads}, "ha")
    for namespace, name in (("shop", "hamgrd"), ("ha", "hamgrd-resources")):
        there = [each for each in objects if each["metadata"].get("namespace") == namespace]
        role = one(there, "Role", one(there, "RoleBinding", name)["roleRef"]["name"])
        granted = {resource for rule in role["rules"] for resource in rule["resources"]}
        assert granted == {"pods", "events", "networkpolicies", "configmaps", "cronjobs", "jobs", *more}
    for name in ("pods", "patches", "snapshots"):
        policy = one(objects, "ValidatingAdmissionPolicy", f"hamgrd-protect-only-{name}")
        assert "'system:serviceaccount:ha:hamgrd'" in policy["spec"]["matchConditions"][0]["expression"]


def test_the_doctors_values_still_install_once_protect_only_is_switched_off():
    objects, notes = rendered({"profile": "light", "protectOnly": False, "readSecrets": False})
    assert objects == rendered({"profile": "light"})[0]
    assert "WARNING: the value readSecrets is ignored without protectOnly" in notes


def test_an_install_from_before_protect_only_keeps_its_rights():
    older = {"protectOnly": None, "readSecrets": None, "networkPolicy": {"metricsFrom": None}}
    objects, _ = rendered({"profile": "light"} | older)
    assert "pods/binding" in str(objects)
    assert "hamgrd-protect-only" not in str(objects)


@pytest.mark.parametrize(
    ("values", "scrapers"),
    [
        ({"profile": "light"}, [{}]),
        (PROTECT_ONLY, []),
        (PROTECT_ONLY | MONITORED, [{}]),
        (PROTECT_ONLY | {"networkPolicy": {"metricsFrom": [{"podSelector": {}}]}}, [{"from": [{"podSelector": {}}]}]),
    ],
)
def test_the_light_profile_admits_only_other_hamgrd_pods_and_scrapes(values, scrapers):
    objects, _ = rendered(values)
    daemons = one(objects, "Deployment", "hamgr")["spec"]["selector"]
    ingress = [{"from": [{"podSelector": daemons}]}, *({"ports": [{"port": 9433}]} | each for each in scrapers)]
    policy = one(objects, "NetworkPolicy", "hamgr")["spec"]
    assert policy == {"podSelector": daemons, "policyTypes": ["Ingress"], "ingress": ingress}


@pytest.mark.parametrize(("values", "count"), [({}, 8), ({"guardSets": None}, 8), ({"guardSets": False}, 0)])
def test_sets_are_guarded_by_default_with_policies_that_outlive_an_uninstall(values, count):
    found = [each["metadata"] for each in rendered(THREE | values)[0] if "hamgr-sets-" in each["metadata"]["name"]]
    assert [each["annotations"]["helm.sh/resource-policy"] for each in found] == ["keep"] * count


@pytest.mark.parametrize(
    ("values", "count"), [(THREE, 2), (PROTECT_ONLY, 2), ({"guardRollouts": None}, 2), ({"guardRollouts": False}, 0)]
)
def test_rollouts_are_guarded_by_default_with_a_policy_that_goes_with_an_uninstall(values, count):
    found = [each["metadata"] for each in rendered(values)[0] if each["metadata"]["name"] == "hamgr-rollouts"]
    assert [each.get("annotations") for each in found] == [None] * count


@pytest.mark.parametrize(("values", "namespaces"), [(THREE, []), (WHOLE, ["books", "books", "shop", "shop"])])
def test_the_rights_for_snapshots_are_given_only_where_they_are_wanted(values, namespaces):
    found = [each["metadata"] for each in rendered(values)[0] if each["metadata"]["name"] == "hamgrd-snapshots"]
    assert sorted(each["namespace"] for each in found) == namespaces


@pytest.mark.parametrize(
    ("values", "places"),
    [
        (PROTECT_ONLY, set()),
        (PROTECT_ONLY | {"scheduleSnapshots": True, "namespaces": ["shop"]}, {"shop"}),
        (
            PROTECT_ONLY | {"scheduleSnapshots": True, "namespaces": ["shop"], "protectAllNamespaces": True},
            {"shop", ""},
        ),
    ],
)
def test_a_schedule_may_delete_snapshots_only_where_workloads_are_protected(values, places):
    roles = [each for each in rendered(values)[0] if each["kind"].endswith("Role")]
    rules = [(role["metadata"].get("namespace", ""), rule) for role in roles for rule in role["rules"]]
    of_snapshots = [(place, rule) for place, rule in rules if "volumesnapshots" in rule.get("resources", ())]
    assert {place for place, rule in of_snapshots if "delete" in rule["verbs"]} == places


def test_hamgrd_sees_its_node_and_may_do_nothing_else():
    spec = one(rendered(THREE)[0], "DaemonSet", "hamgr")["spec"]["template"]["spec"]
    (container,) = spec["containers"]
    assert spec["hostPID"]  # else it could not see what is left of a pod
    assert {
        "name": "kubelet",
        "mountPath": "/var/lib/kubelet",
        "readOnly": True,
        "mountPropagation": "HostToContainer",
    } in (container["volumeMounts"])
    assert spec["securityContext"]["runAsNonRoot"]
    assert container["securityContext"]["capabilities"] == {"drop": ["ALL"]}
    assert not container["securityContext"].get("privileged")


def test_hamgrd_may_enter_the_kubelets_directories_only_on_request():
    """They are root's, with mode 0750."""

    def groups(values):
        spec = one(rendered(values)[0], "DaemonSet", "hamgr")["spec"]["template"]["spec"]
        return spec["securityContext"].get("supplementalGroups")

    assert groups(THREE | {"lookAtDisks": True}) == [0]
    assert groups(THREE) is groups(THREE | {"lookAtDisks": False}) is groups(THREE | {"lookAtDisks": None}) is None


def test_the_boot_id_that_hamgrd_is_told_to_read_is_its_nodes():
    objects, _ = rendered({**THREE, "nodeBootId": True})
    named = yaml.safe_load(one(objects, "ConfigMap", "hamgr")["data"]["hamgrd.yaml"])["boot-id-file"]
    spec = one(objects, "DaemonSet", "hamgr")["spec"]["template"]["spec"]
    (name,) = [mount["name"] for mount in spec["containers"][0]["volumeMounts"] if mount["mountPath"] == named]
    (volume,) = [volume for volume in spec["volumes"] if volume["name"] == name]
    assert volume["hostPath"]["path"] == "/proc/sys/kernel/random/boot_id"


def test_no_pod_of_the_chart_preempts_a_workload_by_default():
    objects, _ = rendered(WHOLE)
    for each in (each for each in objects if each["kind"] in ("DaemonSet", "Deployment", "StatefulSet")):
        priority = one(objects, "PriorityClass", each["spec"]["template"]["spec"]["priorityClassName"])
        assert priority["preemptionPolicy"] == "Never"


def test_the_namespace_has_a_quota_for_the_priority_of_its_pods():
    """GKE creates no pod of a critical priority without one."""
    objects, _ = rendered(
        {"priorityClassName": "system-node-critical", "etcd": {"priorityClassName": "system-cluster-critical"}}
    )
    (scope,) = one(objects, "ResourceQuota", "hamgr")["spec"]["scopeSelector"]["matchExpressions"]
    templates = [each["spec"]["template"]["spec"] for each in objects if each["kind"] in ("DaemonSet", "StatefulSet")]
    assert {template["priorityClassName"] for template in templates} == set(scope["values"])


def test_monitoring_is_off_unless_wanted_and_selects_what_serves_metrics():
    assert not [each for each in rendered(THREE)[0] if each["apiVersion"] == OPERATORS or "dashboard" in str(each)]
    objects, _ = rendered(WHOLE)
    rule = one(objects, "PrometheusRule", "hamgr")
    assert rule["spec"] == yaml.safe_load((CONFIG / "prometheus-rules.yaml").read_text())
    assert rule["metadata"]["labels"]["release"] == "prometheus"
    dashboard = one(objects, "ConfigMap", "hamgr-dashboard")
    assert json.loads(dashboard["data"]["hamgr.json"])["uid"] == "hamgr"
    for name, kind, of in (("hamgr", "DaemonSet", "hamgr"), ("hamgr-etcd", "StatefulSet", "hamgr-etcd")):
        spec = one(objects, "PodMonitor", name)["spec"]
        template = one(objects, kind, of)["spec"]["template"]
        assert template["metadata"]["labels"].items() >= spec["selector"]["matchLabels"].items()
        ports = {port["name"] for container in template["spec"]["containers"] for port in container["ports"]}
        assert {endpoint["port"] for endpoint in spec["podMetricsEndpoints"]} <= ports


def test_the_manifests_without_helm_are_the_charts():
    result = subprocess.run([sys.executable, ROOT / "tools" / "manifests.py", "--check"], check=False)
    assert result.returncode == 0, "make manifests"


def test_kustomize_makes_valid_objects_of_them(tmp_path):
    built = subprocess.run(["kubectl", "kustomize", CONFIG / "kubernetes"], check=True, capture_output=True, text=True)
    objects = list(yaml.safe_load_all(built.stdout))
    for each in objects:
        kubernetes_validate.validate(each, "1.33", strict=True)
    assert one(objects, "Namespace", "hamgr-system")["metadata"]["labels"]
    (tmp_path / "hamgrd.yaml").write_text(one(objects, "ConfigMap", "hamgr")["data"]["hamgrd.yaml"])
    assert load_settings(tmp_path / "hamgrd.yaml").cluster == "main"


@pytest.mark.etcd
def test_hamgrd_reaches_etcd_with_the_charts_certificates_and_nobody_without(tmp_path):
    objects, _ = rendered({"etcd": {"image": "example/etcd:v3.6.5", "members": 1}})
    for name, data in one(objects, "Secret", "hamgr-etcd")["data"].items():
        (tmp_path / name).write_bytes(base64.b64decode(data))
        (tmp_path / name).chmod(0o600)
    (container,) = one(objects, "StatefulSet", "hamgr-etcd")["spec"]["template"]["spec"]["containers"]
    ports = {port: str(free_port()) for port in ("2379", "2380", "2381")}
    here = {
        "$(POD).hamgr-etcd.hamgr-system.svc": "localhost",
        "hamgr-etcd-0.hamgr-etcd.hamgr-system.svc": "localhost",
        "$(POD)": "hamgr-etcd-0",
        "0.0.0.0": "127.0.0.1",
        "/etc/etcd": str(tmp_path),
        "/var/lib/etcd": str(tmp_path),
        **{f":{port}": f":{free}" for port, free in ports.items()},
    }
    command = [
        functools.reduce(lambda text, old: text.replace(old, here[old]), here, part) for part in container["command"]
    ]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as etcd:
        try:
            endpoint = f"https://localhost:{ports['2379']}"
            config = StoreConfig((endpoint,), "main", *(tmp_path / name for name in ("ca.crt", "tls.crt", "tls.key")))
            store = EtcdStore(config)
            wait_until(lambda: answers(store))
            store.close()
            stranger = EtcdStore(StoreConfig((endpoint,), "main", ca=tmp_path / "ca.crt"))
            with pytest.raises(StoreError):
                stranger.check()
            stranger.close()
        finally:
            etcd.terminate()


def answers(store):
    try:
        store.check()
    except StoreError:
        return False
    return True


def test_the_relay_accepts_etcds_certificate(tmp_path):
    chart = helm.Chart.load(CONFIG / "chart")
    text = chart.render(THREE, name="hamgr", namespace="hamgr-system")["hamgr/templates/etcd.yaml"]
    for name, data in next(yaml.safe_load_all(text))["data"].items():
        (tmp_path / name).write_bytes(base64.b64decode(data))
    files = {"ca": tmp_path / "ca.crt", "cert": tmp_path / "tls.crt", "key": tmp_path / "tls.key"}
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files["cert"], files["key"])
    listener = socket.create_server(("127.0.0.1", 0))
    listener.settimeout(30)

    with context.wrap_socket(listener, server_side=True) as server, ThreadPoolExecutor(1) as pool:
        accepted = pool.submit(server.accept)
        config = StoreConfig((f"https://127.0.0.1:{server.getsockname()[1]}",), "main", **files)
        with _connect(config) as client, accepted.result()[0]:
            assert client.getpeercert()


@pytest.mark.parametrize("namespace", ["default", "shop"])
def test_hamgr_may_share_a_namespace_with_its_databases(namespace):
    objects, _ = rendered({"namespaces": ["default", "shop"]}, namespace)
    names = [(each["kind"], each["metadata"].get("namespace", namespace), each["metadata"]["name"]) for each in objects]
    assert len(names) == len(set(names))
    assert one(objects, "ServiceAccount", "hamgrd")["metadata"]["namespace"] == namespace
    for binding in (each for each in objects if each["kind"] == "RoleBinding"):
        assert binding["roleRef"]["name"] == binding["metadata"]["name"]
        assert [subject["namespace"] for subject in binding["subjects"]] == [namespace]


def test_a_new_version_of_hamgr_does_not_restart_etcd():
    version = yaml.safe_load((CONFIG / "chart/Chart.yaml").read_text())["appVersion"]
    assert version not in json.dumps(one(rendered(THREE)[0], "StatefulSet", "hamgr-etcd")["spec"])


@pytest.mark.parametrize(
    ("kind", "name", "on_arm"), [("DaemonSet", "hamgr", False), ("StatefulSet", "hamgr-etcd", True)]
)
def test_pods_avoid_nodes_that_cannot_run_their_image(kind, name, on_arm):
    spec = one(rendered(WHOLE)[0], kind, name)["spec"]["template"]["spec"]
    usual = {"kubernetes.io/os": "linux", "kubernetes.io/arch": "amd64"}
    changes = ({}, {"kubernetes.io/os": "windows"}, {"kubernetes.io/arch": "arm64"}, {"type": "virtual-kubelet"})
    nodes = [{"metadata": {"name": "n", "labels": usual | change}} for change in changes]
    assert [not why_not_for_pod(spec, node) for node in nodes] == [True, False, on_arm, False]


LIGHT = {"profile": "light", "nodeBootId": True, "tolerations": [{"operator": "Exists"}, {"key": "dedicated"}]}


def test_the_light_profile_has_nothing_of_etcd_or_the_host(tmp_path):
    objects, notes = rendered(WHOLE | LIGHT | {"resetConnections": False}, "ha")
    assert [each["kind"] for each in objects if "etcd" in each["metadata"]["name"]] == []
    assert "privileged" not in notes
    workload = one(objects, "Deployment", "hamgr")["spec"]
    pod = workload["template"]["spec"]
    assert not re.search("hostPID|hostNetwork|hostPath|supplementalGroups|etcd", json.dumps(pod))
    assert workload["replicas"] == 2
    keys = [each["key"] for each in pod["tolerations"]]
    assert keys == ["hamgr.io/fenced", "node.kubernetes.io/out-of-service", "dedicated"]
    (tmp_path / "hamgrd.yaml").write_text(one(objects, "ConfigMap", "hamgr")["data"]["hamgrd.yaml"])
    settings = load_settings(tmp_path / "hamgrd.yaml")
    assert (settings.store, settings.host_access, settings.kubernetes.namespace) == ("kubernetes", False, "ha")
    assert "data" not in one(objects, "Secret", "hamgr-store-main"), "an upgrade or a sync would overwrite it"


def test_the_light_profiles_pods_repel_each_other_but_not_those_of_the_etcd_profile():
    light = one(rendered(LIGHT)[0], "Deployment", "hamgr")["spec"]["template"]
    other = one(rendered(THREE)[0], "DaemonSet", "hamgr")["spec"]["template"]
    (term,) = light["spec"]["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert matches_selector(term["labelSelector"], light["metadata"]["labels"] | {"pod-template-hash": "abc"})
    assert not matches_selector(term["labelSelector"], other["metadata"]["labels"])
