"""The one way to read the status for a person: `status`, the other commands and the web page all use `fetch`.

The stored document is only what a leader said last. `fetch` adds a critical finding unless a leader has said it just
now, and `StatusDoc.is_stale` tells a view that nothing in it may look green.
"""

import time
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime

import click

from hamgr.api.codes import NODE_UNHEARD, NOT_CHECKED
from hamgr.api.exits import Exit
from hamgr.api.published import RENEWED_AT, STOPPED
from hamgr.api.status import DRY_RUNS_PER_S, OLD_S, Finding, StatusDoc
from hamgr.cli.exits import CommandError
from hamgr.cli.render.times import day_and_time
from hamgr.cli.status_now import measure_age_s, read_status, successor
lazy from hamgr.store.membership import MEMBERS
lazy from hamgr.store.store import Store

NEW_LEADER = "new-leader"
_HANDOVER_S = 1.0  # in which nobody leads though nothing is wrong: a leader gives way to a better node
_AGAIN_S = 0.1
_QUIET_S = 3.0


def fetch(store: Store) -> tuple[StatusDoc, bool]:
    """The status document and whether there is a leader now. Raises CommandError, StoreError."""
    entries = store.transact(reads=("status", "leader")).entries
    led = "leader" in entries
    if "status" not in entries:
        raise CommandError(_nothing_there(store.config.cluster, led), Exit.NO_OBJECT)
    try:
        doc = read_status(entries["status"].value, store.config.cluster, store.alarms())
        if not led:
            return _unled(doc, store), False
        leader = entries["leader"].value
        return _doubt_silent_leader(leader, _under(leader, doc, store)), True
    except ValueError as error:
        raise CommandError(f"the stored status cannot be read: {error}") from None


def _under(leader: object, doc: StatusDoc, store: Store) -> StatusDoc:
    """The document, with a finding where its writer is gone and the next leader has written none yet. That of one who
    has only given way is as good as a new one."""
    node = successor(doc, leader)
    if not node or store.get(MEMBERS + doc.leader) is not None:
        return doc
    text = (
        f"this status was written by {doc.leader}, whose hamgrd is gone: {node} leads now, and has not published a "
        "status yet (`hamgr events -n 5`)"
    )
    return doc.with_findings((Finding(NEW_LEADER, text, node=doc.leader), *doc.found))


def _doubt_silent_leader(leader: object, doc: StatusDoc) -> StatusDoc:
    """In the store, a dead leader's key expires. In what it has published, only the age of its Lease shows that."""
    renewed_at = leader.get(RENEWED_AT, "") if isinstance(leader, dict) else ""
    silent_s = measure_age_s(renewed_at, datetime.now(UTC))
    if silent_s <= OLD_S:
        return doc
    text = (
        f"hamgr's leader has not reported for {silent_s:.0f} s, so failovers may not work, and your workloads may be "
        "down too. Check the nodes and hamgr's pods, and this machine's clock"
    )
    return doc.with_findings((Finding("status-old", text), *(each for each in doc.found if each.code != "status-old")))


def _unled(doc: StatusDoc, store: Store) -> StatusDoc:
    """The last leader's document, with a first finding that says what keeps the cluster without a leader."""
    members = sorted(key.removeprefix(MEMBERS) for key in store.read(MEMBERS).entries)
    if members:
        why = (
            f"though hamgrd runs on {', '.join(members)}. One of them leads within seconds, unless none can reach the "
            "Kubernetes API server: see `hamgr events -n 5`, and the log of a hamgrd pod (Helm) or `journalctl "
            "-u hamgrd -p warning` (systemd)"
        )
    else:
        why = f"and no hamgrd runs{_explain_absence(doc, store)}"
    text = f"there is no leader, so nothing is decided, moved or fenced, {why}"
    # The usual text of an old status would blame a leader that hangs.
    age = f"this status is from {day_and_time(doc.updated_at)[:19]}"
    found = (replace(each, text=age) if each.code == "status-old" else each for each in doc.found)
    return doc.with_findings((Finding("no-leader", text), *found))


def _nothing_there(cluster: str, led: bool) -> str:
    if led:
        return f"the leader of cluster '{cluster}' has not published a status yet: try again in a second"
    return f"there is nothing about a cluster '{cluster}' in the store: no hamgrd has led it yet, or the name is wrong"


def _explain_absence(doc: StatusDoc, store: Store) -> str:
    """Return the rest of the sentence "no hamgrd runs", with the remedy."""
    with_chart = "`kubectl hamgr doctor` says why its pods do not run"
    with_systemd = "run `systemctl start hamgrd` on the nodes"
    remedy = f"{with_chart} (Helm), or {with_systemd} (systemd)"
    if doc.under_systemd or store.config.in_kubernetes:
        remedy = with_systemd if doc.under_systemd else with_chart
    if stop := _describe_stop(doc, store):
        return f"{stop}: unless you have uninstalled hamgr, {remedy}"
    return f": check whether the nodes are up, because your workloads may be down too. If they are up, {remedy}"


def _describe_stop(doc: StatusDoc, store: Store) -> str:
    """Return a clause on the last hamgrd's goodbye, or "" if a leader has written the status since."""
    entry = store.get(STOPPED)
    if entry is None or not isinstance(entry.value, dict):
        return ""
    at = str(entry.value.get("at", ""))
    if at[:19] < doc.updated_at[:19]:
        return ""
    return f" (the last one stopped on {entry.value.get('node')} at {day_and_time(at)[:19]})"


def fetch_after_handover(store: Store) -> tuple[StatusDoc, bool]:
    """As `fetch`, but wait out the moment in which one leader hands over to the next."""
    until = time.monotonic() + _HANDOVER_S
    while True:
        doc, led = fetch(store)
        changing = not led or any(finding.code == NEW_LEADER for finding in doc.found)
        if not changing or time.monotonic() > until:
            return doc, led
        time.sleep(_AGAIN_S)


def fetch_checked(
    store: Store, is_wanted: Callable[[str], bool] = bool, patience_s: float = 10.0, notice: str = ""
) -> StatusDoc:
    """Return the status once the leader has checked the wanted workloads and resources, or after that time.

    It does not wait for more workloads than the leader could check in that time.
    notice: printed once if the wait takes more than a few seconds.
    """
    began = time.monotonic()
    while True:
        doc, waited_s = fetch_after_handover(store)[0], time.monotonic() - began
        unknown = (each for each in (*doc.found, *doc.notices) if each.code in (NOT_CHECKED, NODE_UNHEARD))
        codes = [each.code for each in unknown if is_wanted(each.resource)]
        if waited_s > patience_s or not codes or codes.count(NOT_CHECKED) > patience_s * DRY_RUNS_PER_S:
            return doc
        if notice and waited_s > _QUIET_S:
            click.echo(notice, err=True)
            notice = ""
        time.sleep(2 * _AGAIN_S)
