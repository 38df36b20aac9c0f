"""A database whose directory is not on its claim is refused, whatever its registry or publisher."""

from copy import deepcopy

import pytest
from fixtures.checked_world import CheckedWorld
from fixtures.sick_world import SickWorld

from hamgr.api.verdict import Verdicts
from hamgr.cli import drill
from hamgr.cli.exits import CommandError
from hamgr.cli.render.status import render_oneline
from hamgr.kube.objects import CONFIG_MAP, DEPLOYMENT, POD, STATEFUL_SET
from hamgr.protect.workloads.workload import Workload

OUTSIDE, UNSURE, FINE = "data-outside-claim", "data-directory-unsure", ""
MYSQL, PG = "/var/lib/mysql", "/var/lib/postgresql"
VOLUMES = [
    {"name": "data", "persistentVolumeClaim": {"claimName": "data-db"}},
    {"name": "conf", "configMap": {"name": "conf"}},
    {"name": "secret", "secret": {"secretName": "conf"}},
    {"name": "scratch", "emptyDir": {}},
    {"name": "nfs", "nfs": {"server": "files", "path": "/"}},
]


def make_container(image, claim_at, mounts=(), env=(), **fields):
    pairs = dict(mounts) | ({claim_at: "data"} if claim_at else {})
    volume_mounts = [{"name": name, "mountPath": path} for path, name in pairs.items()]
    variables = [{"name": name, "value": value} for name, value in dict(env).items()]
    return {"name": "main", "image": image, "volumeMounts": volume_mounts, "env": variables} | fields


def judge(*containers, files=None, annotations=None):
    template = {"spec": {"containers": list(containers), "volumes": VOLUMES}}
    obj = {"metadata": {"name": "db", "namespace": "shop", "annotations": annotations}, "spec": {"template": template}}
    found = Workload(DEPLOYMENT, obj, ()).check_data(files and {"conf": {"data": files}}.get)
    return next((each.code for each in found if each.code in (OUTSIDE, UNSURE)), FINE)


def shell(script):
    return {"command": ["sh", "-c", script]}


@pytest.mark.parametrize(
    ("image", "claim_at", "expected"),
    [
        ("mariadb:11.4", MYSQL, FINE),
        ("mariadb:11.4", f"{MYSQL}/", FINE),
        ("mariadb:11.4", "/var/lib/mariadb", OUTSIDE),
        ("mariadb:11.4", f"{MYSQL}-files", OUTSIDE),
        ("mariadb:11.4", f"{MYSQL}/data", OUTSIDE),
        ("mariadb:11.4", "/var/lib", OUTSIDE),
        ("mariadb:11.4", "/bitnami/mariadb", OUTSIDE),
        ("docker.io/library/mysql@sha256:ab", "/data", OUTSIDE),
        ("public.ecr.aws/docker/library/mysql:8.4", "/data", OUTSIDE),
        ("registry.example:5000/mariadb:11.4", "/data", OUTSIDE),
        ("registry.example:5000/mariadb:11.4", "/bitnami/mariadb", FINE),
        ("centos/mariadb", "/data", OUTSIDE),
        ("centos/mariadb-103-centos7", f"{MYSQL}/data", FINE),
        ("bitnami/mariadb:11.4", "/bitnami/mariadb", FINE),
        ("docker.io/bitnamilegacy/mysql:8.4", "/bitnami", FINE),
        ("bitnami/mariadb:11.4", MYSQL, OUTSIDE),
        ("bitnami/postgresql:17", "/bitnami/postgresql", FINE),
        ("bitnami/postgresql:17", f"{PG}/data", OUTSIDE),
        ("postgres:17", f"{PG}/data", FINE),
        ("postgres:17.2-alpine@sha256:ab", PG, OUTSIDE),
        ("postgres:18", PG, FINE),
        ("postgres:19beta1", f"{PG}/19", FINE),
        ("postgres:18", f"{PG}/data", OUTSIDE),
        ("postgres", PG, OUTSIDE),
        ("postgres@sha256:ab", f"{PG}/data", OUTSIDE),
        ("postgres:latest", "/data", OUTSIDE),
        ("lscr.io/linuxserver/mariadb:11.4", "/config", FINE),
        ("centos/mariadb", MYSQL, FINE),
        ("team/mariadb:10.11", MYSQL, FINE),
        ("team/mariadb:10.11", "/var/lib/mariadb", OUTSIDE),
        ("team/mariadb:10.11", "", OUTSIDE),
        ("example/own-mariadb:1", "/data", OUTSIDE),
        ("example/mysql8", "/data", OUTSIDE),
        ("registry.example/library/mariadb:10.11.6-debian-11-r0", "/bitnami/mariadb", FINE),
        ("registry.example/library/mysql:8.0.36-debian-12-r8", "/bitnami/mysql", FINE),
        ("registry.example/library/postgresql:16.4.0-debian-12-r0", "/bitnami/postgresql", FINE),
        ("percona:8.0", MYSQL, FINE),
        ("percona/percona-server:8.4", "/data", OUTSIDE),
        ("percona/percona-xtradb-cluster:8.0", "", OUTSIDE),
        ("postgis/postgis:17-3.5", f"{PG}/data", FINE),
        ("postgis/postgis:17-3.5", PG, OUTSIDE),
        ("pgvector/pgvector:pg16", f"{PG}/data", FINE),
        ("pgvector/pgvector:pg16", PG, OUTSIDE),
        ("groonga/pgroonga:3.2.4-alpine-16", "/backup", OUTSIDE),
        ("pgvector/pgvector:0.8.1-pg18-trixie", PG, FINE),
        ("ankane/pgvector:v0.5.1", f"{PG}/data", OUTSIDE),
        ("timescale/timescaledb:2.17.2-pg17", f"{PG}/data", FINE),
        ("timescale/timescaledb-ha:pg17", "/home/postgres/pgdata", FINE),
        ("citusdata/citus:13.0", f"{PG}/data", OUTSIDE),
        ("team/postgres:1.4.2", f"{PG}/data", OUTSIDE),
        ("quay.io/sclorg/postgresql-15-c9s", "/var/lib/pgsql/data", FINE),
        ("mongo:7", "/data/db", FINE),
        ("mongo:7", "/data", OUTSIDE),
        ("bitnami/mongodb:7.0", "/bitnami/mongodb", FINE),
        ("percona/percona-server-mongodb:7.0", "/data/db", FINE),
        ("percona/percona-server-mongodb:7.0", MYSQL, OUTSIDE),
        ("mongodb/mongodb-community-server:7.0-ubi8", "", OUTSIDE),
        ("redis:7", "/other", FINE),
    ],
)
def test_each_images_default_directory_is_known(image, claim_at, expected):
    assert judge(make_container(image, claim_at)) == expected


FROM_SECRET = {"envFrom": [{"secretRef": {"name": "db"}}]}


@pytest.mark.parametrize(
    ("image", "claim_at", "fields", "expected"),
    [
        ("mariadb", "/data", {"args": ["--datadir=/data/db"]}, FINE),
        ("mariadb", "/data", {"args": ["mariadbd", "--datadir", "/data"]}, FINE),
        ("mariadb", "/data", {"args": ["-h", "/data"]}, FINE),
        ("mariadb", MYSQL, {"args": ["--datadir=/data"]}, OUTSIDE),
        ("mariadb", "/data", {"args": ["--datadir=$(DIR)"], "env": {"DIR": "/data"}}, FINE),
        ("mariadb", "/data", {"args": ["--datadir=$(DIR)"], **FROM_SECRET}, OUTSIDE),
        ("mariadb", "/data", {"args": ["--defaults-file=/data/my.cnf"]}, OUTSIDE),
        ("mariadb", "/data", FROM_SECRET, OUTSIDE),
        ("mariadb", "/data", {"command": ["docker-entrypoint.sh", "--log-bin"]}, OUTSIDE),
        ("mariadb", "/data", shell("exec docker-entrypoint.sh mariadbd"), OUTSIDE),
        ("mariadb", "/data", shell("exec mariadbd --datadir=$DIR/db"), OUTSIDE),
        ("mariadb", "/data", shell(f"ln -s /data {MYSQL}; exec mariadbd"), OUTSIDE),
        ("mariadb", "/data", shell("/prepare.sh && exec mariadbd"), OUTSIDE),
        ("mariadb", "/data", {"command": ["/start.sh"]}, OUTSIDE),
        ("mariadb", "/data", {"command": ["bash", "/start.sh"]}, OUTSIDE),
        ("mariadb", "/data", {"command": ["supervisord"], "ports": [{"containerPort": 3306}]}, OUTSIDE),
        ("mariadb", MYSQL, {"command": ["/start.sh"], **FROM_SECRET}, FINE),
        ("mariadb", "/data", {"args": ["--datadir=/data/$(POD)"], **FROM_SECRET}, FINE),
        ("shop/store:1", "/data", {"command": ["mariadbd"]}, OUTSIDE),
        ("shop/store:1", MYSQL, {"command": ["mariadbd"]}, FINE),
        ("shop/store:1", "", {"args": ["mongod", "--bind_ip_all"]}, OUTSIDE),
        ("mongo:7", "/data", {"args": ["--dbpath", "/data/mongo"]}, FINE),
        ("mongo:7", "/data/db", {"command": ["mongod", "--dbpath=/tmp/db"]}, OUTSIDE),
        ("postgres", f"{PG}/data", {"env": {"PGDATA": f"{PG}/data/pgdata"}}, FINE),
        ("postgres:17", f"{PG}/data", FROM_SECRET, FINE),
        ("team/postgres:17", PG, {"env": {"PGDATA": f"{PG}/data/pgdata"}}, OUTSIDE),
        ("team/postgres:17", f"{PG}/data", {"env": {"POSTGRESQL_DATA_DIR": "/scratch"}}, OUTSIDE),
        ("mariadb", "/data", {"mounts": {"/etc/mysql/conf.d": "secret"}}, OUTSIDE),
        ("mariadb", "/data", {"mounts": {"/etc/mysql/conf.d": "scratch"}}, OUTSIDE),
        ("mariadb", "/data", {"mounts": {"/docker-entrypoint-initdb.d": "secret"}}, OUTSIDE),
        ("mariadb", "/backups", {"mounts": {MYSQL: "scratch"}}, OUTSIDE),
        ("mariadb", "/backups", {"mounts": {MYSQL: "nfs"}}, FINE),
        ("bitnami/mariadb", "/data", {"env": {"MARIADB_EXTRA_FLAGS": "--datadir=/data"}}, FINE),
        ("bitnami/mariadb", "/data", {"mounts": {"/opt/bitnami/mariadb/conf/my.cnf": "secret"}}, OUTSIDE),
        ("postgres:17", PG, {"env": {"PGDATA": f"{PG}/pgdata"}}, FINE),
        ("postgres:17", PG, {"env": {"PGDATA": f"{PG}/data/pgdata"}}, OUTSIDE),
        ("postgres:18", f"{PG}/data", {"env": {"PGDATA": f"{PG}/data/pgdata"}}, FINE),
        ("postgres:17", f"{PG}/data", {"env": {"PGDATA": "/pgdata"}, **FROM_SECRET}, OUTSIDE),
        ("postgres:17", "/data", FROM_SECRET, OUTSIDE),
        ("postgres:17", "/data", {"args": ["-D", "/data"]}, FINE),
        ("postgres:17", "/data", {"args": ["-c", "data_directory=/data/pg"]}, FINE),
        ("postgres:17", "/data", {"args": ["-c", "config_file=/data/pg.conf"]}, OUTSIDE),
        ("postgres:17", "/data", shell("export PGDATA=/data/pg; exec postgres"), FINE),
        ("postgres:17", "/data", shell("postgres -D /data/pg & find /tmp/postgres -delete; wait"), FINE),
        ("postgres:17", "/data", shell("if true; then exec gosu postgres postgres; fi"), OUTSIDE),
        ("postgres:17", "/data", shell("launcher /usr/lib/postgresql/17/bin/postgres"), OUTSIDE),
        ("postgres:17", "/data", shell("export PGDATA=$BASE/pg; exec postgres"), OUTSIDE),
        ("bitnami/postgresql", "/data", {"env": {"POSTGRESQL_VOLUME_DIR": "/data"}}, FINE),
        ("bitnami/postgresql", "/data", {"env": {"PGDATA": "/data/pg"}}, FINE),
    ],
)
def test_only_a_setting_that_hamgr_can_read_moves_the_directory(image, claim_at, fields, expected):
    assert judge(make_container(image, claim_at, **fields)) == expected


@pytest.mark.parametrize(
    ("claim_at", "files", "expected"),
    [
        ("/data", None, UNSURE),
        ("/data", {"a.cnf": "[mysqld]\ndatadir = /data/db"}, FINE),
        ("/data", {"a.cnf": "[mysqld]\nmax_connections = 9"}, OUTSIDE),
        (MYSQL, {"a.cnf": "[mysqld]\ndatadir = /data"}, OUTSIDE),
        ("/data", {"a.cnf": "!include /data/own.cnf"}, OUTSIDE),
        (MYSQL, None, FINE),
        ("", None, OUTSIDE),
    ],
)
def test_an_option_file_from_a_config_map_counts_once_it_is_read(claim_at, files, expected):
    assert judge(make_container("mariadb", claim_at, {"/etc/mysql/conf.d": "conf"}), files=files) == expected


@pytest.mark.parametrize(
    "fields",
    [
        {"command": ["sleep", "infinity"]},
        {"args": ["psql", "-h", "postgres", "-U", "app"]},
        shell("while sleep 60; do pg_dump -h localhost postgres >/backups/dump; done"),
        shell("until pg_isready -h postgres; do sleep 1; done"),
        shell("while sleep 60; do pg_dumpall >/backups/dump; find /backups/postgres -mtime +7 -delete; done"),
        shell("for db in shop postgres; do pg_dump $db >/backups/$db; done; sleep 1d"),
        shell("cd /backups/postgres && pg_dumpall >dump; sleep 1d"),
        shell("until getent hosts postgres; do sleep 1; done; pg_receivewal -D /backups"),
    ],
)
def test_a_sidecar_that_only_uses_the_image_is_ignored(fields):
    assert judge(make_container("example/shop", "/data"), make_container("postgres:17", "/backups", **fields)) == FINE


@pytest.mark.parametrize(
    ("image", "fields"),
    [
        ("prom/mysqld-exporter:v0.15.1", {}),
        ("quay.io/prometheuscommunity/postgres-exporter", {}),
        ("percona/mongodb_exporter:0.43", {}),
        ("percona/percona-xtradb-cluster-operator:1.15.0", {}),
        ("percona/percona-xtrabackup:8.0", {}),
        ("ghcr.io/mariadb-operator/mariadb-operator:0.36.0", {}),
        ("mysql/mysql-router:8.0", {}),
        ("proxysql/proxysql", {}),
        ("mariadb/maxscale", {}),
        ("postgrest/postgrest", {}),
        ("mongo-express", {}),
        ("zabbix/zabbix-server-mysql", {}),
        ("team/shop-mysql:3", {"ports": [{"containerPort": 8080}]}),
        ("mongo:7", {"command": ["mongos", "--configdb", "config/a"]}),
        ("mariadb:11.4", {"command": ["/scripts/backup.sh"]}),
        ("postgres:17", {"command": ["docker-entrypoint.sh", "psql"]}),
    ],
)
def test_clients_exporters_proxies_and_operators_are_no_servers(image, fields):
    assert judge(make_container(image, "", **fields)) == FINE


def on_port(port):
    return {"ports": [{"containerPort": port}]}


@pytest.mark.parametrize(
    ("image", "fields"),
    [
        ("container-registry.oracle.com/mysql/community-server:8.4", {}),
        ("docker.mariadb.com/enterprise-server:11.4", {}),
        ("greatsql/greatsql", {}),
        ("ghcr.io/zalando/spilo-16:3.2-p3", {}),
        ("team/worker-postgres:16", {}),
        ("team/mysql-with-backup:8", on_port(3306)),
        ("team/web-mariadb:11", on_port(3306)),
        ("team/shop-postgres:16", on_port(5433)),
        ("percona/percona-server:8.0", on_port(33060)),
        ("team/mysql:8", {"command": ["/init"]}),
        ("team/mysql:8", {"command": ["sh", "/scripts/init.sh"]}),
        ("team/mysql:8", {"command": ["/opt/start.py"]}),
        ("team/postgres:16", {"command": ["/usr/local/bin/start"]}),
        ("team/postgres:15", shell("pg_ctlcluster 15 main start --foreground")),
        ("team/mariadb:10.11", shell("service mariadb start && tail -f /dev/null")),
    ],
)
def test_a_server_is_recognized_despite_its_name_port_or_start(image, fields):
    assert judge(make_container(image, "", **fields)) == OUTSIDE


@pytest.mark.parametrize(
    ("image", "fields"),
    [
        ("mongo:7", on_port(27017) | {"args": ["mongos", "--configdb", "config/db:27019"]}),
        ("bitnami/mongodb-sharded:8.0", on_port(27017) | {"name": "mongos"}),
        ("percona/percona-xtradb-cluster-operator:1.14.0-haproxy", on_port(3306)),
        ("mysql/mysql-router:8.0", on_port(3306)),
        ("team/mongo-api:1", {}),
        ("team/mysql-consumer:1", {}),
    ],
)
def test_a_router_or_an_application_that_is_named_after_a_server_is_none(image, fields):
    assert judge(make_container(image, "", **fields)) == FINE


def test_the_annotation_makes_an_unknown_image_without_any_claim_a_server():
    server = make_container("team/db:1", "", mounts={"/data": "scratch"})
    assert judge(server) == FINE
    assert judge(server, annotations={"hamgr.io/data-directory": "/data"}) == OUTSIDE


def test_spilo_keeps_its_data_below_pgroot():
    image = "ghcr.io/zalando/spilo-16:3.2-p3"
    assert judge(make_container(image, "/home/postgres/pgdata")) == FINE
    assert judge(make_container(image, "/home/postgres/pgdata", env={"PGROOT": "/pgroot"})) == OUTSIDE


def test_mongodbs_configuration_file_names_its_directory():
    server = make_container("mongo:7", "/srv", {"/conf": "conf"}, args=["--config", "/conf/mongod.yaml"])
    assert judge(server, files={"mongod.yaml": "storage:\n  # dbPath: /old\n  dbPath: '/srv/db'\n"}) == FINE
    assert judge(server, files={"mongod.yaml": "net: {port: 1}"}) == OUTSIDE


def test_the_finding_says_how_to_ask_the_server_and_fills_in_no_path():
    template = {"spec": {"containers": [make_container("pgvector/pgvector", PG)], "volumes": VOLUMES}}
    obj = {"metadata": {"name": "db", "namespace": "shop"}, "spec": {"template": template}}
    text = Workload(DEPLOYMENT, obj, ()).explain_data_outside_claim()
    assert "tag does not show" in text
    assert "`SHOW data_directory`. If that is on no claim, take a dump" in text
    assert text.endswith("hamgr.io/data-directory=PATH`")


def test_sidecars_neither_hide_nor_cause_an_alarm():
    exporter = make_container("prom/mysqld-exporter", "")
    backup = make_container("mariadb", MYSQL, command=["cron"])
    assert judge(exporter, backup, make_container("mariadb", "")) == OUTSIDE
    assert judge(make_container("mariadb", MYSQL), make_container("mariadb", "", args=["--port=3307"])) == FINE


@pytest.mark.parametrize(("path", "expected"), [(f"{PG}/data", FINE), (PG, FINE), ("/elsewhere", OUTSIDE)])
def test_the_annotation_overrules_what_hamgr_has_found(path, expected):
    assert judge(make_container("postgres:17", PG), annotations={"hamgr.io/data-directory": path}) == expected


@pytest.mark.parametrize("value", ["PATH", "true"])
def test_an_annotation_that_is_no_absolute_path_causes_no_alarm(value):
    assert judge(make_container("mariadb", MYSQL), annotations={"hamgr.io/data-directory": value}) == FINE


@pytest.mark.parametrize(("templates", "claim_at", "is_outside"), [(1, MYSQL, False), (1, "/x", True), (0, "", True)])
def test_a_stateful_sets_claim_templates_count_as_claims(templates, claim_at, is_outside):
    template = {"spec": {"containers": [make_container("mariadb", claim_at)]}}
    spec = {"template": template, "volumeClaimTemplates": [{"metadata": {"name": "data"}}] * templates}
    workload = Workload(STATEFUL_SET, {"metadata": {"name": "db", "namespace": "shop"}, "spec": spec}, ())
    assert bool(workload.explain_data_outside_claim()) is is_outside


def make_world(image="mariadb:11.4", **fields):
    world = CheckedWorld()
    world.spec["containers"][0] |= make_container(image, "/data", **fields)
    world.spec["volumes"] = deepcopy(VOLUMES[:2])
    world.kube.objects[CONFIG_MAP.path("conf", "default")] = {"data": {"a.cnf": "[mysqld]"}}
    return world


@pytest.mark.parametrize("mounts", [{}, {"/etc/mysql/conf.d": "conf"}])
def test_the_status_says_no_and_neither_a_fence_nor_a_drill_takes_the_pod(monkeypatch, mounts):
    world = make_world(mounts=mounts)
    status = world.start().settle()
    assert str(dict(Verdicts(status).judge_all())[world.name]) == "no (data-outside-claim)"
    assert [each.code for each in status.found].count(OUTSIDE) == 1
    assert world.describe_target() is None
    monkeypatch.setattr(drill, "fetch_checked", lambda _store: status)
    with pytest.raises(CommandError, match="take a dump before any restart"):
        drill._require_whole(None)
    world.lead()  # the next leader knows it before its own first dry run
    world.publish()
    assert world.describe_target() is None


def test_a_config_map_that_hamgrd_may_not_read_refuses_nothing():
    world = make_world(mounts={"/etc/mysql/conf.d": "conf"})
    world.kube.refusals.append(("GET", "/configmaps/", 403, 'User "hamgrd" cannot get resource "configmaps"'))
    status = world.start().settle()
    assert (UNSURE in [each.code for each in status.notices], render_oneline(status)[1]) == (True, 0)
    assert world.describe_target().keep == ""


@pytest.mark.parametrize(("claim_at", "moves"), [(MYSQL, 1), ("/var/lib/mariadb", 0)])
def test_a_crashing_server_is_moved_off_a_sick_node_only_if_its_data_is_on_the_claim(claim_at, moves):
    world = SickWorld()
    spec = world.kube.find(POD, "db-1")["spec"] | {"containers": [make_container("mariadb:11.4", claim_at)]}
    world.kube.change(POD, "db-1", spec=spec)
    world.back_off(message="Read-only file system")
    for _ in range(10):
        world.pass_time(10)
    assert len(world.list_moves()) == moves


@pytest.mark.parametrize("image", ["mariadb:11.4", "team/mariadb:10.11"])
def test_a_database_without_any_claim_cannot_fail_over(image):
    world = make_world(image)
    world.spec["volumes"] = [{"name": "data", "emptyDir": {}}]
    world.spec["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": MYSQL}]
    assert str(dict(Verdicts(world.start().settle()).judge_all())[world.name]) == "no (data-outside-claim)"
