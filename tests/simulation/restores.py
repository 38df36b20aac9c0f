"""Plays the schedules of `hamgr restore` on the model of Kubernetes. Exits with 1 if an audit fails."""

import argparse
import json
import os
import sys
from collections import Counter

from simulation import threads


def _make_parser():
    parser = argparse.ArgumentParser(prog="python -m simulation.restores", description=__doc__)
    parser.add_argument("seeds", nargs="+", metavar="SEEDS", type=_read_seeds, help="a seed, or FIRST+COUNT")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--timeline", action="store_true", help="print all that happens")
    parser.add_argument("--json", action="store_true", help="print one object for each schedule")
    return parser


def _read_seeds(word):
    first, _, count = word.partition("+")
    return range(int(first), int(first) + int(count or 1))


def main():
    options = _make_parser().parse_args()
    if os.environ.get("PYTHONHASHSEED") != "0":  # or each run would have its own order of sets
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], os.environ | {"PYTHONHASHSEED": "0"})
    threads.install()
    from simulation.restore_cluster import play_all

    results = []
    for result in play_all([seed for each in options.seeds for seed in each], max(options.jobs, 1)):
        results.append(result)
        if options.json:
            print(json.dumps({"seed": result.schedule.seed, "found": result.found}))
        elif result.found or options.timeline:
            print(result.schedule, *([result.timeline] if options.timeline else ()), *result.found, sep="\n")
    rules = Counter(rule for each in results for rule in each.list_rules())
    lines = (f"  {rule}: {count}" for rule, count in rules.most_common())
    clean = sum(not each.found for each in results)
    print(f"{clean} of {len(results)} schedules are clean", *lines, sep="\n", file=sys.stderr)
    return int(clean < len(results))


if __name__ == "__main__":
    sys.exit(main())
