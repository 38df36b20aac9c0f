"""`protect` offers the strategy Recreate, and sets it only when asked to."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from fixtures.checked_world import CheckedWorld

from hamgr.api.requests import Diagnosis
from hamgr.cli import protect
from hamgr.kube.takers import RECREATE


@pytest.fixture
def world(monkeypatch):
    made = CheckedWorld()
    del made.deployment["spec"]["strategy"]
    status = made.start().settle()
    made.deployment["metadata"]["labels"] = {}
    monkeypatch.setattr(protect, "open_as_user", lambda _where: nullcontext(made.kube))
    monkeypatch.setattr(protect, "open_store", lambda _where: SimpleNamespace(close=lambda: None))
    monkeypatch.setattr(protect, "open_running_store", lambda where, open_store: open_store(where))
    monkeypatch.setattr(protect, "target", lambda _ctx: None)
    monkeypatch.setattr(protect, "confirm", lambda *_: None)
    monkeypatch.setattr(protect, "ask_through", lambda *_: Diagnosis(()))
    monkeypatch.setattr(protect, "published", lambda _store: status)
    monkeypatch.setattr(protect, "fetch_checked", lambda *_: status)
    return made


def run_protect(world, *flags, answer=None):
    world.kube.requests.clear()
    result = CliRunner().invoke(protect.protect, [world.name, *flags], input=answer, standalone_mode=False)
    return result, [body.get("spec") for method, _, body, _ in world.kube.requests if method == "PATCH"]


@pytest.mark.parametrize(
    ("flags", "answer", "patched"),
    [
        (["--yes"], None, [RECREATE]),
        (["--yes", "--recreate"], None, [RECREATE]),
        (["--dry-run", "--recreate"], None, []),
        ([], "y\n", [RECREATE]),
        ([], "n\n", [None]),
    ],
)
def test_the_strategy_changes_by_the_flag_or_by_the_default_answer(world, flags, answer, patched):
    result, specs = run_protect(world, *flags, answer=answer)
    assert (result.exception, specs) == (None, patched)


def test_the_strategy_is_not_changed_during_a_rollout(world):
    world.deployment["status"] = {"availableReplicas": 1, "unavailableReplicas": 1}
    result, specs = run_protect(world, "--yes", "--recreate")
    assert ("during a rollout" in str(result.exception), specs) == (True, [])
    assert run_protect(world, answer="y\n")[1] == [None]
