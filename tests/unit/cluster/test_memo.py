"""An answer is kept for as long as what it was made of stays the same, and no longer."""

from fixtures.leader_world import FILE, World

from hamgr.cluster.memo import Memo


def test_it_is_made_anew_only_when_a_source_has_changed() -> None:
    memo, made = Memo[list[int]](), [[1], [2]]
    first = memo.of((("a",), 1), lambda: made.pop(0))
    assert memo.of((("a",), 1), lambda: made.pop(0)) is first
    assert memo.of((("b",), 1), lambda: made.pop(0)) == [2]


def test_results_do_not_have_the_resources_made_anew_and_an_order_does() -> None:
    world = World.at_rest(FILE)
    before = world.cluster.cib()
    world.lose("n3")
    world.until(lambda: world.cluster.cib().node_states != before.node_states)
    assert world.cluster.cib().resources is before.resources
    world.cluster_state.set_overrides(world.cluster_state.overrides.resource_meta("db", "target-role", "Stopped"))
    assert world.cluster.cib().resources != before.resources
