"""Every key that hamgr uses in etcd is in the table of docs/develop/store.md, and no other."""

import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
WHOLE_KEYS = {
    "activity",
    "config",
    "deposed",
    "disks",
    "drill",
    "format",
    "heartbeat-key",
    "kubernetes",
    "leader",
    "notified",
    "notified-store",
    "protected",
    "reached",
    "reminded",
    "schedules",
    "snapshots",
    "status",
    "stopped",
    "warned",
    "writes",
}


def documented() -> set[str]:
    """The keys of the table, without what stands in capitals for a name."""
    section = (ROOT / "docs/develop/store.md").read_text().partition("## Keys")[2].partition("\n## ")[0]
    cells = [line.split("|")[1] for line in section.splitlines() if line.startswith("| `")]
    return {re.sub(r"[A-Z].*", "", key) for cell in cells for key in re.findall(r"`([^`]+)`", cell)}


def used() -> set[str]:
    """The public constants of the code that are such keys, or what keys begin with."""
    texts = [path.read_text() for path in (ROOT / "hamgr").rglob("*.py")]
    constants = {value for text in texts for value in re.findall(r'^[A-Z][A-Z_]* = "([a-z/-]+)"', text, re.MULTILINE)}
    return {value for value in constants if value.endswith("/") or value.startswith("state/") or value in WHOLE_KEYS}


def test_the_table_of_keys_is_complete() -> None:
    assert used() - documented() - {"state/"} == set()
    assert documented() - used() == set()
