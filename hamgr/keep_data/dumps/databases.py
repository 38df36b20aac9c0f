"""Lists the databases whose dumps the leader follows."""

from hamgr.cluster.cluster import Cluster
from hamgr.keep_data.dumps.watch import Database
from hamgr.kube.objects import PVC, name_of
from hamgr.kube.workloads import find_parent
from hamgr.protect.workloads.catalog import Catalog


def list_databases(cluster: Cluster, catalog: Catalog | None) -> list[Database]:
    """Return the protected workloads with a disk, the pairs and the adopted databases. From any thread."""
    found = []
    for workload in catalog.list_workloads() if catalog else ():
        if workload.kind is PVC:  # its dumps are named after the workload that uses the claim
            parents = {parent for pod in workload.list_server_pods() if (parent := find_parent(pod))}
            found += [Database(workload.id, workload.id, name) for _, name in sorted(parents, key=lambda each: each[1])]
        elif catalog and not workload.is_diskless(catalog.cache):
            found.append(Database(workload.id, workload.id, name_of(workload.obj)))
    for adopted in cluster.names.workloads:
        found.append(Database(adopted.id, adopted.whole, adopted.id.rpartition("/")[2]))
    return found
