"""`hamgr why` and `hamgr locate`: where a resource is, why, why not elsewhere, and what would change that."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import asdict, replace

import click

from hamgr.api.exits import Exit
from hamgr.api.part_names import Names
from hamgr.api.status import Finding, StatusDoc, complete
from hamgr.api.verdict import Verdict, Verdicts, reword_for_json
from hamgr.cib.instances import base_of
from hamgr.cib.scores import INFINITY
from hamgr.cli.completion import NODE, RESOURCE
from hamgr.cli.connection import open_store, target
from hamgr.cli.current_status import fetch_checked
from hamgr.cli.exits import CommandError
from hamgr.cli.name_check import find_workload, require_node, split_resource_and_node
from hamgr.cli.output import TEXT, as_document, full_option, output_option
from hamgr.cli.render import protected
from hamgr.cli.render.adopted import AdoptedView
from hamgr.cli.render.findings import explain_verdict
from hamgr.cli.render.zones import explain_zone_losses, judge_zone_losses
from hamgr.cli.screen import fitted, wants_short_form
from hamgr.cli.typed_workload import get_typed, name_typed
from hamgr.cli.workload_names import AS_SERVER, find_parts
from hamgr.store.store import Store
lazy from hamgr.cib.roles import PROMOTED
lazy from hamgr.cli.live import read_live
lazy from hamgr.cli.own_checks import rehearse_as_caller
lazy from hamgr.cli.render import why as render
lazy from hamgr.nodes.fence_cost import describe_slow_storage
lazy from hamgr.resources.planner.preview import explain_node_rules, roles_of
lazy from hamgr.resources.planner.result import Wait
lazy from hamgr.resources.planner.stages import plan
lazy from hamgr.resources.planner.waits import explain_waits
lazy from hamgr.resources.scheduler.engine import run
lazy from hamgr.resources.scheduler.output import sentences
lazy from hamgr.resources.scheduler.output.explain import Account, Candidate, accounts
lazy from hamgr.resources.scheduler.state.constants import Variant
lazy from hamgr.resources.scheduler.state.working_set import WorkingSet

_CHECK_S = 3.0  # for the first check of a new workload
# What can be done about a step that keeps a resource off a node; RESOURCE and NODE are filled in.
_REMEDIES = {
    "migration-threshold": "hamgr cleanup {resource} --node {node}",
    "failed-stop": "hamgr cleanup {resource} --node {node}",
    "hard-error": "repair what its agent needs there, then hamgr cleanup {resource} --node {node}",
    "fatal-error": "correct it in the cluster file, then hamgr cleanup {resource}",
    "masked-probe-failure": "repair what its agent needs there, then hamgr cleanup {resource} --node {node}",
    "on-fail-migrate": "hamgr cleanup {resource} --node {node}",
}
_UNFIT = {
    "standby": "hamgr unstandby {node}",
    "maintenance": "hamgr maintenance off {node}",
    "offline": "bring {node} back",
    "unclean": "bring {node} back, or check that it can be fenced: hamgr fence --dry-run {node}",
}
_CIRCUMSTANCES = {
    "target-role": "hamgr enable {whole}",
    "unmanaged": "hamgr manage {whole}",
    "maintenance-mode": "hamgr maintenance off",
    "blocked": "hamgr cleanup {resource}",
    "ticket": "hamgr ticket grant {ticket}",
}


@click.command()
@click.argument("resource", metavar="WORKLOAD|RESOURCE", shell_complete=RESOURCE)
@click.argument("node", required=False, default="", shell_complete=NODE)
@full_option()
@output_option()
@click.pass_context
def why(ctx: click.Context, resource: str, node: str, output: str, *, full: bool = False) -> int:
    """Explain whether a workload, such as deployment/NAME, can fail over and to which nodes.

    For a resource: where it runs, why not elsewhere, and what would change that. With NODE, only for that node.
    """
    store = open_store(target(ctx))
    try:
        resource, node = split_resource_and_node(store, resource, node)
        if parts := find_parts(store, resource):
            resource = parts.server
        if workload := find_workload(store, resource):
            return _explain_workload(ctx, store, workload.id, node, output)
        status = fetch_checked(store, patience_s=_CHECK_S) if store.get("status") else StatusDoc("")
        live = read_live(store)
    finally:
        store.close()
    live.require_resource(resource, instances=True)
    if node:
        live.require_node(node)
    snapshot = replace(live.snapshot, names=Names(status.adopted).without_roles())
    planned = plan(snapshot)
    work = run(planned.cib, live.now, explain=True)
    placed = explain_placement(work, resource, keep_steps=output != TEXT)
    found = [explain_node_rules(account, planned.records.rules) for account in placed]
    names = {name for account in found for name in (account.resource, base_of(account.resource))}
    waits = [wait for wait in explain_waits(snapshot, planned) if wait.resource in names]
    findings, verdict = _select_findings(live.status, found, waits), _judge_resource(status, names)
    remedies = what_helps(work, resource, node)
    disks = {times for name, times in live.snapshot.activity.disk_times.items() if name in names}
    if output != TEXT:
        document = {"why": render.plain(found), "waiting": list(map(asdict, waits)), "would-change": remedies}
        document["storage"] = [asdict(times) for times in sorted(disks, key=str)]
        document["zones"] = _find_zone_verdicts(status, names)
        document["findings"] = list(map(asdict, findings))
        click.echo(as_document(document | {"verdict": verdict and verdict.to_value()}, output))
        return Exit.OK
    owner = status.find_owner(resource) if get_typed() else None
    if owner is not None and not node and wants_short_form(status, full=full):
        view = AdoptedView(status, owner)
        click.echo(fitted("\n".join(_explain_adopted(view, names, waits))))
        return Exit.OK
    click.echo(fitted("\n\n".join(_told(found, remedies, node))))
    if verdict is not None:
        click.echo(fitted("\n".join(["", *explain_verdict(verdict), *explain_zone_losses(status, names)])))
        findings = [each for each in findings if each not in verdict.reasons]
    for text in describe_slow_storage(live.cluster_file.fencing, disks):
        click.echo(fitted(f"\nStorage: {text}"))
    _print_section("Waiting:", waits)
    _print_section("Status reports:", [finding.text for finding in findings])
    return Exit.OK


def _explain_adopted(view: AdoptedView, names: Collection[str], waits: Sequence[Wait]) -> Iterator[str]:
    """The answers for a pair or an adopted database, without the scheduler's scores."""
    status, workload, verdict = view.status, view.workload, view.verdict
    yield from view.explain()
    yield from protected.describe_last_failover(workload.failover)
    if verdict is not None and not workload.is_down:
        yield f"Can fail over: {view.describe_failover()}"
        yield from list(explain_verdict(verdict, Names(status.adopted)))[1:]
        yield from explain_zone_losses(status, names)
    told = verdict.reasons if verdict else ()
    own = (each for each in status.found if status.find_owner(each.resource) == workload and each not in told)
    reports = [each.text for each in own if not view.is_explained_by_outage(each)]
    reports += [] if view.is_recovering else (wait.describe(Names(status.adopted).without_roles()) for wait in waits)
    yield from ["Status reports:", *(f"  * {each}" for each in reports)] if reports else []
    yield "--full shows for each node why a server is there, or not."


def _explain_workload(ctx: click.Context, store: Store, name: str, node: str, output: str) -> int:

    if node:
        require_node(store, node)
    status = fetch_checked(store, name.__eq__, _CHECK_S)
    known = (each for each in (*status.findings, *status.notices) if each.resource == name)
    status = status.with_more(rehearse_as_caller(target(ctx), known))
    if (workload := next((each for each in status.protected if each.id == name), None)) is None:
        raise CommandError(f"{name} is no longer protected", Exit.NO_OBJECT)
    if output == TEXT:
        click.echo(
            fitted("\n".join([*protected.explain(status, workload, node), *explain_zone_losses(status, [name])]))
        )
        return Exit.OK
    verdicts = Verdicts(status)
    verdict, findings = verdicts.judge_workload(workload), list(map(asdict, verdicts.select_for_workload(workload)))
    document = {"workload": complete(workload), "failover": reword_for_json(str(verdict)), "findings": findings}
    zones = judge_zone_losses(status).get(name, {})
    click.echo(as_document(document | {"verdict": verdict.to_value(), "zones": zones}, output))
    return Exit.OK


def _judge_resource(status: StatusDoc, names: Collection[str]) -> Verdict | None:
    """Return the verdict on the resource that has one of these instances; None if it does not run."""
    running = (top for top in status.resources if any(leaf.id in names and leaf.nodes for leaf in top.leaves()))
    return next((Verdicts(status).judge_resource(top) for top in running if not top.agent.startswith("stonith:")), None)


def _select_findings(status: StatusDoc, found: Sequence[Account], waits: Sequence[Wait]) -> list[Finding]:
    """Return the findings about these resources and their nodes, except those that repeat a wait."""
    subjects = {name for each in found for name in (each.resource, base_of(each.resource), *each.within, *each.nodes)}
    related = (finding for finding in status.found if (finding.resource or finding.node) in subjects)
    return [finding for finding in related if not any(wait.reason in finding.text for wait in waits)]


def explain_placement(work: WorkingSet, resource: str, *, keep_steps: bool = False) -> list[Account]:
    """Return a resource's accounts. A group's first member chooses the node, so a later one gets that one's scores.

    keep_steps: do not replace a member's steps if the first member is in the answer too.
    """
    found = list(accounts(work, resource))
    for index, account in enumerate(found):
        group = work.by_id[account.resource].parent
        if group is None or group.variant != Variant.GROUP:
            continue
        if keep_steps and any(each.resource == group.children[0].id for each in found):
            continue
        first = accounts(work, group.children[0].id)[0]
        if account.next_node and account.next_node == first.next_node:
            own = {each.node: each for each in account.candidates if _is_banned_itself(each)}
            found[index] = replace(account, candidates=tuple(own.get(each.node, each) for each in first.candidates))
    return found


def _is_banned_itself(candidate: Candidate) -> bool:
    """Return whether a member is kept off a node by more than its group's choice, such as its own failures."""
    own = (step for step in candidate.steps if not str(step.data.get("constraint")).startswith("group:"))
    return any(sentences.change(step) <= -INFINITY for step in own)


def what_helps(work: WorkingSet, resource: str, node: str = "") -> list[str]:
    """The commands that would change where a resource is; of a member that nothing moves alone, those for its group."""
    found = accounts(work, resource)
    groups = dict.fromkeys((account.within[0], account.within[-1]) for account in found if account.within)
    return _list_remedies([(account, base_of(resource)) for account in found], node) or _list_remedies(
        [(each, whole) for group, whole in groups for each in accounts(work, group)], node
    )


def _list_remedies(named: Sequence[tuple[Account, str]], node: str) -> list[str]:
    is_disabled = any(reason.code == "target-role" for account, _ in named for reason in account.circumstances)
    told = (text for account, name in named for text in what_would_change(account, name, node, is_disabled=is_disabled))
    return list(dict.fromkeys(told))


def _told(found: Sequence[Account], remedies: Sequence[str], node: str) -> Iterator[str]:
    """The part of a group that decides is told in full; the others go where it goes."""
    first = [found[0]] if len(found) > 1 and found[0].within and ":" not in found[0].resource else list(found)
    yield render.render(first, node).rstrip()
    if rest := [account.resource for account in found if account not in first]:
        yield f"{', '.join(rest)}: with {first[0].resource}, as {first[0].within[0]} stays together."
    if remedies:
        yield "\n".join(["What would change it:", *(f"  * {text}" for text in remedies)])


def what_would_change(account: Account, resource: str, node: str = "", *, is_disabled: bool = False) -> Iterator[str]:
    """Commands that would take away what keeps it off nodes, or off all of them."""
    for reason in account.circumstances:
        if reason.code == "node-maintenance" and reason.node:
            yield f"{reason.node}: {_UNFIT['maintenance'].format(node=reason.node)}"
        elif text := _CIRCUMSTANCES.get(reason.code):
            whole = base_of(str(reason.data.get("whole", resource)))
            yield text.format(resource=resource, whole=whole, ticket=reason.data.get("ticket"))
    for reason in account.unpromotable:
        yield from _for_order(str(reason.data.get("constraint", "")), reason.node)
    for candidate in account.candidates:
        if not candidate.chosen and node in ("", candidate.node):
            yield from _for_node(candidate, resource, account, is_disabled=is_disabled)


def _for_node(candidate: Candidate, resource: str, account: Account, *, is_disabled: bool) -> Iterator[str]:
    where = candidate.node
    if text := _UNFIT.get(candidate.unfit):
        yield f"{where}: {text.format(node=where)}"
    elif candidate.score >= 0 and account.promotion_score is not None:  # `move` would be of all its instances
        cost = " (after a switchover)" if account.role == PROMOTED else ""
        sources = () if is_disabled else account.nodes  # moving the disks of a disabled set does not help
        yield from (f"{where}: hamgr ban {account.within[-1]} {here}{cost}" for here in sources if here != where)
    elif candidate.score >= 0:
        yield f"{where}: hamgr move {resource} {where}"
    for step in candidate.steps:
        if int(step.data.get("score", 0)) >= 0:
            continue
        if step.code == "location":
            yield from _for_order(str(step.data["constraint"]), where)
        elif text := _REMEDIES.get(step.code):
            yield f"{where}: {text.format(resource=resource, node=where)}"


def _for_order(constraint: str, node: str) -> Iterator[str]:
    if constraint.startswith("cli-ban-"):
        yield f"{node}: hamgr clear {constraint.removeprefix('cli-ban-').rpartition('-on-')[0]} {node}"


@click.command()
@click.argument("resource", callback=AS_SERVER, shell_complete=RESOURCE)
@output_option()
@click.pass_context
def locate(ctx: click.Context, resource: str, output: str) -> int:
    """Print the nodes on which a resource runs, one per line. Exits with 105 if there are none."""
    store = open_store(target(ctx))
    try:
        if workload := find_workload(store, resource):
            there = dict.fromkeys(workload.nodes, "Started")
        else:
            live = read_live(store)
            live.require_resource(resource, instances=True)
            there = roles_of(live.places(), live.parts(resource) or [resource])
    finally:
        store.close()
    if output != TEXT:
        click.echo(as_document({"resource": resource, "nodes": there}, output))
    else:
        for node, role in there.items():
            click.echo(node if role == "Started" else f"{node} {role}")
        if not there:
            name = name_typed(resource)
            click.echo(f"{name} runs nowhere: hamgr why {name}", err=True)
    return Exit.OK if there else Exit.NO_OBJECT


def _find_zone_verdicts(status: StatusDoc, names: set[str]) -> object:
    for name, verdicts in judge_zone_losses(status).items():
        if name in names:
            return verdicts
    return {}


def _print_section(title: str, items: Sequence[object]) -> None:
    if items:
        click.echo(fitted("\n".join(["", title, *(f"  * {item}" for item in items)])))
