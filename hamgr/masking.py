"""Secrets are kept out of what people read and pass on: logs, events, reports.

Three things tell one: the name that it goes by (`password=...`), its form (a bearer token, a private key, the password
in a URL), and that it is a value which is known to be one, wherever that turns up.
"""

from __future__ import annotations

import base64
import json
import re
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any
from urllib.parse import quote

MASK = "***"
_SHORTEST = 4
"""A shorter value is masked at its own place alone: everywhere else it is a part of other words."""
_LONG = 8
"""A shorter value is masked where it is a word of its own, a longer one inside of others as well: `-pPASSWORD`."""

# Not `secret` and `secret_key`: agents are told by those which Secret to read.
_NAMES = (
    r"(?:pass(?:word|wd|phrase)?|pwd|token|credentials?|community|authorization"
    r"|client[-_]?secret|(?:api|access|private|encryption|signing|auth)[-_]?key)"
)
_NAME = re.compile(rf".*{_NAMES}s?\Z", re.IGNORECASE)
_PAIR = re.compile(
    rf"""(?P<name>(?<![A-Za-z0-9])[A-Za-z0-9_.-]{{0,60}}?{_NAMES}s?)
         (?P<sign>\\?["']?\s*[:=]\s*)
         (?P<value>\\?"(?:[^"\\]|\\.)*?\\?"|'[^']*'|(?:Bearer|Basic)\s+\S+|[^\s,;{{}}()\[\]"']+)""",
    re.IGNORECASE | re.VERBOSE,
)
_FORMS = (
    (re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\Z)", re.DOTALL), MASK),
    (re.compile(r"\b(Bearer|Basic)\s+[A-Za-z0-9._~+/=-]{8,}", re.IGNORECASE), rf"\1 {MASK}"),
    (re.compile(r"\beyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}(?:\.[A-Za-z0-9_-]*)?"), MASK),  # a JSON web token
    (re.compile(r"(\b[a-z][a-z0-9+.-]{0,20}://[^\s:/@]{0,99}):[^\s/@]+@", re.IGNORECASE), rf"\1:{MASK}@"),
    (re.compile(r"(IDENTIFIED\s+(?:BY|AS|USING)\s+(?:PASSWORD\s+)?)'[^']*'", re.IGNORECASE), rf"\1'{MASK}'"),
    (re.compile(r"(--[a-z-]{0,40}(?:password|passwd|token|secret)\s+)[^\s\"']+", re.IGNORECASE), rf"\1{MASK}"),
)
_URL = re.compile(r"""\b([a-z][a-z0-9+.-]{0,20})://([^\s"'<>]+)""", re.IGNORECASE)
_HOST = re.compile(r"(?:[^/?#]*@)?((?:[\w.-]+|\[[0-9a-fA-F:.]+\])(?::\d+)?)(?:[/?#]|\Z)")
_FENCING_TOKEN = re.compile(r"\d{1,18}\Z")  # hamgr's own, the revision of the leader key, is no secret
_NO_SECRETS = frozenset({"", "true", "false", "null", "none", "yes", "no", MASK})


def hide_url_tokens(text: str) -> str:
    """Cut each URL down to its scheme and host. In other schemes than HTTP, even the host may be a token."""

    def shorten(url: re.Match[str]) -> str:
        host = _HOST.match(url[2]) if url[1].lower() in ("http", "https") else None
        return f"{url[1]}://{host[1] if host else MASK}"

    return _URL.sub(shorten, text)


def is_secret_name(name: str) -> bool:
    """Whether what goes by this name is a secret. A file or an object that has it in it (`password-file`) is none."""
    return _NAME.match(name) is not None


def secrets_in(document: Any, is_secret: Callable[[str], bool] = is_secret_name) -> Iterator[str]:
    """The values that go by a secret's name in a document of plain values, those of containers' variables included."""
    if isinstance(document, Mapping):
        if "value" in document and is_secret(str(document.get("name", ""))):
            yield from _texts(document["value"])
        for name, value in document.items():
            if is_secret(str(name)) and not isinstance(value, Mapping):
                yield from _texts(value)
            else:
                yield from secrets_in(value, is_secret)
    elif isinstance(document, list | tuple):
        for value in document:
            yield from secrets_in(value, is_secret)


def _texts(value: Any) -> Iterator[str]:
    for one in value if isinstance(value, list | tuple) else (value,):
        if not isinstance(one, Mapping) and str(one).lower() not in _NO_SECRETS:
            yield str(one)


class Mask:
    """Takes known values out of texts, however they are written there, and all that looks like a secret."""

    def __init__(self, values: Iterable[str] = ()) -> None:
        known = {value.strip() for value in values}
        ways = {way for value in known if len(value) >= _SHORTEST for way in _ways(value)}
        patterns = [_pattern(way) for way in sorted(ways, key=len, reverse=True)]
        self._known = re.compile("|".join(patterns)) if patterns else None

    def __call__(self, text: str) -> str:
        """The text without secrets."""
        text = self.without_known(text)
        for form, instead in _FORMS:
            text = form.sub(instead, text)
        return _PAIR.sub(_masked_pair, text)

    def document(self, value: Any, name: str = "") -> Any:
        """A document of plain values without secrets. name: what it goes by."""
        if isinstance(value, Mapping):
            return {key: self.document(each, str(key)) for key, each in value.items()}
        if isinstance(value, list | tuple):
            return [self.document(each, name) for each in value]
        if is_secret_name(name) and not _is_no_secret(name, str(value)):
            return MASK
        return self(value) if isinstance(value, str) else value

    def without_known(self, text: str) -> str:
        """The text without the known values; what only looks like a secret stays."""
        return text if self._known is None else self._known.sub(MASK, text)


def _ways(value: str) -> Iterator[str]:
    """How a value can be written: as it is, in JSON, in a URL, in base64."""
    yield from (value, json.dumps(value)[1:-1], json.dumps(value, ensure_ascii=False)[1:-1], quote(value, safe=""))
    if len(value) >= _LONG:
        yield from (base64.b64encode(text.encode()).decode().rstrip("=") for text in (value, f"{value}\n"))


def _pattern(way: str) -> str:
    inside = len(way) >= _LONG and not way.isdigit()
    return re.escape(way) if inside else rf"(?<![A-Za-z0-9]){re.escape(way)}(?![A-Za-z0-9])"


def _is_no_secret(name: str, value: str) -> bool:
    """Of what a secret's name stands before: whether it says nothing, or is a fencing token."""
    return value.lower() in _NO_SECRETS or (name.lower().endswith("token") and _FENCING_TOKEN.match(value) is not None)


def _masked_pair(found: re.Match[str]) -> str:
    name, value = found["name"], found["value"]
    if _is_no_secret(name, value.strip("\\\"'")):
        return found[0]
    lead = value[: len(value) - len(value.lstrip("\\\"'"))]
    tail = value[len(value.rstrip("\\\"'")) :]
    return f"{name}{found['sign']}{lead}{MASK}{tail}"


# --- what this process has read ----------------------------------------------------------------------------------

_SECRETS_KEPT = 200
_HARMLESS = re.compile(r"(.*[-_.])?(user|username|login|host|port|database|db|ca\.crt|tls\.crt)\Z", re.IGNORECASE)


class ReadSecrets:
    """The values of the Secrets that a process has read: nothing that it writes has them in it. Thread-safe."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._values: dict[str, frozenset[str]] = {}
        self._mask = Mask()

    def remember(self, name: str, data: Mapping[str, Any]) -> None:
        """Take a Secret's `data`, base64 as the API server has it. Who logs in, and where, is no secret."""
        found = frozenset(_decoded(value) for key, value in data.items() if not _HARMLESS.match(key))
        with self._lock:
            before = self._values.pop(name, frozenset())
            self._values[name] = before | found  # what was valid until now is still one
            if not found <= before:
                for oldest in list(self._values)[:-_SECRETS_KEPT]:
                    del self._values[oldest]
                self._mask = Mask(value for values in self._values.values() for value in values)

    def values(self) -> frozenset[str]:
        """All of them."""
        with self._lock:
            return frozenset().union(*self._values.values())

    def masked(self, text: str) -> str:
        """The text without their values."""
        return self._mask.without_known(text)


def _decoded(value: Any) -> str:
    try:
        return base64.b64decode(str(value)).decode()
    except ValueError:  # binary: it gets into no text
        return ""


READ = ReadSecrets()
"""Those of this process."""
