"""The faults that `cloud_storage.py` measures, and their order."""

from collections.abc import Iterator
from typing import NamedTuple

STORAGE_S = 5.0  # to detach, and again to attach
REGISTRY_MBITS = 100
LARGE_SYSTEMS = {
    "large": (),
    "large-tuned": ("--innodb-flush-method=fsync",),
    "large-capped": ("--innodb-max-dirty-pages-pct=10", "--innodb-buffer-pool-load-at-startup=OFF"),
}
"""The busy databases, with their further options."""
LARGE_PAIRS = {"large-pair": "disk", "large-pair-replica": "replica"}
"""The large database after `replicate`, with each value of `failover`."""
BASELINES = ("taint", "plain")
PATRONI = "patroni"
MODES = ("pair", "adopted", "protected")


class Setup(NamedTuple):
    """One cluster. profile: the chart's; empty for a cluster without hamgr. wait: `fencing.wait`, if it is set.

    follows_readme: it is installed with the values that the doctor prints. has_pairs: changed as the pair's guide says.
    """

    profile: str
    nodes: int = 3
    has_attacher_pod: bool = False
    wait: str = ""
    resets_connections: bool = False
    follows_readme: bool = False
    has_pairs: bool = False


ETCD, LIGHT, PLAIN = Setup("etcd"), Setup("light"), Setup("", 2)
README = Setup("light", 2, resets_connections=True, follows_readme=True)
GUIDE = README._replace(has_pairs=True)


class Case(NamedTuple):
    """leaders: those on the lost node. versus: the case that it is compared with.

    has_pool: its client is a default pool behind kube-proxy. stays_down: for longer than the benchmark waits.
    most_faults: a limit for a case whose faults take minutes.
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
    most_faults: int | None = None


CASES = {
    "protected": Case("Small database", README),
    "large": Case("Large and busy, with MariaDB's defaults", README, "large"),
    "large-tuned": Case("Large and busy, with the guide's setting", README, "large-tuned", versus="large"),
    "large-capped": Case("Large and busy, with fewer dirty pages", README, "large-capped", versus="large"),
    "attacher": Case("Small; the only attacher dies too", README._replace(has_attacher_pod=True), versus="protected"),
    "pair": Case("Replicated pair", ETCD, "pair"),
    "large-pair": Case("Large and saturated, as a pair", GUIDE, "large-pair", versus="large"),
    "large-pair-spare": Case("The same, with a third node", GUIDE._replace(nodes=3), "large-pair"),
    "large-pair-replica": Case("Large, as a pair with failover: replica", GUIDE, "large-pair-replica", "patroni"),
    "plain": Case("Small, without hamgr", PLAIN, "plain", stays_down=True, most_faults=1),
    "taint": Case("Deployment, tainted when NotReady", PLAIN, "taint"),
    "patroni": Case("Small PostgreSQL pair under Patroni", PLAIN, PATRONI),
    "adopted": Case("Adopted", ETCD, "adopted"),
    "etcd": Case("Protected, etcd profile", ETCD, versus="protected"),
    "no-wait": Case("Protected, fencing.wait: 0s", Setup("etcd", wait="0s"), versus="etcd"),
    "pool-reset": Case(
        "Default pool, resetConnections", Setup("etcd", resets_connections=True), versus="etcd", has_pool=True
    ),
    "pool": Case("Default pool", ETCD, has_pool=True, stays_down=True, most_faults=1),
    "leaders": Case("Protected, with both leaders", ETCD, versus="etcd", leaders=frozenset({"hamgr", "etcd"})),
    "one-way": Case("Protected, inbound packets dropped", ETCD, versus="etcd", is_one_way=True),
    "light": Case("Protected, light profile on three nodes", LIGHT, versus="protected"),
    "new-node": Case("Light, onto a new node", LIGHT, versus="light", needs_new_node=True),
}
CHARTED = ("protected", "attacher", "large", "large-tuned", "large-pair", "large-pair-replica", "patroni", "plain")
"""The README's bars, in their order."""


def plan_faults(missing: dict[str, int]) -> Iterator[tuple[str, ...]]:
    """Yield the cases of each fault. missing: how many runs each case lacks.

    The cases of one database take turns. The two baselines share a crash, and so do the large databases.
    """
    groups: dict[tuple[Setup, str], list[str]] = {}
    for name in missing:
        case = CASES[name]
        shares_crash = case.system in (*BASELINES, *LARGE_SYSTEMS)
        groups.setdefault((case.setup, "" if shares_crash else case.system), []).append(name)
    for (_, system), names in groups.items():
        for number in range(max(missing[name] for name in names)):
            due = tuple(name for name in names if number < missing[name])
            yield from ((name,) for name in due) if system else [due]
