"""The doctor's notice for a database without a backup, or without one outside the cluster."""

import pytest
from fixtures.checked_world import CheckedWorld

from hamgr.api.codes import DUMPS_UNSEEN
from hamgr.api.status import AdoptedWorkload, DumpStatus, Finding, StatusDoc
from hamgr.doctor.backups import check_backups
from hamgr.keep_data.snapshots.schedule import ANNOTATION_EVERY

DATABASE = "default/deployment/db"


def list_notices(image="mariadb:11.8", *, has_snapshots=False, **status):
    world = CheckedWorld()
    world.spec["containers"][0]["image"] = image
    if has_snapshots:
        world.deployment["metadata"]["annotations"] = {ANNOTATION_EVERY: "24h"}
    return list(check_backups(world.start().catalog, StatusDoc("test", **status)))


@pytest.mark.parametrize(
    ("has_snapshots", "dumps", "codes"),
    [
        (False, (), ["no-backup"]),
        (True, (), ["no-backup-outside"]),
        (False, (DumpStatus(DATABASE),), ["no-backup-outside"]),
        (False, (DumpStatus(DATABASE, has_bucket=True),), []),
    ],
)
def test_a_mariadb_gets_at_most_one_notice(has_snapshots, dumps, codes):
    notices = list_notices(has_snapshots=has_snapshots, dumps=dumps)
    assert [each.code for each in notices] == codes
    assert all("`hamgr manifest dump deployment/db -n default --to" in each.text for each in notices)


def test_a_database_that_hamgr_cannot_dump_is_advised_only_to_take_snapshots():
    (notice,) = list_notices("postgres:18")
    assert f"`hamgr snapshot {DATABASE} --every 24h`" in notice.text
    assert list_notices("postgres:18", has_snapshots=True) == []


def test_a_pair_is_named_too():
    pair = AdoptedWorkload("shop/deployment/mariadb", "mariadb-set", "mariadb", is_pair=True)
    (notice,) = list_notices(adopted=(pair,), dumps=(DumpStatus(DATABASE, has_bucket=True),))
    assert "`hamgr manifest dump deployment/mariadb -n shop --to" in notice.text


def test_nothing_is_said_about_dumps_that_hamgrd_may_not_see():
    assert list_notices(notices=(Finding(DUMPS_UNSEEN, "hamgrd may not list CronJobs"),)) == []
