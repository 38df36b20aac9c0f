"""The table, ratios, timelines and chart of `cloud_storage.py`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import isnan, nan
from statistics import median

PROFILES = ((0.3, 0.3), (5.0, 5.0), (20.0, 10.0))  # seconds to detach and to attach
SYSTEMS = {
    "pair": "hamgr, pair",
    "single": "hamgr, single",
    "taint": "Deployment, tainted when NotReady",
    "plain": "Deployment",
}
_COLORS = {"pair": "#1b7837", "single": "#2166ac", "taint": "#888888", "plain": "#cccccc"}
_LEFT, _BARS, _ROW = 240, 380, 22


@dataclass(frozen=True, slots=True)
class Run:
    """profile: an index of PROFILES. start_s: the database's own start. steps: seconds after the fault, and what."""

    system: str
    profile: int
    fault: str
    outage_s: float
    recovered: bool
    passed: bool
    moved: bool
    start_s: float
    rows: int
    load: float
    steps: list[tuple[float, str]]


def _select(runs: Sequence[Run], system: str, profile: int, fault: str = "crash") -> list[Run]:
    chosen = (run for run in runs if (run.system, run.profile, run.fault) == (system, profile, fault))
    return sorted(chosen, key=lambda run: run.outage_s)


def _median_s(runs: Sequence[Run]) -> float:
    return median(run.outage_s for run in runs) if runs and all(run.recovered for run in runs) else nan


def _describe(runs: Sequence[Run]) -> str:
    if isnan(_median_s(runs)):
        return f"down after {runs[-1].outage_s:.0f} s" if runs else "-"
    return f"{_median_s(runs):.1f} s ({runs[0].outage_s:.1f}-{runs[-1].outage_s:.1f})"


def list_report_lines(runs: Sequence[Run]) -> Iterator[str]:
    """Yield a Markdown table, then the timeline of hamgr's median runs on the slowest storage."""
    profiles = range(len(PROFILES))
    outages = {system: [_median_s(_select(runs, system, p)) for p in profiles] for system in SYSTEMS}
    floors = [sum(PROFILES[p]) + median([run.start_s for run in _select(runs, "single", p)] or [nan]) for p in profiles]
    rows = {"Detach / attach": [f"{detach:g} s / {attach:g} s" for detach, attach in PROFILES], "---": ["---"] * 3}
    rows |= {title: [_describe(_select(runs, system, p)) for p in profiles] for system, title in SYSTEMS.items()}
    rows["Floor: detach + attach + database start"] = [f"{floor:.1f} s" for floor in floors]
    rows["Single / floor"] = [f"{outages['single'][p] / floors[p]:.2f}" for p in profiles]
    rows["Single / tainted"] = [f"{outages['single'][p] / outages['taint'][p]:.2f}" for p in profiles]
    rows["Pair / pair on the fastest storage"] = [f"{outages['pair'][p] / outages['pair'][0]:.2f}" for p in profiles]
    for title, cells in rows.items():
        yield f"| {title} | {' | '.join('-' if 'nan' in cell else cell for cell in cells)} |"
    yield ""
    if blips := _select(runs, "single", profiles[-1], "blip"):
        moved = sum(run.moved for run in blips)
        yield f"A 4 s network interruption on the slowest storage: {_describe(blips)}, {moved} of {len(blips)} moved"
    for system, title in SYSTEMS.items():
        if own := [run for run in runs if run.system == system]:
            failed, loads = sum(not run.passed for run in own), [run.load for run in own]
            found = f"{len(own)} runs, {failed} failed, {sum(run.rows for run in own)} acknowledged rows found"
            yield f"{title}: {found}, load {min(loads):.0f} to {max(loads):.0f}"
    for system in ("single", "pair"):
        if slowest := _select(runs, system, profiles[-1]):
            yield f"\n{SYSTEMS[system]}, the median run on the slowest storage:"
            yield from (f"{at_s:7.2f} s  {step}" for at_s, step in slowest[len(slowest) // 2].steps)


def draw_chart(runs: Sequence[Run]) -> str:
    """Return an SVG with a bar for each system and profile."""
    scale, y = _BARS / max(run.outage_s for run in runs), _ROW
    parts = [f'<text x="10" y="{y}" font-size="15">Time without writes after a host crash: median (range)</text>']
    for profile, (detach_s, attach_s) in enumerate(PROFILES):
        y += _ROW + 10
        parts.append(f'<text x="10" y="{y}" font-weight="bold">Detach {detach_s:g} s, attach {attach_s:g} s</text>')
        for system, title in SYSTEMS.items():
            if own := _select(runs, system, profile):
                y += _ROW
                width = round(scale * (own[-1].outage_s if isnan(_median_s(own)) else _median_s(own)))
                parts += [
                    f'<text x="{_LEFT - 8}" y="{y}" text-anchor="end">{title}</text>',
                    f'<rect x="{_LEFT}" y="{y - 13}" width="{width}" height="16" fill="{_COLORS[system]}"/>',
                    f'<text x="{_LEFT + width + 6}" y="{y}">{_describe(own)}</text>',
                ]
    size = f'width="{_LEFT + _BARS + 150}" height="{y + 16}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">'
    return "\n".join([head, f'<rect {size} fill="white"/>', *parts, "</svg>", ""])
