"""An incident as text, for whoever was woken up by it. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from datetime import tzinfo
from typing import NamedTuple

from hamgr.api.causes import list_warnings
from hamgr.api.downtimes import MOST_PAGES, PAGE_LINES, Page, Sum, Total
from hamgr.api.incident import Incident, Outage, Step, text_of
from hamgr.api.outage_words import round_bound
from hamgr.api.short_ids import shorten_ids
from hamgr.api.spans import span
from hamgr.api.status import StatusDoc, some_of
from hamgr.cib.text import escape_controls
from hamgr.cli.render.problems import list_short_warnings
from hamgr.cli.render.table import table
from hamgr.cli.render.times import day_and_time, time_of_day

_LONGEST = 200
_LONGEST_REASON = 600  # a driver's error has its cause at the end
_WITH_REASONS = ("waiting", "fence", "disk", "starting")
# What was waited for until a step of that kind.
STEP_LABELS = {"ordered": "requested"}
"""The steps whose label differs from their code in JSON."""

END_UNKNOWN = "was down, and then scaled down, deleted or unprotected. hamgr does not know when it served again"

_END_SESSION = (
    "To end such a session, find it in SHOW PROCESSLIST or pg_stat_activity, make sure that its client is dead, and "
    "use KILL or pg_terminate_backend (docs/clients.md)."
)
_ROUNDING_S = 0.002
_WAITED = {
    "noticed": "noticing",
    "failed": "noticing",
    "decided": "deciding",
    "proved": "fencing",
    "stopped": "stopping",
    "not stopped": "stopping",
    "not started": "failing",
    "disk": "disk",
    "application": "application",
    "clients": "clients",
}


class Phase(NamedTuple):
    """A part of an incident by what was waited for; from_s, until_s: seconds since it began."""

    name: str
    from_s: float
    until_s: float


def phases(incident: Incident) -> tuple[Phase, ...]:
    """Where the time went, until the incident ended. The later return of a node or a replica does not count."""
    found: list[Phase] = []
    at_s = 0.0
    fences = False
    if incident.outages and all(outage.spent for outage in incident.outages):
        for owner, took_s in max(incident.outages, key=lambda outage: sum(outage.spent.values())).spent.items():
            found.append(Phase(owner, at_s, at_s := at_s + took_s))
        return tuple(found)
    is_over = bool(incident.outages) and all(outage.until for outage in incident.outages)
    for step in incident.steps:
        fences = step.kind == "fence" or (fences and step.kind not in ("proved", "back"))
        name = _WAITED.get(step.kind)
        if fences and name in ("noticing", "deciding"):  # nobody has waited for what was new meanwhile
            name = "fencing"
        if name is None or step.at_s <= at_s or (is_over and step.at_s > incident.took_s + _ROUNDING_S):
            continue
        if found and found[-1].name == name:
            found[-1] = found[-1]._replace(until_s=step.at_s)
        else:
            found.append(Phase(name, at_s, step.at_s))
        at_s = step.at_s
    return tuple(found)


def render_incident(incident: Incident, doc: StatusDoc, zone: tzinfo | None = None) -> str:
    """The answers first, then what they rest on. doc: how the cluster is now. zone: None is the machine's own."""
    lines = [f"Incident {incident.id}: {shortened(incident.cause)}"]
    for title, texts in answers(incident, doc, zone):
        lines += [f"  {title if first else '':<7} {text}" for first, text in _marked(texts)]
    lines += ["", "Timeline, in seconds since it began:"]
    for step in select_steps(incident, doc):
        kind = label_step(step, doc)
        who = f" [{step.who}]" if step.who else ""
        text = shortened(step.text, _LONGEST_REASON if step.kind in _WITH_REASONS else _LONGEST)
        lines.append(f"  {time_of_day(step.at, zone)} {step.at_s:>8.3f}  {kind:<11} {text}{who}")
    if incident.signs:
        lines += ["", "What hamgr had heard before it found the node lost:", *(f"  {line}" for line in incident.signs)]
    return "\n".join(map(escape_controls, lines))


def select_steps(incident: Incident, doc: StatusDoc) -> list[Step]:
    """Return the steps to show. The scheduler's steps say nothing about a protected workload."""
    return [step for step in incident.steps if step.kind not in ("decided", "ended") or not doc.has_only_workloads]


def label_step(step: Step, doc: StatusDoc) -> str:
    return "securing" if step.kind == "fence" and doc.has_only_workloads else STEP_LABELS.get(step.kind, step.kind)


def answers(incident: Incident, doc: StatusDoc, zone: tzinfo | None = None) -> Iterator[tuple[str, Sequence[str]]]:
    """The questions of three in the morning."""
    end = f"over after {span(incident.took_s)}" if incident.over else "NOT over"
    yield "when", [f"{day_and_time(incident.began, zone)}, {end}"]
    outages = [*(told_outage(one, zone) for one in incident.outages), *list_unknown_outages(incident, doc)]
    subject = "protected workload" if doc.has_only_workloads else "running resource"
    yield "outage", outages or [f"none: no {subject} was interrupted"]
    if spent := list(_describe_spent(incident)):
        yield "spent", spent
    if clients := [*_describe_clients(incident, doc, zone), *_describe_sessions(incident, doc)]:
        yield "clients", clients
    yield "data", [incident.data]
    yield "next", what_next(incident, doc)


def list_unknown_outages(incident: Incident, doc: StatusDoc) -> Iterator[str]:
    is_measured = doc.has_only_workloads and incident.outages  # a protected workload is watched in maintenance too
    if incident.unwatched and not is_measured:
        yield "not known for resources in maintenance, which are neither monitored nor recovered"
    if incident.unmeasured:
        yield "unknown: the hamgr of that time did not record outages"
    if incident.writes_may_have_waited:
        yield "not measured: writes may have waited for the replica"


def _describe_clients(incident: Incident, doc: StatusDoc, zone: tzinfo | None) -> Iterator[str]:
    if (resets := incident.resets) is None:
        if incident.clients_may_hang:
            lacks_value = not (doc.resets_connections or doc.under_systemd)
            value = "set `resetConnections: true` in your values file, or " if lacks_value else ""
            yield (
                "No reset of connections is recorded, so clients without timeouts may still hang: restart "
                f"them. To prevent that, {value}give them timeouts (docs/clients.md)."
            )
        return
    if resets.count:
        first = time_of_day(resets.first, zone)
        last = time_of_day(resets.last, zone)
        when = f"at {first}" if first == last else f"from {first} to {last}"
        yield f"hamgr reset {resets.count} connection{'s' * (resets.count != 1)} {when}."
    elif not incident.clients_may_hang:
        yield "hamgr found no open connection to the old pod, so it had none to reset."
    gaps = [f"{resets.unanswered} did not answer the reset"] if resets.unanswered else []
    gaps += [f"no resetter worked on {some_of(resets.missed_nodes)}"] if resets.missed_nodes else []
    if resets.missed_pods:
        gaps.append(f"{some_of(resets.missed_pods)} had no known port, or its address was in use again")
    if gaps:
        yield f"Clients without timeouts may still hang: {'; '.join(gaps)}. Restart them (docs/clients.md)."


def _describe_sessions(incident: Incident, doc: StatusDoc) -> Iterator[str]:
    """Say what became of the sessions of the clients that were lost with a node."""
    sessions = incident.sessions
    if not incident.lost_nodes or not (sessions or incident.outages or doc.protected):
        return
    nodes = some_of(incident.lost_nodes)
    if sessions is None:
        yield f"A client that died with {nodes} may still hold locks in a database. {_END_SESSION}"
        return
    ended = f"{sessions.count or 'no'} database session{'s' * (sessions.count > 1)}"
    yield f"hamgr ended {ended} of deleted pods on {nodes}. A pod there that is not deleted yet keeps its locks."
    if sessions.spared:
        spared = f"{sessions.spared} session{'s' * (sessions.spared > 1)}"
        yield f"hamgr kept {spared} open, because the client was still active after the node was lost."
    gaps = []
    if sessions.unanswered:
        unanswered = f"{sessions.unanswered} session{'s' * (sessions.unanswered > 1)}"
        gaps.append(f"the database did not answer hamgr's probe of {unanswered}")
    if sessions.missed_nodes:
        gaps.append(f"no resetter ended sessions on {some_of(sessions.missed_nodes)}")
    if sessions.missed_pods:
        pods = some_of(sessions.missed_pods)
        gaps.append(f"{pods} used the host's network, so hamgr cannot tell which sessions to end")
    if gaps:
        yield f"Other sessions may still hold locks: {'; '.join(gaps)}. {_END_SESSION}"


def _describe_spent(incident: Incident) -> Iterator[str]:
    """One line for the resources, and one for each protected workload."""

    def join(took: Mapping[str, float]) -> str:
        return ", ".join(f"{name} {span(seconds)}" for name, seconds in took.items())

    workloads = [outage for outage in incident.outages if outage.spent]
    if not workloads or len(workloads) < len(incident.outages):
        took: dict[str, float] = {}
        for part in phases(incident):
            took[part.name] = took.get(part.name, 0.0) + part.until_s - part.from_s
        yield from filter(None, [join(took)])
    for outage in workloads:
        text = join(outage.spent) + (f", and all the time since: {outage.spending}" if outage.spending else "")
        yield f"{outage.resource}: {text}" if len(incident.outages) > 1 else text


def render_list(incidents: Sequence[Incident], zone: tzinfo | None = None, *, is_short: bool = False) -> str:
    """A line each. is_short: in whole seconds."""
    if not incidents:
        return "no interruption is recorded in this period"
    rows = [("ID", "BEGAN", "OUTAGE", "WHAT")]
    for one in incidents:
        began = day_and_time(one.began, zone)
        outage = outage_in_short(one, is_short=is_short)
        what = one.cause.replace(" is down: ", " was down: ") if one.over else one.cause
        if is_short and (names := list_interrupted(one)) not in what:
            what = f"{names}: {what}"
        rows.append((str(one.id or "-"), began[:19] if is_short else began, outage, what))
    widths = [max(len(row[column]) for row in rows) for column in range(3)]
    return "\n".join(
        "  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=False)) + f"  {shortened(row[3])}"
        for row in rows
    )


def render_totals(totals: Sequence[Total], *, is_short: bool = False) -> str:
    """A line for each workload or resource. is_short: in whole seconds."""
    rows = [
        (each.resource, *_format_sum(each.unplanned, is_short=is_short), *_format_sum(each.planned, is_short=is_short))
        for each in totals
    ]
    return table(rows, ("WORKLOAD", "OUTAGES", "DOWNTIME", "PLANNED", "PLANNED DOWNTIME"))


def _format_sum(total: Sum, *, is_short: bool) -> tuple[str, str]:
    if not total.outages:
        return "0", "-"
    took_s = round_bound(total.took_s, is_upper=total.has_upper_bounds) if is_short else total.took_s
    if total.has_upper_bounds and total.has_lower_bounds:
        return str(total.outages), f"about {span(took_s)}"
    return str(total.outages), f"{'at most' if total.has_upper_bounds else 'at least'} {span(took_s)}"


def list_interrupted(incident: Incident) -> str:
    """Return the names of what was down."""
    return some_of(list(dict.fromkeys(each.resource for each in incident.outages)))


def describe_gaps(since: float, pages: Sequence[Page], logged_since: str | None, doc: StatusDoc) -> Iterator[str]:
    """Say what a list since that time lacks. logged_since: the oldest event's time, if earlier ones were dropped."""
    if pages and pages[0].follows > since:
        yield (
            f"Outages until {day_and_time(text_of(pages[0].follows))[:19]} were dropped: hamgr keeps those of a year, "
            f"and at most {PAGE_LINES * MOST_PAGES:,}."
        )
    if pages and pages[0].partial_until > since:
        yield (
            f"Outages before {day_and_time(text_of(pages[0].partial_until))[:19]} may be missing: an earlier version "
            "of hamgr kept only the last few."
        )
    if logged_since and logged_since > text_of(since) and not doc.is_told_by_workloads:
        yield f"Of the cluster file's resources, incidents before {day_and_time(logged_since)[:19]} were dropped."


def outage_in_short(incident: Incident, *, is_short: bool = False) -> str:
    """The longest outage, as a word or two. is_short: in whole seconds."""
    if not incident.outages:
        is_unknown = incident.unwatched or incident.unmeasured or incident.writes_may_have_waited
        return "not known" if is_unknown else "none"
    if not incident.over:
        return "not over"
    took = [round_outage(each) if is_short else each.took_s for each in incident.outages if each.took_s is not None]
    return span(max(took)) if took else "stopped"


def round_outage(outage: Outage) -> int:
    return round_bound(outage.took_s or 0.0, is_upper=outage.served)


def what_next(incident: Incident, doc: StatusDoc, *, is_short: bool = False) -> list[str]:
    """What is left to do about it, by how the cluster is now."""
    resources = {outage.resource for outage in incident.outages}
    resources |= {part for each in doc.adopted if each.id in resources for part in each.parts}
    select = list_short_warnings if is_short else list_warnings
    about = select(
        doc, lambda each: each.node in incident.nodes or each.resource in resources or not (each.node or each.resource)
    )
    if about:
        return [finding.text for finding in about]
    if doc.transition is not None and not doc.has_only_workloads:
        return ["hamgr is still starting or moving resources: run `hamgr wait`, then `hamgr status`"]
    if doc.found:
        return ["nothing for this incident; `hamgr status` has other warnings"]
    if doc.is_told_by_workloads:
        return ["nothing: `hamgr status` has no warnings"]
    return ["nothing: all enabled resources are running and can fail over"]


def told_outage(outage: Outage, zone: tzinfo | None = None) -> str:
    """How long a resource was away, and how exactly that is known."""
    since = f"{time_of_day(outage.since, zone)}, when {outage.since_by}"
    if outage.is_end_unknown:
        return f"{outage.resource} {END_UNKNOWN} (down from {since})"
    if outage.meant:
        return f"{outage.resource} was stopped on purpose: since {since}"
    if outage.took_s is None:
        return f"{outage.resource} is DOWN since {since}"
    bound = "at most" if outage.served else "at least"
    return f"{outage.resource}: {bound} {span(outage.took_s)} (from {since}, to {time_of_day(outage.until, zone)})"


def shortened(text: str, longest: int = _LONGEST) -> str:
    """What a line of a timeline has room for; `-o json` has it all. A text with a command is never cut."""
    text = shorten_ids(escape_controls(text))
    return text if len(text) <= longest or "`" in text else f"{text[:longest].rstrip()}..."


def _marked(texts: Sequence[str]) -> Iterator[tuple[bool, str]]:
    return ((number == 0, text) for number, text in enumerate(texts))
