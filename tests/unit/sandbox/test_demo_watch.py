"""The demo watches a fault until its clients write again."""

from types import SimpleNamespace

from hamgr_sandbox.demo import scenario
from hamgr_sandbox.demo.writer import Acknowledged, longest_outage


def test_the_watch_does_not_end_during_a_short_pause_of_the_writes(monkeypatch):
    sleeps = []
    clock = SimpleNamespace(monotonic=lambda: sum(sleeps), time=lambda: 0.0, sleep=sleeps.append)
    monkeypatch.setattr(scenario, "time", clock)
    earliest_end = scenario._AFTER_S + 2
    rows = [Acknowledged(n, n / 10, "db") for n in range(200) if abs(n / 10 - earliest_end) > 0.25]
    clients = SimpleNamespace(
        interval_s=0.1,
        acknowledged=lambda: [row for row in rows if row.at <= clock.monotonic()],
        longest_outage=lambda since, until: longest_outage(rows, since, until, 0.1),
    )
    watch = scenario.Watch(SimpleNamespace(pod_states=dict, events=list), SimpleNamespace(at=print), clients)
    watch.until_steady(15)
    assert earliest_end + 0.25 < watch.ended < 15
    assert watch.is_back()
