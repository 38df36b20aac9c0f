"""What a change of mode refuses before it stops a server."""

from dataclasses import replace

import pytest
from fixtures.mode_world import Killed, World

from hamgr.api.status import DiskStatus
from hamgr.keep_data.snapshots.schedule import ANNOTATION_EVERY
from hamgr.kube.objects import PV, PVC
from hamgr.kube.workloads import PROTECTED

SCHEDULE = {ANNOTATION_EVERY: "24h"}


def apply_schedule(world):
    metadata = world.read(world.kind, "db")["metadata"]
    metadata["labels"] = dict(PROTECTED)
    metadata["annotations"] = metadata.get("annotations", {}) | SCHEDULE


@pytest.mark.parametrize("options", [(), ("--dry-run",)])
@pytest.mark.parametrize("verb", ["replicate", "adopt"])
def test_a_first_conversion_is_refused_while_snapshots_are_scheduled(verb, options):
    world = World()
    apply_schedule(world)
    before = world.read_state()
    assert "`hamgr snapshot deployment/db -n shop --every off`" in str(world.run(verb, *options).exception)
    assert world.read_state() == before


def test_annotations_without_the_label_schedule_nothing_and_refuse_nothing():
    World(annotations=dict(SCHEDULE)).order("replicate")


def test_a_schedule_stops_no_resumed_conversion_no_existing_pair_and_no_way_back():
    world = World()
    world.changes_left = 4
    with pytest.raises(Killed):
        world.run("replicate")
    for verb in ("replicate", "replicate", "unreplicate"):
        apply_schedule(world)
        world.order(verb)
    assert world.read(world.kind, "db")["metadata"]["labels"] == PROTECTED


def delete_claim(world):
    world.read(PVC, "data")["metadata"]["deletionTimestamp"] = "2027-01-01T00:00:00Z"


def delete_volume(world):
    world.objects[PV.path("pv-data")]["metadata"]["deletionTimestamp"] = "2027-01-01T00:00:00Z"


def fill_disk(world, available=1 << 20, capacity=20 << 30):
    read_status, disk = world.read_status, DiskStatus("shop/deployment/db", "data", capacity, available)
    world.read_status = lambda: replace(read_status(), disks=(disk,))


@pytest.mark.parametrize(
    ("harm", "why"),
    [(delete_claim, "claim data is being deleted"), (delete_volume, "pv-data of claim data"), (fill_disk, "is full")],
)
@pytest.mark.parametrize(
    ("past", "verb"), [("", "adopt"), ("", "replicate"), ("adopt", "release"), ("replicate", "unreplicate")]
)
def test_no_server_is_stopped_that_could_not_start_again(past, verb, harm, why):
    world = World()
    if past:
        world.order(past)
    harm(world)
    before = world.read_state()
    refusal = str(world.run(verb).exception)
    assert (why in refusal, "--keep 1" in refusal) == (True, verb == "unreplicate")
    assert world.read_state() == before


@pytest.mark.parametrize(("available", "capacity"), [(1 << 30, 1 << 40), (30 << 20, 128 << 20), (0, 0)])
def test_a_disk_that_is_only_low_or_small_or_unmeasured_stops_nothing(available, capacity):
    world = World()
    fill_disk(world, available, capacity)
    world.order("replicate")
