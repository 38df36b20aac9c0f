"""A default pair on two nodes, neither of which can run both servers."""

import pytest
from fixtures.mariadb_cluster import running
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster, log
from kubernetes.utils.quantity import parse_quantity

from hamgr.api.codes import YES
from hamgr.api.verdict import Verdicts
from hamgr.kube.objects import DEPLOYMENT, LABEL_INSTANCE, NODE, labels_of
from hamgr.kube.pods import is_ready, node_of

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.long, pytest.mark.timeout(400)]


class CrowdedCluster(ZonedCluster):
    """The server requests 55 % of a node's memory, and has a required anti-affinity to its own pods."""

    def request(self, verb, path, *body):
        if verb == "post" and body[0]["kind"] == DEPLOYMENT.name:
            memory = parse_quantity(self.request("get", NODE.path("n1"))["status"]["allocatable"]["memory"])
            pod = body[0]["spec"]["template"]["spec"]
            pod["containers"][0]["resources"] = {"requests": {"memory": str(int(memory) * 55 // 100)}}
            term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "mariadb"}}}
            pod["affinity"] = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
            return super(ZonedCluster, self).request(verb, path, *body)
        return super().request(verb, path, *body)

    def await_pair(self):
        def is_whole():
            status = self.status()
            can_fail_over = status and dict(Verdicts(status).judge_all())["mariadb-set"].answer == YES
            return can_fail_over and not status.transition and len(list(filter(is_ready, self.pods()))) == 2

        self.wait(is_whole, PATIENCE_S, "a pair that can fail over")


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    with running(CrowdedCluster(tmp_path_factory.mktemp("crowded") / "sandbox", "aa")) as stage:
        stage.convert("replicate", "--failover=disk", "--same-zone")
        yield stage


def test_the_replica_gives_way_to_the_primary(pair):
    pair.await_pair()
    old = pair.find_primary()
    with pair.writing(2) as await_rows:
        pair.ask_pod(old, "SET STATEMENT sql_log_bin = 0 FOR CREATE TABLE demo.restored (id INT PRIMARY KEY)")
        pair.sandbox.crash(node_of(old))
        log(f"no write for {await_rows()} s")
        assert labels_of(pair.find_primary())[LABEL_INSTANCE] == labels_of(old)[LABEL_INSTANCE]
        pair.ask_pod(pair.find_primary(), "SET STATEMENT sql_log_bin = 0 FOR DROP TABLE demo.restored")
        pair.sandbox.start(node_of(old))
        pair.await_pair()
    assert not pair.status().found
