"""`use-disk` without a workload, where it can only change the marks."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from hamgr.cli import use_disk
from hamgr.kube.claim_marks import clear_marks, mark_stale

STALE = {"labels": {"hamgr.io/set": "db"}, "annotations": {"hamgr.io/copy": "stale", "hamgr.io/primary-claim": "b"}}
WRITER = {
    "metadata": {"name": "db-1"},
    "spec": {
        "nodeName": "n1",
        "containers": [{"volumeMounts": [{"name": "data"}]}],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "b"}}],
    },
}


def run(monkeypatch, arguments, pods=()):
    claims, patches = [{"metadata": {"name": "a", **STALE}}, {"metadata": {"name": "b"}}], []
    listed = {"pods": pods, "persistentvolumeclaims": claims}
    kube = SimpleNamespace(
        list=lambda path: SimpleNamespace(items=listed.get(path.rpartition("/")[2], [])),
        patch_merge=lambda path, body: patches.append((path.rpartition("/")[2], body)),
    )
    monkeypatch.setattr(use_disk, "target", lambda _: None)
    monkeypatch.setattr(use_disk, "open_as_user", lambda _: nullcontext(kube))
    result = CliRunner().invoke(use_disk.use_disk, [*arguments.split(), "--namespace=shop", "--yes"])
    return f"{result.output}{result.exception or ''}", patches


def test_accepting_the_loss_frees_the_stale_disk_and_makes_the_other_one_stale(monkeypatch):
    output, patches = run(monkeypatch, "pvc/a --accept-loss")
    assert "went on with b" in output
    assert patches == [("b", mark_stale("db", "a")), ("a", clear_marks())]


@pytest.mark.parametrize(
    ("arguments", "pods", "said"),
    [
        ("a", [], "add --accept-loss"),
        ("a --accept-loss --dry-run", [], "Claim b will be stale"),
        ("a --accept-loss", [WRITER], "pod db-1 may still write to b"),
        ("b --accept-loss", [], "is not marked"),
        ("c --accept-loss", [], "does not exist"),
    ],
)
def test_no_disk_changes_its_marks_without_need_or_consent(monkeypatch, arguments, pods, said):
    output, patches = run(monkeypatch, arguments, pods)
    assert (said in output, patches) == (True, [])
