"""Presets under a cluster file, invalid presets, and files without the key `cluster`."""

import json

import pytest

from hamgr.cluster.default_file import make_default_text
from hamgr.clusterfile.load import load_yaml
from hamgr.clusterfile.naming import add_cluster_name
from hamgr.clusterfile.preset_reader import read_presets, read_published

PRESETS = read_presets("""
options: {fencing-timeout: 150s}
fencing:
  wait: 20s
  drivers: [other.csi.example]
  levels: [volume, ipmi]
  topology: [{node: n1, levels: [manual]}]
  devices: [{id: ipmi, agent: fence_ipmilan, params: {password: T0KEN}, params-from: secret/ipmi}]
alerts:
  - {id: chat, webhook: "https://chat.example.com/T0KEN"}
  - {id: log, path: log.sh, recipients: [T0KEN], params: {key: T0KEN}}
""")


def merge(text, presets=PRESETS):
    return load_yaml(text, "").with_presets(presets)


def list_levels(file):
    return [(each.level, each.timeout) for each in file.fencing.levels]


def test_presets_are_in_force_without_a_cluster_file_and_add_no_resource():
    file = merge(text := make_default_text("c"))
    assert list_levels(file) == [("volume", "150s"), ("ipmi", "150s")]
    assert file.fencing.devices[0].params_from == "secret/hamgr-system/ipmi"
    assert file.to_cib().resources == load_yaml(text, "").to_cib().resources


def test_a_cluster_file_overrides_only_the_keys_that_it_sets():
    file = merge("{options: {stonith-timeout: 30s}, fencing: {levels: [volume], drivers: []}}")
    assert list_levels(file) == [("volume", "30s")]
    assert (file.fencing.wait, file.fencing.drivers, file.fencing.topology) == ("20s", (), ())


@pytest.mark.parametrize(
    ("alerts", "paths"), [("null", ["", "log.sh"]), ("[{id: chat, path: own}]", ["own", "log.sh"]), ("[]", [])]
)
def test_a_cluster_file_overrides_alerts_by_id(alerts, paths):
    assert [each.path for each in merge(f"alerts: {alerts}").to_cib().alerts] == paths


def test_commands_get_the_presets_without_secrets():
    published = json.dumps(PRESETS.publish())
    assert "T0KEN" not in published
    assert list_levels(merge("cluster: c", read_published(json.loads(published)))) == list_levels(merge("cluster: c"))


def test_invalid_presets_are_named_and_the_others_stay():
    presets = read_presets(
        "{resources: [], options: {fencing-enabled: false, fencing-timeout: 9s}, fencing: {wait: soon, levels: [node]},"
        " alerts: [{id: a}, 'https://example.com/T0KEN', {id: b, path: b}]}"
    )
    places = [why.partition(":")[0] for each in presets.problems.values() for why in each]
    assert places == ["resources", "options.fencing-enabled", "fencing.wait", "alerts[0]", "alerts[1]"]
    assert "T0KEN" not in str(presets.problems)
    file = merge("cluster: c", presets)
    assert (list_levels(file), [each.id for each in file.to_cib().alerts]) == ([("node", "9s")], ["b"])


@pytest.mark.parametrize(
    ("fencing", "level"),
    [
        ("{levels: [volume, node], devices: [{id: a}]}", "volume"),
        ("{levels: [node], devices: [{id: a, agent: fence_a}, {id: b}]}", "manual"),
        ("{topology: [{pattern: '(', levels: [node]}]}", "manual"),
        ("[node]", "manual"),
        ("{levels: [", "manual"),
    ],
)
def test_invalid_levels_never_fall_back_to_a_proof_that_was_not_asked_for(fencing, level):
    presets = read_presets(f"fencing: {fencing}")
    assert (list_levels(merge("cluster: c", presets)), list(presets.problems)) == ([(level, None)], ["fencing"])


@pytest.mark.parametrize(
    "text",
    [
        "nodes: [n1]",
        "# 数据库\n---\n  nodes: [n1]\n",
        '{\n\t"nodes": ["n1"]}',
        "\ufeffnodes:\r\n- n1",
        "<<: {nodes: [n1]}",
    ],
)
def test_a_file_without_a_name_is_stored_with_one(text):
    named = add_cluster_name(text, "main")
    assert load_yaml(named, "") == load_yaml("{cluster: main, nodes: [n1]}", "")
    assert add_cluster_name(named, "other") == named
