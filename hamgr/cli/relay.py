"""`hamgr relay`: the far end of `kubectl hamgr`. Prints the cluster's name, then joins stdin and stdout to etcd."""

import os
import random
import select
import socket
import ssl
import sys
from contextlib import suppress

import click

from hamgr.api.exits import Exit
from hamgr.cli.connection import store_config, target
from hamgr.cli.exits import CommandError
from hamgr.store.config import Address, StoreConfig
from hamgr.tls import make_client_context

_CONNECT_S = 2.0
_IDLE_S = 300.0  # gRPC pings every few seconds, so the caller is gone by then
_CHUNK = 1 << 16  # more than a TLS record, so no decrypted bytes stay behind


def _connect(config: StoreConfig) -> socket.socket:
    errors = []
    for address in random.sample(config.addresses, len(config.addresses)):
        try:
            return _open(config, address)
        except OSError as error:
            errors.append(f"{address}: {error}")
    raise CommandError(f"cannot connect to etcd: {'; '.join(errors)}", Exit.UNAVAILABLE)


def _open(config: StoreConfig, address: Address) -> socket.socket:
    plain = socket.create_connection((address.host, address.port), _CONNECT_S)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if not address.tls:
        return plain
    context = make_client_context(config.ca)
    context.set_alpn_protocols(["h2"])
    if config.cert:
        context.load_cert_chain(config.cert, config.key)
    return context.wrap_socket(plain, server_hostname=address.host)


def _copy(etcd: socket.socket) -> None:
    while readable := select.select([sys.stdin.fileno(), etcd.fileno()], [], [], _IDLE_S)[0]:
        if etcd.fileno() in readable:
            etcd.settimeout(0)
            with suppress(ssl.SSLWantReadError):  # a session ticket, or half a record
                if not sys.stdout.buffer.write(etcd.recv(_CHUNK)):
                    return
                sys.stdout.buffer.flush()
        elif data := os.read(sys.stdin.fileno(), _CHUNK):
            etcd.settimeout(_IDLE_S)
            etcd.sendall(data)
        else:
            return


@click.command()
@click.pass_context
def relay(ctx: click.Context) -> int:
    """Join stdin and stdout to etcd. `kubectl hamgr` runs this in a hamgrd pod."""
    config = store_config(target(ctx))
    if config.in_kubernetes:
        text = f"the light profile has no etcd: `kubectl hamgr` needs the Role hamgr-operator in {config.namespace}"
        raise CommandError(text, Exit.NO_PERMISSION)
    with _connect(config) as etcd, suppress(OSError):
        click.echo(config.cluster)
        _copy(etcd)
    return Exit.OK
