"""The usage of claims is read from a kubelet that signs its own certificate."""

import json
import ssl
import threading
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
import trustme

from hamgr.kube import volume_stats
from hamgr.kube.volume_stats import KubeletError, Usage, parse_usage, read_usage


def write_summary(*figures):
    """Each pod has the claim `db` and a volume without a claim."""
    scratch = {"name": "tmp", "availableBytes": 1, "capacityBytes": 2}
    pods = [{"volume": [scratch, {"pvcRef": {"name": "db", "namespace": "shop"}, **each}]} for each in figures]
    return json.dumps({"node": {}, "pods": [*pods, {"podRef": {"name": "without-volumes"}}]}).encode()


FULL = write_summary({"availableBytes": 0, "capacityBytes": 20 << 30, "inodes": 100, "inodesFree": 7})
ASKED = "/stats/summary", "Bearer limited"


@contextmanager
def run_kubelet(answer):
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            with suppress(OSError):
                answer(self)

        def log_message(self, *_):
            pass

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    trustme.CA().issue_cert("elsewhere.test").configure_cert(context)
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.handle_request, daemon=True)
        thread.start()
        yield server.server_address
        thread.join(30)


def test_the_figures_come_for_the_given_token():
    def answer(request):
        request.send_response(200 if (request.path, request.headers["Authorization"]) == ASKED else 403)
        request.end_headers()
        request.wfile.write(FULL)

    with run_kubelet(answer) as address:
        assert read_usage(*address, "limited") == {("shop", "db"): Usage(20 << 30, 0, 100, 7)}
    with run_kubelet(answer) as address, pytest.raises(KubeletError, match="needs to get nodes/stats"):
        read_usage(*address, "other")
    with pytest.raises(KubeletError, match="does not answer"):
        read_usage(*address, "limited")


def test_an_answer_that_trickles_is_given_up(monkeypatch):
    def answer(request):
        request.wfile.write(b"HTTP/1.1 200 OK\r\nSlow: ")
        for _ in range(1000):
            request.wfile.write(b"x")
            threading.Event().wait(0.02)
        finished.append(True)

    finished = []
    monkeypatch.setattr(volume_stats, "_ANSWER_S", 0.5)
    with run_kubelet(answer) as address, pytest.raises(KubeletError):
        read_usage(*address, "limited")
    assert not finished


@pytest.mark.parametrize(
    "figures",
    [
        {"availableBytes": 0, "capacityBytes": 100, "usedBytes": 0, "inodes": 0, "inodesFree": 0},  # raw block
        {"availableBytes": 0, "capacityBytes": 0},
        {"capacityBytes": 100, "usedBytes": 100},
    ],
)
def test_figures_that_say_nothing_are_no_full_disk(figures):
    assert parse_usage(write_summary(figures)) == {}


def test_the_newest_figure_of_a_claim_counts():
    new = {"time": "2027-01-01T00:02:00Z", "availableBytes": 1, "capacityBytes": 100}
    old = {"time": "2027-01-01T00:01:00Z", "availableBytes": 50, "capacityBytes": 100}
    assert parse_usage(write_summary(new, old)) == {("shop", "db"): Usage(100, 1)}


@pytest.mark.parametrize("body", [b"<html>", b"[]", write_summary({"availableBytes": "1", "capacityBytes": 10**400})])
def test_an_answer_that_is_no_summary_is_named(body):
    def answer(request):
        request.send_response(200)
        request.end_headers()
        request.wfile.write(body)

    with run_kubelet(answer) as address, pytest.raises(KubeletError, match="cannot read"):
        read_usage(*address, "limited")
