"""Records report snapshots with the actions planned from them. In a checkout of the release:

    PYTHONPATH=.:agents:tests python PATH/TO/record_snapshots.py > snapshots.json

The release's own simulated cluster supplies the situations.
"""

import contextlib
import json
import sys
from dataclasses import replace

from fixtures.day_world import SetDay, file_with
from fixtures.leader_world import World

from hamgr.cib import history
from hamgr.masking import Mask, is_secret_name
from hamgr.resources.planner import codec
from hamgr.resources.planner.redaction import redact_snapshot
from hamgr.resources.planner.stages import plan


def make_snapshots():
    world, node = World.serving()
    yield "idle", world.leader.resources.observe()
    world.lose(node)
    world.advance()
    crashed = world.leader.resources.recent_snapshots[world.transitions.run.number]
    yield "host-crash", crashed
    (target,) = {each.node for each in plan(crashed).runnable.actions if (each.task, each.resource) == ("start", "db")}
    bars = {"db": {target: "its disk is in another zone"}}
    yield "barred-node", replace(crashed, records=replace(crashed.records, bars=bars))
    day = SetDay(file_with("pair"))
    day.rest()
    ((_, node),) = day.masters()
    pair = day.leader.resources.observe()
    yield "lost-primary", pair.with_states([history.member_lost(pair.records.state(node))])


def record(snapshot):
    redacted = redact_snapshot(snapshot, Mask([]), is_secret_name)
    actions = sorted(
        f"{each.task} {each.resource} {each.node}" for each in plan(redacted).runnable.actions if each.node
    )
    return {"actions": actions, "snapshot": codec.encode(redacted)}


if __name__ == "__main__":
    with contextlib.redirect_stdout(sys.stderr):
        lines = [f'"{name}": {json.dumps(record(snapshot))}' for name, snapshot in make_snapshots()]
    print("{", ",\n".join(lines), "}", sep="\n")
