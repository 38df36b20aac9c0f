"""The findings about masters and their replicas, out of what their agents have said. Pure."""

from collections.abc import Iterator

from hamgr.api.codes import BRIEF
from hamgr.api.part_names import Names
from hamgr.api.status import (
    REPLICA,
    STANDBY_WARMING,
    Finding,
    NodeStatus,
    ResourceStatus,
    StatusDoc,
    some_of,
)
from hamgr.cib.instances import base_of
from hamgr.leader.status.lasting import Lasting
from hamgr.leader.status.leaves import has_promoted, is_down, primitives
from hamgr.resources.executor.reads import describe_reads
from hamgr.resources.executor.replicas import ReplicaState, ReplicaStatus
from hamgr.resources.executor.sets import (
    ALONE,
    COMPARED,
    EXPOSED,
    NOTE,
    OLD_TABLES,
    UNSUPPORTED,
    UNTENDED,
    WRITES,
    has_stopped_following,
    is_kept_out,
    needs_its_disk,
)

REPLICA_S = 10.0
"""Seconds for which a replica that does not follow is no finding: it has just been started, or its master has."""

WRITES_S = 5.0
"""Seconds for which writes may wait for a replica: after that the master goes on alone, unless it may not."""

_MASTER_ALONE = "master-alone"
_REPLICA_LAGS = "replica-lags"


def unwatched_masters(doc: StatusDoc, node: str = "") -> str:
    """What maintenance means for the masters on a node, or on any: only its monitor lets one go on alone."""
    masters = (leaf for leaf in doc.leaves() if leaf.role == "Promoted" and leaf.purpose == REPLICA)
    names = [Names(doc.adopted).of(leaf.id) for leaf in masters if not node or node in leaf.nodes]
    return f", and writes to {', '.join(names)} wait while no replica acknowledges" if names else ""


def of_replicas(doc: StatusDoc) -> Iterator[Lasting]:
    """Copies that are up and do not follow, and masters that lack one: healthy to whoever asks if they answer."""
    yield from (Lasting(found, REPLICA_S) for top in doc.resources for found in _on_one_node(top, doc))
    names = Names(doc.adopted)
    leaves = ((top, leaf) for top in doc.resources for leaf in primitives(top))
    for top, leaf in (pair for pair in leaves if pair[1].role in ("Promoted", "Unpromoted")):
        for node in (node for node in doc.nodes if node.name in leaf.nodes):
            server = f"{names.of(leaf.id)} on {node.name}"
            if why := node.attributes.get(f"{UNSUPPORTED}{leaf.id}"):
                text = f"{server}: {why}. A failover may fail or lose writes: change the image"
                yield Lasting(Finding("unsupported-server", text, resource=leaf.id, node=node.name), 0.0)
            if leaf.role == "Promoted":
                if why := node.attributes.get(f"{WRITES}{leaf.id}", "") or _waits_unwatched(top, leaf, node, doc):
                    text = f"writes to {server} wait: {why}"
                    yield Lasting(Finding("writes-wait", text, resource=leaf.id, node=node.name), WRITES_S)
                if why := node.attributes.get(f"{UNTENDED}{leaf.id}", ""):
                    text = (
                        f"hamgr cannot manage {server}: {why}. Until it can, failover may not work, "
                        "and writes wait when the replicas are lost"
                    )
                    yield Lasting(Finding("untended", text, resource=leaf.id, node=node.name), WRITES_S)
                if _is_alone(top, leaf, node):
                    yield Lasting(_report_slow_failover(top, leaf, node, doc), REPLICA_S)
                continue
            if why := node.attributes.get(f"{EXPOSED}{leaf.id}"):
                text = f"{server}: {why}"
                yield Lasting(Finding("replica-exposed", text, resource=leaf.id, node=node.name), 0.0)
            if why := describe_reads(leaf.id, node.attributes):
                text = f"{server} serves no reads: {why}"
                after_s = 0.0 if is_kept_out(leaf.id, node.attributes) else REPLICA_S
                # Without a master it may have the only copy of some rows.
                if has_stopped_following(leaf.id, node.attributes) and has_promoted(top):
                    text = f"{text}; {names.command('reseed', leaf.id)} gives it a new copy of the data"
                    after_s = 0.0
                yield Lasting(Finding("replica", text, resource=leaf.id, node=node.name), after_s)


def catching_up(doc: StatusDoc) -> Iterator[Finding]:
    """Notices for the masters that are alone, until the document's findings warn of it: who takes out one node after
    another is to know."""
    warned = {finding.resource for finding in doc.findings if finding.code in (_MASTER_ALONE, _REPLICA_LAGS)}
    leaves = ((top, leaf) for top in doc.resources if top.promotable for leaf in primitives(top))
    without_replica: list[str] = []
    with_backlog: list[str] = []
    for top, leaf in leaves:
        for node in doc.nodes:
            if leaf.id not in warned and _is_alone(top, leaf, node):
                names = without_replica if needs_its_disk(leaf.id, node.attributes) else with_backlog
                names.append(Names(doc.adopted).of(leaf.id))
    if without_replica:
        text = (
            f"no replica could take over from {some_of(without_replica)} yet, so a failover would have to move a disk"
        )
        yield Finding(STANDBY_WARMING, text)
    if with_backlog:
        text = (
            f"a failover of {some_of(with_backlog)} would be slower, because a replica has to apply its backlog first"
        )
        yield Finding(STANDBY_WARMING, text)


def list_sets_without_replica(doc: StatusDoc) -> Iterator[str]:
    """Yield each set of several servers that has no primary, or whose primary acknowledges writes alone."""
    attributes = {node.name: node.attributes for node in doc.nodes if node.online and not node.unclean}
    for top in doc.resources:
        servers = [leaf for leaf in primitives(top) if leaf.purpose == REPLICA]
        if not top.promotable or len(servers) < 2:
            continue
        running = [(leaf, attributes[node]) for leaf in servers for node in leaf.nodes if node in attributes]
        has_primary = any(leaf.role == "Promoted" and not needs_its_disk(leaf.id, there) for leaf, there in running)
        has_replica = any(leaf.role == "Unpromoted" and not (leaf.failed or leaf.pending) for leaf, _ in running)
        if not (has_primary and has_replica):
            yield top.id


def agent_notes(doc: StatusDoc) -> Iterator[Finding]:
    """Yield a notice for each running instance whose agent has left a note, or the progress of a comparison."""
    attributes = {node.name: node.attributes for node in doc.nodes}
    for leaf in doc.leaves():
        for node in leaf.nodes:
            for prefix, data in ((NOTE, {}), (COMPARED, {BRIEF: ""})):
                if note := attributes.get(node, {}).get(f"{prefix}{leaf.id}"):
                    text = f"{Names(doc.adopted).of(leaf.id)} on {node}: {note}"
                    yield Finding("agent-note", text, resource=leaf.id, node=node, data=data)


def report_old_tables(doc: StatusDoc) -> Iterator[Finding]:
    """Yield one notice for each set in which a server's system tables are from an earlier series."""
    names, attributes = Names(doc.adopted), {node.name: node.attributes for node in doc.nodes}
    found = {
        base_of(leaf.id): series
        for leaf in doc.leaves()
        for node in leaf.nodes
        if (series := attributes.get(node, {}).get(f"{OLD_TABLES}{leaf.id}"))
    }
    for server, series in found.items():
        text = (
            f"{names.of(server)} runs MariaDB {series} with older system tables, so dumps and routines may fail. "
            f"{names.command('upgrade-tables', server)} upgrades them without a restart"
        )
        yield Finding("old-system-tables", text, resource=server)


def _is_alone(top: ResourceStatus, leaf: ResourceStatus, node: NodeStatus) -> bool:
    is_master = leaf.role == "Promoted" and node.name in leaf.nodes
    return is_master and len(top.children) > 1 and bool(node.attributes.get(f"{ALONE}{leaf.id}"))


def _report_slow_failover(top: ResourceStatus, master: ResourceStatus, node: NodeStatus, doc: StatusDoc) -> Finding:
    """Say what a failover would wait for, of a master from which no replica could take over at once."""
    names = Names(doc.adopted)
    server = f"{names.of(master.id)} on {node.name}"
    if needs_its_disk(master.id, node.attributes):
        text = (
            f"no replica could take over from {server}: a failover has to move its disk "
            f"to another node. `hamgr status` and {names.command('why', top.id)} show the other instances"
        )
        return Finding(_MASTER_ALONE, text, resource=master.id, node=node.name)
    backlogs = "; ".join(_list_backlogs(top, doc))
    details = f" ({backlogs})" if backlogs else ""  # the replica's monitor may not have reported yet
    text = (
        f"a failover of {server} would be slower: a replica has every acknowledged write, but has to "
        f"apply its backlog before it takes over{details}. Reduce the write load, or give the replica a faster disk"
    )
    return Finding(_REPLICA_LAGS, text, resource=master.id, node=node.name)


def _list_backlogs(top: ResourceStatus, doc: StatusDoc) -> Iterator[str]:
    attributes = {node.name: node.attributes for node in doc.nodes}
    for leaf in primitives(top):
        for node in leaf.nodes:
            replica = ReplicaStatus.from_attributes(leaf.id, attributes.get(node, {}))
            if replica.state is ReplicaState.LAGGING:
                yield f"{Names(doc.adopted).briefly(leaf.id)} is {replica.text}"


def _on_one_node(top: ResourceStatus, doc: StatusDoc) -> Iterator[Finding]:
    places = [node for leaf in primitives(top) if leaf.purpose == REPLICA for node in leaf.nodes]
    if len(places) > 1 and len(set(places)) == 1 and len(doc.nodes) > 1:
        names = Names(doc.adopted)
        text = (
            f"all running instances of {names.of(top.id)} are on {places[0]}: if that node is lost, a failover has to "
            f"move a disk. {names.command('why', top.id)} shows what keeps them from the other nodes"
        )
        yield Finding("set-on-one-node", text, resource=top.id, node=places[0])


def _waits_unwatched(top: ResourceStatus, master: ResourceStatus, node: NodeStatus, doc: StatusDoc) -> str:
    """Why writes wait, of a master whose monitor does not run and so cannot say it; empty: they do not."""
    if master.purpose != REPLICA or not (node.maintenance or doc.maintenance):
        return ""
    others = [leaf for leaf in primitives(top) if leaf.purpose == REPLICA and leaf is not master]
    online = {each.name for each in doc.nodes if each.online}
    serves = any(not (is_down(leaf) or leaf.failed) and online.issuperset(leaf.nodes) for leaf in others)
    if serves or not others or needs_its_disk(master.id, node.attributes):
        return ""
    command = "hamgr maintenance off" if doc.maintenance else f"hamgr maintenance off {node.name}"
    return f"no replica runs, and in maintenance the master does not commit without one (`{command}`)"
