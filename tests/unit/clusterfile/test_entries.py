import pytest
import yaml

from hamgr.clusterfile.entries import append_entry, remove_entries

GROUP = {"group": "g", "members": [{"id": "db", "agent": "pod"}]}
COMMENTED = """\
cluster: a  # name
resources:
- id: web  # ours
  params:
    template: |
      containers: []
# rules
constraints:
  - location: {resource: web, node: db, score: 010}
"""


@pytest.mark.parametrize("text", [COMMENTED, COMMENTED.replace("\n", "\r\n"), "cluster: a # name\n"])
def test_adding_and_removing_an_entry_keeps_every_byte(text):
    added = append_entry(text, "resources", GROUP)
    assert yaml.safe_load(added)["resources"][-1] == GROUP
    assert remove_entries(added, {"g", "db"}) == text


@pytest.mark.parametrize(
    "text",
    [
        '{"cluster": "a", "resources": [{"id": "web"}]}',
        "cluster: a\nresources: []",
        "cluster: a\n...\n",
        "cluster: a\nresources:\n  - {id: x, meta: &m {a: b}}\n  - id: y\n    meta: *m\n",
    ],
)
def test_other_layouts_keep_their_meaning(text):
    before = yaml.safe_load(text).get("resources", [])
    added = append_entry(text, "resources", GROUP)
    assert (added.count("resources"), yaml.safe_load(added)["resources"]) == (1, [*before, GROUP])
    assert yaml.safe_load(remove_entries(added, {"g"})).get("resources", []) == before


def test_constraints_go_with_their_resource():
    assert yaml.safe_load(remove_entries(COMMENTED, {"web"})) == {"cluster": "a"}


def test_a_member_leaves_a_group_that_has_others():
    head, kept = "resources:\n  - group: all\n    members:\n", "      - {id: web, agent: dummy}\n"
    assert remove_entries(f"{head}      - {{id: db, agent: dummy}}\n{kept}", {"db"}) == head + kept
