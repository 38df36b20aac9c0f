"""Settings of a protected workload that are slow or unsafe, each with the patch that corrects it."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice

from hamgr.api.status import Finding
from hamgr.kube.objects import DEPLOYMENT, PVC, Obj, listed_in, name_of
from hamgr.kube.takers import RECREATE, is_rolling_out, uses_rolling_update
from hamgr.kube.volumes import written_claims
from hamgr.kube.workloads import find_parent
from hamgr.protection.servers import Server
from hamgr.protection.workloads import WORDS, Workload
from hamgr.protection.write_probe import FILE, has_write_probe, is_slow_to_fail, make_write_probe

_LONG_DELAY_S = 10
_APPLY = ". Apply this patch"
_SAFE_WRAPPER = re.compile(r"mysqld_safe|mariadbd?-safe|centos/mariadb(?![\w-])")
# mysqld_safe ignores SIGTERM. This needs no password, and no program that an image could lack.
_STOP_SERVER = (
    'for p in /proc/[0-9]*; do read -r name <$p/comm; case $name in mysqld|mariadbd) kill "${p#/proc/}"; '
    "while [ -e $p ]; do sleep 0.2; done;; esac; done"
)


def advise(workload: Workload) -> Iterator[Finding]:
    """For a claim, the patch applies to the workload of the pod that uses it."""
    parent = (
        (workload.kind, name_of(workload.obj)) if workload.template else next(map(find_parent, workload.pods), None)
    )
    for code, problem, spec in _find_problems(workload):
        strategy = RECREATE if parent and parent[0] is DEPLOYMENT and could_overlap(workload) else {}
        patch = shlex.quote(json.dumps({"spec": strategy | spec}, separators=(",", ":")))
        remedy = f". Have its operator make this change: {patch}"
        if parent:
            command = f"kubectl -n {workload.namespace} patch {WORDS[parent[0]]} {parent[1]} -p {patch}"
            remedy = f"{_APPLY}, which restarts {'the pod' if 'template' in spec else 'nothing'}: `{command}`"
        yield Finding(code, f"{workload.id} {problem}{remedy}", resource=workload.id)


def could_overlap(workload: Workload) -> bool:
    """Return whether a new template could start a pod on a disk beside the old one. A claim's owner is not read."""
    if workload.kind is DEPLOYMENT:
        return uses_rolling_update(workload.obj) and bool(written_claims(workload.template))
    return workload.kind is PVC


def combine_patches(workload: Workload) -> tuple[tuple[str, ...], Obj]:
    """Return the codes of the problems in the pod template, and one strategic patch of the spec for all of them."""
    codes: dict[str, None] = {}
    containers: dict[str, Obj] = {}
    for code, _, spec in _find_problems(workload):
        for change in spec["template"]["spec"]["containers"] if "template" in spec else ():
            codes[code] = None
            containers[change["name"]] = containers.get(change["name"], {}) | change
    # Kubernetes orders the containers as the patch names them, and starts them in that order.
    names = (each["name"] for each in listed_in(workload.template.get("spec") or {}, "containers"))
    template = {"template": {"spec": {"containers": [containers.get(name, {"name": name}) for name in names]}}}
    return tuple(codes), ((RECREATE if could_overlap(workload) else {}) | template) if codes else {}


def drop_patch(finding: Finding) -> Finding:
    return replace(finding, text=finding.text.partition(_APPLY)[0])


def _find_problems(workload: Workload) -> Iterator[tuple[str, str, Obj]]:
    # During a rollout this patch would restart the server with the new revision. `disk-contested` gives both choices.
    if workload.kind is DEPLOYMENT and uses_rolling_update(workload.obj) and not is_rolling_out(workload.obj):
        problem = (
            "uses RollingUpdate on one disk, so an upgrade can run two servers on the same files, or hang and block "
            "failovers"
        )
        yield "rolling-update", problem, RECREATE
    template = workload.template or (workload.pods[0] if workload.pods else {})
    for container in listed_in(template.get("spec") or {}, "containers"):
        for code, problem, change in _check_container(container):
            yield code, problem, {"template": {"spec": {"containers": [{"name": container["name"], **change}]}}}
    servers = workload.list_servers()
    if not any(has_write_probe(each) and not is_slow_to_fail(each) for each in servers):
        yield from islice(filter(None, map(_offer_write_probe, servers)), 1)


def _offer_write_probe(server: Server) -> tuple[str, str, Obj] | None:
    if (probe := make_write_probe(server)) is None:
        return None
    problem = "has no liveness probe that writes, so hamgr cannot see a hung disk"
    if has_write_probe(server):
        problem = "has a liveness probe that can take six minutes to fail on a hung disk, because it runs in a shell"
    problem += f". The patch's probe needs no password, and writes {server.paths[0]}/{FILE}"
    problem += ": check that this file appears within a minute"
    if {"tcpSocket", "httpGet", "grpc"} & probe.keys():
        problem += ". It replaces the present liveness probe"
    change = {"containers": [{"name": server.name, "livenessProbe": probe}]}
    return "no-write-probe", problem, {"template": {"spec": change}}


def _check_container(container: Obj) -> Iterator[tuple[str, str, Obj]]:
    started = " ".join([container.get("image", ""), *(container.get("command") or ()), *(container.get("args") or ())])
    if _SAFE_WRAPPER.search(started) and not (container.get("lifecycle") or {}).get("preStop"):
        problem = (
            "runs mysqld_safe, which ignores SIGTERM, so every stop waits out the grace period and ends in a crash"
        )
        yield "ignores-sigterm", problem, {"lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", _STOP_SERVER]}}}}
    for kind in ("startupProbe", "readinessProbe"):
        probe = container.get(kind) or {}
        delay_s, period_s = probe.get("initialDelaySeconds", 0), probe.get("periodSeconds", 10)
        if max(delay_s, period_s) > _LONG_DELAY_S:
            problem = f"has a {kind} that can keep clients waiting for {delay_s + period_s} s after each start"
            patience_s = period_s * probe.get("failureThreshold", 3) + (delay_s if kind == "startupProbe" else 0)
            change = {"initialDelaySeconds": 0, "periodSeconds": 2, "failureThreshold": (patience_s + 1) // 2}
            yield "readiness-delay", problem, {kind: change}
