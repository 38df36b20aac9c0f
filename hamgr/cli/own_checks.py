"""Rehearses the next pods of protected workloads with the caller's rights, where hamgrd's were not enough."""

from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from dataclasses import replace
from functools import partial
from itertools import chain

from hamgr.api.codes import COMMITS_UNSYNCED, DATA_UNSURE, LOSS_NOT_ACCEPTED, REHEARSED_BY_CALLER, YES, look_up
from hamgr.api.status import Finding
from hamgr.cli.connection import Target
from hamgr.doctor.next_pod import INCONCLUSIVE, rehearse_next_pod
from hamgr.kube.at_once import at_once
from hamgr.kube.connection import KubeConfig
from hamgr.kube.errors import KubeError
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import POD
from hamgr.protect.workloads.workload import Workload, parse_reference

_MOST = 20
BY_CALLER = "next pods, with your rights"


def rehearse_as_caller(where: Target, known: Iterable[Finding]) -> list[Finding]:
    """Return what the caller can add to hamgrd's findings. Without a kubeconfig, hamgrd's notices stand alone."""
    known = list(known)
    names = list(dict.fromkeys(each.resource for each in known if each.code in INCONCLUSIVE and "/" in each.resource))
    texts = {each.text for each in known}

    def rehearse(kube: Kube, name: str) -> list[Finding]:
        with suppress(KubeError):
            return list(_rehearse(kube, name, texts))
        return []

    if names:
        with suppress(KubeError), closing(Kube(where.kubernetes or KubeConfig())) as kube:
            return list(chain.from_iterable(at_once(partial(rehearse, kube.rehearse()), names[:_MOST])))
    return []


def _rehearse(kube: Kube, name: str, known_texts: set[str]) -> Iterator[Finding]:
    namespace, kind, short = parse_reference(name)
    workload = Workload.collect(kind, kube.get(kind.path(short, namespace)), kube.list(POD.collection(namespace)).items)
    found = list(rehearse_next_pod(kube, workload))
    problems = (each for each in found if look_up(each.code).answer != YES or each.code == COMMITS_UNSYNCED)
    for finding in (each for each in problems if each.text not in known_texts):
        yield replace(finding, text=f"{finding.text}. This was found with your rights; hamgrd does not see it")
    if all(each.code in (COMMITS_UNSYNCED, DATA_UNSURE, LOSS_NOT_ACCEPTED) for each in found):
        text = f"with your rights, a dry run has admitted the next pod of {name}, and its Secrets exist"
        yield Finding(REHEARSED_BY_CALLER, text, resource=name)
