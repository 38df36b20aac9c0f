"""The Secret of a release's light profile opens whole. record_light.py writes the files."""

import base64
import json
import zlib
from pathlib import Path

import pytest
from fixtures.light_store import light_stores
from fixtures.released_cluster import list_missing_fields

from hamgr.cli.connection import Target
from hamgr.cli.group import run
from hamgr.cli.live import read_live
from hamgr.cluster.state import recorded
from hamgr.fencing.fencer.history import records_of

RECORDINGS = sorted(Path(__file__).parent.glob("*/light.json"))


@pytest.fixture(params=RECORDINGS, ids=lambda path: path.parent.name)
def recording(request):
    return request.param


@pytest.fixture
def light(recording, tmp_path):
    with light_stores(tmp_path, "sandbox") as made:
        packed = base64.b64encode(zlib.compress(recording.read_bytes())).decode()
        made.kube.patch_merge(made.path, {"data": {"keys": packed}})
        yield made


def test_every_key_keeps_its_value_through_a_write(recording, light):
    """Except for memberships and answers, which end with their leases."""
    _, rows = json.loads(recording.read_text())
    light.open(is_daemon=False).transact(puts={"added": 1})
    expected = {key: json.loads(text) for key, (text, *_, lease) in rows.items() if not lease} | {"added": 1}
    entries = light.open(is_daemon=False).read().entries
    assert {key: entry.value for key, entry in entries.items() if not entry.lease} == expected


def test_the_records_of_a_fence_and_a_pair_load_and_nothing_is_restarted(light):
    store = light.open(is_daemon=False)
    assert store.read("state/sets/").values
    assert recorded(store.read("state/")).unusable == {}
    assert len(records_of(store.read("fences/"))) == len(store.read("fences/").values) > 0
    assert read_live(store).foresee().interrupted == ()


def test_commands_print_the_released_json_fields(recording, light, capfd):
    def run_command(*arguments):
        run(list(arguments), Target(cluster="sandbox", open=lambda: light.open(is_daemon=False)))
        return capfd.readouterr().out

    released = json.loads(recording.with_name("light-json-fields.json").read_text())
    assert list_missing_fields(released, run_command) == []
