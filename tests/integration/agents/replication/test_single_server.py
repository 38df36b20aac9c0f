"""What `hamgr replicate` learns from the single server before it restarts it."""

import pytest
from fixtures.databases import needs_mariadb
from hamgr_agents.set_agent.single_server import judge_server

from hamgr.executor.ocf import Ocf

pytestmark = needs_mariadb


@pytest.mark.parametrize(
    ("argument", "rc", "reason"),
    [
        ("--skip-log-bin", Ocf.OK, "table app.old (MyISAM)"),
        ("--log-bin=shop", Ocf.OK, "`log_bin: shop`"),
        ("--binlog-ignore-db=cache", Ocf.ERR_GENERIC, "remove binlog_ignore_db"),
        ("--version=10.6.20-MariaDB", Ocf.ERR_GENERIC, "10.6.20 is not supported"),
    ],
)
def test_a_single_server_is_refused_or_warned_of_by_its_version_settings_and_tables(databases, argument, rc, reason):
    (server,) = databases(1)
    server.kill()
    server.start(argument)
    server.sql("SET sql_log_bin = 0", "CREATE TABLE app.old (id INT PRIMARY KEY) ENGINE=MyISAM")
    with server.session() as session:
        result = judge_server(session, str(server.data), "mysql-bin")
    assert (result.rc, reason in result.reason) == (rc, True), result.reason
