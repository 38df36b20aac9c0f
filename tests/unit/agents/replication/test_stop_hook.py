"""A template's preStop hook runs in addition to hamgr's."""

import pytest
from hamgr_agents.pre_stop import OWN_HOOK, has_template_hook
from hamgr_agents.replication.stop_hook import add_stop_hook


def combine(hook):
    server = {"lifecycle": {"preStop": hook}, "ports": [{"name": "admin", "containerPort": 81}]}
    sidecar = {"env": [], "volumeMounts": []}
    add_stop_hook(server, sidecar, "ours")
    command = server["lifecycle"]["preStop"]["exec"]["command"]
    assert command[:4] == ["sh", "-c", "ours", OWN_HOOK]
    assert has_template_hook(server) == bool(hook)
    return command[4:], sidecar.get("lifecycle")


@pytest.mark.parametrize(
    ("hook", "first"),
    [(None, []), ({"exec": {"command": ["a", "b c"]}}, ["a", "b c"]), ({"sleep": {"seconds": 5}}, ["sleep", "5"])],
)
def test_a_command_runs_before_ours(hook, first):
    assert combine(hook) == (first, None)


def test_a_request_moves_to_the_sidecar_and_ours_waits_for_it():
    first, lifecycle = combine({"httpGet": {"port": "admin", "path": "/drain"}})
    assert "HAMGR_LISTEN" in first[-1]
    assert lifecycle == {"preStop": {"httpGet": {"port": 81, "path": "/drain"}}}
