"""When a switchover has converged."""

from __future__ import annotations

from hamgr.api.status import NodeStatus, ResourceStatus, StatusDoc
from hamgr.cli.switchover import not_in_step


def status(*states: str) -> StatusDoc:
    """Of instances that are each on a node of their own, by what their agent says against them."""
    numbered = list(enumerate(states))
    nodes = (NodeStatus(f"n{n}", attributes={f"master-db:{n}": "100", f"state-db:{n}": told}) for n, told in numbered)
    leaves = (ResourceStatus(f"db:{n}", nodes=(f"n{n}",), note=told) for n, told in numbered)
    return StatusDoc("test", nodes=tuple(nodes), resources=tuple(leaves))


def test_all_that_were_in_step_are_waited_for_and_no_others() -> None:
    before = status("", "", "kept out")
    assert not_in_step(before, status("follows nobody yet", "", "kept out"), "db") == "db:0: follows nobody yet"
    assert not_in_step(before, status("", "", "kept out"), "db") == ""
