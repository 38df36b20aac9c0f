"""Cluster files that do not list their nodes."""

import pytest

from hamgr.clusterfile.load import ConfigError, dump_yaml, load_yaml

LABELS = {"a": {"pool": "db", "x.io/spot": "true"}, "b": {"pool": "web"}, "c": {}}


@pytest.mark.parametrize(
    ("selector", "matching"),
    [
        ("pool=db", "a"),
        ("pool!=db", "bc"),
        ("pool in (db, web), !x.io/spot", "b"),
        ("pool,pool notin (web)", "a"),
        ("{x.io/spot: true}", "a"),
        ("{matchLabels: {pool: web}}", "b"),
        ("{matchExpressions: [{key: pool, operator: NotIn, values: [db]}, {key: pool, operator: Exists}]}", "b"),
    ],
)
def test_selectors_match_as_in_kubernetes(selector, matching):
    file = load_yaml(f"cluster: c\nnodes:\n  selector: {selector}\n", "f")
    assert "".join(name for name, labels in LABELS.items() if file.node_selector.matches(labels)) == matching
    assert load_yaml(dump_yaml(file), "f") == file


@pytest.mark.parametrize("selector", ["a b", "a=b,", "''", "{}", "[a]", "{a: [b]}", "{matchExpressions: [a]}"])
def test_a_bad_selector_is_reported_with_its_line(selector):
    with pytest.raises(ConfigError, match=r"f:3:.*(label|operator)"):
        load_yaml(f"cluster: c\nnodes:\n  selector: {selector}\n", "f")


def test_a_constraint_may_name_any_node():
    text = "cluster: c\nresources: [{id: a, agent: dummy}]\nconstraints: [{location: {resource: a, node: x, score: 1}}]"
    file = load_yaml(text, "f")
    assert file.to_cib().constraints[0].node == "x"
    assert "nodes" not in dump_yaml(file.with_example_nodes())
