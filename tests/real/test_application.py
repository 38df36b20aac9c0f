"""One of two nodes crashes, with kube-proxy in iptables mode. hamgr has the values that the doctor prints.

A database, its application `shop` and a DNS pod die. So does the application `till`, whose database `stock` survives.
"""

import socket
import sys
import threading
import time
from collections import defaultdict
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest
import sqlalchemy
from fixtures.protected_campaign.cluster import CampaignCluster
from fixtures.sick_nodes import filtering
from hamgr_sandbox.plain_workloads import make_deployment

from hamgr.api.incident import EndedSessions
from hamgr.cli.recorded_incidents import read_incidents
from hamgr.kube.nodes import ready
from hamgr.kube.objects import NODE, POD
from hamgr.kube.pods import is_ready, node_of
from hamgr.kube.workloads import PROTECTED
from hamgr.resetter.sessions import SECOND_LOSS_S

pytestmark = [pytest.mark.long(reason="crashes nodes under several applications"), pytest.mark.timeout(600)]

CLIENT = """
import socket, sys, time, uuid
from sqlalchemy import create_engine, text
name, host, port, sleep_s = sys.argv[1:]
pool = create_engine("mysql+pymysql://root:change-me@mariadb/shop", pool_pre_ping=True)
reports, end = socket.socket(type=socket.SOCK_DGRAM), time.time() + 600
while time.time() < end:
    key = uuid.uuid4().hex
    try:
        with pool.begin() as link:
            link.execute(text(f"INSERT INTO orders SELECT '{key}' WHERE SLEEP({sleep_s}) = 0"))
        reports.sendto(f"{name} {key}".encode(), (host, int(port)))
    except Exception as error:
        print(error, flush=True)
    time.sleep(0.1 if float(sleep_s) == 0 else 0)
"""
TILL = """
import socket, sys, time, uuid
name, host, port = sys.argv[1:]
reports, end = socket.socket(type=socket.SOCK_DGRAM), time.time() + 600
report = lambda what, key: reports.sendto(f"{what} {key}".encode(), (host, int(port)))
report("till-starts", socket.gethostname())
from sqlalchemy import create_engine, text
pool = create_engine("mysql+pymysql://root:change-me@stock/shop")
held = []
while time.time() < end:
    key = uuid.uuid4().hex
    try:
        if not held:  # a named lock and an open transaction, for as long as the process lives
            named, uncommitted = pool.connect(), pool.connect()
            assert named.scalar(text("SELECT GET_LOCK('till', 600)")) == 1
            uncommitted.execute(text("INSERT INTO orders VALUES ('uncommitted')"))
            held = [named, uncommitted]
            report("till-locks", socket.gethostname())
        with pool.begin() as link:
            link.execute(text("UPDATE items SET sold = sold + 1 + SLEEP(0.2)"))
            link.execute(text(f"INSERT INTO orders VALUES ('{key}')"))
        report(name, key)
    except Exception as error:
        print(error, flush=True)
        time.sleep(0.1)
"""
RESOLVERS = """
import socket, sys, threading, time
name, host, port = sys.argv[1:]
server = next(line.split()[1] for line in open("/etc/resolv.conf") if line.startswith("nameserver"))
labels = "stock.default.svc.cluster.local.".split(".")
question = b"".join(bytes([len(each)]) + each.encode() for each in labels)
query = bytes([0, 1, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0]) + question + bytes([0, 1, 0, 1])
reports, end = socket.socket(type=socket.SOCK_DGRAM), time.time() + 600
def ask(number):
    link = socket.socket(type=socket.SOCK_DGRAM)  # one port for all lookups, as in nginx
    link.settimeout(0.5)
    while time.time() < end:
        try:
            link.sendto(query, (server, 53))
            link.recv(512)
            reports.sendto(f"{name} {number}".encode(), (host, int(port)))
        except OSError:
            pass
        time.sleep(0.5)
for number in range(10):
    threading.Thread(target=ask, args=(number,)).start()
"""
HOLDER = """
import socket, sys, time
from sqlalchemy import create_engine, text
name, host, port = sys.argv[1:]
pool = create_engine("mysql+pymysql://root:change-me@stock")
reports, end = socket.socket(type=socket.SOCK_DGRAM), time.time() + 600
while time.time() < end:
    try:
        link = pool.connect()
        assert link.scalar(text("SELECT GET_LOCK('holder', 600)")) == 1
        reports.sendto(f"{name} {socket.gethostname()}".encode(), (host, int(port)))
        time.sleep(600)
    except Exception as error:
        print(error, flush=True)
        time.sleep(0.5)
"""
CREATE = "CREATE SCHEMA shop", "CREATE TABLE shop.orders (id CHAR(32) PRIMARY KEY)"


@pytest.fixture
def cluster(tmp_path):
    made = CampaignCluster(tmp_path / "sandbox", "light", 2, system_pods=True, proxy_mode="iptables")
    try:
        made.sandbox.up()
        yield made
    finally:
        made.down()


@contextmanager
def collecting_commits(host):
    """Yield the address to which clients report their commits, and each client's keys with the time of the report."""
    commits, is_over = defaultdict(dict), threading.Event()

    def collect():
        while not is_over.is_set():
            with suppress(TimeoutError):
                name, key = inbox.recv(99).decode().split()
                commits[name] = {**commits[name], key: time.time()}

    with socket.socket(type=socket.SOCK_DGRAM) as inbox:
        inbox.bind((host, 0))
        inbox.settimeout(0.2)
        collector = threading.Thread(target=collect)
        collector.start()
        try:
            yield inbox.getsockname(), commits
        finally:
            is_over.set()
            collector.join()


def make_client(name, program, *arguments):
    """Return a Deployment whose pool has SQLAlchemy's default timeouts, which are none."""
    container = {
        "name": "main",
        "image": "hamgr:sandbox",
        "command": ["python", "-c", program, name, *map(str, arguments)],
        "env": [{"name": "PYTHONPATH", "value": "/pool"}],
        "volumeMounts": [{"name": "pool", "mountPath": "/pool/sqlalchemy", "readOnly": True}],
    }
    volume = {"name": "pool", "hostPath": {"path": str(Path(sqlalchemy.__file__).parent)}}
    pod = {"containers": [container], "volumes": [volume], "terminationGracePeriodSeconds": 1}
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def make_till(inbox):
    till = make_client("till", TILL, *inbox)
    till["metadata"]["labels"] = PROTECTED
    till["spec"]["strategy"] = {"type": "Recreate"}
    return till


def make_database(name):
    container = {
        "image": "mariadb:1",
        "env": [{"name": "MARIADB_ROOT_PASSWORD", "value": "change-me"}],
        "volumeMounts": [{"name": "data", "mountPath": "/var/lib/mysql"}],
        "readinessProbe": {"tcpSocket": {"port": 3306}, "periodSeconds": 1},
    }
    claim, service, deployment = make_deployment(name, container)
    claim["spec"]["resources"]["requests"]["storage"], service["spec"]["ports"] = "512Mi", [{"port": 3306}]
    return [claim, service, deployment]


def query(cluster, database, *statements):
    with cluster.connect_to(*cluster.find_address(database), 30) as connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return {row[0] for row in cursor.fetchall()}


def list_system_pods(cluster, app):
    return cluster.sandbox.request("get", POD.collection("kube-system"), labelSelector=f"app={app}")["items"]


def choose_nodes(cluster):
    """Return the node to lose, and the attacher's."""
    cluster.until(lambda: sum(map(is_ready, list_system_pods(cluster, "coredns"))) == 2)
    (other,) = map(node_of, list_system_pods(cluster, "attacher"))
    (doomed,) = cluster.list_others(other)
    return doomed, other


def set_up(cluster, doomed, other, inbox, values):
    cluster.place_workloads(
        doomed, [*make_database("mariadb"), make_client("shop", CLIENT, *inbox, 0), make_till(inbox)]
    )
    survivors = [make_client("report", CLIENT, *inbox, 2), make_client("resolvers", RESOLVERS, *inbox)]
    cluster.place_workloads(other, [*make_database("stock"), *survivors])
    cluster.find_user("data-mariadb")
    cluster.find_user("data-stock")
    values.write_text(cluster.run_plugin("doctor", "--values"))
    cluster.install(f"--values={values}")
    query(cluster, "mariadb", *CREATE)
    query(cluster, "stock", *CREATE, "CREATE TABLE shop.items (sold INT) SELECT 0 AS sold")
    cluster.await_hamgr()
    cluster.run_plugin("protect", "deployment/mariadb", "--yes")
    cluster.run_plugin("protect", "deployment/stock", "--yes")
    advice = cluster.run_plugin("doctor", check=False)
    assert "Run `hamgr protect deployment/shop -n default`" in advice
    said = cluster.run_plugin("protect", "deployment/shop", "-n", "default", "--yes")
    assert ("the old process may still run" in said, "Can fail over: yes" in said) == (True, True), said


def test_applications_write_again_after_the_crash_of_their_own_node_or_their_databases(cluster, tmp_path):
    doomed, other = choose_nodes(cluster)
    with collecting_commits(cluster.sandbox.record.plan.host) as (inbox, commits):
        set_up(cluster, doomed, other, inbox, tmp_path / "values.yaml")
        writers = "shop", "report", "till"
        cluster.until(lambda: all(commits[name] for name in (*writers, "resolvers")) and not cluster.status().found)
        with cluster.connect_to(*cluster.find_address("stock"), 30) as bystander:
            crashed_at = time.time()
            cluster.sandbox.crash(doomed)
            time.sleep(1)

            def find_return_s(name):
                later = [at - crashed_at for at in commits[name].values() if at > crashed_at + 1]
                return round(min(later), 1) if later else None

            cluster.until(lambda: all(map(find_return_s, writers)))  # it gives up before Kubernetes would evict a pod
            bystander.ping(reconnect=False)
        returns = {name: find_return_s(name) for name in (*writers, "till-starts")}
        print(f"\nseconds until each client wrote again, and until the new till ran: {returns}", file=sys.stderr)

        # Once the node is NotReady, kube-proxy would turn from the dead DNS pod even without hamgr.
        asked_at = time.time()
        cluster.until(lambda: sum(at > asked_at for at in commits["resolvers"].values()) == 10)
        assert ready(cluster.request("get", NODE.path(doomed)))
        assert doomed not in map(node_of, list_system_pods(cluster, "coredns"))

        def list_ended_outages():
            incidents = read_incidents(cluster.read_published())
            return {each.resource.rpartition("/")[2] for one in incidents for each in one.outages if each.until}

        cluster.until(lambda: list_ended_outages() == {"mariadb", "shop", "till"})
        (incident,) = (each for each in read_incidents(cluster.read_published()) if doomed in each.lost_nodes)
        print(cluster.run_plugin("incident"), cluster.run_plugin("status", check=False), file=sys.stderr)
        assert incident.resets.count > 0
        assert incident.sessions == EndedSessions(3)

        cluster.kubectl("rollout", "restart", "deployment/till")
        cluster.until(lambda: len(commits["till-locks"]) == 3)
    assert {*commits["shop"], *commits["report"]} <= query(cluster, "mariadb", "SELECT id FROM shop.orders")
    sold = query(cluster, "stock", "SELECT id FROM shop.orders")
    assert (commits["till"].keys() - sold, "uncommitted" in sold) == (set(), False)
    assert query(cluster, "stock", "SELECT sold - (SELECT COUNT(*) FROM shop.orders) FROM shop.items") == {0}


def test_an_idle_session_survives_a_short_cut_and_a_dead_kubelet_but_not_the_crash_of_its_node(cluster):
    doomed, other = choose_nodes(cluster)

    def read_sessions():
        return next((each.sessions for each in read_incidents(cluster.read_published()) if each.sessions), None)

    def find_lock_owner():
        (owner,) = query(cluster, "stock", "SELECT IS_USED_LOCK('holder')")
        return owner

    with collecting_commits(cluster.sandbox.record.plan.host) as (inbox, commits):
        holder = make_client("holder", HOLDER, *inbox)
        database = make_database("stock")
        holder["metadata"]["labels"] = database[-1]["metadata"]["labels"] = PROTECTED
        cluster.place_workloads(doomed, [holder])
        cluster.place_workloads(other, database)
        cluster.find_user("data-stock")
        cluster.install("--set=profile=light", "--set=resetConnections=true")
        cluster.await_hamgr()
        cluster.until(lambda: commits["holder"] and len(cluster.status().protected) == 2)
        time.sleep(10)  # until the leader has heard both nodes
        owner = find_lock_owner()

        cluster.sandbox.partition(doomed)
        time.sleep(4)
        cluster.sandbox.heal(doomed)
        time.sleep(12)
        assert (find_lock_owner(), len(commits["holder"])) == (owner, 1)

        # The node's own programs and hamgrd are cut off, but the holder still reaches the database.
        stock = cluster.find_user("data-stock")["status"]["podIP"]
        with ExitStack() as cuts:
            cuts.enter_context(filtering(cluster, doomed, "drop", "input"))
            cuts.enter_context(filtering(cluster, doomed, "drop", "output"))
            cuts.enter_context(filtering(cluster, doomed, f"ct reply ip saddr != {stock} drop"))
            cluster.until(read_sessions)
            time.sleep(SECOND_LOSS_S + 15)
            assert (read_sessions(), find_lock_owner()) == (EndedSessions(0, spared=1), owner)
            cuts.pop_all()
        cluster.sandbox.crash(doomed)
        cluster.until(lambda: len(commits["holder"]) == 2)
        cluster.until(lambda: read_sessions() == EndedSessions(1))
