"""Connects to pods without a password, and without counting against a server's limit for aborted connections."""

from __future__ import annotations

import errno
import socket
from contextlib import suppress
from typing import Any

from hamgr.kube.kubelets import Heard

CLOSED_PORT = 9
"""No server listens on it, so the pod's kernel refuses the connection. That tests the network and logs nothing."""
USER = "hamgr_reachability"

_DIAL_S = 1.5  # long enough for the kernel to repeat a lost SYN
_GREETING_S = 0.5
_MYSQL_PORT = 3306
_MYSQL_GREETING = b"\x00\x00\x0a"  # after two bytes of the length: its third, packet 0, protocol 10
_NO_ROUTE = (errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EHOSTDOWN, errno.ETIMEDOUT)


def dial_pod(address: str, port: int) -> Heard | None:
    """Return how the pod's kernel answers, which it does however busy the server is.

    Return None if the failure was this machine's own, such as a lack of file descriptors.
    """
    try:
        connection = socket.create_connection((address, port), _DIAL_S)
    except ConnectionRefusedError:
        return Heard.REFUSAL
    except OSError as error:
        return Heard.SILENCE if isinstance(error, TimeoutError) or error.errno in _NO_ROUTE else None
    with connection, suppress(OSError):
        connection.settimeout(_GREETING_S)
        if port == _MYSQL_PORT or connection.recv(5, socket.MSG_PEEK)[2:] == _MYSQL_GREETING:
            _finish_handshake(connection)
    return Heard.ANSWER


def _finish_handshake(connection: socket.socket) -> None:
    """MariaDB blocks an address after max_connect_errors aborted handshakes. A denied login does not count."""
    import pymysql

    timeouts: dict[str, Any] = dict.fromkeys(("read_timeout", "write_timeout"), _DIAL_S)
    with suppress(Exception):  # the server has answered, whatever PyMySQL makes of that
        login = pymysql.connect(user=USER, ssl_disabled=True, defer_connect=True, **timeouts)
        login.connect(connection)
        login.close()
