"""What hamgrd tells a real webhook about hamgr itself, on a real etcd. The tests move the clock."""

import json
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
from fixtures.chat import WatchedSender
from fixtures.waiting import wait_until

from hamgr.alerts.directories import Directories
from hamgr.daemon.self_report import Pinger, SelfReport
from hamgr.daemon.settings import Settings, SettingsError, load_settings
from hamgr.store.errors import EtcdFull, StoreUnavailable
from hamgr.store.leadership import Leadership

pytestmark = pytest.mark.etcd


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self._answer(self.server.pings, self.path)

    def do_POST(self):
        self._answer(self.server.messages, json.loads(self.rfile.read(int(self.headers["Content-Length"]))))

    def _answer(self, received, what):
        received.append(what)
        self.send_response(self.server.status)
        self.end_headers()

    def log_message(self, *_):
        pass


class Site(ThreadingHTTPServer):
    """A webhook that only the applied cluster file names, and the hamgrds that tell it."""

    def __init__(self, store, directory):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.store, self.directory, self.url = store, directory, f"http://127.0.0.1:{self.server_port}/token"
        self.messages, self.pings, self.status, self.time, self.reports = [], [], 204, 1.8e9, []
        self.stop = threading.Event()
        store.transact(puts={"config": {"text": f"cluster: t\nalerts: [{{id: chat, webhook: '{self.url}'}}]\n"}})
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def start(self, node="n2"):
        settings = Settings.model_validate({"cluster": "t", "node": node, "etcd": {"endpoints": ["http://unused"]}})
        sender = WatchedSender("t", node, Directories(()), now=lambda: self.time)
        self.reports.append(SelfReport(settings, self.directory, sender, self.stop))
        return self.reports[-1]

    def elect(self, node):
        leadership = Leadership(self.store, node, ttl_s=120)
        assert leadership.campaign()
        return leadership

    def watch(self, report, seconds, step_s=5):
        """Let it look for that long, and return the texts of the new messages."""
        for _ in range(seconds // step_s):
            self.time += step_s
            report.look(self.store)
            wait_until(lambda: report.sender.is_idle)
        return self.take_texts()

    def take_texts(self):
        wait_until(lambda: all(each.sender.is_idle for each in self.reports))
        messages, self.messages = self.messages, []
        return [each["text"] for each in messages]


@pytest.fixture
def site(store, tmp_path, monkeypatch):
    monkeypatch.setenv("STATE_DIRECTORY", str(tmp_path))
    with Site(store, tmp_path) as made:
        yield made
        for report in made.reports:
            report.close(0)
        made.shutdown()


def test_a_follower_warns_once_after_a_minute_without_a_leader_and_sends_the_all_clear(site):
    leader, report = site.elect("n1"), site.start()
    assert site.watch(report, 120) == []
    leader.resign()
    assert site.watch(report, 60) == []
    (warning,) = site.watch(report, 900, step_s=30)
    assert warning.startswith("n2 cannot see a leader")
    site.elect("n3")
    assert site.watch(report, 60) == ["All clear: n2 sees a leader again: n3"]


def test_the_warning_names_an_unreachable_store(site, etcd_server):
    site.elect("n1")
    site.watch(report := site.start(), 10)
    etcd_server.kill()
    (warning,) = site.watch(report, 120, step_s=60)
    assert etcd_server.endpoint.rpartition("/")[2] in warning


def test_leaders_whose_terms_end_at_once_count_as_none(site, monkeypatch):
    monkeypatch.setattr(site.store, "alarms", lambda: ("NOSPACE",))
    report, texts = site.start(), []
    for _ in range(13):
        leader = site.elect("n1")
        texts += site.watch(report, 5)
        leader.resign()
    assert ["etcd is full" in text for text in texts] == [True]


def test_a_full_etcd_is_announced_without_the_minutes_wait(site):
    report = site.start()
    assert site.watch(report, 10) == []
    site.store.connection.call(lambda client: client.create_alarm())
    assert ["etcd is full" in text for text in site.watch(report, 10)] == [True]


def test_the_first_write_that_a_full_etcd_refuses_sends_the_alert(site, monkeypatch):
    monkeypatch.setattr("hamgr.daemon.self_report._LOOK_S", 3600)
    monkeypatch.setattr("hamgr.daemon.self_report._LOOK_WHILE_LED_S", 3600)
    monkeypatch.setattr(site.store, "alarms", tuple)  # as for a user who may not list them
    leader, report = site.elect("n2"), site.start()
    site.watch(report, 10)
    end = report.begin(site.store, leader)
    site.store.connection.call(lambda client: client.create_alarm())
    with pytest.raises(StoreUnavailable):
        leader.fenced_txn(puts={"status": {}})
    wait_until(lambda: site.messages)
    end()
    assert ["etcd is full" in text for text in site.take_texts()] == [True]
    site.store.connection.call(lambda client: client.disarm_alarm())
    assert site.watch(report, 25) == []
    assert site.watch(report, 10) == ["All clear: n2 sees a leader again: n2"]


def test_a_hamgrd_that_cannot_start_because_etcd_is_full_says_so_at_once(site):
    site.elect("n1")
    site.watch(report := site.start(), 10)
    report.note_failed_start(EtcdFull())
    assert ["etcd is full" in text for text in site.take_texts()] == [True]


def test_a_hamgrd_that_keeps_failing_to_start_remembers_its_recipients_and_what_it_told_them(site):
    site.elect("n1")
    site.watch(site.start(), 10)
    for _ in range(40):
        site.time += 10
        report = site.start()
        report.note_failed_start(StoreUnavailable("cannot reach etcd"))
        report.close(10)
    assert ["its hamgrd cannot start: cannot reach etcd" in text for text in site.take_texts()] == [True]
    assert site.watch(site.start(), 10) == ["All clear: n2 sees a leader again: n1"]
    assert [file.stat().st_mode & 0o777 for file in site.directory.glob("alerts-*")] == [0o600]


def test_a_long_stop_does_not_count_toward_the_minute(site):
    site.watch(site.start(), 30)
    site.time += 3600
    assert site.watch(site.start(), 55) == []


def test_a_warning_that_was_refused_is_sent_again(site):
    report, site.status = site.start(), 404
    assert len(site.watch(report, 120)) == 1
    site.status = 204
    assert len(site.watch(report, 900, step_s=30)) == 1


def test_only_the_last_hamgrd_says_that_it_stops_and_the_next_leader_says_that_hamgr_is_back(site):
    first, second = site.start("n1"), site.start("n2")
    site.watch(first, 5)
    site.watch(second, 5)
    site.stop.set()
    site.store.transact(puts={"members/n2": {}})
    first.say_goodbye(site.store, None)
    assert site.take_texts() == []
    site.store.transact(deletes=("members/n2",))
    second.say_goodbye(site.store, None)
    first.say_goodbye(site.store, None)  # both had left before either looked
    assert site.take_texts() == ["the last hamgrd, on n2, is stopping. Nothing fails over until hamgr runs again"]
    site.elect("n1")
    assert site.watch(site.start("n1"), 30) == ["hamgr runs again, and n1 is its leader"]


def test_of_hamgrds_that_lose_the_store_as_they_stop_only_the_leader_warns(site, etcd_server):
    site.elect("n1")
    reports = [site.start(node) for node in ("n1", "n2", "n3")]
    for report in reports:
        site.watch(report, 10)
    site.stop.set()
    etcd_server.kill()
    for report in reports:
        report.say_goodbye(site.store, None)
    assert [text.partition(",")[0] for text in site.take_texts()] == ["hamgrd on n1 is stopping"]


def test_a_hamgrd_that_starts_again_by_itself_says_no_goodbye(site):
    site.watch(report := site.start(), 5)
    report.say_goodbye(site.store, None)
    assert site.take_texts() == []


def test_the_leader_pings_every_minute_for_as_long_as_it_makes_rounds(site):
    sender, leadership, now = site.start().sender, Leadership(site.store, "n2", ttl_s=120), time.monotonic()
    pinger = Pinger(sender, site.url, leadership, lambda: now)

    def count_pings(minutes, *, makes_rounds=True):
        nonlocal now
        site.pings.clear()
        for _ in range(12 * minutes):
            now += 5
            if makes_rounds:
                leadership.kept_at = now
            pinger.run_once()
        return site.pings.count("/token")

    assert count_pings(2) == 0  # it does not lead yet
    leadership.campaign()
    assert count_pings(3) == 3
    assert count_pings(2, makes_rounds=False) == 0
    site.status = 404
    count_pings(1)
    assert [text.endswith(f"{site.url.removesuffix('/token')} answered 404") for text in sender.troubles()] == [True]
    leadership.resign()
    assert count_pings(2) == 0


def test_the_error_for_a_wrong_ping_url_does_not_show_it(tmp_path):
    (file := tmp_path / "hamgrd.yaml").write_text("cluster: t\nstore: kubernetes\nalerts: {ping-url: hc.example/t0ken}")
    with pytest.raises(SettingsError, match="write https://HOST") as raised:
        load_settings(file)
    assert "t0ken" not in str(raised.value)
