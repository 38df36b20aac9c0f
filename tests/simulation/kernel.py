"""Runs tasks one at a time on a virtual clock. A task runs until it waits, and the seed chooses the next one.

Each task has its own random numbers and its own rank among the runnable ones. Both follow from the seed and from the
task's name, so a further thread in hamgrd changes nothing for the others.
"""

import heapq
import random
import traceback
from collections import Counter
from hashlib import sha256
from itertools import count

from greenlet import getcurrent, greenlet

EPOCH = 1_800_000_000.0  # the wall clock's lead over the monotonic one
_TICK_S = 1e-6  # the shortest wait, so that a loop which waits for "no time" cannot stop the clock

now = 1000.0
crashes = []  # the tracebacks of exceptions that have ended a task

_runnable, _timers, _tickets = [], [], count(2)
_seed = 0


class Chance(random.Random):
    """Draws from the numbers of the task that runs."""

    def random(self):
        return _find_numbers().random()

    def getrandbits(self, k):
        return _find_numbers().getrandbits(k)


chance = Chance()


def _find_numbers():
    task = getcurrent()
    if task.numbers is None:
        task.numbers = random.Random(hash((_seed, task.key)))
    return task.numbers


def _digest(text):
    return int.from_bytes(sha256(text.encode()).digest()[:7])


class Process:
    """Tasks that are frozen or killed together. A killed task never runs again, not even its `finally` blocks."""

    def __init__(self, owner=None):
        self.owner, self.is_stopped, self.is_dead, self.deferred = owner, False, False, []

    def freeze(self):
        self.is_stopped = True

    def thaw(self):
        if not self.is_dead:
            for task in self.deferred:
                _make_runnable(task)
            self.is_stopped, self.deferred = False, []

    def kill(self):
        self.is_stopped = self.is_dead = True


def seed(text):
    global _seed
    _seed = _digest(str(text))
    for task in (_main, *_tasks):
        task.numbers = None


def spawn(work, process=None, name=""):
    """Start a task, by default in the caller's process, and with the name of its function."""

    def run():
        try:
            work()
        except Exception:  # noqa: BLE001  an audit reports it
            crashes.append(traceback.format_exc())

    parent = getcurrent()
    name = name or getattr(work, "func", work).__qualname__
    parent.children[name] += 1
    task = greenlet(run, _scheduler)
    _equip(task, process or parent.process, next(_tickets), _digest(f"{parent.key} {name} {parent.children[name]}"))
    _tasks.append(task)
    _make_runnable(task)
    return task


def _equip(task, process, ident, key):
    """key: stands for its name, its parent's key, and the number of its older siblings with that name."""
    task.process = process
    task.ident = ident
    task.key = key
    task.ticket = 0
    task.thread = None
    task.numbers = None
    task.children = Counter()


def _make_runnable(task):
    heapq.heappush(_runnable, (hash((_seed, task.key, now)), task.ident, task))


def wait(timeout_s, waiters=None):
    """Give way until the timeout, or until `wake` is called with this list. Return False after the timeout."""
    task = getcurrent()
    task.ticket = ticket = next(_tickets)
    if timeout_s is not None:
        heapq.heappush(_timers, (now + (timeout_s if timeout_s > _TICK_S else _TICK_S), ticket, task, waiters))
    if waiters is not None:
        waiters.append(task)
    _scheduler.switch()
    return task.is_woken


def wake(waiters, limit=None):
    for task in waiters[:limit]:
        task.ticket, task.is_woken = 0, True
        _make_runnable(task)
    del waiters[:limit]


def wait_for(condition, waiters, timeout_s=None):
    """Test the condition each time that the waiters are woken. Return its last value."""
    end = None if timeout_s is None else now + timeout_s
    while not (value := condition()) and (end is None or now < end):
        wait(None if end is None else end - now, waiters)
    return value


def _schedule():
    global now
    while True:
        if _runnable:
            _, _, task = heapq.heappop(_runnable)
        else:
            at, ticket, task, waiters = heapq.heappop(_timers)
            if task.ticket != ticket:
                continue
            now, task.ticket, task.is_woken = at, 0, False
            if waiters is not None:
                waiters.remove(task)
        if task.process.is_stopped:
            task.process.deferred.append(task)
        else:
            task.switch()


_scheduler, _main = greenlet(_schedule), getcurrent()
_equip(_main, Process(), ident=1, key=0)
_tasks = []  # the garbage collector would otherwise run a waiting task, to unwind it
