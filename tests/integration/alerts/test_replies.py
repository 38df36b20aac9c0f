"""Webhooks that want a password, ignore a ping, or never end their reply."""

import itertools
import socket
import threading
import time
from contextlib import suppress

import pytest

from hamgr.alerts.delivery import NotDelivered, Webhooks
from hamgr.alerts.directories import Directories
from hamgr.alerts.sender import AlertSender

OK = b"HTTP/1.1 200 OK\r\n"


class Server:
    """Answers one request with the given pieces."""

    def __init__(self, pieces, pause_s=0.0):
        self.request, self.sent = b"", 0
        listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{listener.getsockname()[1]}"
        threading.Thread(target=self._answer, args=(listener, pieces, pause_s), daemon=True).start()

    def _answer(self, listener, pieces, pause_s):
        with listener, listener.accept()[0] as client, suppress(OSError):
            self.request = client.recv(65536)
            for piece in pieces:
                client.sendall(piece)
                self.sent += 1
                time.sleep(pause_s)


@pytest.fixture
def webhooks():
    """Makes a single attempt."""
    closing = threading.Event()
    closing.set()
    return Webhooks(closing)


@pytest.mark.parametrize(
    ("text", "trouble"),
    [(b"OK", None), (b"OK (not found)", "does not know this URL"), (b"OK (rate limited)", "has ignored the request")],
)
def test_a_ping_that_the_service_ignores_is_a_warning(text, trouble):
    server = Server([OK + b"Content-Type: text/plain; charset=utf-8\r\n\r\n", text], 0.05)
    sender = AlertSender("shop", "n1", Directories(()))
    sender.ping(f"http://{server.address}/uuid")
    assert [trouble in each for each in sender.troubles()] == [True] * bool(trouble)


def test_the_user_and_password_in_a_url_are_sent_and_not_shown(webhooks):
    server = Server([b"HTTP/1.1 403 Forbidden\r\n\r\n"])
    with pytest.raises(NotDelivered) as refused:
        webhooks.ping(f"http://jane:s%40cret@{server.address}/hook", 30)
    assert b"\r\nAuthorization: Basic amFuZTpzQGNyZXQ=\r\n" in server.request
    assert str(refused.value) == f"http://{server.address} answered 403"


def test_a_header_that_comes_byte_by_byte_is_a_timeout(webhooks):
    server = Server([OK, *[b"X"] * 600, b": y\r\n\r\n"], 0.05)
    with pytest.raises(NotDelivered, match=r"did not answer within 0\.5 s"):
        webhooks.post(f"http://{server.address}/", {}, 0.5)


def test_a_huge_reply_to_a_chat_message_is_not_read_whole(webhooks):
    server = Server(itertools.chain([OK + b"\r\n"], itertools.repeat(b"x" * 2**20, 400)))
    with pytest.raises(NotDelivered, match="reply may be too large"):
        webhooks.post_chat(f"json://{server.address}/", {"title": "t", "text": "x", "level": "info"}, 30)
    assert server.sent < 200
