"""The table, ratios and chart of `cloud_storage.py`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from statistics import median

from cloud_plan import CASES, STORAGE_S

_COLORS = {"pair": "#1b7837", "adopted": "#2166ac", "protected": "#67a9cf", "taint": "#888888", "plain": "#cccccc"}
_LEFT, _BARS, _ROW = 240, 380, 22


@dataclass(frozen=True, slots=True)
class Run:
    """start_s: the next server's own start; None if none was started. intact: the audit passed.
    steps: hamgr's events and the steps of its fences, in seconds after the fault.
    """

    case: str
    outage_s: float
    start_s: float | None
    recovered: bool
    intact: bool
    rows: int
    load: float
    steps: list[tuple[float, str]]

    @property
    def passed(self) -> bool:
        return self.intact and (self.recovered or self.case == "plain")


def _group(runs: Sequence[Run]) -> dict[str, list[Run]]:
    return {case: own for case in CASES if (own := [run for run in runs if run.case == case])}


def _median_s(runs: Sequence[Run]) -> float:
    return median(run.outage_s for run in runs)


def _compute_floor_s(runs: Sequence[Run]) -> float | None:
    starts = [run.start_s for run in runs if run.start_s is not None]
    return 2 * STORAGE_S + median(starts) if starts else None


def _describe(runs: Sequence[Run]) -> str:
    outages = sorted(run.outage_s for run in runs)
    if not all(run.recovered for run in runs):
        return f"still down after {outages[-1]:.0f} s"
    return f"{_median_s(runs):.1f} s" + (f" ({outages[0]:.1f}-{outages[-1]:.1f})" if len(runs) > 1 else "")


def list_report_lines(runs: Sequence[Run]) -> Iterator[str]:
    """Yield a Markdown table, and the result of the audits."""
    groups = _group(runs)
    yield "| Case | Faults | Outage: median (range) | Floor | Compared |"
    yield "| --- | --- | --- | --- | --- |"
    for case, own in groups.items():
        floor_s, other, ratio = _compute_floor_s(own), groups.get(versus := CASES[case].versus), ""
        if other and all(run.recovered for run in own + other):
            ratio = f"{_median_s(own) / _median_s(other):.2f} times `{versus}`"
        floor = f"{floor_s:.1f} s" if floor_s else ""
        yield f"| `{case}` | {len(own)} | {_describe(own)} | {floor} | {ratio} |"
    loads, failed = [run.load for run in runs], sum(not run.passed for run in runs)
    audited = f"{sum(run.rows for run in runs)} acknowledged rows audited"
    yield f"\n{len(runs)} runs, {failed} failed, {audited}, load {min(loads):.0f} to {max(loads):.0f}"


def draw_chart(runs: Sequence[Run]) -> str:
    """Return an SVG with a bar for each case, and a mark at its floor."""
    scale, y = _BARS / max(run.outage_s for run in runs), 2 * _ROW
    legend = f"Disks detach in {STORAGE_S:g} s and attach in {STORAGE_S:g} s. The mark adds only MariaDB's own start."
    parts = [
        f'<text x="10" y="{_ROW}" font-size="15">Time without writes after the loss of a host: median (range)</text>',
        f'<text x="10" y="{y - 4}">{legend}</text>',
    ]
    for name, own in _group(runs).items():
        y += _ROW
        case, width = CASES[name], round(scale * _median_s([run for run in own if not run.recovered] or own))
        parts += [
            f'<text x="{_LEFT - 8}" y="{y}" text-anchor="end">{case.title}</text>',
            f'<rect x="{_LEFT}" y="{y - 13}" width="{width}" height="16" fill="{_COLORS[case.system]}"/>',
            f'<text x="{_LEFT + width + 6}" y="{y}">{_describe(own)}</text>',
        ]
        if floor_s := _compute_floor_s(own):
            parts.append(f'<rect x="{_LEFT + round(scale * floor_s)}" y="{y - 13}" width="1" height="16"/>')
    size = f'width="{_LEFT + _BARS + 150}" height="{y + 16}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">'
    return "\n".join([head, f'<rect {size} fill="white"/>', *parts, "</svg>", ""])
