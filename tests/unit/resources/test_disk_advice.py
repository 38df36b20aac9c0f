"""A refused disk's message names the disk that loses less."""

import pytest

from hamgr.kube.claim_marks import Marks
from hamgr.resources.adoption.disk_loss import advise_other_claim
from hamgr.resources.adoption.disk_pod import DiskReport

OUTDATED_MARKS = dict.fromkeys("ab", Marks(set="db", copy="member", primary_claim="a"))


@pytest.mark.parametrize(
    ("own", "other", "command"),
    [
        ({(0, 1): 17}, {(0, 1): 17, (0, 2): 130}, "hamgr use-disk b -n shop"),
        ({(0, 1): 18}, {(0, 1): 17, (0, 2): 130}, "hamgr use-disk b --accept-loss -n shop"),
        ({(0, 1): 17, (0, 2): 130}, {(0, 1): 18}, ""),
    ],
    ids=["the other has all", "the other was promoted after it", "it was promoted after the other"],
)
def test_the_other_disk_is_advised_only_if_it_has_the_later_writes(own, other, command):
    reports = {"a": DiskReport(is_member=True, gtids=own), "b": DiskReport(is_member=True, gtids=other)}
    assert advise_other_claim("a", OUTDATED_MARKS, reports, "shop").partition("`")[2].rstrip("`") == command


def test_a_disk_that_cannot_be_read_is_not_advised():
    reports = {"a": DiskReport(is_member=True, gtids={(0, 1): 17}), "b": "its zone is down"}
    assert advise_other_claim("a", OUTDATED_MARKS, reports, "shop") == ""


def test_a_restored_copy_advises_the_primarys_disk_although_the_replicas_snapshot_is_later():
    reports = {
        "a": DiskReport(is_member=True, gtids={(0, 1): 17}),
        "b": DiskReport(is_member=True, is_replica=True, has_crashed=True, gtids={(0, 1): 18}),
    }
    assert "`hamgr use-disk a -n copy`" in advise_other_claim("b", OUTDATED_MARKS, reports, "copy", is_copy=True)
