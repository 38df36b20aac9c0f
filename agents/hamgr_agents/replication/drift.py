"""Settings on which an acknowledgement rests, and that somebody has changed at run time: they are set back."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from hamgr_agents.replication.group import Group
from hamgr_agents.replication.settings import DURABLE, server_settings
from hamgr_agents.replication.tending import TURN_S
from hamgr_agents.sql import Session, writing

_NAMES = {name.replace("-", "_"): server_settings()[name] for name in DURABLE}


def drifted(session: Session) -> dict[str, str]:
    """Those that are not what the server was started with, and what they are."""
    (row,) = session.rows("SELECT " + ", ".join(f"@@{name}" for name in _NAMES))
    return {name: str(now) for (name, value), now in zip(_NAMES.items(), row, strict=True) if str(now) != str(value)}


def told(drift: Mapping[str, str]) -> str:
    """What was found, for people."""
    return "somebody has set " + " and ".join(f"{name} = {value}" for name, value in drift.items())


def set_back(group: Group, drift: Mapping[str, str]) -> None:
    """A master may have acknowledged alone meanwhile: that is on record first, until a replica has everything.

    Raises what sessions raise.
    """
    if any(name.startswith("rpl_semi_sync") for name in drift):
        group.update(lambda now: replace(now, alone=now.alone or told(drift)) if now.master == group.me else now)
    with writing(group.locate(group.me), group.admit, TURN_S) as session:
        session.run("SET " + ", ".join(f"GLOBAL {name} = %s" for name in drift), *(_NAMES[name] for name in drift))
