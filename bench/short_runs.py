"""Runs benchmarks at their smallest size, to show that they still work. The figures of these runs mean nothing."""

import argparse
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
SHORT_RUNS = {
    "against_release": "against_release.py 45456b7b --runs 1",
    "at_rest": "at_rest.py --nodes 2 --windows 1",
    "classic_pair": "classic_pair.py --crashes 1",
    "cloud_storage": "cloud_storage.py protected --runs 1 --dir build/cloud-short",
    "commands": "commands.py --workloads 20 --nodes 3 --pods 10 --runs 1 --seconds 2",
    "comparison": "comparison.py --tables 5 --rows 1000 --windows 2",
    "disk_flush": "disk_flush.py --rounds 1 --seconds 0.2",
    "dumps": "dumps.py --megabytes 2",
    "false_alarms": "false_alarms.py 0.01",
    "large_cluster": "large_cluster.py --workloads 10 --nodes 5 --pods 10 --seconds 4",
    "many_databases": "many_databases.py 2",
    "outages": "outages.py host --runs 1",
    "patroni": "cloud_storage.py patroni --runs 1 --dir build/cloud-short",
    "planner": "planner.py 2 4",
    "protected-disturbed": "protected.py disturbed --runs 1 --short",
    "protected-many": "protected.py many --runs 1 --short",
    "protected-twins": "protected.py twins --runs 1 --short",
    "recovery": "recovery.py --settings defaults cap --loads steady --rows 5000 --seconds 1",
    "replication": "replication.py --rounds 1 --seconds 1 --steady 1 --cuts 1",
    "resets": "resets.py --connections 10 --flows 100 --idle 1",
    "rolling_image": "rolling_image.py 1",
    "saturation": "saturation.py --minutes 0.05 --per-cpu 1 --profile light",
    "scheduler": "scheduler.py --cases 1 --rounds 1 --largest 10",
    "soak": "soak.py --hours 0.001 --databases 2 --every 10",
    "takeover": "takeover.py 1",
}
_LIMIT_S = 900
_OWN_NETWORK = ("unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh")


def run(name: str) -> bool:
    script, *arguments = SHORT_RUNS[name].split()
    print(f"== python bench/{SHORT_RUNS[name]}", flush=True)
    began, env = time.monotonic(), os.environ | {"PYTHONPATH": str(ROOT / "tests")}
    with subprocess.Popen([*_OWN_NETWORK, sys.executable, f"bench/{script}", *arguments], cwd=ROOT, env=env) as process:
        try:
            result = f"FAILED with exit code {code}" if (code := process.wait(_LIMIT_S)) else "ok"
        except subprocess.TimeoutExpired:
            process.send_signal(signal.SIGINT)  # so that it takes its sandbox down
            result = "FAILED: it did not finish"
    print(f"== {name}: {result} after {time.monotonic() - began:.0f} s", flush=True)
    return result == "ok"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"{', '.join(SHORT_RUNS)}; default: all")
    names = parser.parse_args().names or list(SHORT_RUNS)
    if unknown := [name for name in names if name not in SHORT_RUNS]:
        parser.error(f"unknown benchmark {unknown[0]!r}: choose from {', '.join(SHORT_RUNS)}")
    if failed := [name for name in names if not run(name)]:
        sys.exit(f"short_runs: these benchmarks failed: {', '.join(failed)}")


if __name__ == "__main__":
    main()
