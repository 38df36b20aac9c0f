"""The applied cluster file and those before it, as commands read and replace them."""

import socket
import time
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime

from hamgr.api.exits import Exit
from hamgr.api.names import unknown
from hamgr.cli.exits import CommandError
from hamgr.cli.last_status import last_status
from hamgr.store.errors import CompareFailed, StoreError
from hamgr.store.format import check_format
from hamgr.store.requests import find_user_name
from hamgr.store.revisions import CONFIG, Revision, current, history, owner
from hamgr.store.store import Store

_STATUS_WAIT_S = 3.0
_POLL_S = 0.05


def revision(store: Store, number: int) -> Revision:
    """One of those that are kept. Raises CommandError."""
    found = {one.number: one for one in history(store)}
    if number not in found:
        raise CommandError(unknown("revision", str(number), map(str, found)), Exit.NO_OBJECT)
    return found[number]


def require_ours(store: Store) -> None:
    """Raises CommandError when the cluster file is kept in a ConfigMap, which would undo what a command changes."""
    if place := owner(store):
        raise CommandError(
            f"nothing was changed: the cluster file is kept in ConfigMap {place}. Change it at its source (Git, by "
            "Argo CD or Flux); `hamgr config diff FILE` shows what a change would do",
            Exit.NO_PERMISSION,
        )


def write(
    store: Store, before: Revision | None, text: str, file: str, released: tuple[str, str] | None = None
) -> Revision:
    """Put a cluster file in force in place of `before`. Raises CommandError when another one is by now, StoreError."""
    check_format(store)
    new = Revision(
        number=1 if before is None else before.number + 1,
        text=text,
        by=f"{find_user_name()}@{socket.gethostname()}",
        at=datetime.now(UTC).isoformat(timespec="seconds"),
        file=file,
        released=released,
    )
    if before is not None:  # kept before it is replaced; each alone fits into a request, both might not
        store.transact(puts={before.key: before.document()}, deletes=(before.oldest,))
    try:
        mod_revision = store.compare_and_put(CONFIG, new.document(), before.mod_revision if before else 0)
    except CompareFailed:
        raise stale(store, before) from None
    _await_status(store, new.number)
    return replace(new, mod_revision=mod_revision)


def _await_status(store: Store, number: int) -> None:
    """Give the leader time to publish a status with this revision: the next command may look up names in it."""
    deadline = time.monotonic() + _STATUS_WAIT_S
    with suppress(StoreError):  # the file is applied in any case
        while time.monotonic() < deadline and store.get("leader") and last_status(store).revision < number:
            time.sleep(_POLL_S)


def stale(store: Store, before: Revision | None) -> CommandError:
    """That somebody else has changed it since it was read."""
    now = current(store)
    since = f"since revision {before.number} was read" if before else "in the meantime"
    who = f": it is revision {now.number} by {now.by} now" if now else ""
    text = (
        f"nothing was applied: the cluster file was changed {since}{who}. `hamgr config diff` shows how yours differs"
    )
    return CommandError(text, Exit.UNAVAILABLE)
