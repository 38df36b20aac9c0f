"""The faults that `cloud_storage.py` measures, and their order."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

STORAGE_S = 5.0  # to detach, and again to attach
REGISTRY_MBITS = 100
LARGE_SYSTEMS = {
    "large": (),
    "large-tuned": ("--innodb-max-dirty-pages-pct=10", "--innodb-buffer-pool-load-at-startup=OFF"),
}
"""The busy databases on slow disks, with their further options."""
MODES = ("pair", "adopted", "protected")


class Setup(NamedTuple):
    """One cluster. profile: the chart's; empty for a cluster without hamgr. wait: `fencing.wait`, if it is set."""

    profile: str
    nodes: int = 3
    has_attacher_pod: bool = False
    wait: str = ""
    resets_connections: bool = False
    protects_only: bool = False


ETCD, LIGHT, PLAIN = Setup("etcd"), Setup("light"), Setup("", 2)
README = Setup("light", resets_connections=True, protects_only=True)  # the values that the doctor suggests


class Case(NamedTuple):
    """leaders: those on the lost node. versus: the case that it is compared with.

    has_pool: its client is a default pool behind kube-proxy. stays_down: for longer than the benchmark waits.
    """

    title: str
    setup: Setup
    system: str = "protected"
    versus: str = ""
    leaders: frozenset[str] = frozenset()
    is_one_way: bool = False
    needs_new_node: bool = False
    has_pool: bool = False
    stays_down: bool = False


CASES = {
    "pair": Case("Replicated pair", ETCD, "pair"),
    "adopted": Case("Adopted", ETCD, "adopted"),
    "protected": Case("Protected", ETCD),
    "no-wait": Case("Protected, fencing.wait: 0s", Setup("etcd", wait="0s"), versus="protected"),
    "pool-reset": Case(
        "Protected, default pool, resetConnections",
        Setup("etcd", resets_connections=True),
        versus="protected",
        has_pool=True,
    ),
    "pool": Case("Protected, default pool", ETCD, has_pool=True, stays_down=True),
    "leaders": Case("Protected, with both leaders", ETCD, versus="protected", leaders=frozenset({"hamgr", "etcd"})),
    "one-way": Case("Protected, inbound packets dropped", ETCD, versus="protected", is_one_way=True),
    "light": Case("Protected, light profile", LIGHT, versus="protected"),
    "new-node": Case("Light, onto a new node", LIGHT, versus="light", needs_new_node=True),
    "attacher": Case("Protected, the only attacher dies too", Setup("light", 2, has_attacher_pod=True), versus="light"),
    "large": Case("Protected, large and busy", README, "large"),
    "large-tuned": Case("Large and busy, with the guide's settings", README, "large-tuned", versus="large"),
    "taint": Case("Deployment, tainted when NotReady", PLAIN, "taint"),
    "plain": Case("Plain Deployment", PLAIN, "plain", stays_down=True),
}
CHARTED = ("pair", "protected", "attacher", "plain")  # the others are only in the table


def plan_faults(missing: dict[str, int]) -> Iterator[tuple[str, ...]]:
    """Yield the cases of each fault. missing: how many runs each case lacks.

    The cases of one database take turns. The two baselines share a crash, and so do the large databases.
    """
    groups: dict[tuple[Setup, str], list[str]] = {}
    for name in missing:
        case = CASES[name]
        shares_crash = case.setup == PLAIN or case.system in LARGE_SYSTEMS
        groups.setdefault((case.setup, "" if shares_crash else case.system), []).append(name)
    for (_, system), names in groups.items():
        for number in range(max(missing[name] for name in names)):
            due = tuple(name for name in names if number < missing[name])
            yield from ((name,) for name in due) if system else [due]
