"""The directories that hamgr keeps beside a server's data are no databases."""

import pytest
from fixtures.databases import dump, load, needs_mariadb, write
from hamgr_agents.set_agent.audit import audit_directories

pytestmark = needs_mariadb


def add_directories(database):
    for name in ("hamgr-saved", "hamgr-incoming", "lost+found"):
        (database.data / name).mkdir()
    (database.data / "hamgr-saved/replaced-2.sql").write_text("INSERT")


@pytest.mark.parametrize("my_cnf", ["", "ignore_db_dirs = lost+found\nignore_db_dirs = own-files"])
def test_a_dump_of_all_databases_loads_from_a_disk_with_saved_transactions(databases, my_cnf):
    (server,) = databases(1)
    server.kill()
    add_directories(server)
    if my_cnf:
        (server.data / "own-files").mkdir()
        (server.home / "my.cnf").write_text(f"[mysqld]\n{my_cnf}\n")
    server.start()
    server.sql("SET GLOBAL rpl_semi_sync_master_enabled = 0")
    write(server, range(10))

    assert not [name for (name,) in server.sql("SHOW DATABASES") if "#" in name]
    saved = dump(server, "--all-databases")
    server.sql("DROP TABLE app.t")
    load(server, saved)
    assert server.ids() == set(range(10))
    assert (server.data / "hamgr-saved/replaced-2.sql").read_text() == "INSERT"
    with server.session() as session:
        assert not audit_directories(session).problems


def test_a_server_that_an_earlier_release_started_is_reported_while_it_lists_the_directory(databases):
    (server,) = databases(1)
    server.kill()
    server.start("--ignore-db-dirs=")  # empties the list
    with server.session() as session:
        assert not audit_directories(session).problems
        add_directories(server)
        (problem,) = audit_directories(session).problems
    assert "#mysql50#hamgr-saved" in problem
    assert "`restart` of the set" in problem
