"""docs/pair.md works as written, on two nodes and under a client that writes all week.

The tests are the steps of one story on one cluster. Each begins by waiting for a whole pair, so that a failed step
spoils as few others as possible. `make tutorial` writes their output into the page.
The story runs on the machine's MariaDB as root, and on each later release that is installed under `restricted`.
"""

import base64
import re
import tarfile
from contextlib import contextmanager

import pytest
import yaml
from fixtures.manual import ROOT, list_commands, list_prose_commands
from fixtures.manual_reader import Reader
from fixtures.protected_cluster import ProtectedCluster
from fixtures.real_cluster import PATIENCE_S
from hamgr_agents.replication.versions import IS_READ_ONLY
from hamgr_sandbox.demo.scenario import CREATE
from hamgr_sandbox.demo.writer import ANSWER_TIMEOUT_S, Writer
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.examples import EXAMPLES
from hamgr_sandbox.images.mariadb import find_release

from hamgr.kube.objects import POD, SERVICE, is_terminating, labels_of, name_of, uid_of
from hamgr.kube.pods import is_ready, node_of
from hamgr.resources.executor.sets import ALONE, is_in_step

pytestmark = [pytest.mark.long(reason="converts, restarts, drains and crashes a pair"), pytest.mark.timeout(600)]

PAGE = ROOT / "docs/pair.md"
DATABASE, SHOP = "deployment/mariadb", "--namespace=shop"
MANIFEST = (EXAMPLES / "mariadb-deployment.yaml").read_text().replace("type: ClusterIP", "type: LoadBalancer")
OWN_SERIES = "10.11"
ORDERS = "shop.orders"


class OrderWriter(Writer):
    TABLE = ORDERS


def make_manifest(series):
    claim, deployment, service = yaml.safe_load_all(MANIFEST.replace(OWN_SERIES, series))
    if series != OWN_SERIES:
        pod = deployment["spec"]["template"]["spec"]
        user = {"runAsNonRoot": True, "runAsUser": 999, "runAsGroup": 999, "fsGroup": 999}
        pod["securityContext"] = user | {"seccompProfile": {"type": "RuntimeDefault"}}
        pod["containers"][0]["securityContext"] = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    return claim, deployment, service


class PairCluster(ProtectedCluster):
    series = OWN_SERIES

    def pods(self, selector="app=mariadb", namespace="shop"):
        return self.sandbox.request("get", POD.collection(namespace), labelSelector=selector)["items"]

    def start_shop(self, _cluster):
        self.kubectl("create", "namespace", "shop")
        self.kubectl("create", "secret", "generic", "mariadb", SHOP, f"--from-literal=root-password={self.password}")
        if self.series != OWN_SERIES:
            self.kubectl("label", "namespace", "shop", "pod-security.kubernetes.io/enforce=restricted")
        self.kubectl("apply", SHOP, "--filename=-", stdin=yaml.safe_dump_all(make_manifest(self.series)))
        return ["--set=namespaces={shop},protectOnly=true"]

    def connect(self, answer_s=ANSWER_TIMEOUT_S):
        self._address = self._address or self.sandbox.load_balancer_address("mariadb", "shop")
        return self.connect_to(*self._address, answer_s)

    def query(self, *statements):
        with self.connect(PATIENCE_S) as connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return cursor.fetchall()

    def ask_through_exec(self, name, statement, *options):
        client = ["sh", "-c", 'MYSQL_PWD=$MARIADB_ROOT_PASSWORD mariadb -uroot -Ns "$@"', "sh", *options]
        return self.kubectl("exec", "-i", SHOP, name, "--container=mariadb", "--", *client, stdin=statement).split()

    def ask_both(self, statement):
        return [self.ask_through_exec(name_of(pod), statement) for pod in self.list_servers()]

    def list_servers(self):
        return [pod for pod in self.pods() if is_ready(pod) and not is_terminating(pod)]

    def list_server_uids(self):
        return set(map(uid_of, self.list_servers()))

    def list_readers(self):
        return [pod for pod in self.list_servers() if "hamgr.io/reads" in labels_of(pod)]

    def is_in_sync(self):
        if not (status := self.status()) or status.transition:
            return False
        attributes = {key: value for node in status.nodes if node.online for key, value in node.attributes.items()}
        replicas = (leaf for leaf in status.leaves() if leaf.id.startswith("mariadb-db:") and leaf.role == "Unpromoted")
        is_alone = any(value for key, value in attributes.items() if key.startswith(ALONE))
        return any(is_in_step(leaf.id, attributes) for leaf in replicas) and not is_alone

    def await_pair(self):
        """Wait for two servers on two nodes, of which the replica serves the reads."""

        def is_whole():
            readers = [node_of(pod) for pod in self.list_readers()]
            has_both = len(set(map(node_of, self.list_servers()))) == 2 and self.serving_node()
            return has_both and len(readers) == 1 and readers != [self.serving_node()] and self.is_in_sync()

        self.until(is_whole)

    @contextmanager
    def writing_to(self, writer):
        writer.start()
        try:
            self.await_rows(writer)
            yield writer
        finally:
            writer.stop()

    def list_lost_rows(self, writer):
        acknowledged = {row.number for row in writer.acknowledged()}
        return acknowledged - {number for (number,) in self.query(f"SELECT number FROM {writer.TABLE}")}


@pytest.fixture(scope="module", params=[OWN_SERIES, "11.8", "12.3", "13.1"])
def cluster(tmp_path_factory, request):
    if request.param != OWN_SERIES and not find_release(f":{request.param}"):
        pytest.skip(f"MariaDB {request.param} is not installed")
    made = PairCluster(tmp_path_factory.mktemp("pair") / "sandbox", "light", nodes=2)
    made.series = request.param
    with made.installed(prepare=made.start_shop):
        made.find_user("mariadb-data")
        made.await_hamgr()
        made.until(lambda: made.sandbox.load_balancer_address("mariadb", "shop"))
        made.run_plugin("protect", DATABASE, SHOP, "--yes")
        made.install("--set=profile=light,namespaces={shop},protectOnly=false", "--wait")
        made.await_whole(1)
        made.query(*CREATE, "CREATE DATABASE shop", f"CREATE TABLE {ORDERS} LIKE {Writer.TABLE}")
        yield made


@pytest.fixture(scope="module")
def reader(cluster):
    made = Reader(cluster)
    (made.home / "config").unlink()  # the page needs no checkout
    return made


@pytest.fixture(scope="module")
def orders(cluster):
    """The client of the table that is dropped."""
    with cluster.writing_to(OrderWriter(cluster.connect, rate=5)) as writer:
        yield writer


@pytest.fixture(scope="module")
def journal(cluster):
    with cluster.writing_to(Writer(cluster.connect, rate=5)) as writer:
        yield writer


@pytest.fixture(autouse=True)
def audit(cluster, orders, journal):
    yield
    cluster.await_rows(journal)
    assert not cluster.list_lost_rows(journal)


def test_replicate_says_little_and_the_manifest_passes_with_the_edits_that_it_names(cluster, reader):
    shown = reader.run(PAGE, "hamgr replicate", changes={"-n shop": "-n shop --same-zone"})
    preview = shown.partition("[y/N]")[0]
    assert len(preview.splitlines()) <= 13, "with its warning, on 120 columns"
    assert "cluster file" not in shown
    cluster.await_pair()
    assert cluster.ask_both("SELECT @@binlog_expire_logs_seconds DIV 86400") == [["10"], ["10"]]

    before = cluster.list_server_uids()
    claim, deployment, service = make_manifest(cluster.series)
    with pytest.raises(SandboxError, match="replicas: 0"):
        cluster.kubectl("apply", SHOP, "--dry-run=server", "--filename=-", stdin=yaml.safe_dump(deployment))
    deployment["spec"]["replicas"] = 0
    service["spec"]["selector"]["hamgr.io/role"] = "active"
    cluster.kubectl("apply", SHOP, "--filename=-", stdin=yaml.safe_dump_all([claim, deployment, service]))
    assert cluster.list_server_uids() == before


def test_the_status_shows_the_pair_in_one_row(cluster, reader):
    cluster.await_pair()
    assert re.search(rf"{DATABASE} .*in sync", reader.run(PAGE, "hamgr status"))


def test_an_earlier_pair_gets_its_service_for_reads_without_a_restart(cluster, reader):
    cluster.await_pair()
    before, file = cluster.list_server_uids(), yaml.safe_load(cluster.run_plugin("config", "show"))
    file["resources"] = [each for each in file["resources"] if each.get("id") != "mariadb-reads"]
    (reader.home / "earlier.yaml").write_text(yaml.safe_dump(file))
    cluster.run_plugin("apply", "-f", str(reader.home / "earlier.yaml"), "--yes", "--wait")
    cluster.kubectl("delete", "service/mariadb-ro", SHOP)
    assert not cluster.list_readers()
    assert "Reads: the new Service mariadb-ro" in reader.run(PAGE, "hamgr replicate", is_sample=False)
    cluster.await_pair()
    assert cluster.list_server_uids() == before


def list_codes(cluster):
    return [each.code for each in cluster.status().found]


def test_the_cron_job_dumps_with_a_position(cluster, reader):
    cluster.await_pair()
    reader.run(PAGE, "manifest dump")
    job = reader.run(PAGE, "create job", changes={"1h": "90s"}).split()[0]
    assert re.search(r"Z_0-\d-\d+\.sql\.gz", cluster.kubectl("logs", job, SHOP))


def test_a_failed_dump_warns_until_the_next_one_and_the_pair_can_still_fail_over(cluster):
    create = ("create", "job", SHOP, "--from=cronjob/mariadb-dump")
    job = yaml.safe_load(cluster.kubectl(*create, "wrong-user", "--dry-run=client", "--output=yaml"))
    job["spec"]["backoffLimit"] = 0
    job["spec"]["template"]["spec"]["containers"][0]["env"].append({"name": "DB_USER", "value": "nobody"})
    cluster.kubectl("create", SHOP, "--filename=-", stdin=yaml.safe_dump(job))
    cluster.until(lambda: "dump-failed" in list_codes(cluster))
    status = cluster.run_plugin("status", "--output=json")
    assert yaml.safe_load(status)["failover"]["mariadb-set"]["answer"] == "yes"
    assert "Access denied" in cluster.kubectl(*re.search(r"See `kubectl (.*?)`", status)[1].split())
    cluster.kubectl(*create, "second-dump")
    cluster.until(lambda: "dump-failed" not in list_codes(cluster))
    cluster.until(lambda: "All clear: shop/deployment/mariadb was dumped again" in cluster.run_plugin("events"))


def test_an_accepted_table_lets_drills_run_and_a_new_one_warns_again(cluster, reader):
    cluster.await_pair()
    cluster.query("CREATE TABLE shop.search (id INT PRIMARY KEY) ENGINE=MyISAM")
    try:
        cluster.until(lambda: "writes-unsafe" in list_codes(cluster))
        assert "shop.search" in reader.run(PAGE, "hamgr accept")
        assert "CLUSTER OK" in cluster.run_plugin("status", "-s")
        assert re.search(r"accepted by .*shop\.search", cluster.run_plugin("status", "--full"))
        cluster.query("CREATE TABLE shop.cache (id INT PRIMARY KEY) ENGINE=MyISAM")
        cluster.until(lambda: "writes-unsafe" in list_codes(cluster))
        cluster.run_plugin("accept", DATABASE, SHOP, "--undo")
    finally:
        cluster.query("DROP TABLE IF EXISTS shop.search, shop.cache")


def test_after_a_switchover_each_service_reaches_its_server_and_a_migration_reaches_both(cluster, reader):
    cluster.await_pair()
    first = cluster.serving_node()
    reader.run(PAGE, "hamgr switchover")
    assert cluster.serving_node() != first
    (reader.home / "migration.sql").write_text("ALTER TABLE orders ADD note VARCHAR(20) DEFAULT 'migrated';")
    reader.run(PAGE, "migration.sql")
    cluster.await_pair()
    assert cluster.ask_both(f"SELECT DISTINCT note FROM {ORDERS}") == [["migrated"], ["migrated"]]
    assert cluster.ask_through_exec("service/mariadb", f"SELECT {IS_READ_ONLY}") == ["0"]
    through_reads = ("service/mariadb", f"SELECT {IS_READ_ONLY}", "--host=mariadb-ro")
    cluster.until(lambda: cluster.ask_through_exec(*through_reads) == ["1"])
    with pytest.raises(SandboxError, match="READ ONLY"):
        cluster.ask_through_exec("service/mariadb-ro", "CREATE DATABASE stray")


def test_a_wrong_setting_is_refused_or_undone_and_the_primary_keeps_running(cluster, reader):
    cluster.await_pair()
    (primary,) = cluster.pods("hamgr.io/role=active")
    for setting, reason in (("sync_binlog=0", "hamgr sets that itself"), ("max_conections=5", "was undone")):
        changes = {"max_connections=500": setting}
        assert reason in reader.run(PAGE, "hamgr set", changes=changes, exit_code=1, is_sample=False)
    assert "conections" not in cluster.kubectl("get", DATABASE, SHOP, "--output=json")
    assert uid_of(primary) in cluster.list_server_uids()


def test_both_servers_have_a_setting_and_an_image_when_the_command_returns(cluster, reader):
    cluster.await_pair()
    image = f"mariadb:{cluster.series}.19"
    reader.run(PAGE, "hamgr set", changes={"=500": f"=500 image={image}"})
    assert [pod["spec"]["containers"][0]["image"] for pod in cluster.list_servers()] == [image] * 2
    assert cluster.ask_both("SELECT @@max_connections") == [["500"], ["500"]]
    assert f"planned: set image={image} server.max_connections=500" in cluster.run_plugin("incident", "--since=1h")


def test_both_servers_have_the_memory_limit_when_the_command_returns(cluster, reader):
    cluster.await_pair()
    reader.run(PAGE, "set resources", changes={"4Gi": "700Mi"})
    limits = [pod["spec"]["containers"][0]["resources"]["limits"] for pod in cluster.list_servers()]
    assert limits == [{"memory": "700Mi"}] * 2


def test_both_claims_ask_for_the_larger_disk(cluster, reader):
    """The disks of the sandbox's default class keep their size all the same."""
    cluster.kubectl("patch", "storageclass/sandbox-disk", "--patch=allowVolumeExpansion: true")
    reader.run(PAGE, "patch pvc")
    claims = cluster.kubectl("get", "pvc/mariadb-data", "pvc/mariadb-data-1", SHOP, "-ojsonpath={..requests.storage}")
    assert claims.split() == ["40Gi"] * 2


def test_roots_password_changes_and_both_servers_have_restarted_when_the_command_returns(cluster, reader):
    cluster.await_pair()
    before, old = cluster.list_server_uids(), cluster.password
    try:
        reader.run(PAGE, "ALTER USER")
    finally:
        stored = cluster.kubectl("get", "secret/mariadb", SHOP, "--output=jsonpath={.data.root-password}")
        cluster.password = base64.b64decode(stored).decode()
    assert cluster.password != old
    assert cluster.list_server_uids().isdisjoint(before)
    assert cluster.ask_both("SELECT 1") == [["1"], ["1"]]


def test_a_drain_empties_the_primarys_node(cluster, reader):
    cluster.await_pair()
    node = reader.placeholders["NODE"] = cluster.serving_node()
    try:
        assert f"node/{node} drained" in reader.run(PAGE, "kubectl drain")
        cluster.until(cluster.is_in_sync)
        assert node not in map(node_of, cluster.list_servers())
        assert f"planned: drain of {node}" in cluster.run_plugin("incident", "--since=1h")
    finally:
        reader.run_prose(PAGE, "uncordon NODE")
    cluster.await_hamgr()


def test_a_crash_of_the_primarys_node_is_reported_and_the_pair_becomes_whole(cluster, reader, orders):
    cluster.await_pair()
    node = cluster.serving_node()
    cluster.sandbox.crash(node)
    try:
        cluster.until(lambda: cluster.serving_node() not in (node, None))
        cluster.await_rows(orders)
        assert f"node {node}" in reader.run(PAGE, "hamgr incident")
    finally:
        cluster.sandbox.start(node)
    cluster.await_pair()


def test_a_trial_on_the_primarys_node_passes_counts_as_planned_and_leaves_its_disk_in_the_ticket(cluster, reader):
    def count_unplanned():
        totals = yaml.safe_load(cluster.run_plugin("incident", "--since=1h", "--totals", "--output=json"))
        return sum(each["unplanned"]["outages"] for each in totals)

    cluster.await_pair()
    cluster.until(lambda: not list_codes(cluster))
    node, before, command = cluster.serving_node(), count_unplanned(), f"kubectl hamgr drill trial {DATABASE} -n shop"
    try:
        with reader.start(command, {"shop": f"shop --node={node}"}) as terminal:
            assert "Its clients will notice" in terminal.read(until="Power off node")
            cluster.sandbox.crash(node)
            assert "PASS, " in terminal.read()
    finally:
        reader.executed.discard(command)
        cluster.sandbox.start(node)
    cluster.await_pair()
    assert count_unplanned() == before
    assert f"planned: trial of the loss of {node}" in cluster.run_plugin("incident", "--since=1h")
    cluster.run_plugin("report", f"--file={reader.home}/report.tar.gz")
    with tarfile.open(reader.home / "report.tar.gz") as archive:
        (ticket,) = (archive.extractfile(each).read().decode() for each in archive if each.name.endswith("ticket.txt"))
    assert yaml.safe_load(next(reader.home.glob("hamgr-trial-*.json")).read_text())["disk"] in ticket


def test_a_dropped_table_comes_back_from_a_dump_before_the_failover_with_every_row(cluster, reader, orders):
    cluster.query("CREATE USER clerk", "GRANT SELECT ON shop.* TO clerk", "FLUSH PRIVILEGES")
    row = f"INSERT INTO {ORDERS} (number, server) VALUES (-1, '')"
    cluster.query(row, "COMMIT", f"DELETE FROM {ORDERS} WHERE number < 0", "COMMIT")
    cluster.await_rows(orders)
    cluster.query(f"DROP TABLE {ORDERS}")
    orders.stop()
    found = reader.run(PAGE, "mariadb-binlog")
    reader.placeholders["LAST_GOOD"] = re.search(r"GTID (\S+)", found)[1]
    assert "has every transaction" in reader.run(PAGE, "/scripts/replay", changes={"10m": "90s"})
    accounts = f"kubectl exec mariadb-scratch {SHOP} -- sh -c 'cat /dumps/*.accounts.sql | mariadb -uroot'"
    reader.run(PAGE, "orders.sql", changes={"kubectl delete": f"{accounts} && kubectl delete"})
    deletion = reader.run(PAGE, "mariadb-binlog", changes={"^DROP TABLE": "^#Q> DELETE"}, is_sample=False)
    assert re.search(r"GTID 0-.*\n#Q> DELETE FROM shop.orders", deletion)
    assert not cluster.list_lost_rows(orders)
    assert len({row.server for row in orders.acknowledged()}) > 2, "the rows are from several primaries"
    count = f"SELECT COUNT(*), COUNT(DISTINCT number), MIN(note) FROM {ORDERS}"
    cluster.until(cluster.is_in_sync)
    ((rows, numbers, note),) = cluster.query(count)
    assert (numbers, note) == (rows, "migrated")
    cluster.until(lambda: cluster.ask_both(count) == [[str(rows), str(rows), note]] * 2)


def test_a_load_without_the_log_holds_a_switchover_and_a_restart_until_the_advised_reseed(cluster, reader):
    def run(words):
        with reader.start(f"kubectl hamgr {words}") as terminal:
            shown = terminal.read()
            assert terminal.process.wait() == 0, shown
        reader.executed.discard(f"kubectl hamgr {words}")
        return " ".join(shown.split())

    cluster.await_pair()
    primary = cluster.serving_node()
    cluster.query("SET sql_log_bin=0", "CREATE TABLE shop.loaded (PRIMARY KEY (id)) SELECT 7 AS id", "COMMIT")
    assert "shop.loaded" in reader.run(PAGE, "hamgr switchover", exit_code=1, is_sample=False)
    cluster.until(lambda: not cluster.is_in_sync())
    with reader.start(f"kubectl hamgr restart {DATABASE} -n shop --wait") as terminal:
        assert "shop.loaded" in terminal.read(until=r"Still waiting: the next restart.*\n")
    assert cluster.serving_node() == primary
    advice = re.search(r"`(?:kubectl )?hamgr (reseed .*?)`", run("status --full"))[1]
    run(advice)
    cluster.until(lambda: cluster.serving_node() not in (primary, None))  # the restart goes on
    cluster.await_pair()
    assert cluster.ask_both("SELECT id FROM shop.loaded") == [["7"], ["7"]]


def test_unreplicate_leaves_the_protected_database_and_its_own_service(cluster, reader):
    cluster.await_pair()
    assert "is a single database again, protected by hamgr" in reader.run(PAGE, "hamgr unreplicate")
    assert [name_of(each) for each in cluster.request("get", SERVICE.collection("shop"))["items"]] == ["mariadb"]
    listed = cluster.run_plugin("incident", "--since=1h")
    assert [listed.count(f"conversion to a {each}") for each in ("pair", "single server")] == [1, 1]
    assert not re.search("a new leader|new attributes|unprotect", listed)


def test_the_story_has_run_every_command_of_the_page(reader):
    assert {each.strip() for each in (*list_commands(PAGE), *list_prose_commands(PAGE))} == reader.executed
