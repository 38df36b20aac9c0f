"""Reports members of etcd that are down, and certificates that are about to expire."""

from __future__ import annotations

import time
from dataclasses import replace
from math import inf

from hamgr.api.status import Finding
from hamgr.controller.chore import Chore
from hamgr.controller.upkeep.etcd_replacement import MemberReplacement
from hamgr.doctor.etcd import find_expiring_certificates, find_member_node, find_members_down, report_member_down
from hamgr.kube.cache import Cache
from hamgr.kube.gateway import Kube
from hamgr.store.config import StoreConfig

_EVERY_S = 15.0
_AGAIN_S = 1.0
_REPORT_AFTER_S = 5.0  # an election or a restart takes less
_EXPIRY_EVERY_S = 600.0


class EtcdWatch(Chore):
    pause_s = 5.0  # a new leader may have a failover to finish

    def __init__(self, config: StoreConfig, kube: Kube | None, cache: Cache | None) -> None:
        super().__init__()
        self._config, self._cache = config, cache
        self._replacement = MemberReplacement(config, kube, cache, self.news.append) if kube and cache else None
        self._down_since: dict[str, float] = {}
        self.down: set[str] = set()  # the endpoints that are reported
        self._expiring: list[Finding] = []
        self._expiry_due_at = -inf

    def run_once(self) -> None:
        down, now = find_members_down(self._config), time.monotonic()
        self.pause_s = _AGAIN_S if down else _EVERY_S
        self._down_since = {endpoint: self._down_since.get(endpoint, now) for endpoint in down}
        if not down and now >= self._expiry_due_at:
            self._expiring, self._expiry_due_at = list(find_expiring_certificates(self._config)), now + _EXPIRY_EVERY_S
        outlook = ""
        try:
            outlook = self._replacement.advance(down.keys()) if self._replacement else ""
        finally:
            lasting = (endpoint for endpoint, since in self._down_since.items() if now - since >= _REPORT_AFTER_S)
            found = {endpoint: report_member_down(self._config, endpoint, down, outlook) for endpoint in lasting}
            if cache := self._cache:
                found = {each: replace(found[each], cause=find_member_node(each, cache)) for each in found}
            self.news.extend(("etcd_member_down", found[endpoint].text) for endpoint in found.keys() - self.down)
            self.findings, self.down = (*found.values(), *self._expiring), set(found)
