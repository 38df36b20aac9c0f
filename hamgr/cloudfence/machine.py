"""What the agent needs of a cloud's machine, and how it waits for a stop or a start."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection
from typing import Protocol

from hamgr.api.machines import OFF_STATES, RUNNING, STARTING, STOPPED, TERMINATED, MachineReport

REQUEST_TIMEOUT_S = 10
POLL_S = 1.0


class CloudError(Exception):
    """The request was refused or could not be made. Repeating it does not help."""


class Busy(CloudError):
    """The cloud has refused the request for now."""


class NoAnswer(CloudError):
    """The cloud may or may not have carried out the request."""


class Machine(Protocol):
    """All methods raise CloudError. stoppable: the states in which the cloud accepts a stop."""

    stoppable: tuple[str, ...]

    def read_state(self) -> str:
        """Return a state of `hamgr.api.machines`, or the cloud's word for any other. "Not found" is an error."""

    def stop(self) -> None:
        """Cut the power, without waiting for the guest."""

    def start(self) -> None: ...

    def check_rights(self) -> None:
        """Check that a stop and a start would be accepted, as far as the cloud can tell."""


def switch_off(machine: Machine, timeout_s: float) -> MachineReport:
    return _switch(machine, machine.stop, machine.stoppable, OFF_STATES, timeout_s)


def switch_on(machine: Machine, timeout_s: float) -> MachineReport:
    report = _switch(machine, machine.start, (STOPPED,), (STARTING, RUNNING, TERMINATED), timeout_s)
    return MachineReport(TERMINATED, error="the machine is terminated") if report.state == TERMINATED else report


def _switch(
    machine: Machine, send: Callable[[], None], origins: Collection[str], goals: Collection[str], timeout_s: float
) -> MachineReport:
    deadline = time.monotonic() + timeout_s
    state, is_accepted, sent = "", False, False
    while True:
        try:
            if (state := machine.read_state()) in goals:
                return MachineReport(state, sent)
            if state in origins and not is_accepted:
                try:
                    send()
                except NoAnswer:
                    sent = True
                    raise
                is_accepted = sent = True
            trouble = f"the machine is still {state}"
        except (Busy, NoAnswer) as error:
            trouble = str(error)
        except CloudError as error:
            return MachineReport(state, sent, str(error))
        if time.monotonic() >= deadline:
            return MachineReport(state, sent, f"after {timeout_s:g} s: {trouble}")
        time.sleep(POLL_S)
