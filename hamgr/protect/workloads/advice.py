"""Settings of a protected workload that are slow or unsafe, each with its correction.

No patch may stop a server that would otherwise keep working, or take time away from a start.
"""

import json
import re
import shlex
from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import NamedTuple

from hamgr.api.codes import BRIEF, MANIFEST, PATCH, REMEDY
from hamgr.api.status import Finding
from hamgr.kube.objects import DEPLOYMENT, PVC, STATEFUL_SET, Obj, listed_in, name_of
from hamgr.kube.takers import RECREATE, is_rolling_out, uses_rolling_update
from hamgr.kube.volumes import written_claims
from hamgr.kube.workloads import WORDS, find_parent
from hamgr.protect.workloads.known_images import identify_image
from hamgr.protect.workloads.servers import count_restarts
from hamgr.protect.workloads.start_probes import (
    DELAY_PRICE,
    LONG_START_S,
    SHORT_START_S,
    delays_liveness,
    extend_start,
    measure_start_limit,
)
from hamgr.protect.workloads.workload import Workload

PROBE_ENDS_START = "probe-ends-start"
WRITE_PROBE = "no-write-probe"
ROLLING_UPDATE = "rolling-update"
TEMPLATE_CODES = ("ignores-sigterm", PROBE_ENDS_START)
"""The problems in a pod template that `protect --fix` corrects."""
_LONG_DELAY_S = 10
_SAFE_WRAPPER = re.compile(r"mysqld_safe|mariadbd?-safe")
# mysqld_safe ignores SIGTERM. This needs no password, and no program that an image could lack.
_STOP_SERVER = (
    'for p in /proc/[0-9]*; do read -r name <$p/comm; case $name in mysqld|mariadbd) kill "${p#/proc/}"; '
    "while [ -e $p ]; do sleep 0.2; done;; esac; done"
)


class _Remedy(NamedTuple):
    """kind: `PATCH` or `MANIFEST` if hamgr has a patch that the owner can apply."""

    text: str
    kind: str = ""


def advise(workload: Workload, manager: str = "") -> Iterator[Finding]:
    """For a claim, the patch applies to the workload of the pod that uses it. manager: the tool that deploys it."""
    for code, problem, spec in _find_problems(workload):
        if manager and workload.template:
            remedy = _advise_manifest(workload, manager, spec)
        else:
            remedy = _advise_patch(workload, spec)
        if has_delay_price(spec):
            remedy = remedy._replace(text=f"{remedy.text}. {DELAY_PRICE}")
        yield _report(code, workload, problem, remedy)
    yield from _check_readiness(workload)
    yield from _check_versions(workload)


def _report(code: str, workload: Workload, problem: str, remedy: _Remedy) -> Finding:
    brief = f"{workload.id} {problem}"
    data = {BRIEF: brief} | ({REMEDY: remedy.kind} if remedy.kind else {})
    return Finding(code, f"{brief}. {remedy.text}", resource=workload.id, data=data)


def has_delay_price(spec: Obj) -> bool:
    """Return whether a patch of a workload's spec delays a liveness probe."""
    pod_spec = (spec.get("template") or {}).get("spec") or {}
    return any(map(delays_liveness, listed_in(pod_spec, "containers")))


def _advise_patch(workload: Workload, spec: Obj) -> _Remedy:
    parent = (
        (workload.kind, name_of(workload.obj)) if workload.template else next(map(find_parent, workload.pods), None)
    )
    strategy = RECREATE if parent and parent[0] is DEPLOYMENT and could_overlap(workload) else {}
    patch = shlex.quote(json.dumps({"spec": strategy | spec}, separators=(",", ":")))
    if not parent:
        return _Remedy(f"Have its operator make this change: {patch}")
    command = f"kubectl -n {workload.namespace} patch {WORDS[parent[0]]} {parent[1]} -p {patch}"
    remedy = f"Apply this patch, which restarts {'the pod' if 'template' in spec else 'nothing'}: `{command}`"
    if parent[0] is STATEFUL_SET:
        remedy += ". If its pod is crash-looping, delete it afterwards: a StatefulSet replaces only ready pods"
    return _Remedy(remedy, PATCH)


def _advise_manifest(workload: Workload, manager: str, spec: Obj) -> _Remedy:
    if "template" not in spec:
        return _Remedy(advise_recreate_first(workload.id, manager), MANIFEST)
    command = f"`hamgr protect {workload.id} --fix --dry-run`"
    return _Remedy(f"Apply this patch through {manager}: {command} prints it as YAML", MANIFEST)


def advise_recreate_first(name: str, manager: str) -> str:
    """Server-side apply keeps the defaulted field `rollingUpdate`, which Kubernetes then refuses beside Recreate."""
    return (
        f"Run `hamgr protect {name} --recreate` first, which restarts nothing, and then set the strategy Recreate in "
        f"the manifest. {manager} may be unable to make that change alone"
    )


def could_overlap(workload: Workload) -> bool:
    """Return whether a new template could start a pod on a disk beside the old one. A claim's owner is not read."""
    if workload.kind is DEPLOYMENT:
        return uses_rolling_update(workload.obj) and bool(written_claims(workload.template))
    return workload.kind is PVC


def combine_patches(workload: Workload, more: Iterable[tuple[str, Obj]] = ()) -> tuple[tuple[str, ...], Obj]:
    """Return the codes of the problems in the pod template, and one strategic patch of the spec for all of them.

    more: further changes to containers, each with its code. They are applied last.
    """
    found = [(code, change) for code, _, change in _check_containers(workload)]
    codes: dict[str, None] = {}
    containers: dict[str, Obj] = {}
    for code, change in (*found, *more):
        codes[code] = None
        containers[change["name"]] = merge_changes(containers.get(change["name"], {}), change)
    # Kubernetes orders the containers as the patch names them, and starts them in that order.
    names = (each["name"] for each in listed_in(workload.template.get("spec") or {}, "containers"))
    template = {"template": {"spec": {"containers": [containers.get(name, {"name": name}) for name in names]}}}
    return tuple(codes), ((RECREATE if could_overlap(workload) else {}) | template) if codes else {}


def merge_changes(container: Obj, change: Obj) -> Obj:
    """Two changes may set different fields of one probe."""
    merged = container | change
    for key in container.keys() & change.keys():
        if isinstance(container[key], dict) and isinstance(change[key], dict):
            merged[key] = container[key] | change[key]
    return merged


def drop_patch(finding: Finding) -> Finding:
    """Return a finding of `advise` without its remedy."""
    return replace(finding, text=finding.data.get(BRIEF, finding.text), data={})


def offers_patch(finding: Finding) -> bool:
    return REMEDY in finding.data


def needs_manifest_change(finding: Finding) -> bool:
    """Return whether the remedy of a finding of `advise` goes through a tool such as Helm."""
    return finding.data.get(REMEDY) == MANIFEST


def withhold_restart(finding: Finding) -> Finding:
    """For a workload whose data may not be on a claim: replace a remedy that would restart it."""
    if finding.code not in (*TEMPLATE_CODES, "readiness-delay", "image-unpinned"):
        return finding
    advice = "Do not correct that before the data is known to be on a claim: the restart could erase it"
    problem = drop_patch(finding)
    return replace(problem, text=f"{problem.text}. {advice}")


def _find_problems(workload: Workload) -> Iterator[tuple[str, str, Obj]]:
    # During a rollout this patch would restart the server with the new revision. `disk-contested` gives both choices.
    if workload.kind is DEPLOYMENT and uses_rolling_update(workload.obj) and not is_rolling_out(workload.obj):
        problem = (
            "uses RollingUpdate on one disk, so an upgrade can run two servers on the same files, or hang and block "
            "failovers"
        )
        yield ROLLING_UPDATE, problem, RECREATE
    for code, problem, change in _check_containers(workload):
        yield code, problem, {"template": {"spec": {"containers": [change]}}}


def _check_containers(workload: Workload) -> Iterator[tuple[str, str, Obj]]:
    spec = (workload.template or next(iter(workload.pods), {})).get("spec") or {}
    databases = workload.list_databases()
    # Once the kubelet has restarted a server, more than ten minutes may be what it needs.
    least_start_s = LONG_START_S if any(map(count_restarts, workload.pods)) else SHORT_START_S
    for container in listed_in(spec, "containers"):
        problems: list[tuple[str, str, Obj]] = []
        if not spec.get("hostPID"):  # the hook would stop every MariaDB of the node
            problems += _check_stop(container)
        if container in databases:
            problems += _check_start(container, least_start_s)
        for code, problem, change in problems:
            yield code, problem, {"name": container["name"], **change}


def _check_stop(container: Obj) -> Iterator[tuple[str, str, Obj]]:
    image = identify_image(container.get("image", ""))
    started = " ".join([container.get("image", ""), *(container.get("command") or ()), *(container.get("args") or ())])
    ignores_sigterm = _SAFE_WRAPPER.search(started) or image.ignores_sigterm
    if ignores_sigterm and not (container.get("lifecycle") or {}).get("preStop"):
        problem = (
            "runs mysqld_safe, which ignores SIGTERM, so every stop waits out the grace period and ends in a crash"
        )
        yield "ignores-sigterm", problem, {"lifecycle": {"preStop": {"exec": {"command": ["sh", "-c", _STOP_SERVER]}}}}


def _check_start(container: Obj, least_s: int) -> Iterator[tuple[str, str, Obj]]:
    limit_s, probe = measure_start_limit(container)
    if limit_s < least_s:
        problem = (
            f"has a {probe} that can kill a start after {limit_s:g} s. A crash recovery follows every failover, and "
            "begins again after each kill; a restore that is killed leaves data missing"
        )
        yield PROBE_ENDS_START, problem, extend_start(container)


def _check_readiness(workload: Workload) -> Iterator[Finding]:
    """There is no patch: only the owner knows why the probe waits, and whether the server can bear it more often."""
    spec = (workload.template or next(iter(workload.pods), {})).get("spec") or {}
    for container in listed_in(spec, "containers"):
        probe = container.get("readinessProbe") or {}
        delay_s, period_s = probe.get("initialDelaySeconds", 0), probe.get("periodSeconds", 10)
        if max(delay_s, period_s) > _LONG_DELAY_S:
            patience_s = period_s * probe.get("failureThreshold", 3)
            problem = (
                f"can keep clients waiting for {delay_s + period_s} s after each start, because of the readinessProbe "
                f"of container {container['name']}"
            )
            remedy = (
                "In your manifest, set its initialDelaySeconds to 0 and its periodSeconds to 2, with a "
                f"failureThreshold of {(patience_s + 1) // 2}. That change restarts the pod"
            )
            yield _report("readiness-delay", workload, problem, _Remedy(remedy))


def _check_versions(workload: Workload) -> Iterator[Finding]:
    """There is no patch: only the owner knows which version has written the data."""
    for container in workload.list_databases():
        if identify_image(container.get("image", "")).may_change_version:
            problem = (
                f"runs the image {container['image']}, which has no fixed version, so a restart or a failover may "
                "upgrade the server. A newer server may refuse the data of one that has crashed"
            )
            remedy = "Pin the version that runs now, with its full tag or its digest"
            yield _report("image-unpinned", workload, problem, _Remedy(remedy))
