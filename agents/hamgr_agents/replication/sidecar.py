"""Query the scripts at an instance's copy port, for example about a copy's progress or the divergence ledger.

The ledger is the directory `hamgr-saved` on the instance's disk: transactions that the set went on without, as SQL.
"""

import hashlib
import re
import socket
import ssl
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field

from hamgr_agents.replication.gtid import BinlogState
from hamgr_agents.sql import tls_context

_ANSWER_S = 1.0
_LINE = 1000
_LISTED = 10  # as in donor.sh
_ESCAPED = re.compile("@(00[2-7][0-9a-f])")  # punctuation in the name of a table's file
_PHASES = {"receiving": "{} MiB received", "preparing": "{} MiB received, being prepared"}


@dataclass(frozen=True, slots=True)
class Sidecar:
    """How to reach a sidecar. key: the replicas' password. ca, identity (certificate and key): PEM; empty: no TLS."""

    host: str
    port: int
    key: str = field(repr=False)
    ca: str = field(repr=False, default="")
    identity: str = field(repr=False, default="")


@dataclass(frozen=True, slots=True)
class Summary:
    """One file of the ledger. count: its transactions, or None if there is no such file. text: empty without any."""

    count: int | None = None
    text: str = ""


@dataclass(frozen=True, slots=True)
class DiskSpace:
    """Sizes in bytes. logs_since: when the oldest binary log began, in seconds since the epoch; 0 if unknown."""

    size: int
    free: int
    logs_since: int = 0


@dataclass(frozen=True, slots=True)
class SystemTables:
    """The lines that system_tables.sh prints. All are empty for the sidecar of an earlier release."""

    release: str
    state: str
    error: str


def copy_progress(host: str, port: int) -> str:
    """Return the progress of the copy that the pod at this address receives, or "" if it reports none."""
    try:
        with socket.create_connection((host, port), _ANSWER_S) as connection:
            found = re.fullmatch(rb"(receiving|preparing) (\d+)\n", connection.recv(_LINE))
    except OSError:
        return ""
    return "" if found is None else _PHASES[found[1].decode()].format(int(found[2]))


def ledger_entry(sidecar: Sidecar, name: str, beyond: BinlogState | None = None) -> Summary | None:
    """Summarize `hamgr-saved/NAME.sql` by GTIDs and tables, without data. Return None while it is being written.

    beyond: the primary's state. If the file does not exist, it is created from the binary log beyond that state. Raises
    OSError, ValueError.
    """
    count, gtids, tables = _ask(sidecar, f"{'list' if beyond is None else 'save'} {name} {beyond or ''}", 3)
    if count == "saving":
        return None
    if count == "failed":
        raise OSError(f"hamgr-saved/{name}.sql could not be made: the log of container hamgr-donor says why")
    if not int(count):
        return Summary(None if gtids == "absent" else 0)
    listed = ", ".join([*gtids.split(), *(["..."] if int(count) > _LISTED else [])])
    where = f" on {', '.join(tables.split())}" if tables else ""
    text = f"{count} transaction{'' if count == '1' else 's'} ({listed}){where}, kept in hamgr-saved/{name}.sql"
    return Summary(int(count), text)


def ignored_init_file(sidecar: Sidecar) -> str:
    """Return the init_file of the server's my.cnf. Empty: it has none, or the pod is too old to say. Raises OSError."""
    return _ask(sidecar, "init-file", 1)[0]


def ask_about_system_tables(sidecar: Sidecar, *, upgrade: bool = False) -> SystemTables:
    """Return the state of the server's system tables. Raises OSError.

    upgrade: whether to begin an upgrade, unless one is running.
    """
    return SystemTables(*_ask(sidecar, "tables upgrade" if upgrade else "tables", 3))


def measure_disk(sidecar: Sidecar) -> DiskSpace:
    """Return the space of the file system with the data directory. Raises OSError, ValueError."""
    blocks, since = _ask(sidecar, "space", 2)
    block_size, total, free = map(int, blocks.split())
    return DiskSpace(total * block_size, free * block_size, int(since or 0))


def list_damaged_tables(sidecar: Sidecar, crashes: int) -> tuple[int, list[str]]:
    """Return how many tables a crash may have damaged, and the first of them. Raises OSError, ValueError.

    crashes: how often the server's container was restarted, or 0 if its last run ended cleanly.
    """
    count, names = _ask(sidecar, f"damage {crashes}", 2)
    return int(count), [_ESCAPED.sub(lambda found: chr(int(found[1], 16)), name) for name in names.split()]


def _ask(sidecar: Sidecar, request: str, lines: int) -> list[str]:
    with (
        _send_request(sidecar, request) as connection,
        connection.makefile(encoding="utf-8", errors="replace") as stream,
    ):
        return [stream.readline(_LINE).strip() for _ in range(lines)]


@contextmanager
def _send_request(sidecar: Sidecar, request: str) -> Iterator[socket.socket]:
    """Yield the connection on which the answer comes. Raises OSError."""
    with ExitStack() as stack:
        connection = stack.enter_context(socket.create_connection((sidecar.host, sidecar.port), _ANSWER_S))
        if sidecar.ca:
            connection = stack.enter_context(_make_tls_context(sidecar).wrap_socket(connection))
        with connection.makefile(encoding="utf-8", errors="replace") as stream:
            nonce = stream.readline(_LINE).strip()
        proof = hashlib.sha256(f"{nonce}{sidecar.key}{nonce}".encode()).hexdigest()
        connection.sendall(f"{proof} {request}\n".encode())
        yield connection


def _make_tls_context(sidecar: Sidecar) -> ssl.SSLContext:
    context = tls_context(sidecar.ca)
    with tempfile.TemporaryFile("w", dir="/dev/shm") as file:  # ssl reads only files, and a key must not reach a disk
        file.write(sidecar.identity)
        file.flush()
        context.load_cert_chain(f"/proc/self/fd/{file.fileno()}")
    return context
