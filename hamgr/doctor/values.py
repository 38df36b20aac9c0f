"""Suggests the chart's values for a cluster."""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import NamedTuple

from hamgr.api.requests import Candidate
from hamgr.api.status import some_of
from hamgr.cib.booleans import is_true
from hamgr.cluster.profile_choice import ETCD, LIGHT
from hamgr.fencing.fencer.drivers import STOPPABLE
from hamgr.kube import attachers
from hamgr.kube.csi_sources import csi_source
from hamgr.kube.dns_pods import select_dns_pods
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.namespaces import is_deleted
from hamgr.kube.objects import LEASE, POD, PV, SERVICE, Obj, name_of
from hamgr.kube.platform_pods import list_known_deployments
from hamgr.kube.snapshots import derive_class_kind, find_snapshot_kind

NEVER_SUGGESTED = "kube-system"
"""Whoever may create pods and read Secrets there controls the cluster."""
_NEW_INSTALL = {"profile": LIGHT, "protectOnly": True, "readSecrets": False}
_LEASE_PREFIX = "external-attacher-leader-"
_ABOUT_SECRETS = (
    "With protectOnly, only true lets hamgrd warn that a Secret of the next pod is missing. `protect` and `doctor` "
    "check that with your rights."
)
_ABOUT_RESETS = (
    "Ends the connections to a fenced pod; otherwise clients without timeouts hang after a failover. Adds a DaemonSet "
    "that runs as root on the host's network, with only NET_ADMIN and NET_RAW. Where Pod Security is enforced, hamgr's "
    "namespace needs the level privileged (docs/clients.md)."
)


class Value(NamedTuple):
    key: str
    value: object
    comment: str


def suggest_values(kube: Kube, workloads: Sequence[Candidate], installed: Obj | None = None) -> list[Value]:
    """installed: the present release's values, from which only deleted namespaces are taken away.

    Raises KubeError.
    """
    present = installed or _NEW_INSTALL
    used = {each.workload.partition("/")[0] for each in workloads}
    fenceable = (each for each in workloads if all(finding.code != "unfenceable" for finding in each.findings))
    wanted = {each.workload.partition("/")[0] for each in fenceable} - {NEVER_SUGGESTED}
    namespaces = add_namespaces(present, () if present.get("protectAllNamespaces") else wanted)
    reads_secrets = not present.get("protectOnly") or is_true(str(present.get("readSecrets", True)))
    rights = "delete pods and read Secrets" if reads_secrets else "delete pods"
    about_namespaces = f"hamgrd may {rights} in these namespaces. Remove those that you do not need."
    if deleted := [name for name in namespaces if name not in used and is_deleted(kube, name, or_gone=True)]:
        namespaces = [name for name in namespaces if name not in deleted]
        about_namespaces += f" Left out, because they no longer exist: {some_of(deleted)}."
    if left_out := sorted(used - wanted - set(namespaces)):
        about_namespaces += f" Left out, because the doctor's answer for their workloads is no: {some_of(left_out)}."
    drivers = {
        csi_source(pv).get("driver", "")
        for pv in kube.list(PV.collection()).items
        if (pv["spec"].get("claimRef") or {}).get("namespace") in {*wanted, *namespaces}
    }
    return [
        Value(
            "profile",
            present.get("profile") or ETCD,
            "light runs two or three pods, and needs no disk. It also suits a pair (docs/pair.md#convert).",
        ),
        Value(
            "protectOnly",
            bool(present.get("protectOnly")),
            "true grants only the rights of `protect`. `adopt` and `replicate` need false.",
        ),
        *([Value("readSecrets", reads_secrets, _ABOUT_SECRETS)] if present.get("protectOnly") else ()),
        Value("namespaces", namespaces or ([] if installed else ["default"]), about_namespaces),
        Value("resetConnections", True, _ABOUT_RESETS),
        *(
            Value(each.key, present[each.key], "As installed.") if present.get(each.key) else each
            for each in (*_suggest_for_attacher(kube, drivers), _suggest_for_dns(kube), _suggest_power_fence(drivers))
        ),
        *_suggest_snapshots(kube, is_installed=is_true(str(present.get("scheduleSnapshots", False)))),
        *_suggest_deployments(kube, (installed or {}).get("replaceDeployments") or ()),
    ]


def add_namespaces(values: Obj, more: Iterable[str]) -> list[str]:
    return list(dict.fromkeys((*map(str, values.get("namespaces") or ()), *sorted(more))))


def _suggest_for_attacher(kube: Kube, drivers: Collection[str]) -> Iterator[Value]:
    lone = attachers.find_lone_attachers(attachers.list_attachers(kube))
    if replaceable := [name for name, pod in lone.items() if attachers.is_replaceable(pod)]:
        comment = (
            f"CSI attacher {some_of(replaceable)} runs on one node. If that node dies, no disk moves for about 6 "
            "minutes. true lets hamgrd delete pods in kube-system, so that it can replace the attacher."
        )
    elif lone:
        comment = (
            f"hamgr cannot replace CSI attacher {some_of(list(lone))}. Run it on two nodes, with --leader-election."
        )
    else:
        comment = "Needed only if a CSI attacher in kube-system runs on a single node, and none does."
    yield Value("replaceAttacher", bool(replaceable), comment)
    lease, comment = _find_lease(kube, drivers) if replaceable else ("", "Optional: see docs/reference/fencing.md.")
    yield Value("attacherLease", lease, comment)


def _suggest_for_dns(kube: Kube) -> Value:
    try:
        pods, services = (kube.list(kind.collection(attachers.NAMESPACE)).items for kind in (POD, SERVICE))
    except Forbidden:
        return Value("replaceDns", False, "Not checked: you may not list the pods and Services in kube-system.")
    if not select_dns_pods(pods, services):
        return Value(
            "replaceDns", False, "Needed only if a Deployment in kube-system runs the cluster's DNS; none does."
        )
    comment = (
        "Name lookups fail for about 45 s when a DNS pod dies with a node. true lets hamgrd delete pods in "
        "kube-system, so that it can replace that pod after 10 s."
    )
    return Value("replaceDns", True, comment)


def _suggest_snapshots(kube: Kube, *, is_installed: bool) -> Iterator[Value]:
    try:
        classes = kube.list(derive_class_kind(find_snapshot_kind(kube)).collection()).items
    except Forbidden, NotFound:
        classes = []
    if classes or is_installed:
        comment = "Lets hamgrd create and delete VolumeSnapshots in `namespaces`, for a schedule of snapshots."
        yield Value("scheduleSnapshots", True, comment)


def _suggest_deployments(kube: Kube, listed: Iterable[str]) -> Iterator[Value]:
    """Most clusters need none, and get no such line."""
    try:
        known = list_known_deployments(kube.list(POD.collection(attachers.NAMESPACE)).items)
    except Forbidden:
        known = []
    if names := list(dict.fromkeys((*listed, *known))):
        comment = (
            "A new pod may need these Deployments in kube-system. hamgrd may then delete pods there, so that it can "
            "replace one that dies with a node after 10 s, instead of about 6 minutes."
        )
        yield Value("replaceDeployments", names, comment)


def _find_lease(kube: Kube, drivers: Collection[str]) -> tuple[str, str]:
    """Return the attacher's Lease, which the standard attacher names after its driver, and a comment."""
    try:
        names = {name_of(each) for each in kube.list(LEASE.collection(attachers.NAMESPACE)).items}
    except Forbidden:
        return "", "Not checked: you may not list the Leases in kube-system. A failover can take 15 s longer."
    standard = names.intersection(_LEASE_PREFIX + re.sub("[^a-zA-Z0-9-]", "-", driver) for driver in drivers)
    found = sorted(standard or (name for name in names if "attacher" in name and not name.startswith(_LEASE_PREFIX)))
    if len(found) != 1:
        choice = f"Choose one of {some_of(found)}" if found else "The attacher's Lease was not found"
        return "", f"{choice}. Without it, a failover can take 15 s longer."
    return found[0], (
        "Saves up to 15 s when the attacher dies. In a rare network fault, you may then have to detach a disk by "
        'hand (docs/reference/fencing.md); "" avoids that.'
    )


def _suggest_power_fence(drivers: Collection[str]) -> Value:
    if known := sorted(STOPPABLE.intersection(drivers)):
        comment = (
            f"Recommended: {some_of(known)} may not detach a disk until a hung machine is stopped. To let hamgr stop "
            "it, create a cloud role or a Secret with keys, and name it here (docs/reference/clouds.md)."
        )
        return Value("powerFence", "", comment)
    return Value("powerFence", "", "Stops a hung machine on TKE and EKS. No disk of those clouds was found.")
