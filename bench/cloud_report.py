"""The table, ratios and chart of `cloud_storage.py`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from statistics import median
from typing import NamedTuple


class Case(NamedTuple):
    title: str
    leaders: set[str]


CASES = {
    "none": Case("no leader", set()),
    "hamgr": Case("hamgr's leader", {"hamgr"}),
    "both": Case("hamgr's and etcd's leaders", {"hamgr", "etcd"}),
}
STORAGE_S = {"fast": 0.3, "slow": 5.0}  # to detach, and again to attach
MODES = ("pair", "adopted", "protected")
SYSTEMS = {
    "pair": "Replicated pair",
    "adopted": "Adopted",
    "protected": "Protected",
    "taint": "Deployment, tainted when NotReady",
    "plain": "Plain Deployment",
}
_COLORS = {"pair": "#1b7837", "adopted": "#2166ac", "protected": "#67a9cf", "taint": "#888888", "plain": "#cccccc"}
_LEFT, _BARS, _ROW = 240, 380, 22


@dataclass(frozen=True, slots=True)
class Run:
    """case: which leaders died too. intact: the audit passed. steps: hamgr's events, in seconds after the crash."""

    system: str
    storage: str
    case: str
    outage_s: float
    verdict_s: float | None
    recovered: bool
    intact: bool
    rows: int
    load: float
    crashed_at: float
    steps: list[tuple[float, str]]

    @property
    def passed(self) -> bool:
        return self.intact and (self.recovered or self.system == "plain")


def _group(runs: Sequence[Run]) -> Iterator[tuple[str, str, dict[str, list[Run]]]]:
    """Yield each measured storage and case, with its runs by system."""
    for storage in STORAGE_S:
        for case in CASES:
            if own := [run for run in runs if (run.storage, run.case) == (storage, case)]:
                yield storage, case, {system: [run for run in own if run.system == system] for system in SYSTEMS}


def _median_s(runs: Sequence[Run]) -> float:
    return median(run.outage_s for run in runs)


def _describe(runs: Sequence[Run]) -> str:
    outages = sorted(run.outage_s for run in runs)
    if not runs:
        return "-"
    if not all(run.recovered for run in runs):
        return f"still down after {outages[-1]:.0f} s"
    return f"{_median_s(runs):.1f} s" + (f" ({outages[0]:.1f}-{outages[-1]:.1f})" if len(runs) > 1 else "")


def list_report_lines(runs: Sequence[Run]) -> Iterator[str]:
    """Yield a Markdown table, what each leader's loss costs, and the result of the audits."""
    groups = {(storage, case): own for storage, case, own in _group(runs)}
    yield f"| Detach, attach | Lost with the host | {' | '.join(SYSTEMS.values())} |"
    yield "| --- " * (2 + len(SYSTEMS)) + "|"
    for (storage, case), own in groups.items():
        cells = (f"{_describe(each)}, n={len(each)}" if each else "-" for each in own.values())
        yield f"| {STORAGE_S[storage]:g} s each | {CASES[case].title} | {' | '.join(cells)} |"
    yield ""
    for (storage, case), own in groups.items():
        for system, ordinary in groups.get((storage, "none"), {}).items():
            if case != "none" and ordinary and own[system] and all(run.recovered for run in ordinary + own[system]):
                ratio = _median_s(own[system]) / _median_s(ordinary)
                yield f"{SYSTEMS[system]}, with {CASES[case].title}: {ratio:.2f} times an ordinary crash"
    for (storage, case), own in groups.items():
        if verdicts := [run.verdict_s for mode in MODES for run in own[mode] if run.verdict_s is not None]:
            spread = f"{median(verdicts):.1f} s ({min(verdicts):.1f}-{max(verdicts):.1f})"
            yield f"The node counts as lost, {storage} storage, with {CASES[case].title}: {spread}"
    loads, failed = [run.load for run in runs], sum(not run.passed for run in runs)
    audited = f"{sum(run.rows for run in runs)} acknowledged rows audited"
    yield f"{len(runs)} runs, {failed} failed, {audited}, load {min(loads):.0f} to {max(loads):.0f}"


def draw_chart(runs: Sequence[Run]) -> str:
    """Return an SVG with a bar for each cell of the table."""
    scale, y = _BARS / max(run.outage_s for run in runs), _ROW
    is_repeated = any(len(own) > 1 for _, _, by_system in _group(runs) for own in by_system.values())
    title = f"Time without writes after a host crash{': median (range)' if is_repeated else ''}"
    parts = [f'<text x="10" y="{y}" font-size="15">{title}</text>']
    for storage, case, by_system in _group(runs):
        y += _ROW + 10
        heading = f"Detach and attach {STORAGE_S[storage]:g} s each, {CASES[case].title} on the host"
        parts.append(f'<text x="10" y="{y}" font-weight="bold">{heading}</text>')
        for system, own in by_system.items():
            if own:
                y += _ROW
                width = round(scale * _median_s([run for run in own if not run.recovered] or own))
                parts += [
                    f'<text x="{_LEFT - 8}" y="{y}" text-anchor="end">{SYSTEMS[system]}</text>',
                    f'<rect x="{_LEFT}" y="{y - 13}" width="{width}" height="16" fill="{_COLORS[system]}"/>',
                    f'<text x="{_LEFT + width + 6}" y="{y}">{_describe(own)}</text>',
                ]
    size = f'width="{_LEFT + _BARS + 150}" height="{y + 16}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">'
    return "\n".join([head, f'<rect {size} fill="white"/>', *parts, "</svg>", ""])
