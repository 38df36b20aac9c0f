"""Other releases than the machine's MariaDB. tools/setup-servers installs them."""

from dataclasses import replace

import pymysql
import pytest
import yaml
from fixtures.back_end import IS_REAL
from fixtures.mariadb_cluster import PATIENCE_S, SetCluster, quiet_display, running, shell
from hamgr_sandbox.demo.faults import REPLICATED_ACTS, SINGLE_ACTS
from hamgr_sandbox.demo.scenario import play
from hamgr_sandbox.demo.writer import Writer
from hamgr_sandbox.examples import FAST_PAIR, SINGLE, read_example
from hamgr_sandbox.images.mariadb import SERVERS

pytestmark = [
    *(pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.long, pytest.mark.timeout(600)),
    pytest.mark.skipif(IS_REAL or not SERVERS.exists(), reason="needs the stand-in, and tools/setup-servers"),
]
START_MYSQL = f"""
set -- {SERVERS}/mysql-8.4/bin/mysqld --no-defaults --user=root --datadir=/var/lib/mysql/data
[ -d /var/lib/mysql/data ] || "$@" --initialize-insecure
cat >/var/lib/mysql/init.sql <<END
CREATE USER IF NOT EXISTS root@'%' IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
GRANT ALL ON *.* TO root@'%';
END
rm -f /var/lib/mysql/socket.lock
exec "$@" --init-file=/var/lib/mysql/init.sql --socket=/var/lib/mysql/socket --mysqlx=OFF --skip-name-resolve
"""


class MySqlCluster(SetCluster):
    def connect_to(self, host, port, answer_s=2):
        """MySQL's default authentication needs TLS."""
        timeouts = {"connect_timeout": 1, "read_timeout": answer_s, "write_timeout": answer_s}
        return pymysql.connect(host=host, port=port, user="root", password=self.password, **timeouts)


def with_container(application, tmp_path, **changes):
    objects = list(yaml.safe_load_all(read_example(application.objects)))
    (workload,) = (each for each in objects if each["kind"] in ("Deployment", "StatefulSet"))
    workload["spec"]["template"]["spec"]["containers"][0].update(changes)
    (tmp_path / "objects.yaml").write_text(yaml.safe_dump_all(objects))
    return replace(application, objects=str(tmp_path / "objects.yaml"))


def survive(stage, acts, *names):
    for number, name in enumerate(names, 1):
        act = next(replace(each, clients=1) for each in acts if each.name == name)
        result = play(stage, act, number * 100_000, quiet_display(), PATIENCE_S)
        assert (bool(result.back), result.acked > 10, result.found, result.second_writer) == (
            True,
            True,
            result.acked,
            False,
        )


def series(stage):
    return {stage.ask("SELECT SUBSTRING_INDEX(@@version, '.', 2)", master=which)[0][0] for which in (True, False)}


def test_a_pair_on_11_8(tmp_path):
    with running(SetCluster(tmp_path / "sandbox", with_container(FAST_PAIR, tmp_path, image="mariadb:11.8"))) as stage:
        survive(stage, REPLICATED_ACTS, "switchover", "host-crashed")
        stage.wait_until_alike()
        assert series(stage) == {"11.8"}
        assert stage.ask("SELECT IS_USED_LOCK('hamgr-guard')", master=True) != [(None,)]
        stage.wait(lambda: "Not confirmed" not in shell(stage, "hamgr incident"), 60, "the old disk to be read")

        def oldest_log():
            stage.ask("FLUSH LOCAL BINARY LOGS", master=False)
            return stage.ask("SHOW BINARY LOGS", master=False)[0][0]

        first = oldest_log()
        stage.ask("SET GLOBAL binlog_expire_logs_seconds = 1", master=False)
        stage.wait(lambda: oldest_log() != first, 30, "the replica's logs to expire")


def test_a_rolling_upgrade_from_10_11_to_11_8(tmp_path):
    with running(SetCluster(tmp_path / "sandbox", FAST_PAIR)) as stage:
        stage.wait_until_alike()
        assert series(stage) == {"10.11"}
        writer = Writer(stage.connect, first=1)
        writer.start()
        try:
            shell(stage, "kubectl set image statefulset/mariadb mariadb=mariadb:11.8\nhamgr restart mariadb-set --wait")
        finally:
            writer.stop()
        stage.wait_until_alike()
        assert series(stage) == {"11.8"}
        acknowledged = {(row.number,) for row in writer.acknowledged()}
        assert len(acknowledged) > 10
        assert acknowledged <= set(stage.query(f"SELECT number FROM {Writer.TABLE}"))


def test_a_single_mysql_8_4_survives_a_host_crash(tmp_path):
    probe = {"tcpSocket": {"port": 3306}, "periodSeconds": 1}
    mysql = with_container(
        SINGLE, tmp_path, image="mysql:8.4", command=["sh", "-ec", START_MYSQL], readinessProbe=probe
    )
    with running(MySqlCluster(tmp_path / "sandbox", mysql)) as stage:
        assert stage.query("SELECT @@version")[0][0].startswith("8.4.")
        survive(stage, SINGLE_ACTS, "host-crashed")
