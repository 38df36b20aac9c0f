"""One cause gives people one warning, while programs still get every finding."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from fixtures.checked_world import MODES, CheckedWorld

from hamgr.api.causes import list_warnings, merge_by_cause
from hamgr.api.status import CRITICAL, Finding, NodeStatus, StatusDoc, WorkloadStatus
from hamgr.api.verdict import Verdicts
from hamgr.cli.render.status import render_oneline, render_status
from hamgr.kube.objects import NODE
from hamgr.web import pages

OFFLINE = Finding("node-offline", "node n2 is offline", node="n2")


def lose_second_node(world):
    world.cache.remove(NODE, "n3")
    world.run_hamgrd_on("n1")
    world.down = {"n2"}
    return world.start().settle().with_more([OFFLINE])


def render_page(status):
    return pages.cluster(status, SimpleNamespace(incidents=[]))


@pytest.mark.parametrize("mode", MODES)
def test_a_dead_node_gives_one_warning_and_no_advice_to_add_nodes_or_daemons(mode):
    status = lose_second_node(CheckedWorld(mode))
    assert {each.code for each in status.found} == {"node-offline", "no-second-node", "single-hamgrd"}
    assert all(each.text.endswith("Bring back n2") for each in status.found if each.resource)
    assert [verdict.answer for _, verdict in Verdicts(status).judge_all()] == ["no"]
    status = status.with_more([replace(each, resource="other") for each in status.found if each.resource])
    warning = f"node n2 is offline; meanwhile, {status.found[0].resource}, other cannot fail over"
    assert f"Warnings:\n  * {warning}\n\n" in render_status(status)
    assert render_oneline(status) == (f"CLUSTER WARN: {warning}", 1)
    assert render_page(status).count('<li class="warning">') == 1
    assert "Bring back n2" in render_status(status, full=True)


def test_an_obstacle_that_the_repair_would_not_end_keeps_its_warning():
    world = CheckedWorld()
    world.spec["nodeSelector"] = {"zone": "a"}
    assert {each.code for each in merge_by_cause(lose_second_node(world).found)} == {"node-offline", "no-second-node"}


def test_a_critical_finding_and_one_whose_cause_is_not_reported_stay():
    found = [
        OFFLINE,
        Finding("no-failover", "a", CRITICAL, "a", cause="n2"),
        Finding("no-room", "b", resource="b", cause="n3"),
    ]
    assert merge_by_cause(found) == found


def test_the_same_obstacle_of_several_workloads_gives_one_warning():
    found = [Finding("no-second-node", f"{name} needs {node}", resource=name) for name, node in ("ax", "bx", "cy")]
    assert [each.text for each in merge_by_cause(found)] == ["a needs x. The same applies to b", "c needs y"]


@pytest.mark.parametrize(
    ("code", "badge"),
    [("unfenceable", 'failed">no<'), ("admission-unsure", 'failed">unsure<'), ("alert", 'started">yes')],
)
def test_the_web_page_marks_an_obstacle_like_an_outage(code, badge):
    status = StatusDoc("a", protected=(WorkloadStatus("db", 1),), findings=(Finding(code, "", resource="db"),))
    assert render_page(status).count(f'class="cell {badge}') == 1


@pytest.mark.parametrize(("pod_node", "is_stuck"), [("n1", False), ("n3", True)])
def test_the_warning_does_not_deny_a_failover_that_is_under_way(pod_node, is_stuck):
    found = (
        OFFLINE,
        Finding("workload-down", "db is down", resource="db", node="n3" if is_stuck else "n2"),
        Finding("no-second-node", "db needs n2", resource="db", node=pod_node, cause="n2"),
    )
    status = StatusDoc("a", protected=(WorkloadStatus("db", pods={"db-2": pod_node}),), findings=found)
    for text in (render_status(status), render_oneline(status)[0], render_page(status)):
        assert ("db cannot fail over" in text) == is_stuck


@pytest.mark.parametrize(
    ("nodes", "host", "has_other_warning", "is_shown"),
    [("12", "n1", True, False), ("12", "n2", True, True), ("123", "n1", True, True), ("12", "n1", False, True)],
)
def test_on_two_nodes_a_leader_doubts_its_own_node_only_if_a_server_is_there(nodes, host, has_other_warning, is_shown):
    doubt = Finding("member-gone", "the leader on n2 reaches no other hamgrd", node="n2")
    status = StatusDoc(
        "test",
        leader="n2",
        nodes=tuple(NodeStatus(f"n{each}") for each in nodes),
        protected=(WorkloadStatus("shop/deployment/db", 1, ready=("db-1",), pods={"db-1": host}),),
        findings=(doubt, *[Finding("node-silent", "n1 is silent", node="n1")] * has_other_warning),
    )
    assert (doubt in list_warnings(status)) == is_shown
