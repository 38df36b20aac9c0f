"""The doctor warns of a replica's disk that is smaller than the primary's."""

from types import SimpleNamespace

import pytest

from hamgr.doctor.disks import check_replica_sizes
from hamgr.doctor.subject import Subject


def describe(instance, size):
    volumes = {f"data-{instance[-1]}": {"spec": {"capacity": {"storage": size}}}} if size else {}
    labels = {"hamgr.io/role": "active"} if instance == "db:1" else {}
    return Subject(instance, {"metadata": {"namespace": "shop", "labels": labels}}, volumes, None)


@pytest.mark.parametrize(("size", "warnings"), [("9Gi", 1), ("20G", 1), ("20480Mi", 0), ("100Gi", 0), ("", 0)])
def test_only_a_smaller_disk_of_the_same_set_is_reported(size, warnings):
    resources = [describe("db:0", size), describe("db:1", "20Gi"), describe("other:2", "1Gi")]
    found = list(check_replica_sizes(SimpleNamespace(resources=resources)))
    assert len(found) == warnings
    assert all("-n shop patch pvc data-0" in each.text and '"storage":"20Gi"' in each.text for each in found)
