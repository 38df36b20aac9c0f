"""`kubectl hamgr ...`: the program `kubectl-hamgr`, which kubectl finds on the PATH.

With settings for etcd at hand it is `hamgr`. Otherwise it reaches etcd through a hamgrd pod. Users who may not run
commands there can read what the leader has published in a ConfigMap.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from contextlib import ExitStack, closing
from functools import cache
from pathlib import Path

from hamgr.cli.connection import DEFAULT_CONFIG, ENV_CLUSTER, ENV_CONFIG, ENV_ENDPOINTS, Target
from hamgr.cli.exits import CommandError
from hamgr.cli.group import complain, run
from hamgr.cli.published import read_published
from hamgr.cli.tunnel import Tunnel, find_relay_pods
from hamgr.kube.connection import KubeConfig
from hamgr.store.store import Store

NAMESPACE = "hamgr-system"
_OPTIONS = {"--context": "context", "--kubeconfig": "kubeconfig", "-n": "namespace", "--namespace": "namespace"}
_OPTIONS |= {"--cluster": "cluster", "--hamgr-namespace": "namespace"}
_ABOUT_WORKLOADS = ("protect", "unprotect", "adopt", "release")
_COUNTING = ("events", "fence")  # their own -n takes a number
_HELP = """\
Options of the plugin, allowed anywhere: --context, --kubeconfig, --cluster (if there are several) and --hamgr-namespace
(default: hamgr-system). -n/--namespace means the workload's namespace for protect, unprotect, adopt and release, and
otherwise hamgr's. For events and fence history, -n NUMBER is the number of entries.
"""


def main(argv: Sequence[str] | None = None) -> int:
    """Run a command; returns its exit code (docs/reference-cli.md)."""
    from hamgr.api.exits import Exit

    try:
        given, rest = parted(list(sys.argv[1:] if argv is None else argv))
    except ValueError as error:
        return complain(str(error), Exit.USAGE)
    if rest[:1] in ([], ["--help"], ["-h"]):
        print(_HELP)
    has_etcd = os.environ.get(ENV_CONFIG) or os.environ.get(ENV_ENDPOINTS) or DEFAULT_CONFIG.exists()
    if has_etcd and not given:
        return _run(rest, None)
    config = KubeConfig(Path(given["kubeconfig"]) if "kubeconfig" in given else None, given.get("context", ""))
    namespace, cluster = given.get("namespace", NAMESPACE), given.get("cluster") or os.environ.get(ENV_CLUSTER, "")

    @cache
    def open_tunnel() -> Tunnel | None:
        pods = find_relay_pods(config, namespace)
        try:
            return stack.enter_context(closing(Tunnel(config, namespace, pods, cluster))) if pods else None
        except CommandError as error:
            complain(f"{error}. Using the last published state", error.code)
            return None

    def open_store() -> Store:
        tunnel = open_tunnel()
        return Store(tunnel.store_config) if tunnel else read_published(config, namespace, cluster)

    with ExitStack() as stack:
        return _run(rest, Target(cluster=cluster, open=open_store, kubernetes=config, namespace=namespace))


def _run(arguments: list[str], about: Target | None) -> int:
    if arguments[:1] != ["simulate"]:
        return run(arguments, about)
    from hamgr.cli import simulate

    return simulate.main(arguments[1:], about)


def parted(arguments: list[str]) -> tuple[dict[str, str], list[str]]:
    """Split a command line into the plugin's options and the arguments of `hamgr`. Raises ValueError."""
    options: dict[str, str] = {}
    rest: list[str] = []
    while arguments:
        word = arguments.pop(0)
        name, equals, value = word.partition("=")
        if name not in _OPTIONS:
            rest.append(word)
        elif equals or arguments:
            options[name] = value if equals else arguments.pop(0)
        else:
            raise ValueError(f"{name} needs a value")
    if rest and rest[0] in _ABOUT_WORKLOADS:
        rest += [f"--namespace={options.pop(name)}" for name in ("-n", "--namespace") if name in options]
    if rest and rest[0] in _COUNTING and options.get("-n", "").isdecimal():
        rest += ["-n", options.pop("-n")]
    if rest[:1] == ["import"] and "--cluster" in options:
        rest += ["--cluster", options.pop("--cluster")]
    return {_OPTIONS[name]: value for name, value in options.items()}, rest


if __name__ == "__main__":
    sys.exit(main())
