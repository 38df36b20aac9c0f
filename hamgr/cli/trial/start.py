"""Starts the scratch database, and protects it."""

import time
from collections.abc import Callable

from hamgr.api.codes import YES, look_up
from hamgr.api.exits import Exit
from hamgr.api.requests import CheckProtection
from hamgr.api.verdict import Verdicts
from hamgr.cli.exits import CommandError
from hamgr.cli.leader_client import DIAGNOSIS_S, ask_through
from hamgr.cli.name_check import published
from hamgr.cli.polling import await_no_reason
from hamgr.cli.scratch import Scratch
from hamgr.cli.trial.model import Model
from hamgr.cli.trial.watch import Watch, fetch_rows
from hamgr.kube.errors import Invalid, Unavailable
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import condition
from hamgr.kube.objects import DEPLOYMENT, POD, PVC
from hamgr.kube.pods import is_ready, judge_pod, node_of
from hamgr.kube.volumes import name_bound_volume, resolve_claim
from hamgr.kube.workloads import PROTECTED
from hamgr.protect.workloads.commit_sync.container import is_within
from hamgr.store.store import Store

SETUP_S = 300.0
_LOOK_S = 0.5
_FEWEST_ROWS = 10


def start_database(kube: Kube, store: Store, scratch: Scratch, model: Model, node: str) -> Watch:
    """Wait until the client writes, and hamgr says that the database can fail over. Raises CommandError, KubeError."""
    deadline = time.monotonic() + SETUP_S
    _await(lambda: _explain_no_server(kube, scratch, node), deadline)
    findings = ask_through(store, CheckProtection(scratch.workload), DIAGNOSIS_S).findings
    if refusals := [each.text for each in findings if look_up(each.code).refuses]:
        raise _give_up(f"hamgr cannot protect the scratch database: {refusals[0]}")
    kube.patch_merge(DEPLOYMENT.path(scratch.name, scratch.namespace), {"metadata": {"labels": PROTECTED}})
    _await(lambda: _explain_no_rows(kube, scratch, model) or _explain_no_failover(store, scratch), deadline)
    volume = resolve_claim(kube, scratch.namespace, scratch.name)
    return Watch(scratch, volume, scratch.list_servers(kube)[0], fetch_rows(kube, scratch))


def _give_up(why: str) -> CommandError:
    return CommandError(f"cannot start the trial: {why}", Exit.UNAVAILABLE)


def _await(explain: Callable[[], str], deadline: float) -> None:
    if why := await_no_reason(explain, deadline, _LOOK_S):
        raise _give_up(f"after {SETUP_S:g} s, {why}")


def _explain_no_server(kube: Kube, scratch: Scratch, node: str) -> str:
    pods = scratch.list_servers(kube)
    if not pods:
        failure = condition(kube.get(DEPLOYMENT.path(scratch.name, scratch.namespace)), "ReplicaFailure")
        if failure.get("status") == "True":
            raise _give_up(f"the scratch database gets no pod: {failure.get('message')}")
        return "the scratch database has no pod"
    if node_of(pods[0]) not in ("", node):
        raise _give_up(
            f"Kubernetes put the database on {node_of(pods[0])}: make room on {node}, or name another --node"
        )
    if not name_bound_volume(kube.get(PVC.path(scratch.name, scratch.namespace))):
        return "the StorageClass has created no disk"
    return "" if is_ready(pods[0]) else judge_pod(pods[0]).why


def _explain_no_rows(kube: Kube, scratch: Scratch, model: Model) -> str:
    client = kube.get(POD.path(scratch.client, scratch.namespace))
    if not is_ready(client):
        return judge_pod(client).why
    try:
        rows = fetch_rows(kube, scratch)
    except (Invalid, Unavailable) as error:
        return f"the client's log cannot be read: {error}"
    if len(rows.acknowledged) < _FEWEST_ROWS or not rows.is_checked:
        return f"the client cannot write: {rows.error}"
    if not is_within(rows.directory, model.mount["mountPath"]):
        raise _give_up(f"image {model.image} keeps its data in {rows.directory}, not in its usual directory")
    return ""


def _explain_no_failover(store: Store, scratch: Scratch) -> str:
    verdict = dict(Verdicts(published(store)).judge_all()).get(scratch.workload)
    if verdict is None:
        return "hamgr has not noticed the scratch database"
    return (
        ""
        if verdict.answer == YES
        else f"it cannot fail over: {verdict.reasons[0].text if verdict.reasons else verdict}"
    )
