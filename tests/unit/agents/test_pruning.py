"""Argo CD must not prune hamgr's pods."""

import pytest
from hamgr_agents import pod_template

SYNC = "argocd.argoproj.io/sync-options"


def annotate(annotations):
    template = {"metadata": {"annotations": annotations}, "spec": {"containers": [{"name": "db", "image": "db"}]}}
    pod = pod_template.render(template, cluster="test", instance="db:0", node="n1", namespace="shop")
    return pod["metadata"]["annotations"]


@pytest.mark.parametrize(("own", "kept"), [({}, ""), ({SYNC: "Prune=confirm, Delete=false"}, "Delete=false,")])
def test_a_pod_is_neither_pruned_nor_out_of_sync(own, kept):
    assert annotate(own)[SYNC] == f"{kept}Prune=false"
    assert annotate(own)["argocd.argoproj.io/compare-options"] == "IgnoreExtraneous"


def test_a_pod_of_an_earlier_release_has_the_same_fingerprint(monkeypatch):
    fingerprint = annotate({})[pod_template.ANNOTATION_TEMPLATE]
    monkeypatch.setattr(pod_template, "forbid_pruning", dict)
    assert annotate({})[pod_template.ANNOTATION_TEMPLATE] == fingerprint
