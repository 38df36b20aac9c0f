"""Puts Python's threads, clocks and random numbers on the kernel. `install` must run before hamgr is imported."""

import datetime
import os
import queue
import random
import sys
import threading
import time
from contextlib import nullcontext
from functools import partial
from importlib import import_module
from itertools import count

from greenlet import getcurrent

from simulation import kernel
from simulation.model.clocks import read_wall_clock


class Lock:
    def __init__(self):
        self.owner, self.depth, self._waiters = None, 0, []

    def acquire(self, blocking=True, timeout=-1):
        if self.depth and not (blocking and self._await_release(timeout)):
            return False
        self.depth = 1
        return True

    def _await_release(self, timeout_s):
        return kernel.wait_for(lambda: not self.depth, self._waiters, None if timeout_s < 0 else timeout_s)

    def release(self, *_):
        self.depth -= 1
        if self._waiters:
            kernel.wake(self._waiters)

    def locked(self):
        return bool(self.depth)

    __enter__, __exit__, _at_fork_reinit = acquire, release, __init__


class RLock(Lock):
    def acquire(self, blocking=True, timeout=-1):
        task = getcurrent()
        if self.depth and self.owner is not task and not (blocking and self._await_release(timeout)):
            return False
        self.owner = task
        self.depth += 1
        return True

    __enter__ = acquire


class Condition:
    def __init__(self, lock=None):
        self._lock, self._waiters = lock or RLock(), []
        self.acquire, self.release = self._lock.acquire, self._lock.release

    def __enter__(self):
        return self.acquire()

    def __exit__(self, *_):
        self.release()

    def wait(self, timeout=None):
        depth, self._lock.depth = self._lock.depth, 1
        self.release()
        is_woken = kernel.wait(timeout, self._waiters)
        self.acquire()
        self._lock.depth = depth
        return is_woken

    def notify(self, n=1):
        kernel.wake(self._waiters, n)

    def notify_all(self):
        kernel.wake(self._waiters)

    wait_for = threading.Condition.wait_for


class Event:
    def __init__(self):
        self._is_set, self._waiters = False, []

    def is_set(self):
        return self._is_set

    def set(self):
        self._is_set = True
        kernel.wake(self._waiters)

    def clear(self):
        self._is_set = False

    def wait(self, timeout=None):
        return self._is_set or kernel.wait(timeout, self._waiters)


class Thread:
    def __init__(self, group=None, target=None, name="", args=(), kwargs=None, daemon=None):
        self.name, self.daemon, self.ident = name, daemon, None
        self._work, self._ended = partial(target, *args, **(kwargs or {})), Event()

    def start(self):
        task = kernel.spawn(self._run, name=self.name)
        task.thread, self.ident = self, task.ident

    def _run(self):
        try:
            self._work()
        finally:
            self._ended.set()

    def is_alive(self):
        return self.ident is not None and not self._ended.is_set()

    def join(self, timeout=None):
        self._ended.wait(timeout)


class Local:
    def __getattr__(self, name):
        try:
            return vars(self)[getcurrent(), name]
        except KeyError:
            raise AttributeError(name) from None

    def __setattr__(self, name, value):
        vars(self)[getcurrent(), name] = value


class Datetime(datetime.datetime):
    @classmethod
    def now(cls, tz=None):
        return cls.fromtimestamp(time.time(), tz)


def install():
    """Only `time.perf_counter` still reads the real time afterwards."""
    main = threading.current_thread()
    for each in (Lock, RLock, Condition, Event, Thread):
        setattr(threading, each.__name__, each)
    threading.local, queue.SimpleQueue = Local, queue._PySimpleQueue
    threading.get_ident, threading.current_thread = lambda: getcurrent().ident, lambda: getcurrent().thread or main
    threading._after_fork.__code__ = (lambda: None).__code__  # unlike real threads, these survive a fork
    threading._shutdown = lambda: None  # it would take the main thread for another one, and wait for it
    time.monotonic = threading._time = queue.time = lambda: kernel.now
    time.time, time.time_ns = read_wall_clock, lambda: int(time.time() * 1e9)
    time.clock_gettime = lambda clock: 0.0 if clock == time.CLOCK_THREAD_CPUTIME_ID else kernel.now
    time.thread_time, time.pthread_getcpuclockid = lambda: 0.0, lambda _: time.CLOCK_THREAD_CPUTIME_ID
    time.sleep = _sleep
    for name in random.__all__:
        if hasattr(kernel.chance, name):
            setattr(random, name, getattr(kernel.chance, name))
    os.urandom = random._urandom = kernel.chance.randbytes
    os.getpid = lambda: 1
    # Each real process has its own. Shared, it would stop them all when one is killed or frozen while it holds it.
    import_module("concurrent.futures.thread")._global_shutdown_lock = nullcontext()
    kernel.seed("imports")
    hash_in_order(Thread)


def _sleep(seconds):
    kernel.wait(seconds)


def patch_datetime():
    """Call this after the imports. The class `datetime` reads the real clock, and cannot be changed."""
    for name, module in list(sys.modules.items()):
        if name.startswith(("hamgr", "fixtures")) and vars(module).get("datetime") is datetime.datetime:
            module.datetime = Datetime


def hash_in_order(kind):
    """A set of objects that are hashed by their addresses would have another order in each run."""
    numbers = count()
    kind.__hash__ = lambda self: vars(self).setdefault("_hash", next(numbers))
