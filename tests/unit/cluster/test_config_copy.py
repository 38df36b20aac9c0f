"""The copy of the cluster file survives what is applied after etcd has lost its data."""

import pytest

from hamgr.cluster.config_copy import find_lost_copy, make_copy, read_copy
from hamgr.store.revisions import Revision


def test_a_lost_file_is_kept_until_it_is_restored():
    lost, history = Revision(7, "resources: [db]"), []
    secret = {"data": make_copy({}, "main", [lost])}
    for text in ("resources: [a]", "resources: [a, b]", lost.text):
        assert find_lost_copy(secret, "main", history) == lost
        history.append(Revision(len(history) + 1, text))
        secret = {"data": make_copy(secret, "main", history)}
        assert read_copy(secret, "main") == history[-1]
    assert read_copy(secret, "main", lost=True) is None


@pytest.mark.parametrize("data", [None, {}, {"main": "?"}, {"main": "aGVsbG8="}])
def test_a_damaged_copy_counts_as_missing(data):
    assert read_copy({"data": data}, "main") is None
