"""How `report` reads the workloads whose passwords it must mask."""

import pytest
from fixtures.checked_world import ScriptedKube

from hamgr.cli.report import _read_workloads
from hamgr.kube.objects import DEPLOYMENT, name_of

NAMES = [f"db-{number}" for number in range(8)]


@pytest.mark.parametrize(("may_list", "requests"), [(True, 1), (False, 1 + len(NAMES))])
def test_many_workloads_are_listed_and_without_that_right_read_one_by_one(may_list, requests):
    kube, objects = ScriptedKube(), [{"metadata": {"name": name}} for name in (*NAMES, "unprotected")]
    kube.objects |= {DEPLOYMENT.path(name_of(each), "team"): each for each in objects}
    if may_list:
        kube.objects[DEPLOYMENT.collection("team")] = {"metadata": {}, "items": objects}
    assert list(map(name_of, _read_workloads(kube, DEPLOYMENT, "team", set(NAMES)))) == NAMES
    assert len(kube.requests) == requests
