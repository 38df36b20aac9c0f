"""What hamgrd says over HTTP: /metrics for Prometheus, /healthz and /readyz for who looks after processes."""

from __future__ import annotations

import socket
import sys
import threading
from collections.abc import Callable
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import structlog
from prometheus_client import CollectorRegistry
from prometheus_client.exposition import choose_encoder

from hamgr.daemon.liveness import Signs, why_unhealthy, why_unready

log = structlog.get_logger(__name__)

_PATIENCE_S = 10.0  # with a client that has connected and says nothing: it holds a thread and a file


def serve(listen: str, registry: CollectorRegistry, signs: Signs) -> Callable[[], None]:
    """Begin to answer at HOST:PORT; returns what ends it. Raises OSError when the address cannot be had.

    [::] is every address of the machine, of IPv4 as well; without IPv6 in its kernel those alone.
    """
    named, _, port = listen.rpartition(":")
    host = "0.0.0.0" if named == "[::]" and not socket.has_dualstack_ipv6() else named.strip("[]")

    class Server(ThreadingHTTPServer):
        address_family = socket.AF_INET6 if ":" in host else socket.AF_INET

        def handle_error(self, request: object, client_address: Any) -> None:
            """Whoever asks may have stopped waiting, as a scrape does after ten seconds."""
            log.warning("http_not_answered", client=client_address[0], error=repr(sys.exception()))

    class Answers(BaseHTTPRequestHandler):
        timeout = _PATIENCE_S

        def do_GET(self) -> None:
            path = self.path.partition("?")[0]
            if path == "/healthz":
                self._state(why_unhealthy(signs))
            elif path == "/readyz":
                self._state(why_unready(signs))
            elif path in ("/", "/metrics"):
                # Not OpenMetrics: there, hamgr_fences and hamgr_fences_total would be one family with two types.
                encode, kind = choose_encoder("text/plain")
                self._say(HTTPStatus.OK, kind, encode(registry))
            else:
                self._say(HTTPStatus.NOT_FOUND, "text/plain", b"there are /metrics, /healthz and /readyz\n")

        def _state(self, why: str) -> None:
            status = HTTPStatus.SERVICE_UNAVAILABLE if why else HTTPStatus.OK
            self._say(status, "text/plain; charset=utf-8", f"{why or 'ok'}\n".encode())

        def _say(self, status: HTTPStatus, kind: str, body: bytes) -> None:
            self.send_response(status)
            self.send_header("Content-Type", kind)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *args: Any) -> None:
            """A scrape every few seconds is no news."""

    server = Server((host, int(port)), Answers)
    thread = threading.Thread(target=server.serve_forever, name="http", daemon=True)
    thread.start()

    def stop() -> None:
        server.shutdown()
        server.server_close()
        thread.join(timeout=5)

    return stop
