"""Remembers the addresses of etcd's Kubernetes names, because cluster DNS may die with the node that has to be fenced.

Lookups run in the background, and a failed one keeps the last answer. Other names are left to gRPC.
"""

from __future__ import annotations

import socket
import threading
import time
from contextlib import suppress
from functools import cache
from math import inf

from hamgr.store.config import Address

REFRESH_S = 10.0
_FIRST_ANSWER_S = 0.3


class _Name:
    def __init__(self, host: str, port: int) -> None:
        self.target = ""
        self._host, self._port = host, port
        self._lock = threading.Lock()
        self._answered_at = -inf  # inf during a lookup

    def refresh(self, max_age_s: float) -> None:
        with self._lock:
            if time.monotonic() - self._answered_at < max_age_s:
                return
            is_first, self._answered_at = self._answered_at == -inf, inf
        lookup = threading.Thread(target=self._look_up, name="etcd address", daemon=True)
        lookup.start()
        if is_first:
            lookup.join(_FIRST_ANSWER_S)

    def _look_up(self) -> None:
        with suppress(OSError, UnicodeError):
            found = socket.getaddrinfo(self._host, self._port, type=socket.SOCK_STREAM)
            family = found[0][0]
            hosts = sorted({str(each[4][0]) for each in found if each[0] == family})
            scheme = "ipv6" if family == socket.AF_INET6 else "ipv4"
            self.target = f"{scheme}:" + ",".join(Address(host, self._port, tls=False).netloc for host in hosts)
        self._answered_at = time.monotonic()


_get_name = cache(_Name)


def find_target(address: Address, max_age_s: float = REFRESH_S) -> str:
    """Return a member's gRPC target. Only the first call for a name waits for DNS, and briefly."""
    if ".svc." not in f"{address.host}.":
        return address.netloc
    name = _get_name(address.host, address.port)
    name.refresh(max_age_s)
    return name.target or address.netloc
