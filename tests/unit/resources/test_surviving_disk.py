"""Which disk of a stopped set may serve alone."""

import pytest

from hamgr.kube.claim_marks import MEMBER, STALE, Marks
from hamgr.resources.adoption.pairing import PLAIN, Pairing
from hamgr.resources.adoption.surviving_disk import find_decision, find_last_primary, is_primarys_claim


@pytest.mark.parametrize(
    ("recorded", "marked", "is_in_history", "primary"),
    [
        (0, "", False, 0),
        (1, "data", True, 1),  # the mark lags
        (None, "", True, 0),  # nothing was promoted
        (None, "", False, None),  # the store was lost
        (None, "data", True, None),  # the store was lost, and the cluster file restored
    ],
)
def test_the_last_primary_is_known_only_from_the_record_or_if_none_was_promoted(
    recorded, marked, is_in_history, primary
):
    assert find_last_primary(recorded, marked, is_in_history=is_in_history) == primary


@pytest.mark.parametrize(
    ("survivor", "used", "copies", "decision"),
    [
        (None, "data", (MEMBER, MEMBER), None),
        (None, "data", ("", STALE), 0),
        (None, "data", (STALE, MEMBER), 1),
        (None, "data-1", ("", ""), 1),
        (1, "data", (MEMBER, MEMBER), 1),
        (0, "data", (STALE, ""), 1),  # `hamgr use-disk` has overruled it
    ],
)
def test_an_earlier_choice_of_a_disk_stands(survivor, used, copies, decision):
    pairing = Pairing(PLAIN, "db", "data{instance-suffix}", survivor=survivor)
    marks = {name: Marks(copy=copy) for name, copy in zip(pairing.claims, copies, strict=True)}
    assert find_decision(pairing, [used], marks) == decision


@pytest.mark.parametrize(
    ("claim", "marked", "primary", "may_serve"),
    [
        ("data-db-0", "data-db-0", 0, True),
        ("data-db-0", "", 0, True),
        ("data", "", 0, True),
        ("data-db-0", "data-db-0", 1, False),
        ("data-db-0", "data-db-1", 0, False),
        ("data-db-1", "", 0, False),
        ("data-db-0", "data-db-0", None, True),
        ("data-db-0", "", None, False),
    ],
)
def test_release_needs_the_record_and_the_marks_to_agree(claim, marked, primary, may_serve):
    assert is_primarys_claim(claim, Marks(primary_claim=marked), primary) == may_serve
