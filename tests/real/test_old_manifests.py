"""Every way to apply a single database's old manifest, against the pair that was made of it and after that pair."""

import json
import threading
import time
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

import pymysql
import pytest
from fixtures.protected_cluster import ProtectedCluster
from fixtures.real_cluster import SYSTEM
from fixtures.zoned_cluster import log
from hamgr_sandbox.client import ApiError
from hamgr_sandbox.demo.scenario import CREATE
from hamgr_sandbox.demo.writer import Writer
from hamgr_sandbox.errors import SandboxError

from hamgr.kube.claim_marks import POLICY_PREFIX, read_marks
from hamgr.kube.objects import PVC, uid_of
from hamgr.kube.pods import is_ready, node_of
from hamgr.kube.volumes import claims_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

CHART = Path(__file__).with_name("single_chart")
OLD = f"--filename={CHART / 'templates/server.yaml'}"
CLAIMS = ("mariadb-data", "mariadb-data-1")
ACCOUNTS = {"root": "change-me", "app": "app"}


class Stage(ProtectedCluster):
    def log_in(self, user="root", answer_s=2):
        """The Service gets another address when it is created again."""
        address = None
        with suppress(ApiError):
            address = self.sandbox.load_balancer_address("mariadb")
        if address is None:
            raise ConnectionRefusedError("the Service has no address")
        login = {"host": address[0], "port": address[1], "user": user, "password": ACCOUNTS[user]}
        return pymysql.connect(**login, connect_timeout=1, read_timeout=answer_s, ssl_disabled=True, autocommit=True)

    def ask(self, *statements, answer_s=30):
        with self.log_in(answer_s=answer_s) as connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return list(cursor.fetchall())

    def answers(self):
        with suppress(OSError, pymysql.MySQLError):
            return self.ask("SELECT 1", answer_s=2)
        return False

    def read_marks(self, claim):
        return read_marks(self.request("get", PVC.path(claim, "default")))

    def await_pair(self, primary):
        def is_whole():
            status = self.status()
            is_calm = status and not status.transition and all(each.code == "fence-failed" for each in status.found)
            is_covered = is_calm and not any("alone-" in key for node in status.nodes for key in node.attributes)
            has_pods = len(list(filter(is_ready, self.pods()))) == 2 and self.has_all_pods()
            return is_covered and has_pods and {self.read_marks(each).primary_claim for each in CLAIMS} == {primary}

        self.until(is_whole)

    @contextmanager
    def without_hamgr(self):
        self.kubectl("scale", SYSTEM, "deployment/hamgr", "--replicas=0")
        self.until(lambda: not self.kubectl("get", SYSTEM, "pods", "--output=name"))
        token = self.status().token
        yield
        self.kubectl("scale", SYSTEM, "deployment/hamgr", f"--replicas={self.daemons}")
        self.until(lambda: self.status().token != token)

    def delete_and_create(self):
        """Raise the refusal of the old manifest, after putting back the objects that it could not create."""
        items = json.loads(self.kubectl("get", OLD, "--output=json"))["items"]
        for each in items:
            each["metadata"] = {key: each["metadata"].get(key) for key in ("name", "labels", "annotations")}
        self.kubectl("delete", OLD, "--cascade=foreground")
        try:
            self.kubectl("create", "--validate=false", OLD)
        finally:
            self.kubectl("delete", OLD, "--ignore-not-found")
            for each in items:
                self.kubectl("create", "--validate=false", "--filename=-", stdin=json.dumps(each))


class Audit:
    """Writes as each account, and reads the last acknowledged rows back through new connections."""

    def __init__(self, stage):
        self._stage, self._ended = stage, threading.Event()
        self.writers = {
            user: Writer(partial(stage.log_in, user), rate=5, first=number * 10**6)
            for number, user in enumerate(ACCOUNTS)
        }
        self.reads, self.stale_reads = 0, []

    @contextmanager
    def running(self):
        reader = threading.Thread(target=self._read)
        with ExitStack() as stack:
            for writer in self.writers.values():
                writer.start()
                stack.callback(writer.stop)
            reader.start()
            stack.callback(reader.join)
            stack.callback(self._ended.set)
            yield self

    def _read(self):
        while not self._ended.wait(0.1):
            for row in (row for writer in self.writers.values() for row in writer.acknowledged()[-1:]):
                with suppress(OSError, pymysql.MySQLError):
                    if not self._stage.ask(f"SELECT 1 FROM {Writer.TABLE} WHERE number = {row.number}", answer_s=2):
                        self.stale_reads.append(row)
                    self.reads += 1

    def check(self):
        """Wait for new rows of each account and new reads, then require that none was lost or stale."""
        now, reads = time.monotonic(), self.reads
        lasts = [lambda writer=writer: writer.acknowledged()[-1:] for writer in self.writers.values()]
        self._stage.until(lambda: all(last() and last()[0].at > now for last in lasts) and self.reads > reads + 4)
        acknowledged = {row.number for writer in self.writers.values() for row in writer.acknowledged()}
        assert acknowledged <= {number for (number,) in self._stage.ask(f"SELECT number FROM {Writer.TABLE}")}
        assert self.stale_reads == []
        return len(acknowledged)


def try_old_manifest(stage, audit, state):
    operations = {
        "apply": partial(stage.kubectl, "apply", "--validate=false", OLD),
        "replace": partial(stage.kubectl, "replace", "--validate=false", OLD),
        "scale": partial(stage.kubectl, "scale", "deployment/mariadb", "--replicas=1"),
        "helm upgrade": partial(stage.helm, "upgrade", "db", str(CHART), "--force-conflicts"),
        "helm rollback": partial(stage.helm, "rollback", "db", "1"),
        "helm rollback --force-conflicts": partial(stage.helm, "rollback", "db", "1", "--force-conflicts"),
        "delete and create": stage.delete_and_create,
    }
    for name, operation in operations.items():
        servers = set(map(uid_of, filter(is_ready, stage.pods())))
        with pytest.raises(SandboxError, match=f"{POLICY_PREFIX}.*kubectl hamgr|conflict") as refusal:
            operation()
        assert name == "helm rollback" or POLICY_PREFIX in str(refusal.value)
        log(f"{state}, {name}: {audit.check()} acknowledged rows, {audit.reads} reads")
        assert set(map(uid_of, filter(is_ready, stage.pods()))) == servers


def test_no_old_manifest_loses_a_row_or_serves_a_stale_one(tmp_path):
    with Stage(tmp_path / "sandbox", "light", zones=("a", "b", "c")).installed() as stage:
        stage.helm("install", "db", str(CHART))
        stage.await_hamgr()
        stage.until(stage.answers)
        stage.ask(*CREATE, "CREATE USER app IDENTIFIED BY 'app'", "GRANT ALL ON demo.* TO app")
        with Audit(stage).running() as audit:
            audit.check()
            log(stage.run_plugin("replicate", "deployment/mariadb", "--failover=replica", "--helm", "--yes"))
            stage.await_pair(CLAIMS[0])
            try_old_manifest(stage, audit, "before a failover")

            stage.await_pair(CLAIMS[0])
            assert "set-unguarded" not in {notice.code for notice in stage.status().notices}
            host = node_of(stage.find_user(CLAIMS[0]))
            stage.sandbox.crash(host)
            stage.until(lambda: stage.read_marks(CLAIMS[0]).primary_claim == CLAIMS[1])
            audit.check()
            stage.sandbox.start(host)
            stage.await_pair(CLAIMS[1])
            try_old_manifest(stage, audit, "after a failover")

            stage.await_pair(CLAIMS[1])
            with stage.without_hamgr():
                try_old_manifest(stage, audit, "with hamgr down")

            stage.await_pair(CLAIMS[1])
            log(stage.run_plugin("unreplicate", "deployment/mariadb", "--keep=1", "--yes"))
            stage.kubectl("apply", "--validate=false", OLD)
            stage.helm("upgrade", "db", str(CHART), "--force-conflicts")
            stage.until(stage.answers)
            audit.check()
            stage.uninstall()
            assert {claim for pod in stage.pods() for claim in claims_of(pod)} == {CLAIMS[0]}
        stage.helm("uninstall", "db", "--wait")
