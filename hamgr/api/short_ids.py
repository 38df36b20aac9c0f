"""Shortens Kubernetes' long identifiers in a text for people. JSON output and the event log keep them whole."""

from __future__ import annotations

import re

_COMMAND = r"(`[^`]*`)"
_UID = r" \(UID [0-9a-f-]{36}\)"
_ATTACHMENT = r"\b(csi-[0-9a-f]{8})[0-9a-f]{56}\b"
_ANY = re.compile(f"{_COMMAND}|{_UID}|{_ATTACHMENT}")


def shorten_ids(text: str) -> str:
    """Drop UIDs and abbreviate the names of VolumeAttachments, except in a command, which someone may paste."""
    return _ANY.sub(lambda found: found[1] or (f"{found[2]}..." if found[2] else ""), text)
