"""Whom a member hears: bookkeeping with values."""

from dataclasses import replace

from hamgr.nodes.heartbeat.hearing import Hearing
from hamgr.nodes.heartbeat.message import Heartbeat
from hamgr.nodes.times import HEARTBEAT_S, SUSPECT_S


def beat(node: str, sequence: int = 1, **changed: object) -> Heartbeat:
    return replace(Heartbeat(node, f"{node}-id", "boot", 10, sequence, f"{node}:1"), **changed)


def listening(until: float, since: float = 0.0, hearing: Hearing | None = None) -> Hearing:
    """One that has read its socket at each interval."""
    hearing = hearing or Hearing("n1", "n1-id", "boot", 10, "n1:1")
    for number in range(round((until - since) / HEARTBEAT_S) + 1):
        hearing.listened(since + number * HEARTBEAT_S)
    return hearing


def test_silence_counts_from_the_last_heartbeat() -> None:
    hearing = listening(1.0)
    assert hearing.silent_s("n2") is None
    hearing.note(beat("n2"), 1.0)
    listening(3.0, 1.0, hearing)
    assert hearing.silent_s("n2") == 2.0


def test_it_lived_for_certain_when_we_had_looked_before_its_heartbeat_or_had_asked() -> None:
    hearing = Hearing("n1", "n1-id", "boot", 10, "n1:1")
    hearing.note(beat("n2"), 0.5)
    assert hearing.lived_at("n2") is None  # it may have waited for us for any time
    listening(1.0, hearing=hearing)
    hearing.note(beat("n2", 2), 1.25)
    assert hearing.lived_at("n2") == 1.0
    hearing.note(beat("n2", 3), 2.0, 0.75)
    assert hearing.lived_at("n2") == 0.75


def test_a_listener_that_stood_still_has_heard_no_silence() -> None:
    hearing = listening(1.0)
    hearing.note(beat("n2"), 1.0)
    hearing.listened(9.0)
    assert hearing.silent_s("n2") == 0.0
    listening(10.0, 9.0, hearing)
    assert hearing.silent_s("n2") == 1.0


def test_what_was_said_before_is_not_heard_again() -> None:
    hearing = listening(1.0)
    assert hearing.note(beat("n2", 5), 1.0)
    assert not hearing.note(beat("n2", 5), 2.0)
    assert not hearing.note(beat("n2", 4), 2.0)
    assert not hearing.note(beat("n2", 99, incarnation=9), 2.0)
    assert hearing.note(beat("n2", 1, incarnation=11), 2.0)
    assert not hearing.note(beat("n1", 99), 2.0), "itself"


def test_an_etcd_that_was_restored_does_not_make_new_processes_dumb_for_ever() -> None:
    hearing = listening(1.0)
    hearing.note(beat("n2", 5), 1.0)
    assert not hearing.note(beat("n2", 1, incarnation=3), 30.0)
    assert hearing.note(beat("n2", 1, incarnation=3), 62.0)


def test_a_member_reports_whom_it_misses() -> None:
    hearing = listening(1.0)
    hearing.note(beat("n2"), 1.0)
    hearing.note(beat("n3"), 1.0)
    listening(1.5, 1.0, hearing)
    assert hearing.next_beat().silent == {}
    hearing.note(beat("n2", 2), 2.0)
    listening(2.0, 1.5, hearing)
    assert hearing.next_beat().silent == {"n3": 1.0}
    assert hearing.suspects() == ("n3",)


def test_who_hears_nobody_reports_nobody() -> None:
    hearing = listening(1.0)
    hearing.note(beat("n2"), 1.0)
    hearing.note(beat("n3"), 1.0)
    listening(1.0 + 2 * SUSPECT_S, 1.0, hearing)
    assert set(hearing.suspects()) == {"n2", "n3"}
    assert hearing.next_beat().silent == {"n1": 1.25}


def test_a_report_that_is_missing_old_or_of_a_shorter_silence_is_none() -> None:
    hearing = listening(1.0)
    hearing.note(beat("n2", silent={"n4": 2.0}), 1.0)
    hearing.note(beat("n3", silent={"n4": 1.0}), 1.0)
    hearing.note(beat("n4", silent={"n4": 5.0}), 1.0)
    hearing.note(beat("n5"), 1.0)
    assert [node for node, for_s in hearing.list_reports("n4").items() if for_s >= 1.5] == ["n2"]
    listening(2.25, 1.0, hearing)
    assert not any(hearing.list_reports("n4").values())


def test_who_is_heard_is_kept_when_its_member_key_is_gone_and_forgotten_once_it_is_silent() -> None:
    hearing = listening(1.0)
    hearing.introduce([("n1", "me:1"), ("n2", "n2:9"), ("n4", "")])
    assert hearing.addresses() == ("n2:9",)
    hearing.note(beat("n3"), 1.0)
    hearing.introduce([("n2", "n2:9")])
    assert set(hearing.addresses()) == {"n2:9", "n3:1"}
    listening(70.0, 1.0, hearing)
    hearing.introduce([("n2", "n2:9")])
    assert hearing.addresses() == ("n2:9",)


def test_a_member_key_is_outlived_by_who_was_heard_and_is_not_any_more() -> None:
    hearing = listening(1.0)
    hearing.note(beat("n2"), 1.0)
    assert hearing.last_heard("n2", "n2-id") == 1.0
    assert hearing.last_heard("n2", "its next process") is None
    assert hearing.last_heard("n3", "n3-id") is None


def test_the_heartbeats_of_a_deaf_member_are_no_sign_that_it_is_back():
    hearing = listening(5.0)
    hearing.note(beat("n2"), 2.0)
    hearing.note(beat("n2", 2, silent={"n2": 3.0}), 5.0)
    assert (hearing.silent_s("n2"), hearing.last_heard("n2", "n2-id"), hearing.lived_at("n2")) == (3.0, 2.0, 2.0)


def test_a_member_that_starts_behind_a_one_way_cut_calls_itself_deaf():
    hearing = Hearing("n1", "id", "boot", 1, "n1:1")
    hearing.listened(1.0)
    hearing.introduce([("n2", "there:1")])
    hearing.listened(1.5)
    assert hearing.next_beat().silent == {}
    hearing.listened(2.0)
    assert hearing.next_beat().silent == {"n1": 1.0}
    hearing.note(beat("n2"), 2.0)
    assert hearing.next_beat().silent == {}


def test_a_peer_that_was_never_heard_stands_out_only_while_another_is_heard():
    hearing = Hearing("n1", "id", "boot", 1, "n1:1")
    hearing.introduce([("n2", "there:1"), ("n3", "there:1")])
    for second in range(7):
        hearing.listened(second)
    assert not hearing.is_alone_unheard("n2")
    hearing.note(beat("n3"), 6.0)
    assert (hearing.is_alone_unheard("n2"), hearing.is_alone_unheard("n3")) == (True, False)
    assert (hearing.suspects(), set(hearing.next_beat().silent)) == (("n2",), {"n2"})


def test_a_member_that_hears_only_a_deaf_one_does_not_call_itself_deaf():
    hearing = listening(5.0)
    hearing.note(beat("n2"), 2.0)
    hearing.note(beat("n2", 2, silent={"n2": 3.0}), 5.0)
    assert hearing.next_beat().silent == {}


def test_many_that_have_left_a_while_ago_keep_nobody_from_reporting_a_crash() -> None:
    hearing, now = Hearing("n1", "id", "boot", 1, "n1:1"), 100.0
    for number in range(30):
        hearing.note(Heartbeat(f"spot{number}", "id", "boot", 1, 1, "there:1"), now)
    for beat in range(1, 61):
        now += HEARTBEAT_S
        for node in ("n2", "n3") if beat <= 52 else ("n3",):
            hearing.note(Heartbeat(node, "id", "boot", 1, beat, "there:1"), now)
        hearing.listened(now)
        if beat == 40:  # the daemon reads the members again while a peer is silent
            hearing.introduce([("n2", "there:1"), ("n3", "there:1")])
    assert hearing.next_beat().silent == {"n2": 2.0}


def test_the_daemon_of_a_rebooted_node_is_not_charged_with_the_silence_since_the_crash():
    hearing = Hearing("n1", "id", "boot", 1, "n1:1")
    hearing.note(Heartbeat("n2", "crashed", "boot", 1, 1, "n2:1"), 100)
    for now in range(100, 121):
        hearing.listened(now)
    assert hearing.measure_process_silence_s("n2", "crashed") == 20
    assert hearing.measure_process_silence_s("n2", "rebooted") == 0


def test_a_member_that_hears_its_peers_is_isolated_if_all_of_them_miss_it():
    hearing = Hearing("n1", "id", "boot", 1, "n1:1")
    for number, missed_by in enumerate((["n2"], ["n2", "n3"]), 1):
        for node in ("n2", "n3"):
            missed = {"n1": 9.0} if node in missed_by else {}
            hearing.note(Heartbeat(node, "id", "boot", 1, number, "there:1", missed), 1)
        hearing.listened(1)
        assert hearing.measure_isolation_s() == (9 if len(missed_by) == 2 else 0)


def test_a_new_peer_hides_no_cut_until_it_has_had_time_to_miss_this_member():
    hearing = Hearing("n1", "id", "boot", 1, "n1:1")
    hearing.listened(0)
    missed_at = []
    for now in range(1, 20):
        hearing.note(Heartbeat("n2", "id", "boot", 1, now, "n2:1", {"n1": float(now)}), now)
        if now >= 10:
            hearing.note(Heartbeat("n3", "id", "boot", 1, now, "n3:1"), now)
        hearing.listened(now)
        if now >= 10 and hearing.is_missed_by_older_peers(3):
            missed_at.append(now)
    assert missed_at == [10, 11, 12, 13, 14]


def test_a_new_peer_confirms_nothing_until_it_has_had_time_to_say_that_it_hears_nobody():
    hearing = listening(10)
    assert hearing.measure_unconfirmed_s() == 0
    hearing.note(beat("n2"), 10)
    assert hearing.measure_unconfirmed_s() == 10
    hearing.note(beat("n2", 2, silent={"n2": 1.0}), 11)
    hearing.listened(11)
    assert hearing.measure_unconfirmed_s() == 11
    hearing.note(beat("n2", 1, incarnation=11), 12)
    hearing.listened(12)
    assert hearing.measure_unconfirmed_s() == 12
    hearing.note(beat("n2", 2, incarnation=11), 13)
    hearing.listened(13)
    assert hearing.measure_unconfirmed_s() == 0
