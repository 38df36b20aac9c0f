"""What `protect --fix` does to databases that are large, slow, full, restoring or already broken.

With -s, the stories print their clients' pauses. Timelines go to build/patched-twins.
"""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from functools import partial

import pymysql
import pytest
import yaml
from fixtures.sick_nodes import crashing, hanging_disks
from fixtures.stories import playing_stories, story
from fixtures.story_databases import (
    CLIENT_SCHEMA,
    MARIADB_DISK,
    MARIADB_PORT,
    PASSWORD,
    POSTGRES_DISK,
    MariaDB,
    Postgres,
    make_shell_probe,
    make_tcp_probe,
)
from hamgr_sandbox import busy
from hamgr_sandbox.plain_workloads import make_deployment, make_stateful_set
from hamgr_sandbox.throttle import DiskSpeed, throttling

from hamgr.kube.objects import uid_of
from hamgr.kube.pods import is_ready
from hamgr.protect.workloads.advice import merge_changes
from hamgr.protect.workloads.servers import count_restarts
from hamgr.protect.workloads.write_probe import STALL_S

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

STARTS, DISKS, LOAD = "starts", "disks", "load"  # the rounds
ROOT = "-uroot -pchange-me"
OVER_SOCKET = make_shell_probe(f"exec mariadb-admin {ROOT} status", periodSeconds=10)
OVER_TCP = make_shell_probe(f"exec mariadb-admin -h127.0.0.1 {ROOT} ping", periodSeconds=10)
MISSING_PROGRAM = {"exec": {"command": ["no-such-admin", "ping"]}}
SERVER = {"image": "mariadb:10.11", "env": [PASSWORD], "volumeMounts": [MARIADB_DISK]}
# As in the official image, initdb runs in the mounted directory itself, which must be empty.
INIT_IN_PLACE = """
PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1):$PATH
as_user="setpriv --reuid=nonroot --regid=nonroot --clear-groups"
chown -R nonroot /data; chmod 700 /data
if [ ! -s /data/PG_VERSION ]; then
    $as_user initdb --username=postgres --no-sync --wal-segsize=1 /data
    echo "host all all all trust" >> /data/pg_hba.conf
fi
exec $as_user postgres -D /data -h '*' -k ''
"""
IN_SUB_PATH = {"command": ["sh", "-ec", INIT_IN_PLACE], "volumeMounts": [POSTGRES_DISK | {"subPath": "pg"}]}


@pytest.fixture(scope="module")
def stories(request, tmp_path_factory):
    with playing_stories(request, tmp_path_factory.mktemp("patched"), "build/patched-twins") as made:
        yield made


def on_each(databases, action):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(action, databases))


def connect_to(database):
    return partial(busy.connect_as_root, database.address, PASSWORD["value"])


def start_over(stage, database):
    """Empty the data directory as its owner would, which spares hidden files, and replace the pod."""
    old = uid_of(database.pod)
    database.run("rm -rf /data/*")
    stage.cluster.kubectl("rollout", "restart", f"deployment/{database.name}")
    stage.until(lambda: database.has_other_pod(old), "the pod is replaced")


@story(DISKS)
def test_postgres_starts_in_an_emptied_directory_after_either_patch(stage):
    fixed = stage.add_patched(Postgres, "emptied", stage.first, **IN_SUB_PATH)
    probed = stage.add(Postgres, "probed", stage.first, patched_by="--write-probe", **IN_SUB_PATH)
    yield fixed, probed
    time.sleep(25)  # each liveness probe has run
    for each in (fixed, probed):
        assert each.run("find /data -maxdepth 1 -name '.*'") == ""
        start_over(stage, each)
    stage.await_service(fixed, probed)
    assert [each.count_restarts() for each in (fixed, probed)] == [0, 0]


def play_restore(stage, name, rows, **probes):
    """Have the entry point load a row a second into an empty directory. Return each twin's number of rows."""
    inserts = ["INSERT INTO campaign.orders VALUES (1); DO SLEEP(1)"] * rows
    dump = ";\n".join((*CLIENT_SCHEMA, "CREATE TABLE campaign.orders (i INT)", *inserts))
    stage.cluster.kubectl("create", "configmap", name, f"--from-literal=dump.sql={dump}")
    pod = {"volumes": [{"name": "dump", "configMap": {"name": name}}], "terminationGracePeriodSeconds": 5}
    twins = stage.add_patched_twins(MariaDB, name, stage.second, pod=pod, **probes)
    yield twins
    old = [uid_of(each.pod) for each in twins]
    mounts = [MARIADB_DISK | {"subPath": "restored"}, {"name": "dump", "mountPath": "/docker-entrypoint-initdb.d"}]
    for each in twins:
        each.change(volumeMounts=mounts)
    stage.until(lambda: all(each.has_other_pod(*old) for each in twins), "the pods are replaced")
    stage.await_service(*twins, patience_s=240)
    counts = [busy.run_sql(connect_to(each), "SELECT COUNT(*) FROM campaign.orders") for each in twins]
    stage.report(f"{name}: of {rows} rows, the patched twin has {counts[0]} and the plain one {counts[1]}")
    return counts


@story(STARTS)
def test_a_restore_keeps_the_delay_of_its_startup_probe(stage):
    probes = {"startupProbe": OVER_SOCKET | {"initialDelaySeconds": 60}, "livenessProbe": OVER_TCP}
    assert (yield from play_restore(stage, "delayed", 45, **probes)) == [45, 45]


@story(STARTS)
def test_a_restore_that_outlasts_the_delay_of_its_startup_probe_loads_every_row(stage):
    probes = {"startupProbe": OVER_SOCKET | {"initialDelaySeconds": 30}, "livenessProbe": OVER_TCP}
    patched, plain = yield from play_restore(stage, "outlasting", 80, **probes)
    assert plain < patched == 80


@story(STARTS)
def test_a_restore_that_outlasts_the_delay_of_its_liveness_probe_loads_every_row(stage):
    patched, plain = yield from play_restore(
        stage, "unguarded", 80, livenessProbe=OVER_TCP | {"initialDelaySeconds": 30}
    )
    assert plain < patched == 80


@story(STARTS)
def test_a_liveness_command_that_cannot_run_stops_no_patched_server(stage):
    """The kubelet ignores such a liveness probe. The same command in a startup probe would never pass."""
    db = stage.add(MariaDB, "broken-probe", stage.first, patched_by="--fix", livenessProbe=MISSING_PROGRAM)
    yield [db]
    (server,) = db.pod["spec"]["containers"]
    assert ("startupProbe" in server, server["livenessProbe"]["initialDelaySeconds"]) == (False, 3600)
    stage.await_service(db)


@story(STARTS)
def test_the_status_names_the_startup_probe_of_hamgr_0_7_and_one_patch_replaces_it(stage):
    db = stage.add(MariaDB, "stale-probe", stage.second, livenessProbe=OVER_TCP | {"initialDelaySeconds": 60})
    yield [db]
    name = db.pod["spec"]["containers"][0]["name"]
    db.change(startupProbe=MISSING_PROGRAM | {"periodSeconds": 2, "failureThreshold": 1801})

    def read_findings():
        return " ".join(each.text for each in stage.cluster.status().found if each.resource == db.id)

    stage.until(lambda: f"but the startup probe of container {name} keeps" in read_findings(), "the probe is named")
    stage.report(read_findings())
    assert "recovering" not in read_findings()

    server = {"name": name, "startupProbe": None, "livenessProbe": {"initialDelaySeconds": 3600}}
    patch = json.dumps({"spec": {"template": {"spec": {"containers": [server]}}}})
    stage.cluster.kubectl("patch", f"deployment/{db.name}", "-p", patch)
    stage.await_service(db)
    stage.until(lambda: not read_findings(), "the status has no finding about it")
    assert ("startupProbe" in db.pod["spec"]["containers"][0], db.list_lost_keys()) == (False, set())


def play_crash_loop(stage, reference, make_objects):
    """The server needs 15 s to start, and its liveness probe allows it 4 s. It has no readiness probe."""
    yield []
    cluster, name = stage.cluster, reference.partition("/")[2]
    command = ["sh", "-c", "trap exit TERM; sleep 15 & wait; exec docker-entrypoint.sh mariadbd"]
    cluster.apply(make_objects(name, SERVER | {"command": command, "livenessProbe": make_tcp_probe(MARIADB_PORT)}))

    def is_backing_off(pod):
        return count_restarts(pod) and not is_ready(pod)

    stage.until(lambda: any(map(is_backing_off, cluster.pods(f"app={name}"))), "the pod crash-loops")
    assert "Corrected: probe-ends-start." in cluster.run_plugin("protect", reference, "--yes", "--fix")
    (pod,) = cluster.pods(f"app={name}")
    connect = partial(busy.connect_as_root, (pod["status"]["podIP"], MARIADB_PORT), PASSWORD["value"])
    assert (busy.run_sql(connect, "SELECT 1"), count_restarts(pod)) == (1, 0)


@story(STARTS)
def test_fix_ends_the_crash_loop_of_a_deployment(stage):
    yield from play_crash_loop(stage, "deployment/looping", make_deployment)


@story(STARTS)
def test_fix_ends_the_crash_loop_of_a_stateful_set(stage):
    yield from play_crash_loop(stage, "statefulset/stuck", lambda name, server: make_stateful_set(name, 1, server))


@story(STARTS)
def test_helm_accepts_the_printed_patch_after_the_printed_command(stage):
    yield []
    cluster = stage.cluster
    chart = cluster.sandbox.layout.root / "shop-chart"
    (chart / "templates").mkdir(parents=True)
    (chart / "Chart.yaml").write_text("apiVersion: v2\nname: shop\nversion: 1.0.0\n")
    server = SERVER | {"livenessProbe": OVER_TCP | {"initialDelaySeconds": 60}}
    *others, deployment = make_deployment("charted", server, strategy="")

    def deploy():
        (chart / "templates/all.yaml").write_text(yaml.safe_dump_all([*others, deployment]))
        cluster.helm("upgrade", "--install", "shop", str(chart), "--wait")

    deploy()
    old = uid_of(cluster.find_user("data-charted"))
    report = cluster.run_plugin("protect", "deployment/charted", "--yes")
    (command,) = re.findall(r"`hamgr ([^`]+)`", re.search("Not corrected: .*", report)[0])
    printed = cluster.run_plugin(*command.split())
    patch = yaml.safe_load(re.split(r"(?m)^(warn |Checks passed)", printed)[0])  # the checks are on stderr
    assert uid_of(cluster.find_user("data-charted")) == old
    deployment["spec"]["strategy"] = {"type": "Recreate"}
    containers = deployment["spec"]["template"]["spec"]["containers"]
    containers[0] = merge_changes(containers[0], patch["spec"]["template"]["spec"]["containers"][0])
    deploy()
    live = json.loads(cluster.kubectl("get", "deployment/charted", "--output=json"))["spec"]
    assert live["strategy"] == {"type": "Recreate"}
    assert live["template"]["spec"]["containers"][0]["livenessProbe"]["initialDelaySeconds"] == 3600


@story(STARTS)
def test_a_database_outside_its_claim_is_never_restarted(stage):
    mounts = [MARIADB_DISK | {"mountPath": "/var/lib/mariadb"}]
    fields = {"volumeMounts": mounts, "livenessProbe": OVER_TCP | {"initialDelaySeconds": 60}}
    db = stage.add(MariaDB, "outside", stage.bare, is_protected=False, **fields)
    yield [db]
    cluster, old = stage.cluster, uid_of(db.pod)
    for flags in ((), ("--fix",)):
        assert "take a dump before any restart" in db.protect(*flags, check=False)
    cluster.kubectl("label", f"deployment/{db.name}", "hamgr.io/protect=true")
    stage.until(lambda: "data-outside-claim" in stage.list_codes(db), "the status says no")
    assert "take a dump before any restart" in cluster.run_plugin("drill", "pod", db.id, "--yes", check=False)
    assert (uid_of(db.pod), db.list_lost_keys()) == (old, set())
    with crashing(cluster, db.home):
        stage.until(lambda: not stage.is_node_ready(db.home), "the node turns NotReady")
        time.sleep(10)
        stage.check_untouched(db)


@story(DISKS)
def test_a_stall_of_45_s_does_not_stop_a_large_busy_server(stage):
    twins = stage.add_patched_twins(MariaDB, "large", stage.first, size="2Gi", args=list(busy.LARGE_OPTIONS))
    yield twins
    claims = [each.claim for each in twins]
    on_each(twins, lambda each: busy.fill_table(connect_to(each), busy.LARGE_ROWS))
    on_each(twins, lambda each: busy.dirty_pages(connect_to(each), busy.LARGE_ROWS))
    with throttling(stage.cluster.sandbox, *claims), ExitStack() as clients:
        for each in twins:
            clients.enter_context(busy.Updaters(connect_to(each), busy.LARGE_ROWS, rate=20))
        time.sleep(5)
        with hanging_disks(stage.cluster, claims):
            time.sleep(45)
        time.sleep(30)
    stage.check_no_worse(*twins)
    assert twins[0].count_restarts() == 0


@story(DISKS)
def test_the_write_probe_outlasts_a_stall_of_three_minutes(stage):
    db = stage.add(MariaDB, "stalled", stage.second, patched_by="--write-probe")
    yield [db]
    with hanging_disks(stage.cluster, [db.claim]):
        time.sleep(STALL_S)
    time.sleep(12)
    stage.await_service(db)
    stage.check_untouched(db)
    events = stage.cluster.kubectl("events", f"--for=pod/{db.pod['metadata']['name']}")
    assert ("Liveness probe" in events, "Killing" in events) == (True, False)
    assert (db.count_restarts(), db.list_lost_keys()) == (0, set())


@story(DISKS)
def test_a_disk_without_space_or_inodes_restarts_nothing(stage):
    """It has the layout and probes of Bitnami's chart: not root, a read-only root, and the data in a subdirectory."""
    disk = {"name": "data", "mountPath": "/bitnami/mariadb"}
    scratch = [{"name": "scratch", "mountPath": path, "subPath": path[1:4]} for path in ("/tmp", "/run/mysqld")]
    chown = {
        "name": "owner",
        "image": "busybox:1",
        "command": ["chown", "999:999", disk["mountPath"]],
        "volumeMounts": [disk],
    }
    fields = {
        "args": ["--datadir=/bitnami/mariadb/data", "--log-bin=bin", "--sync-binlog=1"],
        "pod": {"initContainers": [chown], "volumes": [{"name": "scratch", "emptyDir": {}}]},
        "volumeMounts": [disk, *scratch],
        "securityContext": {"runAsUser": 999, "runAsGroup": 999, "readOnlyRootFilesystem": True},
        "livenessProbe": OVER_SOCKET | {"initialDelaySeconds": 60},
        "readinessProbe": OVER_SOCKET | {"initialDelaySeconds": 15},
    }
    twins = stage.add_patched_twins(MariaDB, "full", stage.second, **fields)
    probed = stage.add(MariaDB, "probed-full", stage.second, patched_by="--write-probe", **fields)
    yield *twins, probed
    storage = stage.cluster.sandbox.storage
    for each in (*twins, probed):
        storage.fill(each.claim)
    time.sleep(55)
    for each in (*twins, probed):
        storage.drain(each.claim)
    use_up_inodes = "cd /bitnami/mariadb; mkdir many; seq -f many/%g 40000 | xargs touch 2>&1 | tail -n 1"
    assert all("No space left" in text for text in on_each((*twins, probed), lambda each: each.run(use_up_inodes)))
    time.sleep(50)
    stage.check_no_worse(*twins)
    stage.check_no_worse(probed, twins[1])
    assert "Liveness probe" not in stage.cluster.kubectl("events", f"--for=pod/{probed.pod['metadata']['name']}")


@story(LOAD)
def test_an_alter_and_a_backup_on_a_slow_disk_restart_nothing(stage):
    rows = 100_000
    options = ["--innodb-buffer-pool-size=128M", "--innodb-log-file-size=96M"]
    twins = stage.add_patched_twins(MariaDB, "slow", stage.second, size="2Gi", args=options)
    yield twins
    on_each(twins, lambda each: busy.fill_table(connect_to(each), rows))
    back_up = f"mariadb-backup {ROOT} --backup --target-dir=/var/lib/mysql/.copy 2>&1 | tail -n 1"
    speed = DiskSpeed(iops=100, megabytes_per_s=8)
    with throttling(stage.cluster.sandbox, *(each.claim for each in twins), speed=speed), ExitStack() as clients:
        for each in twins:
            clients.enter_context(busy.Updaters(connect_to(each), rows, rate=8))
        on_each(twins, lambda each: busy.run_sql(connect_to(each), "ALTER TABLE busy.big FORCE"))
        assert all("completed OK" in text for text in on_each(twins, lambda each: each.run(back_up)))
    stage.check_no_worse(*twins)
    assert twins[0].count_restarts() == 0


@story(LOAD)
def test_a_hundred_busy_clients_under_a_cpu_limit_restart_nothing(stage):
    resources = {"requests": {"cpu": "50m"}, "limits": {"cpu": "250m"}}
    twins = stage.add_patched_twins(MariaDB, "storm", stage.first, resources=resources)
    yield twins
    end = time.monotonic() + 60

    def query_until_end(connect):
        answered = 0
        while time.monotonic() < end:
            with suppress(OSError, pymysql.MySQLError):
                busy.run_sql(connect, "SELECT BENCHMARK(150000, MD5('x'))")
                answered += 1
            time.sleep(0.5)
        return answered

    clients = [connect_to(each) for each in twins] * 100
    with ThreadPoolExecutor(len(clients)) as pool:
        assert sum(pool.map(query_until_end, clients)) > len(clients)
    stage.check_no_worse(*twins)
    assert twins[0].count_restarts() == 0
