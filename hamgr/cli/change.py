"""A new cluster file on its way into force: what differs, what would happen, a question before anything is stopped."""

import difflib
import re
import sys
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path

import click

from hamgr.api.exits import Exit
from hamgr.cib.instances import base_of
from hamgr.cli.checks import check_disks, notes, removed_in_use, require_name
from hamgr.cli.cluster_file import problems_in, read_valid
from hamgr.cli.exits import CommandError
from hamgr.cli.live import read_live
from hamgr.cli.local_agents import check_local_parameters
from hamgr.cli.output import TEXT, as_document
from hamgr.cli.pinned_clones import require_pinned_clones
from hamgr.cli.render.foresight import plain, what_happens
from hamgr.cli.revisions import require_ours, stale, write
from hamgr.cli.waiting import until_rest
from hamgr.clusterfile.load import ClusterFile
from hamgr.clusterfile.naming import add_cluster_name
from hamgr.resources.light_profile import find_unsupported, warn_about_sets
from hamgr.resources.planner.preview import Foresight
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.resources.runnable import find_unrunnable
from hamgr.store.revisions import Revision, current
from hamgr.store.store import Store

_MARK = re.compile(r"\A# revision (\d+) of cluster [^\n]*\n")


@dataclass(frozen=True, slots=True)
class Change:
    """A cluster file to be applied. name: what it is called in messages; base: the revision that it was made from."""

    text: str
    name: str
    base: int | None = None

    @classmethod
    def of(cls, text: str, name: str) -> Change:
        """A text as `hamgr config show` has written it and somebody has changed it, or any other."""
        found = _MARK.match(text)
        return cls(text[found.end() :], name, int(found[1])) if found else cls(text, name)


def marked(revision: Revision, cluster: str) -> str:
    """The text with the revision that it is, so that a stale edit of it is noticed."""
    why = "an edited copy is refused once there is a newer one"
    return f"# revision {revision.number} of cluster {cluster}: {why}\n{revision.text}"


def difference(old: str, new: str, old_name: str, new_name: str) -> str:
    """What differs, as `diff -u` has it; empty: nothing does."""
    lines = difflib.unified_diff(old.splitlines(), new.splitlines(), old_name, new_name, lineterm="")
    return "\n".join(lines)


@dataclass(frozen=True, slots=True)
class Preview:
    """What a change would do now. before: the revision in force; difference: as `diff -u` has it.

    seen, happens: what would follow, for programs and in lines; None where the file in force cannot be read by this
    version, of which the new one may be the remedy.
    forgets: the overrides that go with the resources that it removes, and that no rollback brings back.
    """

    cluster_file: ClusterFile
    before: Revision | None = None
    difference: str = ""
    seen: Foresight | None = None
    happens: str = ""
    forgets: tuple[str, ...] = ()
    snapshot: Snapshot | None = None  # the cluster before the change

    @property
    def interrupted(self) -> tuple[str, ...]:
        """What serves and would not for a while."""
        return () if self.seen is None else self.seen.interrupted

    def text(self) -> str:
        """For people; empty: nothing differs."""
        if not self.difference or self.seen is None:
            return self.difference
        happens = self.happens or "  nothing: running resources are not affected"
        if self.seen.checks_first:
            happens += (
                "\nThe new starts are not checked yet (`hamgr verify --ask-cluster FILE`). "
                "A resource whose start would fail keeps running, but may be unable to fail over."
            )
        if self.forgets:
            names = ", ".join(self.forgets)
            happens += (
                f"\nThese overrides are removed with their resources, and a rollback does not bring them back: {names}"
            )
        return f"{self.difference}\n\nWhat would happen now:\n{happens}"

    def document(self) -> dict[str, object]:
        """For programs."""
        seen = {"changes": None, "interrupts": None} if self.seen is None else plain(self.seen)
        revision = 0 if self.before is None else self.before.number
        told = {"cluster": self.cluster_file.cluster, "in-force": revision, "difference": self.difference}
        return {**told, **seen, "forgets": list(self.forgets)}


@cache  # a command looks at it before it speaks to the cluster, and again when it does
def check_file(change: Change) -> ClusterFile:
    """The file, once all is looked at that can be without the cluster. Raises CommandError."""
    cluster_file = read_valid(change.text, change.name)
    check_disks(cluster_file, Path(change.name))
    if unrunnable := find_unrunnable(cluster_file):
        raise CommandError(problems_in(Path(change.name), unrunnable), Exit.CONFIG)
    for note in check_local_parameters(cluster_file, Path(change.name)):
        click.echo(note, err=True)
    return cluster_file


def _name_cluster(change: Change, store: Store) -> Change:
    """Return the change as it is stored. It is checked first, so that errors name the lines that the user wrote."""
    return (
        change
        if check_file(change).cluster
        else replace(change, text=add_cluster_name(change.text, store.config.cluster))
    )


def preview(store: Store, change: Change) -> Preview:
    """Check a change, and ask the scheduler about it. Raises CommandError."""
    change = _name_cluster(change, store)
    cluster_file = check_file(change)
    require_name(cluster_file, store)
    if store.config.in_kubernetes and (unsupported := find_unsupported(cluster_file)):
        raise CommandError(problems_in(Path(change.name), unsupported), Exit.CONFIG)
    before = current(store)
    if before is None:
        return Preview(cluster_file)
    if change.base is not None and change.base != before.number:
        raise stale(store, Revision(change.base, ""))
    told = difference(before.text, change.text, f"revision {before.number}", change.name)
    try:
        live = read_live(store)
    except CommandError:
        return Preview(cluster_file, before, told)
    seen = live.foresee(cluster_file)
    forgets = live.overrides.beyond(live.overrides.of_configured(cluster_file.to_live_cib()))
    happens = what_happens(seen, live.usual_ms(), live.warm())
    return Preview(cluster_file, before, told, seen, happens, forgets, live.snapshot)


def put_in_force(store: Store, change: Change, *, yes: bool, output: str = TEXT, wait_s: float | None = None) -> int:
    """Show a change, ask before anything that runs is interrupted, and apply it. Raises CommandError, click's Abort."""
    require_ours(store)
    change = _name_cluster(change, store)
    found = preview(store, change)
    before, cluster_file = found.before, found.cluster_file
    if output == TEXT and (text := found.text()):
        click.echo(text)
    if before is not None and before.text == change.text:
        unchanged = f"cluster {cluster_file.cluster}: unchanged"
        click.echo(
            unchanged if output == TEXT else as_document({**found.document(), "revision": before.number}, output)
        )
        return Exit.OK
    if found.interrupted and not yes:
        question = f"This interrupts {', '.join(found.interrupted)}. Apply it?"
        if not sys.stdin.isatty():
            raise CommandError(
                f"{question} Pass --yes, as there is no terminal to ask on: nothing was applied", Exit.USAGE
            )
        click.confirm(question, abort=True, err=True)
    if found.snapshot is not None:  # after the question, during which a copy may become stale
        require_pinned_clones(store, found.snapshot.configured.cib, cluster_file.to_live_cib())
    new = write(store, before, change.text, change.name)
    if output == TEXT:
        _tell(store, cluster_file, before, new)
    else:
        click.echo(as_document({**found.document(), "revision": new.number}, output))
    known = set(map(base_of, found.snapshot.configured.primitives)) if found.snapshot else set()
    about_sets = warn_about_sets(cluster_file) if store.config.in_kubernetes else {}
    for note in (*notes(cluster_file), *(text for server, text in about_sets.items() if server not in known)):
        click.echo(note, err=True)
    until_rest(store, wait_s)
    return Exit.OK


def _tell(store: Store, cluster_file: ClusterFile, before: Revision | None, new: Revision) -> None:
    """What is in force now, who carries it out, and the way back."""
    leader, status = store.get("leader"), store.get("status")
    by = (
        f"the leader on {leader.value.get('node')} carries it out"
        if leader
        else ("there is no leader: the next one will carry it out")
    )
    undo = f"; undo: hamgr config rollback {before.number}" if before is not None else ""
    click.echo(f"cluster {cluster_file.cluster}: applied as revision {new.number}; {by}{undo}")
    for node in removed_in_use(cluster_file, None if status is None else status.value):
        click.echo(
            f"node {node} is not in the file any more and still runs resources: it is drained first, as in standby"
        )
