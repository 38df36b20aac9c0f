"""Keeps the status document small enough for the store."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any

from hamgr.api.status import MOST_OF_A_KIND
from hamgr.store.values import encode

_MAX_TEXT = 2000  # characters of one text
_MAX_BYTES = 1_000_000  # etcd takes 1.5 MB in one request
_KEPT = {  # entries of each list, in the order in which the lists are cut
    "fencing": 5,
    "failed": 5,
    "failcounts": 0,
    "bans": 0,
    "notices": 5,
    "disks": 0,
    "dumps": 0,
    "warnings": 5,
    "findings": 5,
    "protected": 0,
    "adopted": 0,
    "resources": 0,
    "nodes": 0,
}


def bounded(value: Any, max_bytes: int = _MAX_BYTES) -> Any:
    """Cut long texts, then the texts of frequent notices, then whole lists. Only the last step can hide an obstacle."""
    if len(encode(value := _cut_texts(value))) <= max_bytes:
        return value
    value["notices"] = list(_abridge_notices(value.get("notices", ())))
    for field, most in _KEPT.items():
        if len(encode(value)) <= max_bytes:
            break
        if (count := len(value.get(field, ()))) > most:
            note = f"the status is too large to store: of {count} entries under {field} {most} are shown"
            value[field] = value[field][:most]
            value["findings"] = [{"code": "status-too-large", "text": note}, *value.get("findings", ())]
            value["warnings"] = [note, *value.get("warnings", ())]
    return value


def _abridge_notices(notices: Iterable[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    counts = Counter[str]()
    for notice in notices:
        counts[code := notice["code"]] += 1
        if counts[code] <= MOST_OF_A_KIND:
            yield notice
        else:  # its data may repeat a part of its text
            without_data = {key: value for key, value in notice.items() if key != "data"}
            yield without_data | {"text": f"{code} (docs/reference/warnings.md)"}


def _cut_texts(value: Any) -> Any:
    if isinstance(value, str):
        return value if len(value) <= _MAX_TEXT else value[: _MAX_TEXT - 3] + "..."
    if isinstance(value, dict):
        return {key: _cut_texts(entry) for key, entry in value.items()}
    return [_cut_texts(entry) for entry in value] if isinstance(value, list) else value
