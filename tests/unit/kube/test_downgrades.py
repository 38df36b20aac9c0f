import pytest

from hamgr.kube.downgrades import find_downgrades


def make_template(image, claim="data", read_only=False):
    container = {"image": image, "volumeMounts": [{"name": "data", "readOnly": read_only}]}
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": claim}}
    return {"spec": {"containers": [container], "volumes": [volume]}}


@pytest.mark.parametrize(
    ("served", "new", "has_served", "is_older"),
    [
        ("mariadb:11.4", "mariadb:10.11", False, True),
        ("host:5000/mariadb:10.11.2-debian-12", "mariadb:10.6@sha256:ab", False, True),
        ("mariadb:10.6", "mariadb:10.11", True, False),
        ("mariadb:11.4.2", "mariadb:11", False, False),
        ("db@sha256:12", "db@sha256:11", False, False),
        ("db@sha256:11", "db@sha256:12", True, True),
        ("db:9fa3c1", "db:1bc2d4", False, False),
    ],
)
def test_which_image_is_older(served, new, has_served, is_older):
    assert find_downgrades(make_template(served), make_template(new), [new] * has_served) == [new] * is_older


@pytest.mark.parametrize("how", [{"claim": "restored"}, {"read_only": True}])
def test_an_image_that_cannot_write_to_the_upgraded_data_may_be_older(how):
    assert find_downgrades(make_template("db:2"), make_template("db:1", **how)) == []
