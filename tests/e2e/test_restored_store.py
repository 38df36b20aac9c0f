"""A snapshot of a real etcd is restored under a running MariaDB pair, while root and an ordinary account write."""

import os
import re
import shutil
import subprocess
import time
from contextlib import contextmanager, nullcontext
from itertools import count

import pymysql
import pytest
from fixtures.back_end import KUBERNETES
from fixtures.mariadb_cluster import PATIENCE_S, SetCluster, running
from hamgr_sandbox.apiserver.certificates import CertificateFiles
from hamgr_sandbox.demo.writer import Writer, longest_outage
from hamgr_sandbox.examples import FAST_PAIR

from hamgr.api.incident import text_of
from hamgr.fencing.fencer.history import FENCES, records_of
from hamgr.fencing.fencer.records import Outcome
from hamgr.kube.objects import LABEL_ROLE, LEASE, instance_of, labels_of, name_of, uid_of
from hamgr.kube.pods import is_ready, node_of

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(400)]
FIRST_ROWS = count(1, 100_000)


class RestoredCluster(SetCluster):
    def save_snapshot(self):
        tls = CertificateFiles(self.sandbox.layout.tls)
        access = [f"--cacert={tls.authority}", f"--cert={tls.client}", f"--key={tls.client}"]
        run_etcd_tool(
            "etcdctl", f"--endpoints={self.sandbox.etcd_endpoints[0]}", *access, "snapshot", "save", self.file
        )

    def save_snapshot_while(self, is_pending, *command):
        """Run a command, and save a snapshot that has its order. Without Kubernetes, the order cannot end."""
        self.later(0, lambda: self.order(*command))
        deadline = time.monotonic() + PATIENCE_S
        while not is_pending():
            assert time.monotonic() < deadline
        self.sandbox.freeze("apiserver")
        try:
            self.save_snapshot()
            assert is_pending()
        finally:
            self.sandbox.thaw("apiserver")
        self.finish()

    @property
    def file(self):
        return self.sandbox.layout.root.parent / "snapshot.db"

    def restore_snapshot(self):
        arguments = read_arguments(self.sandbox.control.service("etcd"))
        names = ("--name=", "--data-dir=", "--initial-cluster=", "--initial-advertise-peer-urls=")
        self.sandbox.kill_program("etcd", stay_down=True)
        shutil.rmtree(self.sandbox.layout.etcd / "etcd")
        tool = shutil.which("etcdutl") or "etcdctl"
        run_etcd_tool(tool, "snapshot", "restore", self.file, *(each for each in arguments if each.startswith(names)))
        self.sandbox.start("etcd")

    @contextmanager
    def without_hamgrd(self):
        for node in self.sandbox.node_names:
            self.sandbox.kill_hamgrd(node, stay_down=True)
        try:
            yield
        finally:
            for node in self.sandbox.node_names:
                self.sandbox.host(node).start_service("hamgrd")

    def has_pending_fence(self):
        return any(fence.outcome is Outcome.PENDING for fence in records_of(self._store.read(FENCES)))

    def is_fenced(self, node):
        return self._store.get(f"state/nodes/{node}").value["standing"] == "fenced"

    def read_overrides(self):
        entry = self._store.get("state/overrides")
        return {} if entry is None else entry.value

    def has_reseed_order(self):
        return any(order[1] == "reseed" for order in self.read_overrides().get("orders", ()))

    def list_servers(self):
        """Return what a restart, a reseed or a move of the writers would change."""
        return {
            uid_of(pod): (labels_of(pod).get(LABEL_ROLE), pod["status"]["containerStatuses"][0]["restartCount"])
            for pod in (self.active_pod(), *self.replicas())
        }

    def is_protected(self):
        """Whether the record names the server that has the writers, and its replica may take over."""
        if not (self.quiet() and any(map(is_ready, self.pods(self.application.selector)))):
            return False
        record, primary = self.record(), int(labels_of(self.active_pod())["hamgr.io/instance"])
        return (record["master"], record["alone"]) == (primary, "") and not self.has_reseed_order()

    def settle(self):
        self.wait(self.is_protected, PATIENCE_S, "the replica to be able to take over")

    def connect_as_app(self):
        host, port = self.sandbox.load_balancer_address(self.application.service)
        limits = {"connect_timeout": 1, "read_timeout": 5, "write_timeout": 5}
        return pymysql.connect(host=host, port=port, user="app", password="app", ssl_disabled=True, **limits)


def run_etcd_tool(*command):
    subprocess.run(command, env={**os.environ, "ETCDCTL_API": "3"}, capture_output=True, check=True, timeout=30)


def read_arguments(pid):
    with open(f"/proc/{pid}/cmdline") as file:
        return file.read().split("\0")


@pytest.fixture(scope="module")
def stage(tmp_path_factory):
    if shutil.which("etcdctl") is None:
        pytest.skip("no etcdctl: install Debian's etcd-client")
    directory = tmp_path_factory.mktemp("restored") / "sandbox"
    with running(RestoredCluster(directory, FAST_PAIR, kubernetes=KUBERNETES)) as made:
        made.query("GRANT ALL ON demo.* TO app IDENTIFIED BY 'app'")
        made.settle()
        yield made


@contextmanager
def audited_writers(stage):
    """At the end, both servers must have each row that was acknowledged."""
    writers = [Writer(connect, rate=20, first=next(FIRST_ROWS)) for connect in (stage.connect, stage.connect_as_app)]

    def await_rows():
        before = time.monotonic()
        for writer in writers:
            stage.wait(lambda writer=writer: any(row.at > before for row in writer.acknowledged()), 60, "a write")

    for writer in writers:
        writer.start()
    try:
        await_rows()
        began = time.monotonic()
        yield
        await_rows()
        ended = time.monotonic()
    finally:
        for writer in writers:
            writer.stop()
    pause_s = max(longest_outage(each.acknowledged(), began, ended, each.interval_s).seconds for each in writers)
    acknowledged = {row.number for writer in writers for row in writer.acknowledged()}
    print(f"longest pause of writes: {pause_s:.2f} s; {len(acknowledged)} rows in {ended - began:.0f} s")
    assert acknowledged <= {number for (number,) in stage.query(f"SELECT number FROM {Writer.TABLE}")}
    stage.wait_until_alike()


def check_restore(stage, *, stops_hamgrd, event="store_restored"):
    stage.settle()
    servers = stage.list_servers()

    def list_events_since():
        events = stage.events()
        found = [at for at, each in enumerate(events) if each.code == event and each.at >= began]
        return events[found[0] :] if found else []

    with audited_writers(stage):
        began = text_of(time.time())
        with stage.without_hamgrd() if stops_hamgrd else nullcontext():
            if event != "store_restored":
                stage.request("delete", LEASE.path("sandbox", "hamgr-system"))
            stage.restore_snapshot()
        stage.wait(lambda: any(each.code == "transition_ended" for each in list_events_since()), PATIENCE_S, event)
        stage.settle()
    story = "\n".join(each.text for each in list_events_since())
    print(story)
    assert stage.list_servers() == servers, story
    assert not re.search(r"(stop|demote|promote) of (mariadb|disk|writes)|has failed|is fenced|reseeded", story), story
    assert not stage.has_pending_fence()


def check_both_restores(stage):
    check_restore(stage, stops_hamgrd=False)
    check_restore(stage, stops_hamgrd=True)


def switch_over(stage):
    stage.settle()
    stage.switch_over()


def test_a_snapshot_from_before_a_switchover_changes_no_server(stage):
    stage.save_snapshot()
    switch_over(stage)
    check_restore(stage, stops_hamgrd=True)


@pytest.mark.long
def test_a_snapshot_from_before_a_switchover_changes_no_server_while_hamgrd_runs(stage):
    stage.save_snapshot()
    switch_over(stage)
    check_restore(stage, stops_hamgrd=False)


@pytest.mark.long
def test_a_snapshot_from_before_a_switchover_changes_no_server_without_the_leaders_lease(stage):
    stage.save_snapshot()
    switch_over(stage)
    check_restore(stage, stops_hamgrd=True, event="records_outdated")


@pytest.mark.long
def test_a_reseed_in_a_snapshot_does_not_run_again(stage):
    stage.save_snapshot_while(stage.has_reseed_order, "reseed", instance_of(stage.instance(master=False)))
    check_restore(stage, stops_hamgrd=False)
    switch_over(stage)  # the order now names the primary
    check_restore(stage, stops_hamgrd=True)


@pytest.mark.long
def test_a_snapshot_from_before_a_reseed_changes_no_server(stage):
    stage.save_snapshot()
    stage.order("reseed", instance_of(stage.instance(master=False)))
    check_both_restores(stage)


@pytest.mark.long
def test_a_ban_that_was_cleared_after_the_snapshot_stays_cleared(stage):
    stage.order("ban", "mariadb-set", node_of(stage.instance(master=False)), "--promoted")
    stage.save_snapshot()
    stage.order("clear", "mariadb-set")
    switch_over(stage)
    check_restore(stage, stops_hamgrd=True)
    assert stage.read_overrides()["locations"] == []


@pytest.mark.long
def test_a_fence_in_a_snapshot_does_not_run_again(stage):
    stage.save_snapshot_while(stage.has_pending_fence, "fence", name_of(stage.active_pod()), "--yes", "--wait")
    check_both_restores(stage)


@pytest.mark.long
@pytest.mark.parametrize("moment", ["before the crash", "while the node is fenced"])
def test_a_snapshot_from_before_the_end_of_a_failover_changes_no_server(stage, moment):
    node = node_of(stage.active_pod())
    stage.save_snapshot()
    stage.sandbox.crash(node)
    stage.wait(lambda: stage.is_fenced(node), PATIENCE_S, "the fence")
    if moment == "while the node is fenced":
        stage.save_snapshot()
    stage.sandbox.start(node)
    check_both_restores(stage)
