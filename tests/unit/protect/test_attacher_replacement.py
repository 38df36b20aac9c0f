"""Which attacher pods of a lost node are deleted. tests/real/test_worst_crash.py replaces a running one."""

from types import SimpleNamespace

import pytest

from hamgr.protect.upkeep.pod_replacement import AttacherReplacement


@pytest.mark.parametrize(
    ("image", "flag", "owner", "is_allowed", "is_replaced"),
    [
        ("csi-attacher", "--leader-election", "ReplicaSet", True, True),
        ("csi-attacher", "--leader-election=true", "StatefulSet", True, True),
        ("csi-attacher", "--leader-election", "ReplicaSet", False, False),
        ("csi-attacher", "--leader-election=false", "ReplicaSet", True, False),
        ("csi-attacher", "--leader-election", "DaemonSet", True, False),
        ("autoscaler", "--leader-election", "ReplicaSet", True, False),
    ],
)
def test_the_node_is_tainted_before_a_replaceable_attacher_is_deleted(image, flag, owner, is_allowed, is_replaced):
    container, steps = {"name": "main", "image": image, "args": [flag]}, []
    metadata = {"name": "csi", "namespace": "kube-system", "ownerReferences": [{"kind": owner}]}
    pod = {"metadata": metadata, "spec": {"containers": [container]}}
    kube = SimpleNamespace(
        pages=lambda _path, field_selector: [SimpleNamespace(items=[pod] * (field_selector == "spec.nodeName=n1"))],
        post=lambda *_: {"status": {"allowed": is_allowed}},
        get=lambda _path: {"metadata": {"name": "n1"}},
        patch_merge=lambda _path, body: steps.append(body["spec"]["taints"][0]["key"]),
        delete=lambda path, **_: steps.append(path.rpartition("/")[2]),
    )
    replacement = AttacherReplacement(kube)
    replacement.note_lost(["n1", "n2"])
    replacement.run_once()
    assert steps == ["hamgr.io/fenced", "csi"] * is_replaced
