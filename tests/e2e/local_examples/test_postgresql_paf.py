"""config/examples/postgresql-paf.yaml, with a client that records each acknowledged row."""

import subprocess
import threading
import time
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

from fixtures.local_examples import MARKS, PATIENCE_S, drop_input, load_example, restore_input
from hamgr_sandbox.classic.harness import PAIR, LocalCluster
from hamgr_sandbox.node_files import NODE_DIR, locate

pytestmark = MARKS

DATA = f"{NODE_DIR}/postgres"
SCHEMA = """CREATE TABLE journal (id uuid DEFAULT gen_random_uuid(), node text DEFAULT current_setting('cluster_name'))
CREATE USER demo
GRANT SELECT, INSERT ON journal TO demo"""
SETTINGS = """cluster_name = '{node}'
listen_addresses = '*'
unix_socket_directories = '{data}'
shared_buffers = 8MB
dynamic_shared_memory_type = mmap
logging_collector = on
wal_keep_size = 32MB
wal_receiver_timeout = 10s
wal_retrieve_retry_interval = 1s
synchronous_standby_names = 'ANY 1 (*)'
primary_conninfo = 'host={ip} application_name={node}'
"""


class Postgres(LocalCluster):
    def __init__(self, directory):
        super().__init__(directory, ["ocf:heartbeat:pgsqlms", "ocf:heartbeat:IPaddr2"], replace(PAIR, nodes=3))
        self.bin = max(Path("/usr/lib/postgresql").glob("*/bin"))
        self.acknowledged = []

    def install(self):
        as_postgres = f"cd /; setpriv --reuid postgres {self.bin}"
        self.run("n1", f"install -d -o postgres {DATA}; {as_postgres}/initdb -N --no-locale --wal-segsize 1 {DATA}")
        self.run("n1", f'{as_postgres}/postgres --single -D {DATA} postgres <<< "{SCHEMA}"')
        homes = {node: locate(self.sandbox.layout, node) / "postgres" for node in self.nodes}
        for node, home in homes.items():
            if node != "n1":
                subprocess.run(["cp", "-a", homes["n1"], home], check=True)
            (home / "postgresql.conf").write_text(SETTINGS.format(node=node, data=DATA, ip=self.virtual_ip))
            peers = [f"host replication all {h.address}/32 trust\n" for h in self.hosts.values() if h.name != node]
            (home / "pg_hba.conf").write_text("local all all peer\nhost all demo samenet trust\n" + "".join(peers))
        document = load_example(self, "postgresql-paf.yaml")
        document["resources"][0]["of"]["params"].update(bindir=str(self.bin), pgdata=DATA, pghost=DATA)
        self.apply(document)

    def query(self, *statements):
        """Yield the rows of each statement once it is committed, until the connection fails."""
        server = f"host={self.virtual_ip} user=demo dbname=postgres connect_timeout=2"
        command = ["timeout", "10", self.bin / "psql", "-XAtq", server, *(f"--command={each}" for each in statements)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as client:
            yield from (tuple(line.strip().split("|")) for line in client.stdout)

    @contextmanager
    def write_rows(self):
        def write():
            while not stop.wait(0.2):
                for row in self.query(*["INSERT INTO journal SELECT FROM pg_sleep(0.05) RETURNING *"] * 50):
                    self.acknowledged.append(row)

        stop, thread = threading.Event(), threading.Thread(target=write, daemon=True)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def await_rows(self, node):
        seen = len(self.acknowledged)
        self.wait(lambda: sum(n == node for _, n in self.acknowledged[seen:]) >= 20, f"rows from {node}", 300)

    def await_score(self, score):
        """Return the node with this promotion score: 1001 is the primary, 1000 its successor, 990 the next."""

        def find():
            attributes = self.read_state().records.overrides.nodes
            return [n for n in self.list_members() if attributes.get(n, {}).get("master-postgres") == str(score)]

        return self.wait(find, f"the score {score}", PATIENCE_S)[0]

    def audit(self, primary):
        promised = set(self.acknowledged)
        assert not promised - set(self.query("TABLE journal"))
        assert self.locate("postgres", "Promoted") == self.list_address_holders() == [primary]


def test_no_acknowledged_row_is_lost_in_a_host_crash_a_switchover_or_a_process_kill(tmp_path):
    with Postgres(tmp_path) as cluster:
        cluster.install()
        primary, current, lagging = map(cluster.await_score, (1001, 990, 1000))
        with cluster.write_rows():
            # The designated successor misses rows, so the agents' election must overrule the scores.
            drop_input(cluster, lagging, "tcp sport 5432")
            cluster.await_rows(primary)
            crashed_at = cluster.sandbox.host(primary).crash()
            restore_input(cluster, lagging)
            cluster.await_rows(current)
            print(f"20 new rows {time.monotonic() - crashed_at:.1f} s after the crash")
            cluster.audit(current)

            assert (cluster.await_score(1001), cluster.await_score(1000)) == (current, lagging)
            cluster.hamgr("move", "postgres-set", lagging, "--promoted")
            cluster.await_rows(lagging)

            # The agent recovers a killed primary only if the notifications still list it as promoted.
            cluster.hamgr("wait")
            cluster.run(lagging, f"pid=$(head -1 {DATA}/postmaster.pid); kill -KILL $pid $(pgrep -P $pid)")
            cluster.wait(lambda: not any(cluster.query("SELECT 1")), "the outage")
            cluster.await_rows(lagging)
            cluster.hamgr("wait")  # for the restart that follows the crash recovery
            cluster.await_rows(lagging)
        cluster.audit(lagging)
        print(f"{len(cluster.acknowledged)} acknowledged rows")
