"""What earlier releases offered and stored still works. record.py writes the folders beside this file."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from fixtures.releases import list_json_fields

from hamgr.api.status import StatusDoc
from hamgr.cli.live import read_live
from hamgr.cli.main import main as hamgr
from hamgr.cluster.state import recorded
from hamgr.daemon.metrics import cluster_metrics
from hamgr.fencing.fencer.history import records_of
from hamgr.store.config import StoreConfig
from hamgr.store.format import CURRENT_FORMAT
from hamgr.store.store import Store

HERE = Path(__file__).parent
RELEASES = sorted(path.parent.name for path in HERE.glob("*/etcd.json"))
FIRST = "36192f0"
# Where the releases contradict each other, 06257755 counts: `number` is a property, and late arguments have moved.
CHANGED_BETWEEN_RELEASES = re.compile(r"ActionContext\.number\(|(ActionContext|Parameter)\.__init__.* at (8|9|1\d)\)")
# A group's member is now explained by the group's scores. Its own steps remain in the answer about the group.
MOVED = {"why mariadb": "why database"}


@pytest.fixture(params=RELEASES)
def release(request):
    return request.param


@pytest.fixture
def store(release, etcd_server, monkeypatch):
    monkeypatch.setenv("HAMGR_ETCD_ENDPOINTS", etcd_server.endpoint)
    monkeypatch.setenv("HAMGR_CLUSTER", "sandbox")
    opened = Store(StoreConfig((etcd_server.endpoint,), "sandbox"))
    for key, value in json.loads((HERE / release / "etcd.json").read_text()).items():
        opened.transact(puts={key: value})
    yield opened
    opened.close()


def run_python(*arguments):
    return subprocess.run([sys.executable, *arguments], capture_output=True, text=True, check=False, timeout=100)


def test_verbs_flags_settings_metrics_and_the_agent_api_remain(release):
    today = run_python(HERE / "interface.py").stdout.splitlines()
    promised = (HERE / release / "interface.txt").read_text().splitlines()
    assert {line.split()[0] for line in promised} == {"verb", "flag", "setting", "metric", "python"}
    missing = [line for line in promised if line not in today]
    assert [line for line in missing if not (release == FIRST and CHANGED_BETWEEN_RELEASES.search(line))] == []


def test_commands_print_the_released_json_fields(release, store, capfd):
    missing = []
    for query, fields in json.loads((HERE / release / "json-fields.json").read_text()).items():
        hamgr([*MOVED.get(query, query).split(), "--output", "json"])
        text = capfd.readouterr().out
        document = list(map(json.loads, text.splitlines())) if query == "events" else json.loads(text)
        missing += [f"{query} {field}" for field in set(fields) - set(list_json_fields(document))]
    assert missing == []


def test_the_store_opens_whole_and_nothing_is_restarted(store, capfd):
    assert recorded(store.read("state/")).unusable == {}
    assert len(records_of(store.read("fences/"))) == len(store.read("fences/").values) > 0
    assert read_live(store).foresee().interrupted == ()
    assert hamgr(["overrides"]) == 0
    listed = capfd.readouterr().out
    assert ("standby" in listed, "ban" in listed) == (True, True)


def test_the_fence_history_is_counted_by_outcome(store):
    metrics = {metric.name: metric for metric in cluster_metrics(StatusDoc.from_value(store.get("status").value))}
    assert {sample.labels["outcome"]: sample.value for sample in metrics["hamgr_fences"].samples}["succeeded"] == 1


def test_a_crash_before_the_upgrade_is_not_reported_as_harmless(release, store, capfd):
    hamgr(["incident", "--last"])
    (outage,) = (line for line in capfd.readouterr().out.splitlines() if line.split()[:1] == ["outage"])
    assert ("unknown" if release == FIRST else "database: ") in outage


@pytest.mark.parametrize("release", [FIRST])
def test_a_command_refuses_what_its_leader_would_ignore(store, capfd):
    assert hamgr(["ban", "database", "n2", "--once"]) == 78
    assert "too old for --once" in capfd.readouterr().err
    assert not store.read("requests/").values


@pytest.mark.parametrize("release", [FIRST])
def test_old_settings_are_accepted_and_a_newer_store_is_refused(store, tmp_path):
    settings = {"cluster": "sandbox", "node": "n9", "times": {"recheck": "30s"}, "kubernetes": {"enabled": False}}
    file = tmp_path / "hamgrd.yaml"
    file.write_text(json.dumps(settings | {"etcd": {"endpoints": store.config.endpoints}}))
    checked = run_python("-m", "hamgr.daemon.main", "--config", file, "--check")
    assert checked.returncode == 0
    assert "cluster-recheck-interval" in checked.stdout + checked.stderr

    store.transact(puts={"format": {"version": CURRENT_FORMAT + 1}})
    before = store.read().values
    refused = run_python("-m", "hamgr.daemon.main", "--config", file)
    assert (refused.returncode, "upgrade hamgr on this node" in refused.stderr) == (78, True)
    assert store.read().values == before
