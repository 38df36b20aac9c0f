"""The printed Jobs dump a real server, copy the dump to a bucket, and load it into another server."""

import gzip
import json
import os
import re
import shlex
import signal
import subprocess
import time
from datetime import datetime, timedelta

import pytest
from fixtures.bucket import needs_buckets, serve_buckets
from fixtures.databases import needs_mariadb
from fixtures.manifests import make_pair, read_objects
from fixtures.manual import ROOT
from fixtures.ports import free_port
from fixtures.printed_jobs import Cluster, run_server
from fixtures.waiting import wait_until
from hamgr_sandbox.images.mariadb import find_release

pytestmark = [*needs_mariadb, needs_buckets]

ODD = "o'd `d; $(x) é库\nx"
FOLDER = "shop $(HOME) 'a' *[b]"
TO = f"--to=cloud:dumps/{FOLDER}", "--rclone-secret=rclone"
ROWS = "SELECT COUNT(*), SUM(CRC32(v)) FROM shop.orders"
HISTORY = "SELECT v, row_end > NOW() FROM shop.prices FOR SYSTEM_TIME ALL ORDER BY v"
DATA = f"""
    CREATE DATABASE shop COMMENT 'a `b` c'; USE shop;
    CREATE TABLE orders (id INT PRIMARY KEY, v BLOB);
    INSERT INTO orders SELECT seq, RANDOM_BYTES(200) FROM seq_1_to_2000;
    CREATE TABLE prices (id INT PRIMARY KEY, v INT) WITH SYSTEM VERSIONING;
    INSERT INTO prices VALUES (1, 1); UPDATE prices SET v = 2;
    CREATE EVENT tick ON SCHEDULE EVERY 1 DAY DISABLE ON SLAVE DO DO 1;
    CREATE PROCEDURE quoting() SELECT '\nCREATE DATABASE /*!32312 IF NOT EXISTS*/ `other`;\n';
    CREATE DATABASE `{ODD.replace("`", "``")}`; CREATE TABLE `{ODD.replace("`", "``")}`.t AS SELECT 1 AS v;
    CREATE ROLE reader; GRANT SELECT ON shop.* TO reader;
    CREATE USER app IDENTIFIED BY 'old', report IDENTIFIED BY 'report'; GRANT ALL ON shop.* TO app;
    GRANT reader TO report; SET DEFAULT ROLE reader FOR report;
    CREATE TABLE gone (v INT); GRANT SELECT ON gone TO report; DROP TABLE gone;
    CREATE USER root@'127.0.0.1' IDENTIFIED BY 'old', hamgr_set_admin, healthcheck IDENTIFIED BY 'old';
    GRANT ALL ON *.* TO root@'127.0.0.1', hamgr_set_admin WITH GRANT OPTION
"""


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    with serve_buckets(tmp_path_factory.mktemp("s3")) as made:
        made.client.create_bucket(Bucket="dumps")
        yield made


@pytest.fixture(scope="module")
def old_server(tmp_path_factory):
    with run_server(tmp_path_factory.mktemp("old") / "server", "old") as made:
        made.sql(DATA)
        yield made


@pytest.fixture(scope="module")
def new_server(tmp_path_factory):
    with run_server(tmp_path_factory.mktemp("new") / "server", "new", "--log-bin") as made:
        yield made


@pytest.fixture(scope="module")
def saved(old_server, s3, tmp_path_factory):
    """The old cluster after one dump and its upload."""
    cluster = Cluster(old_server, tmp_path_factory.mktemp("saved"), s3.write_config())
    cluster.run("dump", *TO)
    return cluster


@pytest.fixture
def old(old_server, s3, tmp_path):
    return Cluster(old_server, tmp_path, s3.write_config())


@pytest.fixture
def new(new_server, s3, tmp_path):
    """An empty server, as its image has initialized it."""
    new_server.sql(
        f"DROP DATABASE IF EXISTS shop; DROP DATABASE IF EXISTS `{ODD.replace('`', '``')}`; CREATE DATABASE shop;"
        "DROP USER IF EXISTS report; DROP ROLE IF EXISTS reader; CREATE OR REPLACE USER app IDENTIFIED BY 'new'"
    )
    return Cluster(new_server, tmp_path, s3.write_config())


def name_source(saved):
    return f"--from=cloud:dumps/{FOLDER}/{saved.list_dumps()[0]}", TO[1]


def await_next_second():
    """A dump is named after its second."""
    time.sleep(1 - time.time() % 1)


def test_a_dump_goes_to_a_bucket_and_into_a_server_with_other_passwords(saved, new):
    log = new.run("load", *name_source(saved))
    server = new.server
    assert server.sql(ROWS, user="report", password="report") == saved.server.sql(ROWS)
    assert server.sql(ROWS, user="app", password="new") == saved.server.sql(ROWS)
    assert (server.sql(HISTORY), server.sql(f"SELECT v FROM `{ODD.replace('`', '``')}`.t")) == (
        [(1, 0), (2, 1)],
        [(1,)],
    )
    accounts = {f"{user}@{host}" for user, host in server.sql("SELECT user, host FROM mysql.global_priv")}
    assert accounts == {"app@%", "report@%", "reader@", "root@%", "root@localhost", "mariadb.sys@localhost"}
    assert not server.lets_in("root", "old")
    (enable,) = (line for line in log.splitlines() if line.startswith("ALTER EVENT"))
    assert server.sql(f"{enable} SELECT status FROM information_schema.events") == [("ENABLED",)]


@pytest.mark.long(reason="needs a second release")
@pytest.mark.parametrize("is_plain", [False, True])
def test_a_release_with_longer_timestamps_keeps_the_current_rows_of_a_versioned_table(saved, s3, tmp_path, is_plain):
    if not (release := find_release(":11.8")):
        pytest.skip("MariaDB 11.8 is not installed")
    with run_server(tmp_path / "server", "new", release=release) as server:
        later = Cluster(server, tmp_path, s3.write_config())
        if is_plain:
            client = ["mariadb", "--host=127.0.0.1", f"--port={server.port}", "--user=root", "--password=new"]
            text = gzip.decompress((saved.dumps / saved.list_dumps()[0]).read_bytes())
            subprocess.run(client, input=text, env={"PATH": server.path}, check=True)
        else:
            later.run("load", *name_source(saved))
        assert (server.sql("SELECT v FROM shop.prices"), server.sql(HISTORY)) == ([(2,)], [(1, 0), (2, 1)])
        later.run("dump")
        later.run("load", f"--from={later.list_dumps()[0]}", "--replace")
        assert (server.sql("SELECT v FROM shop.prices"), server.sql(ROWS)) == ([(2,)], saved.server.sql(ROWS))


def test_a_server_with_the_scratch_servers_options_takes_a_dump_and_runs_no_events(saved, s3, tmp_path):
    (pod,) = read_objects(saved.world, "scratch", *name_source(saved))
    with run_server(tmp_path / "server", "", "--event-scheduler=ON", *pod["spec"]["containers"][0]["args"]) as server:
        Cluster(server, tmp_path, s3.write_config()).run("load", *name_source(saved))
        assert server.sql(ROWS) == saved.server.sql(ROWS)
        assert server.sql("SELECT event_name, @@event_scheduler FROM information_schema.events") == [("tick", "OFF")]


def test_a_load_refuses_tables_and_its_printed_command_drops_only_the_dumps_databases(saved, new):
    new.server.sql("CREATE TABLE shop.later (v INT); CREATE DATABASE IF NOT EXISTS other")
    log = new.run("load", *name_source(saved), succeeds=False)
    assert "or events already: shop." in log
    assert log.endswith("Nothing was changed.\n")
    printed = shlex.split(log.partition("run: ")[2].partition(" | ")[0])
    assert printed[:7] == ["kubectl", "hamgr", "manifest", "load", "deployment/db", "-n", "shop"]
    new.run("load", *printed[7:])
    assert new.server.sql("SHOW TABLES FROM shop") == [("orders",), ("prices",)]
    assert new.server.sql("SHOW DATABASES LIKE 'other'; DROP DATABASE other") == []


@pytest.mark.parametrize(
    ("damage", "words"),
    [
        (lambda data: data[: len(data) // 2], "damaged or incomplete"),
        (lambda data: data[:-8] + bytes(8), "damaged or incomplete"),
        (lambda data: gzip.compress(gzip.decompress(data)[:100_000]), "damaged or incomplete"),
        (lambda data: b"", "damaged or incomplete"),
        (lambda data: gzip.compress(b"-- Dump completed\n"), "has no database"),
        (lambda data: gzip.compress(b"CREATE DATABASE `mysql`;\n-- Dump completed\n"), "belongs to the server"),
    ],
)
def test_a_file_that_is_no_whole_dump_changes_nothing_even_with_replace(saved, new, damage, words):
    new.server.sql("CREATE TABLE shop.later (v INT)")
    (new.dumps / "-a $(b) 'c'.sql.gz").write_bytes(damage((saved.dumps / saved.list_dumps()[0]).read_bytes()))
    log = new.run("load", "--from=-a $(b) 'c'.sql.gz", "--replace", succeeds=False)
    assert (words in log, "Nothing was changed" in log) == (True, True), log
    assert new.server.sql("SHOW TABLES FROM shop") == [("later",)]


def test_a_wrong_name_or_password_changes_nothing_and_says_why(saved, new):
    log = new.run("load", f"--from=cloud:dumps/{FOLDER}/typo.sql.gz", TO[1], succeeds=False)
    assert (saved.list_dumps()[0] in log, "nothing was changed" in log) == (True, True)
    assert "There is no dump typo.sql.gz" in new.run("load", "--from=typo.sql.gz", succeeds=False)
    assert "Access denied" in new.run("load", *name_source(saved), succeeds=False, DB_PASSWORD="old")


def test_a_dump_without_its_accounts_is_loaded_and_says_so(saved, new, s3):
    s3.client.put_object(
        Bucket="dumps", Key="copy/-$(x).sql.gz", Body=(saved.dumps / saved.list_dumps()[0]).read_bytes()
    )
    assert "no account was created" in new.run("load", "--from=cloud:dumps/copy/-$(x).sql.gz", TO[1])
    assert new.server.sql(ROWS) == saved.server.sql(ROWS)


def test_a_load_whose_server_dies_says_that_the_database_is_incomplete(new):
    text = b"CREATE DATABASE /*!32312 IF NOT EXISTS*/ `shop`;\nDO SLEEP(600);\n-- Dump completed\n"
    (new.dumps / "slow.sql.gz").write_bytes(gzip.compress(text))
    (container,) = new.prepare("load", "--from=slow.sql.gz")
    with subprocess.Popen(**container) as load:
        try:
            wait_until(lambda: new.server.sql("SELECT IS_USED_LOCK('hamgr-load')") != [(None,)])
            assert "Another load is running" in new.run("load", "--from=slow.sql.gz", succeeds=False)
        finally:
            new.server.kill()
            new.server.start()
        last = load.communicate(timeout=60)[0].splitlines()[-1]
    assert (load.returncode, "has failed. The database is incomplete" in last, "--replace" in last) == (1, True, True)


def test_a_failed_upload_keeps_the_dump_and_the_next_run_uploads_what_is_missing(old, s3):
    to = "--to=cloud:dumps/retried", TO[1]
    old.rclone_conf = s3.write_config(secret="wrong")
    assert "is on the claim" in old.run("dump", *to, succeeds=False, job="first")
    await_next_second()
    old.rclone_conf = s3.write_config(endpoint=f"http://127.0.0.1:{free_port()}")
    assert "connection refused" in old.run("dump", *to, succeeds=False, job="first", RCLONE_LOW_LEVEL_RETRIES=1)
    assert len(old.list_dumps()) == 1

    old.rclone_conf = s3.write_config()
    old.run("dump", *to)
    before = s3.list_objects("dumps")
    assert {f"retried/{each.name}" for each in old.dumps.glob("20*")} == {each for each in before if "retried/" in each}
    await_next_second()
    old.run("dump", *to)
    assert (len(old.list_dumps()), before.items() < s3.list_objects("dumps").items()) == (3, True)


def test_a_killed_upload_leaves_no_part_of_a_dump_in_the_bucket(old, s3):
    def list_uploaded():
        return sorted(each.rpartition(".")[2] for each in s3.list_objects("dumps") if each.startswith("killed/"))

    to = "--to=cloud:dumps/killed", TO[1]
    dump, upload = old.prepare("dump", *to, job="killed")
    subprocess.run(**dump, check=True)
    upload["env"] |= {"RCLONE_BWLIMIT": "20k", "RCLONE_STATS": "100ms", "RCLONE_STATS_LOG_LEVEL": "NOTICE"}
    with subprocess.Popen(**upload, start_new_session=True) as process:
        assert any(re.search(r"\.sql\.gz: *[1-9]\d?% ", line) for line in process.stdout)
        os.killpg(process.pid, signal.SIGKILL)
    assert list_uploaded() == ["sql"]
    assert "already" in old.run("dump", *to, job="killed")
    assert (list_uploaded(), len(old.list_dumps())) == (["gz", "sql"], 1)


def test_the_guides_policy_without_a_right_to_delete_is_enough(old, new, s3):
    """MinIO applies a bucket's policy to clients without a key."""
    policy = json.loads(re.search(r"(?s)```json\n(.*?)```", (ROOT / "docs/keep-the-data.md").read_text())[1])
    policy["Statement"][0] |= {"Principal": "*"}
    assert "Delete" not in str(policy)
    s3.client.put_bucket_policy(Bucket="dumps", Policy=json.dumps(policy).replace("shop-backups", "dumps"))
    old.rclone_conf = new.rclone_conf = s3.write_config().partition("access_key_id")[0]
    old.run("dump", "--to=cloud:dumps/limited", TO[1])
    new.run("load", f"--from=cloud:dumps/limited/{old.list_dumps()[0]}", TO[1])
    assert new.server.sql(ROWS) == old.server.sql(ROWS)


@pytest.mark.parametrize("target", ["cloud:dmups/shop", "clodu:dumps/shop"])
def test_a_mistyped_bucket_or_remote_fails(old, s3, target):
    assert f"The upload to {target} has failed" in old.run("dump", f"--to={target}", TO[1], succeeds=False)
    assert s3.list_buckets() == ["dumps"]


def test_another_file_of_the_same_name_in_the_bucket_is_kept_and_fails_the_job(old, s3):
    old.run("dump", job="one")
    key = f"taken/{old.list_dumps()[0]}"
    s3.client.put_object(Bucket="dumps", Key=key, Body=b"other")
    old.run("dump", "--to=cloud:dumps/taken", TO[1], job="one", succeeds=False)
    assert s3.client.get_object(Bucket="dumps", Key=key)["Body"].read() == b"other"


def test_only_a_complete_dump_lets_old_ones_go(old):
    earlier = old.dumps / "2020-01-01T030000Z.sql.gz"
    earlier.touch()
    os.utime(earlier, ((datetime.now() - timedelta(days=11)).timestamp(),) * 2)
    assert "the earlier ones are kept" in old.run("dump", succeeds=False, DB_PASSWORD="wrong")
    assert [each.name for each in old.dumps.iterdir()] == [earlier.name]
    old.run("dump")
    assert (earlier.exists(), len(old.list_dumps())) == (False, 1)


def test_a_pairs_job_dumps_the_primary_once_the_service_for_reads_is_gone(new, tmp_path):
    pair = Cluster(new.server, tmp_path, world=make_pair())
    assert "No replica answers" in pair.run("dump", DB_READS_HOST="127.0.0.1", DB_READS_PORT=free_port())
    ((position,),) = new.server.sql("SELECT @@gtid_binlog_pos")
    assert pair.list_dumps()[0].endswith(f"Z_{position}.sql.gz")


def test_a_table_that_is_versioned_by_transaction_is_dumped_without_history(new):
    period = "s BIGINT UNSIGNED AS ROW START, e BIGINT UNSIGNED AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)"
    new.server.sql(f"CREATE TABLE shop.t (v INT, {period}) WITH SYSTEM VERSIONING; INSERT INTO shop.t (v) VALUES (7)")
    assert "not their history" in new.run("dump")
    new.run("load", f"--from={new.list_dumps()[0]}", "--replace")
    assert new.server.sql("SELECT v FROM shop.t") == [(7,)]


LINKED = """
    CREATE DATABASE a; CREATE DATABASE z; CREATE DATABASE SYS; CREATE DATABASE `-x`;
    CREATE TABLE SYS.t AS SELECT 1 AS v;
    CREATE SEQUENCE z.s; CREATE SEQUENCE z.own; CREATE TABLE z.t (id INT DEFAULT NEXTVAL(z.own));
    CREATE TABLE a.parent (id INT PRIMARY KEY DEFAULT NEXTVAL(z.s));
    CREATE TABLE z.child (id INT, FOREIGN KEY (id) REFERENCES a.parent (id));
    INSERT INTO z.t VALUES (); INSERT INTO a.parent VALUES (); INSERT INTO z.child VALUES (1);
    CREATE USER owner; GRANT ALL ON a.* TO owner; GRANT SELECT ON z.t TO PUBLIC;
    CREATE DEFINER = owner VIEW a.first AS SELECT id FROM a.parent;
    CREATE DEFINER = owner VIEW a.second AS SELECT id FROM a.first;
    CREATE FUNCTION a.safe() RETURNS INT DETERMINISTIC RETURN 1;
    CREATE TABLE a.offers (until DATETIME(6)) WITH SYSTEM VERSIONING;
    INSERT INTO a.offers VALUES ('2106-02-07 06:28:15.999999');
    CREATE TABLE a.named (s TIMESTAMP(6) AS ROW START, e TIMESTAMP(6) AS ROW END, v INT, PERIOD FOR SYSTEM_TIME (s, e))
        WITH SYSTEM VERSIONING;
    INSERT INTO a.named (v) VALUES (1)
"""
LINKED_ROWS = "SELECT * FROM SYS.t, z.t AS other, z.child, a.second, a.offers, a.named"


def test_objects_that_need_each_other_are_loaded_and_replaced(tmp_path):
    modes = "--log-bin", "--sql-mode=EMPTY_STRING_IS_NULL"
    with run_server(tmp_path / "old", "old") as first, run_server(tmp_path / "new", "new", *modes) as second:
        cluster = Cluster(first, tmp_path)
        assert "Wrote " in cluster.run("dump")  # of a server without a database
        await_next_second()
        first.sql(LINKED)
        cluster.run("dump")
        source, cluster.server = f"--from={cluster.list_dumps()[-1]}", second
        assert b",@row_end,1)" in gzip.decompress((cluster.dumps / cluster.list_dumps()[-1]).read_bytes())
        second.sql("CREATE DATABASE A; CREATE TABLE A.t (v INT)")
        for options in ((), ("--replace",)):
            cluster.run("load", source, *options)
            assert second.sql(LINKED_ROWS) == first.sql(LINKED_ROWS) != []
        assert second.sql("SELECT * FROM z.t", user="owner", password="") == [(1,)]

        await_next_second()
        first.sql("CREATE FUNCTION a.unsafe() RETURNS INT RETURN 1")
        cluster.server = first
        cluster.run("dump")
        source, cluster.server = f"--from={cluster.list_dumps()[-1]}", second
        log = cluster.run("load", source, "--replace", succeeds=False)
        assert ("FUNCTION `unsafe`" in log, log.endswith("Nothing was changed.\n")) == (True, True)
        second.sql(re.search("Run (SET GLOBAL .*?),", log)[1])
        cluster.run("load", source, "--replace")


def test_a_load_overwrites_no_routine(saved, new):
    new.server.sql("CREATE PROCEDURE shop.quoting() DO 1")
    assert "already: shop." in new.run("load", *name_source(saved), succeeds=False)


def test_a_replica_follows_the_load_of_accounts_and_roles(saved, s3, tmp_path):
    accounts = "SELECT user, host, default_role FROM mysql.user ORDER BY user, host"
    with (
        run_server(tmp_path / "primary", "new", "--log-bin", "--binlog-format=ROW") as primary,
        run_server(tmp_path / "replica", "new", "--server-id=2") as replica,
    ):
        source = f"master_host = '127.0.0.1', master_port = {primary.port}, master_user = 'root'"
        replica.sql(f"CHANGE MASTER TO {source}, master_password = 'new'; START SLAVE")
        Cluster(primary, tmp_path, s3.write_config()).run("load", *name_source(saved))
        ((position,),) = primary.sql("SELECT @@gtid_binlog_pos")
        assert replica.sql(f"SELECT MASTER_GTID_WAIT('{position}', 20)") == [(0,)], replica.sql("SHOW SLAVE STATUS")
        assert replica.sql(accounts) == primary.sql(accounts)
        assert replica.sql(ROWS, user="report", password="report") == saved.server.sql(ROWS)
