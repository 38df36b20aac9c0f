"""`make campaign-faults`: play many schedules, print a line for each, keep build/faults.json up to date."""

import argparse
import contextlib
import json
import os
import shutil
import subprocess
import sys
import threading
import time
import traceback
from collections import Counter
from collections.abc import Callable
from dataclasses import asdict
from pathlib import Path
from typing import Any

from hamgr_sandbox.campaign.applications import APPLICATIONS, KeyValue
from hamgr_sandbox.campaign.checkers import LOST_WRITE, SECOND_WRITER, STUCK, Finding
from hamgr_sandbox.campaign.harness import Application, Harness
from hamgr_sandbox.campaign.play import Play, Row
from hamgr_sandbox.campaign.schedule import self_fencing
from hamgr_sandbox.campaign.twinned_pair import TWINNED, TwinnedPair, TwinPlay
from hamgr_sandbox.client import ApiError
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.layout import BACK_ENDS, REAL, STAND_IN
from hamgr_sandbox.real.tools import check_machine

RESULTS = Path("build/faults.json")
DIRECTORY = Path("build/faults")
REBUILD_AFTER = 25  # schedules; keeps the application's log, which every audit reads whole, short
BROKEN = "sandbox-broken"
_SETS = {**APPLICATIONS, **TWINNED}


class Results:
    """What came of all schedules so far; the file is whole after each of them. Thread-safe."""

    def __init__(self, path: Path, enough: str = "") -> None:
        """enough: a rule after whose first finding no more is wanted."""
        self._path = path
        self._enough = enough
        self._lock = threading.Lock()
        self._began = time.monotonic()
        self.rows: list[Row] = []

    def add(self, row: Row) -> None:
        with self._lock:
            self.rows.append(row)
            self._tell(row)
            self._path.parent.mkdir(parents=True, exist_ok=True)
            unfinished = self._path.with_suffix(".new")
            unfinished.write_text(json.dumps(self.summary(), indent=1) + "\n")
            unfinished.rename(self._path)

    @property
    def enough(self) -> bool:
        """Whether what was looked for is found."""
        return any(finding.rule == self._enough for row in self.rows for finding in row.findings)

    def summary(self) -> dict[str, Any]:
        """The figures, then a row for each schedule."""
        rules = Counter(rule for row in self.rows for rule in {finding.rule for finding in row.findings})
        return {
            "schedules": len(self.rows),
            "faults": sum(len(row.faults) - row.missed for row in self.rows),
            "second_writers": rules[SECOND_WRITER],
            "lost_writes": rules[LOST_WRITE],
            "stuck": rules[STUCK],
            "fences": sum(len(row.fences) for row in self.rows),
            "early_promotions": sum(row.early_promotions for row in self.rows),
            "late_requests": sum(len(row.late) for row in self.rows),
            "acknowledged": sum(row.acknowledged for row in self.rows),
            "broken_rules": dict(rules),
            "seeds_failed": sorted(row.seed for row in self.rows if row.findings),
            "took_s": round(time.monotonic() - self._began, 1),
            "rows": [row.to_json() for row in sorted(self.rows, key=lambda row: row.seed)],
        }

    def _tell(self, row: Row) -> None:
        verdict = "FAILED" if row.findings else "ok"
        print(
            f"seed {row.seed} ({row.levels}): {verdict}, {len(row.faults)} faults, {len(row.fences)} fences, "
            f"{row.acknowledged} writes, whole after {row.whole_after_s:g} s, {row.took_s:g} s in all",
            flush=True,
        )
        if row.outage_s or row.twin_outage_s:
            print(f"    down for {row.outage_s:g} s, its twin for {row.twin_outage_s:g} s", flush=True)
        if row.findings:
            for line in row.faults:
                print(f"    fault  {line}")
            for fence in row.fences:
                print(f"    fence  {fence}")
            for finding in row.findings[:10]:
                print(f"    {finding.rule}: {finding.text}")
            print(f"    again: make campaign-faults SEED={row.seed}, with the same SET and KUBERNETES", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="make campaign-faults", description="Random faults and the audits after them."
    )
    parser.add_argument("--count", type=int, default=20, help="how many schedules (default: %(default)s)")
    parser.add_argument("--first", type=int, default=1, help="the first seed; the others follow (default: %(default)s)")
    parser.add_argument("--seed", type=int, help="play the schedule of this seed alone")
    parser.add_argument("--sandboxes", type=int, help="how many side by side (default: 2, or 1 real cluster)")
    parser.add_argument("--kubernetes", choices=BACK_ENDS, default=STAND_IN, help="the back end")
    parser.add_argument("--results", type=Path, default=RESULTS)
    parser.add_argument("--dir", type=Path, default=DIRECTORY)
    parser.add_argument("--set", choices=_SETS, default="single", help="what to play on (default: %(default)s)")
    parser.add_argument("--until-noticed", metavar="RULE", help="begin no new schedule once this rule has failed one")
    parser.add_argument("--keep", action="store_true", help="leave the sandbox of a failed schedule as it is, and end")
    options = parser.parse_args()
    if os.geteuid() != 0:
        print("campaign-faults: needs root, for partitions and for disks that can be pulled", file=sys.stderr)
        return 77
    if options.kubernetes == REAL:
        try:
            check_machine()
        except SandboxError as error:
            print(f"campaign-faults: {error}", file=sys.stderr)
            return int(error.code)
    seeds = [options.seed] if options.seed is not None else range(options.first, options.first + options.count)
    results = Results(options.results, options.until_noticed or "")
    application = _SETS[options.set]()
    sandboxes = min(options.sandboxes or (1 if options.kubernetes == REAL else 2), len(seeds))
    run_campaign(
        list(seeds), results, options.dir, application, sandboxes, keep=options.keep, kubernetes=options.kubernetes
    )
    told = {key: value for key, value in results.summary().items() if key != "rows"}
    print(f"{json.dumps(told)}\nall of it: {options.results}")
    return 1 if told["seeds_failed"] else 0


def run_campaign(
    seeds: list[int],
    results: Results,
    directory: Path,
    application: Application,
    sandboxes: int,
    *,
    keep: bool = False,
    kubernetes: str = STAND_IN,
) -> None:
    """Play all seeds, so many sandboxes side by side."""
    remaining = iter(seeds)
    lock = threading.Lock()
    stopped = threading.Event()

    def draw_seed() -> int | None:
        with lock:
            return None if stopped.is_set() or results.enough else next(remaining, None)

    cores = sorted(os.sched_getaffinity(0))

    def work(number: int) -> None:
        if sandboxes > len(cores):  # its processes wake each other all the time, which costs less on one core
            os.sched_setaffinity(0, {cores[number % len(cores)]})
        _work(directory / str(number), application, draw_seed, results, keep, kubernetes)

    workers = [threading.Thread(target=work, args=(number,), daemon=True) for number in range(1, sandboxes + 1)]
    for worker in workers:
        worker.start()
    try:
        _wait_for(workers)
    except KeyboardInterrupt:
        told = "no new schedule begins; the ones under way are played to their end (a minute or so)"
        print(f"campaign-faults: {told}", file=sys.stderr, flush=True)
        stopped.set()
        _wait_for(workers)


def _wait_for(workers: list[threading.Thread]) -> None:
    """Until all have ended. A `join` that is interrupted takes its thread for ended ever after."""
    while any(worker.is_alive() for worker in workers):
        time.sleep(0.2)


def _work(
    directory: Path,
    application: Application,
    draw_seed: Callable[[], int | None],
    results: Results,
    keep: bool,
    kubernetes: str,
) -> None:
    """Play seeds in one sandbox; it is built anew now and then, and after every failure, whose traces are kept."""
    harness: Harness | None = None
    play: Play | None = None
    played, fencing = 0, False
    try:
        while (seed := draw_seed()) is not None:
            if harness is None or play is None or self_fencing(seed) != fencing:
                if harness is not None:
                    harness.down()
                fencing, played = self_fencing(seed), 0
                harness = Harness(directory, application, self_fencing=fencing, kubernetes=kubernetes)
                play = (TwinPlay if isinstance(application, TwinnedPair) else Play)(harness)
            played += 1
            row = _attempt(harness, play, seed, fresh=played == 1)
            results.add(row)
            if row.findings:
                _keep_traces(harness, play, row, directory.with_name(f"seed-{seed}"))
            if row.findings and keep:
                return
            if row.findings or played == REBUILD_AFTER:
                play = None
    finally:
        if harness is not None and not keep:
            harness.down()


def _attempt(harness: Harness, play: Play, seed: int, *, fresh: bool) -> Row:
    """Play one schedule; a sandbox that fails is a finding like others, and does not end the campaign."""
    try:
        if fresh:
            harness.up()
        return play.perform(seed)
    except Exception as error:  # noqa: BLE001  whatever it is, it belongs to this seed
        traceback.print_exc()
        return Row(seed, findings=[Finding(BROKEN, f"{type(error).__name__}: {error}")])


def _keep_traces(harness: Harness, play: Play, row: Row, target: Path) -> None:
    """Everything that tells what happened, beside the sandbox that is about to be built anew."""
    shutil.rmtree(target, ignore_errors=True)
    target.mkdir(parents=True)
    (target / "row.json").write_text(json.dumps(row.to_json(), indent=1))
    layout = harness.sandbox.layout
    for machine in (layout.control, harness.sandbox.switch.home, *layout.nodes.glob("*")):
        shutil.copytree(machine / "logs", target / machine.name, dirs_exist_ok=True, ignore_dangling_symlinks=True)
    for containers in layout.nodes.glob("*/kubelet/logs"):
        with contextlib.suppress(OSError):  # pods come and go meanwhile
            shutil.copytree(containers, target / containers.parts[-3] / "containers")
    with contextlib.suppress(OSError):
        shutil.copy(layout.control / "apiserver.journal", target)
    if isinstance(harness.application, KeyValue):
        with contextlib.suppress(OSError, ValueError, ApiError, SandboxError):
            shutil.copy(harness.application.log(harness), target)
    (target / "acknowledged.json").write_text(json.dumps([asdict(each) for each in play.acknowledged], indent=1))
    processes = subprocess.run(["ps", "-eo", "pid,ppid,stat,wchan:20,lstart,args"], capture_output=True, check=False)
    (target / "processes").write_bytes(processes.stdout)
    try:
        kept = {entry.key: entry.value for entry in harness.past.read("")}
        (target / "etcd.json").write_text(json.dumps(kept, indent=1))
    except (OSError, ValueError, SandboxError) as error:
        (target / "etcd.json").write_text(json.dumps({"error": str(error)}))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        left = f"its sandboxes stay as they are: `hamgr sandbox down --dir {DIRECTORY}/N` ends one"
        print(f"campaign-faults: left off in the middle; {left}", file=sys.stderr)
        sys.exit(130)
