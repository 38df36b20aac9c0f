"""Every Python name that docs/reference/agents.md offers to the author of an agent exists."""

import dataclasses
import re
from importlib import import_module
from pathlib import Path

import pytest

from hamgr import agent
from hamgr.kube.gateway import Kube

PAGE = (Path(__file__).parents[3] / "docs/reference/agents.md").read_text()
SPANS = re.findall("`([^`]+)`", PAGE[PAGE.index("## An agent with roles") :])


def list_members(cls):
    fields = dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else ()
    return {*vars(cls), *(each.name for each in fields)}


def find_names(pattern):
    names = {name for span in SPANS for name in re.findall(pattern, span)}
    assert names
    return names


@pytest.mark.parametrize(
    ("pattern", "owners"),
    [
        (r"^(\w+)\(", [agent]),
        (r"^(Ocf|ReplicaState)\b", [agent]),
        (r"\bctx\.(\w+)", [agent.ActionContext]),
        (r"\bctx\.kube\.(\w+)", [Kube]),
        (r"^Ocf\.(\w+)", [agent.Ocf]),
        (r"^ReplicaStatus\(.*?\)\.(\w+)", [agent.ReplicaStatus]),
        (r"^OldPrimary\(.*?\)\.(\w+)", [agent.OldPrimary]),
        (r"^[A-Z_]+$", [agent.Ocf, agent.ReplicaState]),
        (r"^(\w+)=True$", [agent.ActionResult]),
        (r"^failover$", [agent.ActionResult]),
        (r"^other_actions$", [agent.Agent]),
    ],
)
def test_the_names_on_the_page_exist(pattern, owners):
    assert find_names(pattern) - {name for owner in owners for name in list_members(owner)} == set()


def test_the_example_loads_and_is_an_agent():
    (path,) = re.findall(r"\]\(\.\./\.\./tests/(\S+)\.py\)", PAGE)
    example = import_module(path.replace("/", "."))
    own = [each for each in vars(example).values() if isinstance(each, type) and each.__module__ == example.__name__]
    assert any(issubclass(each, agent.Agent) for each in own)
