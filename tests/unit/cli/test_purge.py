"""`hamgr purge` removes only what is hamgr's, and nothing that is still needed."""

import json

import pytest
from fixtures.checked_world import ScriptedKube

from hamgr.cli.main import main
from hamgr.kube.claim_marks import mark_stale
from hamgr.kube.fence_taint import FENCE_TAINT
from hamgr.kube.leftovers import POLICY
from hamgr.kube.objects import CONFIG_MAP, DEPLOYMENT, FINALIZER, NODE, POD, PVC, VOLUME_ATTACHMENT, Kind

RBAC = "/apis/rbac.authorization.k8s.io/v1"
ROLE = Kind("ClusterRole", RBAC, "clusterroles", namespaced=False)
BINDING = Kind("ClusterRoleBinding", RBAC, "clusterrolebindings", namespaced=False)
OWNED = {"meta.helm.sh/release-name": "guard", "meta.helm.sh/release-namespace": "ha"}
ACCOUNT = "/api/v1/namespaces/ha/serviceaccounts/hamgrd"


class Cluster(ScriptedKube):
    def __init__(self):
        super().__init__()
        self.objects = {kind.collection(): {"metadata": {}, "items": []} for kind in (NODE, POD, PVC)}

    def add(self, kind, name, fields=None, **metadata):
        namespace = "shop" if kind.namespaced else ""
        obj = {"metadata": {"name": name, "namespace": namespace, "uid": name, **metadata}, **(fields or {})}
        self.objects.setdefault(kind.collection(), {"metadata": {}, "items": []})["items"].append(obj)
        self.objects[kind.path(name, namespace)] = obj

    def add_release(self):
        self.add(BINDING, "hamgrd", {"subjects": [{"namespace": "ha"}]}, annotations=OWNED)
        self.objects[ACCOUNT] = {}

    def list_changes(self):
        return [(method, path.rpartition("/")[2]) for method, path, *_ in self.requests if method != "GET"]


@pytest.fixture
def cluster(monkeypatch):
    made = Cluster()
    monkeypatch.setenv("KUBECONFIG", __file__)
    monkeypatch.setattr("hamgr.cli.kubernetes.Kube", lambda _config: made)
    made.add(POLICY, "hamgr-sets-pods")
    made.add(DEPLOYMENT, "db", labels={"app": "db", "hamgr.io/protect": "true"})
    return made


@pytest.fixture
def purge(cluster, capsys):
    return lambda *options: (main(["purge", *options]), "".join(capsys.readouterr()))


def test_it_removes_taints_stamps_and_pull_pods_and_names_the_records_that_remain(cluster, purge):
    cluster.add(NODE, "n1", {"spec": {"taints": [FENCE_TAINT]}})
    cluster.add(NODE, "n2", {"spec": {"taints": [{"key": "node.kubernetes.io/out-of-service"}]}})
    cluster.add(VOLUME_ATTACHMENT, "disk", annotations={"hamgr.io/leader": "7", "other": "1"})
    cluster.add(POD, "hamgr-pull-1")
    cluster.add(POD, "db-1")
    cluster.add(CONFIG_MAP, "hamgr-status-main")
    code, text = purge("--yes")
    assert (code, "records remain in namespace shop" in text) == (0, True)
    patched, deleted = ("db", "disk", "n1"), ("hamgr-pull-1", "hamgr-sets-pods")
    assert set(cluster.list_changes()) == {*(("PATCH", each) for each in patched), *(("DELETE", x) for x in deleted)}
    bodies = {path.rpartition("/")[2]: body for method, path, body, _ in cluster.requests if method == "PATCH"}
    assert bodies["db"] == {"metadata": {"uid": "db", "labels": {"hamgr.io/protect": None}}}
    assert bodies["disk"] == {"metadata": {"uid": "disk", "annotations": {"hamgr.io/leader": None}}}


def test_it_deletes_the_pods_of_hamgr_that_terminate_on_a_dead_node_unless_they_have_a_disk(cluster, purge):
    status = {"status": {"conditions": [{"type": "Ready", "status": "True"}]}}
    cluster.add(NODE, "alive", {"spec": {}} | status)
    cluster.add(NODE, "fenced", {"spec": {"taints": [FENCE_TAINT]}} | status)
    cluster.add(NODE, "unready", {"spec": {}})
    deleted = {"deletionTimestamp": "2027-01-01T00:00:00Z"}
    for node in ("alive", "fenced", "unready"):
        cluster.add(POD, f"on-{node}", {"spec": {"nodeName": node}}, **deleted)
    disks = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    cluster.add(POD, "etcd", {"spec": {"nodeName": "unready", "volumes": disks}}, **deleted)
    assert purge("--yes")[0] == 0
    assert [name for method, name in cluster.list_changes() if method == "DELETE"] == [
        "on-fenced",
        "on-unready",
        "hamgr-sets-pods",
    ]


def test_it_deletes_the_roles_of_a_rendered_chart_only_once_its_namespace_is_gone(cluster, purge):
    cluster.add(BINDING, "hamgrd", {"subjects": [{"namespace": "ha"}]})
    cluster.add(ROLE, "hamgrd")
    cluster.add(ROLE, "shop-reader")
    cluster.objects[ACCOUNT] = {}
    assert ("still installed" in purge("--yes")[1], cluster.list_changes()) == (True, [])
    del cluster.objects[ACCOUNT]
    assert purge("--yes")[0] == 0
    assert [name for method, name in cluster.list_changes() if method == "DELETE"] == [
        "hamgrd",
        "hamgrd",
        "hamgr-sets-pods",
    ]


def test_an_accepted_loss_does_not_outlive_the_install(cluster, purge):
    cluster.add(DEPLOYMENT, "cache", annotations={"hamgr.io/accept-loss": "true"})
    assert purge("--yes")[0] == 0
    bodies = {path.rpartition("/")[2]: body for method, path, body, _ in cluster.requests if method == "PATCH"}
    assert bodies["cache"]["metadata"]["annotations"] == {"hamgr.io/accept-loss": None}


def test_it_changes_nothing_in_a_dry_run_or_without_an_answer(cluster, purge):
    assert "label hamgr.io/protect of Deployment shop/db" in purge("--dry-run")[1]
    assert (purge()[0], cluster.list_changes()) == (64, [])


def test_its_json_lists_what_it_has_removed(cluster, capsys):
    assert main(["purge", "--yes", "--policies", "-o", "json"]) == 0
    assert json.loads(capsys.readouterr().out)["leftovers"] == ["ValidatingAdmissionPolicy hamgr-sets-pods"]


@pytest.mark.parametrize(("options", "changes"), [((), [("PATCH", "db")]), (("--policies",), [])])
def test_the_policies_stay_while_a_claim_has_the_mark_of_a_set(cluster, purge, options, changes):
    cluster.add(PVC, "replica", **mark_stale("db", "primary")["metadata"])
    code, text = purge("--yes", *options)
    assert (code, "claim shop/replica has the mark" in text, cluster.list_changes()) == (1, True, changes)


def test_it_refuses_while_hamgr_manages_a_claim(cluster, purge):
    cluster.add(PVC, "data", finalizers=[FINALIZER])
    code, text = purge("--yes")
    assert (code, "release --all" in text, cluster.list_changes()) == (1, True, [])


def test_from_an_install_it_removes_only_the_policies_and_only_with_protect_only(cluster, purge):
    cluster.add_release()
    assert "first run `helm uninstall guard -n ha`" in purge("--yes")[1]
    assert "without protectOnly" in purge("--yes", "--policies")[1]
    assert cluster.list_changes() == []
    cluster.add(POLICY, "hamgrd-protect-only-pods")
    assert (purge("--yes", "--policies")[0], cluster.list_changes()) == (0, [("DELETE", "hamgr-sets-pods")])


def test_it_deletes_the_roles_of_a_release_without_a_namespace_but_none_of_its_parent_chart(cluster, purge):
    cluster.add_release()
    del cluster.objects[ACCOUNT]
    for name in ("hamgrd-protect", "shop-reader"):
        cluster.add(BINDING, name, annotations=OWNED)
    cluster.add(ROLE, "hamgrd-by-hand")
    for name in ("hamgr-untaint", "shop-migration"):
        cluster.add(ROLE, name, annotations={"helm.sh/hook": "post-delete"})
    assert purge("--yes")[0] == 0
    deleted = [name for method, name in cluster.list_changes() if method == "DELETE"]
    assert deleted == ["hamgr-untaint", "hamgrd-protect", "hamgrd", "hamgr-sets-pods"]
