"""With `failover: disk`, the primary resumes on its own disk, which has all that a single server would have."""

import time
from dataclasses import replace

import pytest
from fixtures.databases import needs_mariadb, write
from fixtures.replicated_set import started
from fixtures.waiting import wait_until
from hamgr_agents.replication.outcomes import Refused
from hamgr_agents.replication.promotion import promote

pytestmark = needs_mariadb


@pytest.mark.essential
def test_the_primary_resumes_with_what_no_replica_can_repeat(databases):
    pair = started(databases, 2)
    pair.terms = replace(pair.terms, disk_only=True)
    primary, _ = pair.databases
    write(primary, range(20))
    primary.sql("ALTER TABLE app.t ADD public_id CHAR(36) NOT NULL DEFAULT UUID()")
    primary.sql("SET sql_log_bin = 0", "INSERT INTO app.t (id) VALUES (99)")
    rows = primary.sql("SELECT * FROM app.t")
    wait_until(lambda: pair.look(1).applied.covers(pair.look(0).written))

    primary.kill()
    pair.gone = {0}
    with pytest.raises(Refused, match="waiting for the disk of db:0"):
        pair.promote(1)
    primary.start()
    pair.gone = set()
    with pytest.raises(Refused, match="db:0 is back on its disk"):
        promote(replace(pair.group(1), starting=frozenset({0})), time.monotonic() + 10)

    assert "remains the primary" in pair.promote(0).reason
    assert primary.sql("SELECT * FROM app.t") == rows
    pair.settle()


@pytest.mark.parametrize(("disk_only", "degrade"), [(True, True), (True, False), (False, True)])
def test_a_resumed_primary_waits_for_its_replica_only_if_a_failover_or_the_owner_needs_that(
    databases, disk_only, degrade
):
    pair = started(databases, 2)
    pair.terms = replace(pair.terms, disk_only=disk_only, degrade=degrade)
    primary, replica = pair.databases
    replica.sql("STOP SLAVE IO_THREAD")  # as if it still tried the old pod's address
    primary.kill()
    primary.start()
    assert "remains the primary" in pair.promote(0).reason
    is_alone = disk_only and degrade
    assert (pair.look(0).waits, bool(pair.record.alone)) == (not is_alone, is_alone)
    pair.settle()
    assert pair.look(0).waits
