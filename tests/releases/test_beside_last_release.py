"""Today's code and the last release's understand each other's restarts, revisions, hosts and schedules."""

import json
import subprocess
import sys

import pytest
from fixtures.releases import LAST_RELEASE, unpack_release

from hamgr.api.requests import VERSION, NotUnderstood, Restart, read_request
from hamgr.keep_data.snapshots.schedule import spell_interval
from hamgr.kube.host import HostView
from hamgr.store.revisions import Revision, describe_release

READ_RESTART = """
from hamgr.api.requests import NotUnderstood, read_request
try:
    read_request("restart", 1, given)
    result = 0
except NotUnderstood as error:
    result = error.code
"""
SEND_SET = """
from hamgr.api.requests import ExplainRestart, NotUnderstood, Restart
from hamgr.api.wire import to_value
from hamgr.cli import leader_client
from hamgr.store.requests import RequestRefused
def refuse(*_):
    raise RequestRefused("unknown request", NotUnderstood.code)
leader_client.ask_through = refuse
leader_client.inform(None, ExplainRestart("db", "set image=db:2"))
result = to_value(Restart("db"))
"""
READ_RECORDS = """
from hamgr.kube.host import HostView
from hamgr.protect.snapshots.schedule import parse_interval
from hamgr.store.revisions import _read
host, revision, intervals = given
result = [HostView.from_json(host).has_host_access, _read(revision).released, list(map(parse_interval, intervals))]
"""


@pytest.fixture(scope="module")
def run_released(tmp_path_factory):
    """Return a function that runs code of the last release on `given`, and returns its `result`."""
    source = unpack_release(LAST_RELEASE, tmp_path_factory.mktemp("release"))

    def run(code, given=None):
        program = f"import json, sys\ngiven = json.load(sys.stdin)\n{code}\nprint(json.dumps(result))"
        command = [sys.executable, "-c", program]
        return json.loads(subprocess.check_output(command, cwd=source, input=json.dumps(given), text=True))

    return run


def test_its_leader_takes_a_restart_without_a_change(run_released):
    assert run_released(READ_RESTART, Restart("db").to_body()) == 0


def test_its_set_goes_on_to_the_restart_when_the_explanation_is_refused(run_released):
    with pytest.raises(NotUnderstood):
        read_request("explain-restart", VERSION, {"resource": "db", "change": "set image=db:2"})
    assert read_request("restart", VERSION, run_released(SEND_SET)) == Restart("db")


def test_it_reads_what_is_stored_today(run_released):
    released = ("shop", "deployment/db")
    revision = Revision(2, "", file=describe_release(*released), released=released)
    intervals = [spell_interval(typed) for typed in ("60s", "90s", "P1D", "7d")]
    stored = [HostView(has_host_access=False).to_json(), revision.document(), intervals]
    assert run_released(READ_RECORDS, stored) == [False, list(released), [60, 60, 86400, 604800]]
