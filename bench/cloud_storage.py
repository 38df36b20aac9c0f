"""A host crash on a real Kubernetes with fast and slow storage: hamgr beside a plain Deployment.

    python bench/cloud_storage.py [SYSTEM ...] [--runs N] [--jobs N] [--chart docs/failover.svg]

All systems have the same image, and the demo's client through kube-proxy. Each system's runs are saved in --dir as they
end, and the report covers all that are there. Exit code 1: a row was lost or doubled, or hamgr did not recover.
"""

from __future__ import annotations

import argparse
import json
import os
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from dataclasses import asdict
from datetime import datetime
from functools import partial
from itertools import count
from pathlib import Path

from cloud_report import PROFILES, SYSTEMS, Run, draw_chart, list_report_lines
from hamgr_sandbox.demo.cluster import DemoCluster, NotInTime
from hamgr_sandbox.demo.display import Display
from hamgr_sandbox.demo.faults import Act
from hamgr_sandbox.demo.scenario import play, prepare
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.examples import REPLICATED, SINGLE
from hamgr_sandbox.layout import REAL
from rich.console import Console

from hamgr.kube.nodes import ready
from hamgr.kube.objects import name_of, uid_of
from hamgr.kube.pods import is_parked, is_ready, node_of

_RECOVERY_S = 300.0
_BLIP_S = 4.0
_HANDOVER_S = 20.0
_TAINT = {"key": "node.kubernetes.io/out-of-service", "value": "nodeshutdown", "effect": "NoExecute"}


def _crash(stage: DemoCluster) -> str:
    node = node_of(stage.active_pod())
    stage.sandbox.crash(node)
    return node


def _set_taint(stage: DemoCluster, node: str, *, present: bool) -> None:
    path = f"/api/v1/nodes/{node}"
    others = [each for each in stage.request("get", path)["spec"].get("taints", []) if each["key"] != _TAINT["key"]]
    stage.request("patch", path, {"spec": {"taints": [*others, _TAINT] if present else others}})


def _crash_and_taint(stage: DemoCluster) -> str:
    node = _crash(stage)

    def taint() -> None:
        stage.wait(lambda: not ready(stage.request("get", f"/api/v1/nodes/{node}")), _RECOVERY_S, "NotReady")
        _set_taint(stage, node, present=True)

    stage.later(0, taint)
    return node


def _restart(stage: DemoCluster, node: str) -> None:
    if not stage.hamgr:
        _set_taint(stage, node, present=False)
    stage.sandbox.start(node)


def _interrupt_network(stage: DemoCluster) -> str:
    node = node_of(stage.active_pod())
    stage.sandbox.partition(node)
    time.sleep(_BLIP_S)
    stage.sandbox.heal(node)
    return node


def _read_start_s(stage: DemoCluster) -> float:
    """Return the time from the server's first log line until it accepted connections."""
    lines = stage.sandbox.log_file(f"{name_of(stage.active_pod())}/mariadb").read_text().splitlines()
    last = next(line for line in lines if "ready for connections" in line)
    return (datetime.fromisoformat(last.split()[0]) - datetime.fromisoformat(lines[0].split()[0])).total_seconds()


def _let_hamgr_measure(stage: DemoCluster) -> None:
    """Move the disk twice, so that hamgr's times are those of this profile."""
    for _ in range(2):
        stage.wait(stage.quiet, _RECOVERY_S, stage.calm)
        there = next(node_of(pod) for pod in stage.pods() if is_parked(pod))
        stage.order("move", "database", there, "--once", "--wait")


def _await_handover(stage: DemoCluster) -> None:
    """The leader moves to the idle node ten seconds after a failover. A crash at that moment is noticed later."""

    def is_settled() -> bool:
        busy = {node_of(pod) for pod in stage.pods() if not is_parked(pod)}
        return stage.is_led_from_elsewhere() and stage.leader() not in busy

    with suppress(NotInTime):  # the figure shows it then
        stage.wait(is_settled, _HANDOVER_S, "the leader to move to the idle node")
    time.sleep(2)


def _play_profiles(stage: DemoCluster, system: str, options: argparse.Namespace, display: Display) -> Iterator[Run]:
    strike, first_rows = _crash_and_taint if system == "taint" else _crash, count(1, 100_000)
    crash = Act("crash", "crash", "{where} crashes", 0.0, strike, mend=_restart, at_rest=True)
    blip = Act("blip", "blip", "{where} was unreachable", 0.0, _interrupt_network, at_rest=True)
    for profile, (detach_s, attach_s) in enumerate(PROFILES):
        stage.wait(stage.quiet, _RECOVERY_S, stage.calm)
        stage.sandbox.storage.slow("detach", detach_s)
        stage.sandbox.storage.slow("attach", attach_s)
        if system == "single" and profile:
            _let_hamgr_measure(stage)
        acts = [crash, blip] if system == "single" and profile == len(PROFILES) - 1 else [crash]
        for act in (each for each in acts for _ in range(options.runs)):
            stage.wait(lambda: stage.quiet() and any(map(is_ready, stage.pods())), _RECOVERY_S, stage.calm)
            if system == "pair":
                _await_handover(stage)
            before = uid_of(stage.active_pod())
            result = play(stage, act, next(first_rows), display, options.cap if system == "plain" else _RECOVERY_S)
            if result.back:
                stage.wait(lambda: any(map(is_ready, stage.pods())), _RECOVERY_S, "a ready pod")
            yield Run(
                system=system,
                profile=profile,
                fault=act.name,
                outage_s=result.outage_s,
                recovered=result.back,
                passed=result.kept or (system == "plain" and not result.back),
                moved=result.back and uid_of(stage.active_pod()) != before,
                start_s=_read_start_s(stage) if result.back and system == "single" else 0.0,
                rows=result.found,
                load=os.getloadavg()[0],
                steps=[(step.at_s, step.step) for step in result.steps],
            )
            if not result.back:  # another run would only reach the cap again
                break


def measure(options: argparse.Namespace, system: str) -> None:
    """Run one system on all profiles in a cluster of its own, and save its runs."""
    directory, runs = options.dir.resolve() / system, []
    application = REPLICATED if system == "pair" else SINGLE
    stage = DemoCluster(directory, application, hamgr=system in ("single", "pair"), kubernetes=REAL)
    with directory.with_suffix(".log").open("w") as log:
        display = Display(Console(file=log, width=200))
        try:
            stage.up(display.say)
            prepare(stage)
            for run in _play_profiles(stage, system, options, display):
                print(f"{system}, {run.fault}, storage {PROFILES[run.profile]}: {run.outage_s} s", file=sys.stderr)
                runs.append(asdict(run))
                directory.with_suffix(".json").write_text(json.dumps(runs, indent=1))
        finally:
            stage.down()


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("systems", nargs="*", metavar="SYSTEM", help=f"{', '.join(SYSTEMS)}; default: all")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--jobs", type=int, default=1, help="clusters side by side")
    parser.add_argument("--cap", type=float, default=120.0, help="seconds to wait for the plain Deployment")
    parser.add_argument("--dir", type=Path, default=Path("build/cloud"))
    parser.add_argument("--chart", type=Path, default=Path("docs/failover.svg"))
    parser.add_argument("--report", action="store_true", help="only report the saved runs")
    options = parser.parse_args()
    if unknown := set(options.systems) - SYSTEMS.keys():
        parser.error(f"unknown system {unknown.pop()!r}: choose from {', '.join(SYSTEMS)}")
    if min(options.runs, options.jobs) < 1:
        parser.error("--runs and --jobs must be at least 1")
    options.dir.mkdir(parents=True, exist_ok=True)
    try:
        with ProcessPoolExecutor(options.jobs) as pool:
            list(pool.map(partial(measure, options), [] if options.report else options.systems or SYSTEMS))
    except (NotInTime, SandboxError) as error:
        sys.exit(f"cloud_storage: {error}")
    runs = [Run(**each) for path in sorted(options.dir.glob("*.json")) for each in json.loads(path.read_text())]
    if not runs:
        sys.exit(f"cloud_storage: no runs are saved in {options.dir}")
    print("\n".join(list_report_lines(runs)))
    options.chart.write_text(draw_chart(runs))
    return 0 if all(run.passed for run in runs) else 1


if __name__ == "__main__":
    sys.exit(main())
