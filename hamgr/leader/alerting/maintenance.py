"""States where maintenance is on, so that people are reminded of it. Pure."""

from collections.abc import Iterator
from functools import partial

from hamgr.api.conditions import TROUBLE, WELL, Condition, Occasion
from hamgr.api.status import StatusDoc

FIRST_S = 2 * 3600.0
NEXT_S = 24 * 3600.0
_CLUSTER = ""  # in place of a node's name


def list_maintenance_conditions(status: StatusDoc) -> Iterator[Condition]:
    if not status.nodes:  # this leader has no configuration yet, and so knows of no maintenance
        return
    places = {each.name: each.maintenance for each in status.nodes} | {_CLUSTER: status.maintenance}
    for node, is_on in places.items():
        key = f"maintenance/{node}"
        if not is_on:
            yield Condition(key, WELL)
            continue
        text = partial(_describe, node)
        yield Condition(
            key, TROUBLE, "maintenance_reminder", text, node=node, after_s=FIRST_S, repeat_s=NEXT_S, is_logged=False
        )


def _describe(node: str, occasion: Occasion) -> str:
    hours = int(occasion.lasts_s // 3600)
    duration = f"{hours} hours" if hours < 48 else f"{hours // 24} days"
    if node == _CLUSTER:
        return f"maintenance has been on for {duration}, so nothing fails over. End it with `hamgr maintenance off`"
    return (
        f"node {node} has been in maintenance for {duration}, so nothing fails over from it. "
        f"End that with `hamgr maintenance off {node}`"
    )
