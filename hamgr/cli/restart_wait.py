"""The restart of `protect --fix`: whether a pod that does not serve may be replaced, and the wait for the next one."""

import time
from collections.abc import Callable
from contextlib import suppress

import click

from hamgr.api.codes import START_KILLED
from hamgr.api.exits import Exit
from hamgr.api.status import StatusDoc
from hamgr.cli.exits import CommandError
from hamgr.cli.pod_exec import list_open_ports
from hamgr.kube.connection import KubeConfig
from hamgr.kube.errors import Conflict, Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import condition
from hamgr.kube.objects import POD, STATEFUL_SET, Obj, is_terminating, labels_of, name_of, uid_of
from hamgr.kube.pod_events import parse_time
from hamgr.kube.pods import grace_of, is_ready
from hamgr.protect.workloads.servers import count_restarts, find_port, is_probed_over_network, list_main_containers
from hamgr.protect.workloads.start_probes import LONG_START_S
from hamgr.protect.workloads.workload import Workload

_START_S = 300
_LOOK_S = 0.5
_CLOCK_STEP_S = 1  # of the times in a pod's status


def explain_restart_risk(pod: Obj, *, is_unanswered: bool = False) -> str:
    """Return why the pod must not be replaced now, or "". is_unanswered: its server is known not to have answered yet.

    A first start may be loading a dump. After an interruption, the next start would serve only a part of it.
    """
    servers = list_main_containers(pod)
    if (is_ready(pod) and not is_unanswered) or any(each.restarts or each.last_exit for each in servers):
        return ""
    starts = [since for each in servers if (since := each.running_since) is not None]
    if not starts:
        return f"pod {name_of(pod)} is not ready and has not started yet, so wait for that first"
    was_ready = parse_time(condition(pod, "Ready").get("lastTransitionTime")) > max(starts) + _CLOCK_STEP_S
    if was_ready and not is_unanswered:
        return ""
    return (
        f"pod {name_of(pod)} is still in its first start, and a restart could interrupt a restore or a crash "
        "recovery. Wait until it serves, or until the kubelet has restarted it"
    )


def is_port_still_closed(config: KubeConfig, workload: Workload, pod: Obj) -> bool:
    """Return whether a Ready pod's SQL server is in the first hour of its first run, and has not opened its port.

    A restore's temporary server passes a probe through the Unix socket. The leader cannot report that start, because
    a server that it has never reached could as well be behind a firewall.
    """
    if not is_ready(pod) or count_restarts(pod) or is_probed_over_network(pod):
        return False
    main = workload.find_main_container(pod)
    if main is None or not main.is_sql_server:
        return False
    server = next((each for each in list_main_containers(pod) if each.name == main.name), None)
    if server is None or server.running_since is None or time.time() - server.running_since > LONG_START_S:
        return False
    open_ports = list_open_ports(config, workload.namespace, pod, server.name)
    if open_ports is None:
        return False
    port = find_port(pod, ())
    return port not in open_ports if port else not open_ports


def is_start_killed(status: StatusDoc, name: str) -> bool:
    return any(each.code == START_KILLED and each.resource == name for each in status.found)


def is_starting(status: StatusDoc, name: str) -> bool:
    """Return whether the leader waits for the first answer of that workload's server."""
    return any(each.id == name and each.starting_since is not None for each in status.protected)


def await_new_pods(kube: Kube, workload: Workload, read_status: Callable[[], StatusDoc] | None) -> None:
    """Wait until the servers of the patched template answer. Raises CommandError after the time limit."""
    limit_s = workload.replicas * (grace_of(workload.template) + _START_S)
    if not limit_s:
        return
    click.echo(f"Waiting for the server to answer: up to {limit_s} s, or an hour while it is starting.", err=True)
    old, began = set(map(uid_of, workload.pods)), time.monotonic()
    while True:
        now = _read_again(kube, workload)
        if workload.kind is STATEFUL_SET:
            _delete_crashing_pods(kube, now)
        is_ready_now = _is_rolled_out(now.obj) and (read_status is None or _is_answering(read_status(), now))
        if is_ready_now and not any(is_port_still_closed(kube.config, now, pod) for pod in now.pods):
            return
        has_start = any(uid_of(pod) not in old and _is_in_first_run(pod) for pod in now.pods)
        waited_s = time.monotonic() - began
        if waited_s > limit_s + LONG_START_S * has_start:
            state = "its server is still starting, and may be recovering. Let it finish" if has_start else "it is down"
            raise CommandError(
                f"{workload.id} has the label and the patch, but after {waited_s:.0f} s {state}. "
                f"`hamgr why {workload.id}` shows its state",
                Exit.TIMEOUT,
            )
        time.sleep(_LOOK_S)


def _read_again(kube: Kube, workload: Workload) -> Workload:
    obj = kube.get(workload.kind.path(name_of(workload.obj), workload.namespace))
    return Workload.collect(workload.kind, obj, list_pods(kube, obj, workload.namespace))


def list_pods(kube: Kube, obj: Obj, namespace: str) -> list[Obj]:
    """Return at least the pods of a Deployment, StatefulSet or claim; none if the user may not list them."""
    labels = obj["spec"].get("selector", {}).get("matchLabels", {}) if "template" in obj["spec"] else {}
    selector = ",".join(f"{key}={value}" for key, value in labels.items())
    with suppress(Forbidden, NotFound):
        return list(kube.list(POD.collection(namespace), label_selector=selector).items)
    return []


def _delete_crashing_pods(kube: Kube, workload: Workload) -> None:
    """A StatefulSet's rollout waits for each old pod to be Ready. The deletion is graceful, so no two servers run."""
    if not has_seen_template(workload.obj):  # until then, the next pod would get the old template
        return
    revision = workload.obj["status"].get("updateRevision")
    for pod in workload.pods:
        is_outdated = labels_of(pod).get("controller-revision-hash") != revision
        if is_outdated and not (is_ready(pod) or is_terminating(pod) or explain_restart_risk(pod)):
            click.echo(f"Deleting pod {name_of(pod)}: it is not ready, so its StatefulSet would wait for it.", err=True)
            with suppress(NotFound, Conflict):
                kube.delete(POD.path(name_of(pod), workload.namespace), uid=uid_of(pod), grace=grace_of(pod))


def _is_in_first_run(pod: Obj) -> bool:
    return not count_restarts(pod) and any(each.running_since is not None for each in list_main_containers(pod))


def _is_answering(status: StatusDoc, workload: Workload) -> bool:
    """A pod without a readiness probe is Ready during a crash recovery. The leader connects to its server."""
    serving = {name for each in status.protected if each.id == workload.id for name in each.ready}
    return serving.issuperset(map(name_of, workload.pods)) and not is_starting(status, workload.id)


def has_seen_template(obj: Obj) -> bool:
    return bool((obj.get("status") or {}).get("observedGeneration", 0) >= obj["metadata"].get("generation", 0))


def _is_rolled_out(obj: Obj) -> bool:
    """Return whether all pods have the present template and are ready."""
    status, wanted = obj.get("status") or {}, obj["spec"].get("replicas", 1)
    counts = (status.get(key, 0) for key in ("replicas", "updatedReplicas", "readyReplicas"))
    return has_seen_template(obj) and all(count == wanted for count in counts)
