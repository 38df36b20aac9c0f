"""Why a fence was asked for, refused or failed: codes with data in what is recorded, sentences only for people.

What one level alone says stands in its module of `hamgr.fencing.fencer.levels`; `add` makes that known.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

SICK_NODE = "sick-node"

_TEXTS = {
    # why a fence was asked for
    "node-lost": "node {node} fell silent",
    "node-unseen": "node {node} was never seen",
    "stop-failed": "{resource} could not be stopped on {node}",
    "operator": "asked for by {user}",
    "operator-anyway": "asked for by {user}, who was warned that {doubt}",
    "late-pod": "pod {pod} has appeared on node {node} after the node was fenced",
    "scheduler": "the scheduler requested it: {why}",
    "stranded": "the disks of {workloads} must leave node {node}",
    SICK_NODE: "{workloads} is down: {why}",
    # why a protected workload is skipped
    "detach-no-proof": "a detach would prove nothing: {why}",
    "no-room": "no other node seems to fit ({why}), so it is fenced only when {node} is NotReady",
    "cannot-start": "its old pod is kept, because the replacement cannot start: {why}",
    "first-start": "{why}",
    "until-not-ready": "hamgr waits until {node} is NotReady: {why}",
    "request-hangs": (
        "the Kubernetes API server does not answer the request to {request}; an admission webhook may be down"
    ),
    "loss-not-accepted": "{why}",
    "disk-contested": "hamgr frees the disk as soon as only one pod is left: {why}",
    "node-reopened": "{node} is back and has unmounted the disks, so it may get pods while the detach is awaited",
    "node-returned": "the kubelet of {node} works, so the pod can stay",
    "pod-finalizer": "pod {pod} has the finalizer {finalizer}, which would keep its disk on the dead node",
    "shared-claim": (
        "pod {pod} uses the same claim and is not protected. Delete that pod (with --force if its node is dead), or "
        "protect the claim unless the pod is a Job's"
    ),
    # why a level cannot prove anything here; each level has some of its own
    "cbs-without-csi": (
        "PersistentVolume {pv} is a qcloudCbs volume, and no VolumeAttachment shows that the CBS CSI driver holds it: "
        "a dry run of `protect` prints the steps that make it a CSI volume without copying data"
    ),
    "volume-unprovable": (
        "volume {volume} of pod {pod} is not a CSI volume ({kind}), and hamgr cannot tell when a node can no longer "
        "write to it: mount it readOnly, or use level node, watchdog or manual"
    ),
    "foreign-pod": "pod {pod}, which is not managed by hamgr, uses the same volume {pv} on {node}: stop it, or use "
    "level node",
    "attachment-unguarded": "VolumeAttachment {name} says attached but carries no finalizer of the CSI attacher, so "
    "its disappearance would prove nothing: use level node or manual",
    "no-attachment": (
        "{pv} is in use on {node} without a VolumeAttachment, so a detach cannot be confirmed: if CSI driver {driver} "
        "has attachRequired: false, use level node, watchdog or manual"
    ),
    "node-id-changed": (
        "{pv} is attached to machine {attached_to}, but CSINode {node} now names machine {current}, so the driver "
        "would report a detach without making it: detach the disk from {attached_to} in the cloud console, or "
        "`kubectl delete csinode {node}`"
    ),
    "multi-attach": "claim {claim} is {setting}, so a replacement could write before the detach: use level node",
    "node-restarted": (
        "node {node} has rebooted (boot id {boot_id}) after it was confirmed off, and may run its pods again"
    ),
    "outdated": "node {node} has rebooted or rejoined since this fence began, and now runs pod {pod}, which stays",
    "store-restored": "hamgr's store was restored from a copy, so this fence ends and the node is judged again",
    "device-broken": "{why} (`hamgr fence test {device}` tests it again)",
    "no-pod": "there is no pod to stop on node {node}, so its termination cannot be confirmed",
    "stop-unproved": "pod {pod} is gone, but its kubelet never reported its containers ended",
    # what did not happen in time
    "timeout": "level {level} timed out after {seconds:g} s: {waiting}",
    "kube-unavailable": "the Kubernetes API server could not be reached: {error}",
    "kube-refused": "the Kubernetes API server refused: {error}",
    "internal": "unexpected error: {error}",
    # what is being waited for
    "waiting-grace": "pod {pod} may still be shutting down: its grace period has not ended",
    "waiting-pod-gone": "pod {pod} is still there{why}",
    "waiting-unpark": "parked pod {pod} must be deleted first, or it would get the disk",
    "waiting-detach": "the CSI driver has not confirmed the detach of {pv} from {node}{why}",
    "waiting-unmount": "the kubelet of {node} still reports {pv} in use",
    "waiting-delay": "fencing delay of {seconds:g} s",
    # what was noticed on the way
    "pod-came-back": "a new pod {pod} (UID {uid}) had taken the name; it is fenced as well",
    "replacement-came-back": "pod {pod} of {workload} was placed on the same node; it is fenced as well",
    "attachment-came-back": "a new VolumeAttachment of {pv} (UID {uid}) had appeared; it is deleted as well",
    "taint-not-needed": (
        "node {node} still counts as Ready, so it cannot be tainted out-of-service: its volumes are detached one by one"
    ),
    "taint-withheld": "node {node} is not tainted out-of-service, which would free all of its disks: {why}",
    "comes-back": "pods or VolumeAttachments deleted from node {node} keep being recreated",
    "release-late": "not released in time: {waiting}",
    "superseded": "fence {fence} has replaced it: an operator has confirmed that {node} is off",
    # the guard
    "etcd-stale": "our view of the store is {seconds:.1f} s old: the leader itself may be cut off",
    "api-stale": "our view of the Kubernetes API is {seconds:.1f} s old: the leader itself may be cut off",
    "most-nodes-bad": "{bad} of {total} nodes are unreachable: the leader itself may be cut off",
    "storm": "{count} nodes were fenced within {interval:g} s, as many as fencing.max-fences allows: next one in "
    "{retry_in:.0f} s",
    "disk-doomed": "{why}",
    "maintenance": "the cluster is in maintenance mode",
    "node-maintenance": "node {node} is in maintenance mode",
    "fence-loop": "node {node} was fenced {count} times within {interval:g} s: next attempt in {retry_in:.0f} s",
    "fences-failed": "the last fences of node {node} have failed ({count} in a row): next attempt in {retry_in:.0f} s, "
    "or as soon as something changes",
    # unfence
    "not-ready": "node {node} is not Ready: check its kubelet",
    "same-boot": (
        "node {node} has not restarted since it was fenced: reboot it, or `hamgr unfence {node}` if none of its old "
        "pods runs there any more"
    ),
    "pod-still-there": "pod {pod} is still on node {node}: its finalizers and events show what holds it",
    "volume-still-used": (
        "node {node} still reports {pv} in use: its kubelet has to unmount it; if it does not, reboot it"
    ),
    "not-reported": (
        "node {node} has not reported what it has mounted since {pv} was detached from it: its kubelet does so within "
        "ten seconds; if it does not, check the kubelet, or reboot {node}"
    ),
}


@dataclass(frozen=True, slots=True)
class Reason:
    """A code with its data."""

    code: str
    data: Mapping[str, Any] = field(default_factory=dict)

    def __str__(self) -> str:
        return render(self.code, self.data)


def add(texts: Mapping[str, str]) -> None:
    """Make more codes known. Raises ValueError for one that means something else already."""
    for code, text in texts.items():
        if _TEXTS.setdefault(code, text) != text:
            raise ValueError(f"the code {code} is taken")


def reason(code: str, **data: Any) -> Reason:
    """A reason, checked against the table of codes: raises KeyError for an unknown code."""
    if code not in _TEXTS:
        raise KeyError(code)
    return Reason(code, data)


def drop_numbers(text: str) -> str:
    """Return what stays the same when a message is repeated with another time, count or request id."""
    return re.sub(r"[\w-]*\d[\w.-]*", "", text)


def render(code: str, data: Mapping[str, Any]) -> str:
    """The sentence for a code; never fails, since records of other versions are rendered too."""
    try:
        return _TEXTS[code].format(**data)
    except KeyError, ValueError, IndexError, TypeError:
        told = ", ".join(f"{key}={value}" for key, value in data.items())
        return f"{code} ({told})" if told else code
