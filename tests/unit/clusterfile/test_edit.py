"""One value changed in a cluster file's text, and nothing else."""

import pytest
import yaml

from hamgr.clusterfile.edit import NoPlace, set_value

TEXT = """\
cluster: t   # mine
resources:
  - group: database
    members:
      - id: disk
        agent: volume
        params: {claim: data, mode: rw}   # the disk
      - id: db
        agent: dummy
        params:
          size: 7   # GB
          color: blue
        operations:
          monitor: {interval: 5s, timeout: 10s}
  - {id: web, agent: dummy}
  - clone: all
    of: {id: each, agent: dummy, meta: {}}
"""


def entry(text, name):
    """The resource as a program reads it."""

    def found(node):
        if isinstance(node, dict):
            if node.get("id") == name:
                yield node
            for value in node.values():
                yield from found(value)
        elif isinstance(node, list):
            for value in node:
                yield from found(value)

    return next(found(yaml.safe_load(text)))


@pytest.mark.parametrize(
    ("name", "path", "value", "expected"),
    [
        ("disk", ["params", "claim"], "other", {"params": {"claim": "other", "mode": "rw"}}),
        ("disk", ["params", "new"], "x, y", {"params": {"claim": "data", "mode": "rw", "new": "x, y"}}),
        ("db", ["params", "size"], "8", {"params": {"size": 8, "color": "blue"}}),
        ("db", ["params", "new"], "a: b", {"params": {"size": 7, "color": "blue", "new": "a: b"}}),
        ("db", ["meta", "priority"], "5", {"meta": {"priority": 5}}),
        ("db", ["operations", "monitor", "timeout"], "20s",
         {"operations": {"monitor": {"interval": "5s", "timeout": "20s"}}}),
        ("db", ["operations", "start", "timeout"], "9s",
         {"operations": {"monitor": {"interval": "5s", "timeout": "10s"}, "start": {"timeout": "9s"}}}),
        ("web", ["params", "size"], "1", {"params": {"size": 1}}),
        ("each", ["meta", "priority"], "1", {"meta": {"priority": 1}}),
        ("disk", ["params", "claim"], "", {"params": {"mode": "rw"}}),
        ("disk", ["params", "mode"], "", {"params": {"claim": "data"}}),
        ("db", ["params", "size"], "", {"params": {"color": "blue"}}),
        ("db", ["params", "color"], "", {"params": {"size": 7}}),
    ],
)  # fmt: skip
def test_that_value_alone_is_another(name, path, value, expected):
    changed = set_value(TEXT, name, path, value)
    assert entry(changed, name) == {**entry(TEXT, name), **expected}
    others = {"disk", "db", "web", "each"} - {name}
    assert all(entry(changed, other) == entry(TEXT, other) for other in others)
    assert "# mine" in changed
    assert changed.count("\n") - TEXT.count("\n") in (-1, 0, 1)


def test_the_group_itself_can_have_meta_attributes():
    changed = yaml.safe_load(set_value(TEXT, "database", ["meta", "priority"], "3"))
    assert changed["resources"][0]["meta"] == {"priority": 3}


@pytest.mark.parametrize(
    ("name", "path", "value", "why"),
    [("x", ["params", "a"], "1", "no entry 'x'"), ("db", ["params", "a"], "", "no a to remove"),
     ("db", ["params"], "7", "not a single value")],
)  # fmt: skip
def test_what_has_no_place_is_refused(name, path, value, why):
    with pytest.raises(NoPlace, match=why):
        set_value(TEXT, name, path, value)
