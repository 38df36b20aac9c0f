"""An untried template decides placement only after a planned stop, and its failure ends a rolling restart."""

from unittest.mock import Mock

import pytest
from fixtures.leader_world import World
from fixtures.supply import supply
from hamgr_agents.template_history import TemplateHistory

from hamgr.api import requests as api
from hamgr.api.events import RESTART_EXPLAINED
from hamgr.api.wire import to_value
from hamgr.cib import history
from hamgr.kube.objects import lent_template
from hamgr.leader.requests.handlers import RequestHandlers
from hamgr.leader.requests.refusal import Refusal
from hamgr.leader.requests.replacements import ChecksPending
from hamgr.resources.disks.care import DiskCare
from hamgr.resources.executor.agent import PLANNED_STOP
from hamgr.store.requests import Request

SINGLE = """\
cluster: test
nodes: [n1, n2, n3]
resources:
  - group: database
    members:
      - {id: disk, agent: volume, params: {claim: data}}
      - {id: db, agent: pod, params: {template_from: statefulset/db}}
constraints:
  - location: {resource: database, node: n1, score: 50}
"""
PAIR = """\
cluster: test
nodes: [n1, n2, n3]
resources:
  - clone: set
    promotable: true
    meta: {globally-unique: true, clone-max: 2}
    of:
      group: member
      members:
        - {id: disk, agent: volume, params: {claim: "data-{instance}"}}
        - {id: db, agent: mariadb-replicated, params: {template_from: statefulset/db, secret: s, replica_secret: r}}
"""


def template_for(nodes):
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": nodes.split()}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    return {"spec": {"affinity": {"nodeAffinity": required}}}


class Rollout:
    """A cluster whose workload has changed. It keeps the template history as the agent would."""

    def __init__(self, served, current, text=SINGLE):
        self.world, self.served, self.starts = World.at_rest(text), template_for(served), []
        self.workload = {"metadata": {"name": "db"}, "spec": {"template": template_for(current)}}
        cache, workloads = Mock(), self.world.workloads
        self.world.observations.node_object = lambda name: {"metadata": {"name": name}}
        cache.list.return_value = []
        workloads.known = lambda: {("default", "statefulset/db"): self.workload}
        self.care = supply(DiskCare, self.world.parts, self.world.leader.resources.disks, cache, workloads)
        for name, node in self.world.truth:
            if name.startswith("db"):
                self.record(name)
                self.score(name, node)
        self.care.advance()
        self.world.transitions.reschedule("scores")
        self.run()

    def score(self, name, node):
        self.world.cluster_state.update(node, lambda state: history.set_attributes(state, {f"master-{name}": "100"}))

    def record(self, name, **fields):
        value = TemplateHistory("default/statefulset/db", self.served, **fields).to_json()
        self.care.note_template_history(name, value)

    def request(self, request):
        handlers = supply(RequestHandlers, self.world.parts, self.world.leader, None, None)
        sent = Request("1", request.kind, to_value(request), "operator", 0.0)
        try:
            handlers.carry_out(sent)
        except ChecksPending:
            self.care.look_before_starts()
            self.world.advance(2)
            handlers.carry_out(sent)

    def run(self, *, fails=False):
        for _ in range(60):
            self.care.look_before_starts()
            self.world.advance()
            for fence in list(self.world.fencer.running.values()):
                self.world.fenced(fence)
            for op in list(self.world.executor.in_flight):
                self.world.end(op)
                if (op.resource, op.task) == ("db", "stop"):
                    self.record(op.name, planned=PLANNED_STOP in op.meta)
                elif (op.resource, op.task) == ("db", "start"):
                    self.starts.append(op.node)
                    self.score(op.name, op.node)
                    if fails:
                        self.record(op.name, rejected=lent_template(self.workload))
        return self.starts


@pytest.mark.parametrize(("served", "current"), [("n1 n3", "typo"), ("n1 n3", "n2"), ("n1", "n3")])
def test_failover_is_placed_by_the_template_that_served_while_that_has_a_node(served, current):
    rollout = Rollout(served, current)
    rollout.world.lose("n1")
    assert rollout.run() == ["n3"]


@pytest.mark.parametrize("current", ["typo", "n3"])
@pytest.mark.parametrize(
    "wanted", [api.Restart("db"), api.Move("database", "n2"), api.Ban("database", "n1"), api.Standby("n1", on=True)]
)
def test_planned_stop_is_refused_if_the_new_template_has_no_node(wanted, current):
    rollout = Rollout("n1 n2 n3", current)
    rollout.request(api.Standby("n3", on=True))
    with pytest.raises(Refusal, match=r"the new template of db .*affinity wants"):
        rollout.request(wanted)
    assert rollout.run() == []


def test_restart_is_not_refused_for_a_template_that_was_just_corrected():
    def read_again(_resources):
        rollout.workload = rollout.workload | {"spec": {"template": template_for("n3")}}

    rollout = Rollout("n1", "typo")
    rollout.world.leader.resources.disks.refresh_templates = read_again
    rollout.request(api.Restart("db"))
    assert rollout.run() == ["n3"]


def test_forced_restart_goes_back_to_the_template_that_served():
    rollout = Rollout("n1", "typo")
    assert set(rollout.world.leader.resources.disks.misfits) == {"db"}
    rollout.request(api.Restart("db", anyway=True))
    assert rollout.run() == ["n1"]


@pytest.mark.parametrize("served", ["n1", "n1 n2 n3"])
def test_restart_is_placed_by_the_new_template(served):
    rollout = Rollout(served, "n3")
    rollout.request(api.Restart("db"))
    assert rollout.run() == ["n3"]


def test_rolling_restart_is_placed_by_the_new_template():
    rollout = Rollout("n1 n2", "n1 n3", PAIR)
    rollout.request(api.Restart("set"))
    assert sorted(rollout.run()) == ["n1", "n3"]


def test_rolling_restart_ends_at_the_first_failure_and_can_be_repeated():
    rollout = Rollout("n1 n2 n3", "n1 n2 n3", PAIR)
    (master,) = {each for each in rollout.world.promoted if each[0].startswith("db")}
    rollout.request(api.Restart("set"))
    assert len(rollout.run(fails=True)) == 1
    assert master in rollout.world.promoted
    rollout.request(api.Restart("set"))
    assert len(rollout.run()) == 3


def list_explanations(rollout):
    return [text for code, text in rollout.world.told if code == RESTART_EXPLAINED]


def test_the_change_of_an_accepted_restart_is_recorded_once():
    rollout = Rollout("n1 n2", "n1 n3", PAIR)
    rollout.request(api.Restart("set", change="set image=db:2"))
    (text,) = list_explanations(rollout)
    assert text.endswith("restarts set for this change: set image=db:2")
    assert [said for _, said in rollout.world.told if "db:2" in said] == [text]


def test_the_change_of_a_refused_restart_is_not_recorded():
    rollout = Rollout("n1 n2", "n1 n3", PAIR)
    with pytest.raises(Refusal):
        rollout.request(api.Restart("missing", change="set image=db:2"))
    assert list_explanations(rollout) == []
