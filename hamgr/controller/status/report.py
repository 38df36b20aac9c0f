"""What the leader publishes for people: the status document, made anew whenever something in it has changed."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any

import structlog

from hamgr import __version__
from hamgr.api.status import (
    CRITICAL,
    WARNING,
    Ban,
    FailCount,
    FailedAction,
    Finding,
    NodeStatus,
    ResourceStatus,
    StatusDoc,
    TicketStatus,
    TransitionStatus,
    as_dict,
)
from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import Cib, Location, OpRecord, Ticket, TicketConstraint
from hamgr.cib.scores import INFINITY
from hamgr.clock import is_date
from hamgr.controller.leader import Leader
from hamgr.controller.nodes.membership import MembershipState
from hamgr.controller.parts import Parts
from hamgr.controller.placement.bars import Bars, bar_id
from hamgr.controller.placement.node_constraints import SHARED, WAITS, is_ours
from hamgr.controller.present import present
from hamgr.controller.standby.parking import is_warm
from hamgr.controller.status.health import Insight, Lasting, Patience, assess, needing_reasons
from hamgr.controller.status.outlook import Outlook, Submit, at_once
from hamgr.controller.status.progress import progress
from hamgr.executor.ocf import rc_text, status_text
from hamgr.executor.sets import STATE
from hamgr.fencer.level_table import LEVELS
from hamgr.fencer.status_view import as_status
from hamgr.kube import nodes as kube_nodes
from hamgr.kube.cache import Cache
from hamgr.kube.objects import LABEL_RESOURCE, POD, Obj, home_of, instance_of
from hamgr.kube.pods import is_parked, node_of
from hamgr.scheduler.state.constants import ROLE_NAMES, STARTED, STOPPED, UNPROMOTED, Variant
from hamgr.scheduler.state.entities import Node, Resource
from hamgr.scheduler.state.working_set import WorkingSet
from hamgr.store.errors import Deposed, StoreError
from hamgr.store.leadership import Leadership
from hamgr.store.values import encode

log = structlog.get_logger(__name__)

STATUS = "status"
_AT_MOST_EVERY_S = 0.3
_AGAIN_S = 3.0  # without news; a document that takes long to make waits longer, until the heartbeat at most
_SHARE = 0.05  # of the loop's time at most
_SHARE_IN_TRANSITION = 0.02  # while many databases fail over, it has better things to do
_SHARE_WITHOUT_NEWS = 0.002
_HEARTBEAT_S = 10.0  # six writes a minute; cib.status says how old a document may be
_MAX_TEXT = 2000  # characters of one text
_MAX_BYTES = 1_000_000  # etcd takes 1.5 MB in one request
_BLINK_S = 1.0  # for which a new leader may not have seen anything yet
_FENCES_SHOWN = 20
_BRINGS = ("start", "promote", "migrate_to", "migrate_from")  # tasks after which something serves
_DOUBTS = ("etcd-stale", "api-stale", "disk-doomed")  # what holds back an order, too
_NOT_HEARD_OF = "nothing was heard of it since: bring it back when it suits you"


class Reporter:
    """Publishes the status. Used by the control thread alone."""

    def __init__(
        self,
        parts: Parts,
        leader: Leader,
        leadership: Leadership,
        cache: Cache | None,
        unwarmed: Callable[[], Mapping[str, str]],
        submit: Submit = at_once,
        others: Callable[[], Iterable[Finding]] = tuple,
    ) -> None:
        """unwarmed: as `Parking.unwarmed`. submit: has the scheduler asked, elsewhere. others: findings of others."""
        self._cluster = parts.cluster
        self._cluster_state = parts.cluster_state
        self._transitions = parts.transitions
        self._observations = parts.observations
        self._fences = leader.fences
        self._clock = parts.clock
        self._now = parts.now
        self._node_monitor = leader.node_monitor
        self._auditor = leader.auditor
        self._held_fences = leader.held_fences
        self._leaving_nodes = leader.leaving_nodes
        self._leadership = leadership
        self._cache = cache
        self._disks = leader.disks
        self._unwarmed = unwarmed
        self._others = others
        self._outlook = Outlook(parts, submit)
        self._patience = Patience()
        self._published: StatusDoc | None = None
        self._at = self._published_at = float("-inf")
        self._took_s = 0.0  # of CPU, for the last document
        self._news = True
        self._applied: Mapping[str, Any] = {}
        self.trouble = ""
        self.unusable: list[str] = []  # sentences about keys in etcd that count as absent

    def applied(self, document: Mapping[str, Any]) -> None:
        """Remember who applied the configuration in force, and when."""
        self._applied = document

    def publish(self, *, news: bool) -> None:
        """Write the document if it says something new. Raises Deposed.

        news: whether anything has happened in this round; without, it is looked at again from time to time only.
        """
        self._outlook.advance()
        self._news = self._news or news
        since = self._clock() - self._at
        is_fresh = self._clock() - self._published_at < _HEARTBEAT_S
        share = _SHARE if self._transitions.idle else _SHARE_IN_TRANSITION
        is_due = self._news and since >= max(_AT_MOST_EVERY_S, self._took_s / share)
        if not is_due and since < max(_AGAIN_S, self._took_s / _SHARE_WITHOUT_NEWS if is_fresh else 0.0):
            return
        self._at, self._news = self._clock(), False
        began = time.thread_time()
        try:
            self._write(self.document(), is_fresh=is_fresh)
        finally:
            self._took_s = time.thread_time() - began

    def _write(self, document: StatusDoc, *, is_fresh: bool) -> None:
        if is_fresh and replace(document, updated_at=self._published_text()) == self._published:
            return
        try:
            self._leadership.fenced_txn(puts={STATUS: bounded(as_dict(document))})
        except Deposed:
            raise
        except StoreError as error:  # it gets old, which is seen; leading goes on
            log.warning("status_not_published", error=str(error))
            return
        self._published, self._published_at = document, self._clock()

    def _published_text(self) -> str:
        return "" if self._published is None else self._published.updated_at

    def document(self) -> StatusDoc:
        """The whole status now."""
        token = self._leadership.token
        base = StatusDoc(
            cluster=self._cluster.file.cluster if self._cluster.file else "",
            leader=self._leadership.node,
            version=__version__,
            token=0 if token is None else token.revision,
            quorum=True,
            members=len(self._observations.members),
            updated_at=_text(self._now()),
            changed_at=str(self._applied.get("applied_at", "")),
            changed_by=str(self._applied.get("applied_by", "")),
            revision=number if type(number := self._applied.get("revision")) is int else 0,
            fencing=tuple(as_status(record) for record in self._fences.records[:_FENCES_SHOWN]),
            transition=self._transition(),
        )
        if self._cluster.configuration is None:
            return base.with_findings(self._noticed())
        cib = self._cluster.cib()
        work = present(cib, int(self._now()))
        nodes = tuple(self._node(node) for node in work.nodes)
        resources = tuple(self._resource(rsc) for rsc in work.resources if not _hidden_orphan(rsc))
        leaves = [leaf for rsc in work.resources for leaf in rsc.leaves()]
        document = replace(
            base,
            nodes=nodes,
            resources=resources,
            instances=len(leaves),
            disabled=sum(_disabled(leaf) for leaf in leaves),
            blocked=sum(leaf.blocked for leaf in leaves),
            maintenance=work.options.maintenance,
            stonith_enabled=work.options.fencing,
            no_quorum_policy=work.options.quorum_policy,
            failed=_failed_actions(cib),
            failcounts=_fail_counts(cib, work),
            notices=(*self._disks.notices(), *self._unseen_disks()),
            bans=_bans(cib, self._cluster_state.bars),
            tickets=_tickets(cib),
        )
        assessed = (*assess(document, self._insight(document)), *self._sight())
        found = self._patience.settle(assessed, self._clock())
        return document.with_findings((*found, *self._noticed()))

    def _sight(self) -> Iterator[Lasting]:
        """That nobody could fail over now: what runs serves on, but its leader does not see Kubernetes."""
        doubt = self._fences.doubt()
        if doubt is not None and doubt.code == "api-stale":
            text = (
                f"the Kubernetes API server does not answer {self._leadership.node}, which leads: nothing is started, "
                "moved or fenced meanwhile (`kubectl get --raw /readyz`)"
            )
            yield Lasting(Finding("api-silent", text), _BLINK_S)

    def _insight(self, document: StatusDoc) -> Insight:
        moving = {a.resource for run in self._transitions.all for a in run.actions.values() if a.task in _BRINGS}
        down = [leaf.id for resource in document.resources for leaf in needing_reasons(resource)]
        return Insight(
            accounts=self._outlook.accounts(down, ask=not moving.issuperset(down)),
            under_way=frozenset(moving),
            deciding=self._transitions.wanted and self._transitions.run is None,
            stranded=self._outlook.stranded(),
            unwarmed=self._unwarmed(),
        )

    def _node(self, node: Node) -> NodeStatus:
        member = self._observations.members.get(node.name)
        obj = self._observations.node_object(node.name)
        fenced_at, fenced_by, away = self._fenced(node.name)
        return NodeStatus(
            name=node.name,
            online=node.online,
            unclean=node.unclean,
            standby=node.standby,
            standby_onfail=node.standby_onfail,
            maintenance=node.maintenance,
            pending=node.pending,
            shutdown=node.shutdown,
            hamgrd=member is not None,
            version="" if member is None else member.version,
            ready=None if obj is None else kube_nodes.ready(obj),
            resources_running=len(node.running),
            self_fence_s=None if member is None else member.self_fence,
            held=str(self._held_fences.nodes.get(node.name, "")),
            fenced_at=fenced_at,
            fenced_by=fenced_by,
            away=away,
            attributes={k: v for k, v in node.attributes.items() if not k.startswith(("#", "fail-count", "last-fail"))},
        )

    def _fenced(self, node: str) -> tuple[str, str, str]:
        """Of a node that was fenced and is not back: since when, by which level, and why it is not; else empty."""
        if self._cluster_state.membership(node) is not MembershipState.FENCED:
            return "", "", ""
        last = self._fences.last_of(node)
        at, level = ("", "") if last is None else (_text(last.ended_at), str(last.level.level))
        lives = self._node_monitor.shows_life(node)
        return at, level, self._fences.why_away(node) if lives else _NOT_HEARD_OF

    def _resource(self, rsc: Resource) -> ResourceStatus:
        kinds = {Variant.GROUP: "group", Variant.CLONE: "clone", Variant.BUNDLE: "bundle"}
        warm, parking = self._parked(rsc)
        return ResourceStatus(
            id=rsc.id,
            kind=kinds.get(rsc.variant, "primitive"),
            agent=_agent(rsc),
            role=ROLE_NAMES[_role(rsc)],
            nodes=tuple(node.name for node in rsc.running_on),
            pending=self._pending(rsc),
            failed=rsc.failed,
            blocked=rsc.blocked,
            managed=rsc.managed,
            maintenance=rsc.maintenance,
            disabled=_disabled(rsc),
            orphaned=rsc.orphan,
            promotable=rsc.settings.promotable,
            unique=rsc.settings.unique and rsc.variant == Variant.CLONE,
            note=_note(rsc, warm, parking),
            warm=warm,
            parking=parking,
            children=tuple(self._resource(child) for child in rsc.children),
        )

    def _pending(self, rsc: Resource) -> str:
        """What is being done to a resource right now, in crm_mon's words."""
        words = {"start": "Starting", "stop": "Stopping", "promote": "Promoting", "demote": "Demoting"}
        words |= {"migrate_to": "Migrating", "migrate_from": "Migrating"}
        flying = (run.actions[i] for run in self._transitions.all for i in sorted(run.graph.in_flight))
        return next((words[a.task] for a in flying if a.resource == rsc.id and a.task in words), "")

    def _is_parked(self, pod: Obj) -> bool:
        return is_parked(pod) and home_of(pod) in self._cluster_state.homes

    def _parked(self, rsc: Resource) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Where pods of it wait for the disk: those that could start at once, and the others."""
        if self._cache is None or rsc.children:
            return (), ()
        cache = self._cache
        listed = cache.list(POD, labels={LABEL_RESOURCE: base_of(rsc.id)})
        parked = [pod for pod in listed if instance_of(pod) == rsc.id and self._is_parked(pod)]
        nodes = {node_of(pod): is_warm(pod, cache, self._observations.host(node_of(pod))) for pod in parked}
        warm = tuple(node for node, is_ready in nodes.items() if is_ready)
        return warm, tuple(node for node, is_ready in nodes.items() if not is_ready)

    def _transition(self) -> TransitionStatus | None:
        run = next(iter(self._transitions.all), None)
        if run is None:
            return None
        flying = [run.actions[i] for i in sorted(run.graph.in_flight)]
        return TransitionStatus(
            number=run.number,
            total=len(run.actions),
            done=run.graph.confirmed,
            running=tuple(f"{action.key} {action.node}".strip() for action in flying),
            reason=run.why,
            actions=progress(run),
        )

    def _noticed(self) -> Iterator[Finding]:
        """Findings that the rest of the document does not show."""
        idle = self._cluster.configuration is None
        if self.trouble:
            text = f"the applied cluster file cannot be used: {self.trouble}"
            if idle:
                text += (
                    f". Nothing is started, watched or fenced: {self._leadership.node} leads with hamgr {__version__}, "
                    "and no hamgrd that can read it. Upgrade hamgrd, or `hamgr apply` a file for this version"
                )
            yield Finding("configuration-unusable", text, CRITICAL if idle else WARNING)
        elif idle:
            yield Finding("no-configuration", "no cluster file was applied yet: begin with `hamgr apply -f FILE`")
        for astray in self._auditor.findings:
            severity = CRITICAL if astray.critical else WARNING
            yield Finding(str(astray.kind), astray.text, severity, astray.resource, astray.node)
        for text in self.unusable:
            yield Finding("key-unusable", text)
        yield from self._degraded()
        yield from self._members_gone()
        yield from self._kubelets()
        yield from self._held_fencing()
        for text in self._fences.device_troubles():
            yield Finding("fence-device", text)
        yield from self._fence_cleanup()
        yield from self._kept_back()
        yield from self._disks.findings()
        yield from self._nodes_that_leave()
        yield from self._nodes_that_do_not_fence_themselves()
        yield from self._others()
        for text in self._transitions.last.warnings if self._transitions.last is not None else ():
            yield Finding("scheduler", text)

    def _degraded(self) -> Iterator[Finding]:
        if self._cluster.configuration is None:
            return
        for state in self._cluster.cib().node_states:
            for resource, why in history.degraded(state).items():
                text = f"{resource} on {state.name} serves, but not as it should: {why}"
                yield Finding("resource-degraded", text, CRITICAL, resource, state.name)

    def _members_gone(self) -> Iterator[Finding]:
        """Nodes that are online by the records alone: a new leader takes some seconds to judge them."""
        for node in self._cluster.nodes:
            is_member = self._cluster_state.membership(node) is MembershipState.MEMBER
            if is_member and node not in self._observations.members:
                text = f"the hamgrd of {node} is gone, and whether the node lives is not settled yet"
                yield Finding("member-gone", f"{text} (`hamgr events --node {node}`)", node=node)

    def _kubelets(self) -> Iterator[Finding]:
        """Kubelets that do not work, of nodes that are there."""
        for node in self._cluster.nodes:
            why = self._observations.host(node).kubelet
            if why and self._cluster_state.membership(node) is MembershipState.MEMBER:
                text = (
                    f"the kubelet of {node} does not work: {why}. Nothing can be started or stopped there, and what "
                    "runs there is fenced as soon as Kubernetes takes it out of its Services: restart the kubelet"
                )
                yield Finding("kubelet-silent", text, node=node)

    def _unseen_disks(self) -> Iterator[Finding]:
        for node in self._cluster.nodes:
            if why := self._observations.host(node).unseen:
                text = (
                    f"the hamgrd on {node} cannot look at the kubelet's disks ({why}): it does not see one that is "
                    "full or read-only, and a standby comes later after a reboot. Give it the group root (the chart's "
                    "`lookAtDisks`), and the kubelet's directory as `kubernetes.kubelet-dir`"
                )
                yield Finding("disks-unseen", text, node=node)

    def _held_fencing(self) -> Iterator[Finding]:
        for node, why in self._held_fences.nodes.items():
            order = f"`hamgr fence --anyway {node}`" if why.code in _DOUBTS else f"`hamgr fence {node}`"
            text = f"fencing of {node} has to wait: {why} ({order} does not wait)"
            yield Finding("fencing-held", text, CRITICAL, node=node)

    def _fence_cleanup(self) -> Iterator[Finding]:
        for node in self._cluster.nodes:
            left = self._fences.leftover(node)
            if left and self._cluster_state.membership(node) is MembershipState.FENCED:
                text = (
                    f"the fence of {node} has not released everything: {left}. hamgr goes on with it; what needs that "
                    "disk can start elsewhere once it is done (`hamgr cleanup`, if its start has failed meanwhile)"
                )
                yield Finding("fence-leftover", text, node=node)

    def _kept_back(self) -> Iterator[Finding]:
        """What is not started for the time being, or not on some node."""
        nodes: dict[str, list[str]] = {}
        for rule in self._cluster_state.rules:
            if rule.code == SHARED:
                continue  # `Disks.findings` tells of it
            if rule.code == WAITS:
                text = f"{rule.resource} waits: {rule.why}. It is started as soon as that has changed"
                yield Finding("waits", text, resource=rule.resource)
            else:
                nodes.setdefault(rule.why, []).append(rule.resource)
        for why, resources in nodes.items():
            yield Finding("kept-off", f"{why}: {', '.join(resources)} will not be started there while another node can")
        for why in self._transitions.waiting_restarts:
            yield Finding("restart-waits", why)

    def _nodes_that_leave(self) -> Iterator[Finding]:
        for node in self._cluster.leaving:
            why = self._leaving_nodes.why_kept(node) or "it is about to be forgotten"
            text = f"node {node} is not in the cluster file any more and is kept in standby: {why}"
            yield Finding("node-leaving", text, node=node)

    def _nodes_that_do_not_fence_themselves(self) -> Iterator[Finding]:
        """Members for which level `watchdog` is configured and would be refused."""
        for node in sorted(self._observations.members):
            levels = self._fences.config.levels_for(node)
            if any(LEVELS[level.level].needs_promise for level in levels) and self._observations.promise(node) is None:
                text = (
                    f"level watchdog is configured for {node}, whose hamgrd does not promise to fence the node: "
                    "set self-fencing there (docs/fencing.md)"
                )
                yield Finding("no-self-fence", text, node=node)


def bounded(value: Any, max_bytes: int = _MAX_BYTES) -> Any:
    """The document as etcd takes it: long texts are cut; if that is not enough, long lists, history first."""
    value = _cut(value)
    for field in ("fencing", "failed", "failcounts", "bans", "notices", "findings", "warnings", "resources", "nodes"):
        if len(encode(value)) <= max_bytes:
            return value
        if field in value:
            kept = value[field][: 5 if field in ("fencing", "failed", "findings", "notices", "warnings") else 0]
            note = (
                f"the status is too large for etcd: of {len(value[field])} entries under {field} {len(kept)} are shown"
            )
            value = {**value, field: kept}
            value["findings"] = [{"code": "status-too-large", "text": note}, *value.get("findings", ())]
            value["warnings"] = [note, *value.get("warnings", ())]
    return value


def _cut(value: Any) -> Any:
    if isinstance(value, str):
        return value if len(value) <= _MAX_TEXT else value[: _MAX_TEXT - 3] + "..."
    if isinstance(value, Mapping):
        return {key: _cut(entry) for key, entry in value.items()}
    return [_cut(entry) for entry in value] if isinstance(value, list) else value


def _role(rsc: Resource) -> int:
    """An active instance of a promotable clone is Unpromoted at least."""
    if not rsc.running_on:
        return STOPPED
    return UNPROMOTED if rsc.role == STARTED and rsc.top().settings.promotable else rsc.role


def _hidden_orphan(rsc: Resource) -> bool:
    return rsc.orphan and not rsc.running_on


def _disabled(rsc: Resource) -> bool:
    return rsc.meta.get("target-role", "").lower() == "stopped"


def _agent(rsc: Resource) -> str:
    if rsc.primitive is None:
        return ""
    agent = rsc.primitive.agent
    if (agent.standard, agent.provider) == ("ocf", "hamgr"):
        return f"hamgr:{agent.type}"
    return ":".join(part for part in (agent.standard, agent.provider, agent.type) if part)


def _failed_actions(cib: Cib) -> tuple[FailedAction, ...]:
    return tuple(
        FailedAction(
            resource=resource.id,
            task=op.operation,
            node=state.name,
            interval_ms=op.interval_ms,
            rc=op.rc,
            rc_text=rc_text(op.rc),
            status=status_text(op.op_status),
            reason=op.exit_reason,
            call_id=op.call_id,
            at=_text(op.last_rc_change),
            took_ms=op.exec_time,
        )
        for state in cib.node_states
        for resource in state.resources
        for op in resource.ops
        if op.id.endswith("_last_failure_0") and not _was_only_found(op)
    )


def _was_only_found(op: OpRecord) -> bool:
    """A probe that found a resource where it was not expected is on record as a failure, and is none for people."""
    return op.operation == "monitor" and not op.interval_ms and op.op_status == 0 and op.rc in (0, 7, 8)


def _fail_counts(cib: Cib, work: WorkingSet) -> tuple[FailCount, ...]:
    found = []
    for state in cib.node_states:
        for resource, count in sorted(history.fail_counts(state).items()):
            rsc = work.by_id.get(resource)
            threshold = (
                ""
                if rsc is None or rsc.settings.migration_threshold >= INFINITY
                else str(rsc.settings.migration_threshold)
            )
            shown = "INFINITY" if count >= INFINITY else str(count)
            found.append(FailCount(resource, state.name, shown, threshold))
    return tuple(found)


def _bans(cib: Cib, bars: Bars) -> tuple[Ban, ...]:
    why = {bar_id(resource, node): text for resource, places in bars.items() for node, text in places.items()}
    return tuple(
        Ban(entry.id, entry.rsc, entry.node, entry.role == "Promoted", why.get(entry.id, ""))
        for entry in cib.constraints
        if isinstance(entry, Location) and entry.node and entry.score <= -INFINITY and not is_ours(entry.id)
    )


def _tickets(cib: Cib) -> tuple[TicketStatus, ...]:
    """Those that constraints need."""
    needed = dict.fromkeys(one.ticket for one in cib.constraints if isinstance(one, TicketConstraint))
    states = {ticket.id: ticket for ticket in cib.tickets}
    found = (states.get(name, Ticket(name)) for name in needed)
    return tuple(TicketStatus(t.id, t.granted, t.standby, _text(max(t.last_granted, 0))) for t in found)


def _text(at: float) -> str:
    return datetime.fromtimestamp(at, UTC).strftime("%Y-%m-%dT%H:%M:%SZ") if at and is_date(at) else ""


def _note(rsc: Resource, warm: tuple[str, ...], parking: tuple[str, ...]) -> str:
    """What its agent says of its state, and where pods of it wait."""
    said = [text for node in rsc.running_on if (text := node.attributes.get(f"{STATE}{rsc.id}"))]
    said += [f"parked on {', '.join(warm)}"] if warm else []
    said += [f"being parked on {', '.join(parking)}"] if parking else []
    return "; ".join(said)
