"""A pair with `failover: disk`, on real MariaDB."""

import re

import pytest
from fixtures.mariadb_cluster import running
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster

from hamgr.api.codes import NO, YES
from hamgr.api.verdict import Verdicts
from hamgr.kube.objects import uid_of
from hamgr.kube.pods import is_ready

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(400)]


@pytest.mark.long
def test_a_disk_without_a_second_node_is_reported_and_the_printed_remedy_restarts_nothing(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox")) as stage, stage.writing(2) as await_rows:

        def judge():
            return dict(Verdicts(stage.status()).judge_all())["mariadb-set"]

        stage.convert("replicate", "--failover=disk")
        stage.wait(lambda: judge().answer == NO and "param.failover" in str(judge().reasons), PATIENCE_S, "the verdict")
        (text,) = (each.text for each in judge().reasons if each.code == "no-second-node")
        assert "Add a node" in text
        stage.wait(lambda: any(each.code == "cannot_fail_over" for each in stage.events()), PATIENCE_S, "the event")
        servers = set(map(uid_of, filter(is_ready, stage.pods())))
        stage.order(*re.search(r"`hamgr (set [^`]*)`", text)[1].split(), "--yes", "--wait")
        stage.wait(lambda: judge().answer == YES, PATIENCE_S, "the all-clear")
        stage.await_pair()
        assert set(map(uid_of, filter(is_ready, stage.pods()))) == servers
        stage.lose_primary(await_rows, with_zone=True)
