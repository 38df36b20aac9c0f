"""Version 0.8 and today's hamgr agree on a set's record, however its reasons are worded for people."""

import json
from dataclasses import replace

import pytest
from fixtures.releases import unpack_release
from hamgr_agents.replication import record as set_record
from hamgr_agents.replication.record import SetRecord, from_json
from releases.record_sets import HERE, run_in_release

from hamgr.resources.executor.alone import AloneCode, read_alone_code
from hamgr.resources.executor.reads import WAITS_FOR_ROUTING
from hamgr.resources.executor.sets import read_primary

RELEASE = "45456b7b"
STORED = json.loads((HERE / RELEASE / "sets.json").read_text())
RECORDS = STORED["records"]
READ_AND_REWRITE = """
guess, alone = json.load(sys.stdin)
print(json.dumps({
    "is_guess": [from_json(each).is_guess for each in (guess, alone)],
    "primary": [sets.read_primary(each) for each in (guess, alone)],
    "still_guessed": update(dict(guess), lambda now: now.following(0)),
    "found": update(dict(guess), lambda now: now.found(0, {1}, "")),
    "guessed_anew": update(dict(alone), lambda now: now.presumed(1, {0, 1})),
}))
"""


@pytest.fixture(autouse=True)
def reworded(monkeypatch):
    monkeypatch.setattr(set_record, "LOST", "etcd has lost the pair's record")


@pytest.mark.parametrize(
    ("name", "is_alone", "is_guess", "primary"),
    [
        ("guessed", True, True, None),
        ("guess-confirmed", True, False, 1),
        ("alone", True, False, 0),
        ("in-sync", False, False, 0),
    ],
)
@pytest.mark.parametrize("recording", sorted(HERE.glob("*/sets.json")), ids=lambda path: path.parent.name)
def test_a_stored_record_keeps_its_meaning_and_all_its_keys(recording, name, is_alone, is_guess, primary):
    released = json.loads(recording.read_text())["records"][name]
    rewritten = from_json(released).to_json()
    for stored in (released, rewritten):
        record = from_json(stored)
        assert (bool(record.alone), record.is_guess, read_primary(stored)) == (is_alone, is_guess, primary)
    assert {key: rewritten[key] for key in released} == released


def test_people_get_todays_wording_of_a_stored_guess():
    assert from_json(RECORDS["guessed"]).alone == "etcd has lost the pair's record"


def test_the_release_understands_todays_records_and_its_rewrites_leave_no_outdated_code(tmp_path):
    ours = [SetRecord().presumed(1, {0, 1}).to_json(), SetRecord(0, 1, alone="db:1 is stopped").to_json()]
    theirs = run_in_release(unpack_release(RELEASE, tmp_path), READ_AND_REWRITE, ours)
    assert (theirs["is_guess"], theirs["primary"]) == ([True, False], [None, 0])
    assert theirs["found"]["alone_code"] == ours[0]["alone_code"], "it keeps a key that it does not know"
    rewritten = [theirs[name] for name in ("still_guessed", "found", "guessed_anew")]
    assert [from_json(each).is_guess for each in rewritten] == [True, False, True]
    assert [read_primary(each) for each in rewritten] == [None, 0, None]


def test_the_code_decides_whatever_its_sentence_says():
    stored = {"master": 1, "alone": "other words", "alone_code": ["record-lost", "other words"]}
    assert (from_json(stored).is_guess, read_primary(stored)) == (True, None)
    assert not SetRecord(1, alone=RECORDS["guessed"]["alone"]).is_guess


@pytest.mark.parametrize("code", [None, "record-lost", [], ["from-the-future", RECORDS["guessed"]["alone"]]])
def test_a_guess_stays_one_if_its_code_is_unreadable(code):
    assert read_alone_code(RECORDS["guessed"] | {"alone_code": code}) is AloneCode.RECORD_LOST


def test_a_code_ends_with_its_reason():
    covered = replace(from_json(RECORDS["guessed"]), alone="")
    assert not covered.is_guess
    assert not replace(from_json(covered.to_json()), alone="db:0 is stopped").is_guess


def test_the_attribute_of_a_demoted_primary_keeps_its_stored_value():
    assert STORED["reads-after-demotion"] == WAITS_FOR_ROUTING
