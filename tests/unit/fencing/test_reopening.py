"""A fenced node that returns while its detach waits."""

from dataclasses import replace

import pytest
from fixtures.fences import DISK, IN_USE, POD, a_record

from hamgr.fencing.fencer.machine import Act, Adopt, Advance, Effect, Note, Prove, Wait, next_step
from hamgr.fencing.fencer.records import Phase, PodRef, Proof, Protected, Target
from hamgr.fencing.fencer.reopening import REOPENED
from hamgr.fencing.fencer.seen import ArrivalSeen, AttachmentSeen, NodeSeen, PodSeen, Seen
from hamgr.fencing.fencer.unfence import not_back
from hamgr.protect.reports.writers import Writer, is_ended_by

DB = Protected("default/deployment/db", "default", ("data",), ("owner",))
TARGET = Target("n1", protected=(DB,))
WAITING = a_record(target=TARGET, pods=(replace(POD, workload=DB.name),), phase=Phase.DETACH)
OPEN = WAITING.noted(REOPENED, 100.0, node="n1")
LEAVING = {DISK.pv: AttachmentSeen("va-uid", "csi-va", leaving=True, attached=True)}
NODE = NodeSeen(ready=True, boot_id="boot-2", has_fence_taint=True)
BACK = Seen(attachments=LEAVING, node=NODE, kubelet_lives=True)
NEWCOMER = ArrivalSeen(PodRef("default", "db-2", "new-uid", workload=DB.name))


def test_it_is_opened_once_its_kubelet_has_reported_the_unmount():
    step = next_step(WAITING, BACK)
    assert (type(step), step.what.code) == (Note, REOPENED)


@pytest.mark.parametrize(
    ("record", "seen"),
    [
        (WAITING, replace(BACK, kubelet_lives=False)),
        (WAITING, replace(BACK, node=replace(NODE, ready=False))),
        (WAITING, replace(BACK, node=replace(NODE, in_use=(IN_USE,)))),
        (WAITING, replace(BACK, node=replace(NODE, in_use=(DISK.volume.released_mark,)))),
        (replace(WAITING, target=replace(TARGET, ordered=True)), BACK),
    ],
)
def test_it_stays_closed_otherwise(record, seen):
    assert isinstance(next_step(record, seen), Wait)


def test_it_is_not_opened_while_an_attachment_could_still_be_mounted():
    attached = {DISK.pv: replace(LEAVING[DISK.pv], leaving=False)}
    assert next_step(WAITING, replace(BACK, attachments=attached)).effect is Effect.DELETE_ATTACHMENT


def test_a_new_pod_there_is_left_alone_and_the_old_attachment_is_still_awaited():
    node = replace(NODE, has_fence_taint=False, in_use=(IN_USE,))
    seen = replace(BACK, node=node, arrivals=(NEWCOMER,), pods={POD.uid: PodSeen(replaced_by=NEWCOMER.pod)})
    assert isinstance(next_step(WAITING, seen), Adopt)
    assert next_step(OPEN, seen).what.code == "waiting-detach"


def test_a_new_attachment_there_proves_the_old_one_gone_and_is_neither_deleted_nor_released():
    node = replace(NODE, boot_id="boot-1", has_fence_taint=False, in_use=(IN_USE,))
    seen = replace(BACK, node=node, attachments={DISK.pv: AttachmentSeen("new-uid", "csi-va", attached=True)})
    assert isinstance(next_step(OPEN, seen), Advance | Prove)
    proved = replace(OPEN, phase=Phase.RELEASE, proofs=(Proof("detached", DISK.pv, ""),))
    assert isinstance(next_step(proved, seen), Advance)
    assert isinstance(next_step(replace(proved, steps=()), replace(seen, phase_s=20)), Act)
    assert not_back(proved, node, ()) is None


def test_the_fence_does_not_vouch_for_the_end_of_a_pod_that_came_after_the_opening():
    writers = [Writer("n1", "slot", created_at, None, None) for created_at in (99.0, 101.0)]
    assert [is_ended_by(each, replace(OPEN, ended_at=110.0)) for each in writers] == [True, False]
