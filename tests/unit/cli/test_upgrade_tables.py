"""`set image=` finishes an upgrade, and no failure of that fails the command."""

from contextlib import contextmanager

import pytest
from fixtures.mode_world import World

from hamgr.api.requests import TableUpgrade
from hamgr.cli import set_server
from hamgr.kube.objects import DEPLOYMENT
from hamgr.resources.adoption.workload import Workload
from hamgr.store.requests import RequestRefused

PRIMARY, REPLICA = TableUpgrade("the primary"), TableUpgrade("the replica")
UPGRADED = TableUpgrade("the primary", upgraded_to="12.3")
STOPPED = TableUpgrade("the replica", error="it does not run")


@pytest.fixture
def change(monkeypatch, capsys):
    """Return a function that runs `set` on a pair of 11.8, whose leader gives these answers in turn."""
    world = World()
    workload = Workload(DEPLOYMENT, world.read(DEPLOYMENT, "db"))
    pods = [{"spec": {"containers": [{"name": "server", "image": "mariadb:11.8"}]}}]

    def roll_out(*arguments):
        for _ in range(3):
            arguments[-1](workload)

    monkeypatch.setattr(set_server, "connect", contextmanager(lambda _where: iter([(None, world)])))
    monkeypatch.setattr(set_server, "_find_set", lambda *_: ("db", "server", workload))
    monkeypatch.setattr(set_server, "_list_pods", lambda *_: pods)
    monkeypatch.setattr(set_server, "_is_rolled_out", lambda *_: True)
    monkeypatch.setattr(set_server, "_roll_out", roll_out)

    def run(word, *answers):
        left = list(answers)

        def answer(*_):
            if isinstance(found := left.pop(0), Exception):
                raise found
            return found

        monkeypatch.setattr(set_server, "request_upgrade", answer)
        assert set_server.change_servers(None, "deployment/db", [word], yes=True, output="text", wait_s=None) == 0
        assert not left
        return capsys.readouterr()

    return run


def test_the_primary_is_upgraded_while_the_other_server_restarts(change):
    said = change("image=mariadb:12.3", (UPGRADED, STOPPED), (PRIMARY, REPLICA))
    assert (said.out.startswith("The system tables are upgraded to MariaDB 12.3.\nAll servers"), said.err) == (True, "")


@pytest.mark.parametrize(
    ("last", "why"), [((PRIMARY, STOPPED), "the replica: it does not run"), (RequestRefused("too old", 1), "too old")]
)
def test_a_failure_only_warns_and_names_the_command(change, last, why):
    said = change("image=mariadb:12.3", (UPGRADED, STOPPED), last)
    assert said.out.startswith("All servers")
    assert f"{why}. To try again, run `hamgr upgrade-tables deployment/db" in said.err


@pytest.mark.parametrize(("word", "answers"), [("image=mariadb:11.8.9", [(PRIMARY, REPLICA)]), ("server.a=1", [])])
def test_a_patch_release_or_a_setting_says_nothing_about_tables(change, word, answers):
    assert "tables" not in "".join(change(word, *answers))
