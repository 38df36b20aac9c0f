"""The keys of the status ConfigMap that people read with kubectl."""

import pytest

from hamgr.api.status import Finding, StatusDoc
from hamgr.leader.signals.status_map import _verdict


@pytest.mark.parametrize(("notices", "word"), [((), "OK"), ((Finding("node-unheard", "n2 is unheard"),), "UNKNOWN")])
def test_the_verdict_is_unknown_while_a_node_is_unheard(notices, word):
    assert _verdict(StatusDoc("c", notices=notices).to_value()) == word
