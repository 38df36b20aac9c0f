"""A protected single MariaDB that runs on the node of a pair's primary."""

import time
from collections.abc import Iterator
from functools import partial
from typing import Any

import yaml

from hamgr.kube.objects import DEPLOYMENT, name_of
from hamgr.kube.pods import is_ready, node_of
from hamgr_sandbox.campaign.harness import PODS, Harness
from hamgr_sandbox.campaign.orders import Undo
from hamgr_sandbox.campaign.schedule import Fault, Kind
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.examples import PROTECTED, example_objects

TWIN = "twin"
_CLAIM = f"{TWIN}-data"
# Without it, a power failure can destroy the tables that the clients have just swapped (docs/risks.md).
_BINARY_LOG = ("--log-bin=twin-bin", "--sync-binlog=1")
_MOVE_S = 90.0
_LOOK_S = 0.25


def list_twin_objects() -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the example's claim, Deployment and Service under the twin's name. It shares the pair's Secret."""
    renamed = {
        "name: mariadb-data": f"name: {_CLAIM}",
        "Name: mariadb-data": f"Name: {_CLAIM}",
        "app: mariadb": "app: twin",
    }
    for collection, example in example_objects(PROTECTED.objects):
        text = yaml.safe_dump(example)
        for old, new in renamed.items():
            text = text.replace(old, new)
        obj = yaml.safe_load(text)
        if obj["kind"] == DEPLOYMENT.name:
            obj["metadata"] = {"name": TWIN, "labels": {"hamgr.io/protect": "true"}}
            obj["spec"]["replicas"] = 1
            obj["spec"]["template"]["spec"]["containers"][0]["args"] = list(_BINARY_LOG)
        elif obj["kind"] == "Service":
            obj["metadata"] = {"name": TWIN}
            obj["spec"] = {"type": "LoadBalancer", "selector": {"app": TWIN}, "ports": [{"port": 3306}]}
        if obj["kind"] != "Secret":
            yield collection, obj


def locate_twin(harness: Harness) -> tuple[str, int]:
    """Raises ApiError, and OSError while its Service has no address."""
    if (address := harness.sandbox.load_balancer_address(TWIN)) is None:
        raise ConnectionRefusedError("the twin's Service has no address yet")
    return address


def move_twin(harness: Harness, node: str) -> None:
    """Restart it on that node, which it only prefers, so that it can fail over. Raises TimeoutError."""
    if _find_ready_node(harness) == node:
        return
    term = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [node]}]}
    preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": term}]}
    template = {
        "metadata": {"annotations": {"moved": str(time.time())}},
        "spec": {"affinity": {"nodeAffinity": preferred}},
    }
    harness.request("patch", DEPLOYMENT.path(TWIN, "default"), {"spec": {"template": template}})
    until = time.monotonic() + _MOVE_S
    while _find_ready_node(harness) != node:
        if time.monotonic() > until:
            raise TimeoutError(f"the twin has not started on {node}")
        time.sleep(_LOOK_S)


def strike_twin(harness: Harness, fault: Fault, _node: str) -> Undo | None:
    """Do to the twin's pod or disk what the same fault does to the primary's."""
    if fault.kind is Kind.DISK_HUNG:
        harness.sandbox.storage.stall(_CLAIM)
        return partial(harness.sandbox.storage.unstall, _CLAIM)
    if (pod := next(iter(_list_pods(harness)), None)) is None:
        raise SandboxError("the twin has no pod")
    if fault.kind is Kind.POD_DELETED:
        harness.request("delete", f"{PODS}/{name_of(pod)}")
    else:
        harness.sandbox.kill_container(name_of(pod))
    return None


def _list_pods(harness: Harness) -> list[dict[str, Any]]:
    return list(harness.request("get", f"{PODS}?labelSelector=app%3D{TWIN}")["items"])


def _find_ready_node(harness: Harness) -> str:
    return next(map(node_of, filter(is_ready, _list_pods(harness))), "")
