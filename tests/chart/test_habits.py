"""The chart breaks no habit of a cluster's owner: quoted switches, drains, and applying its rendered output."""

from pathlib import Path

import pytest
import yaml

helm = pytest.importorskip("helm_python", reason="Helm's engine comes as a library for x86-64 alone")
CHART = Path(__file__).parents[2] / "config/chart"
LIGHT = {"profile": "light", "protectOnly": True}
ALL_PARTS = {
    "resetConnections": True,
    "monitoring": {"enabled": True, "dashboard": True},
    "alerts": [{"id": "chat", "webhook": "http://127.0.0.1:8098/"}],
}
CLUSTER_WIDE = ("Cluster", "FlowSchema", "PriorityClass", "Validating", "Mutating")


def render(values):
    files = helm.Chart.load(CHART).render(values, name="hamgr", namespace="trial")
    texts = [text for name, text in sorted(files.items()) if not name.endswith("NOTES.txt")]
    return [each for text in texts for each in yaml.safe_load_all(text) if each]


def list_rights(values):
    return [each for each in render(values) if "Role" in each["kind"]]


@pytest.mark.parametrize("word", ["no", "False", "off", "0", "maybe"])
@pytest.mark.parametrize("switch", ["replaceAttacher", "replaceDns", "protectAllNamespaces", "readSecrets"])
def test_a_quoted_word_other_than_yes_grants_no_right(switch, word):
    assert list_rights(LIGHT | {switch: word}) == list_rights(LIGHT | {switch: False})


def test_a_quoted_no_is_not_the_name_of_an_attachers_lease():
    assert (
        list_rights(LIGHT | {"attacherLease": "no"})
        == list_rights(LIGHT)
        != list_rights(LIGHT | {"attacherLease": "a"})
    )


@pytest.mark.parametrize("switch", ["replaceAttacher", "replaceDns", "protectAllNamespaces", "readSecrets"])
def test_a_quoted_yes_grants_the_right(switch):
    granted = list_rights(LIGHT | {switch: True})
    assert list_rights(LIGHT | {switch: "Yes"}) == granted != list_rights(LIGHT | {switch: False})


@pytest.mark.parametrize("values", [LIGHT, {"profile": "etcd"}], ids=["light", "etcd"])
def test_every_namespaced_object_names_its_namespace(values):
    namespaced = [each for each in render(values | ALL_PARTS) if not each["kind"].startswith(CLUSTER_WIDE)]
    assert len(namespaced) > 10
    assert [each["kind"] for each in namespaced if "namespace" not in each["metadata"]] == []


def test_no_pod_that_a_drain_evicts_has_local_storage():
    (deployment,) = [each for each in render(LIGHT | ALL_PARTS) if each["kind"] == "Deployment"]
    assert [each["name"] for each in deployment["spec"]["template"]["spec"]["volumes"] if "emptyDir" in each] == []
