"""Decide what a monitor does with a server that answers. These functions are pure; `monitor.py` acts on them."""

from enum import Enum, auto

from hamgr.kube.claim_marks import Marks
from hamgr_agents.replication.record import SetRecord
from hamgr_agents.replication.tending import State
from hamgr_agents.set_agent.access import is_ordered_by_operator


class Duty(Enum):
    TEND_PRIMARY = auto()
    REOPEN_PRIMARY = auto()  # promote it again, and then tend it
    TEND_REPLICA = auto()


class Reseed(Enum):
    NO = auto()
    REQUEST = auto()  # ask the leader to replace the replica's data
    ASK_OPERATOR = auto()  # it needs a new copy, but only an operator may order that


def choose_duty(record: SetRecord, number: int, *, read_only: bool, is_promoted: bool, is_recurring: bool) -> Duty:
    """Choose how to tend instance ``number``. is_promoted: the leader has it in the promoted role."""
    # Clients may be writing to it, whatever the record says: etcd may have been restored.
    if not read_only:
        return Duty.TEND_PRIMARY
    # A server is read-only after every restart. The leader and the record must agree before it takes writes again: a
    # demoted primary is still on record, and a replaced one may still have the role.
    if is_recurring and is_promoted and record.primary == number:
        return Duty.REOPEN_PRIMARY
    return Duty.TEND_REPLICA


def judge_reseed(
    state: State,
    marks: Marks,
    *,
    order: str | None,
    on_divergence: str,
    is_saved: bool,
    has_own_rows: bool,
    is_uncompared: bool,
) -> Reseed:
    """Decide whether a replica's data are replaced with a copy of the primary's.

    order: the pending request for a reseed, by an operator or by hamgr. is_saved: the ledger is not being written.
    has_own_rows: it may have the only copy of rows from its time as the primary. is_uncompared: a failover has
    replaced it as the primary, and no comparison has ended since.
    """
    # The restart would cut short the file that saves its errant transactions.
    if not is_saved:
        return Reseed.NO
    by_operator = is_ordered_by_operator(order or "")
    # Clients may have written to this disk without a trace in the binary log, so the ledger cannot save those rows.
    if (marks.stray_writes or marks.exposed_by) and not by_operator:
        return Reseed.NO
    # If its data never were the set's, the primary may be the one with the wrong data. That takes an order.
    may_discard = order is not None or (on_divergence == "reseed" and not state.older)
    if not state.stranded and not (state.errant and may_discard):
        return Reseed.NO
    # The ledger cannot save these rows either.
    if has_own_rows and not by_operator:
        return Reseed.ASK_OPERATOR
    # Nothing shows whether it has such rows. `on_divergence: reseed` gives them up.
    if is_uncompared and on_divergence != "reseed" and not by_operator:
        return Reseed.ASK_OPERATOR
    return Reseed.REQUEST
