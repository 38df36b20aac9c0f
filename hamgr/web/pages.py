"""The pages' text: templates filled with what the source has read. Pure but for the templates' files."""

from collections.abc import Callable, Sequence
from datetime import datetime

import yaml
from jinja2 import Environment, PackageLoader, StrictUndefined

from hamgr.api.causes import list_warnings
from hamgr.api.codes import MOVING
from hamgr.api.healing import is_healing
from hamgr.api.short_ids import shorten_ids
from hamgr.api.status import CRITICAL, StatusDoc, WorkloadStatus, failing, judge_health, some_of
from hamgr.api.verdict import Verdicts
from hamgr.cli.render.adopted import list_views
from hamgr.cli.render.disks import list_columns, list_disks
from hamgr.cli.render.events import is_routine_scheduling
from hamgr.cli.render.incident import list_interrupted, outage_in_short
from hamgr.cli.render.incident_html import STYLE, article
from hamgr.cli.render.problems import list_short_warnings
from hamgr.cli.render.protected import list_short_rows
from hamgr.store.revisions import Revision
from hamgr.web.cluster_map import choose_badge, choose_readiness_badges, columns, rows
from hamgr.web.drawing import drawn
from hamgr.web.source import Record
lazy from hamgr.cli.change import difference

PAGES = (
    ("/", "Cluster"),
    ("/incidents", "Incidents"),
    ("/fences", "Fences"),
    ("/events", "Events"),
    ("/configuration", "Configuration"),
)
_HEADLINES = (
    "Serves, and could fail over now",
    "Warning: see the findings",
    "Critical: an operator must act",
    "Unknown: hamgr has not heard from every node yet",
)
_STALE = "Critical: no leader reports, so expect no failover"
_EVENTS = 500  # on one page, the newest first


def _time(at: str) -> str:
    """A time of the record as a person in this machine's time zone reads it."""
    try:
        return datetime.fromisoformat(at).astimezone().strftime("%a %b %d %H:%M:%S %Y")
    except ValueError:
        return at or "never"


_TEMPLATES = Environment(
    loader=PackageLoader("hamgr.web"), autoescape=True, undefined=StrictUndefined, trim_blocks=True, lstrip_blocks=True
)
_TEMPLATES.filters.update(
    time=_time, outage=outage_in_short, interrupted=list_interrupted, badge=choose_badge, short=shorten_ids
)


def cluster(doc: StatusDoc, record: Record) -> str:
    """The first page: how the cluster is, what runs where, what is under way, the last incident."""
    unasked = [incident for incident in record.incidents if not incident.ordered]
    titles, workloads = list_short_rows(doc)
    return _page(
        "cluster.html",
        "/",
        doc,
        verdict=judge_health(doc),
        headline=_choose_headline(doc),
        warnings=list_short_warnings(doc) if doc.adopted and doc.is_told_by_workloads else list_warnings(doc),
        nodes=columns(doc),
        rows=rows(doc),
        workload_titles=titles,
        workloads=workloads,
        disk_columns=list_columns(doc),
        disks=list(list_disks(doc)),
        readiness=choose_readiness_badges(doc),
        drawing=drawn(doc.transition.actions if doc.transition else ()),
        incident=unasked[-1] if unasked else None,
    )


def _choose_headline(doc: StatusDoc) -> str:
    if doc.is_stale:
        return _STALE
    verdicts = Verdicts(doc)
    moving = (each for each in doc.protected if verdicts.judge_workload(each).answer == MOVING)
    # A protected workload that waits is held by something, whereas a pair waits for a moment between its steps.
    healing = [each.id for each in moving if is_healing(doc, each.failover, {each.id}) and not _is_held(each)]
    healing += (view.workload.id for view in list_views(doc) if view.is_recovering)
    critical = [each for each in list_short_warnings(doc) if each.severity == CRITICAL]
    others = [each for each in critical if each.code != "node-unclean" and each.resource not in healing]
    if healing and critical and not others and not failing(doc.fencing):
        return f"Failing over {some_of(healing)}. Nothing to do yet"
    return _HEADLINES[judge_health(doc)]


def _is_held(workload: WorkloadStatus) -> bool:
    return workload.failover is not None and workload.failover.phase == "waiting"


def incident_list(doc: StatusDoc, record: Record) -> str:
    """All incidents, the newest first."""
    incidents = list(reversed(record.incidents))
    return _page("incidents.html", "/incidents", doc, incidents=incidents)


def incident(doc: StatusDoc, record: Record, number: int) -> str | None:
    """One incident; None: there is none of that number."""
    for one in record.incidents:
        if one.id == number:
            return _page("incident.html", "/incidents", doc, incident="".join(article(one, doc)))
    return None


def fences(doc: StatusDoc, record: Record) -> str:
    """Each fence with its steps and its proof."""
    del record
    return _page("fences.html", "/fences", doc)


def events(doc: StatusDoc, record: Record) -> str:
    """What the cluster decided and why, the newest first."""
    shown = [each for each in record.events if not (doc.has_only_workloads and is_routine_scheduling(each))]
    return _page("events.html", "/events", doc, events=shown[: -_EVENTS - 1 : -1])


def configuration(doc: StatusDoc, revisions: Sequence[Revision]) -> str:
    """The Helm values, and what each revision of the cluster file changed. revisions: the oldest first."""
    texts = ["", *(one.text for one in revisions)]
    changes = [(one, _changed(before, one.text)) for before, one in zip(texts, revisions, strict=False)]
    presets = doc.presets.get("values")
    values = yaml.safe_dump(presets, sort_keys=False, allow_unicode=True) if presets else ""
    return _page("configuration.html", "/configuration", doc, changes=changes[::-1], values=values)


def _changed(before: str, after: str) -> list[tuple[str, str]]:
    """The lines of a difference, each with the element of HTML that it is."""
    lines = difference(before, after, "", "").splitlines()[2:]
    return [({"+": "ins", "-": "del"}.get(line[:1], "span"), line) for line in lines]


def _page(template: str, here: str, doc: StatusDoc, **values: object) -> str:
    pages = dict(PAGES) | ({"/fences": "Proofs"} if doc.is_told_by_workloads else {})
    values |= {"doc": doc, "here": here, "pages": pages.items(), "title": pages[here], "style": STYLE}
    return _TEMPLATES.get_template(template).render(values)


Page = Callable[[StatusDoc, Record], str]
BY_PATH: dict[str, Page] = {"/": cluster, "/incidents": incident_list, "/fences": fences, "/events": events}
