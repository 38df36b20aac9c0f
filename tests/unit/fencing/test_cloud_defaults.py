"""Timeouts, levels and machine names that need no cluster file."""

from dataclasses import replace

import pytest

from hamgr.clusterfile.load import load_yaml
from hamgr.fencing.fence_levels import fencing_config
from hamgr.fencing.fencer.devices.provider_ids import name_machine
from hamgr.fencing.fencer.machine import Fail, Wait, next_step
from hamgr.fencing.fencer.obstacles import of_driver
from hamgr.fencing.fencer.reasons import reason
from hamgr.fencing.fencer.record_json import read_record
from hamgr.fencing.fencer.records import Phase, StepTime, Target, VolumeRef, new_record
from hamgr.fencing.fencer.seen import AttachmentSeen, Seen
from hamgr.fencing.fencer.status_view import as_status
from hamgr.fencing.fencer.topology import DEFAULT_DRIVERS, LevelConfig
from hamgr.kube.volumes import Volume

CBS, EBS = "com.tencent.cloud.csi.cbs", "ebs.csi.aws.com"
OWN_DEVICE = "devices: [{id: bmc, agent: fence_ipmilan}], levels: [volume, node]"


def configure(fencing, power_fence=None):
    file = load_yaml(f"cluster: t\nnodes: [n1]\nfencing: {{{fencing}}}", "cluster.yaml", {})
    return fencing_config(file.fencing, {"n1": {}}, power_fence=power_fence)[0].levels_for("n1")


def make_record(levels, **fields):
    return read_record(replace(new_record(Target("n1"), reason("node-lost"), "n2", levels), **fields).to_json())


@pytest.mark.parametrize("power_fence", [None, {}])
@pytest.mark.parametrize(
    ("driver", "fencing", "timeout_s"),
    [
        (CBS, "", 150),
        (EBS, "", 90),
        ("other.example.com", "", 60),
        (CBS, "levels: [volume, manual]", 150),
        (CBS, "levels: [{level: volume, timeout: 60s}]", 60),
        (CBS, "levels: [{level: volume, timeout: 20s}]", 20),
        (CBS, OWN_DEVICE, 60),
    ],
)
def test_a_detach_gets_its_drivers_timeout_unless_one_is_set_or_a_device_waits(driver, fencing, timeout_s, power_fence):
    volume = VolumeRef("pv", driver, "h", attachment_uid="u")
    record = make_record(configure(fencing, power_fence), phase=Phase.DETACH, volumes=(volume,))
    hung = Seen(attachments={"pv": AttachmentSeen("u", leaving=True)})
    assert [type(next_step(record, replace(hung, level_s=at))) for at in (timeout_s - 1, timeout_s)] == [Wait, Fail]


@pytest.mark.parametrize(
    ("fencing", "levels"),
    [
        ("", "volume power-fence"),
        ("levels: [volume, manual]", "volume power-fence manual"),
        ("levels: [node, manual]", "power-fence manual"),
        ("levels: [manual]", "manual"),
        (OWN_DEVICE, "volume bmc"),
    ],
)
def test_the_power_fence_follows_level_volume_unless_the_cluster_file_has_a_device(fencing, levels):
    assert " ".join("".join(each.devices) or each.level for each in configure(fencing, {})) == levels


@pytest.mark.parametrize(
    ("provider_id", "machine"),
    [
        ("aws:///us-gov-west-1a/i-0abc", "aws:us-gov-west-1:i-0abc"),
        ("aws:///us-west-2-lax-1a/i-0abc", "aws:us-west-2:i-0abc"),
        ("aws:///us-west-2a/0abc/fargate-ip-10-0-0-1", ""),
        ("qcloud:///300003/ins-abcd1234", "cvm:ap-hongkong:ins-abcd1234"),
        ("tencentcloud://kn-abcd1234", "tke:ap-hongkong:eks-abcd1234"),
        ("tencentcloud://ins-abcd1234", "tke:ap-hongkong:ins-abcd1234"),
        ("gce://project/zone/n1", ""),
        (None, ""),
    ],
)
def test_a_machine_is_named_by_its_nodes_provider_id(provider_id, machine):
    labels = {"topology.com.tencent.cloud.csi.cbs/zone": "ap-hongkong-3", "topology.kubernetes.io/region": "hk"}
    assert name_machine({"metadata": {"labels": labels}, "spec": {"providerID": provider_id}}) == machine


@pytest.mark.parametrize("driver", ["csi.hetzner.cloud", "dobs.csi.digitalocean.com"])
def test_hetzner_and_digitalocean_are_trusted(driver):
    assert of_driver(Volume("pv", driver, "h"), DEFAULT_DRIVERS) is None


@pytest.mark.parametrize(
    ("driver", "why"), [("diskplugin.csi.alibabacloud.com", "without making it"), ("driver.longhorn.io", "own record")]
)
def test_the_refusal_of_an_unsafe_driver_says_why(driver, why):
    assert why in str(of_driver(Volume("pv", driver, "h"), DEFAULT_DRIVERS))
    assert of_driver(Volume("pv", driver, "h"), {driver}) is None


@pytest.mark.parametrize(
    ("action", "steps"), [("off", ["leaving the node switched off"]), ("reboot", ["switching the node on again"])]
)
def test_the_history_lists_a_start_only_if_the_level_makes_one(action, steps):
    record = make_record((LevelConfig("node", action=action),), steps=(StepTime("node", Phase.RECOVER, 1.0),))
    assert [each.detail for each in as_status(record).steps] == steps
