"""The copy that `snapshot test` starts: what it takes from the workload, and what its server does."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from fixtures.databases import AS_ROOT, Database, install_with_accounts, needs_mariadb
from hamgr_sandbox.images.mariadb import SERVERS

from hamgr.cli.snapshots.copy_pod import find_server, make_copy
from hamgr.keep_data.snapshots.snapshot import SnapshotError
from hamgr.kube.objects import DEPLOYMENT, STATEFUL_SET
from hamgr.protect.workloads.workload import Workload

DATA = {"name": "data", "persistentVolumeClaim": {"claimName": "production"}}
CONFIG_MAPS = {"options": {"data": {"my.cnf": "[mysqld]\nlower_case_table_names=1\n"}}}


def copy(container=None, kind=DEPLOYMENT, mounts=(), volumes=(), **pod):
    server = {"name": "db", "image": "mariadb:11.8"} | (container or {})
    server["volumeMounts"] = [{"name": "data", "mountPath": server.pop("claim_at", "/var/lib/mysql")}, *mounts]
    pod |= {"containers": [*pod.get("containers", ()), server], "volumes": [*[DATA] * (kind is DEPLOYMENT), *volumes]}
    spec = {"template": {"metadata": {"labels": {"app": "db"}}, "spec": pod}}
    spec |= {"volumeClaimTemplates": [{"metadata": {"name": "data"}}]} if kind is STATEFUL_SET else {}
    workload = Workload(kind, {"metadata": {"name": "db", "namespace": "shop"}, "spec": spec}, ())
    return make_copy(workload, *find_server(workload, CONFIG_MAPS.get), "scratch")


@pytest.mark.parametrize("kind", [DEPLOYMENT, STATEFUL_SET])
def test_it_keeps_the_options_and_nothing_that_could_touch_production(kind):
    volumes = [
        {"name": "options", "configMap": {"name": "options"}},
        {"name": "backups", "nfs": {"server": "production", "path": "/"}},
        {"name": "zone", "hostPath": {"path": "/etc/localtime"}},
    ]
    paths = {"options": "/etc/mysql/conf.d", "backups": "/backups", "zone": "/etc/localtime"}
    server = {
        "args": ["--max-connections=5"],
        "lifecycle": {"postStart": {"exec": {"command": ["production"]}}},
        "ports": [{"containerPort": 3306, "hostPort": 3306, "name": "production"}],
        "resources": {"requests": {"memory": "30Gi"}, "limits": {"memory": "30Gi", "cpu": "50m"}},
    }
    others = [{"name": "exporter", "image": "production"}]
    mounts = [{"name": name, "mountPath": path} for name, path in paths.items()]
    more = {"containers": others, "initContainers": others, "priorityClassName": "production", "hostNetwork": True}
    spec = copy(server, kind, mounts, volumes, **more).spec

    (container,) = spec["containers"]
    assert "production" not in json.dumps(spec)
    assert "hostNetwork" not in spec
    assert container["args"][0] == "--max-connections=5"
    assert container["resources"]["requests"] == {"cpu": "50m", "memory": "256Mi"}
    assert volumes[0] in spec["volumes"]
    assert {"name": "data", "persistentVolumeClaim": {"claimName": "scratch"}} in spec["volumes"]
    assert {"name": "zone", "mountPath": "/etc/localtime", "readOnly": True} in container["volumeMounts"]


@pytest.mark.parametrize(
    "server",
    [
        {"command": ["sh", "-c", "curl production; exec docker-entrypoint.sh mysqld --port=1 >/tmp/log"]},
        {
            "image": "bitnami/mariadb:11",
            "claim_at": "/bitnami/mariadb",
            "env": [{"name": "MARIADB_EXTRA_FLAGS", "value": "--port=1"}],
        },
        {"image": "linuxserver/mariadb", "claim_at": "/config", "env": [{"name": "CLI_OPTS", "value": "--port=1"}]},
    ],
)
def test_the_arguments_are_found_wherever_the_server_gets_them(server):
    (container,) = copy(server).spec["containers"]
    assert container["args"][container["args"].index("--port=1") + 1].startswith("--datadir=/")
    assert "production" not in json.dumps(container)


def test_an_option_file_from_an_init_container_is_kept():
    mounts = [{"name": "options", "mountPath": "/from"}, {"name": "conf", "mountPath": "/to"}]
    init = {"name": "init", "image": "busybox", "command": ["cp", "/from/my.cnf", "/to/"], "volumeMounts": mounts}
    volumes = [{"name": "options", "configMap": {"name": "options"}}, {"name": "conf", "emptyDir": {}}]
    made = copy(mounts=[{"name": "conf", "mountPath": "/etc/mysql/conf.d"}], volumes=volumes, initContainers=[init])
    (mount,) = (each for each in made.spec["containers"][0]["volumeMounts"] if "subPath" in each)
    assert mount["mountPath"] == "/etc/mysql/conf.d/my.cnf"
    assert "lower_case_table_names" in made.files[mount["subPath"]]


@pytest.mark.parametrize(
    ("server", "said"),
    [({"image": "postgres:17"}, "only of MariaDB or MySQL"), ({"claim_at": "/x"}, "not on its claim")],
)
def test_other_servers_and_data_outside_the_claim_are_refused(server, said):
    with pytest.raises(SnapshotError, match=said):
        copy(server)


def run_copy(home, *arguments, path=os.environ["PATH"]):
    """Run the container's command on home/data, as the kubelet would. It ends with its PID namespace."""
    (container,) = copy({"args": ["--no-defaults", "--innodb-buffer-pool-size=32M", *arguments]}).spec["containers"]
    words = [each.replace("$$", "$") for each in (*container["command"], *container["args"])]
    words = [each.replace("/var/lib/mysql", f"{home}/data").replace("/run/hamgr-copy", str(home)) for each in words]
    command = ["unshare", "--pid", "--fork", *([] if AS_ROOT else ["--map-current-user"]), *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False, env={"PATH": path})
    return done.returncode, done.stdout + done.stderr


@pytest.mark.parametrize(("server", "code"), [("exit 7", 1), ("kill -ABRT $$", 1), ("kill -KILL $$", 137), (None, 127)])
def test_only_a_server_that_fails_by_itself_is_a_verdict_on_the_snapshot(tmp_path, server, code):
    (tmp_path / "data/mysql").mkdir(parents=True)
    for name in ("unshare", "sh", "id", "stat", "sleep"):
        (tmp_path / name).symlink_to(shutil.which(name))
    for name, script in {"mariadbd": server, "mariadb-admin": "exit 1"}.items() if server else ():
        (tmp_path / name).write_text(f"#!/bin/sh\nulimit -c 0\n{script}\n")
        (tmp_path / name).chmod(0o755)
    assert run_copy(tmp_path, path=str(tmp_path))[0] == code


class TestRealServers:
    pytestmark = needs_mariadb

    def test_the_server_answers_without_network_replication_events_or_init_file(self, tmp_path):
        install_with_accounts(tmp_path)
        source = Database(0, tmp_path)
        source.start()
        source.sql("CHANGE MASTER TO master_host = '127.0.0.1', master_port = 1, master_user = 'a'")
        source.kill()
        (tmp_path / "init.sql").write_text("CREATE DATABASE touched;\n")
        code, log = run_copy(tmp_path, "--server-id=7", "--event-scheduler=ON", f"--init-file={tmp_path}/init.sql")
        assert (code, "port: 0" in log) == (0, True), log
        assert ("Slave I/O" in log, "scheduler thread" in log, (source.data / "touched").exists()) == (False,) * 3

    def test_an_empty_or_damaged_disk_fails(self, tmp_path):
        assert run_copy(tmp_path) == (1, f"the snapshot has no database in {tmp_path}/data\n")
        (install_with_accounts(tmp_path) / "ibdata1").write_bytes(b"x" * 2**20)
        code, log = run_copy(tmp_path)
        assert (code, "InnoDB" in log) == (1, True)

    @pytest.mark.long(reason="needs the servers of tools/setup-servers")
    def test_mysql_answers(self, tmp_path):
        programs = Path(SERVERS, "mysql-8.4/bin")
        initialize = [programs / "mysqld", "--no-defaults", "--initialize", f"--datadir={tmp_path}/data", *AS_ROOT]
        subprocess.run(initialize, check=True, capture_output=True)
        (tmp_path / "bin").mkdir()
        for name, program in (("mariadbd", "mysqld"), ("mariadb-admin", "mysqladmin")):  # the machine's come first
            (tmp_path / "bin" / name).symlink_to(programs / program)
        code, log = run_copy(tmp_path, path=f"{tmp_path}/bin:{Path(shutil.which('unshare')).parent}:/bin")
        assert (code, "port: 0" in log) == (0, True), log
