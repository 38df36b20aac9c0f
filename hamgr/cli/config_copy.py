"""Reads the copy of the cluster file from Kubernetes."""

from __future__ import annotations

from contextlib import closing

from hamgr.api.exits import Exit
from hamgr.cli.connection import Target, find_own_namespace, open_kube
from hamgr.cli.exits import CommandError
from hamgr.cli.kubernetes import translate_errors
from hamgr.cluster.config_copy import SECRET_NAME, find_lost_copy, read_copy
from hamgr.kube.errors import NotFound
from hamgr.kube.objects import SECRET
from hamgr.store.revisions import Revision, current, history
from hamgr.store.store import Store


def fetch_lost_copy(where: Target, store: Store) -> Revision:
    """Return the cluster file that etcd has lost; if it has lost none, the last copy. Raises CommandError."""
    namespace, cluster = find_own_namespace(where), store.config.cluster
    with translate_errors(), closing(open_kube(where)) as kube:
        try:
            secret = kube.get(SECRET.path(SECRET_NAME, namespace))
        except NotFound:
            secret = {}
    if copy := find_lost_copy(secret, cluster, history(store) if current(store) else ()) or read_copy(secret, cluster):
        return copy
    text = (
        f"Secret {namespace}/{SECRET_NAME} has no cluster file of {cluster}. Apply your own copy, or run `hamgr adopt` "
        "for each workload; neither restarts a running database"
    )
    raise CommandError(text, Exit.NO_OBJECT)
