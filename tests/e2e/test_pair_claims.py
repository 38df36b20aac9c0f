"""A pair whose claims are deleted, and which then goes back to one server without its first zone."""

import re

import pytest
from fixtures.mariadb_cluster import running
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster
from hamgr_sandbox.demo.cluster import NAMESPACE, NotInTime

from hamgr.kube.objects import DEPLOYMENT, PVC, STATEFUL_SET, is_terminating
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(600)]


def read_volumes(stage):
    return [stage.read(PVC, name)["spec"]["volumeName"] for name in stage.claims]


def delete_and_repair(stage, names):
    def find_command():
        texts = (each.text for each in stage.status().findings if each.code == "disk-doomed")
        return next((found for text in texts if (found := re.search(r"`hamgr (.*?)`", text))), None)

    stage.convert("replicate")
    stage.await_pair()
    volumes = read_volumes(stage)
    for name in names:
        stage.request("delete", PVC.path(name, NAMESPACE))
    stage.wait(find_command, PATIENCE_S, "the warning")
    with pytest.raises(NotInTime, match="is being deleted"):
        stage.convert("unreplicate")
    stage.order(*find_command()[1].split(), "--yes")
    stage.await_pair()
    assert read_volumes(stage) == volumes
    assert not any(is_terminating(stage.read(PVC, name)) for name in stage.claims)


def test_a_stateful_set_gets_both_claims_back(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", "aab", "", STATEFUL_SET)) as stage, stage.writing(2) as await_rows:
        delete_and_repair(stage, stage.claims)
        await_rows()


def test_a_deployment_keeps_its_claims_name_after_a_deletion_and_after_the_loss_of_its_zone(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", kind=DEPLOYMENT)) as stage, stage.writing(2) as await_rows:
        delete_and_repair(stage, stage.claims[:1])
        await_rows()
        first, second = read_volumes(stage)
        stage.sandbox.crash(node_of(stage.find_primary()))
        await_rows()
        stage.wait(lambda: not any(node.unclean for node in stage.status().nodes), PATIENCE_S, "the fence")
        stage.convert("unreplicate", "--keep=1")
        await_rows()
        stage.assert_single(1)
        assert stage.read(PVC, stage.claims[0])["spec"]["volumeName"] == second
        assert re.search(f"pv/{first} .*lacks later writes", stage.run("restore", stage.workload)[1])
