"""The doctor names what few daemons and the light profile's store cost."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from fixtures.checked_world import ADOPTED_MODE, SET_MODE, CheckedWorld
from hamgr_sandbox.examples import EXAMPLES

from hamgr.api.codes import look_up
from hamgr.cli.cluster_file import read_valid
from hamgr.cli.screen import folded
from hamgr.doctor.checks import CHECKS, check_nodes
from hamgr.doctor.facts import Survey
from hamgr.doctor.flushes import check_flushes
from hamgr.kube.objects import NODE
from hamgr.resources.light_profile import find_unsupported, warn_about_sets
from hamgr.store.config import StoreConfig


def run_checks(*, is_light=True, **changes):
    world = CheckedWorld().start()
    facts = world.checkup._take_view().collect_facts(world.file, world.file.to_live_cib(), Survey())
    facts = replace(facts, **{"etcd": StoreConfig.of_kubernetes("hamgr-system", "t") if is_light else None, **changes})
    return {each.code: each.text for check in CHECKS if check.applies(facts) for each in check.run(facts)}


def test_a_healthy_light_cluster_gets_no_finding_about_etcd():
    assert [code for code in run_checks(etcd_endpoints=0) if "etcd" in code or "slow" in code] == []


@pytest.mark.parametrize(("is_light", "remedy"), [(True, "`replicas`"), (False, "Run hamgrd there too")])
def test_a_workload_on_a_node_without_hamgrd_is_named_with_the_remedy(is_light, remedy):
    text = run_checks(is_light=is_light, members=["n2", "n3"])["slow-detection"]
    assert text.startswith("default/deployment/db runs on n1, which has no hamgrd")
    assert remedy in text


def test_a_workload_whose_node_has_no_pod_of_hamgr_gets_a_notice():
    world = CheckedWorld().start()
    facts = world.checkup._take_view().collect_facts(world.file, world.file.to_live_cib(), Survey())
    bare = replace(facts, members=["n2", "n3"])
    (finding,) = check_flushes(bare, resetters=["n2"])
    assert (finding.resource, look_up(finding.code).severity) == ("default/deployment/db", "notice")
    assert [*check_flushes(bare, resetters=["n1"]), *check_flushes(facts, resetters=[])] == []


def test_more_etcd_members_than_nodes_get_the_advice_to_use_the_light_profile(monkeypatch):
    monkeypatch.setattr("hamgr.doctor.checks.check_etcd_members", lambda _config: ())
    etcd = StoreConfig(tuple(f"http://etcd-{number}.etcd.ha.svc:2379" for number in range(5)))
    assert "`profile: light`" in run_checks(etcd=etcd)["etcd-few-members"]


def test_a_member_that_is_long_silent_is_reported():
    assert "lost contact with n1" in run_checks(silent=["n1"])["node-unreachable"]


def test_a_replicated_set_is_allowed_with_a_warning():
    file = read_valid((EXAMPLES / "replicated-pair.yaml").read_text(), "")
    ((server, warning),) = warn_about_sets(file).items()
    assert server == "mariadb", "so a command can leave out the warnings about other sets"
    assert (find_unsupported(file), "can pause while the API server is away" in warning) == ([], True)


def test_the_warning_recommends_the_profile_of_the_guide_in_two_lines():
    (warning,) = warn_about_sets(read_valid((EXAMPLES / "replicated-pair.yaml").read_text(), "")).values()
    assert "Keep the light profile" in warning
    assert "Keep the profile `light`" in (Path(__file__).parents[3] / "docs/pair.md").read_text()
    as_in_replicate = re.sub(r"writes to \S+", "Warning: writes to shop/deployment/mariadb", warning)
    assert len(folded(as_in_replicate, 120).splitlines()) == 2


def test_a_local_resource_is_refused():
    file = read_valid("cluster: t\nnodes: [n1]\nresources: [{id: web, agent: 'systemd:nginx'}]\n", "")
    assert find_unsupported(file) == [
        "the light profile cannot run web: its agent systemd:nginx needs hamgr-execd on the host, and etcd"
    ]


@pytest.mark.parametrize("mode", [ADOPTED_MODE, SET_MODE])
@pytest.mark.parametrize(("outside", "code"), [(["n1", "n2"], "no-usable-node"), (["n2"], "no-second-node")])
def test_the_doctor_names_the_node_that_a_resource_needs_and_hamgr_may_not_use(mode, outside, code):
    world = CheckedWorld(mode)
    world.cache.change(NODE, "n2", metadata={"labels": {"zone": "a"}})
    world.spec["nodeSelector"] = {"zone": "a"}
    world.start().settle()
    facts = world.checkup._result.facts
    cib = replace(facts.cib, nodes=tuple(node for node in facts.cib.nodes if node.name not in outside))
    (finding,) = check_nodes(replace(facts, cib=cib))
    assert (finding.code, look_up(code).refuses) == (code, "n1" in outside)
    assert outside[0] in finding.text
    assert "hamgrd" in finding.text
