"""A leader uses the default cluster file only while no pod of a resource is on record."""

from fixtures.leader_world import World

from hamgr.cluster.default_file import make_default_text


def test_successive_leaders_record_no_home_for_the_fence_device():
    world = World.at_rest(make_default_text("test"))
    for _ in range(3):
        world.lead()
        world.settle()
        assert not world.cluster_state.homes
