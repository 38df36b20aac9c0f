"""The volume agent with `snapshot_class`, against an API server; the test plays snapshotter and provisioner.

Each action is a new agent's, as after a change of the leader.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest
from fixtures.bound_claims import refer_to
from fixtures.scripted_cluster import ScriptedCluster
from fixtures.waiting import wait_until
from hamgr_agents.volume import VolumeAgent
from hamgr_sandbox.snapshotter import DEFINITION

from hamgr.cib.ocf import Ocf
from hamgr.kube.cache import Cache
from hamgr.kube.errors import Forbidden
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    LABEL_CLUSTER,
    LABEL_INSTANCE,
    LABEL_NODE,
    LABEL_RESOURCE,
    POD,
    PV,
    PVC,
    STORAGE_CLASS,
    Obj,
    annotations_of,
    uid_of,
)
from hamgr.kube.snapshots import VOLUME_SNAPSHOT, class_of, source_of
from hamgr.kube.volumes import SELECTED_NODE
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.sets import PROMOTED, UNPROMOTED, Peer

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
SNAPSHOT = VOLUME_SNAPSHOT.path("hamgr-seed-data-2", "default")
CLAIM = PVC.path("data-2", "default")


@pytest.fixture
def third(kube: Kube, world: ScriptedCluster, cache: Cache, context: Callable[..., ActionContext]) -> ActionContext:
    """Of disk:2 on n3, beside a master on n1 and a replica on n2 whose class waits for the first consumer."""
    kube.post(DEFINITIONS, DEFINITION)
    late = {"metadata": {"name": "late"}, "provisioner": "maker", "volumeBindingMode": "WaitForFirstConsumer"}
    kube.post(STORAGE_CLASS.collection(), late)
    disks, servers = [], []
    for number, (node, role) in enumerate((("n1", PROMOTED), ("n2", UNPROMOTED))):
        claim = f"data-{number}"
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        spec |= {"storageClassName": "late", "volumeName": f"pv-{claim}"}
        kube.post(PVC.collection("default"), {"metadata": {"name": claim}, "spec": spec})
        kube.post(POD.collection("default"), _server(number, node, claim))
        disks.append(Peer(f"disk:{number}", number, node, role, params={"claim": claim}))
        servers.append(Peer(f"db:{number}", number, node, role, attributes={f"master-db:{number}": "100"}))
    wait_until(lambda: len(cache.list(POD)) == len(cache.list(PVC)) == 2)
    ctx = context("disk", "n3", timeout_s=60, claim="data-2", namespace="default", snapshot_class="fast")
    peers_of = {"db": tuple(servers)}.__getitem__
    return replace(ctx, instance="disk:2", peers=(*disks, Peer("disk:2", 2)), peers_of=peers_of)


def _server(number: int, node: str, claim: str) -> Obj:
    labels = {LABEL_CLUSTER: "test", LABEL_RESOURCE: "db", LABEL_INSTANCE: str(number), LABEL_NODE: node}
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
    spec = {"nodeName": node, "containers": [{"name": "main", "image": "i"}], "volumes": volumes}
    return {"metadata": {"name": f"db-{number}-{node}", "labels": labels}, "spec": spec}


def waits(ctx: ActionContext, action: str = "start") -> str:
    result = VolumeAgent().perform(action, ctx)
    assert result.waiting, result
    return result.reason


def may_start(ctx: ActionContext) -> bool:
    return VolumeAgent().may_start(ctx).rc is Ocf.OK


def snapshots(kube: Kube) -> list[Obj]:
    return list(kube.list(VOLUME_SNAPSHOT.collection("default")).items)


def make_claim(kube: Kube, ctx: ActionContext) -> None:
    waits(ctx)
    kube.patch_merge(f"{SNAPSHOT}/status", {"status": {"readyToUse": True, "restoreSize": "2Gi"}})
    assert may_start(ctx)
    assert "it is being created from VolumeSnapshot default/hamgr-seed-data-2" in waits(ctx)


def bind(kube: Kube, cache: Cache, world: ScriptedCluster) -> None:
    pv = world.add_volume("other").pv
    kube.patch_merge(PV.path(pv), {"spec": refer_to("data-2")})
    kube.patch_merge(CLAIM, {"spec": {"volumeName": pv}})
    kube.patch_merge(f"{CLAIM}/status", {"status": {"phase": "Bound"}})
    wait_until(lambda: cache.find_pv("default", "data-2") and cache.get(PVC, "data-2", "default") == kube.get(CLAIM))


class Refusing:
    """A gateway whose account has no rights on snapshots."""

    def __init__(self, kube: Kube) -> None:
        self._kube = kube

    def get(self, path: str, **more: Any) -> Obj:
        if path.startswith(VOLUME_SNAPSHOT.base):
            raise Forbidden(403, "Forbidden", "volumesnapshots is forbidden")
        return self._kube.get(path, **more)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._kube, name)


def test_a_claim_is_made_step_by_step_and_no_step_waits(kube, cache, world, third) -> None:
    assert may_start(third)
    assert not snapshots(kube), "to ask has no effect"
    assert "of claim data-1 is being created" in waits(third)
    assert "no snapshot controller" in waits(third) == waits(third, "may-start")
    (snapshot,) = snapshots(kube)
    assert source_of(snapshot) == ("data-1", uid_of(kube.get(PVC.path("data-1", "default"))))

    make_claim(kube, third)
    assert kube.get(CLAIM)["spec"]["resources"]["requests"]["storage"] == "2Gi"
    assert may_start(third)
    waits(third)
    assert "for node n3" in waits(third, "may-start")
    assert "for node n3" in waits(replace(third, node="n1"))
    assert annotations_of(kube.get(CLAIM))[SELECTED_NODE] == "n3"
    assert snapshots(kube)

    bind(kube, cache, world)
    assert VolumeAgent().start(third).rc is Ocf.OK
    monitor = replace(third, interval_ms=10_000)
    assert VolumeAgent().monitor(replace(monitor, kube=Refusing(kube))).rc is Ocf.OK
    wait_until(lambda: VolumeAgent().monitor(monitor).acted)
    assert not snapshots(kube)
    assert not VolumeAgent().monitor(monitor).acted


def test_a_failed_snapshot_is_told_and_replaced_once_the_class_is_another(kube, third) -> None:
    waits(third)
    kube.patch_merge(f"{SNAPSHOT}/status", {"status": {"error": {"message": "class fast not found"}}})
    assert "class fast not found" in waits(third, "may-start")
    mended = replace(third, params={**third.params, "snapshot_class": "slow"})
    assert "is recreated" in waits(mended)
    waits(mended)
    assert [class_of(each) for each in snapshots(kube)] == ["slow"]


def test_a_snapshot_that_goes_before_the_claim_has_a_volume_is_made_again(kube, third) -> None:
    make_claim(kube, third)
    claim = kube.get(CLAIM)
    kube.delete(SNAPSHOT, uid=uid_of(kube.get(SNAPSHOT)), grace=0)
    assert may_start(third)
    waits(third)
    assert snapshots(kube)
    assert kube.get(CLAIM) == claim


def test_without_the_kind_or_the_right_the_remedy_is_told(kube, third) -> None:
    assert "apply config/rbac-snapshots.yaml" in waits(replace(third, kube=Refusing(kube)))
    definition = f"{DEFINITIONS}/{DEFINITION['metadata']['name']}"
    kube.delete(definition, uid=uid_of(kube.get(definition)), grace=0)
    assert "this cluster serves no VolumeSnapshots as v1 or v1beta1" in waits(third)


def test_without_the_parameter_a_claim_is_only_waited_for(kube, third) -> None:
    assert "not found" in waits(replace(third, params={"claim": "data-2"}))
    assert not snapshots(kube)
