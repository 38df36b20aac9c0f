"""Disks and machines as TKE, EKS, GKE and AKS describe them."""

import json
from types import SimpleNamespace

import pytest
from fixtures.bound_claims import make_bound_claim, refer_to

from hamgr.fencing.fencer.devices.configured import make_devices
from hamgr.fencing.fencer.devices.programs import Programs
from hamgr.fencing.fencer.level import PlannedFence
from hamgr.fencing.fencer.levels.volume import unfit
from hamgr.fencing.fencer.observe import discover
from hamgr.fencing.fencer.records import Pattern, Target
from hamgr.fencing.fencer.topology import DeviceConfig, FencingConfig, LevelConfig
from hamgr.kube.errors import NotFound
from hamgr.kube.objects import NODE, PV, PVC
from hamgr.kube.volumes import volume_of
from hamgr.resources.disks.findings import multi_attach_disks

GCE, AZURE = "pd.csi.storage.gke.io", "disk.csi.azure.com"
EBS = {"awsElasticBlockStore": {"volumeID": "aws://us-east-1a/vol-1"}}
PD = {"gcePersistentDisk": {"pdName": "d"}}


def csi(driver, attributes=None):
    return {"csi": {"driver": driver, "volumeHandle": "h", "volumeAttributes": attributes}}


def pv(source, zone=""):
    return {"metadata": {"name": "pv", "labels": {"topology.kubernetes.io/zone": zone}}, "spec": source}


def serve(objects):
    def get(path):
        if path not in objects:
            raise NotFound(404, "NotFound", path)
        return objects[path]

    return SimpleNamespace(get=get, get_shared=get, list=lambda *_, **__: SimpleNamespace(items=[]))


def refusal(source, *, started=True, here=True):
    volume = pv(source | refer_to("c", "ns"))
    kube = serve({PVC.path("c", "ns"): make_bound_claim("c", "pv", "ns"), PV.path("pv"): volume})
    pod = Pattern("ns", "db-n1", json.dumps([{"name": "data", "persistentVolumeClaim": {"claimName": "c"}}]))
    claims = (("ns", "c"),)
    target = Target("n1", claims=claims, planned=() if started else claims, patterns=(pod,) if here else ())
    why = unfit(PlannedFence(LevelConfig("volume"), target, discover(kube, target, "test"), FencingConfig()))
    return why and why.code


@pytest.mark.parametrize(
    ("source", "zone", "name"),
    [
        (EBS, "", "ebs.csi.aws.com^vol-1"),
        (PD, "", f"{GCE}^projects/UNSPECIFIED/zones/UNSPECIFIED/disks/d"),
        (PD, "us-east1-b", f"{GCE}^projects/UNSPECIFIED/zones/us-east1-b/disks/d"),
        (PD, "us-east1-b__us-east1-c", f"{GCE}^projects/UNSPECIFIED/regions/us-east1/disks/d"),
        ({"azureDisk": {"kind": "Managed", "diskURI": "/s/d"}}, "", f"{AZURE}^/s/d"),
    ],
)
def test_in_tree_disks_have_the_names_that_kubernetes_gives_them(source, zone, name):
    assert volume_of(pv(source, zone)).unique_name == f"kubernetes.io/csi/{name}"


@pytest.mark.parametrize(
    "source", [EBS, csi("com.tencent.cloud.csi.cbs"), csi(GCE, {"data-cache-mode": "writethrough"})]
)
def test_level_volume_accepts(source):
    assert refusal(source) is None


def test_a_write_back_cache_bars_the_fence_of_its_own_node():
    source = csi(GCE, {"data-cache-mode": "writeback"})
    assert (refusal(source), refusal(source, here=False)) == ("write-back-cache", None)


@pytest.mark.parametrize(
    "source", [{"qcloudCbs": {}}, csi("unlisted"), {"azureDisk": {"kind": "Shared", "diskURI": "u"}}]
)
def test_a_disk_that_never_started_bars_no_other_fence(source):
    assert refusal(source, started=False, here=False) is None
    assert refusal(source, started=False) is not None
    assert refusal(source, here=False) is not None


def test_storage_that_takes_a_second_node_is_recognised():
    sources = csi(AZURE, {"maxShares": "2"}), csi(GCE, {"force-attach": "true"}), csi(AZURE, {"maxShares": "1"})
    assert [volume_of(pv(source)).multi_attach for source in sources] == [True, True, False]
    (finding,) = multi_attach_disks({("ns", "c"): ({"spec": {"accessModes": ["ReadWriteOnce"]}}, pv(sources[0]))})
    assert "maxShares 2" in finding.text


@pytest.mark.parametrize(
    ("agent", "params", "seconds"),
    [("fence_aws", {}, 90), ("fence_azure_arm", {}, 180), ("fence_gce", {"power_timeout": "200"}, 230)],
)
def test_an_agent_gets_more_time_than_it_waits_itself(agent, params, seconds):
    assert DeviceConfig.from_params("d", agent, params).timeout_s == seconds


@pytest.mark.parametrize(
    ("agent", "provider_id", "host_map", "plug"),
    [
        ("fence_aws", "aws:///us-east-1a/i-0abc", "", "i-0abc"),
        ("fence_aws", "aws:///us-east-1a/i-0abc", "n1:i-1", "i-1"),
        ("fence_gce", "gce://project/zone/vm", "", "vm"),
        ("fence_azure_arm", "azure:///s/providers/Microsoft.Compute/virtualMachines/vm", "", "vm"),
        ("fence_azure_arm", "azure:///s/Microsoft.Compute/virtualMachineScaleSets/p/virtualMachines/0", "", "n1"),
        ("fence_other", "aws:///us-east-1a/i-0abc", "", "n1"),
    ],
)
def test_the_plug_comes_from_the_provider_id(agent, provider_id, host_map, plug, tmp_path):
    program = tmp_path / agent
    program.write_text(f"#!/bin/sh\ngrep -qx plug={plug} && exit 2\n")
    program.chmod(0o755)
    config = DeviceConfig.from_params("d", str(program), {"pcmk_host_argument": "plug", "pcmk_host_map": host_map})
    objects = {NODE.path("n1"): {"spec": {"providerID": provider_id}}}
    device = make_devices(FencingConfig(devices={"d": config}), serve(objects), "ns", Programs(named=(program,)))["d"]
    assert device.state("n1") == "off"
    objects.clear()
    assert device.state("n1") == "off"
