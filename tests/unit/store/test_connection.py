"""How members that failed are avoided, whatever the wall clock does."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import grpc
import pytest

from hamgr.store.config import Address, StoreConfig
from hamgr.store.connection import AVOID_FAILED_S, Connection, Endpoint
from hamgr.store.errors import StoreUnavailable


@pytest.fixture
def endpoint() -> Endpoint:
    return Endpoint(Address("127.0.0.1", 1, tls=False), None, AVOID_FAILED_S)


def test_a_failed_member_is_avoided_for_a_while(endpoint: Endpoint, monkeypatch: pytest.MonkeyPatch) -> None:
    assert not endpoint.is_failed()
    endpoint.fail()
    assert endpoint.is_failed()
    with pytest.raises(ValueError, match="failed a moment ago"):
        endpoint.use()
    later = time.monotonic() + AVOID_FAILED_S
    monkeypatch.setattr(time, "monotonic", lambda: later)
    assert not endpoint.is_failed()


@pytest.mark.parametrize("jump_s", [-3600.0, 3600.0])
def test_a_jump_of_the_wall_clock_changes_nothing(
    endpoint: Endpoint, monkeypatch: pytest.MonkeyPatch, jump_s: float
) -> None:
    wall = time.time()
    endpoint.fail()
    monkeypatch.setattr(time, "time", lambda: wall + jump_s)
    assert endpoint.is_failed()
    endpoint.forgive()
    assert not endpoint.is_failed()
    assert endpoint.use() is endpoint.channel


def test_a_closed_connection_says_so() -> None:
    connection = Connection(StoreConfig(("http://127.0.0.1:1",)))
    connection.close()
    with pytest.raises(StoreUnavailable, match="connection to the store is closed"):
        connection.call(lambda client: client.get("x"))


def test_calls_go_to_the_member_that_answered_a_probe_first():
    connection = Connection(StoreConfig(tuple(f"http://127.0.0.1:{port}" for port in (1, 2, 3))))
    for index in (1, 0, 2):
        connection._endpoints[index].note_answer(5.0)
    assert connection.choose_member() == 1
    connection.close()


@pytest.mark.parametrize("words", ["etcdserver: not capable", "etcdserver: rpc not supported for learner"])
def test_a_member_that_cannot_serve_yet_is_asked_again_under_the_error_code_of_etcd_3_6(words):
    refusals = [words]

    def answer(_, context):
        if refusals:
            context.abort(grpc.StatusCode.FAILED_PRECONDITION, refusals.pop())
        return b""

    methods = {"Range": grpc.unary_unary_rpc_method_handler(answer)}
    server = grpc.server(ThreadPoolExecutor(1), [grpc.method_handlers_generic_handler("etcdserverpb.KV", methods)])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        with closing(Connection(StoreConfig((f"http://127.0.0.1:{port}",)))) as connection:
            assert connection.call(lambda client: client.get("x"))[0] == (None, None)
    finally:
        server.stop(0)
    assert refusals == []
