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
from hamgr.kube.volumes import claims_of
from hamgr.nodes.probes import Server
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.servers import find_port, list_servers


def list_database_servers(catalog: Catalog, cluster: str, node: str) -> list[Server]:
    """The instances of a set are left out: its replicas speak for its primary. From any thread.

    Protected pods without a disk count only on a node without a database, whose failover they must never delay.
    """
    cache, placements = catalog.cache, catalog.list_placements(node)
    managed = [pod for pod in cache.list(POD, labels={LABEL_CLUSTER: cluster}) if node_of(pod) == node]
    if placements or any(map(claims_of, managed)):
        protected = (pod for placement in placements for pod in placement.pods)
        adopted = (pod for pod in managed if LABEL_INSTANCE not in labels_of(pod) and not is_parked(pod))
        pods = list(filter(list_servers, (*protected, *adopted)))
    else:
        pods = [pod for pod in catalog.list_diskless_pods(with_dns=False) if node_of(pod) == node]
    servers = []
    for pod in pods:
        is_serving = is_ready(pod) and not is_terminating(pod) and address_of(pod)
        if is_serving and (port := find_port(pod, cache.list(SERVICE, namespace_of(pod)))):
            servers.append(Server(f"{namespace_of(pod)}/{name_of(pod)}", address_of(pod), port))
    return servers
