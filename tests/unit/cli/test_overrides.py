"""What `hamgr overrides` lists, for people and for programs."""

from hamgr.cib.model import Agent, Cib, Node, Primitive
from hamgr.cli.override_list import list_overrides
from hamgr.cluster.overrides import Overrides, Signature


def test_each_has_who_when_until_when_and_the_way_back() -> None:
    before, now = Overrides(), 1_767_225_600.0  # 2026-01-01
    banned = before.ban("db", "n1", "", now + 600).signed(before, Signature("root@x", now, once=False))
    given = banned.prefer("gone", "n1", "", None).signed(banned, Signature("root@y", now, once=True))
    configured = Cib(nodes=(Node("n1"),), resources=(Primitive("db", Agent("hamgr", "dummy")),))
    ban, move = sorted(list_overrides(given, configured), key=lambda one: one.what)
    assert (ban.by, ban.at, ban.until, ban.once) == ("root@x", "2026-01-01T00:00:00Z", "2026-01-01T00:10:00Z", False)
    assert (move.by, move.until, move.once, move.orphaned) == ("root@y", "", True, True)
    assert move.undo == "hamgr overrides --remove cli-prefer-gone"
