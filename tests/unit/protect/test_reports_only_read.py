"""A failover takes the same steps whether its reports work, do nothing, or raise errors."""

import pytest
from fixtures.sick_world import SickWorld

from hamgr.kube.objects import POD
from hamgr.protect.reports.reporter import Reporter


class TracedWorld(SickWorld):
    """trace: all that the failovers have decided, after each round."""

    def __init__(self):
        self.trace = []
        super().__init__()

    def advance(self, seconds=0.2):
        super().advance(seconds)
        failovers = self.failovers.list_open()
        steps = [(each.source, each.is_down, each.is_observed, each.served, each.step) for each in failovers]
        fenced = [record.target.node for record in self.fencer.running.values()]
        self.trace.append((steps, fenced, sorted(self.moves)))


def crash_node(world):
    world.crash("n3")
    world.pass_time(1)
    world.finish_move(2, "n2")
    world.lead()
    world.pass_time()
    world.run_server("db-2")


def crash_server(world):
    world.back_off(restarts=1)
    world.pass_time(1)
    world.lead()
    world.back_off(restarts=4)
    world.pass_time(60)


def replace_pod_without_a_leader(world):
    """Only the stored run tells the next leader that the claim was served."""
    world.kube.remove(POD, "db-1")
    world.add_pod("db", 2, "n3", {"phase": "Pending"})
    world.lead()
    world.pass_time()
    world.run_server("db-2")


def ignore(_reporter, _news):
    pass


def fail(_reporter, _news):
    raise RuntimeError


def play(fault):
    world = TracedWorld()
    fault(world)
    world.pass_time()
    return world


@pytest.mark.parametrize("report", [ignore, fail])
@pytest.mark.parametrize("fault", [crash_node, crash_server, replace_pod_without_a_leader])
def test_broken_reports_change_no_step(monkeypatch, fault, report):
    sound = play(fault)
    monkeypatch.setattr(Reporter, "_record", report)
    monkeypatch.setattr("hamgr.protect.reports.reporter.log.exception", lambda *_, **__: None)
    broken = play(fault)
    assert any(steps for steps, _, _ in sound.trace)
    assert [any(each.code == "workload_down" for each in world.events) for world in (sound, broken)] == [True, False]
    assert broken.trace == sound.trace
