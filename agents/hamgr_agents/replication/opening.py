"""The last step of every promotion: record the new primary, and then let it take writes."""

from collections.abc import Collection
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace

from hamgr_agents.replication.accounts import keep_replica_account
from hamgr_agents.replication.group import Group
from hamgr_agents.replication.gtid import BinlogState, new_mark
from hamgr_agents.replication.isolation import require_unchanged
from hamgr_agents.replication.outcomes import Promoted
from hamgr_agents.replication.primary_tending import record_alone
from hamgr_agents.replication.record import Isolation, SetRecord
from hamgr_agents.replication.steps import (
    apply_without_waiting,
    begin_history,
    follow_nobody,
    open_for_writes,
    repair_position,
    set_history,
    stop_following,
    write_mark,
)
from hamgr_agents.replication.view import ServerStatus, look, replica_hosts
from hamgr_agents.sql import Session


def become_primary(
    group: Group,
    session: Session,
    status: ServerStatus,
    unasked: Collection[int] = (),
    *,
    by_order: bool = False,
    proof: Isolation | None = None,
) -> None:
    """Record this instance as the primary, and then open it for writes.

    If the action dies in between, the old primary already counts as replaced. unasked: as in `SetRecord.promoted`.
    """
    if not status.has() and not status.written:
        begin_history(session)
        status = look(session)
    alone = f"{group.own_name} has just been promoted"
    at, disk = str(status.kept() if status.is_unlogged() else status.written), group.disk(group.me)

    def record_promotion(now: SetRecord) -> SetRecord:
        if proof is not None:
            require_unchanged(now, proof)
        if group.me in now.unrelated:
            now = now.gone_back_to(group.me, group.copies())
        # Only an ordinary promotion needs no mark: it proves that no disk has GTIDs that the new history will reuse.
        mark = new_mark() if by_order or now.primary is None or now.lacks_mark(status.state) else 0
        record = now.promoted(group.me, alone, at, disk, unasked, status.state, mark)
        if (old := now.primary) is not None and old != group.me and not now.is_switchover(unasked):
            record = record.with_uncompared(old, (now.disks.get(old, ""), group.seed(old)))
        return replace(record, reached=BinlogState() if status.unlogged else status.state)

    with ThreadPoolExecutor(1) as pool:  # stopping replication and writing the record are both slow, so they overlap
        stopped = pool.submit(stop_following, session)
        record = group.update(record_promotion)
        stopped.result()
    if not group.terms.degrade:  # writes will wait for replicas: have them log in at once
        with suppress(PermissionError):  # the next monitor reports it
            keep_replica_account(session, group.terms.account, group.terms.sql_password, tls=group.all_have_tls())
    _open_with_mark(group, session, record, waits=not group.terms.degrade)


def resume_writes(group: Group, session: Session, record: SetRecord) -> Promoted:
    """Reopen the primary on record after a restart or a demotion. Its replicas stay armed."""
    if record.anew and not look(session).has():
        begin_history(session)
    if record.handover is not None or record.anew or record.isolation or group.me not in record.disks:
        group.update(lambda now: now.promoted(group.me, "", disk=group.disk(group.me)))
    waits = not (record.alone and group.terms.degrade)
    if waits and group.terms.degrade and group.terms.disk_only and not replica_hosts(session):
        # Writes would wait until a monitor has a replica follow the new pod. The next failover needs this disk anyway.
        record_alone(group, f"{group.own_name} has just been started")
        waits = False
    _open_with_mark(group, session, record, waits=waits)
    return Promoted(f"{group.own_name} remains the primary: it has its disk, and no other instance was promoted since")


def _open_with_mark(group: Group, session: Session, record: SetRecord, *, waits: bool) -> None:
    """Let the primary take writes. Its mark is written first, so any server with those writes has the mark too."""
    if record.mark and record.lacks_mark((status := look(session)).state):
        if status.is_unlogged() or (status.unlogged and status.written):  # or a replica would follow across the gap
            stop_following(session)
            set_history(session, status.state.joined(status.unlogged))
        follow_nobody(session)  # before the mark: a primary that has it and still follows counts as replaced
        repair_position(session)
        apply_without_waiting(session)
        write_mark(session, record.mark)
        marked = look(session).state
        group.update(lambda now: now.having_reached(group.me, marked))
    open_for_writes(session, waits=waits, events=group.terms.events, disabled=record.disabled_events)
