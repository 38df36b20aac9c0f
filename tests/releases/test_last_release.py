"""The chart values, alerts and web routes of the last release remain. Its source comes from the history."""

import re
import subprocess
import sys

import pytest
import yaml
from fixtures.releases import LAST_RELEASE, ROOT, list_json_fields, unpack_release

PRINT_ROUTES = """
from hamgr.web.server import application
print(*(each.canonical for each in application(None, "").router.resources()))
"""


@pytest.fixture(scope="module")
def source(tmp_path_factory):
    return unpack_release(LAST_RELEASE, tmp_path_factory.mktemp("release"))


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
