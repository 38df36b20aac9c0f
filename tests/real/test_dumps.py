"""The guide's sections on dumps work as written: a busy database survives its cluster, under `restricted`.

The tests are the steps of one story. The first cluster has MariaDB 10.11, and the second 11.8 with another password.
"""

import gzip
import json
import re
from contextlib import ExitStack, contextmanager, suppress
from types import SimpleNamespace
from urllib.parse import urlsplit

import pymysql
import pytest
import yaml
from fixtures.bucket import needs_buckets, serve_buckets
from fixtures.manual import ROOT, list_commands_about_dumps
from fixtures.manual_reader import Reader
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.demo.scenario import CREATE
from hamgr_sandbox.demo.writer import Writer
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.examples import EXAMPLES
from hamgr_sandbox.images.mariadb import find_release

from hamgr.cli.render.protected import render_short_status
from hamgr.kube.objects import POD, uid_of
from hamgr.kube.pods import is_ready

pytestmark = [
    pytest.mark.long(reason="starts two clusters, and converts a database in each"),
    pytest.mark.timeout(600),
    pytest.mark.skipif(not find_release(":11.8"), reason="MariaDB 11.8 is not installed"),
    needs_buckets,
]

GUIDE = ROOT / "docs/keep-the-data.md"
DATABASE, SHOP = "deployment/mariadb", "--namespace=shop"
BUCKET = "--to=cloud:shop-backups/mariadb", "--rclone-secret=rclone"
SOON = {"1h": "90s", "12h": "90s"}
ORDERS = "SELECT COUNT(*), SUM(CRC32(v)), (SELECT GROUP_CONCAT(v) FROM shop.prices) FROM shop.orders"
DATA = (
    "CREATE DATABASE shop",
    "CREATE TABLE shop.orders (id INT PRIMARY KEY, v BLOB)",
    "INSERT INTO shop.orders SELECT seq, RANDOM_BYTES(200) FROM shop.seq_1_to_20000",
    "CREATE TABLE shop.prices (id INT PRIMARY KEY, v INT) WITH SYSTEM VERSIONING",
    "INSERT INTO shop.prices VALUES (1, 1)",
    "UPDATE shop.prices SET v = 2",
    "CREATE FUNCTION shop.one() RETURNS INT RETURN 1",
    "CREATE ROLE reader",
    "CREATE USER app IDENTIFIED BY 'app'",
    "GRANT SELECT ON shop.* TO reader",
    "GRANT reader TO app",
)


class Shop(ProtectedCluster):
    def pods(self, selector="app=mariadb", namespace="shop"):
        return self.sandbox.request("get", POD.collection(namespace), labelSelector=selector)["items"]

    def start_database(self, series):
        text = (EXAMPLES / "mariadb-deployment.yaml").read_text().replace("type: ClusterIP", "type: LoadBalancer")
        claim, deployment, service = yaml.safe_load_all(text.replace("10.11", series).replace("20Gi", "1Gi"))
        pod = deployment["spec"]["template"]["spec"]
        user = {"runAsNonRoot": True, "runAsUser": 999, "runAsGroup": 999, "fsGroup": 999}
        pod["securityContext"] = user | {"seccompProfile": {"type": "RuntimeDefault"}}
        pod["containers"][0]["securityContext"] = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
        self.kubectl("create", "namespace", "shop")
        self.kubectl("label", "namespace", "shop", "pod-security.kubernetes.io/enforce=restricted")
        self.kubectl("create", "secret", "generic", "mariadb", SHOP, f"--from-literal=root-password={self.password}")
        self.kubectl("apply", SHOP, "--filename=-", stdin=yaml.safe_dump_all([claim, deployment, service]))

    def connect(self, answer_s=30):
        self.until(lambda: self.sandbox.load_balancer_address("mariadb", "shop"))
        self._address = self._address or self.sandbox.load_balancer_address("mariadb", "shop")
        return self.connect_to(*self._address, answer_s)

    def query(self, *statements):
        def answers():
            with suppress(OSError, pymysql.OperationalError), self.connect():
                return True

        self.until(answers)
        with self.connect() as connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            connection.commit()
            return cursor.fetchall()

    def read_rows(self):
        return {number for (number,) in self.query(f"SELECT number FROM {Writer.TABLE}")}

    def list_servers(self):
        return {uid_of(pod) for pod in self.pods() if is_ready(pod)}

    def await_replica(self):
        self.until(lambda: ", in sync" in render_short_status(self.status()))

    def replicate(self):
        self.await_hamgr()
        self.run_plugin("replicate", DATABASE, SHOP, "--same-zone", "--yes", "--no-retain")
        self.await_replica()

    def apply_cron_job(self, *options):
        printed = self.run_plugin("manifest", "dump", DATABASE, SHOP, *options)
        self.kubectl("apply", "--filename=-", stdin=printed.partition("\nOnly InnoDB")[0])

    def dump(self, name, retries=0, script=""):
        """Run the CronJob once, or a script on its claim. Return whether it has succeeded, and its logs."""
        create = "create", "job", name, SHOP, "--from=cronjob/mariadb-dump", "--dry-run=client", "--output=json"
        job = json.loads(self.kubectl(*create))
        job["spec"]["backoffLimit"] = retries
        if script:
            pod = job["spec"]["template"]["spec"]
            pod["containers"] = [pod.pop("initContainers")[0] | {"command": ["sh", "-c", script]}]
            job["metadata"] = {"name": name, "namespace": "shop", "labels": {"test": "no-dump"}}
        return self.await_job(self.create_job(json.dumps(job)))

    def create_job(self, manifest):
        return self.kubectl("create", "--filename=-", "--output=name", stdin=manifest).strip()

    def await_job(self, job):
        self.kubectl("wait", job, SHOP, "--for=jsonpath={.status.conditions}", "--timeout=200s")
        kind = self.kubectl("get", job, SHOP, "--output=jsonpath={.status.conditions[0].type}")
        selector = f"--selector=job-name={job.partition('/')[2]}"
        log = self.kubectl("logs", selector, SHOP, "--all-containers", "--ignore-errors", "--tail=-1")
        print(job, kind, log, flush=True)
        return kind in ("SuccessCriteriaMet", "Complete"), log


@contextmanager
def run_cluster(story, name, series, password):
    """The buckets' files outlive it."""
    (home := story.home / name).mkdir()
    cluster = Shop(home / "sandbox", "light", nodes=2, controllers_args=("--leader-elect=false",))
    cluster.password = password
    try:
        cluster.sandbox.up()
        cluster.start_database(series)
        api = yaml.safe_load(cluster.sandbox.kubeconfig.read_text())["clusters"][0]["cluster"]["server"]
        with serve_buckets(story.home, urlsplit(api).hostname) as story.s3:
            story.cluster, story.reader = cluster, Reader(cluster)
            story.reader.executed = story.executed
            (home / "rclone.conf").write_text(story.s3.write_config())
            yield
    finally:
        cluster.down()


@pytest.fixture(scope="module")
def story(tmp_path_factory):
    with ExitStack() as stack:
        made = SimpleNamespace(home=tmp_path_factory.mktemp("dumps"), stack=stack, executed=set(), dumps={})
        stack.enter_context(run_cluster(made, "first", "10.11", "first-password"))
        made.s3.client.create_bucket(Bucket="shop-backups")
        made.cluster.install("--set=profile=light,namespaces={shop},protectOnly=true")
        made.cluster.query(*CREATE, *DATA)
        made.cluster.await_hamgr()
        made.cluster.run_plugin("protect", DATABASE, SHOP, "--yes", "--no-retain")
        made.orders = made.cluster.query(ORDERS)
        made.writer = Writer(made.cluster.connect, rate=50)
        made.writer.start()
        stack.callback(made.writer.stop)
        yield made


def list_acknowledged(story):
    story.cluster.await_rows(story.writer)
    return {row.number for row in story.writer.acknowledged()}


def find_uploaded(log):
    return re.search(r"Uploaded cloud:shop-backups/mariadb/(\S+\.sql\.gz)", log)[1]


def test_a_protected_database_is_dumped_and_uploaded_without_a_restart(story):
    cluster, reader = story.cluster, story.reader
    servers, rows = cluster.list_servers(), list_acknowledged(story)
    assert "no regular backup of shop/deployment/mariadb." in " ".join(
        cluster.run_plugin("doctor", check=False).split()
    )
    reader.run(GUIDE, "first-dump", changes=SOON)
    cluster.until(lambda: "not uploaded" in cluster.run_plugin("status", check=False))
    assert "outside the cluster" in " ".join(cluster.run_plugin("doctor", check=False).split())
    reader.run(GUIDE, "create secret generic rclone")
    story.dumps["single"] = find_uploaded(reader.run(GUIDE, "first-upload", changes=SOON)), rows
    cluster.until(lambda: "ago, uploaded" in cluster.run_plugin("status", check=False))
    reader.run(GUIDE, "hamgr status")
    assert "knows of no" not in " ".join(cluster.run_plugin("doctor", check=False).split())
    assert (len(story.s3.list_objects("shop-backups")), cluster.list_servers()) == (4, servers)


def test_a_remote_that_is_a_local_folder_fails_warns_and_repeats_only_the_upload(story):
    cluster = story.cluster
    cluster.kubectl("create", "secret", "generic", "local", SHOP, "--from-literal=rclone.conf=[here]\ntype = local")
    cluster.apply_cron_job("--to=here:/tmp/copy", "--rclone-secret=local")
    has_worked, log = cluster.dump("local", retries=1)
    assert (has_worked, log.count("Wrote "), log.count("The upload to here:/tmp/copy has failed")) == (False, 1, 2)
    cluster.until(lambda: any(each.code == "dump-failed" for each in cluster.status().found))
    (text,) = (each.text for each in cluster.status().found if each.code == "dump-failed")
    assert "is on the claim" in cluster.kubectl(*re.search("`kubectl (.*?)`", text)[1].split())
    assert "not uploaded" in cluster.run_plugin("status", check=False)
    cluster.apply_cron_job(*BUCKET)


def test_a_full_claim_fails_the_dump_and_loses_none(story):
    cluster = story.cluster
    cluster.dump("fill", script="head -c 2G /dev/zero >filler || head -c 100M /dev/zero >>filler")
    has_worked, log = cluster.dump("full")
    assert cluster.dump("free", script="rm filler; ls *.sql.gz")[1].count(".sql.gz") == 3
    assert (has_worked, "No space left" in log, "the earlier ones are kept" in log) == (False, True, True)


def test_the_same_cron_job_dumps_the_pair_and_uploads_what_is_missing(story):
    cluster = story.cluster
    cluster.install("--set=profile=light,namespaces={shop},protectOnly=false", "--wait")
    cluster.replicate()
    assert "condition met" in story.reader.run(GUIDE, "dump-$(date", changes=SOON)
    assert len(story.s3.list_objects("shop-backups")) == 8
    cluster.apply_cron_job(*BUCKET)
    cluster.query("CREATE EVENT shop.tick ON SCHEDULE EVERY 1 DAY DO DO 1")  # the replica gets it disabled
    rows = list_acknowledged(story)
    cluster.await_replica()
    story.dumps["pair"] = find_uploaded(cluster.dump("from-replica")[1]), rows
    cluster.until(lambda: all(each.code != "dump-failed" for each in cluster.status().found))


def test_a_dropped_table_comes_back_from_a_scratch_server(story):
    story.cluster.query("DROP TABLE shop.orders")
    assert "20000" in story.reader.run(GUIDE, "manifest scratch", changes=SOON | {"FILE": story.dumps["single"][0]})
    story.reader.run(GUIDE, "orders.sql")
    assert story.cluster.query(ORDERS) == story.orders


def test_a_new_cluster_without_hamgr_serves_the_pairs_rows_from_a_later_release(story):
    story.stack.close()
    story.stack.enter_context(run_cluster(story, "second", "11.8", "second-password"))
    file, rows = story.dumps["pair"]
    story.reader.run(GUIDE, "create secret generic rclone")
    shown = story.reader.run(GUIDE, "manifest load", changes=SOON | {"FILE": file})
    assert ("ALTER EVENT `shop`.`tick` ENABLE;" in shown, shown.splitlines()[-1]) == (True, f"Loaded {file}.")
    assert (story.cluster.query(ORDERS), rows - story.cluster.read_rows()) == (story.orders, set())
    assert story.cluster.query("SELECT VERSION() LIKE '11.8%', user FROM mysql.user WHERE user = 'app'") == (
        (1, "app"),
    )


def create_load(story, file):
    source = f"--from=cloud:shop-backups/mariadb/{file}", "--rclone-secret=rclone", "--replace"
    printed = story.cluster.run_plugin("manifest", "load", DATABASE, SHOP, *source)
    return story.cluster.create_job(printed.partition("\nWarning:")[0])


def test_a_failover_during_a_load_says_that_the_database_is_incomplete(story):
    cluster = story.cluster
    cluster.install("--set=profile=light,namespaces={shop},protectOnly=false", "--wait")
    cluster.replicate()
    slow = b"CREATE DATABASE /*!32312 IF NOT EXISTS*/ `shop`;\nDO SLEEP(600);\n-- Dump completed\n"
    story.s3.client.put_object(Bucket="shop-backups", Key="mariadb/slow.sql.gz", Body=gzip.compress(slow))
    node = cluster.serving_node()
    cluster.kubectl("taint", "node", node, "load=elsewhere:PreferNoSchedule")
    job = create_load(story, "slow.sql.gz")
    cluster.until(lambda: cluster.query("SELECT IS_USED_LOCK('hamgr-load')") != ((None,),))
    cluster.kubectl("taint", "node", node, "load-")
    cluster.sandbox.crash(node)
    has_worked, log = cluster.await_job(job)
    assert (has_worked, "The load has failed. The database is incomplete" in log) == (False, True)
    cluster.until(lambda: cluster.serving_node() not in (None, node))
    cluster.sandbox.start(node)
    cluster.await_replica()


def test_the_single_servers_dump_reaches_both_servers_of_the_pair(story):
    cluster = story.cluster
    file, rows = story.dumps["single"]
    cluster.query("DROP USER app", "DROP ROLE reader")
    assert cluster.await_job(create_load(story, file))[0]
    assert (cluster.query(ORDERS), rows - cluster.read_rows()) == (story.orders, set())
    client = (
        "mariadb",
        "--host=mariadb-ro",
        "-uapp",
        "-papp",
        "-NBe",
        f"SET ROLE reader; SELECT @@read_only + 0; {ORDERS}",
    )
    on_replica = ["1", *map(str, story.orders[0])]

    def read_replica():
        with suppress(SandboxError):
            return cluster.kubectl("exec", "service/mariadb", SHOP, "-c", "mariadb", "--", *client).split()

    cluster.until(lambda: read_replica() == on_replica)


def test_a_pairs_cron_job_outlives_the_pair(story):
    cluster = story.cluster
    cluster.apply_cron_job(*BUCKET)
    cluster.run_plugin("unreplicate", DATABASE, SHOP, "--yes")
    has_worked, log = cluster.dump("single-again")
    assert (has_worked, "this dump comes from mariadb." in log) == (True, True)


def test_the_story_has_run_every_command_about_dumps(story):
    assert {each.strip() for each in list_commands_about_dumps(GUIDE)} == story.executed
