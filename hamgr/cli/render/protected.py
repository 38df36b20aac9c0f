"""Protected workloads in `status`, `list` and `why`."""

from collections.abc import Iterable, Iterator
lazy from datetime import tzinfo

from hamgr.api.codes import ACCEPTED_BY, BRIEF, MOVING, RECLAIM_DELETE, SECRETS_UNSEEN, USAGE_UNKNOWN
from hamgr.api.status import MOST_OF_A_KIND, FailoverStatus, Finding, StatusDoc, WorkloadStatus, shorten
from hamgr.api.verdict import Verdicts
from hamgr.cib.text import escape_controls
from hamgr.cli.render.adopted import list_views
from hamgr.cli.render.disks import list_columns
from hamgr.cli.render.findings import explain_verdict
from hamgr.cli.render.problems import end_sentence, list_short_warnings
from hamgr.cli.render.table import split_table
from hamgr.cli.render.times import day_and_time, time_of_day

WORKLOAD_TITLES = ("WORKLOAD", "READY", "NODE", "CAN FAIL OVER", "LAST FAILOVER")
PAIR_TITLES = ("WORKLOAD", "PRIMARY", "REPLICA", "CAN FAIL OVER", "LAST FAILOVER")
_BACKGROUND = ("slow-storage", RECLAIM_DELETE, SECRETS_UNSEEN, USAGE_UNKNOWN)
"""The notices that the short status leaves out."""
_NOTICES_OF_A_KIND = 3
_NOTHING_PROTECTED = (
    "No workload is protected, so nothing fails over. To protect one: `hamgr protect deployment/NAME`\n"
    "If hamgr ran resources here before and has lost its records, `hamgr config restore` brings them back."
)


def summarize(workload: WorkloadStatus) -> str:
    where = f" on {', '.join(nodes)}" if (nodes := _list_hosts(workload)) else ""
    phase = f"; failover: {state.phase}" if (state := workload.failover) and state.phase != "ready" else ""
    return f"{workload.id}: {len(workload.ready)} of {workload.replicas} ready{where}{phase}"


def describe_failover(workload: WorkloadStatus) -> Iterator[str]:
    if (state := workload.failover) is not None and state.phase != "ready":
        yield f"Failover: {state.phase} since {time_of_day(state.since)[:8]}: {state.reason}"
    yield from describe_last_failover(state)


def describe_last_failover(state: FailoverStatus | None) -> Iterator[str]:
    if state is not None and state.last_at:
        yield f"Last failover: {day_and_time(state.last_at)[:19]}, from {state.last_from} to {state.last_to}"


def list_summaries(status: StatusDoc) -> Iterator[str]:
    verdicts = Verdicts(status)
    return (f"{summarize(each)}; can fail over: {verdicts.judge_workload(each)}" for each in status.protected)


def list_workload_rows(status: StatusDoc, zone: tzinfo | None = None) -> Iterator[list[str]]:
    """Yield the cells under `WORKLOAD_TITLES`."""
    verdicts = Verdicts(status)
    for each in status.protected:
        state, verdict = each.failover or FailoverStatus(), verdicts.judge_workload(each)
        answer = f"{verdict}: {state.phase}" if verdict.answer == MOVING and state.phase != "ready" else str(verdict)
        last = _name_last_failover(state, zone)
        yield [each.id, f"{len(each.ready)}/{each.replicas}", ",".join(_list_hosts(each)) or "-", answer, last]


def tabulate(status: StatusDoc, zone: tzinfo | None, width: int | None) -> str:
    """Return the table that leads the status of a cluster without resources."""
    rows = _draw(status, WORKLOAD_TITLES, list_workload_rows(status, zone), width)
    return rows or "No workload is protected. To protect one: hamgr protect deployment/NAME"


def _draw(status: StatusDoc, titles: tuple[str, ...], rows: Iterable[list[str]], width: int | None) -> str:
    """The columns about disks come last, so that the others keep their places."""
    columns = list_columns(status)
    whole = [[*row, *(cells.get(row[0], "-") for cells in columns.values())] for row in rows]
    return split_table(whole, (*titles, *columns), width)


def list_short_rows(status: StatusDoc, zone: tzinfo | None = None) -> tuple[tuple[str, ...], list[list[str]]]:
    """Return the titles and rows of all workloads. With a pair, its two servers take the place of READY and NODE.

    The answers have no codes, because the warnings below the table give the reasons.
    """
    has_pair = any(each.is_pair for each in status.adopted)
    silent = {each.node for each in status.found if each.code == "node-silent"}
    rows = []
    for workload, (name, ready, nodes, answer, last) in zip(
        status.protected, list_workload_rows(status, zone), strict=True
    ):
        if not silent.isdisjoint(nodes.split(",")):
            places = [f"{nodes} (silent)", "-"] if has_pair else ["?", f"{nodes} (silent)"]
        elif has_pair:
            places = [nodes if len(workload.ready) == workload.replicas else f"{nodes} ({ready} ready)", "-"]
        else:
            places = [ready, nodes]
        rows.append([name, *places, answer, last])
    for view in list_views(status):
        primary = view.describe_primary()
        is_silent = primary in silent
        primary += " (silent)" * is_silent
        if has_pair:
            places = [primary, view.describe_replicas()]
        else:
            places = ["?" if is_silent else "1/1", primary] if view.primary else ["0/1", "-"]
        last = _name_last_failover(view.workload.failover or FailoverStatus(), zone)
        rows.append([view.workload.id, *places, view.describe_failover(), last])
    rows = [[*first, answer.partition(" (")[0], last] for *first, answer, last in rows]
    return PAIR_TITLES if has_pair else WORKLOAD_TITLES, sorted(rows) if status.adopted else rows


def _name_last_failover(state: FailoverStatus, zone: tzinfo | None) -> str:
    return f"{day_and_time(state.last_at, zone)[:19]} from {state.last_from}" if state.last_at else "-"


def render_short_status(status: StatusDoc, zone: tzinfo | None = None, width: int | None = None) -> str:
    """Return the table, and what to do."""
    titles, rows = list_short_rows(status, zone)
    workloads = _draw(status, titles, rows, width) or _NOTHING_PROTECTED

    found = list_short_warnings(status, lambda each: bool(rows) or each.code != "no-configuration")
    adopted = {each.id for each in status.adopted}
    outages = [each for each in found if each.code == "workload-down" and each.resource in adopted]
    first = shorten(outages, MOST_OF_A_KIND)
    warnings = shorten((each for each in found if each not in outages), MOST_OF_A_KIND)
    lines = [f"{each.severity.upper()}: {each.text}" for each in (*first, *warnings)]
    accepted = [each for each in status.notices if ACCEPTED_BY in each.data]
    notices = (each for each in status.notices if not _is_background(each) and each not in accepted)
    lines += (f"Note: {each.text}" for each in shorten(notices, _NOTICES_OF_A_KIND))
    if rows and not lines:
        but = f" but {len(accepted)} that you have accepted" if accepted else ""
        lines.append(f"No warnings{but} (--full shows details)")
    lines = [escape_controls(end_sentence(each)) for each in lines]
    if status.is_stale:
        return "\n".join([*lines, "", "This is only the last known state:", workloads])
    blocks = ("\n".join(lines[: len(first)]), workloads, "\n".join(lines[len(first) :]))
    return "\n\n".join(filter(None, blocks))


def _is_background(notice: Finding) -> bool:
    return notice.code in _BACKGROUND or notice.data.get(BRIEF) == ""


def list_pod_rows(status: StatusDoc) -> Iterator[dict[str, str]]:
    verdicts = Verdicts(status)
    for workload in status.protected:
        for pod, node in workload.pods.items() or [("", "")]:
            role = "Ready" if pod in workload.ready else "Not ready" if workload.replicas else "Stopped"
            failover = str(verdicts.judge_workload(workload)) if node else ""
            yield {"instance": workload.id, "role": role, "node": node, "address": "", "lag": "", "failover": failover}


def explain(status: StatusDoc, workload: WorkloadStatus, only: str) -> Iterator[str]:
    verdicts = Verdicts(status)
    verdict = verdicts.judge_workload(workload)
    action = "fences" if workload.claims else "deletes"
    yield f"{summarize(workload)}. Kubernetes places its pods, and hamgr {action} them if their node dies."
    yield f"Claims: {', '.join(workload.claims) or 'none'}"
    if workload.report_only and workload.claims:
        yield f"On a sick node: only reported, because {workload.report_only}"
    if workload.claims and not workload.has_write_probe:
        yield (
            "Not covered: a hung disk stays invisible without a liveness probe that writes, and hamgr sees none. "
            f"`hamgr protect {workload.id} --write-probe` offers one, and states its price."
        )
    yield from describe_failover(workload)
    yield from explain_verdict(verdict)
    nodes = [(node, why) for node, why in workload.other_nodes.items() if only in ("", node)]
    yield from ["\nOther nodes:"] if nodes and verdict.reasons else []
    yield from (f"  * {node}: {why or 'matches the pod and its disks'}" for node, why in nodes)
    if others := [each for each in verdicts.select_for_workload(workload) if each not in verdict.reasons]:
        yield "\nStatus reports:"
        yield from (f"  * {each.text}" for each in others)


def _list_hosts(workload: WorkloadStatus) -> list[str]:
    """Once all replicas are ready, a further pod that waits on another node is no second server."""
    serving = {workload.pods.get(pod, "") for pod in workload.ready} - {""}
    return sorted(serving) if serving and len(workload.ready) >= workload.replicas else workload.nodes
