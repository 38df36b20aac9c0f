"""A pair made of a server with TLS replicates and copies by TLS, and its clients see the same certificate."""

import datetime
import shutil
import socket
import ssl
import subprocess
import threading
from contextlib import contextmanager, suppress
from dataclasses import replace

import pymysql
import pytest
import trustme
from fixtures.replicated_set import ReplicatedSet, started
from hamgr_agents.replication.instance_pod import certificate_arguments
from hamgr_agents.replication.outcomes import CannotInitialize
from hamgr_agents.replication.sidecar import ledger_entry
from hamgr_agents.sql import authorities
from integration.agents.replication import test_tls
from integration.agents.replication.test_prepare import donor, prepare, sidecar, written
from integration.agents.replication.test_single_server import judge, start_single

from hamgr.resources.adoption.certificate import OPENSSL_COMMAND, make_certificate

pytestmark = test_tls.pytestmark

SECRET_ROW = "nobody may read this row"


def mount(folder, pem):
    folder.mkdir()
    for name in ("ca.crt", "tls.crt", "tls.key"):
        (folder / name).write_text(pem)
    return str(folder)


def issue(folder, **validity):
    folder.mkdir()
    authority = trustme.CA()
    issued = authority.issue_cert("127.0.0.1", **validity)
    authority.cert_pem.write_to_path(str(folder / "ca.crt"))
    issued.private_key_pem.write_to_path(str(folder / "tls.key"))
    issued.cert_chain_pems[0].write_to_path(str(folder / "tls.crt"))
    return [*certificate_arguments(str(folder)), "--require-secure-transport=ON"]


@contextmanager
def tapped(address):
    """Yield an address that relays one connection, and the bytes that the server has sent on it."""
    host, _, port = address.partition(":")
    seen = bytearray()

    def pass_on(source, target, record):
        with suppress(OSError):
            while data := source.recv(65536):
                record.extend(data)
                target.sendall(data)
            target.shutdown(socket.SHUT_WR)

    def relay():
        with listener.accept()[0] as client, socket.create_connection((host, int(port))) as server:
            threading.Thread(target=pass_on, args=(client, server, bytearray()), daemon=True).start()
            pass_on(server, client, seen)

    with socket.create_server((host, 0)) as listener:
        threading.Thread(target=relay, daemon=True).start()
        yield f"{host}:{listener.getsockname()[1]}", seen


def connect(server, **tls):
    return pymysql.connect(host="127.0.0.1", port=server.port, user="app", password="app", **tls)


def print_with_openssl():
    return subprocess.run(f"{OPENSSL_COMMAND} | cat", shell=True, check=True, capture_output=True, text=True).stdout


@pytest.mark.parametrize("make_pem", [make_certificate, print_with_openssl])
def test_a_server_that_requires_tls_is_copied_and_followed_by_tls(databases, tmp_path, make_pem):
    first, second = servers = databases(2)
    arguments, pem = issue(tmp_path / "own"), make_pem()
    for server in servers:
        server.kill()
        server.start(*arguments)
    made = ReplicatedSet(servers)
    made.promote(0)
    made.settle()
    first.sql(f"CREATE TABLE app.secrets (id INT PRIMARY KEY) SELECT 1 id, '{SECRET_ROW}' text")

    second.kill()
    shutil.rmtree(second.data)
    second.data.mkdir()
    folder = mount(tmp_path / "copies", pem)
    with donor(first, tls=folder) as address:
        with pytest.raises(AssertionError, match="nobody gives a copy"):
            prepare(second, donors=address, tls=mount(tmp_path / "other", make_pem()))
        with tapped(address) as (relay, seen):
            assert "the copy is in place" in prepare(second, donors=relay, tls=folder)
        assert ledger_entry(sidecar(address, ca=authorities(pem), identity=pem), "replaced-1").count is None
    assert (len(seen) > 2**20, SECRET_ROW.encode() in seen) == (True, False)
    second.start(*arguments)
    made.settle()
    assert second.sql("SELECT text FROM app.secrets") == [(SECRET_ROW,)]

    made.demote(0)
    made.promote(1)
    made.settle()
    for server in servers:
        connect(server).close()
        connect(server, ssl=ssl.create_default_context(cafile=tmp_path / "own/ca.crt")).close()


def test_a_new_set_does_not_begin_if_it_would_copy_such_a_server_in_clear(databases, tmp_path):
    (server,) = servers = databases(1)
    server.kill()
    server.start(*issue(tmp_path / "own"))
    made = ReplicatedSet(servers)
    made.terms = replace(made.terms, copies_in_clear=True)
    with pytest.raises(CannotInitialize, match="set the parameter copy_tls_secret or tls_secret"):
        made.promote(0)
    made.shared.write({"term": 3})  # as after a restore of the store
    made.promote(0)


def test_an_expired_certificate_of_the_server_does_not_stop_replication(databases, tmp_path):
    servers = databases(2)
    arguments = issue(tmp_path / "own", not_after=datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC))
    for server in servers:
        server.kill()
        server.start(*arguments)
    made = ReplicatedSet(servers)
    made.promote(0)
    made.settle()
    assert written(made, 0).acknowledged


def test_a_server_that_only_offers_tls_is_followed_by_tls(databases, tmp_path):
    made = started(databases, 2)
    primary = made.databases[0]
    primary.kill()
    primary.start(*issue(tmp_path / "own")[:-1])
    primary.sql("SET sql_log_bin = 0", "ALTER USER hamgr_replica REQUIRE SSL")
    made.promote(0)
    made.settle()
    assert written(made, 0).acknowledged


def test_a_server_whose_certificate_is_in_its_data_directory_is_refused(databases, tmp_path):
    server = start_single(databases)
    arguments = issue(server.data / "tls")
    server.kill()
    server.start("--read-only=0", "--init-file=", *arguments)
    assert "the replica would lack the files of ssl_cert, ssl_key, ssl_ca" in judge(server).reason
