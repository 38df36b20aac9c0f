"""A database, its application and a DNS pod die with one of two nodes. hamgr has the values that the doctor prints."""

import json
import socket
import sys
import threading
import time
from collections import defaultdict
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
import sqlalchemy
from fixtures.protected_campaign.cluster import CampaignCluster
from hamgr_sandbox.plain_workloads import make_deployment

from hamgr.cli.incident import read_incidents
from hamgr.kube.objects import POD
from hamgr.kube.pods import is_ready, node_of

pytestmark = pytest.mark.timeout(600)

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


@pytest.fixture
def cluster(tmp_path):
    made = CampaignCluster(tmp_path / "sandbox", "light", 2, system_pods=True)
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


def make_client(name, inbox, sleep_s):
    """Return a Deployment whose pool has SQLAlchemy's default timeouts, which are none."""
    container = {
        "name": "main",
        "image": "hamgr:sandbox",
        "command": ["python", "-c", CLIENT, name, *map(str, (*inbox, sleep_s))],
        "env": [{"name": "PYTHONPATH", "value": "/pool"}],
        "volumeMounts": [{"name": "pool", "mountPath": "/pool/sqlalchemy", "readOnly": True}],
    }
    volume = {"name": "pool", "hostPath": {"path": str(Path(sqlalchemy.__file__).parent)}}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], "volumes": [volume]}}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def make_database():
    container = {
        "image": "mariadb:1",
        "env": [{"name": "MARIADB_ROOT_PASSWORD", "value": "change-me"}],
        "volumeMounts": [{"name": "data", "mountPath": "/var/lib/mysql"}],
        "readinessProbe": {"tcpSocket": {"port": 3306}, "periodSeconds": 1},
    }
    claim, service, deployment = make_deployment("mariadb", container)
    claim["spec"]["resources"]["requests"]["storage"], service["spec"]["ports"] = "512Mi", [{"port": 3306}]
    return [claim, service, deployment]


def query(cluster, *statements):
    with cluster.connect_to(*cluster.find_address("mariadb"), 30) as connection, connection.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return {row[0] for row in cursor.fetchall()}


def list_system_pods(cluster, app):
    return cluster.sandbox.request("get", POD.collection("kube-system"), labelSelector=f"app={app}")["items"]


def test_an_application_and_a_waiting_client_write_again_after_the_crash_of_their_databases_node(cluster, tmp_path):
    cluster.until(lambda: sum(map(is_ready, list_system_pods(cluster, "coredns"))) == 2)
    (other,) = map(node_of, list_system_pods(cluster, "attacher"))
    (doomed,) = cluster.list_others(other)
    with collecting_commits(cluster.sandbox.record.plan.host) as (inbox, commits):
        cluster.place_workloads(doomed, [*make_database(), make_client("shop", inbox, 0)])
        cluster.place_workloads(other, [make_client("report", inbox, 2)])
        cluster.find_user("data-mariadb")
        (values := tmp_path / "values.yaml").write_text(cluster.run_plugin("doctor", "--values"))
        cluster.install(f"--values={values}")
        query(cluster, "CREATE SCHEMA shop", "CREATE TABLE shop.orders (id CHAR(32) PRIMARY KEY)")
        cluster.await_hamgr()
        cluster.run_plugin("protect", "deployment/mariadb", "--yes")
        advice = cluster.run_plugin("doctor", check=False)
        assert "Run `hamgr protect deployment/shop -n default`" in advice
        said = cluster.run_plugin("protect", "deployment/shop", "-n", "default", "--yes")
        assert ("the old process may still run" in said, "Can fail over: yes" in said) == (True, True), said
        cluster.until(lambda: commits["shop"] and commits["report"] and not cluster.status().found)

        crashed_at = time.time()
        cluster.sandbox.crash(doomed)
        time.sleep(1)

        def find_returns():
            later = {name: [at for at in own.values() if at > crashed_at + 1] for name, own in commits.items()}
            return {name: round(min(times) - crashed_at, 1) for name, times in later.items() if times}

        cluster.until(lambda: len(find_returns()) == 2)  # it gives up before Kubernetes would evict a pod
        print(f"\nseconds until each client wrote again: {json.dumps(find_returns())}", file=sys.stderr)
        acknowledged = {key for own in commits.values() for key in own}
    assert acknowledged - query(cluster, "SELECT id FROM shop.orders") == set()
    assert doomed not in map(node_of, list_system_pods(cluster, "coredns"))

    def list_ended_outages():
        return {each.resource for one in read_incidents(cluster.read_published()) for each in one.outages if each.until}

    cluster.until(lambda: list_ended_outages() == {"default/deployment/mariadb", "default/deployment/shop"})
    print(cluster.run_plugin("incident"), cluster.run_plugin("status", check=False), file=sys.stderr)
