"""Everyday events on healthy disks, beside plain twins: `make test-everyday-events`.

hamgr must delete no pod whose server runs, take no disk from one, and call no serving database down. A twin that
`protect --fix` has patched must never be worse off than the unpatched one. With -s, the stories print their clients'
pauses. Timelines go to build/everyday-events.
"""

import time
from contextlib import ExitStack, suppress

import pytest
from fixtures.failover_audits import DETACH
from fixtures.postgres import connect_postgres, make_start_script
from fixtures.sick_nodes import (
    blocking_hamgr,
    crashing,
    cutting_pod_network,
    hanging_disks,
    setting_condition,
    stopping_service,
)
from fixtures.stories import playing_stories, story
from fixtures.story_databases import (
    CLIENT_SCHEMA,
    MARIADB_DISK,
    PASSWORD,
    POSTGRES_DISK,
    POSTGRES_PORT,
    MariaDB,
    Postgres,
    make_postgres_command,
    make_shell_probe,
)

from hamgr.api.codes import YES
from hamgr.kube.objects import uid_of
from hamgr.kube.pods import is_ready

pytestmark = pytest.mark.timeout(600)
long = pytest.mark.long

STARTS, SERVICING, CRASH = "starts", "servicing", "crash"  # the rounds
EVENT_S = 45  # longer than the 30 s that hamgr waits for a broken node
MONTH_S = 30 * 86400

ROOT = "-uroot -pchange-me"
PSQL = f"exec /usr/lib/postgresql/*/bin/psql -h 127.0.0.1 -p {POSTGRES_PORT} -U postgres -c 'SELECT 1'"
HEARTBEAT = (
    f"exec mariadb -h127.0.0.1 {ROOT} -e 'SET lock_wait_timeout=1; CREATE SCHEMA IF NOT EXISTS p; "
    "CREATE TABLE IF NOT EXISTS p.t (i INT); INSERT INTO p.t VALUES (1)'"
)
TIME_OUT_ONCE = "rm /tmp/busy 2>/dev/null && exec sleep 9"
# It goes through the socket, so the pod is Ready while the entry point's temporary server has no port.
SOCKET_PROBE = make_shell_probe(f"{TIME_OUT_ONCE}; exec mariadb-admin {ROOT} status", periodSeconds=10)


@pytest.fixture(scope="module")
def stories(request, tmp_path_factory):
    with playing_stories(request, tmp_path_factory.mktemp("everyday"), "build/everyday-events") as made:
        yield made


def run_on_each(databases, script):
    return [each.run(script) for each in databases]


def await_unready(stage, databases):
    stage.until(lambda: not any(each.is_ready() for each in databases), "the readiness probes fail")


def roll_out(stage, databases, **container):
    """Change the servers' containers, and wait until the new pods run."""
    old = [uid_of(each.pod) for each in databases]
    for each in databases:
        each.change(**container)

    def is_replaced(database):
        pod = database.pod
        return pod and uid_of(pod) not in old and is_ready(pod)

    stage.until(lambda: all(map(is_replaced, databases)), "the rollout ends")


def check_moved_alike(stage, unpatched, patched):
    """Require that hamgr has moved each of them once, with every row, and the patched one no more slowly."""
    for each in (unpatched, patched):
        stage.report(f"{each.name} was down for {each.find_gap(stage.began).took_s:.1f} s")
        assert (len(stage.list_deleted_pods(each)), each.list_lost_keys()) == (1, set())
        assert each.node != each.home
    stage.check_no_longer_pause(patched, unpatched)


def back_up(stage, databases):
    """Hold a backup's lock on each. This raises an error if a server has ended meanwhile."""
    with ExitStack() as stack:
        sessions = [stack.enter_context(each.connect()) for each in databases]
        for query in sessions:
            query("FLUSH TABLES WITH READ LOCK")
        await_unready(stage, databases)
        time.sleep(EVENT_S)
        for query in sessions:
            query("UNLOCK TABLES")


@story(STARTS)
def test_one_crash_with_a_harmless_read_only_error_in_the_log_is_left_to_the_kubelet(stage):
    """With a read-only root, the official image's entry point prints such an error at each start, and goes on."""
    fields = {
        "command": make_postgres_command("chmod 3775 /run || true"),
        "securityContext": {"readOnlyRootFilesystem": True},
        "terminationMessagePolicy": "FallbackToLogsOnError",
    }
    twins = stage.add_triplets(Postgres, "noisy-log", stage.first, **fields)
    yield twins
    for each in twins:
        each.kill()
    stage.until(lambda: "Read-only file system" in twins[0].read_last_message(), "the kubelet reports the crash")
    time.sleep(15)  # in which hamgr could act on that message
    stage.check_left_alone(*twins)


@story(STARTS)
def test_a_crashing_backup_sidecar_does_not_stop_the_server(stage):
    script = "trap exit TERM; until [ -e /data/key-expired ]; do sleep 1; done; echo 'upload: 403'; exit 1"
    backup = {"name": "backup", "image": "busybox:1", "command": ["sh", "-c", script], "volumeMounts": [POSTGRES_DISK]}
    twins = db, *_ = stage.add_triplets(Postgres, "sidecar", stage.first, is_pooled=True, pod={"containers": [backup]})
    yield twins
    run_on_each(twins, "touch /data/key-expired")
    stage.until(lambda: db.count_restarts("backup") >= 2 or stage.list_acts(db), "two restarts of the sidecar fail")
    time.sleep(12)
    stage.check_left_alone(*twins)


@long
@story(STARTS)
def test_a_restore_with_one_probe_timeout_loads_every_row(stage):
    """The entry point loads a dump for 80 s, into an empty directory of a claim that has served."""
    rows = ["INSERT INTO campaign.orders VALUES (1); DO SLEEP(1)"] * 80
    dump = ";\n".join((*CLIENT_SCHEMA, "CREATE TABLE campaign.orders (i INT)", *rows))
    stage.cluster.kubectl("create", "configmap", "dump", f"--from-literal=dump.sql={dump}")
    pod = {"volumes": [{"name": "dump", "configMap": {"name": "dump"}}]}
    twins = stage.add_triplets(MariaDB, "restore", stage.first, pod=pod, readinessProbe=SOCKET_PROBE)
    yield twins
    mounts = [MARIADB_DISK | {"subPath": "restored"}, {"name": "dump", "mountPath": "/docker-entrypoint-initdb.d"}]
    roll_out(stage, twins, volumeMounts=mounts)
    for each in twins:
        each.forget_writes()
    time.sleep(20)
    run_on_each(twins, "touch /tmp/busy")
    stage.check_left_alone(*twins)
    for each in twins:
        with each.connect() as query:
            assert query("SELECT COUNT(*) FROM campaign.orders") == [len(rows)]


# The official image's steps for MARIADB_AUTO_UPGRADE. One long statement stands for the work.
UPGRADE = f"""
cd /var/lib/mysql
if [ -n "${{UPGRADE:-}}" ] && [ ! -e upgraded ]; then
    mariadbd --user=mysql --skip-networking &
    until mariadb-admin {ROOT} ping >/dev/null 2>&1; do sleep 1; done
    echo begun >>upgrades; sync upgrades .
    mariadb {ROOT} -e 'DO SLEEP(50)'; mariadb-admin {ROOT} shutdown; wait; sleep 14
    touch upgraded
fi
exec docker-entrypoint.sh mariadbd
"""


@long
@story(STARTS)
def test_a_long_upgrade_with_a_closed_port_runs_once(stage):
    fields = {"command": ["sh", "-ec", UPGRADE], "readinessProbe": SOCKET_PROBE}
    twins = stage.add_triplets(MariaDB, "upgrade", stage.first, **fields)
    yield twins
    roll_out(stage, twins, env=[PASSWORD, {"name": "UPGRADE", "value": "1"}])
    stage.check_left_alone(*twins)
    assert [text.split() for text in run_on_each(twins, "cat /var/lib/mysql/upgrades")] == [["begun"]] * 3


@long
@story(STARTS)
def test_a_firewall_that_rejects_only_hamgr_causes_no_move_and_no_outage(stage):
    """One server's probe times out twice. The other has no probe, and restarts once."""
    probe = make_shell_probe(f"{TIME_OUT_ONCE}; {PSQL}", periodSeconds=10)
    twins = db, *_ = stage.add_triplets(Postgres, "rejected", stage.first, readinessProbe=probe)
    unprobed = stage.add(Postgres, "unprobed", stage.first, readinessProbe=None)
    yield *twins, unprobed
    addresses = ", ".join(each.address[0] for each in (*twins, unprobed))
    with blocking_hamgr(stage.cluster, stage.first, f"ip daddr {{ {addresses} }} reject"):
        unprobed.kill()
        for _ in range(2):
            run_on_each(twins, "touch /tmp/busy")
            time.sleep(EVENT_S)
        stage.check_left_alone(*twins)
        stage.check_left_alone(unprobed)
        assert stage.list_outages(db) == []


@long
@story(STARTS)
def test_a_month_old_node_condition_explains_neither_a_slow_probe_nor_a_slow_restart(stage):
    probe = make_shell_probe("test ! -e /tmp/busy || exec sleep 9", timeoutSeconds=2)
    command = make_postgres_command(f"[ ! -e /data/pg ] || sleep {EVENT_S}")
    twins = stage.add_triplets(Postgres, "old-condition", stage.second, command=command, readinessProbe=probe)
    yield twins
    with setting_condition(stage.cluster, stage.second, "ReadonlyFilesystem", MONTH_S):
        run_on_each(twins, "touch /tmp/busy")
        await_unready(stage, twins)
        time.sleep(EVENT_S)
        stage.check_untouched(twins[0])
        for each in twins:
            each.kill()
        stage.check_left_alone(*twins)


# It needs 50 s to stop, as a server does that flushes a large cache.
SLOW_STOP = f"""
({make_start_script(options=f"-p {POSTGRES_PORT}")}) &
trap '[ ! -e /tmp/dirty ] || sleep 50; kill -INT %1; wait; date +%s >/data/stopped; sync -f /data; exit' TERM
wait
"""


@long
@story(STARTS)
def test_a_move_off_a_broken_node_lets_a_slow_shutdown_finish(stage):
    """The network plugin reports that the node's pod network has died."""
    fields = {"command": ["bash", "-c", SLOW_STOP], "lifecycle": None, "pod": {"terminationGracePeriodSeconds": 600}}
    db = stage.add(Postgres, "slow-stop", stage.bare, **fields)
    twins = db, stage.add_patched(Postgres, "slow-stop", stage.bare, **fields)
    yield twins
    run_on_each(twins, "touch /tmp/dirty")
    with cutting_pod_network(stage.cluster, db.home), setting_condition(stage.cluster, db.home, "NetworkUnavailable"):
        time.sleep(3)
        stage.await_service(*twins, patience_s=200)
    check_moved_alike(stage, *twins)
    for each in twins:
        stopped_at = int(each.run("cat /data/stopped"))
        assert [act for act in stage.list_acts(each) if act.verb == DETACH and act.at < stopped_at] == []


@long
@story(STARTS)
def test_a_typo_in_one_manifest_leaves_no_node_tainted_and_every_verdict_a_yes(stage):
    """A memory limit of `512m` is half a byte, so no node can create that pod's sandbox."""
    pod = {"automountServiceAccountToken": False}  # or the token's volume would fail first, under the same limit
    db = stage.add(Postgres, "mistyped", stage.first, pod=pod)
    twins = db, stage.add_patched(Postgres, "mistyped", stage.first, pod=pod)
    bystander = stage.add(Postgres, "bystander", stage.first)
    yield *twins, bystander
    for each in twins:
        each.change(resources={"limits": {"memory": "512m"}})
    stage.until(lambda: all(map(stage.list_deleted_pods, twins)), "hamgr tries another node")
    time.sleep(75)
    assert "hamgr.io/sick=failed-start" not in [taint for own in stage.samples[-1].taints.values() for taint in own]
    assert [len(stage.list_deleted_pods(each)) for each in twins] == [1, 1]
    assert set(stage.list_verdicts(bystander)) == {YES}
    for each in twins:
        each.change(resources={"limits": {"memory": "512Mi"}})
    stage.await_service(*twins)
    assert [each.list_lost_keys() for each in twins] == [set(), set()]
    stage.check_no_longer_pause(twins[1], db)
    stage.check_left_alone(bystander)


@long
@story(SERVICING)
def test_a_backup_finishes_although_the_failing_probe_prints_a_read_only_error(stage):
    """The probe's own log is on a mount that the manifest makes read-only."""
    fields = {
        "pod": {"volumes": [{"name": "scripts", "emptyDir": {}}]},
        "volumeMounts": [MARIADB_DISK, {"name": "scripts", "mountPath": "/scripts", "readOnly": True}],
        "readinessProbe": make_shell_probe(f"date >>/scripts/probe.log; {HEARTBEAT}"),
    }
    twins = stage.add_triplets(MariaDB, "noisy-probe", stage.leader, **fields)
    yield twins
    back_up(stage, twins)
    stage.check_left_alone(*twins)


@long
@story(SERVICING)
def test_a_backup_finishes_on_a_node_where_another_disk_has_turned_read_only(stage):
    twins = stage.add_triplets(MariaDB, "backup", stage.second, readinessProbe=make_shell_probe(HEARTBEAT))
    yield twins
    with setting_condition(stage.cluster, stage.second, "ReadonlyFilesystem"):
        time.sleep(8)
        back_up(stage, twins)
        stage.check_left_alone(*twins)


@long
@story(SERVICING)
def test_fsfreeze_for_a_snapshot_is_not_taken_for_a_hung_disk(stage):
    twins = stage.add_triplets(Postgres, "frozen", stage.leader)
    yield twins
    with hanging_disks(stage.cluster, [each.claim for each in twins]):
        time.sleep(EVENT_S)
    time.sleep(30)
    stage.check_left_alone(*twins)
    assert [each.count_restarts() for each in twins] == [0] * 3


@long
@story(SERVICING)
def test_a_mesh_proxy_that_drops_hamgr_and_then_crashes_does_not_move_the_server(stage):
    """As under strict mTLS, the proxy accepts each connection, and closes those from outside the mesh at once."""
    listen = f"TCP-LISTEN:{POSTGRES_PORT},bind=$POD_IP,range={stage.cluster.sandbox.record.plan.host}/32,fork,reuseaddr"
    shared = {"name": "mesh", "mountPath": "/mesh"}
    proxy = {
        "name": "proxy",
        "image": "mariadb:1",  # it has socat
        "restartPolicy": "Always",
        "command": [
            "sh",
            "-ec",
            f"test ! -e /mesh/no-control-plane; exec socat {listen} TCP:127.0.0.1:{POSTGRES_PORT}",
        ],
        "env": [{"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}],
        "volumeMounts": [shared],
    }
    fields = {
        "pod": {"initContainers": [proxy], "volumes": [{"name": "mesh", "emptyDir": {}}]},
        "command": make_postgres_command(options="-h 127.0.0.1"),
        "volumeMounts": [POSTGRES_DISK, shared],
        "readinessProbe": make_shell_probe(PSQL),
    }
    twins = db, *_ = stage.add_triplets(Postgres, "meshed", stage.leader, is_pooled=True, **fields)
    yield twins
    time.sleep(20)
    assert stage.list_outages(db) == []
    run_on_each(twins, "touch /mesh/no-control-plane")
    for each in twins:
        each.kill("proxy")
    time.sleep(EVENT_S)
    run_on_each(twins, "rm /mesh/no-control-plane")
    stage.check_left_alone(*twins)
    assert db.count_restarts("proxy") >= 3


@long
@story(SERVICING)
def test_a_server_without_a_free_connection_for_its_probe_stays(stage):
    """As in https://github.com/sourcegraph/sourcegraph-public-snapshot/issues/2264."""
    fields = {"command": make_postgres_command(options="-N 8"), "readinessProbe": make_shell_probe(PSQL)}
    twins = stage.add_triplets(Postgres, "crowded", stage.leader, is_pooled=True, **fields)
    yield twins
    with ExitStack() as leaked:

        def leak_until_unready():
            for each in twins:
                with suppress(ConnectionError):
                    leaked.enter_context(connect_postgres(each.address))
            return not any(each.is_ready() for each in twins)

        stage.until(leak_until_unready, "the readiness probes fail")
        time.sleep(EVENT_S)
    stage.check_left_alone(*twins)


@long
@story(SERVICING)
def test_a_server_whose_probe_has_an_outdated_password_stays(stage):
    """As in https://github.com/bitnami/charts/issues/7897."""
    probe = make_shell_probe(f"exec mariadb-admin {ROOT} status")
    twins = stage.add_triplets(MariaDB, "rotated", stage.leader, is_pooled=True, readinessProbe=probe)
    yield twins
    for each in twins:
        with each.connect() as query:
            query("ALTER USER root@localhost IDENTIFIED BY 'rotated'")
    await_unready(stage, twins)
    time.sleep(EVENT_S)
    stage.check_left_alone(*twins)


@long
@story(SERVICING)
def test_a_server_that_recovers_from_killed_backends_by_itself_stays(stage):
    """As in https://github.com/sclorg/postgresql-container/issues/396."""
    twins = stage.add_triplets(Postgres, "recovering", stage.leader, readinessProbe=make_shell_probe(PSQL))
    yield twins
    for _ in range(5):
        for each in twins:
            stage.await_service(each)
            with connect_postgres(each.address) as query:
                each.run(f"kill -KILL {int(query('SELECT pg_backend_pid()')[0])}")
        time.sleep(8)
    stage.check_left_alone(*twins)


@long
@story(SERVICING)
def test_a_restart_of_the_kubelet_moves_nothing(stage):
    """Its pods turn unready for a moment, as in https://github.com/kubernetes/kubernetes/issues/78733."""
    twins = stage.add_triplets(Postgres, "kubelet", stage.bare, is_pooled=True)
    yield twins
    with stopping_service(stage.cluster, stage.bare, "kubelet"):
        time.sleep(30)  # its Lease gets older than `times.lease-age`, and Kubernetes still calls the node Ready
    time.sleep(EVENT_S)
    stage.check_left_alone(*twins)


@long
@story(SERVICING)
def test_network_unavailable_on_a_node_whose_network_works_moves_nothing(stage):
    """Calico fails to clear it after a restart, as in https://github.com/projectcalico/calico/issues/8651."""
    twins = stage.add_triplets(Postgres, "calico", stage.second)
    yield twins
    with setting_condition(stage.cluster, stage.second, "NetworkUnavailable"):
        time.sleep(70)
        stage.check_left_alone(*twins)


@long
@story(SERVICING)
def test_a_server_that_answers_during_an_upgrade_of_containerd_stays(stage):
    twins = stage.add_triplets(Postgres, "containerd", stage.first, is_pooled=True)
    yield twins
    with stopping_service(stage.cluster, stage.first, "runtime"):
        stage.until(lambda: not stage.is_node_ready(stage.first), "the node turns NotReady")
        time.sleep(EVENT_S)
    stage.until(lambda: stage.is_node_ready(stage.first), "the node turns Ready")
    stage.check_left_alone(*twins)


@long
@story(CRASH)
def test_a_condition_on_every_spare_does_not_delay_a_failover(stage):
    db = stage.add(Postgres, "spared", stage.first)
    patched = stage.add_patched(Postgres, "spared", stage.first)
    yield db, patched
    with ExitStack() as stack:
        for node in stage.cluster.list_others(db.home):
            stack.enter_context(setting_condition(stage.cluster, node, "ReadonlyFilesystem"))
        time.sleep(14)
        verdicts = stage.list_verdicts(db)
        stack.enter_context(crashing(stage.cluster, db.home))
        stage.until(lambda: stage.list_acts(db), "the failover begins")
        has_waited = not stage.is_node_ready(db.home)
        stage.await_service(db, patched)
    check_moved_alike(stage, db, patched)
    assert not has_waited, "hamgr waited until Kubernetes had marked the node NotReady"
    assert set(verdicts) == {YES}
