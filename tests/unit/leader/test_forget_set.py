"""The leader deletes a set's record only once no disk depends on it."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from hamgr.api.requests import ForgetSet
from hamgr.kube.claim_marks import mark_member, mark_stale
from hamgr.leader.requests.forgetting import forget_set
from hamgr.leader.requests.refusal import Refusal


def forget(resources=(), cached=None, live=None):
    def make_claim(marks):
        patch = (marks or {}).get("metadata", {})
        metadata = {part: {key: value for key, value in patch[part].items() if value is not None} for part in patch}
        return {"metadata": metadata | {"name": "data", "namespace": "shop"}}

    cluster, leadership = Mock(), Mock()
    cluster.configured.primitives = dict.fromkeys(resources)
    kube, cache = SimpleNamespace(get=lambda _: make_claim(live)), SimpleNamespace(list=lambda _: [make_claim(cached)])
    forget_set(cluster, kube, cache, leadership, ForgetSet("db"))()
    return leadership.fenced_txn.call_args.kwargs["deletes"]


@pytest.mark.parametrize("live", [None, mark_stale("db", "data-1"), mark_member("other")])
def test_the_record_is_deleted_although_the_cache_still_shows_a_member(live):
    assert forget(["other:0"], mark_member("db"), live) == ["state/sets/db"]


def test_the_record_stays_while_the_set_is_configured_or_a_claim_belongs_to_it():
    with pytest.raises(Refusal, match="in the cluster file"):
        forget(["db:0", "db:1"])
    with pytest.raises(Refusal, match="claim shop/data"):
        forget([], mark_member("db"), mark_member("db"))
