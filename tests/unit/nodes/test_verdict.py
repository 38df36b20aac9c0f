"""When a silent node is lost: the judgment, with values."""

from __future__ import annotations

from dataclasses import replace

import pytest

from hamgr.nodes.heartbeat.verdict import Evidence, is_lost

GONE = Evidence(silent_s=1.6, reports=1, others=2, unanswered=True, unrenewed=True)


def test_a_node_that_all_evidence_speaks_against_is_lost() -> None:
    assert is_lost(GONE, 1.5)


@pytest.mark.parametrize(
    "missing",
    [
        {"silent_s": 1.4},
        {"silent_s": None},
        {"reports": 0},
        {"unanswered": False},
        {"unrenewed": False},
    ],
)
def test_each_part_of_the_evidence_is_needed(missing: dict[str, object]) -> None:
    assert not is_lost(replace(GONE, **missing), 1.5)


@pytest.mark.parametrize(("others", "reports"), [(1, 0), (2, 1), (3, 1), (4, 2), (5, 2), (9, 4)])
def test_more_than_half_of_all_other_configured_nodes_have_to_say_so(others: int, reports: int) -> None:
    assert is_lost(replace(GONE, others=others, reports=reports), 1.5)
    if reports:
        assert not is_lost(replace(GONE, others=others, reports=reports - 1), 1.5)
