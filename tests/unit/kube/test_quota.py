"""A full quota is no obstacle if the instance's own pods free enough of it."""

import pytest

from hamgr.kube.quota import fits_quota


@pytest.mark.parametrize(
    ("requested", "used", "limited", "own", "fits"),
    [
        ("pods=1", "pods=2", "pods=2", 1, True),
        ("pods=1", "pods=2", "pods=2", 0, False),
        ("pods=1", "pods=2", "pods=0", 2, False),
        ("cpu=500m,memory=512Mi", "cpu=1,memory=1Gi", "cpu=1,memory=600M", 2, True),
        ("memory=8Gi", "memory=1Gi", "memory=4Gi", 2, False),
        ("cpu=500u", "cpu=1m", "cpu=2m", 0, True),
        ("memory=1E3", "memory=0", "memory=2k", 0, True),
        ("memory=lots", "memory=0", "memory=2k", 0, False),
    ],
)
def test_quota(requested, used, limited, own, fits):
    text = f'pods "db" is forbidden: exceeded quota: q, requested: {requested}, used: {used}, limited: {limited}'
    assert fits_quota(text, own) is fits


def test_other_refusal_stays_an_obstacle():
    assert not fits_quota('pods "db" is forbidden: failed quota: q: must specify cpu', 2)
