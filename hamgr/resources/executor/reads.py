"""How an instance's attributes store whether it serves reads.

`READS` has `yes`, or the reason why not. Decisions depend on one of those reasons, so `READS_CODE` has a code beside
it. Version 0.9 knows only `READS`, and compares the sentence.
"""

from collections.abc import Mapping
from enum import Enum, auto

from hamgr.resources.executor.sets import READS, READS_CODE

# Keep this wording while 0.9 may lead. With another, it would restart a demoted primary as if nobody relied on it.
WAITS_FOR_ROUTING = "it was demoted, and hamgr disconnects the clients that are still routed to it"
"""The reason that an agent reports. `describe_reads` has the wording for people."""
_ROUTING_CODE = "waits-for-routing"


class ReadsCode(Enum):
    UNKNOWN = auto()  # its agent has said nothing
    SERVES = auto()
    WAITS_FOR_ROUTING = auto()  # it serves none yet, and nothing speaks against the replica itself
    UNFIT = auto()  # it serves none, for the reason that its agent has stored


def add_reads_code(instance: str, reported: Mapping[str, str | None]) -> Mapping[str, str | None]:
    """Return the attributes of an agent's result with the code of its reason. Any other reason removes the code."""
    if f"{READS}{instance}" not in reported:
        return reported
    code = _ROUTING_CODE if reported[f"{READS}{instance}"] == WAITS_FOR_ROUTING else None
    return {**reported, f"{READS_CODE}{instance}": code}


def read_reads_code(instance: str, attributes: Mapping[str, str]) -> ReadsCode:
    """attributes: of the instance's node."""
    reason = attributes.get(f"{READS}{instance}")
    if reason is None:
        return ReadsCode.UNKNOWN
    if reason == "yes":  # before the code, which a leader of 0.9 does not remove
        return ReadsCode.SERVES
    if attributes.get(f"{READS_CODE}{instance}") == _ROUTING_CODE or reason == WAITS_FOR_ROUTING:
        return ReadsCode.WAITS_FOR_ROUTING
    return ReadsCode.UNFIT


def describe_reads(instance: str, attributes: Mapping[str, str]) -> str:
    """Return why an instance serves no reads. It is empty if it serves them, or if that is not known."""
    match read_reads_code(instance, attributes):
        case ReadsCode.WAITS_FOR_ROUTING:
            return "it was demoted, and hamgr disconnects the clients that are still routed to it"
        case ReadsCode.UNFIT:
            return attributes[f"{READS}{instance}"]
        case _:
            return ""
