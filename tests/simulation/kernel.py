"""Runs tasks one at a time on a virtual clock. A task runs until it waits, and the seed chooses the next one."""

import heapq
import random
import traceback
from itertools import count

from greenlet import getcurrent, greenlet

EPOCH = 1_800_000_000.0  # the wall clock's lead over the monotonic one
_TICK_S = 1e-6  # the shortest wait, so that a loop which waits for "no time" cannot stop the clock

now = 1000.0
chance = random.Random(0)
crashes = []  # the tracebacks of exceptions that have ended a task

_runnable, _timers, _tickets = [], [], count(2)


class Process:
    """Tasks that are frozen or killed together. A killed task never runs again, not even its `finally` blocks."""

    def __init__(self, owner=None):
        self.owner, self.is_stopped, self.is_dead, self.deferred = owner, False, False, []

    def freeze(self):
        self.is_stopped = True

    def thaw(self):
        if not self.is_dead:
            _runnable.extend(self.deferred)
            self.is_stopped, self.deferred = False, []

    def kill(self):
        self.is_stopped = self.is_dead = True


def seed(text):
    chance.seed(f"kernel {text}")
    random.seed(f"programs {text}")


def spawn(work, process=None):
    """Start a task, by default in the caller's process."""

    def run():
        try:
            work()
        except Exception:  # noqa: BLE001  an audit reports it
            crashes.append(traceback.format_exc())

    task = greenlet(run, _scheduler)
    task.process, task.ticket, task.ident, task.thread = process or getcurrent().process, 0, next(_tickets), None
    _tasks.append(task)
    _runnable.append(task)
    return task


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
        _runnable.append(task)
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
            task = _runnable.pop(int(chance.random() * len(_runnable)))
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
_main.process, _main.ticket, _main.ident, _main.thread = Process(), 0, 1, None
_tasks = []  # the garbage collector would otherwise run a waiting task, to unwind it
