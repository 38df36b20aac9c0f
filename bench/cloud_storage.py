"""The loss of a MariaDB's host on a real Kubernetes with throttled disks: hamgr, two baselines, and Patroni.

Each run is saved as it ends, and --resume adds the missing ones. The chart is drawn only if all of its bars
were measured at 2,200 IOPS. Their figures are stored beside it, in a file with the suffix .json.
Exit code 1: a row was lost or doubled, two servers wrote in turns, or a system did not recover.
"""

import argparse
import json
import os
import random
import sys
import time
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import asdict
from datetime import datetime
from functools import partial
from importlib.util import find_spec
from itertools import groupby
from pathlib import Path
from typing import Any

from cloud_cluster import PATIENCE_S, CloudCluster, wait_for
from cloud_large import keeping_busy, warm_up
from cloud_plan import CASES, CHARTED, LARGE_PAIRS, LARGE_SYSTEMS, PATRONI, REGISTRY_MBITS, Case, Setup, plan_faults
from cloud_report import Run, draw_chart, list_report_lines, save_bars, summarize_cases
from hamgr_sandbox.client import ApiError
from hamgr_sandbox.demo.cluster import NotInTime
from hamgr_sandbox.demo.scenario import CREATE
from hamgr_sandbox.demo.writer import Writer, longest_outage
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.network import Direction
from hamgr_sandbox.throttle import DISKS_BY_IOPS, TKE_DISK, DiskSpeed, throttling
lazy import cloud_patroni  # only `make bench-cloud` installs its driver

from hamgr.fencing.fencer.history import FENCES
from hamgr.fencing.fencer.record_json import read_record
from hamgr.kube.nodes import ready
from hamgr.kube.objects import NODE

_BEFORE_S = 2.0, 6.0  # of writing in a quiet cluster; by chance, so that faults do not keep step with periodic work
_ROWS_AFTER = 15


def say(text: str) -> None:
    print(time.strftime("%T"), text, file=sys.stderr, flush=True)


class Client:
    """Writes to one system during one crash."""

    def __init__(self, cluster: CloudCluster, case: Case) -> None:
        self.case, self.system = case, (system := case.system)
        address = wait_for(lambda: cluster.find_address(system), "an address")
        if system == PATRONI:
            self._connect = partial(cloud_patroni.connect, *address)
            self._query(*cloud_patroni.CREATE, f"DELETE FROM {Writer.TABLE}")
            self.writer = cloud_patroni.PostgresWriter(self._connect)
        else:
            self._connect = partial(cluster.connect_to, *address, PATIENCE_S)
            self._query(*CREATE, f"DELETE FROM {Writer.TABLE}")
            impatient = partial(cluster.connect_to, *address)
            self.writer = cluster.make_pool_writer(system) if case.has_pool else Writer(impatient)

    def has_written(self, since: float) -> bool:
        return sum(row.at > since for row in self.writer.acknowledged()) >= _ROWS_AFTER

    def audit(self) -> bool:
        """Return whether each acknowledged row exists once, and no server wrote after its successor."""
        rows = self._query(f"SELECT number, server FROM {Writer.TABLE} ORDER BY id")
        counts, servers = Counter(row[0] for row in rows), [server for server, _ in groupby(row[1] for row in rows)]
        return all(counts[row.number] == 1 for row in self.writer.acknowledged()) and len(servers) == len(set(servers))

    def _query(self, *statements: str) -> Sequence[tuple[Any, ...]]:
        connection = wait_for(self._connect, f"{self.system} to answer")
        with connection, connection.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            connection.commit()
            return cursor.fetchall() if cursor.description else []


def _arrange(cluster: CloudCluster, case: Case) -> str:
    """Return the systems' host once the right leaders have been on it for a while, up to this moment."""

    def find_host() -> str:
        host, *others = set(map(cluster.find_host, cluster.running))
        is_placed = host and not others and cluster.quiet() and cluster.place_leaders(host, case.leaders)
        return host if is_placed and (not case.setup.has_attacher_pod or cluster.find_attacher() == host) else ""

    if not (host := find_host()):
        return ""
    time.sleep(random.uniform(*_BEFORE_S))
    return host if find_host() == host else ""


def _start_systems(cluster: CloudCluster, systems: set[str]) -> None:
    """On two nodes, a database that starts beside the attacher fails over with it each time."""
    closed = set[str]()
    if cluster.setup.has_attacher_pod and not cluster.running:
        closed = set(cluster.sandbox.node_names) - {wait_for(cluster.find_attacher, "the attacher")}
        cluster.kubectl("cordon", *closed)
    cluster.run_only(systems)
    wait_for(lambda: all(map(cluster.find_host, systems)), "the databases to start")
    if closed:
        cluster.kubectl("uncordon", *closed)


def _leave_only_a_new_node(cluster: CloudCluster, system: str, undo: ExitStack) -> None:
    """Replace one spare node behind a slow registry, and cordon the other."""
    leader = wait_for(cluster.leader, "a leader")
    old, other = sorted(set(cluster.sandbox.node_names) - {cluster.find_host(system)}, key=leader.__eq__)
    cluster.limit_registry(REGISTRY_MBITS)
    cluster.replace_node(old)
    cluster.kubectl("cordon", other)
    undo.callback(cluster.kubectl, "uncordon", other)


def _list_steps(cluster: CloudCluster, since: float) -> list[tuple[float, str]]:
    steps = [(datetime.fromisoformat(each.at).timestamp(), each.text) for each in cluster.events()]
    for record in map(read_record, cluster.read(FENCES)):
        steps += [(step.at, f"fence: {step.phase} {step.code}") for step in record.steps]
    return [(round(at - since, 2), text) for at, text in sorted(steps) if at > since]


def measure(cluster: CloudCluster, names: Sequence[str], cap_s: float, speed: DiskSpeed = TKE_DISK) -> Iterator[Run]:
    """Take away the systems' host, wait for their writes, bring it back, and audit their rows."""
    case, sandbox = CASES[names[0]], cluster.sandbox
    systems = [CASES[name].system for name in names]
    is_large = case.system in (*LARGE_SYSTEMS, *LARGE_PAIRS)
    _start_systems(cluster, set(systems))
    clients = [Client(cluster, CASES[name]) for name in names]
    with ExitStack() as stack:
        if case.needs_new_node:
            _leave_only_a_new_node(cluster, case.system, stack)
        if is_large:
            warm_up(cluster, systems)
        else:
            wait_for(cluster.quiet, "a quiet cluster")  # a replica's disk may not exist before that
        claims = [claim for system in systems for claim in cluster.list_claims(system)]
        stack.enter_context(throttling(sandbox, *claims, speed=speed))
        if is_large:
            stack.enter_context(keeping_busy(cluster, systems))
        for client in clients:
            client.writer.start()
            stack.callback(client.writer.stop)
            wait_for(client.writer.acknowledged, "the first row")
        host = wait_for(lambda: _arrange(cluster, case), "a quiet cluster with the leaders in place")
        load, cluster.survivor = os.getloadavg()[0], min(set(sandbox.node_names) - {host})
        if case.is_one_way:
            sandbox.partition(host, direction=Direction.IN)
        lost = time.monotonic() if case.is_one_way else sandbox.host(host).crash()
        stack.callback(sandbox.heal if case.is_one_way else sandbox.start, host)
        if case.system == "taint":
            wait_for(lambda: not ready(cluster.request("get", NODE.path(host))), f"{host} to be NotReady")
            cluster.set_out_of_service(host, present=True)
            stack.callback(cluster.set_out_of_service, host, present=False)
        for client in clients:
            deadline = lost + (cap_s if client.case.stays_down else PATIENCE_S)
            while not client.has_written(lost) and time.monotonic() < deadline:
                time.sleep(0.1)
            client.writer.stop()
        steps = _list_steps(cluster, time.time() - (time.monotonic() - lost))
        ended = time.monotonic()
        if case.has_pool and cluster.find_host(case.system) in ("", host):
            raise NotInTime("the database was not back when its pool was given up: raise --cap")
    for name, client in zip(names, clients, strict=True):
        rows, has_recovered = client.writer.acknowledged(), client.has_written(lost)
        outage = longest_outage(rows, lost, rows[-1].at if has_recovered else ended, client.writer.interval_s)
        is_new_server = has_recovered and client.system not in ("pair", *LARGE_PAIRS, PATRONI)
        start_s = cluster.measure_start_s(client.system) if is_new_server else None
        yield Run(name, round(outage.seconds, 2), start_s, has_recovered, client.audit(), len(rows), load, steps)


def _group_by_cluster(faults: Iterable[Sequence[str]]) -> Iterator[tuple[Setup, list[Sequence[str]]]]:
    """Patroni gets a new cluster for each crash, because its crashed primary may not rejoin in the sandbox."""
    for (setup, is_patroni), own in groupby(faults, lambda names: (CASES[names[0]].setup, PATRONI in names)):
        if is_patroni:
            yield from ((setup, [each]) for each in own)
        else:
            yield setup, list(own)


def _run_missing(options: argparse.Namespace, runs: list[Run], saved: Path) -> None:
    done = Counter(run.case for run in runs)
    names = [name for name in CASES if name in (options.cases or CHARTED)]
    wanted = {name: min(options.runs, CASES[name].most_faults or options.runs) for name in names}
    faults = plan_faults({name: count - done[name] for name, count in wanted.items()})
    speed = DISKS_BY_IOPS[options.iops]
    for setup, own in _group_by_cluster(faults):
        cluster = CloudCluster(options.dir.resolve() / "sandbox", setup)
        try:
            cluster.up(say)
            cluster.slow_storage()
            for run in (each for cases in own for each in measure(cluster, cases, options.cap, speed)):
                say(f"{run.case}: {run.outage_s} s")
                runs.append(run)
                saved.with_suffix(".new").write_text(json.dumps(list(map(asdict, runs)), indent=1))
                saved.with_suffix(".new").replace(saved)
        finally:
            cluster.down()


def _load_runs(saved: Path) -> list[Run]:
    try:
        return [Run(**each) for each in json.loads(saved.read_text())] if saved.exists() else []
    except TypeError, ValueError:
        sys.exit(f"cloud_storage: {saved} is damaged, or of another version; run without --resume and --report")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"{', '.join(CASES)}; default: those of the chart")
    parser.add_argument("--runs", type=int, default=2, help="faults for each case")
    parser.add_argument("--iops", type=int, choices=DISKS_BY_IOPS, default=TKE_DISK.iops, help="of each disk")
    parser.add_argument("--cap", type=float, default=120.0, help="seconds to wait in the cases plain and pool")
    parser.add_argument("--dir", type=Path, default=Path("build/cloud"))
    parser.add_argument("--chart", type=Path, default=Path("docs/images/failover.svg"))
    parser.add_argument("--resume", action="store_true", help="keep the saved runs, and add the missing ones")
    parser.add_argument("--report", action="store_true", help="only report the saved runs")
    options = parser.parse_args()
    if unknown := set(options.cases) - CASES.keys():
        parser.error(f"unknown case {unknown.pop()!r}: choose from {', '.join(CASES)}")
    if options.runs < 1:
        parser.error("--runs must be at least 1")
    if PATRONI in (options.cases or CHARTED) and not options.report and not find_spec("patroni"):
        parser.error("Patroni is not installed: run `make bench-cloud`, which installs it")
    saved = options.dir / f"runs-{options.iops}.json"
    try:
        runs = _load_runs(saved) if options.resume or options.report else []
        if not options.report:
            _run_missing(options, runs, saved)
        if not runs:
            sys.exit(f"cloud_storage: {saved} has no runs")
        bars = summarize_cases(runs)
        print("\n".join(list_report_lines(bars, runs)))
        if options.iops == TKE_DISK.iops and all(name in bars for name in CHARTED):
            save_bars(options.chart.with_suffix(".json"), {name: bars[name] for name in CHARTED})
            options.chart.write_text(draw_chart(bars))
    except (NotInTime, SandboxError, ApiError, OSError) as error:
        sys.exit(f"cloud_storage: {error}; --resume continues")
    except KeyboardInterrupt:
        sys.exit("cloud_storage: interrupted; --resume continues, and --report shows the finished runs")
    return 0 if all(run.passed for run in runs) else 1


if __name__ == "__main__":
    sys.exit(main())
