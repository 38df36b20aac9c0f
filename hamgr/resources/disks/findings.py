"""What people should know about the disks of a cluster's resources, by the objects of Kubernetes. Pure."""

from collections.abc import Collection, Iterable, Iterator, Mapping

from hamgr.api.part_names import NO_NAMES, Names
from hamgr.api.status import CRITICAL, WARNING, Finding
from hamgr.cib.instances import number_of
from hamgr.cluster.disk_findings import read_volume
from hamgr.cluster.pod_specs import Source
from hamgr.kube.claim_marks import read_marks
from hamgr.kube.downgrades import is_held_back
from hamgr.kube.objects import (
    ANNOTATION_LENT,
    ANNOTATION_REJECTED,
    LABEL_CLUSTER,
    LABEL_RESOURCE,
    Obj,
    annotations_of,
    instance_of,
    is_instance,
    is_terminating,
    labels_of,
    lent_template,
    name_of,
    namespace_of,
)
from hamgr.kube.pods import has_ended, has_run, node_of
from hamgr.kube.reclaim import spell_retain_command
from hamgr.kube.volumes import (
    Claim,
    access_modes,
    before_scaling,
    claims_of,
    explain_multi_attach,
    is_for_one_writer,
)
from hamgr.kube.workloads import is_adopted
from hamgr.resources.claims import Sharing, listed


def foreign_users(pods: Iterable[Obj], claims: Iterable[Claim], cluster: str) -> Iterator[Finding]:
    """Pods that are not hamgr's and use its claims: by day a second writer, at a failover what keeps it from ending."""
    for pod, used in foreign_pods(pods, claims, cluster):
        text = (
            f"{foreign_use(pod, used)}: it is a second writer whenever the disk is on its node, and it blocks starts "
            "and volume fencing; delete it and the workload that creates it"
        )
        yield Finding("foreign-user", text, node=node_of(pod))


def foreign_pods(pods: Iterable[Obj], claims: Iterable[Claim], cluster: str) -> Iterator[tuple[Obj, Claim]]:
    """The same pods, each with the first of these claims that it uses."""
    wanted = set(claims)
    for pod in pods:
        used = next(((namespace_of(pod), c) for c in claims_of(pod) if (namespace_of(pod), c) in wanted), None)
        audited = is_instance(pod, cluster) and instance_of(pod)
        if used is not None and not audited and node_of(pod) and not has_ended(pod):
            yield pod, used


def foreign_use(pod: Obj, claim: Claim) -> str:
    """One of them, for people."""
    return (
        f"pod {namespace_of(pod)}/{name_of(pod)} on {node_of(pod)} uses claim {'/'.join(claim)} and is not managed by "
        "hamgr"
    )


def busy_workloads(
    lenders: Mapping[str, Source], workloads: Mapping[Source, Obj], names: Names = NO_NAMES
) -> Iterator[Finding]:
    """Workloads that lend their template and make pods of their own, or may delete claims. lenders: by resource."""
    for resource, source in lenders.items():
        found = workloads.get(source)
        if found is None:
            continue
        asked = (found.get("spec") or {}).get("replicas")
        asked = 1 if asked is None else asked
        if asked and not is_adopted(found):
            text = (
                f"{source[1]} in namespace {source[0]}, whose template {_name_user(resource, names)} uses, asks for "
                f"{asked} replicas of its own: {before_scaling(found)}`kubectl -n {source[0]} scale {source[1]} "
                "--replicas=0`, and keep autoscalers off it"
            )
            yield Finding("busy-workload", text, resource=resource)
        elif number_of(resource) is not None and (first := before_scaling(found)):
            name = names.briefly(resource)
            text = f"{source[1]} in namespace {source[0]} is the template of a set: {first}{name} keeps its data"
            yield Finding("busy-workload", text, resource=resource)


def missing_workloads(
    lenders: Mapping[str, Source], missing: Collection[Source], names: Names = NO_NAMES
) -> Iterator[Finding]:
    """Workloads that are to lend their template and do not exist: nothing else tells before the next start."""
    for resource, source in lenders.items():
        if source in missing:
            owner = names.find_owner(resource)
            stop = f"To stop it for good: `hamgr release {source[1]} -n {source[0]}`"
            if owner is not None and owner.is_pair:
                stop = "Apply the pair's manifest again, with `replicas: 0`"
            text = (
                f"{source[1]} in namespace {source[0]}, whose template {_name_user(resource, names)} uses, does not "
                f"exist: {names.briefly(resource)} can neither start nor fail over until it is applied. {stop}"
            )
            yield Finding("missing-workload", text, resource=resource)


def _name_user(resource: str, names: Names) -> str:
    """Return who uses a template. An adopted workload would otherwise be said to use its own."""
    return "hamgr" if names.find_owner(resource) else resource


def misfit_templates(misfits: Mapping[str, str], names: Names = NO_NAMES) -> Iterator[Finding]:
    """New templates that fit no available node. misfits: the reason, by resource."""
    for resource, why in misfits.items():
        name = names.of(resource)
        text = f"the new template of {name} fits no available node ({why}): it cannot be restarted or moved"
        yield Finding("start-impossible", f"{text}, and fails over with the previous one", resource=resource)


def shared_disk_findings(shared: Iterable[Sharing]) -> Iterator[Finding]:
    """A second user of a disk: a warning, since it is not started; critical where both run."""
    for entry in shared:
        then = "both run: stop one" if entry.both else f"{listed(entry.others)} cannot start alongside {entry.first}"
        text = f"{entry.why}: {then}. Give each a claim of its own, or merge them into one pod"
        severity = CRITICAL if entry.both else WARNING
        yield Finding("disk-shared", text, severity, entry.others[0])


def doomed_disk(claim: Claim, pvc: Obj | None, pv: Obj | None) -> str:
    """Why the disk of a claim is about to be destroyed, and the way out; empty: it is not."""
    told = "/".join(claim)
    named = name_of(pv) if pv is not None else "its PersistentVolume"
    if pvc is not None and is_terminating(pvc) and (pair := read_marks(pvc).pair):
        return (
            f"claim {told} is being deleted: kubelets refuse new pods with it, so its server cannot restart or fail "
            f"over. To create it again on the same disk, run `hamgr replicate {pair} -n {claim[0]}`"
        )
    if pvc is not None and is_terminating(pvc):
        return (
            f"claim {told} is being deleted: kubelets refuse new pods with it, so nothing can start or fail over. "
            f"Keep the data: `{spell_retain_command(named)}`, then create a new claim with volumeName {named} "
            "(clear the PersistentVolume's spec.claimRef.uid first), and name that one in the cluster file. If the "
            "deletion is intended, as for a restore: use hamgr's commands `disable` and `unmanage` on the resources "
            "that use it"
        )
    if pv is not None and is_terminating(pv):
        return (
            f"PersistentVolume {named} of claim {told} is being deleted: it cannot be attached again, so nothing can "
            f"fail over. Keep the data: `{spell_retain_command(named)}`, then back it up, and create a new "
            "PersistentVolume with the same driver and handle"
        )
    return ""


def doomed_disks(claims: Mapping[Claim, tuple[Obj | None, Obj | None]]) -> Iterator[Finding]:
    """A claim or PersistentVolume that is being deleted: critical at once."""
    for claim, (pvc, pv) in claims.items():
        if why := doomed_disk(claim, pvc, pv):
            yield Finding("disk-doomed", why)


def multi_attach_disks(claims: Mapping[Claim, tuple[Obj | None, Obj | None]]) -> Iterator[Finding]:
    """Disks for one writer whose PersistentVolume allows more."""
    for claim, (pvc, pv) in claims.items():
        if (
            pv is not None
            and is_for_one_writer(access_modes(pvc))
            and (volume := read_volume(pv))
            and volume.multi_attach
        ):
            text = (
                f"claim {'/'.join(claim)} is for one writer, but its PersistentVolume {volume.pv} is "
                f"{', '.join(access_modes(pv))}: Kubernetes would give it to any pod on another node as well, so no "
                "pod is parked and a failover takes up to 10 s longer. Set only ReadWriteOnce in both"
            )
            if (setting := explain_multi_attach(pv)) != ", ".join(access_modes(pv)):
                text = (
                    f"PersistentVolume {volume.pv} of claim {'/'.join(claim)} is {setting}: the storage would not "
                    "refuse a second node, so no pod is parked. Use a plain disk, or put fencing level node first"
                )
            yield Finding("disk-multi-attach", text)


def changed_templates(
    pods: Iterable[Obj],
    lenders: Mapping[str, Source],
    workloads: Mapping[Source, Obj],
    cluster: str,
    names: Names = NO_NAMES,
) -> Iterator[Finding]:
    """Instances that run by a template which has changed since."""
    for pod in pods:
        source = lenders.get(instance_of(pod))
        lent, workload = annotations_of(pod).get(ANNOTATION_LENT), workloads.get(source) if source else None
        ours = labels_of(pod).get(LABEL_CLUSTER) == cluster and has_run(pod) and not has_ended(pod)
        if source is None or workload is None or not ours or not lent or lent == lent_template(workload):
            continue
        name = names.briefly(instance_of(pod))
        automatic = "an automatic restart once its checks pass"
        by_hand = f"{names.command('restart', labels_of(pod)[LABEL_RESOURCE])} or a planned move"
        text = (
            f"the template of {source[1]} has changed since {name} was started{_other_image(pod, workload)}: it takes "
            f"effect with {automatic if is_adopted(workload) else by_hand}, not in a failover"
        )
        if is_held_back(pod, workload):
            text = f"the template of {source[1]} has an older image{_other_image(pod, workload)}, which is refused"
        if annotations_of(pod).get(ANNOTATION_REJECTED) == lent_template(workload):
            text = (
                f"the new template of {source[1]} failed to start, so {name} runs the previous one: see "
                "`hamgr events`, and correct the template before the next restart or move"
            )
        yield Finding("template-changed", text, resource=instance_of(pod), node=node_of(pod))


def _other_image(pod: Obj, workload: Obj) -> str:
    spec = ((workload.get("spec") or {}).get("template") or {}).get("spec") or {}
    wanted = {container.get("name"): container.get("image") for container in spec.get("containers") or []}
    changed = [
        f"{container['image']} -> {wanted[container['name']]}"
        for container in pod["spec"]["containers"]
        if wanted.get(container["name"], container["image"]) != container["image"]
    ]
    return f" ({', '.join(changed)})" if changed else ""
