"""Connects to pods without a password, and without counting against a server's limit for aborted connections."""

from __future__ import annotations

import errno
import socket
from contextlib import suppress
from typing import Any

from hamgr.kube.kubelets import Heard

CLOSED_PORT = 9
"""For a pod that declares no port. No server listens on it, so the pod's kernel refuses the connection."""
USER = "hamgr_reachability"

_DIAL_S = 1.5  # long enough for the kernel to repeat a lost SYN
_GREETING_S, _ANSWER_S = 0.5, 3.0
_MYSQL_PORT, _POSTGRES_PORT, _REDIS_PORT = 3306, 5432, 6379
_MYSQL_GREETING = b"\x00\x00\x0a"  # after two bytes of the length: its third, packet 0, protocol 10
_POSTGRES_LOGIN = b"\x00\x03\x00\x00user\x00" + USER.encode() + b"\x00\x00"  # protocol 3.0
_POSTGRES_STARTING = b"\x00C57P03\x00"  # the SQLSTATE cannot_connect_now, which no locale translates
_REDIS_STARTING = b"-LOADING"
_MOST_BYTES = 256
_IP_RECVERR, _IPV6_RECVERR = 11, 25  # of Linux; Python names them only from 3.14
_NO_ROUTE = (errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EHOSTDOWN, errno.ETIMEDOUT)


def dial_pod(address: str, port: int) -> Heard | None:
    """Return ANSWER only if the server reacts. The kernel also accepts connections for a server that hangs.

    Return REFUSAL only if the pod's own kernel seems to refuse. What a firewall or a proxy sends instead is SILENCE.
    Return None if the failure was this machine's own, such as a lack of file descriptors.
    """
    try:
        connection = _open_socket(address)
    except OSError:
        return None
    with connection:
        try:
            connection.connect((address, port))
        except OSError as error:
            return Heard.SILENCE if _has_icmp_error(connection) else _read_failure(error)
        try:
            said = _listen(connection, port)
        except TimeoutError:
            return Heard.SILENCE
        except OSError:
            said = b""
        if said[2:5] == _MYSQL_GREETING:
            _finish_handshake(connection)
    if _POSTGRES_STARTING in said or said.startswith(_REDIS_STARTING):
        return Heard.STARTING
    # A mesh's proxy closes the connection if its database is down. Of any other server, a close is all we can expect.
    return Heard.ANSWER if said or port not in (_MYSQL_PORT, _POSTGRES_PORT) else Heard.SILENCE


def _open_socket(address: str) -> socket.socket:
    """Raises OSError."""
    is_ipv6 = ":" in address
    connection = socket.socket(socket.AF_INET6 if is_ipv6 else socket.AF_INET)
    connection.settimeout(_DIAL_S)
    with suppress(OSError):
        if is_ipv6:
            connection.setsockopt(socket.IPPROTO_IPV6, _IPV6_RECVERR, 1)
        else:
            connection.setsockopt(socket.IPPROTO_IP, _IP_RECVERR, 1)
    return connection


def _has_icmp_error(connection: socket.socket) -> bool:
    """A closed port answers with a reset. A firewall's REJECT sends ICMP, which gives the same errno.

    Linux queues that ICMP message from version 5.8 on.
    """
    connection.setblocking(False)
    try:
        connection.recvmsg(1, 0, getattr(socket, "MSG_ERRQUEUE", 0))
    except OSError:
        return False
    return True


def _listen(connection: socket.socket, port: int) -> bytes:
    """Return the server's first bytes, or none if it closes the connection. Raises OSError."""
    if port == _POSTGRES_PORT:
        connection.sendall((len(_POSTGRES_LOGIN) + 4).to_bytes(4) + _POSTGRES_LOGIN)
    elif port == _REDIS_PORT:
        connection.sendall(b"PING\r\n")
    elif port != _MYSQL_PORT:
        connection.settimeout(_GREETING_S)
        with suppress(TimeoutError):
            return connection.recv(_MOST_BYTES, socket.MSG_PEEK)
        connection.shutdown(socket.SHUT_WR)  # a server that waits for a request then closes its side
    connection.settimeout(_ANSWER_S)
    return connection.recv(_MOST_BYTES, socket.MSG_PEEK)


def reach_pod(address: str, port: int) -> Heard | None:
    """Return how the pod's kernel answers, whatever its processes do. None: as in `dial_pod`."""
    try:
        socket.create_connection((address, port), _DIAL_S).close()
    except OSError as error:
        return _read_failure(error)
    return Heard.ANSWER


def _read_failure(error: OSError) -> Heard | None:
    if isinstance(error, ConnectionRefusedError):
        return Heard.REFUSAL
    return Heard.SILENCE if isinstance(error, TimeoutError) or error.errno in _NO_ROUTE else None


def _finish_handshake(connection: socket.socket) -> None:
    """MariaDB blocks an address after max_connect_errors aborted handshakes. A denied login does not count."""
    import pymysql

    timeouts: dict[str, Any] = dict.fromkeys(("read_timeout", "write_timeout"), _DIAL_S)
    with suppress(Exception):  # the server has answered, whatever PyMySQL makes of that
        login = pymysql.connect(user=USER, ssl_disabled=True, defer_connect=True, **timeouts)
        login.connect(connection)
        login.close()
