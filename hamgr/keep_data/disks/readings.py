"""Asks the kubelets how full the watched claims are. It has its own thread, because a kubelet can hang."""

import time
from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from math import inf
from typing import NamedTuple

from hamgr.advice import advise_new_manifest, choose_advice
from hamgr.kube import volume_stats
from hamgr.kube.cache import Cache
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.kubelets import port_of
from hamgr.kube.nodes import internal_address, ready
from hamgr.kube.objects import NODE, POD, PVC, is_terminating, namespace_of, uid_of
from hamgr.kube.pods import is_ready, node_of
from hamgr.kube.volume_stats import KubeletError, KubeletRefusal, Usage
from hamgr.kube.volumes import Claim, claims_of
from hamgr.threads.chore import Chore

EVERY_S = 15.0  # a kubelet itself measures only every one to two minutes
EXPIRES_S = 300.0  # it needs up to three minutes for its first figure of a new pod
_AT_LEAST_EVERY_S = 120.0
_SHARE = 0.003  # of a processor; many nodes are asked less often


class Readings(NamedTuple):
    """unknown: why a claim that is in use has no figure. One that has only just started is in neither."""

    usage: Mapping[Claim, Usage]
    unknown: Mapping[Claim, str]


class UsageReader(Chore):
    """Any thread may set `claims` and read `readings`."""

    def __init__(self, kube: Kube, cache: Cache, namespace: str, clock: Callable[[], float]) -> None:
        """namespace: hamgr's own."""
        super().__init__()
        self._kube = kube
        self._cache = cache
        self._namespace = namespace
        self._clock = clock
        self.claims: Collection[Claim] = ()
        self.readings = Readings({}, {})
        self._uids: dict[Claim, str] = {}
        self._missed_since: dict[Claim, float] = {}
        self._token = ""
        self._token_at = -inf

    def run_once(self) -> None:
        began = time.thread_time()
        claims = {claim: uid_of(obj) for claim in self.claims if (obj := self._cache.get(PVC, claim[1], claim[0]))}
        on_node, served = self._locate(claims)
        # A figure outlives a pod that is down: a server that a full disk has crashed leaves its kubelet's report.
        usage = {claim: each for claim, each in self.readings.usage.items() if claims.get(claim) == self._uids[claim]}
        unknown, missed_since = {}, {}
        for node, there in on_node.items():
            found, trouble = self._ask(node)
            for claim in there:
                if claim in found:
                    usage[claim] = found[claim]
                elif claim in served:
                    missed_since[claim] = self._missed_since.get(claim, self._clock())
                    if self._clock() - missed_since[claim] >= EXPIRES_S:
                        usage.pop(claim, None)
                        unknown[claim] = trouble or "the CSI driver reports no statistics for it"
                    elif trouble and claim not in usage:
                        unknown[claim] = trouble
        self._uids, self._missed_since = claims, missed_since
        self.readings = Readings(usage, unknown)
        self.pause_s = min(max(EVERY_S, (time.thread_time() - began) / _SHARE), _AT_LEAST_EVERY_S)

    def _locate(self, claims: Collection[Claim]) -> tuple[dict[str, list[Claim]], set[Claim]]:
        """Return the claims that are mounted on each node, and those that have a ready pod."""
        nodes, served = {}, set()
        for pod in self._cache.list(POD) if claims else ():
            if (pod.get("status") or {}).get("phase") != "Running" or is_terminating(pod):
                continue
            for claim in ((namespace_of(pod), name) for name in claims_of(pod)):
                if claim in claims and claim not in served:
                    nodes[claim] = node_of(pod)
                    served |= {claim} if is_ready(pod) else set()
        on_node = defaultdict(list)
        for claim, node in nodes.items():
            on_node[node].append(claim)
        return on_node, served

    def _ask(self, name: str) -> tuple[Mapping[Claim, Usage], str]:
        """Return the node's figures, or why it has none. Raises KubeError."""
        node = self._cache.get(NODE, name)
        if node is None or not ready(node) or not (address := internal_address(node)):
            return {}, f"node {name} is not Ready, or has no internal address"
        remedy = choose_advice("Upgrade the chart", advise_new_manifest())
        if not (token := self._get_token()):
            return {}, f"hamgrd gets no token of the ServiceAccount {volume_stats.ACCOUNT}. {remedy}"
        try:
            return volume_stats.read_usage(address, port_of(node), token), ""
        except KubeletRefusal as error:
            return {}, f"the kubelet of {name} {error}. {remedy}"
        except KubeletError as error:
            return {}, f"the kubelet of {name} {error}"

    def _get_token(self) -> str:
        """Return "" with the RBAC of an earlier version. Raises KubeError."""
        if self._clock() - self._token_at >= (volume_stats.TOKEN_S / 2 if self._token else _AT_LEAST_EVERY_S / 2):
            try:
                self._token = volume_stats.request_token(self._kube, self._namespace)
            except Forbidden, NotFound:
                self._token = ""
            self._token_at = self._clock()
        return self._token
