"""A MariaDB pair behind rules that admit clients and replicas but no other node, as a NetworkPolicy can."""

import subprocess
import time

import pytest
from fixtures.back_end import KUBERNETES
from fixtures.mariadb_cluster import PATIENCE_S, SetCluster, running
from hamgr_sandbox.demo.writer import Writer
from hamgr_sandbox.examples import FAST_PAIR

from hamgr.kube.objects import uid_of

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.long, pytest.mark.timeout(400)]


def test_a_pair_that_the_leader_cannot_reach_keeps_serving(tmp_path):
    with running(SetCluster(tmp_path / "sandbox", FAST_PAIR, kubernetes=KUBERNETES)) as pair:
        hosts = [pair.sandbox.host(name) for name in pair.sandbox.node_names]

        def set_rules(rules):
            for host in hosts:
                subprocess.run(host.inside(["/usr/sbin/nft", rules]), check=True)

        def count_warnings():
            return sum(finding.code == "set-unreachable" for finding in pair.status().findings)

        def identify():
            return [uid_of(pair.instance(master=is_primary)) for is_primary in (True, False)]

        pair.wait(pair.quiet, PATIENCE_S, pair.calm)
        pair.wait(
            lambda: pair.leader() not in ("", *(pair.instance(master=m)["spec"]["nodeName"] for m in (True, False))),
            PATIENCE_S,
            "a leader on the free node",
        )
        before, nodes = identify(), ", ".join(host.address for host in hosts)
        set_rules(
            "add table ip blocked; add chain ip blocked pods { type filter hook forward priority -10; }; "
            f"add rule ip blocked pods ip saddr {{ {nodes} }} tcp dport 3306 drop"
        )
        pair.wait(lambda: count_warnings() == 2, PATIENCE_S, "a warning for each server")
        for second in range(35):  # longer than restart_grace, before and after the probes
            if second == 15:
                pair.order("refresh")
            pair.query(f"INSERT INTO {Writer.TABLE} (number, server) VALUES ({-1 - second}, 'blocked')")
            time.sleep(1)
        set_rules("delete table ip blocked")
        pair.wait(lambda: not count_warnings(), PATIENCE_S, "the warnings to end")
        pair.wait_until_alike()
        assert (identify(), pair.status().failed) == (before, ())
