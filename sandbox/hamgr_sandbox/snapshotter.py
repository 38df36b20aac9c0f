"""Make and remove snapshots of the sandbox's volumes: the snapshot controller's and the CSI snapshotter's part.

A snapshot is a disk that is never attached. It has no VolumeSnapshotContent, and goes with its object whatever its
class says. As with Kubernetes' controller, a failed one is tried again, and its claim has a finalizer meanwhile.
"""

import asyncio
import logging
from datetime import UTC, datetime
from typing import NamedTuple, Protocol

from hamgr_sandbox.client import ApiError, Client, Informer, Key, Object, key_of
from hamgr_sandbox.controllers.workqueue import WorkQueue
from hamgr_sandbox.disks import DRIVER, DiskError

log = logging.getLogger(__name__)

SNAPSHOT_CLASS = "sandbox-snapshots"
GROUP = "snapshot.storage.k8s.io"
_DEFAULT_CLASS = "snapshot.storage.kubernetes.io/is-default-class"
_SOURCE_FINALIZER = "snapshot.storage.kubernetes.io/pvc-as-source-protection"
_RETRY_S = 2.0
_DISCOVERY_S = 0.5


def _define(kind: str, plural: str, short_name: str, scope: str, served: str) -> Object:
    version = {
        "name": served,
        "served": True,
        "storage": True,
        "subresources": {"status": {}},
        "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}},
    }
    names = {"kind": kind, "plural": plural, "shortNames": [short_name]}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": f"{plural}.{GROUP}",
            # A real API server takes no definition in a group of Kubernetes' own without it.
            "annotations": {"api-approved.kubernetes.io": "unapproved, a stand-in"},
        },
        "spec": {"group": GROUP, "scope": scope, "names": names, "versions": [version]},
    }


class Install(NamedTuple):
    """What a cluster needs for snapshots. classes: the path at which to create `snapshot_class`."""

    definition: Object
    class_definition: Object
    classes: str
    snapshot_class: Object


def make_install(version: str) -> Install:
    """version: the only one to be served. Tencent's driver comes with v1beta1."""
    snapshot_class = {
        "apiVersion": f"{GROUP}/{version}",
        "kind": "VolumeSnapshotClass",
        "metadata": {"name": SNAPSHOT_CLASS, "annotations": {_DEFAULT_CLASS: "true"}},
        "driver": DRIVER,
        "deletionPolicy": "Delete",
    }
    return Install(
        _define("VolumeSnapshot", "volumesnapshots", "vs", "Namespaced", version),
        _define("VolumeSnapshotClass", "volumesnapshotclasses", "vsclass", "Cluster", version),
        f"/apis/{GROUP}/{version}/volumesnapshotclasses",
        snapshot_class,
    )


DEFINITION, CLASS_DEFINITION, CLASSES, CLASS = make_install("v1")


class Disks(Protocol):
    """What snapshots and volumes need of the storage; DiskStore is it."""

    def copy(self, source: str, handle: str) -> int: ...
    def delete(self, handle: str) -> None: ...


async def find_api(client: Client) -> str:
    """Return the path of the version that the API server serves, once it serves one."""
    while True:
        try:
            return f"/apis/{(await client.get(f'/apis/{GROUP}'))['versions'][0]['groupVersion']}"
        except ApiError:
            await asyncio.sleep(_DISCOVERY_S)


def snapshot_path(api: str, namespace: str, name: str) -> str:
    """Where the API server has a VolumeSnapshot. api: from `find_api`."""
    return f"{api}/namespaces/{namespace}/volumesnapshots/{name}"


def handle_of(snapshot: Object) -> str:
    """The disk that has a snapshot's data."""
    return f"snapshot-{snapshot['metadata']['uid']}"


def is_ready(snapshot: Object) -> bool:
    """Whether a volume can be made of it."""
    return bool((snapshot.get("status") or {}).get("readyToUse"))


class Snapshotter:
    """Follows VolumeSnapshots, from when their kind is there; ``run`` until cancelled."""

    def __init__(self, client: Client, disks: Disks) -> None:
        self._client = client
        self._disks = disks
        self._wanted: WorkQueue[Key] = WorkQueue("snapshotter", self._take)
        self._gone: WorkQueue[str] = WorkQueue("snapshotter", self._remove)
        self._sources: WorkQueue[Key] = WorkQueue("snapshotter", self._protect_source)

    async def run(self) -> None:
        self._api = await find_api(self._client)
        self._snapshots = Informer(self._client, f"{self._api}/volumesnapshots", on_event=self._seen)
        async with asyncio.TaskGroup() as group:
            for loop in (self._snapshots.run(), self._wanted.run(), self._gone.run(), self._sources.run()):
                group.create_task(loop)

    def _seen(self, event: str, snapshot: Object, _old: Object | None) -> None:
        self._sources.add(_find_source(snapshot))
        if event == "DELETED":
            self._gone.add(handle_of(snapshot))
        else:
            self._wanted.add(key_of(snapshot))

    async def _take(self, key: Key) -> None:
        snapshot = self._snapshots.items.get(key)
        if snapshot is None or is_ready(snapshot):
            return
        status: Object = {"readyToUse": True, "creationTime": f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%SZ}"}
        try:
            status["restoreSize"] = str(await self._copy(snapshot))
        except (DiskError, ApiError) as error:
            status = {"readyToUse": False, "error": {"message": f"Failed to create snapshot: {error}"}}
            self._wanted.add_after(key, _RETRY_S)
        if status != snapshot.get("status"):
            await self._client.patch(f"{snapshot_path(self._api, *key)}/status", {"status": {"error": None} | status})
            log.info("snapshot %s/%s: %s", *key, status)

    async def _copy(self, snapshot: Object) -> int:
        """Its size in bytes. Raises DiskError, ApiError."""
        named = snapshot["spec"].get("volumeSnapshotClassName", SNAPSHOT_CLASS)
        snapshot_class = await self._client.get(f"{self._api}/volumesnapshotclasses/{named}")
        if refusal := snapshot_class.get("parameters", {}).get("refuse"):
            raise DiskError(refusal)  # as a cloud does beyond its limit of snapshots
        claim = await self._client.get(_claim_path(_find_source(snapshot)))
        if not claim["spec"].get("volumeName"):
            raise DiskError(f"the PVC {claim['metadata']['name']} is not yet bound to a PV")
        volume = await self._client.get(f"/api/v1/persistentvolumes/{claim['spec']['volumeName']}")
        return await asyncio.to_thread(self._disks.copy, volume["spec"]["csi"]["volumeHandle"], handle_of(snapshot))

    async def _protect_source(self, key: Key) -> None:
        try:
            metadata = (await self._client.get(_claim_path(key)))["metadata"]
        except ApiError as error:
            if error.code == 404:
                return
            raise
        is_needed = any(_find_source(each) == key and not is_ready(each) for each in self._snapshots.items.values())
        present = metadata.get("finalizers", [])
        if is_needed == (_SOURCE_FINALIZER in present) or (is_needed and "deletionTimestamp" in metadata):
            return
        wanted = [*present, _SOURCE_FINALIZER] if is_needed else [each for each in present if each != _SOURCE_FINALIZER]
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": wanted}}
        await self._client.patch(_claim_path(key), patch)

    async def _remove(self, handle: str) -> None:
        await asyncio.to_thread(self._disks.delete, handle)


def _find_source(snapshot: Object) -> Key:
    return snapshot["metadata"]["namespace"], snapshot["spec"]["source"]["persistentVolumeClaimName"]


def _claim_path(key: Key) -> str:
    return f"/api/v1/namespaces/{key[0]}/persistentvolumeclaims/{key[1]}"
