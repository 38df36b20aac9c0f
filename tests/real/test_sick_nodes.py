"""Protected databases on nodes that are sick but not dead, beside plain twins: `make test-sick-nodes`.

The disks take 5 s to detach and 5 s to attach, and the kubelets and grace periods have their defaults. With -s, the
stories print their clients' outages. Timelines go to build/sick-nodes.
"""

import time
from contextlib import ExitStack

import pytest
from fixtures.failover_audits import DETACH
from fixtures.sick_nodes import (
    blocking_hamgr,
    cutting_pod_network,
    filtering,
    hanging_disks,
    hanging_runtime,
    stopping_service,
)
from fixtures.stories import playing_stories, story
from fixtures.story_databases import MARIADB_PORT, MariaDB, Postgres, make_postgres_command, make_tcp_probe

from hamgr.api.incident import seconds
from hamgr.kube.objects import NETWORK_POLICY, name_of, uid_of
from hamgr.protect.workloads.write_probe import STALL_S

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

NETWORK, DISKS, MOST_NODES, SPARE = "network", "disks-and-runtime", "most-nodes", "spare"  # the rounds
RECOVERY_S = 300
GRACE_S = 30

SQL = "CREATE SCHEMA IF NOT EXISTS p; CREATE TABLE IF NOT EXISTS p.t (i INT); INSERT INTO p.t VALUES (1)"
CLIENT = ["mariadb", "-h127.0.0.1", "-uroot", "-pchange-me", "-e"]
INSERT = {"exec": {"command": [*CLIENT, SQL]}, "periodSeconds": 8, "timeoutSeconds": 7}
INSERTING = {"livenessProbe": INSERT, "startupProbe": INSERT | {"failureThreshold": 120, "periodSeconds": 3}}
CONNECTING = {"readinessProbe": make_tcp_probe(MARIADB_PORT)}


@pytest.fixture(scope="module")
def stories(request, tmp_path_factory):
    with playing_stories(request, tmp_path_factory.mktemp("sick"), "build/sick-nodes") as made:
        yield made


def check_recovery(stage, databases, twin=None, within_s=RECOVERY_S):
    """Require that each serves in time with all its rows, and that an incident has its outage."""
    time.sleep(3)
    stage.await_service(*databases, patience_s=within_s)
    gaps = {each: each.find_gap(stage.began) for each in filter(None, (*databases, twin))}
    for each, gap in gaps.items():
        stage.report(f"{each.name}: {'down' if each.serves() else 'still down'} for {gap.took_s:.1f} s")
    for each in databases:
        stage.until(lambda each=each: any(one.until for one in stage.list_outages(each)[-1:]), "its outage ends", 30)
        gap, outage = gaps[each], stage.list_outages(each)[-1]
        stage.report(f"{each.name}: the incident says {'at most' if outage.served else 'at least'} {outage.took_s} s")
        assert gap.took_s < within_s
        assert each.list_lost_keys() == set()
        assert gap.began < seconds(outage.until)
        assert seconds(outage.since) < (gap.began + 0.5 if outage.served else gap.ended)


def check_one_move(stage, database, *causes):
    """Require that it has left its node, although its pods prefer that node, in one move for one of the causes."""
    assert database.node != database.home
    assert len(stage.list_deleted_pods(database)) == 1
    assert stage.list_causes(database) in [[each] for each in causes]


def find_first_detach(stage, database):
    return min(act.at for act in stage.list_acts(database) if act.verb == DETACH)


@story(NETWORK)
def test_a_new_leader_moves_a_database_from_a_dead_pod_network(stage):
    db, twin = stage.add_twins(MariaDB, "pod-network", stage.leader)
    others = [stage.add(Postgres, f"on-{node}", node) for node in (stage.first, stage.second)]  # so the leader stays
    yield db, twin, *others
    with cutting_pod_network(stage.cluster, db.home):
        check_recovery(stage, [db], twin)
        assert db.home in stage.list_sick_nodes()
    check_one_move(stage, db, "pod-network")
    assert stage.list_acts(db)[0].at > stage.began + 30
    for each in others:
        stage.check_left_alone(each)
    stage.until(lambda: db.home not in stage.list_sick_nodes(), "the repaired node counts as healthy")


def interfere_with_move(stage, database, interfere):
    """Act while the replacement waits for the disk. The next pod must not return to the read-only mount."""
    old = uid_of(database.pod)
    stage.cluster.sandbox.storage.turn_read_only(database.claim)
    stage.until(lambda: (pod := database.pod) and uid_of(pod) != old, "the move begins")
    time.sleep(1)
    interfere()
    stage.await_service(database)
    stage.report(f"{database.name}: down for {database.find_gap(stage.began).took_s:.1f} s")
    assert database.node != database.home
    assert database.list_lost_keys() == set()


@story(NETWORK)
def test_a_move_ends_elsewhere_although_the_operator_deletes_the_waiting_pod(stage):
    db = stage.add(Postgres, "deleted", stage.first, stage.bare)
    yield [db]
    interfere_with_move(stage, db, lambda: stage.cluster.kubectl("delete", "pod", name_of(db.pod), "--wait=false"))


@story(NETWORK)
def test_a_move_ends_elsewhere_although_the_operator_scales_to_zero_and_back(stage):
    db = stage.add(Postgres, "scaled", stage.second, stage.bare)
    yield [db]

    def scale():
        for replicas in (0, 1):
            stage.cluster.kubectl("scale", "deployment", db.name, f"--replicas={replicas}")
            time.sleep(1)

    interfere_with_move(stage, db, scale)


@story(DISKS)
def test_a_database_with_a_probe_that_inserts_leaves_a_hung_disk_and_its_neighbor_stays(stage):
    db, twin = stage.add_twins(MariaDB, "hung-sql-probe", stage.first, **INSERTING)
    neighbor = stage.add(Postgres, "neighbor", stage.first)
    yield db, twin, neighbor
    time.sleep(20)  # the move closes the node, and the next story first replaces its pods there
    with hanging_disks(stage.cluster, [db.claim, twin.claim]):
        hung_at = time.time()
        check_recovery(stage, [db], twin)
    check_one_move(stage, db, "unkillable")
    assert find_first_detach(stage, db) > hung_at + GRACE_S
    stage.check_left_alone(neighbor)


@story(DISKS)
def test_databases_with_the_write_probe_leave_hung_disks(stage):
    cluster = stage.cluster
    both = (
        stage.add(MariaDB, "hung-mariadb", stage.first, patched_by="--write-probe", **CONNECTING),
        stage.add(Postgres, "hung-pg", stage.first, patched_by="--write-probe"),
    )
    yield both
    with hanging_disks(cluster, [each.claim for each in both]):
        hung_at = time.time()
        time.sleep(STALL_S)
        assert [stage.list_acts(each) for each in both] == [[], []]
        check_recovery(stage, both, within_s=STALL_S + RECOVERY_S)
    for each in both:
        check_one_move(stage, each, "unkillable")
        assert find_first_detach(stage, each) > hung_at + STALL_S + GRACE_S


@story(DISKS)
def test_databases_leave_read_only_disks(stage):
    databases = [
        stage.add(MariaDB, "read-only-sql-probe", stage.second, **INSERTING),
        stage.add(MariaDB, "read-only-no-probe", stage.second),
    ]
    yield databases
    for each in databases:
        stage.cluster.sandbox.storage.turn_read_only(each.claim)
    check_recovery(stage, databases)
    for each in databases:
        check_one_move(stage, each, "mount", "unknown")


@story(DISKS)
def test_servers_that_die_under_a_hung_runtime_move_and_one_that_answers_stays(stage):
    probed, twin = stage.add_twins(Postgres, "runtime-probe", stage.bare)
    unprobed = stage.add(Postgres, "runtime-no-probe", stage.bare, readinessProbe=None)
    unreached = stage.add(Postgres, "runtime-never-reached", stage.bare, port=5433, readinessProbe=None)
    survivor = stage.add(Postgres, "survivor", stage.bare, is_pooled=True)
    dying = [probed, unprobed, unreached]
    with blocking_hamgr(stage.cluster, stage.bare, f"tcp dport {unreached.port} drop"):
        yield *dying, twin, survivor
        with hanging_runtime(stage.cluster, stage.bare):
            for each in (*dying, twin):
                each.kill()
            check_recovery(stage, dying, twin)
            stage.check_left_alone(survivor)
    for each in dying:
        check_one_move(stage, each, "runtime")
        assert find_first_detach(stage, each) > stage.list_acts(each)[0].at + GRACE_S - 1  # timestamps have seconds


def add_faulty(stage, name, script, **container):
    """Return a PostgreSQL that runs the script before each start, once `break_server` has been called."""
    command = make_postgres_command(f"if [ -e /data/fault ]; then {script}; fi")
    return stage.add(Postgres, name, stage.second, command=command, **container)


def break_server(database):
    database.run("touch /data/fault")
    database.kill()


def check_only_reported(stage, database):
    time.sleep(180)
    stage.check_untouched(database)
    assert "workload-not-ready" in stage.list_codes(database)
    assert stage.list_outages(database)


@story(DISKS)
def test_a_bad_image_is_only_reported(stage):
    db = stage.add(Postgres, "bad-image", stage.second)
    yield [db]
    db.change(image="no-such-image:2")
    check_only_reported(stage, db)


@story(DISKS)
def test_a_bad_option_is_only_reported(stage):
    db = stage.add(Postgres, "bad-option", stage.second)
    yield [db]
    db.change(command=make_postgres_command(options="--no-such-option=1"))
    check_only_reported(stage, db)


@story(DISKS)
def test_a_full_disk_is_only_reported(stage):
    script = "head -c 16M /dev/zero >/data/wal/new"
    db = add_faulty(stage, "full-disk", script, terminationMessagePolicy="FallbackToLogsOnError")
    yield [db]
    db.run("touch /data/fault")
    stage.cluster.sandbox.storage.fill(db.claim)
    db.kill()
    check_only_reported(stage, db)


@story(DISKS)
def test_a_server_that_runs_out_of_memory_is_only_reported(stage):
    db = add_faulty(stage, "out-of-memory", "exec tail /dev/zero", resources={"limits": {"memory": "200Mi"}})
    yield [db]
    break_server(db)
    check_only_reported(stage, db)


@story(DISKS)
def test_a_long_crash_recovery_is_reported_and_not_interrupted(stage):
    db = add_faulty(stage, "recovering", "sleep 260")
    yield [db]
    break_server(db)
    check_recovery(stage, [db])
    stage.check_untouched(db)
    assert stage.list_outages(db)[-1].took_s >= 260


@story(DISKS)
def test_a_crash_loop_that_follows_its_pod_is_moved_once_even_by_two_leaders(stage):
    cluster, db = stage.cluster, add_faulty(stage, "corrupt", "exit 1")
    yield [db]
    break_server(db)
    time.sleep(245)  # the other stories' moves are over by then
    leader = cluster.list_daemon_pods(cluster.status().leader)
    cluster.kubectl("delete", "pod", "--namespace=hamgr-system", "--wait=false", *leader)
    time.sleep(35)
    check_one_move(stage, db, "mount", "unknown")
    assert "workload-not-ready" in stage.list_codes(db)


@story(DISKS)
def test_a_network_policy_that_blocks_everybody_moves_nothing(stage):
    """The sandbox's network plugin enforces no NetworkPolicy, so a firewall rule does."""
    cluster, db = stage.cluster, stage.add(Postgres, "blocked", stage.second)
    yield [db]
    spec = {"podSelector": {"matchLabels": {"app": db.name}}, "policyTypes": ["Ingress"]}
    cluster.request("post", NETWORK_POLICY.collection("default"), {"metadata": {"name": "deny"}, "spec": spec})
    with filtering(cluster, db.home, f"ip daddr {db.address[0]} drop"):
        time.sleep(180)
    cluster.request("delete", NETWORK_POLICY.path("deny", "default"))
    stage.check_left_alone(db)


@story(DISKS)
def test_an_overloaded_server_is_only_reported(stage):
    db = stage.add(MariaDB, "overloaded", stage.second, readinessProbe=INSERT | {"timeoutSeconds": 2})
    yield [db]
    with db.connect() as query:
        query("FLUSH TABLES WITH READ LOCK")
        stage.until(lambda: "workload-not-ready" in stage.list_codes(db), "hamgr reports the outage")
        time.sleep(45)
    check_recovery(stage, [db])
    stage.check_untouched(db)


@story(MOST_NODES)
def test_a_dead_pod_network_on_most_nodes_is_only_reported(stage):
    db = stage.add(Postgres, "most-nodes", stage.first)
    yield [db]
    with ExitStack() as stack:
        for node in stage.cluster.list_others(stage.leader):
            stack.enter_context(cutting_pod_network(stage.cluster, node))
        time.sleep(50)
        assert "workload-unreachable" in stage.list_codes(db)
    stage.check_left_alone(db)


@story(SPARE)
def test_a_failover_leaves_a_spare_that_cannot_mount(stage):
    cluster, bad = stage.cluster, stage.bare
    db, twin = stage.add_twins(Postgres, "bad-spare", stage.first, spare=bad)
    yield db, twin
    with stopping_service(cluster, bad, "csi"):
        cluster.sandbox.partition(db.home)
        time.sleep(20)
        cluster.sandbox.heal(db.home)
        check_recovery(stage, [db], twin)
        assert bad in stage.list_sick_nodes()
    assert (len(stage.list_deleted_pods(db)), stage.list_causes(db)) == (2, ["failed-start"])
