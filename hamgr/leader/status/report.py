"""What the leader publishes for people: the status document, made anew whenever something in it has changed."""

import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

import structlog

from hamgr import __version__
from hamgr.advice import choose_advice, is_under_systemd
from hamgr.api.acceptance import move_accepted
from hamgr.api.names import NOTHING_CONFIGURED
from hamgr.api.status import (
    CRITICAL,
    REFRESH_S,
    WARNING,
    Finding,
    NodeStatus,
    StatusDoc,
    TransitionStatus,
    as_dict,
    some_of,
)
from hamgr.cib import history
from hamgr.cib.model import Cib
from hamgr.cluster.membership import UP, MembershipState
from hamgr.cluster.memo import Memo
from hamgr.cluster.node_rules import CLOSED, EVACUATED, LEAVES_LAST, NO_DRIVER, NO_FENCE, SHARED, SHOWN_AS_BANS, WAITS
from hamgr.cluster.pins import list_pins
from hamgr.cluster.settings import ControllerSettings
from hamgr.fencing.fencer.level_table import LEVELS
from hamgr.fencing.fencer.records import FenceRecord, Outcome
from hamgr.fencing.fencer.status_view import as_status
from hamgr.fencing.level_health import report_unfenceable_hosts
from hamgr.kube import nodes as kube_nodes
from hamgr.kube.cache import Cache
from hamgr.leader.round import Leader
from hamgr.leader.status.checkup import Checkup
from hamgr.leader.status.draft import Draft, time_text
from hamgr.leader.status.drains import explain_drains
from hamgr.leader.status.health import assess
from hamgr.leader.status.insight import Insight
from hamgr.leader.status.lasting import Lasting, Patience
from hamgr.leader.status.leaves import needing_reasons
from hamgr.leader.status.outlook import Outlook
from hamgr.leader.status.plain_draft import PlainDraft
from hamgr.leader.status.progress import held_back, progress
from hamgr.leader.status.replica_health import agent_notes, catching_up, report_old_tables
from hamgr.leader.status.resource_health import warming
from hamgr.leader.status.size import bounded
from hamgr.resources.runnable import find_misused_units
from hamgr.store.errors import Deposed, StoreError
from hamgr.store.leadership import Leadership
from hamgr.threads.apart import Submit
from hamgr.threads.part import Part, apply_edits

log = structlog.get_logger(__name__)

STATUS = "status"
_AT_MOST_EVERY_S = 0.3
_AGAIN_S = 3.0  # the shortest pause between documents while nothing happens
# The pause after a document is long enough that the status takes at most these shares of the time.
_SHARE = 0.05  # of a processor
_SHARE_IN_TRANSITION = 0.02  # of a processor, while the leader is busy with a transition
_SHARE_OF_WRITES = 0.15  # of a slow store's time: a fence's records wait behind each status
_SHARE_WITHOUT_NEWS = 0.002  # of a processor, while nothing happens
_BLINK_S = 1.0  # a finding must last this long, because a new leader may not have seen anything yet
_FENCES_SHOWN = 20
_BRINGS = ("start", "promote", "migrate_to", "migrate_from")  # tasks after which something serves
_DOUBTS = ("etcd-stale", "api-stale", "disk-doomed")  # these also hold back `hamgr fence` without --anyway
_NOT_HEARD_OF = "it does not respond. Boot or replace it"


@dataclass(frozen=True, slots=True)
class _Making:
    """A status document that another thread is filling in.

    insight: what the leader knew when the document was begun, or None without a configuration. `_finish` adds the
        accounts, and removes the standbys that are warm.
    situation: the `Outlook.situation` that the document describes, or None if the outlook was not complete yet.
    """

    filled_in: Future[StatusDoc]
    insight: Insight | None
    situation: object


class Reporter:
    """Publishes the status. Used by the control thread alone."""

    def __init__(
        self,
        settings: ControllerSettings,
        store_delay_s: Callable[[], float],
        clock: Callable[[], float],
        now: Callable[[], float],
        leader: Leader,
        leadership: Leadership,
        cache: Cache | None,
        standbys: Callable[[], Mapping[str, str]],
        *,
        submit: Submit,
        outlook: Outlook,
        not_parked: Callable[[], Mapping[str, str]] = dict,
        parts: Part | None = None,
        checkup: Checkup | None = None,
    ) -> None:
        """standbys: as `Parking.wanted`; not_parked: as `Parking.refusals`. submit: has drafts filled in.

        parts: all of the leader's, which add their findings and their own fields.
        """
        self._cluster = leader.cluster
        self._cluster_state = leader.cluster_state
        self._transitions = leader.resources.transitions
        self._observations = leader.observations
        self._executors = leader.executors
        self._executor = leader.resources.executor
        self._fences = leader.fences
        self._clock = clock
        self._now = now
        self._node_monitor = leader.node_monitor
        self._auditor = leader.resources.auditor
        self._start_checks = leader.resources.start_checks
        self._refusals = leader.resources.refusals
        self._held_fences = leader.held_fences
        self._leaving_nodes = leader.leaving_nodes
        self._adopted = leader.adopted
        self._settings = settings
        self._peers = leader.resources.peers
        self._tested_devices = leader.device_reports.tested
        self._store_delay_s = store_delay_s
        self._leadership = leadership
        self._cache = cache
        self._disks = leader.resources.disks
        self._standbys = standbys
        self._not_parked = not_parked
        self._parts = parts or Part()
        self._submit = submit
        self._outlook = outlook
        self._checkup = checkup
        self._making: _Making | None = None
        self._writing: Future[None] | None = None
        self._patience = Patience()
        self._published: StatusDoc | None = None
        self._at = self._published_at = float("-inf")
        self._costs_s: list[float] = []  # of CPU, for each step of the last document
        self._news = True
        self._begun = self._ended = self._expedited = 0  # serial numbers of documents
        self._told: object = None  # the last situation that a published document has described in full
        self._will_tell: object = None  # becomes `_told` when the write in progress ends
        self._applied: Mapping[str, Any] = {}
        self.trouble = ""
        self._misused_units = Memo[list[str]]()
        self.unusable: list[str] = []  # sentences about keys in etcd that count as absent

    @property
    def published(self) -> StatusDoc | None:
        """The last document that the store has taken. From any thread."""
        return self._published

    def applied(self, document: Mapping[str, Any]) -> None:
        """Remember who applied the configuration in force, and when."""
        self._applied = document

    def publish(self, *, news: bool) -> None:
        """Write the document if it says something new. Raises Deposed.

        news: whether anything has happened in this round. Without news, a document is made only from time to time.
        """
        if self._checkup is not None and self._checkup.advance():
            news = True
        self._outlook.advance()
        self._write_when_made()
        self._news = self._news or news or (self._making is None and self._outlook.is_complete and self.lags())
        if self._making is None and self._is_due():
            self._at, self._news, self._costs_s = self._clock(), False, []
            self._begun += 1
            self._making = self._timed(self._begin)
            self._write_when_made()

    def expedite(self) -> Callable[[], bool]:
        """Have the next document made without a pause. Return a test for whether it has been published."""
        self._expedited = number = self._begun + 1
        return lambda: self._ended >= number

    def lags(self) -> bool:
        """Return whether the published status lacks an effect of the last change, such as what cannot fail over."""
        return self._cluster.configuration is not None and self._told != self._outlook.situation()

    def _write_when_made(self) -> None:
        """Begin to write a document that has been filled in, and forget it once its write has ended."""
        making = self._making
        if making is None or not making.filled_in.done():
            return
        try:
            if self._writing is None:
                document = self._timed(lambda: self._finish(making))
                self._will_tell = making.situation if self._outlook.is_explained else None
                self._writing = self._submit(partial(self._timed, partial(self._write, document)))
        finally:  # what fails is tried again with the next news
            writing = self._writing  # None if the block above has raised
            has_ended = writing is None or writing.done()
            if has_ended:
                self._making = None
                self._writing = None
                self._ended = self._begun
                self._told = making.situation if writing is None else self._will_tell
        if has_ended and writing is not None:
            writing.result()  # raises the write's error, such as Deposed

    def _timed[T](self, step: Callable[[], T]) -> T:
        """Run one step of making a document, in any thread, and record its CPU time even if it raises."""
        began = time.thread_time()
        try:
            return step()
        finally:
            self._costs_s.append(time.thread_time() - began)

    def _is_due(self) -> bool:
        if self._expedited > self._begun:
            return True
        since = self._clock() - self._at
        took_s = sum(self._costs_s)
        if self._checkup is not None:  # costly checks keep to a share of their own
            took_s -= self._checkup.cost_s
        share = _SHARE if self._transitions.idle else _SHARE_IN_TRANSITION
        if self._news:
            pause_s = max(_AT_MOST_EVERY_S, took_s / share, self._store_delay_s() / _SHARE_OF_WRITES)
            if since >= pause_s:
                return True
        if self._is_fresh() and since < REFRESH_S:  # a costly document can wait, since no refresh is due
            return since >= max(_AGAIN_S, took_s / _SHARE_WITHOUT_NEWS)
        return since >= _AGAIN_S

    def _is_fresh(self) -> bool:
        return self._clock() - self._published_at < self._settings.status_refresh_s

    def _write(self, document: StatusDoc) -> None:
        """In the status's thread. Raises Deposed."""
        if self._is_fresh() and replace(document, updated_at=self._published_text()) == self._published:
            return
        try:
            self._leadership.fenced_txn(puts={STATUS: bounded(as_dict(document))})
        except Deposed:
            raise
        except StoreError as error:  # readers see that the status is old, and the leader goes on
            log.warning("status_not_published", error=str(error))
            return
        self._published, self._published_at = document, self._at
        if self._checkup is not None:
            self._checkup.note_published(document)

    def _published_text(self) -> str:
        return "" if self._published is None else self._published.updated_at

    def _begin(self) -> _Making:
        """Capture the leader's present state, and have the status's thread build a document from it."""
        cib = None if self._cluster.configuration is None else self._cluster.cib()
        draft = self._take_draft(cib)
        moving = {a.resource for run in self._transitions.all for a in run.actions.values() if a.task in _BRINGS}
        up = (state for state in (() if cib is None else cib.node_states) if state.in_ccm)
        entries = (entry for state in up for entry in state.resources)
        insight = Insight(
            under_way=frozenset(moving),
            held_up={
                action.resource: f"the {op.task} of {self._cluster.names.of(op.name)} on {op.node}"
                for op, _ in self._executor.held_up()
                for run in self._transitions.all
                for action in held_back(run, op.task, op.name, op.node)
                if action.task in _BRINGS
            },
            deciding=self._transitions.wanted and self._transitions.run is None,
            more_to_come=self._transitions.wanted,
            stranded=self._outlook.stranded(),
            unwarmed=self._standbys(),
            not_parked=self._not_parked(),
            waiting={rule.resource: rule.why for rule in self._cluster_state.rules if rule.code == WAITS},
            not_fenced={(one.resource, one.node): one.why for one in self._cluster_state.rules if one.code == NO_FENCE},
            refused=self._refusals.promotions,
            uninitializable=self._refusals.uninitializable,
            constraints=() if cib is None else cib.constraints,
            unprobed=frozenset(entry.id for entry in entries if history.is_unprobed(entry)),
        )
        situation = self._outlook.situation() if self._outlook.is_complete else None
        edits = [self._parts.prepare_status()]
        if self._checkup is not None:
            is_settled = situation is not None
            edits.append(self._checkup.prepare(is_failing_over=bool(self._fences.running), is_settled=is_settled))

        def fill_in() -> StatusDoc:
            return apply_edits(edits, draft.filled_in())

        return _Making(self._submit(partial(self._timed, fill_in)), None if cib is None else insight, situation)

    def _take_draft(self, cib: Cib | None) -> Draft | PlainDraft:
        if cib is not None and not self._cluster.has_resources:
            memberships = self._cluster_state.records.memberships
            return PlainDraft(self._quickly_said(), cib, self._cluster.options(), memberships)
        return Draft(
            begun=self._quickly_said(),
            cib=cib,
            now=int(self._now()),
            in_flight=[run.actions[i] for run in self._transitions.all for i in sorted(run.graph.in_flight)],
            agents=self._cluster.agents,
            rules=self._cluster_state.rules,
            homes=self._cluster_state.homes,
            cache=self._cache,
            disks=self._disks,
            host=self._observations.host,
        )

    def _finish(self, making: _Making) -> StatusDoc:
        document, insight = making.filled_in.result(), making.insight
        if insight is None:
            return document.with_findings(document.findings)
        down = [leaf.id for resource in document.resources for leaf in needing_reasons(resource)]
        warm = {(leaf.id, node) for leaf in document.leaves() for node in leaf.warm}
        insight = replace(
            insight,
            accounts=self._outlook.accounts(down, ask=not insight.under_way.issuperset(down)),
            unwarmed=dict(insight.unwarmed.items() - warm),
        )
        hindrances = [*self._sight()] or self._held_up()
        found = self._patience.settle((*assess(document, insight), *hindrances), self._clock())
        document = document.with_findings(_drop_repeats((*found, *document.findings), document))
        document = replace(
            document,
            notices=(
                *warming(document, insight),
                *catching_up(document),
                *report_old_tables(document),
                *agent_notes(document),
                *document.notices,
            ),
        )
        overrides = self._cluster_state.overrides
        signers = {name: each.by for name, each in overrides.signatures.items()}
        return move_accepted(document, overrides.resources, signers)

    def _quickly_said(self) -> StatusDoc:
        token = self._leadership.token
        return StatusDoc(
            cluster=self._cluster.file.cluster if self._cluster.file else "",
            leader=self._leadership.node,
            version=__version__,
            token=0 if token is None else token.revision,
            quorum=True,
            members=len(self._configured_members()),
            updated_at=time_text(self._now()),
            refresh_s=round(self._settings.status_refresh_s),
            presets=self._settings.presets.publish(),
            resets_connections=self._settings.reset_connections,
            under_systemd=is_under_systemd(),
            changed_at=str(self._applied.get("applied_at", "")),
            changed_by=str(self._applied.get("applied_by", "")),
            revision=number if type(number := self._applied.get("revision")) is int else 0,
            fencing=tuple(
                as_status(record) for record in self._fences.records[:_FENCES_SHOWN] if self._is_shown(record)
            ),
            transition=self._transition(),
            nodes=tuple(map(self._node, self._cluster.nodes)),
            adopted=self._adopted.list_workloads(),
            notices=(*self._unseen_disks(), *self._parts.list_notices()),
            findings=tuple(self._noticed()),
        )

    def _is_shown(self, record: FenceRecord) -> bool:
        """Hide a failed fence once it has been cleaned up and its node is back. The history keeps it."""
        is_cleaned = record.outcome is Outcome.FAILED and record.ended_at * 1000 < self._cluster_state.cleaned_at
        return not (is_cleaned and self._cluster_state.membership(record.target.node) in UP)

    def _sight(self) -> Iterator[Lasting]:
        """Yield a finding if the leader cannot reach the API server. Workloads still serve, but none can fail over."""
        doubt = self._fences.doubt()
        if doubt is not None and doubt.code == "api-stale":
            text = (
                f"the Kubernetes API server does not answer {self._leadership.node}, which leads: nothing is started, "
                "moved or fenced meanwhile (`kubectl get --raw /readyz`)"
            )
            yield Lasting(Finding("api-silent", text), _BLINK_S)

    def _held_up(self) -> list[Lasting]:
        names, found = self._cluster.names, []
        for op, why in sorted(self._executor.held_up(), key=lambda held: held[0].identity):
            text = (
                f"{op.task} of {names.of(op.name)} on {op.node} is delayed: {why}. It is retried, and does not count "
                "as a failure"
            )
            found.append(Lasting(Finding("held-up", text, resource=op.name, node=op.node), _BLINK_S))
        for op, why in sorted(self._executor.slow_starts(), key=lambda slow: slow[0].identity):
            text = f"start of {names.of(op.name)} on {op.node} is taking longer than {op.timeout_ms / 1000:g} s: {why}"
            found.append(Lasting(Finding("slow-start", text, resource=op.name, node=op.node), _BLINK_S))
        return found

    def _node(self, node: str) -> NodeStatus:
        member = self._observations.members.get(node)
        obj = self._observations.node_object(node)
        fenced_at, fenced_by, away = self._fenced(node)
        return NodeStatus(
            name=node,
            hamgrd=member is not None,
            version="" if member is None else member.version,
            ready=None if obj is None else kube_nodes.ready(obj),
            self_fence_s=None if member is None else member.self_fence,
            held=str(self._held_fences.nodes.get(node, "")),
            fenced_at=fenced_at,
            fenced_by=fenced_by,
            away=away,
        )

    def _fenced(self, node: str) -> tuple[str, str, str]:
        """Return when the node was fenced, by which level, and why it is not back. All are "" unless it is fenced."""
        if self._cluster_state.membership(node) is not MembershipState.FENCED:
            return "", "", ""
        last = self._fences.last_of(node)
        at, level = ("", "") if last is None else (time_text(last.ended_at), str(last.level.level))
        lives = self._node_monitor.shows_life(node)
        return at, level, self._fences.why_away(node) if lives else _NOT_HEARD_OF

    def _transition(self) -> TransitionStatus | None:
        run = next(iter(self._transitions.all), None)
        if run is None:
            return None
        flying = [run.actions[i] for i in sorted(run.graph.in_flight)]
        given_up = frozenset[int]() if run is self._transitions.run else run.graph.waiting  # it was left
        return TransitionStatus(
            number=run.number,
            total=len(run.actions) - len(given_up),
            done=run.graph.confirmed,
            running=tuple(f"{action.key} {action.node}".strip() for action in flying),
            reason=run.why,
            actions=tuple(each for each in progress(run) if each.id not in given_up),
        )

    def _noticed(self) -> Iterator[Finding]:
        """Findings that the rest of the document does not show."""
        idle = self._cluster.configuration is None
        if self.trouble:
            text = f"the applied cluster file cannot be used: {self.trouble}"
            if idle:
                text += (
                    f". Nothing is started, monitored or fenced: {self._leadership.node} leads with hamgr "
                    f"{__version__}, and no hamgrd can read the file. Upgrade hamgrd, or apply a file for "
                    "this version"
                )
            yield Finding("configuration-unusable", text, CRITICAL if idle else WARNING)
        elif idle:
            text = f"{NOTHING_CONFIGURED}. If you had applied a file, `hamgr config restore` brings it back"
            yield Finding("no-configuration", text)
        if (file := self._cluster.file) is not None:
            for text in self._misused_units.of((file,), lambda: find_misused_units(file)):
                yield Finding("configuration-invalid", f"the applied cluster file needs a correction: {text}")
        for astray in self._auditor.findings:
            severity = CRITICAL if astray.critical else WARNING
            yield Finding(str(astray.kind), astray.text, severity, astray.resource, astray.node)
        for text in self.unusable:
            yield Finding("key-unusable", text)
        yield from self._node_monitor.list_findings()
        yield from self._kubelets()
        yield from self._held_fencing()
        for text in self._fences.device_troubles():
            yield Finding("fence-device", text)
        if not idle:
            yield from report_unfenceable_hosts(
                self._cluster,
                self._cluster_state,
                self._observations,
                self._executors,
                self._tested_devices,
                self._fences.config,
            )
        yield from self._fence_cleanup()
        yield from self._fences.starts.report(self._fences.records)
        yield from self._kept_back()
        yield from self._nodes_that_leave()
        yield from self._nodes_that_do_not_fence_themselves()
        if not idle:
            pins = list(list_pins(self._cluster_state.overrides.resources))
            pinned = {name for pin in pins for name in self._cluster.configured.companions(pin.primitive)}
            yield from self._executors.list_findings(self._cluster.configured.primitives, pinned)
            yield from (pin.build_finding() for pin in pins)
        yield from self._parts.list_findings()
        if self._transitions.last is not None:
            for text in self._transitions.last.warnings:
                yield Finding("scheduler", text)

    def _kubelets(self) -> Iterator[Finding]:
        """Kubelets that do not work, of nodes that are there."""
        if self._observations.no_kubelet_is_heard():
            text = (
                "no member's kubelet can reach the API server: nothing can be started or stopped, and Kubernetes "
                "removes all pods from Services with a selector: check the kubelets' load balancer and certificates"
            )
            yield Finding("kubelet-silent", text, CRITICAL)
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
                value = choose_advice(" (the chart's `lookAtDisks`)", "")
                text = (
                    f"the hamgrd on {node} cannot inspect the kubelet's disks ({why}): it does not see one that is "
                    f"read-only, and parking is slower after a reboot. Give it the group root{value}, "
                    "and the kubelet's directory as `kubernetes.kubelet-dir`"
                )
                yield Finding("disks-unseen", text, node=node)

    def _held_fencing(self) -> Iterator[Finding]:
        for node, why in self._held_fences.nodes.items():
            order = f"`hamgr fence --anyway {node}`" if why.code in _DOUBTS else f"`hamgr fence {node}`"
            text = f"fencing of {node} has to wait: {why} ({order} does not wait)"
            yield Finding("fencing-held", text, node=node)

    def _fence_cleanup(self) -> Iterator[Finding]:
        for node in self._cluster.nodes:
            left = self._fences.leftover(node)
            if left and self._cluster_state.membership(node) is MembershipState.FENCED:
                text = (
                    f"the fence of {node} has not released everything: {left}. hamgr keeps trying; resources that "
                    "need that disk can start elsewhere once it is done (`hamgr cleanup`, if its start has failed "
                    "meanwhile)"
                )
                yield Finding("fence-leftover", text, node=node)

    def _kept_back(self) -> Iterator[Finding]:
        """What is not started for the time being, or not on some node."""
        names = self._cluster.names
        nodes: dict[str, list[str]] = {}
        for rule in self._cluster_state.rules:
            if rule.code in (*SHOWN_AS_BANS, SHARED, NO_DRIVER, EVACUATED, CLOSED, LEAVES_LAST, NO_FENCE):
                continue  # the last three ban no node, and the rest are reported elsewhere
            if rule.code == WAITS:
                text = f"{names.of(rule.resource)} waits: {rule.why}. It is started as soon as that has changed"
                yield Finding("waits", text, resource=rule.resource)
            else:
                nodes.setdefault(rule.why, []).append(rule.resource)
        for why, resources in nodes.items():
            kept = some_of(names.of_all(resources))
            yield Finding("kept-off", f"{why}: {kept} will not be started there while another node is available")
        yield from explain_drains(self._cluster.configured, self._cluster_state.rules, self._peers.of, names)
        for why in self._transitions.waiting_restarts:
            yield Finding("restart-waits", why)
        yield from self._start_checks.list_findings()
        for wait in self._transitions.violations:
            text = (
                f"{wait.describe(names)}. hamgr blocked an unsafe action in its own plan: attach `hamgr report` to a "
                "bug report"
            )
            yield Finding("plan-violation", text, resource=wait.resource, node=wait.node)
        for node in self._cluster.nodes:
            state = self._cluster_state.state(node)
            due = [e.id for e in state.resources if history.is_active(e) and history.was_made_outdated(e)]
            if due and self._cluster.in_maintenance(node):
                text = f"{', '.join(names.of_all(due))} on {node} is restarted once its node's maintenance is over"
                yield Finding("restart-waits", f"{text}: `hamgr maintenance off {node}`", node=node)

    def _nodes_that_leave(self) -> Iterator[Finding]:
        for node in self._leaving_nodes.list_leaving():
            why = self._leaving_nodes.why_kept(node) or "it is about to be removed"
            text = f"{self._leaving_nodes.describe(node)}, but hamgr still watches it: {why}"
            yield Finding("node-leaving", text, node=node)

    def _configured_members(self) -> list[str]:
        """A DaemonSet may run on many more nodes than a cluster file names. Without a file all count."""
        members = self._observations.members
        return sorted(members if self._cluster.configuration is None else set(members) & set(self._cluster.nodes))

    def _nodes_that_do_not_fence_themselves(self) -> Iterator[Finding]:
        """Members for which level `watchdog` is configured and would be refused."""
        for node in self._configured_members():
            levels = self._fences.config.levels_for(node)
            if not any(LEVELS[level.level].needs_promise for level in levels):
                continue
            if (promise := self._observations.promise(node)) is None:
                text = (
                    f"level watchdog is configured for {node}, whose hamgrd does not have self-fencing enabled: set "
                    "self-fencing there (docs/reference/fencing.md)"
                )
                yield Finding("no-self-fence", text, node=node)
            elif node in self._executors.declared and not promise.resets:
                text = f"level watchdog cannot fence the local resources of {node}: set self-fencing: watchdog there"
                yield Finding("no-self-fence", text, node=node)


def _drop_repeats(findings: Sequence[Finding], document: StatusDoc) -> list[Finding]:
    """Drop a `no-second-node` finding if its resource also has `no-failover`, and give that one its cause."""
    stranded = {each.resource for each in findings if each.code == "no-failover"}
    tops = {leaf.id: top.id for top in document.resources if top.id in stranded for leaf in top.leaves()}
    repeats = {each for each in findings if each.code == "no-second-node" and each.resource in tops}
    causes = {("no-failover", tops[each.resource]): each.cause for each in findings if each in repeats}
    kept = (each for each in findings if each not in repeats)
    return [replace(each, cause=causes.get((each.code, each.resource), each.cause)) for each in kept]
