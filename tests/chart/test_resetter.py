"""The value resetConnections."""

from pathlib import Path

import pytest
import yaml

from hamgr.api.resets import ORDERS, REPORTS, RESETTERS

helm = pytest.importorskip("helm_python", reason="Helm's engine comes as a library for x86-64 alone")
CHART = Path(__file__).parents[2] / "config/chart"
LIGHT = {"profile": "light", "protectOnly": True}


def render(values):
    files = helm.Chart.load(CHART).render(values, name="hamgr", namespace="hamgr-system")
    texts = [text for name, text in files.items() if not name.endswith("NOTES.txt")]
    return {(each["kind"], each["metadata"]["name"]): each for t in texts for each in yaml.safe_load_all(t) if each}


def test_without_the_value_nothing_mentions_the_resetter():
    text = str(render(LIGHT))
    assert not [word for word in ("resetter", "reset-connections", ORDERS) if word in text]


def test_the_resetter_has_two_capabilities_and_can_write_only_its_report():
    objects = render(LIGHT | {"resetConnections": True})
    template = objects["DaemonSet", "hamgr-resetter"]["spec"]["template"]
    spec, (key, value) = template["spec"], RESETTERS.split("=")
    (container,) = spec["containers"]
    assert container["securityContext"]["capabilities"] == {"drop": ["ALL"], "add": ["NET_ADMIN", "NET_RAW"]}
    assert (spec["hostNetwork"], spec.keys() & {"hostPID", "volumes"}) == (True, set())
    assert template["metadata"]["labels"][key] == value
    rules = objects["Role", spec["serviceAccountName"]]["rules"]
    assert [(each["resourceNames"], each["verbs"]) for each in rules] == [
        ([ORDERS], ["get", "watch"]),
        ([REPORTS], ["patch"]),
    ]
    assert yaml.safe_load(objects["ConfigMap", "hamgr"]["data"]["hamgrd.yaml"])["reset-connections"] is True


def test_a_quoted_false_does_not_grant_the_capabilities():
    with pytest.raises(Exception, match="must be true or false"):
        render(LIGHT | {"resetConnections": "false"})
