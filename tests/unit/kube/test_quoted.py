"""Events and container messages lose their secrets when they enter hamgr."""

import pytest

from hamgr.kube.errors import from_status
from hamgr.kube.pod_events import PodEvent
from hamgr.kube.quoted import mask_status


def make_pod(password):
    container = {
        "name": "db",
        "image": "postgres:16",
        "env": [{"name": "POSTGRES_PASSWORD", "value": password}],
        "readinessProbe": {"exec": {"command": ["check tiger"]}},
    }
    return {"metadata": {"name": "db-0"}, "spec": {"containers": [container]}}


@pytest.mark.parametrize(
    ("password", "reason", "message", "masked"),
    [
        ("big cat", "Unhealthy", "probe failed: big cat was refused", "probe failed: *** was refused"),
        ("big$$cat", "Unhealthy", "probe failed: big$cat was refused", "probe failed: *** was refused"),
        ("x", "Unhealthy", 'exec: "check tiger": not found', 'exec: "***": not found'),
        ("x", "Unhealthy", 'probe failed: command "check tiger" timed out', "probe failed: command timed out"),
        ("postgres", "Pulling", "postgres:16, password=postgres", "postgres:16, password=***"),
        ("data", "FailedMount", 'volume "data-0" failed', 'volume "data-0" failed'),
    ],
)
def test_an_event_is_masked_with_the_passwords_of_its_subject(password, reason, message, masked):
    pod = make_pod(password)
    for subject in (pod, {"spec": {"template": pod}}):
        assert PodEvent.read({"reason": reason, "message": message}, subject).message == masked


def test_a_containers_log_is_masked_but_not_the_report_of_a_disk_pod():
    ended = {"message": "1234 was refused\nhamgr-report gtids=0-1-1234\n"}
    mask_status(make_pod("1234") | {"status": {"initContainerStatuses": [{"lastState": {"terminated": ended}}]}})
    assert ended["message"] == "*** was refused\nhamgr-report gtids=0-1-1234\n"


def test_a_refusal_that_quotes_a_pod_is_masked():
    error = from_status(403, b'{"kind": "Status", "message": "denied: DB_PASSWORD=tiger"}', {}, "POST /", "api")
    assert "DB_PASSWORD=***" in error.message
