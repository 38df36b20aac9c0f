"""Busy databases on slow disks, whose crash recovery takes far longer than their failover.

None has a readiness probe, so each pod is Ready while it recovers. With -s, the stories print their outages.
Timelines go to build/long-recovery.
"""

import json
import random
import re
import threading
import time
from contextlib import ExitStack, contextmanager
from functools import cache, partial

import pytest
from fixtures.chat_server import ChatServer
from fixtures.postgres import connect_postgres
from fixtures.real_cluster import SYSTEM
from fixtures.stories import playing_stories, story
from fixtures.story_databases import (
    MARIADB_PORT,
    PASSWORD,
    MariaDB,
    Postgres,
    make_postgres_command,
    make_shell_probe,
)
from hamgr_sandbox import busy
from hamgr_sandbox.campaign.client import Client
from hamgr_sandbox.throttle import DiskSpeed, throttling

from hamgr.api.incident import seconds
from hamgr.kube.objects import name_of, uid_of

pytestmark = pytest.mark.timeout(600)
long = pytest.mark.long

CRASH, DRILL = "crash", "drill"  # the rounds
LEAST_RECOVERY_S = 20
TOLERANCE_S = 3
ROWS = 60_000  # 4,000 pages, which a recovery reads in 27 s at 150 IOPS
BUSY_S = 3
PATIENCE_S = 150
ALERTS = []  # paths and bodies of the webhook's requests


@pytest.fixture(scope="module")
def stories(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp("recovery")
    with ExitStack() as stack:

        def add_webhook(cluster):
            chat = stack.enter_context(ChatServer(directory, cluster.sandbox.record.plan.host))
            chat.posted = ALERTS
            cluster.kubectl("create", SYSTEM, "secret", "generic", "ca", f"--from-file={chat.ca}")
            alerts = [{"id": "chat", "webhook": f"https://{chat.address}/"}]
            return "--set=caSecret=ca", f"--set-json=alerts={json.dumps(alerts)}"

        yield stack.enter_context(playing_stories(request, directory, "build/long-recovery", add_webhook))


class SharedCrash:
    """One crash of the node `stage.first` for all stories of a round. Each joins before it yields its database."""

    def __init__(self, stage):
        self._stage = stage
        self._stories = 0
        self._ready = 0
        self._done = 0
        self._lock = threading.Lock()
        self._has_crashed = threading.Event()

    def join(self):
        self._stories += 1
        return self

    @contextmanager
    def happening(self):
        """Crash the node once every story is ready, and start it again after the last one's body."""
        sandbox, node = self._stage.cluster.sandbox, self._stage.first
        with self._lock:
            self._ready += 1
            if self._ready == self._stories:
                sandbox.crash(node)
                self._has_crashed.set()
        assert self._has_crashed.wait(PATIENCE_S), "another story did not get ready for the crash"
        try:
            yield
        finally:
            with self._lock:
                self._done += 1
                if self._done == self._stories:
                    sandbox.start(node)


find_crash = cache(SharedCrash)


def add_mariadb(stage, name, **fields):
    database = stage.add(MariaDB, name, stage.first, args=list(busy.LARGE_OPTIONS), **fields)
    claim, *_ = database.objects
    claim["spec"]["resources"]["requests"]["storage"] = "2Gi"
    return database


@contextmanager
def keeping_mariadb_busy(stage, database):
    """Fill it and change each page at full speed, then slow its disk down, and keep updating it."""
    connect = partial(busy.connect_as_root, stage.cluster.find_address(database.name), PASSWORD["value"])
    busy.fill_table(connect, ROWS)
    busy.dirty_pages(connect, ROWS)
    with throttling(stage.cluster.sandbox, database.claim), busy.Updaters(connect, ROWS, rate=16) as updaters:
        time.sleep(BUSY_S)
        assert updaters.commits
        yield


@contextmanager
def keeping_postgres_busy(stage, database):
    """Its recovery reads 60 MB of WAL and writes as much, in large requests, so the bandwidth bounds it."""
    address = stage.cluster.find_address(database.name)
    with connect_postgres(address) as query:
        query("CREATE TABLE big (id int PRIMARY KEY, k int, pad text)")
        query(f"INSERT INTO big SELECT id, 0, repeat('x', 1000) FROM generate_series(1, {ROWS}) id")

    @contextmanager
    def open_session():
        with connect_postgres(address) as query:
            yield lambda *_: len(query(f"UPDATE big SET k = k + 1 WHERE id = {random.randint(1, ROWS)}"))

    updater = Client(open_session, "update")
    with throttling(stage.cluster.sandbox, database.claim, speed=DiskSpeed(iops=150, megabytes_per_s=3)):
        updater.start()
        try:
            time.sleep(BUSY_S)
            assert updater.acknowledged()
            yield
        finally:
            updater.stop()


def await_failover(stage, database, old_pod):
    stage.until(lambda: (pod := database.pod) and uid_of(pod) != uid_of(old_pod), f"{database.name} gets a new pod")
    stage.await_service(database)


def list_findings(stage, database):
    return [each for sample in stage.samples for each in sample.status.found if each.resource == database.id]


def check_recovery(stage, database, old_pod):
    """Require one long, undisturbed recovery that lost no row and was reported truly. Return the client's pause."""
    pause = database.find_gap(stage.began)
    (container,) = database.pod["status"]["containerStatuses"]
    recovery_s = pause.ended - seconds(container["state"]["running"]["startedAt"])
    stage.report(f"{database.name} paused for {pause.took_s:.1f} s, of which it recovered for {recovery_s:.0f} s")
    assert recovery_s >= LEAST_RECOVERY_S
    assert container["restartCount"] == 0
    assert stage.list_deleted_pods(database) == {name_of(old_pod)}
    assert database.list_lost_keys() == set()

    findings = list_findings(stage, database)
    assert any(each.code == "workload-down" and "has been starting for" in each.text for each in findings)
    assert [each.text for each in findings if re.search("hamgr (fence|restart)|rollout restart", each.text)] == []

    stage.until(lambda: all(each.until for each in stage.list_outages(database)), "the incident's outage ends")
    (outage,) = stage.list_outages(database)
    stage.report(f"the incident of {database.name} has an outage of {outage.took_s:.1f} s")
    assert outage.took_s == pytest.approx(pause.took_s, abs=TOLERANCE_S)
    assert seconds(outage.until) == pytest.approx(pause.ended, abs=TOLERANCE_S)
    return pause


@story(CRASH)
def test_a_busy_mariadb_recovers_undisturbed_after_a_host_crash_and_the_incident_lasts_as_long(stage):
    database, crash = add_mariadb(stage, "mariadb"), find_crash(stage).join()
    yield [database]
    old_pod = database.pod
    with keeping_mariadb_busy(stage, database), crash.happening():
        await_failover(stage, database, old_pod)
        check_recovery(stage, database, old_pod)


@long
@story(CRASH)
def test_a_busy_postgres_recovers_undisturbed_after_a_host_crash_and_the_incident_lasts_as_long(stage):
    """Unlike MariaDB, it opens its port at once, and answers that it is starting up."""
    command = make_postgres_command(options="-c max_wal_size=1GB")
    database = stage.add(Postgres, "postgres", stage.first, command=command, readinessProbe=None)
    crash = find_crash(stage).join()
    yield [database]
    old_pod = database.pod
    with keeping_postgres_busy(stage, database), crash.happening():
        await_failover(stage, database, old_pod)
        check_recovery(stage, database, old_pod)


@long
@story(CRASH)
def test_a_liveness_probe_that_kills_the_recovery_is_named_and_the_printed_remedy_works(stage):
    ping = f"exec mariadb-admin -h127.0.0.1 -P{MARIADB_PORT} -uroot -p{PASSWORD['value']} ping"
    probe = make_shell_probe(ping, initialDelaySeconds=10, periodSeconds=3)
    database = add_mariadb(stage, "probed", livenessProbe=probe, pod={"terminationGracePeriodSeconds": 2})
    crash = find_crash(stage).join()
    yield [database]

    def find_warning():
        return next((each.text for each in list_findings(stage, database) if each.code == "start-killed"), "")

    def is_alerted():
        return any(database.id in str(body) and "liveness probe" in str(body) for _, body in ALERTS)

    with keeping_mariadb_busy(stage, database), crash.happening():
        stage.until(lambda: database.count_restarts() >= 2, "the kubelet kills two recoveries")
        assert not database.serves()
        stage.until(is_alerted, "an alert names the probe")
        warning = find_warning()
        stage.report(warning)
        assert "liveness probe" in warning
        (remedy,) = re.findall(r"`(?:kubectl )?hamgr ([^`]+)`", warning)
        stage.cluster.run_plugin(*remedy.split(), "--yes")
        returned = time.time()
        stage.await_service(database)
        assert returned > database.find_gap(stage.began).ended - TOLERANCE_S, "--fix did not wait for the server"
        assert database.count_restarts() == 0
        assert database.list_lost_keys() == set()
        stage.until(lambda: all(each.resource != database.id for each in stage.cluster.status().found), "all is well")


@long
@story(DRILL)
def test_a_drill_of_a_busy_mariadb_reports_the_outage_that_its_client_saw(stage):
    database = add_mariadb(stage, "drilled")
    yield [database]
    old_pod = database.pod
    with keeping_mariadb_busy(stage, database):
        printed = stage.cluster.run_plugin("drill", "pod", f"deployment/{database.name}", "--yes", "--output=json")
        await_failover(stage, database, old_pod)
        pause = check_recovery(stage, database, old_pod)
    (measured,) = json.loads(printed)["applications"]
    stage.report(f"the drill measured {measured['away_s']:.1f} s")
    assert measured["away_s"] == pytest.approx(pause.took_s, abs=TOLERANCE_S)
