"""PostgreSQL and Redis keep every acknowledged write through `adopt`, a host crash and `release`."""

import subprocess
import threading
from contextlib import suppress

import pytest
from fixtures.back_end import IS_REAL
from fixtures.live_cluster import PORT
from fixtures.plain_workload import CONTAINER, Shop

from hamgr.kube.objects import DEPLOYMENT

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.long, pytest.mark.timeout(400)]

START_POSTGRES = f"""
PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1):$PATH
as_postgres="setpriv --reuid=postgres --regid=postgres --clear-groups"
if [ ! -d /data/pg ]; then
    install -d -o postgres /data/pg
    $as_postgres initdb /data/pg
    echo "host all all all trust" >> /data/pg/pg_hba.conf
fi
exec $as_postgres postgres -D /data/pg -h '*' -p {PORT} -k ''
"""
SERVERS = {
    "postgres": (
        START_POSTGRES,
        lambda host, sql: ["psql", "-h", host, "-p", str(PORT), "-U", "postgres", "-qAtc", sql],
        "CREATE TABLE IF NOT EXISTS journal (n int); INSERT INTO journal VALUES ({}) RETURNING 1",
        "SELECT n FROM journal",
    ),
    "redis": (
        f"exec redis-server --port {PORT} --dir /data --appendonly yes --appendfsync always --protected-mode no",
        lambda host, command: ["redis-cli", "-h", host, "-p", str(PORT), *command.split()],
        "SADD journal {}",
        "SMEMBERS journal",
    ),
}


@pytest.mark.skipif(IS_REAL, reason="the real back end has no images of these servers")
@pytest.mark.parametrize("server", SERVERS)
def test_no_acknowledged_write_is_lost(live, server, monkeypatch):
    start, client, write, read = SERVERS[server]
    monkeypatch.setenv("KUBECONFIG", str(live.sandbox.kubeconfig))
    shop, acknowledged, stop = Shop(live, DEPLOYMENT), set(), threading.Event()
    shop.create(CONTAINER | {"image": server, "command": ["/bin/sh", "-ec", start]})
    host, _ = live.sandbox.load_balancer_address("shop")

    def ask(text, timeout):
        return subprocess.run(client(host, text), capture_output=True, text=True, check=True, timeout=timeout).stdout

    def keep_writing():
        for number in range(4000):
            if stop.wait(0.1):
                return
            with suppress(subprocess.SubprocessError):
                if ask(write.format(number), 3).strip() == "1":
                    acknowledged.add(number)

    def await_writes():
        wanted = len(acknowledged) + 10
        live.wait(lambda: len(acknowledged) >= wanted)

    writer = threading.Thread(target=keep_writing)
    writer.start()
    try:
        await_writes()
        assert "agent: pod" in shop.run("adopt", shop.name, "--yes")
        await_writes()
        (node,) = live.resource("shop").nodes
        live.sandbox.crash(node)
        await_writes()
        live.sandbox.start(node)
        live.await_whole()
        shop.run("release", shop.name, "--yes")
        await_writes()
    finally:
        stop.set()
        writer.join()
    assert acknowledged <= set(map(int, ask(read, 60).split()))
    shop.delete()
