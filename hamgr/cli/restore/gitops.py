"""Refuses a restore while Argo CD or Flux could create the claim anew, with an empty disk."""

from collections.abc import Iterator

from hamgr.cli.disks.subject import Subject
from hamgr.doctor.lenders import find_manager
from hamgr.keep_data.snapshots.snapshot import SnapshotError
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import Kind, Obj, annotations_of, labels_of, listed_in, name_of, namespace_of

_APPLICATION = Kind("Application", "/apis/argoproj.io/v1alpha1", "applications")
_FLUX_KINDS = {  # by the prefix of the labels that Flux puts on what it deploys
    "kustomize.toolkit.fluxcd.io": Kind("Kustomization", "/apis/kustomize.toolkit.fluxcd.io/v1", "kustomizations"),
    "helm.toolkit.fluxcd.io": Kind("HelmRelease", "/apis/helm.toolkit.fluxcd.io/v2", "helmreleases"),
}
_UNSEEN = "hamgr cannot see whether it is paused, so then add --gitops-paused"


def require_paused(kube: Kube, subject: Subject, *, is_vouched: bool) -> list[str]:
    """Return the tools that deploy the workload or its claim. Raises SnapshotError, KubeError.

    is_vouched: the user says that a tool whose state cannot be read is paused.
    """
    objects = [subject.workload.obj, *filter(None, [subject.claim])]
    tools = sorted({find_manager(each) for each in objects} & {"Argo CD", "Flux"})
    steps = list(_list_flux_steps(kube, objects, is_vouched=is_vouched)) if "Flux" in tools else []
    if "Argo CD" in tools:
        steps += _list_argo_steps(kube, subject, is_vouched=is_vouched)
    if steps:
        raise SnapshotError(
            f"{' and '.join(tools)} could create claim {subject.claim_name} anew, with an empty disk. "
            + ". ".join(dict.fromkeys(steps))
        )
    return tools


def _list_flux_steps(kube: Kube, objects: list[Obj], *, is_vouched: bool) -> Iterator[str]:
    for labels in map(labels_of, objects):
        for prefix, kind in _FLUX_KINDS.items():
            name, namespace = labels.get(f"{prefix}/name"), labels.get(f"{prefix}/namespace", "flux-system")
            if not name:
                continue
            step = f"Pause it with `flux suspend {kind.name.lower()} {name} -n {namespace}`"
            try:
                if not kube.get(kind.path(name, namespace))["spec"].get("suspend"):
                    yield step
            except Forbidden, NotFound:  # Flux may run in another cluster
                if not is_vouched:
                    yield f"{step}. {_UNSEEN}"


def _list_argo_steps(kube: Kube, subject: Subject, *, is_vouched: bool) -> Iterator[str]:
    try:
        owners = [each for each in kube.list(_APPLICATION.collection()).items if _deploys(each, subject)]
    except Forbidden, NotFound:
        owners = []
    if not owners and not is_vouched:  # Argo CD may run in another cluster
        yield f"Pause it with `argocd app set APPLICATION --sync-policy none`. {_UNSEEN}"
    for application in filter(_may_sync, owners):
        patch = """--type=merge -p '{"spec":{"syncPolicy":{"automated":null}}}'"""
        command = (
            f"kubectl patch applications.argoproj.io {name_of(application)} -n {namespace_of(application)} {patch}"
        )
        yield (
            f"End its automated sync with `{command}`, and let a running sync finish. If an ApplicationSet or another "
            "Application manages it, pause that first"
        )


def _deploys(application: Obj, subject: Subject) -> bool:
    own = {("PersistentVolumeClaim", subject.claim_name), (subject.workload.kind.name, name_of(subject.workload.obj))}
    resources = listed_in(application.get("status") or {}, "resources")
    return any(each.get("namespace") == subject.namespace and (each["kind"], each["name"]) in own for each in resources)


def _may_sync(application: Obj) -> bool:
    """An automated sync without selfHeal still runs with the next commit."""
    if annotations_of(application).get("argocd.argoproj.io/skip-reconcile") == "true":
        return False
    automated = (application["spec"].get("syncPolicy") or {}).get("automated")
    return bool(application.get("operation")) or (automated is not None and automated.get("enabled") is not False)
