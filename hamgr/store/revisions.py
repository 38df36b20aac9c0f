"""The cluster file in etcd: the one in force, those before it, and who keeps it, if not the operators.

The key `config` has the one in force. What it replaces is kept below `revisions/`, the last 49.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from hamgr.store.store import Store

CONFIG = "config"
REVISIONS = "revisions/"
CONFIG_OWNER = "state/config-owner"
"""NAMESPACE/NAME of the ConfigMap that the leader takes the cluster file from; absent: operators apply it."""
_KEPT = 50
# Version 0.9 parses this sentence in `file`, and drops the key `released`. Keep it while 0.9 may share the store.
_RELEASE_IN_0_9 = "release {workload} -n {namespace}"
_RELEASE = re.compile(_RELEASE_IN_0_9.format(workload=r"(\S+)", namespace=r"(\S+)"))


@dataclass(frozen=True, slots=True)
class Revision:
    """An applied cluster file. number: 1 is the first; mod_revision: etcd's, of the one in force, else 0.

    released: the namespace and KIND/NAME of the workload that `release` has removed with this revision.
    """

    number: int
    text: str
    by: str = ""
    at: str = ""
    file: str = ""
    mod_revision: int = 0
    released: tuple[str, str] | None = None

    @property
    def key(self) -> str:
        """Where it is kept once another one is in force."""
        return f"{REVISIONS}{self.number:06d}"

    @property
    def oldest(self) -> str:
        """The key that is not kept any more once this revision has its own."""
        return f"{REVISIONS}{self.number - _KEPT + 1:06d}"

    def document(self) -> dict[str, object]:
        """As etcd has it."""
        document: dict[str, object] = {
            "text": self.text,
            "file": self.file,
            "applied_by": self.by,
            "applied_at": self.at,
            "revision": self.number,
        }
        if self.released is not None:
            document["released"] = list(self.released)
        return document


def describe_release(namespace: str, workload: str) -> str:
    """Return the `file` of the revision that releases a workload. workload: KIND/NAME."""
    return _RELEASE_IN_0_9.format(workload=workload, namespace=namespace)


def current(store: Store) -> Revision | None:
    """The cluster file in force; None: none was applied yet. Raises StoreError."""
    entry = store.get(CONFIG)
    if entry is None:
        return None
    return _read(entry.value if isinstance(entry.value, Mapping) else {}, entry.mod_revision)


def history(store: Store) -> list[Revision]:
    """All that are kept, the one in force last. Raises StoreError."""
    now = current(store)
    past = [_read(value) for _, value in sorted(store.read(REVISIONS).values.items()) if isinstance(value, Mapping)]
    return [*(one for one in past if now is None or one.number != now.number), *([now] if now is not None else [])]


def owner(store: Store) -> str:
    """The ConfigMap that the cluster file is kept in; empty: operators apply it. Raises StoreError."""
    entry = store.get(CONFIG_OWNER)
    return entry.value if entry is not None and isinstance(entry.value, str) else ""


def _read(value: Mapping[str, object], mod_revision: int = 0) -> Revision:
    number = value.get("revision")
    text, by, at, file = (str(value.get(key, "")) for key in ("text", "applied_by", "applied_at", "file"))
    return Revision(number if type(number) is int else 0, text, by, at, file, mod_revision, _read_released(value))


def _read_released(value: Mapping[str, object]) -> tuple[str, str] | None:
    match value.get("released"):
        case [str(namespace), str(workload)]:
            return namespace, workload
    found = _RELEASE.fullmatch(str(value.get("file", "")))
    return (found[2], found[1]) if found else None
