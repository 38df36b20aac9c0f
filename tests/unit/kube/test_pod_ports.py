"""What counts as a server's answer."""

import socket
import subprocess
import threading

import pytest
from fixtures.own_network import rerun_in_namespaces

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
    assert dial(listener, lambda _connection: None) is Heard.SILENCE


def test_postgres_is_asked_for_a_login(listener, monkeypatch):
    monkeypatch.setattr(pod_ports, "_POSTGRES_PORT", listener.getsockname()[1])
    heard = []
    assert (
        dial(listener, lambda connection: (heard.append(connection.recv(99)), connection.sendall(b"R"))) is Heard.ANSWER
    )
    assert heard == [b"\0\0\0\x21\0\3\0\0user\0hamgr_reachability\0\0"]


@pytest.mark.parametrize(
    ("name", "answer", "heard"),
    [
        (
            "_POSTGRES_PORT",
            b"E\0\0\0\x40SFATAL\0VFATAL\0C57P03\0Mstarting up\0\0",
            Heard.STARTING,
        ),
        ("_POSTGRES_PORT", b"E\0\0\0\x30SFATAL\0VFATAL\0C28000\0Mno pg_hba.conf entry\0\0", Heard.ANSWER),
        ("_REDIS_PORT", b"-LOADING Redis is loading the dataset in memory\r\n", Heard.STARTING),
        ("_REDIS_PORT", b"-NOAUTH Authentication required.\r\n", Heard.ANSWER),
    ],
)
def test_a_server_that_says_that_it_is_starting_is_told_from_one_that_denies_the_login(
    listener, monkeypatch, name, answer, heard
):
    monkeypatch.setattr(pod_ports, name, listener.getsockname()[1])
    assert dial(listener, lambda connection: (connection.recv(99), connection.sendall(answer))) is heard


@pytest.mark.root
def test_a_closed_port_is_told_from_a_firewall_that_rejects(request):
    if rerun_in_namespaces(request):
        return
    rules = "table inet test { chain input { type filter hook input priority 0; tcp dport 3307 reject; }; }"
    subprocess.run(["nft", rules], check=True)
    assert [dial_pod("127.0.0.1", port) for port in (3306, 3307)] == [Heard.REFUSAL, Heard.SILENCE]
