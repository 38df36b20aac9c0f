"""What `hamgr replicate` learns from the single server before it restarts it."""

import socket
from dataclasses import replace

import pytest
from fixtures.databases import needs_mariadb
from hamgr_agents.durability import LOG_ENGINE
from hamgr_agents.set_agent import single_server
from hamgr_agents.set_agent.single_server import judge_pod

from hamgr.cib.ocf import Ocf
from hamgr.resources.executor.sets import SINGLE_SETTING, SINGLE_VERSION

pytestmark = needs_mariadb

DEFAULTS = {"log_bin": "mysql-bin", "events": "true", "trust_function_creators": "true"}


def start_single(databases, *arguments):
    (server,) = databases(1)
    server.kill()
    server.start("--read-only=0", "--init-file=", *arguments)
    return server


def make_pod(server, *others):
    main = {"name": "db", "image": "example.com/team/store:7", "ports": [{"containerPort": server.port}]}
    main["args"] = [f"--port={server.port}"]
    main["volumeMounts"] = [{"name": "data", "mountPath": str(server.data)}]
    return {"containers": [*others, main], "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "c"}}]}


def judge(server, *statements):
    server.sql("SET sql_log_bin = 0", *statements)
    return judge_pod(server.login(), make_pod(server), DEFAULTS)


def select_params(result):
    return {
        name: value
        for name, value in result.attributes.items()
        if not name.startswith((SINGLE_SETTING, SINGLE_VERSION))
    }


def test_the_servers_container_and_port_are_found_by_asking(databases, monkeypatch):
    server = start_single(databases)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        monkeypatch.setattr(single_server, "_USUAL_PORT", closed.getsockname()[1])
        login = replace(server.login(), port=closed.getsockname()[1])
        backup = make_pod(server)["containers"][0] | {
            "name": "backup",
            "image": "mariadb:11.4",
            "ports": [],
            "args": [],
        }
        found = judge_pod(login, make_pod(server, {"name": "exporter"}, backup), DEFAULTS).attributes
    assert (found["container"], found["sql_port"]) == ("db", str(server.port))


def test_the_version_is_reported_and_becomes_no_parameter(databases):
    result = judge(start_single(databases, "--version=11.8.3-MariaDB"))
    assert result.attributes[SINGLE_VERSION] == "11.8.3-MariaDB"


@pytest.mark.parametrize(("engine", "code"), [("innodb", Ocf.ERR_GENERIC), ("", Ocf.OK)])
def test_a_binary_log_in_innodb_is_refused(databases, monkeypatch, engine, code):
    """Servers before 12.3 lack the variable, so the test adds it to their answer."""
    read = single_server.read_variables
    monkeypatch.setattr(single_server, "read_variables", lambda each: {**read(each), "binlog_storage_engine": engine})
    result = judge(start_single(databases))
    assert (result.rc, "binlog_storage_engine=innodb" in result.reason) == (code, bool(engine))


def test_a_real_binary_log_in_innodb_is_refused_and_recognized_as_synced(databases):
    server = start_single(databases)
    if not server.sql("SHOW VARIABLES LIKE 'binlog_storage_engine'"):
        pytest.skip("needs MariaDB 12.3 or later")
    assert (judge(server).rc, server.sql(LOG_ENGINE)) == (Ocf.OK, [])
    server.kill()
    server.start("--read-only=0", "--init-file=", "--log-bin", "--binlog-storage-engine=innodb", "--sync-binlog=0")
    result = judge(server)
    assert (result.rc, "binlog_storage_engine=innodb" in result.reason.lower()) == (Ocf.ERR_GENERIC, True)
    assert server.sql(LOG_ENGINE)


def test_the_scheduler_is_kept_as_the_running_server_has_it_and_no_dormant_event_is_enabled(databases):
    server = start_single(databases, "--skip-log-bin")
    result = judge(server, "CREATE EVENT app.old ON SCHEDULE EVERY 1 DAY DISABLE ON SLAVE DO DO 1")
    kept = {"events": "false", "trust_function_creators": "true", "sql_port": str(server.port)}
    assert select_params(result) == kept | {"binlog_days": "10"}
    assert select_params(judge(server, "SET GLOBAL binlog_expire_logs_seconds = 3600")) == kept
    assert "`events: false`" in result.reason
    result = judge(server, "SET GLOBAL event_scheduler = ON")
    assert (result.rc, "would enable event app.old" in result.reason) == (Ocf.ERR_GENERIC, True)
    assert judge(server, "ALTER EVENT app.old DISABLE").attributes["events"] == "true"


def test_the_binary_log_is_kept_and_each_forced_setting_that_differs_is_listed(databases):
    unsafe = ("--sync-binlog=0", "--binlog-format=MIXED", "--server-id=7", "--replicate-ignore-db=cache")
    server = start_single(databases, "--log-bin=shop", "--log-bin-trust-function-creators=0", *unsafe)
    result = judge(server, "SET GLOBAL max_connections = 77", "CREATE TABLE app.old (id INT PRIMARY KEY) ENGINE=MyISAM")
    assert result.attributes.items() > {"trust_function_creators": "false", "log_bin": "shop"}.items()
    assert "binlog_days" not in result.attributes
    for text in (
        *("sync_binlog from 0 to 1", "binlog_format from MIXED to ROW", "server_id from 7 to 1"),
        *("replicate_ignore_db from cache to empty", "changed: max_connections", "table app.old (MyISAM)"),
        "`reseed` after each crash",
    ):
        assert text in result.reason
    assert "innodb_flush_log_at_trx_commit" not in result.reason


@pytest.mark.parametrize(
    ("argument", "statement", "reason"),
    [
        ("--binlog-ignore-db=cache", "DO 1", "remove binlog_ignore_db"),
        ("--version=10.6.20-MariaDB", "DO 1", "10.6.20 is not supported"),
        ("--version=8.0.36", "DO 1", "8.0.36 is not supported"),
        ("--read-only=1", "DO 1", "it is read-only"),
        ("--init-file=/dev/null", "DO 1", "remove init_file"),
        ("--skip-log-bin", "CHANGE MASTER TO MASTER_HOST = '127.0.0.1'", "replicates from another server"),
    ],
)
def test_a_server_whose_behavior_no_set_can_keep_is_refused(databases, argument, statement, reason):
    result = judge(start_single(databases, argument), statement)
    assert (result.rc, reason in result.reason) == (Ocf.ERR_GENERIC, True), result.reason
