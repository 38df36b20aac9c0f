from dataclasses import replace

import pytest
from fixtures.bound_claims import BOUND, refer_to
from fixtures.protected_world import FilledCache

from hamgr.cli.cluster_file import read_valid
from hamgr.doctor.checks import CHECKS
from hamgr.doctor.facts import Facts, Survey
from hamgr.kube.objects import DEPLOYMENT, NODE, POD, PV, PVC, SERVICE
from hamgr.kube.rights import Right
from hamgr.protect.workloads.fenceability import make_judge
from hamgr.resources.adoption.resources import add_group, choose_agent
from hamgr.resources.adoption.workload import Workload

READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
IN_ZONE = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "zone", "operator": "In", "values": ["n1"]}]}]}


def make_workload(image="centos/mariadb"):
    spec = {
        "containers": [{"name": "main", "image": image, "volumeMounts": [{"name": "data", "mountPath": "/data"}]}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    }
    metadata = {"name": "db", "namespace": "default"}
    return Workload(DEPLOYMENT, {"metadata": metadata, "spec": {"template": {"spec": spec}}})


def make_facts(**changed):
    """A healthy cluster as `adopt` configures it, with changes to the specs of its objects."""
    specs = {
        "n1": {},
        "n2": {},
        "data": {"volumeName": "pv"},
        "pv": {"csi": {"driver": "ebs.csi.aws.com", "volumeHandle": "a"}, "accessModes": ["ReadWriteOnce"]},
        "front": {"type": "LoadBalancer", "selector": {"hamgr.io/role": "active"}},
    }

    cache = FilledCache()
    for name, kind in zip(specs, (NODE, NODE, PVC, PV, SERVICE), strict=True):
        spec = {key: value for key, value in (specs[name] | changed.get(name, {})).items() if value}
        spec |= refer_to("data") if kind is PV else {}
        cache.put(kind, {"metadata": {"name": name, "labels": {"zone": name}}, "spec": spec, "status": READY | BOUND})
    workload, empty = make_workload(), "cluster: a\nnodes: [n1, n2]\n"
    file = read_valid(add_group(empty, read_valid(empty, ""), workload, ["front"]), "")
    lent = {("default", "deployment/db"): workload.obj}
    return Facts(
        ("n1", "n2"), (), 3, file, file.to_live_cib(), make_judge(cache, file, file.to_live_cib()), lent, Survey()
    )


def find_codes(facts):
    return [finding.code for check in CHECKS for finding in check.run(facts)]


@pytest.mark.parametrize(
    ("changed", "codes"),
    [
        ({}, []),
        ({"pv": {"csi": {"driver": "example.com", "volumeHandle": "a"}}}, ["driver-untrusted"]),
        ({"pv": {"csi": None, "nfs": {"path": "/"}}}, ["volume-unusable", "volume-unfenceable"]),
        ({"pv": {"nodeAffinity": {"required": IN_ZONE}}}, ["no-second-node"]),
        ({"n2": {"unschedulable": True}}, ["last-resort-node"]),
        ({"n2": {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}}, ["last-resort-node"]),
        ({"n2": {"taints": [{"key": "gpu", "effect": "NoExecute"}]}}, ["no-second-node"]),
        ({"front": {"selector": {"app": "db"}}}, ["service-selector"]),
        ({"front": {"externalTrafficPolicy": "Local"}}, ["load-balancer-mode"]),
    ],
)
def test_findings_about_objects(changed, codes):
    assert find_codes(make_facts(**changed)) == codes


@pytest.mark.parametrize(
    ("changed", "code"),
    [
        ({"survey": Survey((Right("create", "pods/binding"),))}, "rights-missing"),
        ({"survey": Survey(unattached_drivers=frozenset({"ebs.csi.aws.com"}))}, "volume-unfenceable"),
        ({"unheard": ["n2"]}, "heartbeats-blocked"),
        ({"members": ["n1"]}, "single-hamgrd"),
        ({"etcd_endpoints": 1}, "etcd-few-members"),
    ],
)
def test_findings_about_the_installation(changed, code):
    assert find_codes(replace(make_facts(), **changed)) == [code]


@pytest.mark.parametrize(("nodes", "codes"), [(["n1", "n1"], ["single-attacher"]), (["n1", "n2"], []), (["cp"], [])])
def test_an_attacher_that_would_die_with_a_database(nodes, codes):
    facts = make_facts()
    for number, node in enumerate(nodes):
        metadata = {"name": f"csi-{number}", "namespace": "kube-system", "ownerReferences": [{"name": "csi"}]}
        spec = {"nodeName": node, "containers": [{"name": "a", "image": "csi-attacher"}]}
        facts.cache.put(POD, {"metadata": metadata, "spec": spec, "status": READY})
    assert find_codes(facts) == codes


@pytest.mark.parametrize(
    ("image", "agent"),
    [
        ("mariadb:11.4", "mariadb"),
        ("example.com:5000/bitnami/mysql@sha256:ab", "mariadb"),
        ("centos/mariadb-103-centos7", "mariadb"),
        ("prom/mysqld-exporter", "pod"),
        ("mariadb/maxscale", "pod"),
        ("postgres:17", "pod"),
    ],
)
def test_the_agent_follows_the_image(image, agent):
    assert choose_agent(make_workload(image))[0] == agent


@pytest.mark.parametrize(
    ("marks", "tool"),
    [
        ({"annotations": {"meta.helm.sh/release-name": "db"}}, "Helm"),
        ({"labels": {"app.kubernetes.io/managed-by": "Helm", "helm.toolkit.fluxcd.io/name": "db"}}, "Flux"),
        ({"managedFields": [{"manager": "argocd-controller"}]}, "Argo CD"),
    ],
)
def test_a_workload_of_a_deployment_tool_is_better_protected_in_place(marks, tool):
    facts = make_facts()
    facts.workloads["default", "deployment/db"]["metadata"] |= marks
    (finding,) = [finding for check in CHECKS for finding in check.run(facts)]
    assert finding.text.startswith(f"{tool} manages")
    assert "`hamgr protect deployment/db -n default`" in finding.text


@pytest.mark.parametrize(
    ("spec", "blocks"),
    [
        ({"maxUnavailable": 1, "selector": {"matchLabels": {"app": "db"}}}, True),
        ({"minAvailable": "50%", "selector": {}}, True),
        ({"minAvailable": 1, "selector": {}}, False),
        ({"maxUnavailable": 1}, False),
        ({"maxUnavailable": 1, "selector": {"matchExpressions": [{"key": "app", "operator": "DoesNotExist"}]}}, False),
    ],
)
def test_budgets_that_need_a_controller(spec, blocks):
    facts = replace(
        make_facts(), survey=Survey(budgets=({"metadata": {"name": "b", "namespace": "default"}, "spec": spec},))
    )
    facts.workloads["default", "deployment/db"]["spec"]["template"]["metadata"] = {"labels": {"app": "db"}}
    assert find_codes(facts) == ["budget-blocks-eviction"] * blocks
