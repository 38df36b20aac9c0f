"""What a decision says to programs."""

from hamgr.cib.model import Agent, Cib, Clone, Group, Primitive
from hamgr.cib.transition import SummaryLine
from hamgr.resources.planner.decisions import facts


def primitive(name, standard="hamgr"):
    return Primitive(name, Agent(standard, "dummy"))


CIB = Cib(
    resources=(
        Group("database", members=(primitive("disk"), primitive("db"))),
        Clone("web", member=primitive("httpd")),
        primitive("fencing", "stonith"),
    )
)


def test_a_member_is_told_by_its_group():
    line = SummaryLine("move", "db", source="n1", dest="n2")
    assert facts(line, CIB) == {"action": "move", "whole": "database", "source": "n1", "dest": "n2"}


def test_where_it_is_before_and_afterwards():
    assert facts(SummaryLine("start", "db", node="n2"), CIB)["dest"] == "n2"
    assert "source" not in facts(SummaryLine("start", "db", node="n2"), CIB)
    assert "dest" not in facts(SummaryLine("stop", "db", node="n2"), CIB)
    restart = facts(SummaryLine("restart", "db", source="n2"), CIB)
    assert (restart["source"], restart["dest"]) == ("n2", "n2")


def test_of_a_clone_others_may_serve_and_a_fence_device_serves_nobody():
    assert facts(SummaryLine("stop", "httpd:1", node="n2"), CIB)["copies"]
    assert facts(SummaryLine("move", "fencing", source="n1", dest="n2"), CIB) == {"action": "move", "device": True}
    assert facts(SummaryLine(task="Fence (off)", node="n1"), CIB) == {"action": "fence"}
