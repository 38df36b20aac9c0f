"""Plays schedules on the model of Kubernetes. Exits with 1 if an audit fails."""

import argparse
import json
import os
import sys
import time
from collections import Counter
from pathlib import Path

from simulation import threads


def _make_parser():
    parser = argparse.ArgumentParser(prog="python -m simulation", description=__doc__)
    parser.add_argument("schedules", nargs="+", metavar="SCHEDULE", help="a seed, FIRST+COUNT, or a scenario file")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    parser.add_argument("--timeline", action="store_true", help="print all that happens")
    parser.add_argument("--shrink", action="store_true", help="reduce each failure to a short scenario")
    parser.add_argument("--json", action="store_true", help="print one object for each schedule")
    return parser


def _read_schedules(word):
    """Raises OSError, ValueError."""
    from fixtures.protected_campaign.schedules import draw_schedule

    from simulation.scenario_files import parse_scenario

    first, _, count = word.partition("+")
    if first.isdigit():
        return map(draw_schedule, range(int(first), int(first) + int(count or 1)))
    return [parse_scenario(Path(word).read_text())]


def main():
    options = _make_parser().parse_args()
    if os.environ.get("PYTHONHASHSEED") != "0":  # or each run would have its own order of sets
        os.execve(sys.executable, [sys.executable, *sys.orig_argv[1:]], os.environ | {"PYTHONHASHSEED": "0"})
    threads.install()
    from simulation import runner
    from simulation.scenario_files import format_scenario

    schedules = []
    for word in options.schedules:
        try:
            schedules += _read_schedules(word)
        except (OSError, ValueError) as error:
            print(f"cannot read {word}: {error}", file=sys.stderr)
            return 2
    runner.load_product()
    began, results = time.perf_counter(), []
    for result in runner.play_all(schedules, max(options.jobs, 1), wants_timeline=options.timeline):
        results.append(result := runner.shrink(result) if options.shrink and result.found else result)
        scenario = format_scenario(result.schedule)
        if options.json:
            print(json.dumps(result._replace(schedule=scenario)._asdict() | {"seed": result.schedule.seed}))
        elif result.found or options.timeline:
            print(*filter(None, (result.timeline, *(f"# {line}" for line in result.found), scenario)), sep="\n")
    _summarize(results, time.perf_counter() - began)
    return int(any(each.found for each in results))


def _summarize(results, took_s):
    rules = Counter(rule for each in results for rule in each.list_rules())
    clean, virtual_s = sum(not each.found for each in results), sum(each.virtual_s for each in results)
    speed = f"{virtual_s:.0f} virtual seconds in {took_s:.0f} s, {60 * len(results) / took_s:.0f} schedules a minute"
    lines = (f"  {rule}: {count}" for rule, count in rules.most_common())
    print(f"{clean} of {len(results)} schedules are clean ({speed})", *lines, sep="\n", file=sys.stderr)


if __name__ == "__main__":
    sys.exit(main())
