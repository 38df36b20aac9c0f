"""`hamgr list`, `show`, `constraints`, `options`: what is configured, what of it counts, and where it is from."""

from collections.abc import Iterator
from contextlib import closing, suppress
from dataclasses import asdict
from typing import Any

import click

from hamgr.api.exits import Exit
from hamgr.api.names import FENCING_ID, unknown
from hamgr.api.status import StatusDoc
from hamgr.api.verdict import reword_for_json
from hamgr.cib.model import Group, Primitive
from hamgr.cib.options import CLUSTER, find
from hamgr.cli import configured
from hamgr.cli.completion import OPTION, RESOURCE
from hamgr.cli.configured import BUILT_IN, Rule, Setting
from hamgr.cli.connection import open_store, target
from hamgr.cli.current_status import fetch
from hamgr.cli.exits import CommandError
from hamgr.cli.live import Live, read_live
from hamgr.cli.name_check import is_in_given_namespace
from hamgr.cli.output import TEXT, as_document, full_option, output_option
from hamgr.cli.render.config import operation
from hamgr.cli.render.instances import list_instances, name_by_workload
from hamgr.cli.render.table import table
from hamgr.cli.screen import wants_short_form
from hamgr.cli.workload_names import AS_SERVER, AS_WHOLE
from hamgr.cluster.tree import has_resources
from hamgr.clusterfile.agents import name_of, registry_name
from hamgr.masking import is_secret_name
from hamgr.resources.planner.preview import roles_of
from hamgr.store.store import Store
lazy from hamgr.resources.executor.registry import Registry, UnknownAgent

_SECRET = "***"


def _live(ctx: click.Context) -> Live:
    store = open_store(target(ctx))
    try:
        return read_live(store)
    finally:
        store.close()


@click.command(name="list")
@click.argument("what", type=click.Choice(["resources", "nodes", "instances"]), default="resources")
@full_option()
@output_option()
@click.pass_context
def list_(ctx: click.Context, what: str, output: str, *, full: bool = False) -> int:
    """List resources, nodes, or database instances with their role, address, lag and ability to fail over."""
    rows: list[dict[str, Any]]
    if what == "instances":
        with closing(open_store(target(ctx))) as store:
            status = fetch(store)[0]
            rows = list(list_instances(status, read_live(store).cib()))
        if output == TEXT and wants_short_form(status, full=full):
            rows = [name_by_workload(row, status) for row in rows]
        rows = [row for row in rows if is_in_given_namespace(row["instance"])]
        rows = rows if output == TEXT else [row | {"failover": reword_for_json(row["failover"])} for row in rows]
    else:
        with closing(open_store(target(ctx))) as store:
            live = read_live(store)
            _warn_if_stale(store)
        rows = list((_resources if what == "resources" else _nodes)(live))
        if output == TEXT and live.status.adopted and wants_short_form(live.status, full=full):
            rows = list((_fold_resources if what == "resources" else _fold_nodes)(rows, live.status))
    if output != TEXT:
        click.echo(as_document(rows, output))
        return Exit.OK
    if rows:
        click.echo(table([[_cell(value) for value in row.values()] for row in rows], [key.upper() for key in rows[0]]))
    else:
        click.echo(f"No {what} found.", err=True)
    return Exit.OK


def _warn_if_stale(store: Store) -> None:
    with suppress(CommandError):  # no leader has written a status yet
        if (status := fetch(store)[0]).is_stale:
            click.echo(f"This is only the last known state: {status.found[0].text}", err=True)


def _cell(value: object) -> str:
    return ", ".join(value) or "-" if isinstance(value, list) else str(value) or "-"


def _resources(live: Live) -> Iterator[dict[str, Any]]:
    places = live.places()

    def row(resource: Any, within: str) -> dict[str, Any]:
        kind = type(resource).__name__.lower()
        agent = name_of(resource.agent) if isinstance(resource, Primitive) else kind
        nodes = roles_of(places, live.parts(resource.id))
        return {"resource": resource.id, "agent": agent, "in": within, "nodes": sorted(nodes)}

    for workload in (each for each in live.status.protected if is_in_given_namespace(each.id)):
        yield {"resource": workload.id, "agent": "protected", "in": "", "nodes": workload.nodes}
    is_scheduled = has_resources(live.snapshot.configured, live.state.records.states)  # or only the built-in fencing
    for top in live.cib().resources if is_scheduled else ():
        yield row(top, "")
        inner = top.members if isinstance(top, Group) else filter(None, (getattr(top, "member", None),))
        for member in inner:
            yield row(member, top.id)
            if isinstance(member, Group):
                yield from (row(leaf, member.id) for leaf in member.members)


def _fold_resources(rows: list[dict[str, Any]], status: StatusDoc) -> Iterator[dict[str, Any]]:
    """Yield one row for each pair or adopted database."""
    for row in rows:
        owner = status.find_owner(row["resource"])
        if owner is None and row["resource"] != FENCING_ID:
            yield row
        elif owner is not None and row["resource"] == owner.whole and is_in_given_namespace(owner.id):
            yield row | {"resource": owner.id, "agent": "pair" if owner.is_pair else "adopted"}


def _fold_nodes(rows: list[dict[str, Any]], status: StatusDoc) -> Iterator[dict[str, Any]]:
    """A Service is on record on some node, but runs nothing there."""
    hidden = {FENCING_ID, *(name for each in status.adopted for name in (*each.services, *each.read_services))}
    for row in rows:
        running = (name for name in row["runs"] if name not in hidden)
        names = (owner.id if (owner := status.find_owner(name)) else name for name in running)
        yield row | {"runs": list(dict.fromkeys(names))}


def _nodes(live: Live) -> Iterator[dict[str, Any]]:
    places = live.places()
    for node in live.cib().nodes:
        runs = sorted(name for name, where in places.items() if node.name in where)
        runs += [each.id for each in live.status.protected if node.name in each.nodes]
        yield {"node": node.name, "standing": str(live.state.membership(node.name)), "runs": runs}


@click.command()
@click.argument("resource", callback=AS_SERVER, shell_complete=RESOURCE)
@click.option("--all", "everything", is_flag=True, help="Also the meta-attributes that are at hamgr's defaults.")
@output_option()
@click.pass_context
def show(ctx: click.Context, resource: str, everything: bool, output: str) -> int:
    """Show a resource: its agent, parameters, operations, effective meta-attributes, constraints, where it runs."""
    live = _live(ctx)
    live.require_resource(resource)
    cib = live.cib()
    found = configured.path_to(cib, resource)[0]
    meta = configured.meta_settings(cib, resource, live.now)
    meta = meta if everything else tuple(one for one in meta if one.origin != BUILT_IN)
    rules = configured.constraints(cib, live.found(), resource)
    primitive = found if isinstance(found, Primitive) else None
    params = {} if primitive is None else _params(primitive, live)
    places = live.places()
    where = {part: roles_of(places, [part]) for part in live.parts(resource)}
    if output != TEXT:
        document = {
            "resource": resource,
            "agent": "" if primitive is None else name_of(primitive.agent),
            "params": params,
            "operations": [] if primitive is None else [operation(op) for op in primitive.ops],
            "meta": [asdict(one) for one in meta],
            "constraints": [asdict(one) for one in rules],
            "nodes": where,
        }
        click.echo(as_document(document, output))
        return Exit.OK
    kind = type(found).__name__.lower() if primitive is None else name_of(primitive.agent)
    click.echo(f"{resource} ({kind})")
    for part, there in where.items():
        runs = ", ".join(f"{role} on {node}" for node, role in there.items()) or "stopped"
        click.echo(f"  {runs}" if part == resource else f"  {part}: {runs}")
    _section("Parameters", table(params.items(), indent="  "))
    _section("Operations", "\n".join(f"  {operation(op)}" for op in (primitive.ops if primitive else ())))
    _section("Meta-attributes", _settings(meta))
    _section("Constraints", _rules(rules))
    return Exit.OK


def _params(primitive: Primitive, live: Live) -> dict[str, str]:
    """Its parameters; where an agent calls one private, it is not shown."""
    try:
        metadata = Registry().get(registry_name(primitive.agent)).metadata
    except UnknownAgent:
        return {
            name: _SECRET if is_secret_name(name) else value for name, value in configured.parameters(primitive).items()
        }
    private = {parameter.name for parameter in metadata.parameters if parameter.private}
    given = configured.parameters(primitive).items()
    return {name: _SECRET if name in private else value for name, value in given}


def _section(title: str, text: str) -> None:
    if text:
        click.echo(f"{title}:\n{text}")


def _settings(settings: tuple[Setting, ...]) -> str:
    return table([(one.name, one.value or "-", one.origin) for one in settings], indent="  ")


def _rules(rules: tuple[Rule, ...]) -> str:
    marked = ((one.id, "" if one.origin == configured.FILE else f"({one.origin})", one.text) for one in rules)
    return table(marked, indent="  ")


@click.command()
@click.argument("resource", required=False, default="", callback=AS_WHOLE, shell_complete=RESOURCE)
@output_option()
@click.pass_context
def constraints(ctx: click.Context, resource: str, output: str) -> int:
    """Show all constraints, or a resource's; those of operators' moves and bans, and hamgr's own, are marked."""
    live = _live(ctx)
    if resource:
        live.require_resource(resource)
    found = configured.constraints(live.cib(), live.found(), resource)
    if output != TEXT:
        click.echo(as_document([asdict(one) for one in found], output))
    else:
        click.echo(_rules(found) or "there are no constraints")
    return Exit.OK


@click.command()
@click.argument("option", required=False, default="", shell_complete=OPTION)
@click.option("--all", "everything", is_flag=True, help="Also those at hamgr's defaults.")
@output_option()
@click.pass_context
def options(ctx: click.Context, option: str, everything: bool, output: str) -> int:
    """Show the effective value and the source of each cluster option. With OPTION, explain that option."""
    live = _live(ctx)
    found = configured.cluster_options(live.cib(), live.now)
    if option:
        name = _named(option).name
        found = tuple(one for one in found if one.name == name)
    elif not everything:
        found = tuple(one for one in found if one.origin != BUILT_IN)
    if output != TEXT:
        click.echo(as_document([asdict(one) for one in found], output))
        return Exit.OK
    click.echo(_settings(found) or "all options are at their defaults: --all shows them")
    if option and found:
        click.echo(f"  {found[0].doc}")
    return Exit.OK


def _named(option: str) -> Any:
    known = find(CLUSTER, option)
    if known is None:
        raise CommandError(unknown("option", option, CLUSTER), Exit.NO_OBJECT)
    if known.why_not:
        raise CommandError(f"a running cluster ignores {option}: {known.why_not}", Exit.NO_OBJECT)
    return known
