from concurrent.futures import Future

import pytest

from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.resources.executor.operations import Op, OpResult
from hamgr.resources.executor.primary_check import PrimaryCheck

PROMOTE = Op("db", "mariadb-replicated", "promote", "n1", "db:0")


@pytest.mark.parametrize(
    ("rc", "attributes", "is_confirmed"),
    [
        (Ocf.RUNNING_PROMOTED, {}, True),
        (Ocf.OK, {}, False),
        (Ocf.RUNNING_PROMOTED, {"untended-db:0": "it is read-only"}, False),
        (Ocf.RUNNING_PROMOTED, {"unreachable-db:0": "hamgr cannot connect"}, False),
    ],
)
def test_a_primary_is_probed_unless_it_was_just_promoted(rc, attributes, is_confirmed):
    def look(op):
        probes.append((op.task, op.interval_ms))
        answer = Future()
        answer.set_result(OpResult(op, rc, ExecStatus.DONE, attributes=attributes))
        return answer

    probes, now = [], 0.0
    check = PrimaryCheck(look, lambda: now)
    assert "not monitored" in check.ask("db:0", "n1")
    check.note(PROMOTE, Ocf.OK)
    assert (check.ask("db:0", "n1"), probes) == ("", [])
    now = 3.0
    assert (check.ask("db:0", "n1") == "", probes) == (is_confirmed, [("monitor", 0)])
