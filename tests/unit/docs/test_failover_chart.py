"""The chart of failover times shows the stored figures, and measuring some cases keeps those of the others."""

from importlib import import_module

import pytest
from fixtures.manual import ROOT

CHART = ROOT / "docs/images/failover.svg"


@pytest.fixture
def report(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "bench")
    return import_module("cloud_report")


def test_the_chart_is_drawn_from_the_stored_figures(report):
    assert report.draw_chart(report.load_bars(CHART.with_suffix(".json"))) == CHART.read_text()


def test_new_runs_replace_only_the_bars_of_their_cases(report, tmp_path):
    old = report.Bar(5, 15.0, 14.0, 16.0, 10.1, recovered=True, note="with a wait of 1.5 s")
    runs = [report.Run("protected", outage_s, 0.1, True, True, 50, 1.0, []) for outage_s in (21.0, 23.0, 20.0)]
    report.save_bars(tmp_path / "bars.json", report.merge_bars({"light": old, "protected": old}, runs))
    bars = report.load_bars(tmp_path / "bars.json")
    assert [(case, str(bar)) for case, bar in bars.items()] == [
        ("protected", "21.0 s (20.0-23.0)"),
        ("light", "15.0 s (14.0-16.0), with a wait of 1.5 s"),
    ]
    assert not any("times" in line for line in report.list_report_lines(bars, runs))


def test_the_chart_leaves_variants_to_the_table(report):
    outages = {"plain": (60.0, False), "protected": (23.0, True), "leaders": (16.0, True)}
    runs = [report.Run(case, outage_s, None, back, True, 50, 1.0, []) for case, (outage_s, back) in outages.items()]
    chart = report.draw_chart(report.merge_bars({}, runs))
    assert all(run.passed for run in runs)
    assert ["still down after 60 s" in chart, "23.0 s" in chart, "16.0 s" in chart] == [True, True, False]
