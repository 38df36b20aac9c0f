"""Schedules in which a pair's primary recovers on another node, and faults that disturb this."""

import random
from dataclasses import replace
from typing import Any

from hamgr_sandbox.campaign.schedule import ACTIVE, LEADER, Fault, Kind, Schedule, for_a_set

_LOSSES = 0.6  # the share of schedules that begin with the loss of the primary's node
_LOSS_AT_S = 1.5  # the clients on the primary's node write by then
_FENCED_AT_S = 4.0


def draw_with_node_loss(seed: int) -> Schedule:
    """Return the schedule of a seed. Its usual faults follow the loss."""
    usual, chance = for_a_set(seed), random.Random(f"loss of {seed}")
    if chance.random() >= _LOSSES or any(fault.when_alone for fault in usual.faults):
        return usual
    lasts_s = round(chance.uniform(7.0, 11.0), 2)
    crash = Fault(Kind.NODE_CRASHED, _LOSS_AT_S, lasts_s, ACTIVE)
    loss = chance.choice((crash, replace(crash, kind=Kind.PARTITIONED, peer="all", direction="both")))
    recovers_at_s = round(_FENCED_AT_S + chance.uniform(2.0, 12.0), 2)
    opening = chance.choice(
        (
            [loss],
            [Fault(Kind.LOG_DAMAGED, _LOSS_AT_S, where=ACTIVE), loss],
            [loss, Fault(Kind.HAMGRD_KILLED, recovers_at_s, where=LEADER)],
            [loss, Fault(Kind.HAMGRD_FROZEN, recovers_at_s, 5.0, LEADER)],
        )
    )
    delay_s = _FENCED_AT_S + chance.uniform(2.0, 6.0)
    later = (replace(fault, at_s=round(fault.at_s + delay_s, 2)) for fault in usual.faults)
    return replace(usual, faults=tuple(sorted((*opening, *later), key=lambda fault: fault.at_s)))


def delay_recovery(workload: dict[str, Any], seconds: int) -> None:
    """Make the workload's MariaDB start this much later after a crash, as a large one does."""
    pod = workload["spec"]["template"]["spec"]
    wait = f"if [ -e /var/lib/mysql/ibtmp1 ]; then sleep {seconds}; fi"  # a clean shutdown removes this file
    start = 'exec /bin/sh /usr/local/bin/*entrypoint* mariadbd "$@"'  # the back ends' images name it differently
    pod["containers"][0]["command"] = ["sh", "-c", f"{wait}; {start}", "--"]
    pod["terminationGracePeriodSeconds"] = 5
