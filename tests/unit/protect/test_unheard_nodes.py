"""A leader that has just started says that it does not know a node that it has not heard."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from fixtures.sick_world import DB, SickWorld
from fixtures.signs import DescribedSamples, renew_lease

from hamgr.api.codes import UNCHECKED
from hamgr.api.status import StatusDoc, WorkloadStatus
from hamgr.api.verdict import Verdicts
from hamgr.cli.render.status import render_oneline
from hamgr.nodes.observations import NodeObservations
from hamgr.nodes.probes import LeaseSamples
from hamgr.store.values import Snapshot


@pytest.mark.parametrize("sign", ["", "renewal", "kubelet", "heartbeat"])
def test_the_first_sight_of_a_lease_is_no_sign_of_life(sign):
    seen = {"kubelet": {"port": "answers"}, "heartbeat": {"beat_s": 0.1}}.get(sign, {})
    samples = DescribedSamples(float, lambda _node: seen)
    leases = LeaseSamples(samples)
    renew_lease(leases, "n3", "before the start")
    if sign == "renewal":
        renew_lease(leases, "n3", "now")
    observations = NodeObservations(Snapshot("", 1, {}), SimpleNamespace(seen_for_s=lambda _kind: 2.0), samples)
    assert observations.list_never_heard(["n3", "virtual"]) == (set() if sign else {"n3"})


def test_the_status_says_unknown_instead_of_ok_and_exits_with_3():
    world = SickWorld()
    view = replace(world.take_view(), unheard=frozenset({"n3"}))
    notices = tuple(view.list_unheard(world.catalog.find_workload(DB)))
    status = StatusDoc("test", protected=(WorkloadStatus(DB, 1, ("db-1",), {"db-1": "n3"}),), notices=notices)
    line, code = render_oneline(status)
    assert (line.startswith("CLUSTER UNKNOWN: "), f"does not know if {DB} serves" in line, code) == (True, True, 3)
    assert Verdicts(status).judge_workload(status.protected[0]).answer == UNCHECKED
