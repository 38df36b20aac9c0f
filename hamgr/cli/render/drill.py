"""What a drill has shown: for how long each application was away, by what its own agent found. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import median

from hamgr.api.requests import Sample
from hamgr.api.spans import span
from hamgr.cli.render.table import table


@dataclass(frozen=True, slots=True)
class Away:
    """away_s: the longest time between two looks that found it serving, less the usual one, which is also its
    precision; None: it never served again. unseen_s: for how long nobody looked, while leaders changed: what was found
    before and after it was fine. asked, unanswered: how often. before, after: the nodes."""

    resource: str
    away_s: float | None
    unseen_s: float
    asked: int
    unanswered: int
    before: str
    after: str


def outages(samples: Sequence[Sample], struck_at: float) -> tuple[Away, ...]:
    """Each application's. struck_at: seconds since the epoch; what was found before tells the usual pace."""
    found = []
    for resource in dict.fromkeys(sample.resource for sample in samples):
        own = sorted((sample for sample in samples if sample.resource == resource), key=lambda sample: sample.at)
        found.append(_measure_outage(resource, own, struck_at))
    return tuple(found)


def _measure_outage(resource: str, samples: Sequence[Sample], struck_at: float) -> Away:
    """samples: those of this resource, oldest first."""
    good = [sample for sample in samples if sample.serves]
    failed_at = [sample.at for sample in samples if not sample.serves]
    usual_s = median([then.at - first.at for first, then in pairwise(good)] or [0.0])
    away, unseen = [], []
    for first, then in pairwise(good):
        if then.at < struck_at:
            continue
        gap_s = then.at - first.at - usual_s
        if first.node != then.node or any(first.at < at < then.at for at in failed_at):
            away.append(gap_s)
        else:
            unseen.append(gap_s)
    earlier = [sample for sample in good if sample.at < struck_at]
    later = [sample for sample in good if sample.at >= struck_at]
    return Away(
        resource,
        round(max(away, default=0.0), 2) if later else None,
        round(max(unseen, default=0.0), 2),
        len(samples),
        len(failed_at),
        earlier[-1].node if earlier else "",
        later[-1].node if later else "",
    )


def render_drill(fault: str, hit: str, away: Sequence[Away], whole_s: float | None) -> str:
    """The table, and when the cluster was whole again."""
    title = ("APPLICATION", "FAULT", "OUTAGE", "ASKED", "UNANSWERED", "BEFORE", "AFTER")
    rows = [
        (
            one.resource,
            fault,
            _told(one),
            *(str(one.asked), str(one.unanswered), one.before or "-", one.after or "-"),
        )
        for one in away
    ]
    state = "the cluster has NOT recovered yet" if whole_s is None else f"recovered after {whole_s:.1f} s"
    if moved := [one.after for one in away if "/" in one.resource and one.after not in ("", one.before)]:
        state = state.replace("recovered after", f"recovered on {', '.join(dict.fromkeys(moved))} after")
    return "\n".join(part for part in (table(rows, title), f"{hit}: {state}") if part)


def _told(one: Away) -> str:
    if one.away_s is None:
        return "NOT BACK"
    unseen = f" ({one.unseen_s:.1f} s unseen)" if one.unseen_s >= 1 else ""
    return f"{one.away_s:.2f} s{unseen}"


def in_short(hit: str, away: Sequence[Away], whole_s: float | None) -> str:
    """The same as a sentence, for the record."""
    told = [f"{one.resource} {'not back' if one.away_s is None else f'down for {one.away_s:.2f} s'}" for one in away]
    state = "not recovered within the timeout" if whole_s is None else f"recovered after {whole_s:.1f} s"
    return "; ".join([hit, *told, state])


def render_short_drill(away: Sequence[Away], whole_s: float | None) -> str:
    """A sentence for each workload that the drill has touched."""
    lines = list(filter(None, map(_state_effect, away))) or ["No protected workload was interrupted."]
    if whole_s is None:
        lines.append("The cluster has NOT recovered within the drill's window: see `hamgr status`.")
    return "\n".join(lines)


def _state_effect(one: Away) -> str:
    """Return "" for a workload that served all the time."""
    if one.away_s is None:
        return f"{one.resource} is STILL DOWN."
    facts = []
    if one.before and one.after not in ("", one.before):
        facts.append(f"moved from {one.before} to {one.after}")
    elif one.away_s and one.after:
        facts.append(f"stayed on {one.after}")
    if one.away_s or one.unanswered:
        facts.append(f"was down for {span(round(one.away_s)) if one.away_s >= 1 else 'less than a second'}")
    if one.unseen_s >= 1:
        facts.append(f"could not be watched for {span(round(one.unseen_s))}")
    return f"{one.resource} {', and '.join(facts)}." if facts else ""
