"""The steps of a trial, and what it tells the owner between them. It stops no machine."""

import time
from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import asdict, dataclass
from pathlib import Path

import click

from hamgr.api.acceptance import offer_acceptance
from hamgr.api.codes import IRRELEVANT_TO_DRILLS
from hamgr.api.exits import Exit
from hamgr.api.incident import Incident, text_of
from hamgr.api.requests import AnnounceTrial, EndDrill
from hamgr.api.status import StatusDoc, some_of
from hamgr.cli.absence import open_running_store
from hamgr.cli.connection import Target, open_store
from hamgr.cli.current_status import fetch_checked
from hamgr.cli.effective import read_settings
from hamgr.cli.exits import CommandError
from hamgr.cli.kubectl_words import given_namespace
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.leader_client import confirm, inform
from hamgr.cli.name_check import published
from hamgr.cli.output import TEXT, as_document
from hamgr.cli.published import PublishedStore
from hamgr.cli.recorded_incidents import read_incidents
from hamgr.cli.scratch import (
    REMOVAL_S,
    TRIAL,
    Scratch,
    begin_scratch,
    clean_scratches,
    remove_leftovers,
    remove_scratches,
)
from hamgr.cli.screen import fitted, say
from hamgr.cli.trial.model import Model, read_model
from hamgr.cli.trial.node_choice import choose_node, explain_writers, list_other_pods
from hamgr.cli.trial.render import render_html, render_text
from hamgr.cli.trial.result import Result, find_outage, judge_trial
from hamgr.cli.trial.scratch import create_objects
from hamgr.cli.trial.start import SETUP_S, start_database
from hamgr.cli.trial.watch import ATTACHED, DETACHED, DETACHING, LOST, SERVING, Watch
from hamgr.cli.workload_object import read_object
from hamgr.clusterfile.fencing import levels_for
from hamgr.kube.errors import KubeError
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import machine_ids
from hamgr.kube.objects import LABEL_TRIAL, NODE, POD, Obj, labels_of, name_of
from hamgr.protect.workloads.workload import Workload
from hamgr.store.errors import StoreError
from hamgr.store.store import Store

_LOOK_S = 0.5
_RECORD_S = 30.0  # for hamgr to record the end of the outage
_HARMLESS = ("no-configuration", "fence-failed")  # nothing is protected yet; an earlier trial has failed
_NEWS = {
    LOST: "The node or its pod is lost.",
    DETACHING: "The disk is being detached.",
    DETACHED: "The disk is detached.",
    ATTACHED: "The disk is attached to another node.",
}


@dataclass(frozen=True, slots=True)
class Options:
    """window_s: for the owner to power the node off. timeout_s: for the failover."""

    workload: str
    node: str
    window_s: float
    timeout_s: float
    yes: bool
    output: str


def run_trial(where: Target, options: Options) -> int:
    with open_as_user(where) as kube:
        kind, obj, _ = read_object(kube, options.workload, given_namespace())
        remove_leftovers(kube, TRIAL, yes=options.yes)
        model = read_model(kube, Workload(kind, obj, ()))
        with closing(open_running_store(where, open_store)) as store:
            status, pods = _require_calm(store), _list_other_pods(kube)
            node = choose_node(kube.list(NODE.collection()).items, pods, model.pod, options.node)
            say(*_describe_plan(model, node, pods, status), _describe_power_fence(store, status, name_of(node)))
            confirm("Create the scratch database?", options.yes)
            scratch, result = begin_scratch(kube, model.namespace), None
            try:
                result = _try_node_loss(kube, store, scratch, model, node, options)
                _publish(result, options.output)
            finally:
                # If the database has not recovered, its objects may need the dead node to go: do not wait for that.
                is_stuck = result is not None and result.rows_lost is None and result.incident is not None
                remove_scratches(kube, TRIAL, [scratch], 0 if is_stuck else REMOVAL_S)
    return Exit.OK if result.passed else Exit.ERROR


def clean_up(where: Target, *, yes: bool) -> int:
    """Only remove what earlier trials have left. This needs no hamgrd."""
    with open_as_user(where) as kube:
        return clean_scratches(kube, TRIAL, yes=yes)


def _require_calm(store: Store) -> StatusDoc:
    if isinstance(store, PublishedStore):
        store.refuse_change()
    status = fetch_checked(store).without(IRRELEVANT_TO_DRILLS)
    if warning := next((each.text for each in status.found if each.code not in _HARMLESS), ""):
        text = f"cannot start a trial while the cluster has warnings: {warning}{offer_acceptance(status)}"
        raise CommandError(text, Exit.UNAVAILABLE)
    return status


def _list_other_pods(kube: Kube) -> list[Obj]:
    return [pod for pod in kube.list(POD.collection()).items if LABEL_TRIAL not in labels_of(pod)]


def _name_machine(node: Obj) -> str:
    return next(iter(machine_ids(node)), name_of(node))


def _describe_plan(model: Model, node: Obj, pods: list[Obj], status: StatusDoc) -> Iterator[str]:
    size = model.claim["resources"]["requests"]["storage"]
    yield (
        f"The trial creates a scratch database in namespace {model.namespace}, with the image {model.image} and a new "
        f"{size} disk of StorageClass {model.storage_class}, and a client. It does not change {model.workload}."
    )
    yield f"You will then power off node {name_of(node)} (machine {_name_machine(node)}). That also ends these pods:"
    yield from (f"  {each}" for each in list(list_other_pods(node, pods, status)) or ["none"])
    if writer := explain_writers(node, pods):
        yield f"This is a real outage: {writer}. Its clients will notice."


def _describe_power_fence(store: Store, status: StatusDoc, node: str) -> str:
    file = read_settings(store, status)[0]
    attributes = next((each.attributes for each in status.nodes if each.name == node), {})
    levels = {each.level for each in levels_for(file.fencing, node, attributes)}
    if file.presets.power_fence is not None or levels - {"volume", "manual"}:
        return "This command stops no machine, but a power fence is configured: hamgr MAY STOP OR RESTART that machine."
    return "This command stops no machine. No power fence is configured, so hamgr stops none either."


def _try_node_loss(kube: Kube, store: Store, scratch: Scratch, model: Model, node: Obj, options: Options) -> Result:
    name, machine = name_of(node), _name_machine(node)
    version, planned = str(kube.get("/version").get("gitVersion")), _list_other_pods(kube)
    say(f"Starting {scratch.workload} on {name}. Leave the node running for now.")
    create_objects(kube, scratch, model, name, 2 * SETUP_S + options.window_s + options.timeout_s)
    watch = start_database(kube, store, scratch, model, name)
    pods, status = _list_other_pods(kube), published(store)
    if not options.node and (writer := explain_writers(node, pods)):
        raise CommandError(f"do not power off {name}: {writer} now. Repeat the trial", Exit.UNAVAILABLE)
    known = set(list_other_pods(node, planned, status))
    if arrived := [each for each in list_other_pods(node, pods, status) if each not in known]:
        say(f"These pods have started on {name} meanwhile: {some_of(arrived)}.")
    inform(store, AnnounceTrial(name, options.window_s))
    say(
        f"Power off node {name} now, without a shutdown: force a stop of machine {machine} in your cloud's console, or "
        "run `echo o > /proc/sysrq-trigger` on it as root.",
        "To test a machine that hangs, freeze it instead: `sysctl kernel.panic=0; echo c > /proc/sysrq-trigger`.",
        f"Waiting up to {options.window_s:.0f} s. Ctrl-C ends the trial, and removes its objects.",
    )
    try:
        _follow(kube, watch, options)
    except KeyboardInterrupt:
        say(f"The trial is interrupted. If you have powered off or frozen node {name}, start it again.")
        inform(store, EndDrill(f"the trial on {name} was interrupted", whole=True))
        raise
    incident, waits_for = _fetch_record(store, watch)
    facts = Result(
        date=text_of(time.time()),
        workload=model.workload,
        image=model.image,
        storage_class=model.storage_class,
        driver=watch.volume.driver,
        kubernetes=version,
        hamgr=status.version,
        node=name,
        machine=machine,
        disk=watch.volume.handle,
    )
    result = judge_trial(facts, watch, incident, waits_for)
    inform(store, EndDrill(result.summary.removesuffix("."), whole=result.passed))
    return result


def _follow(kube: Kube, watch: Watch, options: Options) -> None:
    """Return when the database serves again, or the time is up. Raises KubeError if the last look has failed."""
    deadline = time.monotonic() + options.window_s
    checks_before = watch.rows.checks
    while SERVING not in watch.reached:
        is_last_look = time.monotonic() > deadline
        reached_before = set(watch.reached)
        try:
            watch.look(kube)
            watch.check_rows(kube, checks_before)
        except KubeError:  # the API server's way to the kubelets may have died with the node
            if is_last_look:
                raise
        new_stages = watch.reached.keys() - reached_before
        for stage, news in _NEWS.items():
            if stage in new_stages:
                say(f"{time.strftime('%T')} {news}")
        if LOST in new_stages:  # the owner's time to power off is over, and the failover's time begins
            deadline = time.monotonic() + options.timeout_s
        elif is_last_look:
            return
        time.sleep(_LOOK_S)


def _fetch_record(store: Store, watch: Watch) -> tuple[Incident | None, str]:
    """Return hamgr's incident, and what its failover waits for. A hamgr that cannot be asked has neither."""
    workload, incident, waits_for = watch.scratch.workload, None, ""
    deadline = time.monotonic() + (_RECORD_S if SERVING in watch.reached else 0)
    while True:
        with suppress(StoreError, CommandError):
            incident = next((each for each in reversed(read_incidents(store)) if find_outage(each, workload)), None)
            failovers = (each.failover for each in published(store).protected if each.id == workload)
            waits_for = next((each.reason for each in failovers if each), "")
        outage = find_outage(incident, workload)
        if (outage and outage.until) or time.monotonic() > deadline:
            return incident, waits_for
        time.sleep(_LOOK_S)


def _publish(result: Result, output: str) -> None:
    """Print the result, and save it as JSON and HTML too, because a trial is hard to repeat."""
    forms = {"json": as_document(asdict(result), "json"), "html": render_html(result)}
    if output == TEXT:
        click.echo(fitted(render_text(result)))
    else:
        click.echo(forms.get(output) or as_document(asdict(result), output))
    stem = f"hamgr-trial-{result.date[:19].replace('-', '').replace(':', '')}Z"
    try:
        for suffix, text in forms.items():
            Path(f"{stem}.{suffix}").write_text(f"{text}\n", encoding="utf-8")
        say(f"Saved as {stem}.json and {stem}.html.")
    except OSError as error:
        say(f"Cannot save the result as {error.filename}: {error.strerror}.")
