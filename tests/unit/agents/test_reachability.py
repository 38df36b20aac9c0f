"""Who may vouch for a server that the leader cannot reach."""

from types import SimpleNamespace

import pymysql
import pytest
from hamgr_agents.reachability import find_witness

from hamgr.kube import kubelets
from hamgr.kube.kubelets import Heard
from hamgr.resources.executor.agent import ActionContext

NODE = {"status": {"addresses": [{"type": "InternalIP", "address": "127.0.0.1"}]}}


@pytest.mark.parametrize(
    ("code", "cause", "ready", "node_says", "kubelet", "serves"),
    [
        (2003, TimeoutError, True, True, Heard.SILENCE, True),
        (2003, TimeoutError, True, False, Heard.ANSWER, False),
        (2003, TimeoutError, True, None, Heard.ANSWER, True),
        (2003, TimeoutError, True, None, Heard.SILENCE, False),
        (2003, TimeoutError, False, True, Heard.ANSWER, False),
        (2003, ConnectionRefusedError, True, None, Heard.ANSWER, False),
        (2013, TimeoutError, True, True, Heard.ANSWER, False),
    ],
)
def test_witnesses(code, cause, ready, node_says, kubelet, serves, monkeypatch):
    monkeypatch.setattr(kubelets, "dial_port", lambda *_: kubelet)
    status = {
        "phase": "Running",
        "conditions": [{"type": "Ready", "status": str(ready)}],
        "containerStatuses": [{"name": "db", "ready": ready, "state": {"running": {}}}],
    }
    pod = {"metadata": {"name": "db-n1"}, "spec": {"nodeName": "n1", "containers": [{"name": "db"}]}, "status": status}
    error = pymysql.OperationalError(code, "no answer")
    error.original_exception = cause()
    cache = SimpleNamespace(get=lambda *_: NODE)
    ctx = ActionContext("db", "n1", kube=object(), cache=cache, answers_locally=lambda *_: node_says)
    assert bool(find_witness(ctx, pod, 3306, error)) == serves
