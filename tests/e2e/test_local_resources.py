"""Debian's unmodified OCF agents on sandbox nodes."""

import os
import re
import time
from dataclasses import replace

import pymysql
import pytest
import yaml
from hamgr_sandbox.classic.harness import PAIR, LocalCluster
from hamgr_sandbox.examples import EXAMPLES, example_objects
from hamgr_sandbox.layout import Options
from hamgr_sandbox.node_files import SHARED_DISK
from hamgr_sandbox.plane import EXECUTOR, HAMGRD
from hamgr_sandbox.processes import ProcessId

from hamgr.cib import history

pytestmark = [
    pytest.mark.root,
    pytest.mark.long,
    pytest.mark.timeout(300),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
]

IPADDR, STATEFUL, FILESYSTEM = (f"ocf:heartbeat:{name}" for name in ("IPaddr2", "Stateful", "Filesystem"))


def virtual_ip(cluster, **params):
    params = {"ip": cluster.virtual_ip, **params}
    return {"id": "vip", "agent": IPADDR, "params": params, "operations": {"monitor": {"interval": "1s"}}}


def test_the_address_follows_the_promoted_instance(tmp_path):
    monitors = [{"interval": "2s"}, {"interval": "1s", "role": "Promoted"}]
    stateful = {"id": "state", "agent": STATEFUL, "operations": {"monitor": monitors}}
    with LocalCluster(tmp_path, [IPADDR, STATEFUL]) as cluster:
        clone = {"clone": "states", "of": stateful, "promotable": True, "meta": {"notify": True}}
        together = {"colocation": {"resource": "vip", "with": "states", "with-role": "Promoted"}}
        cluster.apply({"resources": [clone, virtual_ip(cluster)], "constraints": [together]})
        (first,) = cluster.wait(lambda: cluster.locate("state", "Promoted"), "a promotion")
        (second,) = set(cluster.nodes) - {first}
        cluster.wait(lambda: cluster.locate("vip") == cluster.list_address_holders() == [first], "the address")
        assert f"on {first}: ok" in cluster.hamgr("debug", "monitor", "vip")

        host = cluster.sandbox.host(first)
        boot = host.running()
        for service in (HAMGRD, EXECUTOR):
            process = ProcessId.of(host.service(service))
            process.send(15)
            process.wait_gone(20)
            cluster.wait(lambda s=service: s in host.services() and first in cluster.list_members(), "the restart")
        assert cluster.list_address_holders() == [first]
        cluster.run(first, f"ip address flush to {cluster.virtual_ip}")
        cluster.wait(lambda: cluster.list_address_holders() == [first], "the monitor to restore the address")
        assert host.process() == boot

        cluster.sandbox.partition(first)
        cluster.wait(lambda: second in cluster.list_address_holders(), "the failover")
        assert host.process() is None
        cluster.sandbox.heal(first)
        cluster.sandbox.start(first)
        cluster.wait(lambda: cluster.locate("state", "Unpromoted") == [first], "the node to rejoin")
        assert cluster.locate("state", "Promoted") == cluster.list_address_holders() == [second]


def test_a_mount_in_another_namespace_fails_the_stop(tmp_path):
    params = {"device": SHARED_DISK, "directory": "/run/data", "fstype": "ext4"}
    disk = {"id": "disk", "agent": FILESYSTEM, "params": params, "operations": {"stop": {"timeout": "8s"}}}
    with LocalCluster(tmp_path, [FILESYSTEM], replace(PAIR, shared_disk_mb=32)) as cluster:
        cluster.apply({"resources": [disk]})
        (first,) = cluster.wait(lambda: cluster.locate("disk"), "the mount")
        (second,) = set(cluster.nodes) - {first}
        cluster.run(first, "unshare --mount setsid --fork sleep 200 &> /dev/null")
        cluster.hamgr("move", "disk", second)
        cluster.wait(lambda: "/run/data" in cluster.read_proc(second, "mountinfo"), "the move")
        assert cluster.sandbox.host(first).process() is None
        assert "is still mounted" in cluster.hamgr("events")


def test_a_virtual_ip_in_front_of_a_pod_overlaps_only_within_its_bound(tmp_path):
    with LocalCluster(tmp_path, [IPADDR], Options(nodes=3)) as cluster:
        for collection, obj in example_objects("mariadb.yaml"):
            if obj["kind"] == "Secret":
                password = obj["stringData"]["root-password"]
            if obj["kind"] == "Deployment":
                obj["spec"]["template"]["spec"]["hostNetwork"] = True
            cluster.sandbox.request("post", collection, obj)

        def ask(sql):
            where = {"host": cluster.virtual_ip, "connect_timeout": 10, "read_timeout": 10}
            with pymysql.connect(user="root", password=password, autocommit=True, **where) as db, db.cursor() as cursor:
                cursor.execute(sql)
                return cursor.fetchall()

        cluster.apply(
            yaml.safe_load((EXAMPLES / "virtual-ip.yaml").read_text().replace("192.0.2.50", cluster.virtual_ip))
        )
        (first,) = cluster.wait(lambda: cluster.locate("vip"), "the group", 120)
        ask("CREATE DATABASE shop")
        ask("CREATE TABLE shop.t SELECT 42 AS answer")
        time.sleep(12)  # longer than the address's lifetime
        assert cluster.list_address_holders() == [first]
        assert "vip" not in history.fail_counts(cluster.read_state().state(first))
        assert int(re.search(r"valid_lft (\d+)sec", cluster.run(first, "ip -4 address"))[1]) < 10

        cluster.sandbox.freeze(first)  # only its kernel can remove the address
        (second,) = cluster.wait(lambda: set(cluster.locate("vip")) - {first}, "the failover")
        cluster.wait(lambda: cluster.list_address_holders() == [second], "the old address to expire", 10)
        assert ask("SELECT * FROM shop.t") == ((42,),)
        cluster.sandbox.thaw(first)
        cluster.wait(lambda: first in cluster.list_members(), "the node to rejoin", 90)
        assert cluster.list_address_holders() == [second]
