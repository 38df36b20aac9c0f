"""Fence records survive JSON, and what people see of them."""

import json
import string
from dataclasses import replace

import pytest
from fixtures.fences import DISK, IN_USE, POD, a_record

from hamgr.fencing.fencer.level_table import LEVELS
from hamgr.fencing.fencer.reasons import _TEXTS, reason, render
from hamgr.fencing.fencer.record_json import read_record
from hamgr.fencing.fencer.records import Confirmation, FenceRecord, Outcome, Phase, Proof, StepTime, Target, Tried
from hamgr.fencing.fencer.seen import NodeSeen
from hamgr.fencing.fencer.status_view import as_status
from hamgr.fencing.fencer.topology import Delay, LevelConfig
from hamgr.fencing.fencer.unfence import not_back


def a_full_record() -> FenceRecord:
    level = LevelConfig("node", ("pdu",), 12.0, 2, Delay(1.0, 2.0, 3.0), "reboot")
    return a_record(
        level,
        "volume",
        target=Target("n1", (("default", "db-n1"),), (("default", "data"),), True, 4.0, 5.0, "boot-1"),
        phase=Phase.DETACH,
        discovered=True,
        ended_boots=("boot-2",),
        proofs=(Proof("powered-off", "n1", "device pdu: off", "n2", 12.5, 77),),
        tried=(Tried("volume", 1, "timeout", {"level": "volume", "seconds": 1, "waiting": "x"}),),
        steps=(StepTime("node", "cut", 11.0, "device-failed", {"device": "pdu", "node": "n1", "error": "no"}),),
        tokens=(70, 77),
        confirmation=Confirmation("root", "pulled the plug", 3.0),
        executed_by="n2",
    )


def test_a_record_survives_json() -> None:
    record = a_full_record()
    assert read_record(json.loads(json.dumps(record.to_json()))) == record


def test_unknown_fields_of_a_newer_version_are_skipped() -> None:
    record = a_full_record()
    value = record.to_json()
    value["color"] = "blue"
    value["pods"] = [{**value["pods"][0], "color": "blue"}]
    assert read_record(value) == record


@pytest.mark.parametrize("value", [None, 3, {}, {"id": "x"}, {"target": {"node": "n1"}, "levels": ["nonsense"]}])
def test_what_is_no_record_is_refused(value: object) -> None:
    with pytest.raises(ValueError):
        read_record(value)


def test_every_reason_renders() -> None:
    for code, text in _TEXTS.items():
        fields = {name for _, name, _, _ in string.Formatter().parse(text) if name}
        assert "{" not in render(code, dict.fromkeys(fields, 1.0)), code
    assert render("of-another-version", {"a": 1}) == "of-another-version (a=1)"
    assert render("timeout", {}) == "timeout"
    with pytest.raises(KeyError):
        reason("misspelt")


def test_status_counts_the_attempts_that_failed() -> None:
    assert as_status(a_full_record()).tried == 1
    assert as_status(replace(a_full_record(), tried=())).tried == 0


def test_status_shows_what_was_stepped_over_after_the_proof() -> None:
    late = StepTime("node", "detach", 40.0, "release-late", {"waiting": "the disk is stuck"})
    assert as_status(replace(a_full_record(), steps=(late,))).left == "the disk is stuck"
    assert as_status(a_full_record()).left == ""


def test_status_tells_two_proofs_of_fifty_and_the_history_all() -> None:
    record = replace(a_full_record(), proofs=tuple(Proof("detached", f"pv{n}", f"pv{n} is gone") for n in range(50)))
    assert as_status(record).proof == "pv0 is gone; pv1 is gone; and 48 more like it"
    assert as_status(record, all_proofs=True).proof.count("is gone") == 50


def test_status_shows_the_steps_and_the_proof() -> None:
    record = replace(a_full_record(), outcome=Outcome.SUCCEEDED, started_at=10.0, ended_at=14.25)
    status = as_status(record)
    assert (status.target, status.outcome, status.action, status.level) == (
        "default/db-n1",
        "succeeded",
        "reboot",
        "node",
    )
    assert (status.took_s, status.token, status.proof) == (4.25, 77, "device pdu: off")
    assert status.started_at == "1970-01-01T00:00:10.000Z"
    assert [(step.step, step.at_s) for step in status.steps] == [("node: cut", 1.0)]
    assert "fence device pdu failed" in status.steps[0].detail
    failed = as_status(replace(record, outcome=Outcome.FAILED))
    assert "level volume timed out after 1 s" in failed.error


@pytest.mark.parametrize(
    ("level", "phase"), [(level, phase) for level, spec in LEVELS.items() for phase in spec.phases]
)
def test_each_phase_of_each_level_is_a_sentence_for_people(level: str, phase: Phase) -> None:
    record = replace(a_record(level), steps=(StepTime(level, phase, 1.0),))
    (step,) = as_status(record).steps
    assert step.step == f"{level}: {phase}"
    assert len(step.detail.split()) > 2


@pytest.mark.parametrize(
    ("level", "node", "pods", "code"),
    [
        ("manual", NodeSeen(ready=True, boot_id="boot-2"), (), None),
        ("manual", NodeSeen(ready=True, boot_id="boot-1"), (), "same-boot"),
        ("manual", NodeSeen(ready=None, boot_id="boot-2"), (), "not-ready"),
        ("manual", NodeSeen(exists=False), (), "not-ready"),
        ("manual", NodeSeen(ready=True, boot_id="boot-2"), (POD.uid,), "pod-still-there"),
        ("volume", NodeSeen(ready=True, boot_id="boot-1"), (), None),
        ("volume", NodeSeen(ready=True, boot_id="boot-1", in_use=(IN_USE,)), (), "volume-still-used"),
        ("volume", NodeSeen(ready=True, boot_id="boot-2", in_use=(IN_USE,)), (), None),
    ],
)
def test_when_a_fenced_node_counts_as_back(level: str, node: NodeSeen, pods: tuple[str, ...], code: str | None) -> None:
    why = not_back(a_record(level, volumes=(DISK,)), node, pods)
    assert (None if why is None else why.code) == code
