"""A host crashes while somebody else's pod waits for the same disk."""

from __future__ import annotations

import pytest

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.timeout(300)]
_PODS = "/api/v1/namespaces/default/pods"


@pytest.mark.parametrize("where", ["beside the standby", "on the third node"])
def test_the_database_waits_for_its_end_and_no_node_is_blamed(live, where):
    host, standby = live.host(), live.standby()
    (third,) = {"n1", "n2", "n3"} - {host, standby}
    volume = {"name": "v", "persistentVolumeClaim": {"claimName": "kv-data"}}
    spec = {
        "nodeName": standby if where == "beside the standby" else third,
        "containers": [{"name": "c", "image": "hamgr/kvapp", "command": ["sleep", "1000"]}],
        "volumes": [volume],
        "terminationGracePeriodSeconds": 1,
    }
    fences = len(live.fences())
    with live.writing(where.split()[-1]):
        live.request("post", _PODS, {"metadata": {"name": "backup"}, "spec": spec})
        live.wait(lambda: live.said()[0] == 1)
        live.sandbox.crash(host)
        live.wait(lambda: any(each.code == "waits" and "backup" in each.text for each in live.status().findings))
        assert live.said()[0] == 2
        live.wait(lambda: [pod["metadata"]["name"] for pod in live.request("get", _PODS)["items"]] == ["backup"])
        live.request("delete", f"{_PODS}/backup")
        live.wait(lambda: live.moved_from(host))
    assert [record.target.node for record in live.fences()[fences:]] == [host]
    assert not [event.text for event in live.events() if "start of" in event.text and "failed" in event.text]
    live.sandbox.start(host)
    live.await_whole()
