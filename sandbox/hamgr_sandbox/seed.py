"""What installations bring to a cluster: a CSI driver's objects, which make the sandbox's disks usable, and hamgr's own
namespace."""

import asyncio
from pathlib import Path

from tenacity import AsyncRetrying, retry_if_exception, stop_after_delay, wait_fixed

from hamgr_sandbox.client import ApiError, Client, Object
from hamgr_sandbox.disks import DRIVER
from hamgr_sandbox.snapshotter import make_install

STORAGE_CLASS = "sandbox-disk"
ZONAL_CLASS = "sandbox-zonal"
"""Its volumes exist in one zone only, that of the node which is selected for their first consumer."""

DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"

_OBJECTS: tuple[tuple[str, Object], ...] = (
    ("/api/v1/namespaces", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "hamgr-system"}}),
    (
        "/apis/storage.k8s.io/v1/csidrivers",
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "CSIDriver",
            "metadata": {"name": DRIVER},
            "spec": {"attachRequired": True, "podInfoOnMount": False, "fsGroupPolicy": "File"},
        },
    ),
    (
        "/apis/storage.k8s.io/v1/storageclasses",
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {
                "name": STORAGE_CLASS,
                "annotations": {"storageclass.kubernetes.io/is-default-class": "true"},
            },
            "provisioner": DRIVER,
            "reclaimPolicy": "Delete",
            "volumeBindingMode": "Immediate",
        },
    ),
    (
        "/apis/storage.k8s.io/v1/storageclasses",
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": ZONAL_CLASS},
            "provisioner": DRIVER,
            "parameters": {"zonal": "true"},
            "reclaimPolicy": "Delete",
            "volumeBindingMode": "WaitForFirstConsumer",
        },
    ),
)


def install(kubeconfig: Path, snapshot_version: str = "v1") -> None:
    """Create what is missing. Idempotent. Raises ApiError."""
    asyncio.run(_install(kubeconfig, snapshot_version))


async def _install(kubeconfig: Path, snapshot_version: str) -> None:
    snapshots = make_install(snapshot_version)
    async with Client.from_kubeconfig(kubeconfig) as client:
        for definition in (snapshots.definition, snapshots.class_definition):
            await _create(client, DEFINITIONS, definition)
        for path, item in _OBJECTS:
            await _create(client, path, item)
        # A real API server serves a new kind a moment after its definition.
        is_unserved = retry_if_exception(lambda error: isinstance(error, ApiError) and error.code in (404, 405))
        retrying = AsyncRetrying(retry=is_unserved, wait=wait_fixed(0.1), stop=stop_after_delay(30), reraise=True)
        await retrying(_create, client, snapshots.classes, snapshots.snapshot_class)


async def _create(client: Client, path: str, item: Object) -> None:
    try:
        await client.post(path, item)
    except ApiError as error:
        if error.reason != "AlreadyExists":
            raise
