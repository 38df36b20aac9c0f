"""What would happen, in a few lines: whole resources, not their parts, and for how long they would be away. Pure."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from hamgr.api.spans import span
from hamgr.resources.planner.preview import Foresight

_VERBS = {
    "start": "starts on {dest}",
    "stop": "stops on {source}",
    "move": "moves from {source} to {dest}",
    "recover": "is recovered: from {source} to {dest}",
    "restart": "restarts on {dest}",
    "migrate": "migrates from {source} to {dest} while it runs",
    "reload": "reloads its parameters on {dest} while it runs",
    "promote": "is promoted on {dest}",
    "demote": "is demoted on {source}",
    "re-promote": "is demoted and promoted again on {dest}",
}
_AGAIN = ("move", "recover", "restart")
_INSTANT_MS = 500  # such as a Service, which is down for as long as the roles take to change


def what_happens(seen: Foresight, usual_ms: Mapping[str, int], warm: Mapping[str, Collection[str]]) -> str:
    """A line for each whole that changes; empty: nothing would.

    usual_ms: how long each was away the last time. warm: where those that have pods have a warm standby.
    """
    return "\n".join(dict.fromkeys(_lines(seen, usual_ms, warm)))


def plain(seen: Foresight) -> dict[str, object]:
    """The same for programs."""
    return {"changes": [dict(one) for one in seen.told], "interrupts": list(seen.interrupted)}


def _lines(seen: Foresight, usual_ms: Mapping[str, int], warm: Mapping[str, Collection[str]]) -> Iterator[str]:
    for node in seen.fenced:
        yield f"  {node} is fenced"
    wholes = [one for one in seen.told if "whole" in one]
    again = _find_restarted(wholes)
    promoted_on = {one.get("dest") for one in wholes if one["action"] == "promote"}
    for one in wholes:
        name, instance = str(one["whole"]), f" (instance {one['instance']})" if "instance" in one else ""
        if one["action"] == "start" and (name, one.get("dest")) in again:
            continue  # a new member of a group
        verb = _VERBS.get(str(one["action"]), str(one["action"])).format_map({"source": "", "dest": "", **one})
        blocked = " (BLOCKED: it cannot be done now)" if one.get("blocked") else ""
        comes_back = name in seen.interrupted and name in usual_ms and one["action"] != "stop"
        away = f", down for about {_about(usual_ms[name])}" if comes_back else ""
        if away and name not in warm and one.get("dest") in promoted_on and usual_ms[name] < _INSTANT_MS:
            away = ", down during the switchover"
        elif away and name in seen.in_turn:
            away += ", plus the start of its dependencies and up to 10 s to create the pod"
        elif away and one["action"] == "move" and name in warm and one.get("dest") not in warm[name]:
            away += ", once a parked pod is ready there (up to 10 s, which add to the downtime if no pod can be parked)"
        yield f"  {name} {verb}{instance}{away}{blocked}"
    yield from (f"  {wait.reason}" for wait in seen.postponed)


def _about(took_ms: int) -> str:
    """A span that is only a guess: whole seconds, below two of them tenths."""
    seconds = took_ms / 1000
    return span(round(seconds, 1) if seconds < 2 else round(seconds))


def _find_restarted(wholes: Sequence[Mapping[str, object]]) -> set[tuple[object, object]]:
    """Return each resource that is started again as a whole, with its node."""
    return {(one["whole"], one.get("dest")) for one in wholes if one["action"] in _AGAIN and not one.get("copies")}
