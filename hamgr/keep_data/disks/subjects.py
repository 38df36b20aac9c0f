"""The claims whose free space is watched, each with the workload that uses it."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from hamgr.api.status import AdoptedWorkload
from hamgr.cib.instances import base_of
from hamgr.kube.volumes import Claim
from hamgr.protect.workloads.catalog import Catalog


class Subject(NamedTuple):
    """What gets one warning: a claim, or both claims of a pair, the replica's first.

    key: its name in the store. resource: the name under which findings list its workload.
    """

    key: str
    workload: str
    resource: str
    claims: tuple[Claim, ...]


def list_protected(catalog: Catalog) -> Iterator[Subject]:
    for workload in catalog.list_workloads():
        for name in sorted(workload.list_own_claims()):  # a disk that is only read may be full by design
            yield Subject(f"{workload.namespace}/{name}", workload.id, workload.id, ((workload.namespace, name),))


def list_adopted(workloads: Iterable[AdoptedWorkload], used: Mapping[str, Sequence[Claim]]) -> Iterator[Subject]:
    """used: the claims of each instance of a resource."""
    for workload in workloads:
        primary = workload.primary.partition(":")[2]
        disks = sorted(
            (name for name in used if base_of(name) in workload.disks),
            key=lambda name: name.partition(":")[2] == primary,
        )
        claims = tuple(dict.fromkeys(claim for name in disks for claim in used[name]))
        if workload.is_pair and claims:
            yield Subject(workload.id, workload.id, workload.whole, claims)
        else:
            yield from (Subject("/".join(claim), workload.id, workload.whole, (claim,)) for claim in claims)
