"""Events and container messages lose their secrets when they enter hamgr."""

import pytest
from fixtures.checked_world import ScriptedKube

from hamgr.kube.errors import Forbidden, from_status
from hamgr.kube.objects import LABEL_CLUSTER, SECRET
from hamgr.kube.pod_events import PodEvent
from hamgr.kube.pods import judge_pod
from hamgr.kube.quoted import mask_status
from hamgr.protect.watch.kube_reports import select_latest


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


def report_on_crash(secret, labels):
    """What hamgrd says of a pod with this Secret, whose container and probe have printed "tiger"."""
    ended = {"exitCode": 1, "reason": "Error", "message": "tiger was refused"}
    status = {"name": "db", "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": ended}}
    pod = {
        "metadata": {"name": "db-0", "namespace": "shop", "labels": labels},
        "spec": {"containers": [{"name": "db", "envFrom": [{"secretRef": {"name": secret}}]}]},
        "status": {"containerStatuses": [status]},
    }
    event = {"metadata": {}, "reason": "Unhealthy", "message": "Readiness probe failed: tiger was refused"}
    return judge_pod(pod).why, select_latest([event], pod).message


def test_no_output_of_a_protected_pod_is_quoted():
    log, probe = report_on_crash("db", {})
    assert log.endswith("exit code 1, reason Error (`kubectl -n shop logs db-0 -c db --previous` shows its log)")
    assert probe == "Readiness probe failed (`kubectl -n shop describe pod db-0` shows the output)"


@pytest.mark.parametrize(
    ("reason", "message", "kept"),
    [
        ("Unhealthy", "Liveness probe failed: tiger: connection refused", "Liveness probe failed: connection refused"),
        ("Unhealthy", "Readiness probe errored and resulted in unknown state: tiger", "Readiness probe errored"),
        ("ProbeWarning", "Readiness probe warning: Response body: tiger", "Readiness probe warning"),
        ("FailedPostStartHook", "Exec lifecycle hook failed - message: tiger", "FailedPostStartHook"),
    ],
)
def test_only_the_kubelets_own_words_about_a_probe_or_hook_are_kept(reason, message, kept):
    event = {"metadata": {}, "reason": reason, "message": message}
    assert select_latest([event], make_pod("x")).message.partition(" (`kubectl")[0] == kept


def test_the_log_of_hamgrs_own_pod_is_quoted_unless_a_secret_of_it_may_not_be_read():
    kube, path, own = ScriptedKube(), SECRET.path("db", "shop"), {LABEL_CLUSTER: "main"}
    kube.refusals.append(("GET", path, 403, 'User "hamgrd" cannot get resource "secrets"'))
    with pytest.raises(Forbidden):
        kube.get(path)
    log, _ = report_on_crash("db", own)
    assert "tiger" not in log
    assert "exit code 1 (its output is left out" in log
    assert "was refused" in report_on_crash("another", own)[0]

    kube.refusals.clear()
    kube.objects[path] = {"data": {}}
    kube.get(path)
    assert "was refused" in report_on_crash("db", own)[0]
