"""Runs the planner beside the control loop."""

from collections.abc import Callable
from concurrent.futures import Future
from functools import partial

from hamgr.resources.planner.result import Plan
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.resources.planner.stages import plan
from hamgr.threads.apart import Submit

_PATIENCE_S = 3.0  # if the snapshot keeps changing for this long, the control thread plans by itself
_HANGS_S = 15.0  # after this long, the background thread counts as hung


class BackgroundPlanner:
    """Plans in another thread, while the loop goes on with requests and lost nodes. Used by the control thread alone.

    A plan is returned only for a snapshot equal to the one it was made from, so a stale plan never runs.
    """

    def __init__(self, submit: Submit, clock: Callable[[], float]) -> None:
        self._submit = submit
        self._clock = clock
        self._job: tuple[Snapshot, Future[Plan]] | None = None
        self._began = 0.0

    @property
    def awaited(self) -> bool:
        """Whether a plan was requested, and has been neither taken nor forgotten."""
        return self._job is not None

    @property
    def pending(self) -> bool:
        """Whether the background thread is still working on that plan, and does not count as hung."""
        if self._job is None:
            return False
        _, future = self._job
        return not future.done() and self._clock() - self._began < _HANGS_S

    def poll(self, snapshot: Snapshot) -> Plan | None:
        """Return the plan, or None if it is not ready. Raises what `plan` raises."""
        future = None
        if self._job is None:
            self._began = self._clock()
        else:
            planned_snapshot, planned_future = self._job
            if planned_snapshot == snapshot:
                future = planned_future
        limit_s = _PATIENCE_S if future is None else _HANGS_S
        if self._clock() - self._began >= limit_s:
            return plan(snapshot)  # a loop that hangs here loses the lead, as it should
        if future is None:
            future = self._submit(partial(plan, snapshot))
            self._job = snapshot, future
        return future.result() if future.done() else None

    def forget(self) -> None:
        """Drop the requested plan, because it was taken or is no longer wanted."""
        self._job = None
