"""Who else has our disks, and which are about to be destroyed: objects in, findings out."""

import textwrap
from typing import Any

import pytest
from fixtures.leader_world import REGISTRY, SPECS

from hamgr.api.part_names import Names
from hamgr.api.status import CRITICAL, WARNING, AdoptedWorkload
from hamgr.cib.model import Cib
from hamgr.cluster.disk_findings import attached_twice, doubled_disks, reclaim_policies
from hamgr.clusterfile.load import load_yaml
from hamgr.kube.objects import Obj, lent_template
from hamgr.resources.claims import shared_disks
from hamgr.resources.disks.care import finalizer_orders, freed_claims, kept_claims, unmanaged
from hamgr.resources.disks.findings import (
    busy_workloads,
    changed_templates,
    doomed_disk,
    doomed_disks,
    foreign_users,
    missing_workloads,
    multi_attach_disks,
    shared_disk_findings,
)

DATA = ("default", "data")
LEAVING = {"deletionTimestamp": "2026-01-01T00:00:00Z"}


def pod(name: str, node: str = "n1", claim: str = "data", phase: str = "Running", **labels: str) -> dict[str, Any]:
    return {
        "metadata": {
            "name": name,
            "namespace": "default",
            "labels": {k.replace("_", "/"): v for k, v in labels.items()},
        },
        "spec": {"nodeName": node, "volumes": [{"name": "v", "persistentVolumeClaim": {"claimName": claim}}]},
        "status": {"phase": phase},
    }


def pvc(**metadata: Any) -> dict[str, Any]:
    return {"metadata": {"name": "data", "namespace": "default", **metadata}, "spec": {"volumeName": "pv-1"}}


def pv(name: str = "pv-1", handle: str = "h", policy: str = "Delete", **metadata: Any) -> dict[str, Any]:
    csi = {"driver": "d", "volumeHandle": handle}
    return {"metadata": {"name": name, **metadata}, "spec": {"csi": csi, "persistentVolumeReclaimPolicy": policy}}


def test_a_foreign_pod_on_our_claim_is_a_warning_by_daylight() -> None:
    ours = pod("db-n1", **{"hamgr.io_cluster": "c", "hamgr.io_resource": "db"})
    pods = [ours, pod("backup"), pod("waits", node=""), pod("done", phase="Succeeded"), pod("other", claim="logs")]
    (found,) = foreign_users(pods, [DATA], "c")
    assert (found.code, found.severity, found.node) == ("foreign-user", WARNING, "n1")
    assert found.text.startswith(
        "pod default/backup on n1 uses claim default/data and is not managed by hamgr: it is a"
    )


def test_the_clusters_label_alone_hides_no_pod() -> None:
    assert [each.code for each in foreign_users([pod("backup", **{"hamgr.io_cluster": "c"})], [DATA], "c")] == [
        "foreign-user"
    ]


@pytest.mark.parametrize(("replicas", "asked"), [(1, 1), (3, 3), (None, 1)])
def test_a_workload_that_makes_pods_of_its_own_is_a_warning(replicas: int | None, asked: int) -> None:
    source = ("default", "deployment/db")
    spec = {} if replicas is None else {"replicas": replicas}
    (found,) = busy_workloads({"db": source}, {source: {"spec": spec}})
    assert f"asks for {asked} replicas of its own" in found.text
    assert "`kubectl -n default scale deployment/db --replicas=0`" in found.text
    assert list(busy_workloads({"db": source}, {source: {"spec": {"replicas": 0}}})) == []
    assert list(busy_workloads({"db": source}, {})) == []


def test_a_workload_that_is_gone_is_told_before_a_failover_needs_its_template() -> None:
    source = ("default", "deployment/db")
    (found,) = missing_workloads({"db": source, "web": ("default", "deployment/web")}, {source})
    assert "does not exist: db can neither start nor fail over" in found.text


def test_the_owner_of_a_pair_whose_workload_is_gone_is_not_told_to_release_it() -> None:
    source = ("default", "deployment/db")
    names = Names((AdoptedWorkload("default/deployment/db", "db-set", "db", is_pair=True),))
    (found,) = missing_workloads({"db:0": source}, {source}, names)
    assert found.text.endswith("Apply the pair's manifest again, with `replicas: 0`")


def test_nobody_is_told_to_scale_down_what_deletes_its_claims_then() -> None:
    source = ("default", "statefulset/db")
    policy = {"persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}
    (found,) = busy_workloads({"db": source}, {source: {"spec": policy}})
    assert "whenScaled to Retain, or its claims are deleted; then `kubectl -n default scale" in found.text


def test_a_disk_that_is_being_deleted_is_critical_with_the_way_out() -> None:
    (found,) = doomed_disks({DATA: (pvc(**LEAVING), pv())})
    assert found.severity == CRITICAL
    assert "claim default/data is being deleted" in found.text
    assert "kubectl patch pv pv-1" in found.text
    assert "a new claim with volumeName pv-1" in found.text
    (found,) = doomed_disks({DATA: (pvc(), pv(**LEAVING))})
    assert "PersistentVolume pv-1 of claim default/data is being deleted" in found.text
    assert doomed_disk(DATA, pvc(), pv()) == ""
    assert doomed_disk(DATA, None, None) == ""


def test_one_disk_under_two_persistent_volumes_is_told() -> None:
    (found,) = doubled_disks({DATA: (pvc(), pv())}, [pv(), pv("pv-2"), pv("pv-3", "other")])
    assert "PersistentVolumes pv-1 (claim default/data) and pv-2 are the same disk" in found.text


@pytest.mark.parametrize(
    ("mode", "attached", "told"), [("ReadWriteOnce", True, 1), ("ReadWriteOnce", False, 0), ("ReadWriteMany", True, 0)]
)
def test_a_disk_for_one_writer_that_is_on_two_nodes_is_critical(mode: str, attached: bool, told: int) -> None:
    def on(node: str, attached: bool) -> Obj:
        spec = {"nodeName": node, "source": {"persistentVolumeName": "pv-1"}}
        being_detached = {"name": node, "uid": node, "deletionTimestamp": "2026-01-01T00:00:00Z"}
        return {"metadata": being_detached, "spec": spec, "status": {"attached": attached}}

    found = attached_twice(
        {DATA: (pvc() | {"spec": {"accessModes": [mode]}}, pv())}, [on("n2", attached), on("n1", True)]
    )
    assert [each.severity for each in found if "attached to n1 and n2 at once" in each.text] == [CRITICAL] * told


@pytest.mark.parametrize(("asked", "more", "told"), [("Once", "Once", 0), ("Once", "Many", 1), ("Many", "Many", 0)])
def test_a_volume_that_allows_more_writers_than_its_claim_is_named(asked: str, more: str, told: int) -> None:
    volume = pv()
    volume["spec"]["accessModes"] = ["ReadWriteOnce", f"ReadWrite{more}"]
    found = multi_attach_disks({DATA: (pvc() | {"spec": {"accessModes": [f"ReadWrite{asked}"]}}, volume)})
    assert ["no pod is parked" in each.text for each in found] == [True] * told


def test_the_reclaim_policy_that_deletes_is_named() -> None:
    (found,) = reclaim_policies({DATA: (pvc(), pv())})
    assert found.text.startswith(
        "PersistentVolume pv-1 has reclaim policy Delete: the data of claim default/data is deleted"
    )
    assert list(reclaim_policies({DATA: (pvc(), pv(policy="Retain"))})) == []
    (many,) = reclaim_policies({("default", f"data-{number}"): (pvc(), pv()) for number in range(50)})
    assert many.text.startswith("50 PersistentVolumes have reclaim policy Delete")


def test_a_template_that_has_changed_since_the_start_is_told() -> None:
    source = ("default", "deployment/db")

    def workload(image: str) -> Obj:
        return {"spec": {"template": {"spec": {"containers": [{"name": "main", "image": image}]}}}}

    pod = {
        "metadata": {
            "name": "db-n1",
            "labels": {"hamgr.io/cluster": "c", "hamgr.io/resource": "db"},
            "annotations": {"hamgr.io/lent": lent_template(workload("db:1"))},
        },
        "spec": {"nodeName": "n1", "containers": [{"name": "main", "image": "db:1"}]},
        "status": {"phase": "Running", "containerStatuses": [{"name": "main", "containerID": "1"}]},
    }
    assert list(changed_templates([pod], {"db": source}, {source: workload("db:1")}, "c")) == []
    (found,) = changed_templates([pod], {"db": source}, {source: workload("db:2")}, "c")
    assert found.text == (
        "the template of deployment/db has changed since db was started (db:1 -> db:2): it takes effect with "
        "`hamgr restart db` or a planned move, not in a failover"
    )
    parked = pod | {"status": {"phase": "Pending"}}
    assert list(changed_templates([parked], {"db": source}, {source: workload("db:2")}, "c")) == [], "it is replaced"
    pod["metadata"]["labels"]["hamgr.io/instance"] = "1"
    (found,) = changed_templates([pod], {"db:1": source}, {source: workload("db:2")}, "c")
    assert found.text.endswith("`hamgr restart db` or a planned move, not in a failover")
    pod["metadata"]["annotations"]["hamgr.io/rejected"] = lent_template(workload("db:2"))
    for image, expected in (("db:2", "failed to start"), ("db:3", "takes effect")):
        (found,) = changed_templates([pod], {"db:1": source}, {source: workload(image)}, "c")
        assert expected in found.text


@pytest.mark.parametrize(("allowed", "expected"), [("", "which is refused"), ("db:1", "an automatic restart")])
def test_no_restart_is_announced_for_an_older_image(allowed, expected):
    source, mounts = ("default", "deployment/db"), [{"name": "data", "mountPath": "/data"}]
    spec = {"containers": [{"name": "main", "image": "db:1"}], "schedulingGates": [{"name": "hamgr.io/adopted"}]}
    workload = {
        "metadata": {"annotations": {"hamgr.io/allow-downgrade": allowed}},
        "spec": {"template": {"spec": spec}},
    }
    labels = {"hamgr.io/cluster": "c", "hamgr.io/resource": "db"}
    pod = {
        "metadata": {"name": "db-n1", "labels": labels, "annotations": {"hamgr.io/lent": "earlier"}},
        "spec": {
            "nodeName": "n1",
            "containers": [{"name": name, "image": "db:2", "volumeMounts": mounts} for name in ("main", "hamgr-logs")],
            "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-1"}}],
        },
        "status": {"phase": "Running", "containerStatuses": [{"name": "main", "containerID": "1"}]},
    }
    (found,) = changed_templates([pod], {"db": source}, {source: workload}, "c")
    assert expected in found.text


def cib(resources: str) -> Cib:
    head = "cluster: c\nnodes: [n1, n2]\nfencing: {levels: [volume]}\nresources:\n"
    text = head + textwrap.indent(textwrap.dedent(resources).strip(), "  ")
    return load_yaml(text, "c.yaml", REGISTRY.specs()).to_live_cib()


def test_only_claims_of_managed_volumes_are_kept() -> None:
    disk = "{id: disk, agent: volume, params: {claim: data}%s}"
    assert kept_claims(cib("- " + disk % ""), {}, SPECS) == {DATA}
    assert kept_claims(cib("- " + disk % ", meta: {is-managed: false}"), {}, SPECS) == set()
    group = "- {group: g, meta: {is-managed: false}, members: [%s]}" % (disk % "")
    assert unmanaged(cib(group)) == {"g", "disk"}
    assert kept_claims(cib(group), {}, SPECS) == set()
    assert freed_claims(cib(group), {}, SPECS) == {DATA}


MOUNTS = "spec: {containers: [{name: c, image: i}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}"


@pytest.mark.parametrize(
    "params",
    [
        "{image: i, claim: data, mount_path: /d}",
        f"{{template: {{{MOUNTS}}}}}",
        f"{{template: '{{{MOUNTS}}}'}}",
    ],
    ids=["image", "template", "template as text"],
)
def test_a_claim_that_a_managed_pod_mounts_is_kept_without_a_volume_resource(params: str) -> None:
    assert kept_claims(cib(f"- {{id: db, agent: pod, params: {params}}}"), {}, SPECS) == {DATA}
    free = cib(f"- {{id: db, agent: pod, params: {params}, meta: {{is-managed: false}}}}")
    assert (kept_claims(free, {}, SPECS), freed_claims(free, {}, SPECS)) == (set(), {DATA})


def test_so_is_one_that_a_workloads_template_names() -> None:
    lent = cib("- {id: db, agent: mariadb, params: {template_from: statefulset/db}}")
    made = {"metadata": {"name": "data"}, "spec": {}}
    workload = {"metadata": {"name": "db"}, "spec": {"volumeClaimTemplates": [made], "ordinals": {"start": 3}}}
    known = {("default", "statefulset/db"): workload}
    assert kept_claims(lent, known, SPECS) == {("default", "data-db-3")}
    assert kept_claims(lent, {}, SPECS) == set()


def test_the_finalizer_comes_with_the_resource_and_goes_after_its_pods() -> None:
    bare, kept = pvc(), pvc(finalizers=["hamgr.io/in-use"], annotations={"hamgr.io/kept-by": "c"})
    assert list(finalizer_orders([bare], [DATA], [], "c")) == [("protect", DATA)]
    assert list(finalizer_orders([kept], [DATA], [], "c")) == []
    assert list(finalizer_orders([kept], [], [], "c")) == [("release", DATA)]
    assert list(finalizer_orders([kept], [], [DATA], "c")) == []
    assert list(finalizer_orders([kept], [], [], "another")) == []
    assert list(finalizer_orders([kept], [], [DATA], "c", [DATA])) == [("release", DATA)], "though it is used"
    assert list(finalizer_orders([kept], [], [], "c", all_known=False)) == [], "a workload may name it"
    assert list(finalizer_orders([pvc(**LEAVING)], [DATA], [], "c")) == []


# --- two resources of one disk ----------------------------------------------------------------------------------------

LENT = cib("""
    - {id: db, agent: mariadb, params: {template_from: statefulset/db}}
    - {id: dump, agent: pod, params: {image: i, claim: data-db-0, mount_path: /d}}
    - {id: web, agent: dummy}
""")
SET = {("default", "statefulset/db"): {"metadata": {"name": "db"}, "spec": {"volumeClaimTemplates": [pvc()]}}}
CLAIM = ("default", "data-db-0")


def with_modes(*modes):
    return {CLAIM: modes}


@pytest.mark.parametrize(
    ("active", "first", "others"),
    [([], "db", ("dump",)), (["dump"], "dump", ("db",)), (["db", "web"], "db", ("dump",))],
)
def test_of_two_resources_whose_templates_really_name_one_disk_one_is_not_started(
    active: list[str], first: str, others: tuple[str, ...]
) -> None:
    (shared,) = shared_disks(LENT, SET, with_modes("ReadWriteOnce"), active)
    assert (shared.claim, shared.first, shared.others, shared.both) == (CLAIM, first, others, False)
    (found,) = shared_disk_findings([shared])
    assert (found.severity, found.resource) == (WARNING, others[0])
    assert f"{others[0]} cannot start alongside {first}" in found.text


def test_two_that_run_are_critical() -> None:
    (found,) = shared_disk_findings(shared_disks(LENT, SET, with_modes("ReadWriteOnce"), ["db", "dump"]))
    assert found.severity == CRITICAL
    assert "both run: stop one" in found.text


def test_a_disk_of_many_writers_may_be_shared() -> None:
    assert list(shared_disks(LENT, SET, with_modes("ReadWriteMany"), [])) == []
    assert list(shared_disks(LENT, SET, {}, [])) == [], "a claim that does not exist"
    assert list(shared_disks(LENT, {}, with_modes("ReadWriteOnce"), [])) == [], "the workload was not read yet"


def test_a_set_whose_statefulset_deletes_claims_is_told_of_before_it_has_to_fail_over() -> None:
    source = ("default", "statefulset/db")
    spec = {"replicas": 0, "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}
    (found,) = busy_workloads({"db:0": source}, {source: {"spec": spec}})
    assert "whenScaled to Retain" in found.text


def test_the_deleted_claim_of_a_pair_gets_one_command() -> None:
    claim = pvc(**LEAVING)
    claim["metadata"]["annotations"] = {"hamgr.io/set-pair": "statefulset/db"}
    assert doomed_disk(DATA, claim, pv()).endswith(f"run `hamgr replicate statefulset/db -n {DATA[0]}`")
