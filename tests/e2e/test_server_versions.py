"""Other releases than the machine's MariaDB. The tests of each run where it is installed in `SERVERS`."""

import re
from dataclasses import replace

import pymysql
import pytest
import yaml
from fixtures.back_end import IS_REAL
from fixtures.mariadb_cluster import PATIENCE_S, SetCluster, quiet_display, running, shell
from fixtures.zoned_cluster import ZonedCluster
from hamgr_sandbox.demo.faults import REPLICATED_ACTS, SINGLE_ACTS
from hamgr_sandbox.demo.scenario import play
from hamgr_sandbox.demo.writer import Writer
from hamgr_sandbox.examples import FAST_PAIR, SINGLE, read_example
from hamgr_sandbox.images.mariadb import SERVERS, find_release

from hamgr.kube.objects import DEPLOYMENT
from hamgr.kube.pods import node_of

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


class SeriesCluster(ZonedCluster):
    """A single database of that series."""

    def __init__(self, directory, series):
        super().__init__(directory, "aab", verb="")
        self.image = f"mariadb:{series}"

    def request(self, verb, path, *body):
        if verb == "post" and body[0]["kind"] == DEPLOYMENT.name:
            body[0]["spec"]["template"]["spec"]["containers"][0]["image"] = self.image
        return super().request(verb, path, *body)


def needing(*series):
    """Return a test's parameters, skipped unless those series are installed. 10.11 is the machine's own."""
    missing = [each for each in series if each != "10.11" and not find_release(f"mariadb:{each}")]
    return pytest.param(*series, marks=pytest.mark.skipif(bool(missing), reason=f"needs MariaDB {missing}"))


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


@pytest.mark.parametrize("new", [needing("11.8"), needing("12.3"), needing("13.1")])
def test_a_conversion_and_a_failover(tmp_path, new):
    with running(SeriesCluster(tmp_path / "sandbox", new)) as stage, stage.writing(4) as await_rows:
        stage.order("replicate", stage.workload, "--yes")
        stage.await_pair()
        assert series(stage) == {new}
        node = node_of(stage.find_primary())
        stage.sandbox.crash(node)
        await_rows()
        stage.sandbox.start(node)
        stage.wait(lambda: stage.count_acknowledging(stage.find_primary()), PATIENCE_S, "the replica to follow")
        assert not list_table_notices(stage)


def list_table_notices(stage):
    return [each.text for each in stage.status().notices if each.code == "old-system-tables"]


def upgrade_by_set(stage, new):
    with pytest.raises(AssertionError, match=f"upgrade to MariaDB {new} cannot be undone.*Take a dump first"):
        shell(stage, f"hamgr set statefulset/mariadb image=mariadb:{new} </dev/null")
    return shell(stage, f"hamgr set statefulset/mariadb image=mariadb:{new} --yes 2>&1")


def upgrade_by_kubectl(stage, new):
    shell(stage, f"kubectl set image statefulset/mariadb mariadb=mariadb:{new}\nhamgr restart mariadb-set --wait")
    stage.wait(lambda: list_table_notices(stage), 30, "the notice")
    (notice,) = list_table_notices(stage)
    print(notice)
    return shell(stage, re.search(r"`(hamgr [^`]*)`", notice)[1])


@pytest.mark.parametrize(
    ("old", "new", "upgrade"),
    [
        pytest.param(*each.values, upgrade, marks=each.marks)
        for each, upgrade in (
            (needing("10.11", "11.8"), upgrade_by_set),
            (needing("10.11", "11.8"), upgrade_by_kubectl),
            (needing("11.8", "12.3"), upgrade_by_set),
            (needing("11.8", "13.1"), upgrade_by_set),
        )
    ],
)
def test_a_rolling_upgrade_ends_with_current_system_tables(tmp_path, old, new, upgrade):
    with running(
        SetCluster(tmp_path / "sandbox", with_container(FAST_PAIR, tmp_path, image=f"mariadb:{old}"))
    ) as stage:
        stage.ask("CREATE FUNCTION demo.answer() RETURNS INT DETERMINISTIC RETURN 42", master=True)
        stage.wait_until_alike()
        assert series(stage) == {old}
        writer, earlier = Writer(stage.connect, first=1), len(stage.events())
        writer.start()
        try:
            print(output := upgrade(stage, new))
        finally:
            writer.stop()
        print(*(f"{each.at} {each.text}" for each in stage.events()[earlier:]), sep="\n")
        assert f"upgraded to MariaDB {new}" in output
        assert "Warning" not in output
        assert "need no upgrade" in shell(stage, "hamgr upgrade-tables statefulset/mariadb")
        stage.wait_until_alike()
        stage.wait(lambda: not list_table_notices(stage), 10, "the notice to end")
        assert series(stage) == {new}
        state = "SELECT demo.answer(), @@event_scheduler, @@gtid_binlog_pos"
        ((_, _, position),) = stage.ask(state, master=True)
        assert stage.ask(state, master=True) == [(42, "ON", position)]
        assert stage.ask(state, master=False) == [(42, "OFF", position)]
        acknowledged = {(row.number,) for row in writer.acknowledged()}
        print(f"{len(acknowledged)} acknowledged rows")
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
