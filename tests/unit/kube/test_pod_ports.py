"""What counts as a server's answer."""

import socket
import threading

import pytest

from hamgr.kube import pod_ports
from hamgr.kube.kubelets import Heard
from hamgr.kube.pod_ports import dial_pod, reach_pod


@pytest.fixture
def listener():
    with socket.create_server(("127.0.0.1", 0)) as made:
        made.settimeout(10)
        yield made


def dial(listener, serve):
    def accept():
        with listener.accept()[0] as connection:
            serve(connection)

    server = threading.Thread(target=accept)
    server.start()
    try:
        return dial_pod(*listener.getsockname())
    finally:
        server.join()


def test_a_connection_that_only_the_kernel_accepts_is_no_answer_but_shows_a_working_network(listener, monkeypatch):
    monkeypatch.setattr(pod_ports, "_ANSWER_S", 0.1)
    assert dial_pod(*listener.getsockname()) is Heard.SILENCE
    assert reach_pod(*listener.getsockname()) is Heard.ANSWER


def test_a_greeting_is_an_answer(listener):
    assert dial(listener, lambda connection: connection.sendall(b"220 ready\r\n")) is Heard.ANSWER


def test_a_server_that_waits_for_a_request_answers_by_closing(listener):
    assert dial(listener, lambda connection: connection.recv(1)) is Heard.ANSWER


def test_a_proxy_that_closes_the_connection_to_a_database_is_no_answer(listener, monkeypatch):
    monkeypatch.setattr(pod_ports, "_MYSQL_PORT", listener.getsockname()[1])
    assert dial(listener, lambda _connection: None) is Heard.REFUSAL


def test_postgres_is_asked_for_a_login(listener, monkeypatch):
    monkeypatch.setattr(pod_ports, "_POSTGRES_PORT", listener.getsockname()[1])
    heard = []
    assert (
        dial(listener, lambda connection: (heard.append(connection.recv(99)), connection.sendall(b"R"))) is Heard.ANSWER
    )
    assert heard == [b"\0\0\0\x21\0\3\0\0user\0hamgr_reachability\0\0"]
