"""An agent that calls `number` as the first release offered it is told the replacement."""

from importlib.metadata import EntryPoint

import pytest

from hamgr.resources.executor import registry
from hamgr.resources.executor.agent import ActionContext

SOURCE = """
from hamgr_agents.dummy import DummyAgent

class Old(DummyAgent):
    def monitor(self, {name}):
        return {name}.number("port")
"""


def install(tmp_path, monkeypatch, name):
    (tmp_path / f"old_agent_{name}.py").write_text(SOURCE.format(name=name))
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(registry, "entry_points", lambda group: [EntryPoint("old", f"old_agent_{name}:Old", group)])
    return registry.Registry()


def test_agent_is_refused_when_it_is_loaded(tmp_path, monkeypatch):
    with pytest.raises(registry.UnknownAgent, match=r"integer\(name\); change line 6 of"):
        install(tmp_path, monkeypatch, "ctx").specs()


@pytest.mark.parametrize(("name", "instance"), [("c", ""), ("action", "db:1")])
def test_call_under_another_name_fails_with_the_replacement(tmp_path, monkeypatch, name, instance):
    agent = install(tmp_path, monkeypatch, name).get("old")
    with pytest.raises(TypeError, match=r"integer\(name\)"):
        agent.perform("monitor", ActionContext("db", "n1", instance=instance))


def test_direct_call_of_an_agent_without_source_fails_with_the_replacement():
    module = {"__name__": "old_agent"}
    exec(SOURCE.format(name="ctx"), module)
    with pytest.raises(TypeError, match=r"integer\(name\)"):
        module["Old"]().monitor(ActionContext("db", "n1"))
