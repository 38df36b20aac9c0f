"""Closes a node to the databases, as a cluster's other users do."""

from contextlib import suppress
from enum import StrEnum

from hamgr.kube.objects import NODE
from hamgr.kube.occupants import parse_amounts
from hamgr_sandbox.campaign.harness import PODS, Harness
from hamgr_sandbox.client import ApiError

SERVER_MEMORY = 256 << 20  # what a database requests, and more than a full node has left
_TAINT = {"key": "example.com/batch", "effect": "NoSchedule"}
_FILLER = "filler"


class Closure(StrEnum):
    TAINTED = "tainted"
    CORDONED = "cordoned"
    FULL = "full"


def close_node(harness: Harness, node: str, closure: Closure) -> None:
    """Raises ApiError."""
    found = harness.request("get", NODE.path(node))
    if closure is Closure.TAINTED:
        harness.request("patch", NODE.path(node), {"spec": {"taints": [*found["spec"].get("taints", ()), _TAINT]}})
    elif closure is Closure.CORDONED:
        harness.request("patch", NODE.path(node), {"spec": {"unschedulable": True}})
    else:
        allocatable = parse_amounts(found["status"]["allocatable"])["memory"] // 1000
        resources = {"requests": {"memory": str(allocatable - SERVER_MEMORY // 2)}}
        container = {"name": _FILLER, "image": "busybox", "command": ["sleep", "3600"], "resources": resources}
        spec = {"nodeName": node, "containers": [container], "terminationGracePeriodSeconds": 0}
        harness.request("post", PODS, {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": _FILLER}, "spec": spec})


def open_node(harness: Harness, node: str) -> None:
    """Undo any closure. Raises ApiError."""
    taints = harness.request("get", NODE.path(node))["spec"].get("taints", ())
    others = [taint for taint in taints if taint["key"] != _TAINT["key"]]
    harness.request("patch", NODE.path(node), {"spec": {"taints": others or None, "unschedulable": None}})
    with suppress(ApiError):  # there is none
        harness.request("delete", f"{PODS}/{_FILLER}")
