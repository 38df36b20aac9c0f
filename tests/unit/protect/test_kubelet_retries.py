"""A replacement's kubelet is made to try again while the pod waits for its disk."""

import pytest
from fixtures.checked_world import ScriptedKube

from hamgr.kube.objects import ANNOTATION_RETRIED, POD
from hamgr.protect.failover.kubelet_retries import KubeletRetries

PATH = POD.path("db-2", "shop")
WAITING = {"metadata": {"name": "db-2", "namespace": "shop", "uid": "u"}}


def list_patches(waits_for_s, refusals=()):
    kube, times = ScriptedKube(), [0.0]
    kube.refusals += refusals
    kube.answers["db-2"] = WAITING
    retries = KubeletRetries(kube, lambda: times[-1], lambda: times[-1])
    while times[-1] < 30:
        retries.follow([WAITING] if times[-1] < waits_for_s else [])
        retries.run_once()
        times.append(times[-1] + retries.pause_s)
    assert {(method, path) for method, path, *_ in kube.requests} <= {("PATCH", PATH)}
    return [body["metadata"] for _, _, body, _ in kube.requests]


@pytest.mark.parametrize(("waits_for_s", "at"), [(0.9, []), (2, ["1", None]), (30, ["1", None, "3", None])])
def test_a_waiting_pod_is_changed_twice_at_most_and_keeps_no_mark(waits_for_s, at):
    assert list_patches(waits_for_s) == [{"uid": "u", "annotations": {ANNOTATION_RETRIED: each}} for each in at]


def test_a_refused_change_is_not_repeated_for_ever():
    assert len(list_patches(30, [("PATCH", PATH, 403, "denied by a webhook")])) == 2
