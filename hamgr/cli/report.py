"""`hamgr report`: all that is on record in one archive, for a support ticket or an auditor, without secrets."""

import io
import json
import os
import platform
import re
import shutil
import socket
import subprocess
import tarfile
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import asdict, dataclass, field
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any
lazy from importlib.metadata import PackageNotFoundError, version

import click

from hamgr import __version__
from hamgr.api.exits import Exit
from hamgr.api.incident import seconds
from hamgr.api.incidents import incidents
from hamgr.api.requests import ListSnapshots
from hamgr.api.status import complete
from hamgr.cli.checkup import render_full_doctor
from hamgr.cli.cloud_facts import collect_cloud_facts
from hamgr.cli.cluster_secrets import list_secrets, parse_documents, private_parameters
from hamgr.cli.connection import Target, open_kube, open_store, target
from hamgr.cli.exits import CommandError
from hamgr.cli.leader_client import ask_through
from hamgr.cli.live import read_live
from hamgr.cli.name_check import published
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.override_list import list_overrides
from hamgr.cli.param_types import Moment
from hamgr.cli.recorded_incidents import read_incidents
from hamgr.cli.render.events import render_event
from hamgr.cli.render.incident import render_incident
from hamgr.cli.render.status import render_status
from hamgr.cli.render.ticket import render_kubernetes_events, render_ticket
from hamgr.cli.report_mask import ReportMask, mask_variables
from hamgr.cluster.state import TEMPLATES
from hamgr.fencing.fencer.history import FENCES, records_of
from hamgr.fencing.fencer.status_view import as_status
from hamgr.kube.errors import Forbidden, KubeError, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import DEPLOYMENT, SECRET, STATEFUL_SET, Kind, Obj, name_of
from hamgr.kube.quoted import find_passwords
from hamgr.masking import Mask, is_secret_name
from hamgr.resources.planner import codec
from hamgr.resources.planner.published import ACTIVITY
from hamgr.resources.planner.redaction import redact_snapshot
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.store.errors import StoreError
from hamgr.store.eventlog import EVENTS, load_events
from hamgr.store.membership import MEMBERS
from hamgr.store.recent_logs import ask_for_logs
from hamgr.store.requests import REQUESTS, RESPONSES
from hamgr.store.revisions import CONFIG, REVISIONS, Revision, history
from hamgr.store.store import Store

_UNIT = "hamgrd"
_JOURNAL_LINES = 50_000
_JOURNAL_S = 30.0
_LOGS_S = 5.0
_SNAPSHOTS_S = 15.0
_SECRET_S = 2.0
_MOST_READ_SINGLY = 5  # workloads of a namespace
_WORKLOAD_KINDS = {"deployment": DEPLOYMENT, "statefulset": STATEFUL_SET}
_ELSEWHERE = (TEMPLATES, CONFIG, REVISIONS, EVENTS, FENCES, REQUESTS, RESPONSES, ACTIVITY, "status", "heartbeat-key")
"""Keys of etcd that have files of their own in a report, are nobody's business, or are secret."""
_BARE_MASK = re.compile(r"([:,\[-]\s+)\*\*\*(\s*(?:[,}\]#\n]|\Z))")
_LIBRARIES = ("cslab-etcd3", "click", "grpcio", "kubernetes", "protobuf", "pydantic", "pymysql", "pyyaml")


@dataclass(slots=True)
class Report:
    """Its files as they go into the archive, without secrets. missing: what could not be had, and why."""

    mask: Mask
    files: dict[str, str] = field(default_factory=dict)
    missing: list[str] = field(default_factory=list)

    def text(self, name: str, text: str) -> None:
        """Take a text."""
        self.files[name] = self.mask(text).rstrip("\n") + "\n"

    def document(self, name: str, value: Any) -> None:
        """Take plain values, as JSON."""
        self.files[name] = json.dumps(self.mask.document(value), indent=2, ensure_ascii=False, default=str) + "\n"


@click.command()
@click.option("--since", type=Moment(), metavar="TIME", help="Start time: 2h (ago), 03:12, or a date and time.")
@click.option(
    "--file",
    type=click.Path(path_type=Path, readable=False),
    help="The archive's name  [default: hamgr-report-....tar.gz]",
)
@output_option()
@click.pass_context
def report(ctx: click.Context, since: float | None, file: Path | None, output: str) -> int:
    """Collect logs and records in one archive, without secrets.

    For a ticket with your cloud's support, it has the ids of disks and machines, Kubernetes' objects and Events, and
    the CSI driver's logs. Run it soon: Events expire after an hour. For a bug report or an auditor, it has the doctor's
    output, the status, incidents, fences, the cluster file with its history, snapshots and the daemons' logs.
    """
    store = open_store(target(ctx))
    try:
        made = collect(store, since, target(ctx))
        cluster = store.config.cluster
    finally:
        store.close()
    name = f"hamgr-report-{cluster}-{datetime.now(UTC):%Y%m%dT%H%M%SZ}"
    path = file or Path(f"{name}.tar.gz")
    made.files["README"] = _readme(made, cluster, since)
    _write(path, archive(name, made.files))
    if output != TEXT:
        click.echo(as_document({"file": str(path), "contents": sorted(made.files), "missing": made.missing}, output))
        return Exit.OK
    for each in made.missing:
        click.echo(f"not included: {each}", err=True)
    click.echo(f"{path}: {len(made.files)} files, {path.stat().st_size / 1000:.0f} kB; secrets are masked as ***")
    return Exit.OK


def collect(store: Store, since: float | None, where: Target) -> Report:
    """Everything; what cannot be had is left out and named."""
    connect = partial(open_kube, where)
    kept = history(store)
    documents = parse_documents(kept)
    trouble = _read_secrets(connect, sorted({name for document in documents for name in secrets_named(document)}))
    made = Report(ReportMask([*list_secrets(kept), *_read_workload_passwords(store, connect)]))
    if trouble:
        made.missing.append(f"Kubernetes' Secrets, read to mask their values: {trouble}")
    parts: Sequence[tuple[str, Callable[[Store, float, Report], None]]] = (
        ("Kubernetes' objects, Events and logs", partial(_kubernetes, connect)),
        ("the status", _status),
        ("events, incidents and fences", _events),
        ("the cluster file", lambda _store, _since, report: _configuration(kept, report)),
        ("what operators have requested", _overrides),
        ("the records in the store", _records),
        ("the planner's snapshots", _snapshots),
        ("versions", _versions),
        ("the daemons' logs", _logs),
        ("this machine's journal", _journal),
        ("the doctor's output", lambda _store, _since, report: report.text("doctor.txt", render_full_doctor(where))),
    )
    for what, part in parts:
        try:
            part(store, since or 0.0, made)
        except (StoreError, CommandError, KubeError, ValueError, OSError, subprocess.SubprocessError) as error:
            made.missing.append(f"{what}: {error}")
    return made


# --- secrets -----------------------------------------------------------------------------------------------------


def _read_workload_passwords(store: Store, connect: Callable[[], Kube]) -> set[str]:
    """Return the literal passwords of the protected workloads that can be read. Older releases stored them unmasked."""
    found: set[str] = set()
    names: dict[tuple[Kind, str], set[str]] = defaultdict(set)
    with suppress(StoreError, CommandError, KubeError):
        for namespace, kind, name in (each.id.split("/") for each in published(store).protected):
            if kind in _WORKLOAD_KINDS:
                names[_WORKLOAD_KINDS[kind], namespace].add(name)
        if names:
            with closing(connect()) as kube:
                for place, own in names.items():
                    for workload in _read_workloads(kube, *place, own):
                        found |= find_passwords(workload)
    return found


def _read_workloads(kube: Kube, kind: Kind, namespace: str, names: Collection[str]) -> Iterator[Obj]:
    """Many are listed at once, if the user may do that. Raises KubeError."""
    if len(names) > _MOST_READ_SINGLY:
        with suppress(KubeError):
            yield from (each for each in kube.list(kind.collection(namespace)).items if name_of(each) in names)
            return
    for name in sorted(names):
        with suppress(NotFound, Forbidden):
            yield kube.get(kind.path(name, namespace), timeout_s=_SECRET_S)


def secrets_named(document: Any, namespace: str = "") -> Iterator[tuple[str, str]]:
    """(namespace, name) of the Secrets that a cluster file refers to, in devices, parameters and pod templates."""
    if isinstance(document, list):
        for value in document:
            yield from secrets_named(value, namespace)
    if not isinstance(document, Mapping):
        return
    namespace = str(document.get("namespace") or namespace)
    for key, value in document.items():
        inner = value.get("name") or value.get("secretName") if isinstance(value, Mapping) else value
        if key in ("secret", "secretName", "secretKeyRef", "secretRef") and isinstance(inner, str):
            yield namespace or "default", inner
        elif key == "params-from" and str(value).startswith("secret/"):
            yield namespace or "default", str(value).removeprefix("secret/")
        yield from secrets_named(value, namespace)


def _read_secrets(connect: Callable[[], Kube], names: Sequence[tuple[str, str]]) -> str:
    """Have this process know their values (`READ`); why it could not, if so."""
    if not names:
        return ""
    try:
        kube = connect()
    except (KubeError, CommandError) as error:
        return str(error)
    try:
        for namespace, name in names:
            with suppress(NotFound):
                kube.get(SECRET.path(name, namespace), timeout_s=_SECRET_S)
    except KubeError as error:
        return error.message
    finally:
        kube.close()
    return ""


# --- the parts ---------------------------------------------------------------------------------------------------


def _kubernetes(connect: Callable[[], Kube], store: Store, since: float, made: Report) -> None:
    found = [one for one in read_incidents(store) if seconds(one.ended) >= since or not one.over]
    with closing(connect()) as kube:
        facts = collect_cloud_facts(kube, published(store), found, since)
    made.missing += facts.missing
    fences = [each for each in records_of(store.read(FENCES)) if each.started_at >= since]
    made.text("kubernetes/ticket.txt", render_ticket(facts.version, facts.objects, facts.driver_pods, found, fences))
    made.text("kubernetes/events.txt", render_kubernetes_events(facts.events))
    for kind in facts.objects:
        made.document(f"kubernetes/{kind.plural}.json", facts.select_fields(kind))
    for name, log in facts.logs.items():
        made.text(f"kubernetes/logs/{name}.log", log)


def _status(store: Store, _since: float, made: Report) -> None:
    doc = published(store)
    made.document("status.json", complete(doc))
    made.text("status.txt", render_status(doc, led=store.get("leader") is not None, full=True, zone=UTC))


def _events(store: Store, since: float, made: Report) -> None:
    numbered = load_events(store)
    fences = [as_status(record, all_proofs=True) for record in records_of(store.read(FENCES))]
    found = [one for one in incidents(numbered, fences) if seconds(one.ended) >= since]
    doc = published(store)
    made.text("incidents.txt", "\n\n".join(render_incident(one, doc, UTC) for one in reversed(found)) or "none")
    made.document("incidents.json", [one.to_value() for one in found])
    events = [event for _, event in numbered if _is_since(event.at, since)]
    made.text("events.txt", "\n".join(render_event(event, UTC) for event in events))
    made.document("events.json", [event.to_value() for event in events])
    made.document("fences.json", [complete(fence) for fence in fences if _is_since(fence.started_at, since)])


def _is_since(at: str, since: float) -> bool:
    try:
        return seconds(at) >= since
    except ValueError:  # nobody knows when it was
        return True


def _configuration(kept: Sequence[Revision], made: Report) -> None:
    for revision in kept:
        name = f"config/revision-{revision.number:04d}.yaml"
        made.text(name, mask_variables(revision.text))
        made.files[name] = _BARE_MASK.sub(r'\1"***"\2', made.files[name])  # so that it stays YAML
    about = [
        {key: value for key, value in asdict(one).items() if key in ("number", "by", "at", "file")} for one in kept
    ]
    made.document("config/history.json", about)


def _overrides(store: Store, _since: float, made: Report) -> None:
    live = read_live(store)
    made.document(
        "overrides.json", [asdict(one) for one in list_overrides(live.overrides, live.cluster_file.to_live_cib())]
    )


def _records(store: Store, _since: float, made: Report) -> None:
    values = store.read().values
    made.document("records.json", {key: value for key, value in values.items() if not key.startswith(_ELSEWHERE)})


def _snapshots(store: Store, since: float, made: Report) -> None:
    def add(name: str, snapshot: Snapshot) -> None:
        redacted = redact_snapshot(snapshot, made.mask, lambda key: key in private_parameters() or is_secret_name(key))
        made.files[f"snapshots/{name}.json"] = json.dumps(codec.encode(redacted), indent=1) + "\n"

    live = read_live(store)
    add("now", live.snapshot)
    recent = ask_through(store, ListSnapshots(), _SNAPSHOTS_S).packed if live.dc else {}
    for number, packed in recent.items():
        if (snapshot := codec.unpack(packed, Snapshot)).now >= since:
            add(f"transition-{int(number)}", snapshot)


def _versions(store: Store, _since: float, made: Report) -> None:

    libraries = {}
    for name in _LIBRARIES:
        try:
            libraries[name] = version(name)
        except PackageNotFoundError:
            continue
    daemons = {node.name: node.version for node in published(store).nodes if node.hamgrd}
    here = {"host": socket.gethostname(), "system": platform.platform(), "python": platform.python_version()}
    made.document("versions.json", {"hamgr": __version__, "hamgrd": daemons, "here": here, "libraries": libraries})


def _logs(store: Store, since: float, made: Report) -> None:
    nodes = sorted(key.removeprefix(MEMBERS) for key in store.read(MEMBERS).entries)
    found = ask_for_logs(store, nodes, since, _LOGS_S)
    for node, log in found.items():
        made.text(f"logs/{node}.log", "\n".join(log.lines))
    begins = [f"{node} {datetime.fromtimestamp(log.since, UTC):%F %T}" for node, log in found.items()]
    if begins:
        made.missing.append(
            f"logs before {', '.join(begins)}: see the log of the hamgrd pod there (Helm) or `journalctl -u "
            f"{_UNIT}` (systemd)"
        )
    if silent := [node for node in nodes if node not in found]:
        made.missing.append(f"the logs of {', '.join(silent)}: no answer within {_LOGS_S:g} s")


def _journal(_store: Store, since: float, made: Report) -> None:
    program = shutil.which("journalctl")
    if program is None:
        return
    command = [program, f"--unit={_UNIT}", "--no-pager", "--output=short-iso-precise", f"--lines={_JOURNAL_LINES}"]
    if since:
        command.append(f"--since=@{int(since)}")
    done = subprocess.run(command, capture_output=True, timeout=_JOURNAL_S, check=False)
    text = done.stdout.decode(errors="replace")
    if done.returncode == 0 and not text.startswith("-- No entries"):
        made.text(f"logs/journal-{socket.gethostname()}.log", text)


# --- the archive -------------------------------------------------------------------------------------------------


def _readme(made: Report, cluster: str, since: float | None) -> str:
    begins = (
        "all retained records" if since is None else f"since {datetime.fromtimestamp(since, UTC):%Y-%m-%d %H:%M:%S} UTC"
    )
    missing = "".join(f"- {made.mask(each)}\n" for each in made.missing) or "- nothing\n"
    return (
        f"hamgr {__version__}, cluster {cluster}, made {datetime.now(UTC):%F %T} UTC: {begins}.\n\nBegin with "
        "incidents.txt and status.txt. A cloud's support needs kubernetes/ticket.txt. Times are UTC.\n\nMasked as ***: "
        "values named like a password, token or key, parameters that agents declare private,\nthose values wherever "
        "else they appear, private keys, bearer tokens, passwords in URLs, the values of\ncontainers' variables, and "
        "quotes from their logs and probes. Names of nodes, resources, users and\naddresses are included. Review the "
        f"archive before you share it.\n\nNot included:\n{missing}"
    )


def archive(name: str, files: Mapping[str, str]) -> bytes:
    """A tar archive, compressed, with the files in a directory of that name. For its owner alone."""
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w:gz") as tar:
        for path, text in sorted(files.items()):
            content = text.encode(errors="backslashreplace")
            entry = tarfile.TarInfo(f"{name}/{path}")
            entry.size, entry.mtime, entry.mode = len(content), int(time.time()), 0o600
            tar.addfile(entry, io.BytesIO(content))
    return made.getvalue()


def _write(path: Path, content: bytes) -> None:
    """Never over another file, and readable by its owner alone. Raises CommandError."""
    try:
        with os.fdopen(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file:
            file.write(content)
    except FileExistsError:
        raise CommandError(f"{path} is there already: name another one with --file", Exit.USAGE) from None
    except OSError as error:
        text = f"the report cannot be written to {path}: {error.strerror}; name another place with --file"
        raise CommandError(text, Exit.NO_INPUT) from None
