"""Plays schedules in forked processes. Those with the same stage share the start of their cluster."""

import gc
import importlib
import logging
import os
import pickle
import pkgutil
import select
import signal
import sys
import time
import traceback
from collections import defaultdict
from functools import partial
from typing import NamedTuple

import structlog

from hamgr.cli.recorded_incidents import read_incidents
from hamgr.daemon.preload import load_lazy_imports
from hamgr.kubestore.store import _KubeWatch
from hamgr.resources.executor.registry import Registry
from simulation import kernel, threads
from simulation.cluster import SimulatedCluster
from simulation.model.network import find_caller
from simulation.play import SimulatedPlay, reduce_to_stage
from simulation.scenario_files import list_simpler
from simulation.timeline import follow_changes

EXCEPTION = "exception"
_PACKAGES = ("leader", "nodes", "fencing", "protect", "resources", "kube", "doctor")
_CPU_LIMIT_S = 120  # for one schedule, in case a loop never waits
_SHRINK_SEEDS = 3


class Result(NamedTuple):
    """digest: of every write to the API server and its time. requests: from `Play.describe_requests`.

    actions_digest: from `Witness.digest_actions`. costs: from `SimulatedPlay.measure_costs`.
    """

    schedule: object
    found: list
    digest: int = 0
    virtual_s: float = 0.0
    timeline: str = ""
    requests: tuple = ()
    actions_digest: int = 0
    costs: dict | None = None

    def list_rules(self):
        return sorted({line.partition(":")[0] for line in self.found})


def load_product():
    """Import what hamgrd would import later, so that no fork does it again or gets the real clock."""
    for package in (importlib.import_module(f"hamgr.{name}") for name in _PACKAGES):
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            importlib.import_module(module.name)
    Registry().specs()
    load_lazy_imports()  # in a fork, a library's import would draw from the schedule's random numbers
    threads.patch_datetime()
    threads.hash_in_order(_KubeWatch)
    logging.disable(logging.WARNING)
    logging.root.addHandler(handler := logging.Handler())
    handler.emit = lambda record: kernel.crashes.append(handler.format(record))
    gc.disable()


def play_all(schedules, jobs, *, wants_timeline=False):
    """Yield the results, stage by stage."""
    stages, running = defaultdict(list), []
    for schedule in schedules:
        stages[reduce_to_stage(schedule)].append(schedule)
    waiting = list(stages.items())
    while waiting or running:
        while waiting and len(running) < jobs:
            stage, own = waiting.pop(0)
            running.append(_Fork(partial(_play_stage, stage, own, wants_timeline), own))
        for fork in select.select(running, [], [])[0]:
            running.remove(fork)
            yield from fork.collect()


def shrink(result):
    """Return the result of the simplest schedule found that breaks the same rule."""
    rule = result.list_rules()[0]
    for simpler in list_simpler(result.schedule):
        tries = [simpler._replace(seed=simpler.seed + each) for each in range(_SHRINK_SEEDS)]  # the timing changes too
        if failed := [each for each in play_all(tries, 1) if each.list_rules()[:1] == [rule]]:
            return shrink(failed[0])
    return result


class _Fork:
    """Runs a function that returns the results of these schedules."""

    def __init__(self, work, schedules):
        sys.stdout.flush()
        self._schedules, (self._reading, writing) = schedules, os.pipe()
        if (pid := os.fork()) == 0:
            try:
                signal.setitimer(signal.ITIMER_VIRTUAL, _CPU_LIMIT_S)
                with open(writing, "wb") as pipe:
                    pickle.dump(self._run(work), pipe)
            finally:
                os._exit(0)
        self._pid = pid
        os.close(writing)

    def _run(self, work):
        try:
            return work()
        except Exception:  # noqa: BLE001  it fails these schedules, and the others go on
            return self._fail("".join((*kernel.crashes[:1], traceback.format_exc())))

    def _fail(self, why):
        return [Result(each, [f"{EXCEPTION}: {why}"]) for each in self._schedules]

    def fileno(self):
        return self._reading

    def collect(self):
        with open(self._reading, "rb") as pipe:
            data = pipe.read()
        _, status = os.waitpid(self._pid, 0)
        return pickle.loads(data) if data else self._fail(f"the process ended with wait status {status}")


def _play_stage(stage, schedules, wants_timeline):
    kernel.seed(stage)
    structlog.configure(processors=[_log], cache_logger_on_first_use=True)
    cluster = SimulatedCluster(stage)
    node = SimulatedPlay(cluster, stage).set_stage()
    forks = (_Fork(partial(_play, cluster, node, each, wants_timeline), [each]) for each in schedules)
    return [result for fork in forks for result in fork.collect()]


def _play(cluster, node, schedule, wants_timeline):
    cluster.sandbox.plane.resume_after_fork()
    kernel.seed(schedule.seed)
    play, began = SimulatedPlay(cluster, schedule, node), time.time()
    if wants_timeline:
        _listeners.append(play.witness.note)
        follow_changes(cluster, play.witness.note)
    try:
        play.run_from_stage()
    except Exception:  # noqa: BLE001  the timeline shows how it came about
        kernel.crashes.append(traceback.format_exc())
    found = [*play.found, *(f"{EXCEPTION}: {each}" for each in kernel.crashes[:1])]
    timeline = _format_timeline(cluster, play, began) if wants_timeline else ""
    result = Result(
        schedule, found, cluster.sandbox.api.digest, time.time() - began, timeline, costs=play.measure_costs()
    )
    return [result._replace(requests=play.describe_requests(), actions_digest=play.witness.digest_actions())]


def _format_timeline(cluster, play, began):
    lines = [f"{at - began:7.2f} {text}" for at, text in sorted(play.witness.lines, key=lambda line: line[0])]
    for incident in read_incidents(cluster.read_published()):
        lines.append(f"incident: {incident.cause}. {incident.data}")
        for each in incident.outages:
            bound = "at most" if each.served else "at least"
            lines.append(f"    {each.resource}: {each.took_s} s {bound}, since {each.since_by}")
    return "\n".join((*lines, *play.summary, f"costs: {play.measure_costs()}"))


_listeners = []


def _log(_logger, level, entry):
    if entry.get("exc_info"):
        kernel.crashes.append(f"{entry['event']}: {traceback.format_exc()}")
    for note in _listeners if "text" in entry or level not in ("info", "debug") else ():
        note(f"  hamgrd on {find_caller().machine.name}: {entry.get('text', entry)}")
    raise structlog.DropEvent
