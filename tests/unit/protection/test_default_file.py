"""A leader uses the default cluster file only while no pod of a resource is on record."""

from fixtures.leader_world import World

from hamgr.cluster.default_file import make_default_text


def test_successive_leaders_record_no_home_for_the_fence_device():
    world = World(make_default_text("test"))
    for node in ("n1", "n2", "n3"):
        world.join(node)
    for _ in range(3):
        world.settle()
        assert any(entry.started for state in world.cluster.cib().node_states for entry in state.resources)
        world.lead()
        assert not world.cluster_state.homes
