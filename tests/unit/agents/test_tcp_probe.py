"""A server's answer replaces only a probe that could say nothing else."""

import pytest
from hamgr_agents.tcp_probe import is_routed_by_label, probes_only_port

DIAL = {"tcpSocket": {"port": 3306}}


@pytest.mark.parametrize(
    ("probe", "sidecar", "expected"),
    [
        (DIAL, {}, True),
        ({"tcpSocket": {"port": "sql"}, "successThreshold": 1}, {}, True),
        (None, {}, False),
        ({"tcpSocket": {"port": 9104}}, {}, False),
        ({"tcpSocket": {"port": 3306, "host": "other"}}, {}, False),
        ({"exec": {"command": ["check"]}}, {}, False),
        (DIAL | {"initialDelaySeconds": 5}, {}, False),
        (DIAL | {"successThreshold": 2}, {}, False),
        (DIAL, {"startupProbe": DIAL}, False),
        (DIAL, {"readinessProbe": {"httpGet": {"port": 9104}}}, False),
    ],
)
def test_only_a_plain_dial_of_the_port_is_replaced(probe, sidecar, expected):
    server = {"ports": [{"name": "sql", "containerPort": 3306}], "readinessProbe": probe}
    for spec in ({"containers": [server, sidecar]}, {"containers": [server], "initContainers": [sidecar]}):
        assert probes_only_port({"spec": spec}, 3306) is expected


def test_a_service_that_waits_for_the_probe_keeps_it():
    pod, selector = {"metadata": {"labels": {"app": "db"}}}, {"app": "db", "hamgr.io/serves": "yes"}
    adopted = {"spec": {"selector": selector, "publishNotReadyAddresses": True}}
    headless = {"spec": {"selector": {"app": "db"}}}
    assert is_routed_by_label(pod, [adopted, headless])
    assert not is_routed_by_label(pod, [adopted, {"spec": {"selector": selector}}])
    assert not is_routed_by_label(pod, [headless])
