"""A pair with a MyISAM table, whose primary crashes."""

import re

import pytest
from fixtures.mariadb_cluster import running
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster

from hamgr.kube.objects import LABEL_INSTANCE, labels_of, name_of
from hamgr.kube.pods import is_ready, node_of

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(900)]


def await_new_copy(stage, number, total):
    def find_request():
        return next((each.text for each in stage.status().findings if "until a failover" in each.text), "")

    def list_reseeds():
        return [each for each in stage.events() if f"mariadb-db:{number} reseeded" in each.text]

    stage.wait(find_request, PATIENCE_S, "the request for a reseed")
    assert not list_reseeds()
    stage.order(*re.search(r"then run `hamgr (reseed [^`]*)`", find_request())[1].split(), "--yes")

    def is_reseeded():
        return not find_request() and re.search(
            r"(?=.* yes\n)(?=.*can take over)", stage.run("list", "instances")[1], re.S
        )

    stage.wait(is_reseeded, PATIENCE_S, f"a new copy for instance {number}")
    assert labels_of(stage.find_primary())[LABEL_INSTANCE] == str(1 - number)
    sums = [stage.ask_pod(pod, "SELECT SUM(id) FROM demo.m") for pod in stage.pods() if is_ready(pod)]
    assert sums == [[(total,)]] * 2


def test_a_primary_whose_container_or_host_crashed_is_replaced_and_waits_for_a_reseed(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", verb="")) as stage:
        stage.convert("replicate")
        stage.await_pair()
        primary = stage.find_primary()
        stage.ask_pod(primary, "CREATE TABLE demo.m (id INT PRIMARY KEY) ENGINE=MyISAM")
        stage.ask_pod(primary, "INSERT INTO demo.m SELECT seq FROM demo.seq_1_to_200")
        stage.sandbox.kill_container(name_of(primary), "mariadb")
        await_new_copy(stage, 0, 20100)

        primary = stage.find_primary()
        stage.ask_pod(primary, "UPDATE demo.m SET id = -id")
        stage.sandbox.crash(node_of(primary))
        stage.wait(lambda: (pod := stage.find_primary()) and name_of(pod) != name_of(primary), PATIENCE_S, "a failover")
        stage.sandbox.start(node_of(primary))
        await_new_copy(stage, 1, -20100)
