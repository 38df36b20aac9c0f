"""`hamgr set` leaves no change behind that the leader has refused."""

from unittest.mock import Mock

import pytest
from fixtures.mode_world import World

from hamgr.api.exits import Exit
from hamgr.api.requests import Restart
from hamgr.cli import set_server
from hamgr.kube.objects import DEPLOYMENT
from hamgr.resources.adoption.server_change import ServerChange
from hamgr.resources.adoption.workload import Workload
from hamgr.store.requests import RequestRefused


def test_a_refused_restart_gives_the_workload_its_template_back(monkeypatch):
    world = World()
    workload = Workload(DEPLOYMENT, world.read(DEPLOYMENT, "db"))
    patches = ServerChange.parse(["image=mariadb:11.8.9"]).make_patches(workload, "", [])
    images = []

    def note_image():
        containers = world.read(DEPLOYMENT, "db")["spec"]["template"]["spec"]["containers"]
        images.append([each["image"] for each in containers])

    def refuse(*_):
        note_image()
        raise RequestRefused("its claim is being deleted", Exit.UNAVAILABLE)

    note_image()
    monkeypatch.setattr(set_server, "ask_through", refuse)
    with pytest.raises(RequestRefused):
        set_server._roll_out(None, world, Restart("db"), patches, 1, Mock())
    note_image()
    assert images[0] == images[2] != images[1]
