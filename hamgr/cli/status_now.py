"""The status as it is now, by the quickest way: without click and without etcd's client library.

`hamgr status` is asked every few seconds, by people and by monitoring, and importing takes most of its time. Where this
way does not do, `None` says so, and `hamgr.cli.status` is asked, which can do all and explains what is wrong.
"""

import os
import sys
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
lazy from typing import Any

from hamgr.api.exits import Exit
from hamgr.api.status import OLD_S, REFRESH_S, UNKNOWN, Finding, StatusDoc
from hamgr.cli.connection import resolve, store_config
from hamgr.cli.render.colours import coloured, wanted
from hamgr.cli.render.protected import render_short_status
from hamgr.cli.render.status import render_oneline, render_status
from hamgr.cli.screen import find_width, fitted, wants_short_form
from hamgr.cli.terminal import guard_terminal
from hamgr.store.glance import glance
from hamgr.store.upgrade import parse_status
lazy from hamgr.store.config import StoreConfig

_SIMPLE = {"-s", "--simple"}


def at_once(options: Sequence[str]) -> int | None:
    """`hamgr status` with these options, and its exit code; None: nothing was said, the command itself has to do it."""
    if not set(options) <= {"--full", *_SIMPLE}:
        return None
    try:
        doc = quick_look(store_config(resolve(None)))
        if doc is None:
            return None
        if _SIMPLE & set(options):
            text, code = render_oneline(doc)
            if code == UNKNOWN:  # the command itself waits for the answer
                return None
        else:
            text, code = written(doc, led=True, full="--full" in options), Exit.OK
    except Exception:  # noqa: BLE001 - whatever it is, the command itself meets it again, and says what it is
        return None
    try:
        with guard_terminal():
            print(text, flush=True)
    except BrokenPipeError:  # `hamgr status | head -1`
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
    return code


def quick_look(config: StoreConfig) -> StatusDoc | None:
    """What the present leader has written; None: nobody leads, it has written nothing yet, or this way does not do."""
    seen = glance(config, ("status", "leader"))
    if seen is None or not {"status", "leader"} <= seen[0].keys():
        return None
    try:
        doc = read_status(seen[0]["status"], config.cluster, seen[1])
    except ValueError:
        return None
    return None if successor(doc, seen[0]["leader"]) else doc


def successor(doc: StatusDoc, leader: Any) -> str:
    """The node that leads by the value of the leader key, if another one wrote the document; else empty."""
    node = str(leader.get("node", "")) if isinstance(leader, dict) else ""
    return node if node != doc.leader else ""


def written(doc: StatusDoc, *, led: bool, full: bool) -> str:
    """The text as stdout wants it: a terminal has a width, and colours."""
    if wants_short_form(doc, full=full):
        text = fitted(render_short_status(doc, width=find_width()))
    else:
        text = fitted(render_status(doc, led=led, full=full, width=find_width()))
    return coloured(text) if wanted(sys.stdout.isatty(), os.environ) else text


def read_status(value: Any, cluster: str, alarms: Iterable[str]) -> StatusDoc:
    """The leader's document with what it cannot know itself. Raises ValueError."""
    doc = parse_status(value)
    doc = doc if doc.cluster else replace(doc, cluster=cluster)
    return doc.with_findings((*of_etcd(alarms), *of_age(doc, datetime.now(UTC)), *doc.found))


def of_etcd(alarms: Iterable[str]) -> Iterator[Finding]:
    """etcd's alarms, as a finding. While one is raised leases renew, so somebody leads, but nothing can be written."""
    for name in alarms:
        if name == "FULL":
            text = (
                "hamgr's Secret is nearly full, and soon takes only fences: "
                "switch to profile=etcd (docs/reference/light.md)"
            )
            yield Finding("store-full", text)
            continue
        text = f"etcd has raised the alarm {name}: `etcdctl alarm list`"
        if name == "NOSPACE":
            text = "etcd is full and takes no writes, so nothing can be fenced or moved: run `hamgr compact-etcd`"
        yield Finding("etcd-alarm", text)


def of_age(doc: StatusDoc, now: datetime) -> Iterator[Finding]:
    """That the document is old; a leader that works writes it anew all the time. now: by the clock of this machine."""
    age_s = measure_age_s(doc.updated_at, now)
    if age_s > OLD_S + doc.refresh_s - REFRESH_S:
        text = (
            f"this status is {age_s:.0f} s old: {doc.leader or 'the leader'} cannot write to the store or hangs (see "
            "the log of its hamgrd pod or, with systemd, `journalctl -u hamgrd` there), or the clocks differ"
        )
        yield Finding("status-old", text)


def measure_age_s(at: str, now: datetime) -> float:
    """Return 0 for a time that cannot be read."""
    try:
        return (now - datetime.fromisoformat(at.replace("Z", "+00:00"))).total_seconds()
    except ValueError, TypeError:
        return 0.0
