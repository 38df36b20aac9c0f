"""The checks of disks that protected workloads and resources share. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from hamgr.api.status import Finding
from hamgr.cib.instances import base_of
from hamgr.cluster.claims import Claim
from hamgr.doctor.facts import Facts
from hamgr.kube.objects import PV, PVC, VOLUME_ATTACHMENT, Obj, name_of
from hamgr.kube.occupants import parse_amounts
from hamgr.kube.volumes import (
    UnusableVolume,
    Volume,
    access_modes,
    attached_pv,
    attachment_of,
    is_for_one_writer,
    volume_of,
)

_EACH_NAMED = 3
RETAIN = """`kubectl patch pv {pv} -p '{{"spec":{{"persistentVolumeReclaimPolicy":"Retain"}}}}'`"""


def check_protected_disks(facts: Facts) -> Iterator[Finding]:
    """Yield the findings that the disks of resources get too."""
    cache = facts.cache
    disks = {
        (each.namespace, claim): (cache.get(PVC, claim, each.namespace), pv)
        for each in facts.protected
        for claim, pv in each.volumes.items()
    }
    if disks:
        yield from doubled_disks(disks, cache.list(PV))
        attachments = cache.list(VOLUME_ATTACHMENT)
        for subject in facts.protected if any(attached_twice(disks, attachments)) else ():
            own = {(subject.namespace, claim): disks[subject.namespace, claim] for claim in subject.volumes}
            yield from (replace(each, resource=subject.id) for each in attached_twice(own, attachments))
        yield from reclaim_policies(disks)


def check_replica_sizes(facts: Facts) -> Iterator[Finding]:
    """Compare the volumes, not the requests: a claim that asks for more may not have grown."""
    for primary in (each for each in facts.resources if each.is_serving_instance):
        replicas = (each for each in facts.resources if base_of(each.id) == base_of(primary.id))
        for replica in (each for each in replicas if len(each.volumes) == len(primary.volumes)):
            for (claim, pv), primarys in zip(replica.volumes.items(), primary.volumes.values(), strict=True):
                has, needs = (each["spec"].get("capacity") or {} for each in (pv, primarys))
                if 0 < parse_amounts(has)["storage"] < parse_amounts(needs)["storage"]:
                    patch = json.dumps({"spec": {"resources": {"requests": needs}}}, separators=(",", ":"))
                    text = (
                        f"the disk of {replica.id} has {has['storage']} and the primary's has {needs['storage']}, so "
                        "the replica fills up first. Grow it (docs/modes/replication.md#grow-the-disks): "
                        f"`kubectl -n {replica.namespace} patch pvc {claim} -p '{patch}'`"
                    )
                    yield Finding("replica-disk-small", text, resource=replica.id)


def doubled_disks(claims: Mapping[Claim, tuple[Obj | None, Obj | None]], pvs: Iterable[Obj]) -> Iterator[Finding]:
    """One disk under two PersistentVolumes: Kubernetes takes them for two."""
    names: dict[tuple[str, str], list[str]] = {}
    for volume in filter(None, map(read_volume, pvs)):
        names.setdefault((volume.driver, volume.handle), []).append(volume.pv)
    for claim, (_, pv) in claims.items():
        if pv is None or (own := read_volume(pv)) is None:
            continue
        for name in names.get((own.driver, own.handle), ()):
            if name != own.pv:
                text = (
                    f"PersistentVolumes {own.pv} (claim {'/'.join(claim)}) and {name} are the same disk (driver "
                    f"{own.driver}, handle {own.handle}): delete all but one"
                )
                yield Finding("disk-doubled", text)


def attached_twice(
    claims: Mapping[Claim, tuple[Obj | None, Obj | None]], attachments: Iterable[Obj]
) -> Iterator[Finding]:
    """Disks for one writer that their driver has attached to several nodes: all that keeps a parked pod from running is
    that it does not."""
    nodes: dict[str, list[str]] = {}
    for va in attachments:
        if (found := attachment_of(va)).attached:
            nodes.setdefault(attached_pv(va), []).append(found.node)
    for claim, (pvc, pv) in claims.items():
        if pv is not None and is_for_one_writer(access_modes(pvc)) and len(there := nodes.get(name_of(pv), [])) > 1:
            text = (
                f"the disk of claim {'/'.join(claim)} is attached to {' and '.join(sorted(there))} at once, so that "
                "two could write to it: on the node where it is not started, delete its pod and then its "
                "VolumeAttachment. A driver that allows this does not belong in `fencing.drivers`"
            )
            yield Finding("disk-attached-twice", text)


def reclaim_policies(claims: Mapping[Claim, tuple[Obj | None, Obj | None]]) -> Iterator[Finding]:
    """PersistentVolumes whose data go with their claim. One finding for all, if they are many."""
    policies = ((claim, pv) for claim, (_, pv) in claims.items() if pv is not None)
    found = [(c, pv) for c, pv in policies if (pv.get("spec") or {}).get("persistentVolumeReclaimPolicy") == "Delete"]
    if len(found) > _EACH_NAMED:
        text = (
            f"{len(found)} PersistentVolumes have reclaim policy Delete (`kubectl get pv`): their data is deleted "
            "with their"
        )
        yield Finding("reclaim-policy-delete", f"{text} claims. To keep it, run for each: {RETAIN.format(pv='NAME')}")
        return
    for claim, pv in found:
        text = (
            f"PersistentVolume {name_of(pv)} has reclaim policy Delete: the data of claim {'/'.join(claim)} is "
            f"deleted with the claim. To keep it: {RETAIN.format(pv=name_of(pv))}"
        )
        yield Finding("reclaim-policy-delete", text)


def read_volume(pv: Obj) -> Volume | None:
    try:
        return volume_of(pv)
    except UnusableVolume:
        return None
