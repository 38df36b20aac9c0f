"""Keeps an annotation of a Deployment through `kubectl rollout undo`.

Kubernetes copies a Deployment's annotations to its present ReplicaSet, and never removes them there. An undo replaces
the Deployment's annotations by those of an earlier ReplicaSet.
"""

from collections.abc import Mapping
from contextlib import suppress

from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import DEPLOYMENT, REPLICA_SET, annotations_of, controller_of, name_of, uid_of
from hamgr.protect.workloads.workload import Workload


def annotate_revisions(kube: Kube, workload: Workload, annotations: Mapping[str, str | None]) -> None:
    """Set these annotations on all its ReplicaSets. None removes one."""
    if workload.kind is not DEPLOYMENT:
        return
    for revision in kube.list(REPLICA_SET.collection(workload.namespace)).items:
        differs = any(annotations_of(revision).get(key) != value for key, value in annotations.items())
        if differs and controller_of(revision).get("uid") == uid_of(workload.obj):
            with suppress(NotFound):
                path = REPLICA_SET.path(name_of(revision), workload.namespace)
                kube.patch_merge(path, {"metadata": {"annotations": dict(annotations)}})
