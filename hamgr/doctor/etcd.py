"""Checks of etcd's members. Those that ask each member block for seconds."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from math import inf
from urllib.parse import urlsplit

from hamgr.api.status import Finding
from hamgr.kube.cache import Cache
from hamgr.kube.objects import NODE, POD, listed_in, name_of
from hamgr.kube.pods import is_ready, node_of
from hamgr.store.config import StoreConfig
from hamgr.store.etcd_members import check_member, find_expiry

CHART_ENDPOINT = re.compile(r"https://((.+)-\d+)\.\2\.([^.]+)\.svc:2379")
"""Its groups are the pod, the StatefulSet and the namespace."""


def locate_member(endpoint: str, cache: Cache) -> str | None:
    """Return the node on which a member runs: "" if that is unknown, None if its pod is not ready."""
    if found := CHART_ENDPOINT.fullmatch(endpoint):
        pod = cache.get(POD, found[1], found[3])
        return "" if pod is None else node_of(pod) if is_ready(pod) else None
    host = urlsplit(endpoint if "//" in endpoint else f"//{endpoint}").hostname
    for node in cache.list(NODE):
        if host in (name_of(node), *(each.get("address") for each in listed_in(node.get("status") or {}, "addresses"))):
            return name_of(node)
    return ""


def find_member_node(endpoint: str, cache: Cache) -> str:
    """As `locate_member`, also for a pod that is not ready."""
    found = CHART_ENDPOINT.fullmatch(endpoint)
    pod = cache.get(POD, found[1], found[3]) if found else None
    return node_of(pod) if pod else locate_member(endpoint, cache) or ""


def check_etcd_members(config: StoreConfig) -> Iterator[Finding]:
    down = find_members_down(config)
    yield from (report_member_down(config, endpoint, down) for endpoint in down)
    if not down:
        yield from find_expiring_certificates(config)


def find_members_down(config: StoreConfig) -> dict[str, str]:
    """Return the error of each endpoint that does not serve. If the only one is down, there is no leader to tell."""
    if len(config.endpoints) == 1:
        return {}
    with ThreadPoolExecutor(len(config.endpoints), "etcd check") as pool:
        errors = pool.map(partial(check_member, config), config.endpoints)
        return {endpoint: error for endpoint, error in zip(config.endpoints, errors, strict=True) if error}


def report_member_down(config: StoreConfig, endpoint: str, down: Mapping[str, str], outlook: str = "") -> Finding:
    total = len(config.endpoints)
    if len(down) == total:
        return Finding("etcd-member-down", f"etcd member {endpoint} accepts no new connection: {down[endpoint]}")
    risk = "; if another fails, nothing fails over" if total - len(down) <= total // 2 + 1 else ""
    text = f"etcd member {endpoint} is down, which leaves {total - len(down)} of {total}{risk}"
    return Finding("etcd-member-down", f"{text}. {outlook or 'Check its host and its log (docs/modes/etcd.md)'}")


def find_expiring_certificates(config: StoreConfig) -> Iterator[Finding]:
    if (expiry := find_expiry(config)) < inf:
        day = time.strftime("%Y-%m-%d", time.gmtime(expiry))
        text = (
            f"a certificate of etcd expires on {day}, and nothing fails over after that. Renew it (docs/modes/etcd.md)"
        )
        yield Finding("etcd-certificate-expires", text)
