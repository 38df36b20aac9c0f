"""`hamgr events`: the log of decisions that the leader keeps."""

import json
import queue
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import click

from hamgr.api.events import Event
from hamgr.api.exits import Exit
from hamgr.api.incident import seconds
from hamgr.cli.connection import open_store, target
from hamgr.cli.name_check import is_in_given_namespace, parts_of, published, require_node, require_resource
from hamgr.cli.output import TEXT, as_document, output_option
from hamgr.cli.param_types import Moment
from hamgr.cli.render.events import is_routine_scheduling, render_event, render_events
from hamgr.cli.screen import fitted
from hamgr.cli.workload_names import AS_WHOLE
from hamgr.store.eventlog import EVENTS, load_events
from hamgr.store.store import Store
from hamgr.store.upgrade import parse_event
from hamgr.store.values import Change

_EVER = float("-inf")


@dataclass(frozen=True, slots=True)
class Wanted:
    """Which events are to be shown. resources: one and its parts; empty: whatever it is about. Times: as `seconds`."""

    node: str = ""
    resources: frozenset[str] = frozenset()
    since: float = _EVER
    until: float = -_EVER
    scheduling: bool = True  # also transitions and the built-in fencing resource

    def includes(self, event: Event) -> bool:
        """A node's loss and its fence are about what ran there, too."""
        if not self.scheduling and is_routine_scheduling(event):
            return False
        is_there = self.node in ("", event.node) and is_in_given_namespace(event.resource)
        return self._is_then(event) and is_there and self._is_about(event)

    def _is_about(self, event: Event) -> bool:
        there = event.data.get("resources")
        about = {event.resource.partition(":")[0], event.resource, event.data.get("whole")}
        return not self.resources or bool(self.resources & (about | set(there if isinstance(there, list) else ())))

    def _is_then(self, event: Event) -> bool:
        if (self.since, self.until) == (_EVER, -_EVER):
            return True
        try:
            return self.since <= seconds(event.at) <= self.until
        except ValueError:  # nobody knows when it was
            return False


@click.command()
@click.option("-f", "--follow", is_flag=True, help="Keep printing new events until interrupted.")
@click.option("-n", "--last", type=click.IntRange(0), help="Number of past events  [default: 50; with --since all]")
@click.option("--since", type=Moment(), metavar="TIME", help="Start time: 2h (ago), 03:12, or a date and time.")
@click.option("--until", type=Moment(), metavar="TIME", help="End time.")
@click.option("--node", default="", help="Only events of this node.")
@click.option(
    "--resource", default="", callback=AS_WHOLE, help="Only events of this resource, including the loss of its node."
)
@output_option()
@click.pass_context
def events(
    ctx: click.Context,
    follow: bool,
    last: int | None,
    since: float | None,
    until: float | None,
    node: str,
    resource: str,
    output: str,
) -> int:
    """Show what the cluster decided and why.

    In a cluster without resources, only JSON and YAML include hamgr's internal scheduling.
    """
    if follow and until is not None:
        raise click.UsageError("--follow and --until cannot be combined: choose one of them", ctx)
    last = last if last is not None else 50 if since is None else None
    store = open_store(target(ctx))
    try:
        resources = parts_of(store, resource) if resource else frozenset()
        period = (_EVER if since is None else since, -_EVER if until is None else until)
        scheduling = output != TEXT or bool(resource) or not published(store).has_only_workloads
        wanted = Wanted(node, resources, *period, scheduling)
        if follow:
            for event in _follow(store, last):
                if wanted.includes(event):
                    click.echo(_line(event, output))
            return Exit.OK
        found = [event for _, event in load_events(store) if wanted.includes(event)]
        if not found:
            _explain_nothing(store, node, resource)
        _show(found if last is None else found[-last:] if last else [], output)
        return Exit.OK
    finally:
        store.close()


def _show(found: Sequence[Event], output: str) -> None:
    if output == TEXT:
        for line in render_events(found):
            click.echo(fitted(line))
        return
    for event in found:
        click.echo(_line(event, output))


def _explain_nothing(store: Store, node: str, resource: str) -> None:
    """Why nothing is shown, on stderr. Raises CommandError when the cluster has no such node or resource."""
    if node:
        require_node(store, node)
    if resource:
        require_resource(store, resource)
    named = " and ".join(name for name in (resource, node) if name)
    click.echo(f"there are no such events{f' about {named}' if named else ''} on record", err=True)


def _line(event: Event, output: str) -> str:
    """JSON is a document a line, so that it can be read as it comes; so is YAML, with its own sign between them."""
    if output == "json":
        return json.dumps(event.to_value(), ensure_ascii=False)
    return f"---\n{as_document(event.to_value(), output)}" if output == "yaml" else fitted(render_event(event))


def _follow(store: Store, last: int | None) -> Iterator[Event]:
    """The last events (None: all), then new ones as they are written; nothing falls between."""
    inbox: queue.Queue[Event] = queue.Queue()
    snapshot = store.read(EVENTS)
    past = [snapshot.values[key] for key in sorted(snapshot.values)]

    def on_change(changes: Sequence[Change], _revision: int) -> None:
        for change in changes:
            if change.entry is not None:
                inbox.put(parse_event(change.value))

    watch = store.watch(snapshot, on_change)
    try:
        for value in past if last is None else past[-last:] if last else ():
            yield parse_event(value)
        while True:
            yield inbox.get()
    finally:
        watch.stop()
