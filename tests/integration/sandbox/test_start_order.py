"""Nodes boot only when the control plane answers."""

from dataclasses import replace

import pytest
from fixtures.running_sandbox import running_sandbox
from hamgr_sandbox import bringup, observe, plane
from hamgr_sandbox.layout import Options

pytestmark = [pytest.mark.root, pytest.mark.etcd]


def test_nodes_wait_for_a_slow_api_server(monkeypatch):
    api_service, start_node = plane.api_service, bringup.start_node
    versions = []

    def delay_api_server(*arguments):
        service = api_service(*arguments)
        return replace(service, argv=["sh", "-c", 'sleep 3; exec "$@"', "sh", *service.argv])

    def read_version_and_start_node(layout, record, name):
        versions.append(observe.read(layout.kubeconfig, "/version")["major"])
        start_node(layout, record, name)

    monkeypatch.setattr(plane, "api_service", delay_api_server)
    monkeypatch.setattr(bringup, "start_node", read_version_and_start_node)
    with running_sandbox(Options(nodes=1, hamgrd=False)):
        assert versions == ["1"]
