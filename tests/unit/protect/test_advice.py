"""The advice on probes and image tags, and that its patch takes nothing away from a start."""

from copy import deepcopy

import pytest
from hamgr_sandbox.plain_workloads import make_deployment

from hamgr.kube.objects import DEPLOYMENT
from hamgr.protect.workloads.advice import advise, combine_patches, merge_changes
from hamgr.protect.workloads.start_probes import measure_start_limit
from hamgr.protect.workloads.workload import Workload

TCP = {"tcpSocket": {"port": 3306}}
SOCKET = {"exec": {"command": ["mariadb-admin", "-h", "localhost", "status"]}, "timeoutSeconds": 5}
PING = {"exec": {"command": ["mariadb-admin", "-h127.0.0.1", "ping"]}, "timeoutSeconds": 5}


def make_workload(*sidecars, image="mariadb:11.4", strategy="Recreate", **container):
    deployment = deepcopy(make_deployment("db", {"image": image, **container}, strategy=strategy)[-1])
    deployment["metadata"]["namespace"] = "shop"
    deployment["spec"]["template"]["spec"]["containers"] += sidecars
    return Workload(DEPLOYMENT, deployment, ())


def list_codes(workload):
    return [each.code for each in advise(workload)]


def apply_fix(**container):
    """Return the patched container's probes, which must leave nothing to advise."""
    changes = combine_patches(make_workload(**container))[1]["template"]["spec"]["containers"]
    patched = {key: value for key, value in merge_changes(container, changes[0]).items() if value and "Probe" in key}
    assert list_codes(make_workload(**patched)) == []
    return patched


@pytest.mark.parametrize(
    "probes",
    [
        {},
        {"readinessProbe": TCP},
        {"livenessProbe": TCP | {"initialDelaySeconds": 600}},
        {"livenessProbe": PING, "startupProbe": PING | {"failureThreshold": 61}},
        {"livenessProbe": SOCKET, "startupProbe": SOCKET | {"periodSeconds": 30, "failureThreshold": 30}},
    ],
)
def test_a_pod_whose_probes_allow_ten_minutes_gets_no_patch(probes):
    workload = make_workload(**probes)
    assert (list_codes(workload), combine_patches(workload)) == ([], ((), {}))


@pytest.mark.parametrize("test", [TCP, PING, SOCKET, {"httpGet": {"port": 80}}])
def test_a_liveness_probe_alone_gets_an_hours_delay_and_no_probe_is_added(test):
    liveness = test | {"initialDelaySeconds": 30}
    (finding,) = advise(make_workload(livenessProbe=liveness))
    assert finding.code == "probe-ends-start"
    assert "a server that hangs in that hour is not restarted" in finding.text
    assert "mariadb-admin" not in finding.text
    assert apply_fix(livenessProbe=liveness) == {"livenessProbe": test | {"initialDelaySeconds": 3600}}


@pytest.mark.parametrize("image", ["postgres:17", "redis:7"])
def test_a_tcp_startup_probe_is_not_relied_on_if_the_port_opens_before_the_recovery(image):
    probes = {"startupProbe": TCP | {"failureThreshold": 1000}, "livenessProbe": {"exec": {"command": ["check"]}}}
    (change,) = combine_patches(make_workload(image=image, **probes))[1]["template"]["spec"]["containers"]
    assert change == {"name": "main", "livenessProbe": {"initialDelaySeconds": 3600}}


def test_mariadbs_healthcheck_needs_the_port_without_being_told_to_connect():
    startup = {"exec": {"command": ["healthcheck.sh", "--innodb_initialized"]}, "failureThreshold": 100}
    assert list_codes(make_workload(startupProbe=startup, livenessProbe=TCP)) == []
    startup["exec"]["command"].insert(1, "--no-connect")
    assert list_codes(make_workload(startupProbe=startup, livenessProbe=TCP)) == ["probe-ends-start"]


@pytest.mark.parametrize("script", ["ping_liveness_local.sh", "ping_liveness_local_and_master.sh"])
def test_the_liveness_script_of_bitnamis_redis_ends_no_start(script):
    liveness = {"exec": {"command": ["/bin/bash", "-ec", f"/health/{script} 5"]}, "initialDelaySeconds": 20}
    assert list_codes(make_workload(image="bitnami/redis:7.4", livenessProbe=liveness)) == []


def test_a_startup_probe_keeps_its_delay_and_period_and_gets_a_higher_threshold():
    startup = PING | {"initialDelaySeconds": 75, "periodSeconds": 30}
    expected = {"startupProbe": startup | {"failureThreshold": 121}, "livenessProbe": TCP}
    assert apply_fix(startupProbe=startup, livenessProbe=TCP) == expected
    (finding,) = advise(make_workload(startupProbe=startup, livenessProbe=TCP))
    assert "hangs in that hour" not in finding.text


@pytest.mark.parametrize("threshold", [3, 1000])
@pytest.mark.parametrize("liveness", [TCP, PING])
def test_a_startup_probe_that_passes_on_a_restores_temporary_server_is_not_relied_on(liveness, threshold):
    probes = {"startupProbe": SOCKET | {"initialDelaySeconds": 75, "failureThreshold": threshold}}
    (finding,) = advise(make_workload(**probes, livenessProbe=liveness))
    assert "livenessProbe that can kill a start after 95 s" in finding.text
    patched = apply_fix(**probes, livenessProbe=liveness)
    assert patched["startupProbe"]["initialDelaySeconds"] == 75
    assert measure_start_limit({"image": "mariadb"} | patched)[0] >= 3600


def test_a_server_that_has_restarted_gets_an_hour_even_if_it_had_ten_minutes():
    workload = make_workload(livenessProbe=TCP | {"initialDelaySeconds": 900})
    pod = workload.template | {"status": {"containerStatuses": [{"name": "main", "restartCount": 1}]}}
    assert combine_patches(Workload(DEPLOYMENT, workload.obj, (pod,)))[0] == ("probe-ends-start",)


def test_a_sidecar_with_the_image_and_the_claim_gets_no_advice():
    mounts = [{"name": "data", "mountPath": "/data"}]
    backup = {"name": "backup", "image": "mariadb", "command": ["cron"], "volumeMounts": mounts, "livenessProbe": TCP}
    assert list_codes(make_workload(backup)) == []


def test_a_slow_readiness_probe_gets_advice_and_no_patch():
    workload = make_workload(readinessProbe=TCP | {"initialDelaySeconds": 60})
    (finding,) = advise(workload)
    assert finding.code == "readiness-delay"
    assert "periodSeconds to 2, with a failureThreshold of 15" in finding.text
    assert "kubectl" not in finding.text
    assert combine_patches(workload) == ((), {})


def test_a_users_own_probe_that_writes_stays():
    own = {"exec": {"command": ["sh", "-c", "dd if=/dev/zero of=/data/.hamgr-probe count=1"]}}
    assert apply_fix(livenessProbe=own)["livenessProbe"]["exec"] == own["exec"]


@pytest.mark.parametrize(
    ("image", "is_unpinned"),
    [
        *((each, True) for each in ("mariadb", "mariadb:latest", "mariadb:lts", "mariadb:11", "mysql:8-oracle")),
        *((each, True) for each in ("postgres:alpine", "registry.example:5000/redis", "bitnami/postgresql:latest")),
        *((each, False) for each in ("mariadb:11.4", "postgres:17-alpine", "redis:7", "mariadb:latest@sha256:ab")),
        *((each, False) for each in ("bitnami/mysql:8.4.3-debian-12-r0", "example/shop:latest")),
    ],
)
def test_an_image_whose_tag_can_move_to_another_release_is_named_but_not_patched(image, is_unpinned):
    workload = make_workload(image=image)
    assert (list_codes(workload), combine_patches(workload)[0]) == (["image-unpinned"] * is_unpinned, ())


def test_a_managed_workload_is_told_to_change_its_manifest():
    strategy, probe = advise(make_workload(strategy="", livenessProbe=TCP), "Helm")
    assert "`hamgr protect shop/deployment/db --recreate` first" in strategy.text
    assert ("--fix --dry-run" in probe.text, "kubectl" in strategy.text + probe.text) == (True, False)


def test_bitnamis_temporary_server_also_passes_a_startup_probe_on_the_loopback_address():
    probes = {"startupProbe": PING | {"failureThreshold": 100}, "livenessProbe": TCP}
    assert list_codes(make_workload(image="bitnami/mariadb:11.4", **probes)) == ["probe-ends-start"]
