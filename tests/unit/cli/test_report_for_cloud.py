"""`hamgr report` has what a cloud's support asks for, and nothing of the user's own."""

import json
import tarfile

import pytest
import yaml
from fixtures.light_store import HOME, light_stores

from hamgr.api.status import Finding, StatusDoc, WorkloadStatus, as_dict
from hamgr.cli.main import main
from hamgr.cli.report_mask import ReportMask, mask_variables
from hamgr.kube.errors import Forbidden
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import EVENT, NODE, POD, PV, PVC, VOLUME_ATTACHMENT

AT = "2027-01-06T03:00:00Z"


def add_hung_detach(kube):
    def add(kind, name, namespace="", status=None, metadata=None, **fields):
        kube.post(kind.collection(namespace), {"metadata": {"name": name, **(metadata or {})}, **fields})
        if status:
            kube.patch_merge(f"{kind.path(name, namespace)}/status", {"status": status})

    def add_event(name, pod, reason, message):
        about = {"kind": "Pod", "namespace": "default", "name": pod}
        add(EVENT, name, "default", involvedObject=about, reason=reason, message=message, firstTimestamp=AT)

    add(NODE, "n1", spec={"providerID": "qcloud:///800002/ins-dead"})
    disk = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}}
    source = {"driver": "cbs", "volumeHandle": "disk-1234", "volumeAttributes": {"a": "PRIVATE"}}
    add(PV, "pv-1", spec=disk | {"csi": source, "claimRef": {"namespace": "default", "name": "data"}})
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "volumeName": "pv-1"}
    add(PVC, "data", "default", spec=claim)
    attachment = {"attacher": "cbs", "nodeName": "n1", "source": {"persistentVolumeName": "pv-1"}}
    error = {"attached": True, "detachError": {"message": "instance is busy"}}
    add(VOLUME_ATTACHMENT, "va", spec=attachment, status=error, metadata={"finalizers": ["attacher/cbs"]})
    kube.send_once("DELETE", VOLUME_ATTACHMENT.path("va"), None, 5)
    server = {"name": "db", "image": "mariadb", "args": ["--PRIVATE"], "env": [{"name": "A", "value": "PRIVATE"}]}
    spec = {"containers": [server], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    ended = {"name": "db", "lastState": {"terminated": {"exitCode": 7, "message": "PRIVATE log"}}}
    add(POD, "db-5d-new", "default", {"containerStatuses": [ended]}, {"annotations": {"a": "PRIVATE"}}, spec=spec)
    add(POD, "mail", "default", spec={"containers": [{"name": "attacher", "image": "mail-attacher"}]})
    add(POD, "csi", "kube-system", spec={"containers": [{"name": "attacher", "image": "csi-attacher:v4.2"}]})
    add_event("a", "db-5d-new", "FailedAttachVolume", "Multi-Attach error for volume pv-1")
    add_event("b", "db-5d-old", "Unhealthy", "PRIVATE row")
    add_event("c", "mail", "FailedMount", "PRIVATE")


@pytest.fixture
def make_report(tmp_path, monkeypatch):
    def read_log(_kube, path, _timeout_s, **_options):
        return "ControllerUnpublishVolume disk-1234 secretKey=PRIVATE" if "/csi/" in path else "PRIVATE"

    def make():
        file = tmp_path / "report.tar.gz"
        assert main(["--config", str(settings), "report", "--file", str(file)]) == 0
        with tarfile.open(file) as archive:
            return {each.name.partition("/")[2]: archive.extractfile(each).read().decode() for each in archive}

    monkeypatch.setattr(Kube, "get_text", read_log)
    monkeypatch.setattr("hamgr.cli.absence._JOIN_S", 0)
    settings = tmp_path / "hamgrd.yaml"
    settings.write_text(yaml.safe_dump({"cluster": "t", "store": "kubernetes", "kubernetes": {"namespace": HOME}}))
    with light_stores(tmp_path) as stores:
        monkeypatch.setenv("KUBECONFIG", str(stores.kubeconfig))
        add_hung_detach(stores.kube)
        workload = WorkloadStatus("default/deployment/db", 1, pods={"db-5d-new": ""}, claims=("data",))
        crash = Finding("workload-down", "container db ended with exit code 7 (PRIVATE log)")
        status = StatusDoc("t", protected=(workload,), findings=(crash,))
        stores.open(is_daemon=False).transact(puts={"status": as_dict(status)})
        yield make


def test_it_names_the_disk_the_machine_and_the_drivers_error_and_nothing_private(make_report):
    files = make_report()
    for fact in ("Kubernetes v1.", "disk-1234", "ins-dead", "detaching from n1 since", "is busy", "csi-attacher:v4.2"):
        assert fact in files["kubernetes/ticket.txt"]
    assert "Multi-Attach error" in files["kubernetes/events.txt"]
    assert "pod/default/db-5d-old  Unhealthy" in files["kubernetes/events.txt"]
    assert "ControllerUnpublishVolume disk-1234" in files["kubernetes/logs/kube-system/csi/attacher.log"]
    database, _ = json.loads(files["kubernetes/pods.json"])
    assert database["status"]["containerStatuses"][0]["lastState"]["terminated"]["exitCode"] == 7
    assert "the doctor's output: no hamgrd runs" in files["README"]
    assert [name for name, text in files.items() if "PRIVATE" in text] == []


def test_what_the_user_may_not_read_is_named_and_the_rest_is_there(make_report, monkeypatch):
    def refuse(*_, **__):
        raise Forbidden(403, "Forbidden", "you may not")

    def list_some(kube, path, **options):
        return refuse() if path in (NODE.collection(), EVENT.collection()) else list_all(kube, path, **options)

    list_all = Kube.list
    monkeypatch.setattr(Kube, "get_text", refuse)
    monkeypatch.setattr(Kube, "list", list_some)
    files = make_report()
    assert "the nodes: you may not" in files["README"]
    assert "the log of kube-system/csi/attacher: you may not" in files["README"]
    assert "disk-1234" in files["kubernetes/ticket.txt"]
    assert "Multi-Attach error" in files["kubernetes/events.txt"]


def test_a_cluster_file_and_its_parameters_lose_the_values_of_variables():
    text = (
        "env:\n- {name: A, value: &a PRIVATE}\n- name: B\n  value: |\n    PRIVATE\n- {name: C, value: *a}\nvalue: 1\n"
    )
    masked = [{"name": name, "value": "***"} for name in "ABC"]
    assert yaml.safe_load(mask_variables(text)) == {"env": masked, "value": 1}
    parameter = json.dumps({"env": [{"name": "A", "value": 'PRIV"ATE'}]}, separators=(",", ":"))
    assert json.loads(ReportMask()(parameter)) == {"env": masked[:1]}
