"""Judges a CronJob that `hamgr manifest dump` has printed, by its Jobs and their pods. Pure."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from hamgr.api.codes import DUMP_FAILED, DUMP_OVERDUE
from hamgr.api.incident import text_of
from hamgr.kube.objects import Obj, controller_of, listed_in, name_of, namespace_of, uid_of
from hamgr.kube.pod_events import parse_time

LABEL_DUMP = "hamgr.io/dump-of"
SUSPENDED = "dump-suspended"
DUMP, UPLOAD = "dump", "upload"  # the containers; with the second, the first is an init container

_DAY_S = 86400.0
_LATE_S = 2 * 3600.0  # covers a change to winter time, and a slower dump than the last
_STARTS_WITHIN_S = 1800.0  # its disk has to be attached, and its image pulled
_LONGEST_NAME = 44  # a CronJob's may have 52 characters
_MACROS = {"@weekly": "0 0 * * 0", "@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *"}


@dataclass(frozen=True, slots=True)
class DumpState:
    """code: empty if all is well. text: it stays the same while the trouble does. Each time is 0 for never.

    succeeded_at: when a Job last did all its work. written_at: of the newest dump, which may lack its upload.
    is_uploaded: whether that dump is in a bucket; None: its Job is gone. has_bucket: the CronJob uploads.
    """

    code: str = ""
    text: str = ""
    succeeded_at: float = 0.0
    written_at: float = 0.0
    uploaded_at: float = 0.0
    is_uploaded: bool | None = False
    has_bucket: bool = False


def name_dumps(workload_name: str) -> str:
    """Return the value of `LABEL_DUMP`, with which the objects' names also begin."""
    return workload_name[:_LONGEST_NAME].rstrip("-.")


def judge_dumps(workload: str, cron_job: Obj, jobs: Sequence[Obj], pods: Sequence[Obj], now: float) -> DumpState:
    """workload: its id. jobs, pods: those with the same label, which a Job that was started by hand has too."""
    name, namespace = name_of(cron_job), namespace_of(cron_job)
    jobs = [each for each in jobs if controller_of(each).get("name", name) == name]
    state = _find_last_dump(cron_job, jobs, pods)
    last = f"The last dump is from {_format_time(state.written_at)}" if state.written_at else "It has none yet"

    if cron_job["spec"].get("suspend"):
        text = f"{workload} is not dumped, because CronJob {name} is suspended. {last}"
        return replace(state, code=SUSPENDED, text=text)
    failed = max(jobs, key=lambda each: _find_end(each, "Failed")[0], default=None)
    if failed is not None and _find_end(failed, "Failed")[0] > state.succeeded_at:
        text = _explain_failure(workload, failed, _select_pods(failed, pods), state, last)
        return replace(state, code=DUMP_FAILED, text=text)
    since = state.succeeded_at or parse_time(cron_job["metadata"].get("creationTimestamp"))
    is_late = now - since > find_longest_gap_s(cron_job["spec"]["schedule"]) + _LATE_S
    if is_late and not any(_is_working(each, _select_pods(each, pods), now) for each in jobs):
        what = "upload of the dump" if state.written_at > state.succeeded_at else "dump"
        text = f"the {what} of {workload} is overdue. {last}. See `kubectl describe cronjob/{name} -n {namespace}`"
        return replace(state, code=DUMP_OVERDUE, text=text)
    return state


def _find_last_dump(cron_job: Obj, jobs: Sequence[Obj], pods: Sequence[Obj]) -> DumpState:
    """A Job that has not uploaded its dump shows it only in its pods."""
    completed_at = max((_find_end(each, "Complete")[0] for each in jobs), default=0.0)
    succeeded_at = max(completed_at, parse_time((cron_job.get("status") or {}).get("lastSuccessfulTime")))
    uploaded_at = max((_find_end(each, "Complete")[0] for each in jobs if _uploads(each)), default=0.0)
    unfinished = [each for each in jobs if not _find_end(each, "Complete")[0]]
    written_at = max([succeeded_at, *(_find_written_at(_select_pods(each, pods)) for each in unfinished)])
    has_bucket = _uploads(cron_job["spec"].get("jobTemplate") or {})
    is_uploaded: bool | None = bool(uploaded_at) and uploaded_at >= written_at
    if written_at == succeeded_at > completed_at:
        is_uploaded = None
    return DumpState("", "", succeeded_at, written_at, uploaded_at, is_uploaded, has_bucket)


def _explain_failure(workload: str, job: Obj, pods: Sequence[Obj], state: DumpState, last: str) -> str:
    why, is_written = _find_end(job, "Failed")[1], bool(_find_written_at(pods))
    look = f"logs job/{name_of(job)}"
    if why == "DeadlineExceeded":  # then a Job's running pod is deleted with its log
        look = f"describe job/{name_of(job)}"
    elif _uploads(job) and pods:
        pod = max(pods, key=lambda each: parse_time(each["metadata"].get("creationTimestamp")))
        look = f"logs {name_of(pod)} -c {UPLOAD if _find_written_at([pod]) else DUMP}"
    see = f"See `kubectl {look} -n {namespace_of(job)}`"
    if is_written:
        uploaded = f"The last upload was at {_format_time(state.uploaded_at)}. " if state.uploaded_at else ""
        return f"the upload of the dump of {workload} has failed ({why}), so it is only on its claim. {uploaded}{see}"
    if _uploads(job) and not pods:
        return f"the dump of {workload}, or its upload, has failed ({why}). {see}"
    return f"the dump of {workload} has failed ({why}). {last}. {see}"


def _format_time(at: float) -> str:
    return f"{text_of(at)[:16].replace('T', ' ')} UTC"


def _uploads(job: Obj) -> bool:
    spec = ((job.get("spec") or {}).get("template") or {}).get("spec") or {}
    return any(each["name"] == UPLOAD for each in listed_in(spec, "containers"))


def _select_pods(job: Obj, pods: Sequence[Obj]) -> list[Obj]:
    return [each for each in pods if controller_of(each).get("uid") == uid_of(job)]


def _find_written_at(pods: Sequence[Obj]) -> float:
    """Return when the first of a Job's pods has finished the dump before its upload, or 0. Later ones skip it."""
    times = []
    for pod in pods:
        for container in listed_in(pod.get("status") or {}, "initContainerStatuses"):
            ended = (container.get("state") or {}).get("terminated") or {}
            if container["name"] == DUMP and ended.get("exitCode") == 0:
                times.append(parse_time(ended.get("finishedAt")))
    return min(times, default=0.0)


def find_longest_gap_s(schedule: str) -> float:
    """Return a time within which a schedule is certain to run, in any time zone: a day, a week, or more."""
    words = _MACROS.get(schedule.strip(), schedule).split()
    if words[:1] == ["@every"]:  # Kubernetes takes it, but does not document it
        return 366 * _DAY_S
    if len(words) < 5:  # @daily, @midnight or @hourly
        return _DAY_S
    has_day, has_month, has_weekday = (each not in ("*", "?") for each in words[-3:])
    if has_month:
        return 366 * _DAY_S
    if has_day:
        return 62 * _DAY_S  # not every month has a 31st
    return 7 * _DAY_S if has_weekday else _DAY_S


def _find_end(job: Obj, kind: str) -> tuple[float, str]:
    """Return when the Job got that condition, and why; 0 if it has not."""
    for each in listed_in(job.get("status") or {}, "conditions"):
        if (each["type"], each["status"]) == (kind, "True"):
            return parse_time(each.get("lastTransitionTime")), str(each.get("reason", kind))
    return 0.0, ""


def _is_working(job: Obj, pods: Sequence[Obj], now: float) -> bool:
    if any(_find_end(job, kind)[0] for kind in ("Complete", "Failed")):
        return False
    first = (each for pod in pods for each in listed_in(pod.get("status") or {}, "initContainerStatuses"))
    is_running = (job.get("status") or {}).get("ready") or any("running" in (each.get("state") or {}) for each in first)
    age_s = now - parse_time(job["metadata"].get("creationTimestamp"))
    return age_s < (_DAY_S if is_running else _STARTS_WITHIN_S)
