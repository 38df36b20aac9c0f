"""An API server that throttles, and a credential plugin that hangs."""

import json
import time
from contextlib import closing

import pytest
from fixtures.waiting import wait_until

from hamgr.kube.cache import Cache
from hamgr.kube.errors import Unavailable
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import NODE


def test_a_throttled_watch_waits_as_told_and_does_not_list_again(scripted, open_kube):
    watches = []

    def throttle(_method, path, _body, _number):
        if "watch=" not in path:
            return 200, {}, {"metadata": {"resourceVersion": "7"}, "items": []}
        watches.append(time.monotonic())
        return 429, {"Retry-After": "1"}, {}

    server = scripted(throttle)
    cache = Cache(open_kube(server.url), kinds=(NODE,))
    cache.start()
    try:
        wait_until(lambda: len(watches) > 1)
    finally:
        cache.stop()
    assert watches[1] - watches[0] >= 1
    assert sum("/nodes" in path and "watch=" not in path for _, path, _, _ in server.requests) == 1


def test_requests_go_on_while_the_credential_plugin_hangs(scripted, open_kube, tmp_path, monkeypatch):
    server = scripted(lambda _method, path, _body, _number: (401 if "refused" in path else 200, {}, {}))
    config, answer, version = open_kube(server.url).config, tmp_path / "answer", "client.authentication.k8s.io/v1"
    script = f"for i in $(seq 300); do test -s {answer} && exec cat {answer}; sleep 0.1; done; touch {answer}.late"
    settings = json.loads(config.kubeconfig.read_text())
    settings["users"][0]["user"] = {"exec": {"apiVersion": version, "command": "sh", "args": ["-c", script]}}
    config.kubeconfig.write_text(json.dumps(settings))
    monkeypatch.setattr("hamgr.kube.connection._HEADERS_LAST_S", 0.0)
    monkeypatch.setattr("hamgr.kube.connection._RELOAD_S", 0.0)

    def issue(token):
        status = {"token": token, "expirationTimestamp": "2020-01-01T00:00:00Z"}
        answer.write_text(json.dumps({"apiVersion": version, "kind": "ExecCredential", "status": status}))

    def send():
        kube.get("/a")
        return next(value for key, value in server.requests[-1][2].items() if key.lower() == "authorization")

    issue("old")
    with closing(Kube(config)) as kube:
        assert send() == "Bearer old"
        answer.unlink()
        assert send() == "Bearer old"
        assert not answer.with_suffix(".late").exists()
        with pytest.raises(Unavailable, match="credential plugin"):
            kube.get("/refused")
        issue("new")
        wait_until(lambda: send() == "Bearer new")
