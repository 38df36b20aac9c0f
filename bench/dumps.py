"""Times the scripts of `manifest dump` and `manifest load` beside the bare tools, on one server on loopback.

A client commits a row every 10 ms to another database meanwhile. Run it with PYTHONPATH=tests.
"""

import argparse
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path

from fixtures.printed_jobs import Cluster, Server, run_server

_ROWS_PER_MB = 2000  # of 500 bytes in the dump
_ROW = "CONCAT(SHA2(seq, 512), REPEAT(CONCAT(' customer ', seq % 997), 28))"


@contextmanager
def measure_pauses(server: Server) -> Iterator[list[float]]:
    """Yield a list that gets the duration of each commit."""
    pauses: list[float] = []
    stop = threading.Event()

    def write() -> None:
        with server.connect() as connection, connection.cursor() as cursor:
            for number in count():
                began = time.monotonic()
                cursor.execute("REPLACE INTO hamgr.journal VALUES (%s)", (number,))
                pauses.append(time.monotonic() - began)
                if stop.wait(0.01):
                    return

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield pauses
    finally:
        stop.set()
        thread.join()


def time_step(server: Server, step: Callable[[], object]) -> tuple[float, float]:
    """Return its seconds, and the client's longest commit."""
    with measure_pauses(server) as pauses:
        began = time.monotonic()
        step()
        return time.monotonic() - began, max(pauses, default=0.0)


def compare(megabytes: int, home: Path) -> None:
    with run_server(home / "server", "secret", "--innodb-buffer-pool-size=2G", "--innodb-log-file-size=512M") as server:
        rows = megabytes * _ROWS_PER_MB
        server.sql(
            "CREATE DATABASE hamgr; CREATE TABLE hamgr.journal (id INT PRIMARY KEY); CREATE DATABASE shop; USE shop;"
            "CREATE TABLE orders (id INT PRIMARY KEY, v TEXT);"
            f"INSERT INTO orders SELECT seq, {_ROW} FROM seq_1_to_{rows}"
        )
        cluster, login = Cluster(server, home), f"-h127.0.0.1 -P{server.port} -uroot -psecret"

        def run_bare(line: str) -> None:
            subprocess.run(["bash", "-o", "pipefail", "-c", line], cwd=home, check=True)

        def load(step: Callable[[], object]) -> tuple[float, float]:
            server.sql("DROP DATABASE shop")
            result = time_step(server, step)
            assert server.sql("SELECT COUNT(*) FROM shop.orders") == [(rows,)]
            return result

        bare_dump = f"mariadb-dump {login} --single-transaction --databases shop | gzip >bare.sql.gz"
        dumps = time_step(server, lambda: run_bare(bare_dump)), time_step(server, lambda: cluster.run("dump"))
        source = f"--from={cluster.list_dumps()[0]}"
        loads = load(lambda: run_bare(f"zcat bare.sql.gz | mariadb {login}")), load(lambda: cluster.run("load", source))
    for name, ((bare_s, bare_pause), (own_s, own_pause)) in (("dump", dumps), ("load", loads)):
        times = f"{own_s:.1f} s, bare {bare_s:.1f} s, ratio {own_s / bare_s:.2f}"
        print(f"{megabytes} MB {name}: {times}; longest commit {own_pause:.2f} s, bare {bare_pause:.2f} s", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, nargs="+", default=[100, 1000], help="of the uncompressed dump")
    for megabytes in parser.parse_args().megabytes:
        with tempfile.TemporaryDirectory() as home:
            compare(megabytes, Path(home))


if __name__ == "__main__":
    main()
