"""Finds the databases on a node whose greeting postpones its fence: the protected and the adopted ones."""

from __future__ import annotations

from hamgr.kube.objects import (
    LABEL_CLUSTER,
    LABEL_INSTANCE,
    POD,
    SERVICE,
    is_terminating,
    labels_of,
    name_of,
    namespace_of,
)
from hamgr.kube.pods import address_of, is_parked, is_ready, node_of
from hamgr.nodes.probes import Server
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.servers import find_port, list_servers


def list_database_servers(catalog: Catalog, cluster: str, node: str) -> list[Server]:
    """The instances of a set are left out: its replicas speak for its primary. From any thread."""
    cache = catalog.cache
    protected = (pod for placement in catalog.list_placements(node) for pod in placement.pods)
    managed = (pod for pod in cache.list(POD, labels={LABEL_CLUSTER: cluster}) if node_of(pod) == node)
    adopted = (pod for pod in managed if LABEL_INSTANCE not in labels_of(pod) and not is_parked(pod))
    servers = []
    for pod in (*protected, *adopted):
        is_serving = is_ready(pod) and not is_terminating(pod) and address_of(pod) and list_servers(pod)
        if is_serving and (port := find_port(pod, cache.list(SERVICE, namespace_of(pod)))):
            servers.append(Server(f"{namespace_of(pod)}/{name_of(pod)}", address_of(pod), port))
    return servers
