"""What level `volume` could not prove is told by day, by the rules that the fence goes by."""

from __future__ import annotations

from typing import Any

import pytest

from hamgr.controller.fencing.unfenceable import unfenceable
from hamgr.fencer.topology import FencingConfig, LevelConfig, TopologyEntry
from hamgr.kube.objects import PVC, Obj

TRUSTED = {"csi": {"driver": "ebs.csi.aws.com", "volumeHandle": "h"}}
CEPH = {"csi": {"driver": "rbd.csi.ceph.com", "volumeHandle": "h"}}
NFS = {"nfs": {"server": "nas", "path": "/"}}
PATH = {"hostPath": {"path": "/mnt"}}
CLAIM = {"persistentVolumeClaim": {"claimName": "data"}}
BOUND = {"nodeAffinity": {"required": {"nodeSelectorTerms": [{}]}}}


class Objects:
    """The watch cache: a pod on n1 with these volumes, and the PersistentVolume behind any claim."""

    def __init__(self, pv: Obj, *sources: Obj, read_only: bool = False) -> None:
        self.pv = {"metadata": {"name": "pv"}, "spec": pv}
        volumes = [{"name": f"v{at}", **source} for at, source in enumerate(sources)]
        mounts = [{"name": volume["name"], "readOnly": read_only} for volume in volumes]
        self.pod = {
            "metadata": {"name": "db-n1", "namespace": "default", "labels": {"hamgr.io/resource": "db"}},
            "spec": {"nodeName": "n1", "containers": [{"volumeMounts": mounts}], "volumes": volumes},
            "status": {"phase": "Running", "containerStatuses": [{"state": {"running": {"startedAt": "now"}}}]},
        }

    def list(self, _kind: object, labels: object) -> list[Obj]:
        return [self.pod]

    def get(self, kind: object, *_name: str) -> Obj:
        return {"spec": {"volumeName": "pv"}} if kind is PVC else self.pv


def told(objects: Any, *levels: str) -> str:
    config = FencingConfig(topology=(TopologyEntry("*", tuple(map(LevelConfig, levels or ["volume"]))),))
    return "\n".join(each.text for each in unfenceable(objects, config, "test", {("default", "db")}))


@pytest.mark.parametrize(
    ("objects", "why"),
    [
        (Objects(CEPH, CLAIM), "CSI driver rbd.csi.ceph.com of volume pv is not known to detach"),
        (Objects(NFS, CLAIM), "volume data of pod default/db-n1 is no CSI volume (nfs)"),
        (Objects(PATH, CLAIM), "volume data of pod default/db-n1 is no CSI volume (hostPath)"),
        (Objects(TRUSTED, CLAIM, NFS), "volume v1 of pod default/db-n1 is no CSI volume (nfs)"),
        (Objects(TRUSTED, PATH), "volume v0 of pod default/db-n1 is no CSI volume (hostPath)"),
    ],
)
def test_a_node_that_would_wait_for_an_operator_is_named(objects: Objects, why: str) -> None:
    assert f"nothing on it would fail over before `hamgr fence --confirm n1`: {why}" in told(objects)


@pytest.mark.parametrize(
    "objects",
    [
        Objects(TRUSTED, CLAIM, PATH, {"ephemeral": {}}, {"emptyDir": {}}),
        Objects(NFS, CLAIM, NFS, PATH, read_only=True),
        Objects(CEPH | {"accessModes": ["ReadOnlyMany"]}, CLAIM, read_only=True),
        Objects(PATH | BOUND, CLAIM),
        Objects({"local": {"path": "/mnt"}} | BOUND, CLAIM),
    ],
)
def test_not_for_what_no_other_node_writes_to(objects: Objects) -> None:
    assert told(objects) == ""


def test_nor_where_another_level_proves_the_node_off_or_an_operator_alone_is_to() -> None:
    objects = Objects(CEPH, CLAIM)
    assert told(objects, "volume", "manual")
    assert [told(objects, *levels) for levels in (("volume", "node"), ("watchdog",), ("manual",))] == ["", "", ""]
