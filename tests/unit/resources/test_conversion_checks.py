"""What a change of mode refuses before it stops a server."""

import pytest
from fixtures.mode_world import Killed, World

from hamgr.kube.workloads import PROTECTED
from hamgr.protect.snapshots.schedule import ANNOTATION_EVERY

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
