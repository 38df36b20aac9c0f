"""Protected databases on nodes that are sick but not dead, beside plain twins: `make test-sick-nodes`.

The disks take 5 s to detach and 5 s to attach, and the kubelets have their default settings. With -s, each test prints
its clients' outages. Timelines go to build/sick-nodes.
"""

import json
import re
import shlex
import subprocess
import time
from contextlib import ExitStack, contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest
from fixtures.failover_audits import DELETE
from fixtures.postgres import make_start_script
from fixtures.protected_campaign.cluster import CampaignCluster
from fixtures.protected_campaign.evidence import Evidence
from fixtures.sick_nodes import (
    Database,
    breaking_mounts,
    cutting_pod_network,
    hanging_disks,
    hanging_runtime,
    lift_bars,
    shunning,
)

from hamgr.api.incident import seconds
from hamgr.kube.objects import NETWORK_POLICY, uid_of
from hamgr.kube.pods import address_of, is_ready
from hamgr.protection.write_probe import FILE

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

SQL = "CREATE SCHEMA IF NOT EXISTS p; CREATE TABLE IF NOT EXISTS p.t (i INT); INSERT INTO p.t VALUES (1)"
CLIENT = ["mariadb", "-h127.0.0.1", "-uroot", "-pchange-me", "-e"]
INSERT = {"exec": {"command": [*CLIENT, SQL]}, "periodSeconds": 8, "timeoutSeconds": 7}
INSERTING = {"livenessProbe": INSERT, "startupProbe": INSERT | {"failureThreshold": 120, "periodSeconds": 2}}
CONNECTING = {"readinessProbe": {"tcpSocket": {"port": 3306}, "periodSeconds": 2}}
RECOVERY_S = 300


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    options = {"attach_latency_s": 5, "detach_latency_s": 5, "node_args": ()}
    made = CampaignCluster(tmp_path_factory.mktemp("sick") / "sandbox", "light", 3, **options)
    with made.installed("--set=protectOnly=true"):
        made.let_kubelets_read_claims()
        made.await_hamgr()
        yield made


@contextmanager
def running(cluster, title, placed, prepare=lambda: None):
    """Start each node's databases with their clients, and yield a function that lists the pods that hamgr deleted."""
    databases, directory = [each for own in placed.values() for each in own], Path("build/sick-nodes") / title
    cluster.until(cluster.is_idle)
    with Evidence(cluster) as evidence, ExitStack() as stack:
        stack.callback(cluster.delete_workloads)
        stack.callback(evidence.save_timeline, directory)
        try:
            for node, own in placed.items():
                cluster.place_workloads(node, [item for each in own for item in each.objects])
            prepare()
            for each in databases:
                stack.enter_context(each.writing())
            cluster.await_whole(sum(each.is_protected for each in databases))
            time.sleep(4)  # hamgr connects once to each new server
            evidence.note("the fault begins")
            yield lambda database: {act.subject for act in evidence.list_acts(database) if act.verb == DELETE}
        except Exception:
            evidence.save_state(directory)
            raise


def list_followers(cluster):
    return cluster.list_others(cluster.status().leader)


def await_recovery(cluster, databases, twin=None):
    """Wait until they serve again with every acknowledged write, and an incident has each one's outage."""
    time.sleep(3)
    cluster.until(lambda: all(each.serves() for each in databases))
    for each in filter(None, (*databases, twin)):
        print(f"\n{each.name}: {'down' if each.serves() else 'still down'} for {each.find_gap().took_s:.1f} s", end="")
    cluster.until(lambda: all(outage.until for each in databases for outage in each.list_outages()[-1:]))
    for each in databases:
        gap, outage = each.find_gap(), each.list_outages()[-1]
        print(f"\n{each.name}: the incident says {outage.took_s} s {'at most' if outage.served else 'or more'}", end="")
        assert each.list_lost_keys() == set()
        assert gap.began < seconds(outage.until)
        assert seconds(outage.since) < (gap.began + 0.5 if outage.served else gap.ended)


def test_a_host_crash_takes_one_move(cluster):
    node, db = list_followers(cluster)[0], Database(cluster, "host-crash", **CONNECTING)
    with running(cluster, db.name, {node: [db]}) as list_deleted:
        cluster.sandbox.crash(node)
        try:
            await_recovery(cluster, [db])
        finally:
            cluster.sandbox.start(node)
        assert len(list_deleted(db)) == 1


def test_a_new_leader_moves_a_database_from_a_dead_pod_network(cluster):
    node, db = cluster.status().leader, Database(cluster, "pod-network")
    twin = Database(cluster, "plain-pod-network", is_protected=False)
    others = {each: [Database(cluster, f"on-{each}")] for each in cluster.list_others(node)}  # so that the leader stays
    with running(cluster, db.name, others | {node: [db, twin]}) as list_deleted:
        with cutting_pod_network(cluster, node):
            await_recovery(cluster, [db], twin)
            assert f"{node}: its pod network is down" in cluster.run_plugin("why", f"deployment/{db.name}")
            assert [each.node for each in cluster.status().found if each.code == "node-sick"] == [node]
            assert "does not answer on port 3306" in cluster.run_plugin("incident")
        assert [len(list_deleted(each)) for each in (db, *(own[0] for own in others.values()))] == [1, 0, 0]
        cluster.await_whole(3)


def test_databases_leave_hung_and_read_only_disks_and_their_neighbor_stays(cluster):
    node = list_followers(cluster)[0]
    advised = [Database(cluster, "hung-mariadb", **CONNECTING), Database(cluster, "hung-postgres", is_postgres=True)]
    hung = [*advised, Database(cluster, "hung-sql-probe", **INSERTING)]
    read_only = [Database(cluster, "read-only-sql-probe", **INSERTING), Database(cluster, "read-only-no-probe")]
    neighbor, twin = Database(cluster, "neighbor"), Database(cluster, "plain-hung", is_protected=False, **INSERTING)

    def apply_printed_probes():
        cluster.until(lambda: all(is_ready(each.pod) for each in advised))
        assert "a hung disk stays invisible" in cluster.run_plugin("why", "deployment/hung-mariadb")
        said, old = cluster.run_plugin("doctor", check=False), [uid_of(each.pod) for each in advised]
        with cluster.cordoning(cluster.list_others(node)):
            for each in advised:
                cluster.run_shell(re.search(rf"`(kubectl [^`]* {each.name} [^`]*{FILE}[^`]*)`", said)[1])
            cluster.until(lambda: all(each.node and uid_of(each.pod) not in old for each in advised))
        assert "stays invisible" not in cluster.run_plugin("why", "deployment/hung-mariadb")

    placed = {node: [*hung, *read_only, neighbor, twin]}
    with running(cluster, "sick-disks", placed, apply_printed_probes) as list_deleted:
        cluster.until(lambda: all(FILE in each.run("ls -a /data /var/lib/mysql 2>&1; true") for each in advised))
        with hanging_disks(cluster, [each.claim for each in (*hung, twin)]):
            for each in read_only:
                cluster.sandbox.storage.turn_read_only(each.claim)
            await_recovery(cluster, [*hung, *read_only], twin)
        assert [len(list_deleted(each)) for each in (*hung, *read_only, neighbor)] == [1, 1, 1, 1, 1, 0]


def test_a_failover_leaves_a_spare_that_cannot_mount(cluster):
    (node, bad), good = list_followers(cluster), cluster.status().leader
    db, twin = Database(cluster, "bad-spare"), Database(cluster, "plain-bad-spare", is_protected=False)
    with running(cluster, db.name, {node: [db, twin]}) as list_deleted:
        with shunning(cluster, good), breaking_mounts(cluster, bad):
            cluster.sandbox.partition(node)
            time.sleep(12)
            cluster.sandbox.heal(node)
            cluster.until(lambda: f"is down on {bad}" in db.read_findings())
            await_recovery(cluster, [db], twin)
            assert [each.node for each in cluster.status().found if each.code == "node-sick"] == [bad]
        assert len(list_deleted(db)) == 2
        lift_bars(cluster)
        cluster.await_whole(1)


def test_servers_that_die_under_a_hung_runtime_move_and_their_neighbor_stays(cluster):
    node, neighbor = list_followers(cluster)[0], Database(cluster, "survivor", **CONNECTING)
    dying = [Database(cluster, "runtime-probe", **CONNECTING), Database(cluster, "runtime-no-probe")]
    twin = Database(cluster, "plain-runtime", is_protected=False, **CONNECTING)
    with running(cluster, "runtime", {node: [*dying, neighbor, twin]}) as list_deleted, hanging_runtime(cluster, node):
        for each in (*dying, twin):
            each.kill_server()
        await_recovery(cluster, dying, twin)
        assert [len(list_deleted(each)) for each in (*dying, neighbor)] == [1, 1, 0]
        assert neighbor.serves()


def make_scripted(cluster, name, script, **container):
    """Return a PostgreSQL that runs the script before each start, once its disk has the file `fault`."""
    command = ["bash", "-ec", f"if [ -e /data/fault ]; then {script}; fi\n{make_start_script()}"]
    return Database(cluster, name, is_postgres=True, command=command, **container)


@contextmanager
def blocking_by_policy(cluster, database):
    """The sandbox's network plugin enforces no NetworkPolicy, so a firewall rule does."""
    spec = {"podSelector": {"matchLabels": {"app": database.name}}, "policyTypes": ["Ingress"]}
    cluster.request("post", NETWORK_POLICY.collection("default"), {"metadata": {"name": "deny"}, "spec": spec})
    rule = f"type filter hook forward priority 0; ip daddr {address_of(database.pod)} drop"
    nft = cluster.sandbox.host(database.node).inside(["nft", "-f", "-"])
    subprocess.run(nft, input=f"table ip deny {{\nchain forwarded {{\n{rule}\n}}\n}}\n", text=True, check=True)
    try:
        yield
    finally:
        subprocess.run(nft, input="delete table ip deny\n", text=True, check=True)
        cluster.request("delete", NETWORK_POLICY.path("deny", "default"))


@pytest.fixture(scope="module")
def own_faults(cluster):
    """Play faults that no move cures, all during one long crash recovery. Return what hamgr said and did about each."""
    logged, limited = {"terminationMessagePolicy": "FallbackToLogsOnError"}, {"limits": {"memory": "200Mi"}}
    scripted = [
        make_scripted(cluster, "recovering", f"sleep {RECOVERY_S}"),
        make_scripted(cluster, "out-of-memory", "exec tail /dev/zero", resources=limited),
        make_scripted(cluster, "full-disk", "head -c 16M /dev/zero >/data/wal/new", **logged),
        make_scripted(cluster, "corrupt", "exit 1"),
    ]
    bad_image, bad_option, blocked = (Database(cluster, name) for name in ("bad-image", "bad-option", "blocked"))
    databases, found = [*scripted, bad_image, bad_option, blocked], {}
    with running(cluster, "own-faults", {list_followers(cluster)[0]: databases}) as list_deleted:
        for each in scripted:
            each.run("touch /data/fault")
        cluster.sandbox.storage.fill("data-full-disk")
        for each in scripted:
            each.kill_server()
        cluster.kubectl("set", "image", "deployment/bad-image", "main=no-such-image:2")
        option = {"spec": {"template": {"spec": {"containers": [{"name": "main", "args": ["--no-such-option"]}]}}}}
        cluster.kubectl("patch", "deployment/bad-option", f"--patch={json.dumps(option)}")
        with blocking_by_policy(cluster, blocked):
            said = {each.name: set() for each in databases}
            for number in range(RECOVERY_S // 10 - 1):
                time.sleep(10)
                if number == 12:  # the limits must survive that
                    leader = cluster.list_daemon_pods(cluster.status().leader)
                    cluster.kubectl("delete", "pod", "--namespace=hamgr-system", "--wait=false", *leader)
                for each in databases:
                    said[each.name].add(each.read_findings())
        cluster.until(lambda: all(each.serves() for each in (scripted[0], blocked)))
        cluster.until(lambda: scripted[0].list_outages()[-1].until)
        for each in databases:
            outcome = {"deleted": list_deleted(each), "outages": each.list_outages()}
            found[each.name] = SimpleNamespace(said=" ".join(said[each.name]), **outcome)
    return found


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("bad-image", "its image or configuration is wrong"),
        ("bad-option", "its configuration is the likely cause"),
        ("full-disk", "its disk is full"),
        ("out-of-memory", "it ran out of memory"),
    ],
)
def test_a_fault_of_the_workload_itself_is_only_reported(own_faults, name, words):
    assert words in own_faults[name].said
    assert (own_faults[name].deleted, bool(own_faults[name].outages)) == (set(), True)


def test_a_new_network_policy_is_only_reported(own_faults):
    assert "NetworkPolicy deny is new or has changed" in own_faults["blocked"].said
    assert own_faults["blocked"].deleted == set()


def test_a_crash_recovery_of_five_minutes_is_reported_and_not_interrupted(own_faults):
    assert own_faults["recovering"].deleted == set()
    assert own_faults["recovering"].outages[-1].took_s >= RECOVERY_S


def test_a_crash_loop_that_follows_its_pod_is_moved_once(own_faults):
    assert len(own_faults["corrupt"].deleted) == 1
    assert "the fault has followed it" in own_faults["corrupt"].said


def test_an_overloaded_server_is_only_reported(cluster):
    db = Database(cluster, "overloaded", readinessProbe=INSERT | {"periodSeconds": 3, "timeoutSeconds": 2})
    with running(cluster, db.name, {list_followers(cluster)[0]: [db]}) as list_deleted:
        cluster.later(0, lambda: db.run(shlex.join([*CLIENT, "FLUSH TABLES WITH READ LOCK; DO SLEEP(40)"])))
        cluster.until(lambda: "which an overload can explain" in db.read_findings())
        cluster.finish()
        await_recovery(cluster, [db])
        assert list_deleted(db) == set()


def test_a_dead_pod_network_on_most_nodes_is_only_reported(cluster):
    (first, second), db = list_followers(cluster), Database(cluster, "most-nodes")
    with running(cluster, db.name, {first: [db]}) as list_deleted:
        with cutting_pod_network(cluster, first), cutting_pod_network(cluster, second):
            cluster.until(lambda: "may be down" in db.read_findings())
            time.sleep(20)
        cluster.until(db.serves)
        assert list_deleted(db) == set()
