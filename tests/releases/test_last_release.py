"""Every public name of the last three releases remains. Their source comes from this repository's history."""

import re
import subprocess
import sys
from functools import cache

import griffe
import pytest
import yaml
from fixtures.releases import ROOT, list_json_fields, unpack_release

pytestmark = pytest.mark.extended(reason="parses three whole releases")

_INDIRECT_BASE = ("hamgr.protect.upkeep.attachers.AttacherReplacement", "CLASS_REMOVED_BASE")  # it is still a Chore
ALLOWED = {
    "f2f09dcc": set(),
    "04ad3852": {
        _INDIRECT_BASE,
        ("hamgr.protect.sick.pod_networks.PodNetworks.__init__", "PARAMETER_CHANGED_DEFAULT"),  # no port 9
    },
    "cfd6f970": {
        _INDIRECT_BASE,
        ("hamgr.cib.model.Alert.__init__", "PARAMETER_CHANGED_DEFAULT"),  # an upgrade step of 0.5.0
        ("hamgr.fencing.fencer.topology.LevelConfig.__init__", "PARAMETER_CHANGED_DEFAULT"),  # the same 60 s, by name
        # The order of their fields cannot serve both releases, so that of 0.5.0 stays.
        ("hamgr.cluster.membership.NodeView.__init__", "PARAMETER_MOVED"),
        ("hamgr.leader.parts.Parts.__init__", "PARAMETER_MOVED"),
    },
}
PRINT_ROUTES = """
from hamgr.web.server import application
print(*(each.canonical for each in application(None, "").router.resources()))
"""


@pytest.fixture(scope="module", params=ALLOWED)
def release(request):
    return request.param


@pytest.fixture(scope="module")
def source(release, tmp_path_factory):
    return unpack_release(release, tmp_path_factory.mktemp("release"))


@cache
def load_package(folder):
    return griffe.load(folder.name, search_paths=[folder.parent], try_relative_path=False, allow_inspection=False)


def list_breaks(released, today):
    breaks = griffe.find_breaking_changes(load_package(released), load_package(today))
    return {(each.obj.path, each.kind.name) for each in breaks}


@pytest.mark.parametrize("folder", ["hamgr", "agents/hamgr_agents", "sandbox/hamgr_sandbox"])
def test_functions_classes_and_their_arguments_remain(release, source, folder):
    assert list_breaks(source / folder, ROOT / folder) - ALLOWED[release] == set()


def test_a_field_that_is_inserted_into_a_dataclass_counts_as_a_break(tmp_path):
    for version, fields in (("old", "a: int; b: int = 0"), ("new", "a: int; c: int = 0; b: int = 0")):
        (package := tmp_path / version / "sample").mkdir(parents=True)
        (package / "__init__.py").write_text(f"from dataclasses import dataclass\n@dataclass\nclass Row: {fields}\n")
    assert list_breaks(tmp_path / "old/sample", tmp_path / "new/sample") == {("sample.Row.__init__", "PARAMETER_MOVED")}


def list_chart_values(tree):
    return list_json_fields(yaml.safe_load((tree / "config/chart/values.yaml").read_text()))


def list_prometheus_alerts(tree):
    return re.findall(r"alert: (\w+)", (tree / "config/chart/files/prometheus-rules.yaml").read_text())


def list_web_routes(tree):
    return subprocess.check_output([sys.executable, "-c", PRINT_ROUTES], cwd=tree, text=True).split()


@pytest.mark.parametrize("list_names", [list_chart_values, list_prometheus_alerts, list_web_routes])
def test_chart_values_alerts_and_routes_remain(source, list_names):
    released = set(list_names(source))
    assert released
    assert released - set(list_names(ROOT)) == set()
