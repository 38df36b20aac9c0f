"""Host crashes on a real Kubernetes, with hamgr from its chart, beside plain Deployments.

The systems take turns in one cluster. Each round crashes each mode's host with no leader on it, with hamgr's, and with
hamgr's and etcd's. The baselines and one crash per mode on slow storage follow the first. Runs are saved as they end.
Exit code 1: a row was lost or doubled, two servers wrote in turns, or a system did not recover.
"""

from __future__ import annotations

import argparse
import json
import os
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from dataclasses import asdict, dataclass
from datetime import datetime
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Any

from cloud_cluster import PATIENCE_S, CloudCluster, wait_for
from cloud_report import CASES, MODES, STORAGE_S, SYSTEMS, Run, draw_chart, list_report_lines
from hamgr_sandbox.client import ApiError
from hamgr_sandbox.demo.cluster import NotInTime
from hamgr_sandbox.demo.scenario import CREATE
from hamgr_sandbox.demo.writer import Writer, longest_outage
from hamgr_sandbox.errors import SandboxError

from hamgr.kube.nodes import ready
from hamgr.kube.objects import NODE

_BEFORE_S = 4.0  # of writing in a quiet cluster
_ROWS_AFTER = 15


@dataclass(frozen=True, slots=True)
class Crash:
    systems: tuple[str, ...]
    storage: str
    case: str = "none"


def plan_crashes(rounds: int) -> Iterator[Crash]:
    """The pair goes first: it does not depend on hamgr's storage times, and moving its disks updates them."""
    for number in range(rounds):
        yield from (Crash((mode,), "fast", case) for mode in MODES for case in CASES)
        if number == 0:
            yield Crash(("taint", "plain"), "fast")
            yield from (Crash((mode,), "slow") for mode in MODES)


def say(text: str) -> None:
    print(time.strftime("%T"), text, file=sys.stderr, flush=True)


class Client:
    """Writes to one system during one crash."""

    def __init__(self, cluster: CloudCluster, system: str) -> None:
        self.system = system
        self._connect = partial(cluster.connect_to, *wait_for(lambda: cluster.find_address(system), "an address"))
        self._query(*CREATE, f"DELETE FROM {Writer.TABLE}")
        self.writer = Writer(self._connect)

    def has_written(self, since: float) -> bool:
        return sum(row.at > since for row in self.writer.acknowledged()) >= _ROWS_AFTER

    def audit(self) -> bool:
        """Return whether each acknowledged row exists once, and no server wrote after its successor."""
        rows = self._query(f"SELECT number, server FROM {Writer.TABLE} ORDER BY id")
        counts, servers = Counter(row[0] for row in rows), [server for server, _ in groupby(row[1] for row in rows)]
        return all(counts[row.number] == 1 for row in self.writer.acknowledged()) and len(servers) == len(set(servers))

    def _query(self, *statements: str) -> Sequence[tuple[Any, ...]]:
        connection = wait_for(lambda: self._connect(PATIENCE_S), f"{self.system} to answer")
        with connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            connection.commit()
            return cursor.fetchall()


def _arrange(cluster: CloudCluster, crash: Crash) -> str:
    """Return the systems' host once the right leaders have been on it for a while, up to this moment."""

    def find_host() -> str:
        host, *others = {cluster.find_host(system) for system in crash.systems}
        is_placed = host and not others and cluster.quiet() and cluster.place_leaders(host, CASES[crash.case].leaders)
        return host if is_placed else ""

    if not (host := find_host()):
        return ""
    time.sleep(_BEFORE_S)
    return host if find_host() == host else ""


def measure(cluster: CloudCluster, crash: Crash, cap_s: float) -> Iterator[Run]:
    """Crash the systems' host, wait for their writes, boot it again, and audit their rows."""
    for operation in ("detach", "attach"):
        cluster.sandbox.storage.slow(operation, STORAGE_S[crash.storage])
    cluster.run_only(set(crash.systems))
    clients = [Client(cluster, system) for system in crash.systems]
    with ExitStack() as stack:
        for client in clients:
            client.writer.start()
            stack.callback(client.writer.stop)
        host = wait_for(lambda: _arrange(cluster, crash), "a quiet cluster with the leaders in place")
        load, crashed = os.getloadavg()[0], cluster.sandbox.host(host).crash()
        crashed_at = time.time() - (time.monotonic() - crashed)
        cluster.survivor = min(set(cluster.sandbox.node_names) - {host})
        if "taint" in crash.systems:
            wait_for(lambda: not ready(cluster.request("get", NODE.path(host))), f"{host} to be NotReady")
            cluster.set_out_of_service(host, present=True)
        for client in clients:
            deadline = crashed + (cap_s if client.system == "plain" else PATIENCE_S)
            while not client.has_written(crashed) and time.monotonic() < deadline:
                time.sleep(0.1)
        ended = time.monotonic()
    events = [
        (datetime.fromisoformat(each.at).timestamp() - crashed_at, each)
        for each in wait_for(cluster.events, "hamgr's events")
    ]
    if "taint" in crash.systems:
        cluster.set_out_of_service(host, present=False)
    cluster.sandbox.start(host)
    for client in clients:
        rows = client.writer.acknowledged()
        yield Run(
            system=client.system,
            storage=crash.storage,
            case=crash.case,
            outage_s=round(longest_outage(rows, crashed, ended, client.writer.interval_s).seconds, 2),
            verdict_s=next((at_s for at_s, event in events if at_s > 0 and event.data.get("now") == "lost"), None),
            recovered=client.has_written(crashed),
            intact=client.audit(),
            rows=len(rows),
            load=load,
            crashed_at=crashed_at,
            steps=[(round(at_s, 2), event.text) for at_s, event in events if at_s > 0],
        )


def _run_rounds(options: argparse.Namespace, saved: Path) -> None:
    cluster, runs = CloudCluster(options.dir.resolve() / "sandbox"), []
    try:
        cluster.up(say)
        for crash in plan_crashes(options.runs):
            if systems := tuple(each for each in crash.systems if each in (options.systems or SYSTEMS)):
                for run in measure(cluster, Crash(systems, crash.storage, crash.case), options.cap):
                    say(f"{run.system}, {run.storage} storage, {CASES[run.case].title}: {run.outage_s} s")
                    runs.append(asdict(run))
                    saved.write_text(json.dumps(runs, indent=1))
    finally:
        cluster.down()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("systems", nargs="*", metavar="SYSTEM", help=f"{', '.join(SYSTEMS)}; default: all")
    parser.add_argument("--runs", type=int, default=3, help="rounds on fast storage")
    parser.add_argument("--cap", type=float, default=120.0, help="seconds to wait for the plain Deployment")
    parser.add_argument("--dir", type=Path, default=Path("build/cloud"))
    parser.add_argument("--chart", type=Path, default=Path("docs/failover.svg"))
    parser.add_argument("--report", action="store_true", help="only report the saved runs")
    parser.add_argument("--jobs", type=int, help="ignored: the systems take turns in one cluster")
    options = parser.parse_args()
    options.systems = ["adopted" if each == "single" else each for each in options.systems]  # its name in 0.2
    if unknown := set(options.systems) - SYSTEMS.keys():
        parser.error(f"unknown system {unknown.pop()!r}: choose from {', '.join(SYSTEMS)}")
    if options.runs < 1:
        parser.error("--runs must be at least 1")
    saved = options.dir / "runs.json"
    try:
        if not options.report:
            saved.unlink(missing_ok=True)
            _run_rounds(options, saved)
        runs = [Run(**each) for each in json.loads(saved.read_text())]
        print("\n".join(list_report_lines(runs)))
        options.chart.write_text(draw_chart(runs))
    except (NotInTime, SandboxError, ApiError, OSError) as error:
        sys.exit(f"cloud_storage: {error}")
    except KeyboardInterrupt:
        sys.exit("cloud_storage: interrupted; --report shows the finished runs")
    return 0 if all(run.passed for run in runs) else 1


if __name__ == "__main__":
    sys.exit(main())
