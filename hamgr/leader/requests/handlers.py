"""What people ask of the leader through the request queue: fences, clean-ups, moves, standby and the like.

Each request is checked against the configuration and either carried out (its effect is recorded like everything else)
or refused with a sentence and an exit code.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

import structlog

from hamgr.alerts.sender import AlertSender
from hamgr.api import acceptance
from hamgr.api import requests as api
from hamgr.api.exits import Exit
from hamgr.api.names import NOTHING_CONFIGURED, explain_unknown_resource, unknown
from hamgr.api.part_names import NO_NAMES, Names
from hamgr.api.wire import to_value
from hamgr.cib import history
from hamgr.cib.instances import base_of
from hamgr.cib.model import NvSet, Primitive
from hamgr.cib.roles import PROMOTED
from hamgr.cluster.membership import TEXTS, UP, MembershipState
from hamgr.cluster.settings import ControllerSettings
from hamgr.cluster.tree import tree
from hamgr.clusterfile.load import ClusterFile, ConfigError, load_yaml
from hamgr.clusterfile.naming import add_cluster_name
from hamgr.doctor.checks import VOLUME_UNUSABLE
from hamgr.fencing.fencer.level_table import LEVELS, cluster_file_levels
from hamgr.fencing.fencer.plan import Plan
from hamgr.fencing.fencer.reasons import Reason, reason
from hamgr.fencing.fencer.records import Confirmation
from hamgr.fencing.fencer.topology import LevelConfig, follows_driver
from hamgr.fencing.fencer.unfence import unfence_by_order
from hamgr.fencing.local_targets import add_local_resources
from hamgr.keep_data.disks.watch import DiskWatch
from hamgr.kube.cache import Cache
from hamgr.kube.errors import Forbidden, KubeError, Unauthorized, Unavailable
from hamgr.kube.gateway import Kube
from hamgr.kube.nodes import OUT_OF_SERVICE
from hamgr.leader.requests.alerts import send_test_alert
from hamgr.leader.requests.debugging import Debugging
from hamgr.leader.requests.drills import Drills
from hamgr.leader.requests.forgetting import forget_set
from hamgr.leader.requests.orders import Orders, doing
from hamgr.leader.requests.planned_outages import explain_restart, record_conversion
from hamgr.leader.requests.protected import find_protected_target
from hamgr.leader.requests.refusal import Refusal
from hamgr.leader.requests.replacements import Replacements
from hamgr.leader.requests.sets import SetRequests
from hamgr.leader.requests.system_tables import upgrade_tables
from hamgr.leader.round import Leader
from hamgr.leader.status.checkup import Checkup
from hamgr.masking import hide_url_tokens
from hamgr.nodes.node_set import select_nodes
from hamgr.protect.protection import Protection
from hamgr.protect.workloads.catalog import Catalog
from hamgr.resources.disks.inquiry import look
from hamgr.resources.executor.registry import Registry, UnknownAgent
from hamgr.resources.fence_targets import PodTarget, find_pod
from hamgr.resources.planner.published import pack_snapshots
from hamgr.store.leadership import Leadership
from hamgr.store.requests import Request
from hamgr.store.store import Store

_LOGGED = 200  # characters of a text that are worth a line of the log

log = structlog.get_logger(__name__)


def exit_code_of(error: KubeError) -> int:
    """What a command ends with when the API server has not done what was asked of it (docs/reference/cli.md)."""
    if isinstance(error, Unavailable):
        return Exit.UNAVAILABLE
    return Exit.NO_PERMISSION if isinstance(error, Unauthorized | Forbidden) else Exit.ERROR


_EMPTY = "cluster: empty"
_WITHOUT_CONFIGURATION = (
    *(api.CheckDisks, api.Diagnose, api.CheckProtection, api.Unprotect, api.ForgetSet, api.SendTestAlert),
    api.Cleanup,  # the last protected workload may have been deleted with its claim
    api.RecordConversion,  # an unprotected database has left the cluster file by then
)

Reply = (
    api.AlertResults
    | api.Cleaned
    | api.Cleared
    | api.Constrained
    | api.DeviceTest
    | api.Diagnosis
    | api.DiskFindings
    | api.Done
    | api.FenceBegun
    | api.FenceDeviceList
    | api.FencePlan
    | api.Overridden
    | api.Performed
    | api.Probed
    | api.Removed
    | api.Rest
    | api.Snapshots
    | api.StartObstacles
    | api.Struck
    | api.Switched
    | api.TableUpgrades
    | api.Topology
    | api.Traced
)


class Inquiry:
    """An answer that takes asking Kubernetes: to be called beside the control thread. Raises KubeError, Refusal."""

    def __init__(self, ask: Callable[[], Reply]) -> None:
        self._ask = ask

    def __call__(self) -> dict[str, Any]:
        return to_value(self._ask())


FOLLOWED = (
    api.CheckSwitchover.kind,
    api.Debug.kind,
    api.Probe.kind,
    api.SendTestAlert.kind,
    api.Trace.kind,
    api.UpgradeTables.kind,
)
"""The kinds of requests whose answer is a `Following`."""


class Following(Inquiry):
    """An answer that takes its time, and tells on the way what goes on. Raises as an Inquiry."""

    def __init__(self, ask: Callable[[Callable[[Any], None]], Reply]) -> None:
        self._follow = ask

    def __call__(self, tell: Callable[[dict[str, Any]], None] = lambda _told: None) -> dict[str, Any]:
        return to_value(self._follow(lambda told: tell(to_value(told))))


class RequestHandlers:
    """Carries out requests. Used by the control thread alone."""

    def __init__(
        self,
        settings: ControllerSettings,
        cluster_name: str,
        catalog: Catalog | None,
        clock: Callable[[], float],
        now: Callable[[], float],
        leader: Leader,
        kube: Kube | None,
        cache: Cache | None,
        store: Store | None = None,
        leadership: Leadership | None = None,
        status_lags: Callable[[], bool] = bool,
        checkup: Checkup | None = None,
        alerts: AlertSender | None = None,
        protection: Protection | None = None,
        disks: DiskWatch | None = None,
    ) -> None:
        """status_lags: as `Reporter.lags`."""
        self._settings = settings
        self._cluster_name = cluster_name
        self._executors = leader.executors
        self._agents = leader.resources.agents
        self._peers = leader.resources.peers
        self._catalog = catalog
        self._status_lags = status_lags
        self._checkup = checkup
        self._protection = protection
        self._disks = disks
        self._prepare = leader.prepare_for_request
        self._cluster = leader.cluster
        self._cluster_state = leader.cluster_state
        self._transitions = leader.resources.transitions
        self._observations = leader.observations
        self._fences = leader.fences
        self._lost_nodes = leader.lost_nodes
        self._now = now
        self._fence_orders = leader.fence_orders
        self._node_monitor = leader.node_monitor
        self._start_records = leader.resources.start_records
        self._waiting = leader.resources.waiting
        self._refusals = leader.resources.refusals
        self._targets = leader.targets
        self._kube = kube
        self._cache = cache
        self._doomed = leader.resources.disks.doomed
        self._start_checks = leader.resources.start_checks
        self._replacements = Replacements(leader.resources, clock)
        self._orders = Orders(
            leader.cluster_state,
            leader.cluster.cib,
            leader.resources.observe,
            now,
            leader.resources.transitions.reschedule,
            leader.resources.disks.foreign_uses,
            lambda: leader.cluster.names,
        )
        self._recorder = leader.recorder
        self._sets = SetRequests(leader, now)
        self._debugging = Debugging(now, leader)
        self._drills = Drills(settings, cluster_name, now, leader, protection, kube, store, leadership)
        self._handlers: Mapping[type[api.Request[Any]], Callable[[Any, str], Reply | Inquiry]] = {
            api.AcceptWarning: self._accept_warning,
            api.AnnounceTrial: self._drills.announce_trial,
            api.AskDevice: self._ask_device,
            api.Ban: self._ban,
            api.CheckDisks: self._check_file,
            api.Diagnose: self._check_file,
            api.CheckProtection: self._check_protection,
            api.CheckSwitchover: lambda order, _by: Following(
                self._sets.check_switchover(
                    order,
                )
            ),
            api.Cleanup: self._cleanup,
            api.Clear: self._clear,
            api.Confirm: self._confirm,
            api.Debug: self._debug,
            api.Drill: self._drill,
            api.EndDrill: self._drills.conclude,
            api.Fence: self._fence,
            api.ForgetSet: lambda order, _by: Inquiry(forget_set(leader.cluster, kube, cache, leadership, order)),
            api.ListDevices: self._list_devices,
            api.ListLevels: self._list_levels,
            api.Maintenance: self._maintenance,
            api.Manage: self._manage,
            api.Move: self._move,
            api.Probe: lambda order, _by: Following(self._drills.probe(order)),
            api.PlanFence: self._plan_fence,
            api.Reseed: self._sets.reseed,
            api.Standby: self._standby,
            api.Switchover: lambda order, by: self._sets.switchover(
                order,
                by,
            ),
            api.TargetRole: self._target_role,
            api.Trace: self._trace,
            api.Unfence: self._unfence,
            api.Unprotect: self._unprotect,
            api.UpgradeTables: lambda order, _by: Following(upgrade_tables(leader, order)),
            api.AskRest: self._ask_rest,
            api.CheckDrain: self._check_drain,
            api.ListSnapshots: lambda _order, _by: Inquiry(partial(pack_snapshots, leader.resources.recent_snapshots)),
            api.RecordConversion: partial(record_conversion, leader.cluster_state.downtimes, now),
            api.RemoveOverrides: self._orders.remove,
            api.Restart: self._restart,
            api.SendTestAlert: lambda order, by: Following(
                lambda _tell: send_test_alert(alerts, settings.presets, order, by)
            ),
            api.SetAttribute: self._set_attribute,
            api.SetTicket: self._orders.set_ticket,
        }

    def prepare(self, request: Request) -> None:
        """Before `carry_out`. What goes wrong here is not the request's fault, and has to end the session."""
        kind = api.KINDS.get(request.kind)
        self._prepare(only_asks=kind is None or kind.only_asks)

    def carry_out(self, request: Request) -> dict[str, Any] | Inquiry:
        """Do what was asked and give the answer's body. Raises Refusal, ChecksPending."""
        try:
            order = api.read_request(request.kind, request.version, request.body)
        except api.NotUnderstood as error:
            raise Refusal(str(error), error.code) from None
        if self._cluster.configuration is None and not isinstance(order, _WITHOUT_CONFIGURATION):
            raise Refusal(NOTHING_CONFIGURED, Exit.CONFIG)
        log.info("request", kind=request.kind, body=_shortened(to_value(order)), by=request.by)
        forced = self._replacements.require_startable(order)
        answer = self._handlers[type(order)](order, request.by)
        self._start_checks.force(forced)
        if not order.only_asks:
            self._waiting.note_order(order)
            self._record_order(order, request.by)
        return answer if isinstance(answer, Inquiry) else to_value(answer)

    def _record_order(self, order: api.Request[Any], by: str) -> None:
        def describe(names: Names) -> str:
            return f"{by} requested: {order.told(names.of)}"

        named = self._recorder.name_text(order.subject, describe)
        self._recorder.emit("order", describe(NO_NAMES), kind=order.kind, by=by, **named)

    # --- fencing -----------------------------------------------------------------------------------------------------

    def _fence(self, order: api.Fence, by: str) -> api.FenceBegun:
        name = order.target
        if target := find_protected_target(
            self._cluster, self._cluster_state, self._observations, self._protection, name
        ):
            why, levels = self._order(by, "", anyway=order.anyway), self._levels(target.node, order.level)
            return api.FenceBegun(self._fences.fence_pod(target, why, by, levels).id)
        pod = self._pod(name)
        levels = self._levels(name if pod is None else pod.node, order.level)
        where, only = (name, None) if pod is None else (pod.node, self._cluster.companions(pod.resource))
        doomed = self._doomed(where, only)
        why = self._order(by, doomed, anyway=order.anyway)
        if pod is None:
            return api.FenceBegun(self._fence_orders.fence_node(name, why, by, levels).id)
        return api.FenceBegun(self._fence_orders.fence_pod(pod, why, by, levels).id)

    def _order(self, user: str, doomed: str, *, anyway: bool) -> Reason:
        """Why a fence begins that somebody asked for; an order against our own doubts, or against a disk that would go
        with its last pod, is recorded as one."""
        doubt = self._fences.doubt()
        told = "; ".join(str(why) for why in (doubt, doomed) if why)
        if not told:
            return reason("operator", user=user)
        if anyway:
            return reason("operator-anyway", user=user, doubt=told)
        then = "`--anyway` forces the fence" if doomed else "Try again in a moment; `--anyway` forces the fence"
        raise Refusal(f"nothing was fenced: {told}. {then}", Exit.UNAVAILABLE)

    def _plan_fence(self, order: api.PlanFence, by: str) -> Inquiry:
        """What `fence` would do; asked of Kubernetes, so it is answered later."""
        name = order.target
        if (
            target := find_protected_target(
                self._cluster, self._cluster_state, self._observations, self._protection, name
            )
        ) is None:
            pod = self._pod(name)
            target = (
                self._targets.pod(pod)
                if pod
                else add_local_resources(self._cluster, self._observations, self._executors, self._targets.node(name))
            )
        fences, levels = self._fences, self._levels(target.node, order.level)
        return Inquiry(lambda: _as_answer(fences.plan(replace(target, ordered=True), levels)))

    def _list_devices(self, order: api.ListDevices, by: str) -> api.FenceDeviceList:
        """The devices with the names of their parameters: values may be secrets."""
        fences = self._fences
        devices = tuple(
            api.DeviceDescription(
                name=device.name,
                agent=device.agent,
                params=tuple(sorted(device.params)),
                params_from=device.params_from,
                port_map=dict(device.port_map),
                timeout_s=device.timeout_s,
                nodes=tuple(n for n in self._nodes() if _uses(fences.config.levels_for(n), device.name)),
            )
            for device in fences.config.devices.values()
        )
        return api.FenceDeviceList(devices, tuple(fences.device_troubles()))

    def _list_levels(self, order: api.ListLevels, by: str) -> api.Topology:
        """Each node's levels in the order in which they are tried."""
        nodes = []
        for name in self._nodes():
            promise = self._observations.promise(name)
            own = self._fences.config.levels_for(name)
            levels = tuple(_level_answer(level, follows_driver(own, at)) for at, level in enumerate(own))
            nodes.append(api.NodeLevels(name, levels, promise.self_fence if promise else None))
        return api.Topology(tuple(nodes))

    def _ask_device(self, order: api.AskDevice, by: str) -> Inquiry:
        """Whether a device works, and what it says of the nodes; nothing is switched."""
        fences, name = self._fences, order.device
        if name not in fences.config.devices:
            known = f"devices are {_list(fences.config.devices)}" if fences.config.devices else "none is configured"
            raise Refusal(f"there is no fence device {name!r}: {known}", Exit.NO_OBJECT)
        nodes = [node for node in self._nodes() if _uses(fences.config.levels_for(node), name)]
        return Inquiry(lambda: api.DeviceTest(**fences.device_test(name, nodes)))

    def _unfence(self, order: api.Unfence, by: str) -> Inquiry:
        node, kube = self._node(order.node), self._kube
        last = self._fences.last_of(node)
        if kube is None or last is None:
            raise Refusal(f"node {node} was not fenced, according to the fence history", Exit.NO_OBJECT)
        self._fences.forgive(last)
        self._cluster_state.unfence(node, last.id)
        self._transitions.reschedule(f"{by} let {node} rejoin")
        return Inquiry(lambda: api.Removed((f"taint {OUT_OF_SERVICE}",) if unfence_by_order(kube, node) else ()))

    def _pod(self, name: str) -> PodTarget | None:
        """The pod of that name; None when it is a node's name. Raises Refusal when it is neither."""
        if name in self._nodes():
            return None
        cluster = "" if self._cluster.file is None else self._cluster.file.cluster
        pod = find_pod(self._cache, name, self._cluster.homes, cluster)
        if pod is None:
            raise Refusal(
                f"there is neither a node nor a managed pod called {name!r}: nodes are {_list(self._nodes())}; a pod "
                "must belong to a resource or a protected workload, see `hamgr status`",
                Exit.NO_OBJECT,
            )
        return pod

    def _levels(self, name: str, level: str) -> Any:
        if not level:
            return ()
        try:
            return self._fences.levels(name, level)
        except ValueError:
            raise Refusal(f"there is no fencing level {level!r}; there are {_list(LEVELS)}", Exit.USAGE) from None

    def _confirm(self, order: api.Confirm, by: str) -> api.FenceBegun:
        """Take an operator's word that a node is off; not while the node itself says otherwise."""
        node, why = self._node(order.node), reason("operator", user=by)
        if alive := self._sign_of_life(node):
            if not order.anyway:
                text = f"nothing was confirmed: {alive}. Check that you named the right node. If so, wait half a "
                raise Refusal(f"{text}minute until hamgr notices, or add `--anyway`", Exit.UNAVAILABLE)
            why = reason("operator-anyway", user=by, doubt=alive)
        elif doomed := self._doomed(node, None):
            if not order.anyway:
                text = f"nothing was confirmed: {doomed}. `--anyway` forces the removal of the pods there"
                raise Refusal(text, Exit.UNAVAILABLE)
            why = reason("operator-anyway", user=by, doubt=doomed)
        word = Confirmation(by, order.reason, self._now())
        return api.FenceBegun(self._fence_orders.confirm(node, why, word).id)

    def _sign_of_life(self, node: str) -> str:
        """What shows that a node is not off, as a sentence; empty: nothing does."""
        membership = (
            MembershipState.MEMBER if node in self._observations.members else self._cluster_state.membership(node)
        )
        if membership in UP:
            return TEXTS[membership].format(node=node)
        if self._node_monitor.still_renews(node):
            return f"the kubelet of {node} has renewed its Lease since the node is {membership}"
        return ""

    # --- a file that is not applied yet ------------------------------------------------------------------------------

    def _load_file(self, text: str) -> ClusterFile:
        """Return the file as it would be in force. Raises ConfigError, UnknownAgent."""
        load = partial(load_yaml, filename="the file", agents=Registry().specs(), fence_levels=cluster_file_levels())
        if not (file := load(text)).cluster:
            file = load(add_cluster_name(text, self._cluster_name))
        return file.with_presets(self._settings.presets)

    def _check_protection(self, order: api.CheckProtection, by: str) -> Inquiry:
        records = self._cluster_state.records
        if self._checkup is None or self._catalog is None:
            raise Refusal("the leader has no Kubernetes connection", Exit.UNAVAILABLE)
        file = self._cluster.file or self._load_file(_EMPTY)
        selected = select_nodes(file, records, self._observations.take_inventory(records.memberships))
        return Inquiry(partial(self._checkup.call_doctor().diagnose_workload, selected, order))

    def _unprotect(self, order: api.Unprotect, by: str) -> Inquiry:
        if self._checkup is None or (labels := self._checkup.labels) is None:
            raise Refusal("the leader has no Kubernetes connection", Exit.UNAVAILABLE)

        if self._disks is not None:
            self._disks.unprotect(order.workload)

        def dismiss() -> api.Done:
            labels.dismiss(order.workload)
            return api.Done()

        return Inquiry(dismiss)

    def _check_file(self, order: api.CheckDisks | api.Diagnose, by: str) -> Inquiry:
        """Compare a cluster file with the objects in Kubernetes. Nothing is changed."""
        kube, applied = self._kube, self._cluster.file
        if self._checkup is None or (kube is None and isinstance(order, api.CheckDisks)):
            raise Refusal("the leader has no Kubernetes connection", Exit.UNAVAILABLE)
        records, diagnose = self._cluster_state.records, self._checkup.call_doctor().diagnose
        inventory = self._observations.take_inventory(records.memberships)

        def read_and_check() -> Reply:  # reading a large file takes longer than the control loop may wait
            file = None if order.text else applied
            try:
                file = file or self._load_file(order.text or _EMPTY)
                file = select_nodes(file, records, inventory)
                cib = file.to_live_cib()
            except (ConfigError, UnknownAgent) as error:
                raise Refusal(f"the leader cannot use the file: {error}", Exit.CONFIG) from None
            diagnosis = diagnose(file, with_candidates=isinstance(order, api.Diagnose) and order.with_candidates)
            if isinstance(order, api.Diagnose):
                return diagnosis
            assert kube is not None
            disks = look(kube, cib, file.agents)
            unusable = [found.text for found in diagnosis.findings if found.code == VOLUME_UNUSABLE]
            others = [found.text for found in diagnosis.findings if found.code not in (VOLUME_UNUSABLE, "unprotected")]
            return api.DiskFindings((*disks.problems, *unusable), (*disks.notes, *others))

        return Inquiry(read_and_check)

    # --- history -----------------------------------------------------------------------------------------------------

    def _cleanup(self, order: api.Cleanup, by: str) -> api.Cleaned:
        """As `crm_resource --cleanup`: forget failures, and what is recorded of resources that had any."""
        ends_warnings = not (order.node or order.everything)
        workloads = self._disks.clean_up(order.resource) if self._disks and ends_warnings else []
        cleaned = [f"the warning about the old disk of {name}" for name in workloads]
        if cleaned and (order.resource or self._cluster.configuration is None):
            return api.Cleaned(tuple(cleaned))
        if self._cluster.configuration is None:
            raise Refusal(NOTHING_CONFIGURED, Exit.CONFIG)
        wanted = {order.resource}  # a primitive, one instance of a set, or what is on record alone
        recorded = {entry.id for node in self._nodes() for entry in self._cluster_state.state(node).resources}
        orphans = (recorded | set(map(base_of, recorded))) - set(self._ids())
        if order.resource and order.resource not in {*self._cluster.configured.primitives, *orphans}:
            wanted = {r.id for r in self._primitives_of(order.resource)}
        nodes = [self._node(order.node)] if order.node else self._nodes()
        for node in nodes:
            state = self._cluster_state.state(node)
            failed = {h.id for h in state.resources if any(op.is_last_failure for op in h.ops)}
            known = {entry.id for entry in state.resources} if order.everything else failed
            for resource in sorted(known | history.fail_counts(state).keys()):
                if not order.resource or wanted & {resource, base_of(resource)}:
                    if order.resource:
                        self._start_records.abandon(node, resource)
                    self._start_records.forget(node, resource)
                    cleaned.append(f"{resource} on {node}")
        if not (order.resource or order.node):
            self._cluster_state.note_cleanup(self._now())
        self._fences.note_change(self._now())
        self._waiting.forget()
        self._transitions.reschedule(f"{by} cleaned up")
        return api.Cleaned(tuple(cleaned))

    # --- overrides ---------------------------------------------------------------------------------------------------

    def _move(self, order: api.Move, by: str) -> api.Constrained:
        self._resource(order.resource)
        self._staying_node(order.node)
        if not (order.role or order.anyway) and self._sets.is_replicated(order.resource):
            names = self._cluster.names
            name, ban = names.of(order.resource), names.command("ban", order.resource, "NODE")
            text = (
                f"all instances of {name} would be stopped for that. Nothing was changed; `--promoted` moves the role, "
                f"{ban} the instance there, `--anyway` all of them"
            )
            raise Refusal(text, Exit.USAGE)
        if order.role == PROMOTED and not order.anyway and self._sets.is_replicated(order.resource):
            self._sets.require_successor(order.resource, order.node)
        return self._orders.move(order, by)

    def _ban(self, order: api.Ban, by: str) -> api.Constrained:
        self._resource(order.resource)
        self._node(order.node)
        if not (order.role or order.anyway) and self._sets.is_replicated(order.resource):
            self._sets.refuse_if_writes_would_wait(order.node, order.resource)
        return self._orders.ban(order, by)

    def _clear(self, order: api.Clear, by: str) -> api.Cleared:
        resource = self._resource(order.resource)
        node = self._node(order.node) if order.node else ""
        before = self._cluster_state.overrides
        after = before.clear(resource, node)
        self._override(order, by, after)
        return api.Cleared(tuple(sorted(before.locations.keys() - after.locations.keys())))

    def _standby(self, order: api.Standby, by: str) -> api.Done:
        node = self._staying_node(order.node)
        value = "on" if order.on else taken_back(self._sets_of(node), "standby", "off")
        wanted = self._cluster_state.overrides.node_attribute(node, "standby", value)
        if order.on and not order.anyway:
            self._orders.refuse_to_part_from_unmanaged(wanted, "`--anyway` forces the other resources to stop")
            self._sets.refuse_if_writes_would_wait(node)
            self._orders.refuse_beside_foreign_pods(f"the resources on {node}", wanted, "`--anyway` forces the stop")
        self._override(order, by, wanted)
        return api.Done()

    def _check_drain(self, order: api.CheckDrain, by: str) -> api.StartObstacles:
        return api.StartObstacles(self._replacements.find_obstacles(api.Standby(self._node(order.node), on=True)))

    def _sets_of(self, node: str) -> tuple[NvSet, ...]:
        """A node's attributes in the cluster file; without a node the cluster's options there."""
        assert self._cluster.configuration is not None
        if not node:
            return self._cluster.configuration.options
        return next((one.attributes for one in self._cluster.configuration.nodes if one.name == node), ())

    def _maintenance(self, order: api.Maintenance, by: str) -> api.Done:
        overrides = self._cluster_state.overrides
        if order.node:
            node = self._node(order.node)
            value = "true" if order.on else taken_back(self._sets_of(node), "maintenance", "false")
            self._override(order, by, overrides.node_attribute(node, "maintenance", value))
        else:
            value = "true" if order.on else taken_back(self._sets_of(""), "maintenance-mode", "false")
            self._override(order, by, overrides.option("maintenance-mode", value))
        return api.Done()

    def _target_role(self, order: api.TargetRole, by: str) -> api.Overridden:
        role = order.role
        if role not in (None, "Stopped", "Started", "Unpromoted", "Promoted"):
            raise Refusal(f"{role!r} is not a role; roles are Stopped, Started, Unpromoted and Promoted", Exit.USAGE)
        resource = self._resource(order.resource)
        if role is not None and any(r.agent.standard == "stonith" for r in self._primitives_of(resource)):
            raise Refusal(
                f"{resource} represents fencing and does not run anywhere, so its role has no effect. To stop using a "
                "device, remove it from its level in the cluster file; to pause fencing, use `hamgr maintenance on`; "
                "to disable fencing, set fencing-enabled: false",
                Exit.ERROR,
            )
        return self._orders.set_target_role(order, by)

    def _manage(self, order: api.Manage, by: str) -> api.Overridden:
        resource = self._resource(order.resource)
        if not order.on:
            self._sets.refuse_to_unmanage_follower(resource)
        return self._orders.manage(order, by)

    def _accept_warning(self, order: api.AcceptWarning, by: str) -> api.Done:
        self._resource(order.resource)
        if order.code not in acceptance.ACCEPTABLE:
            raise Refusal(f"the warning {order.code} cannot be accepted", Exit.USAGE)
        name, value = acceptance.make_meta(order.code, order.tables)
        self._override(order, by, self._cluster_state.overrides.resource_meta(order.resource, name, value))
        return api.Done()

    def _override(self, order: api.Request[Any], by: str, overrides: Any) -> None:
        self._orders.take(order.kind, by, overrides)

    def _restart(self, order: api.Restart, by: str) -> api.Done:
        name = order.resource
        self._resource(name)
        is_set = self._sets.is_replicated(name)
        stopped = self._cluster_state.overrides.resource_meta(name, "target-role", "Stopped")
        what = f"{'an instance of ' if is_set else ''}{self._cluster.names.of(name)}"
        self._orders.refuse_beside_foreign_pods(what, stopped, "`hamgr status` warns of it until then")
        done = self._sets.restart(name, by) if is_set else self._orders.restart(order, by)
        explain_restart(self._recorder, order, by)
        return done

    def _set_attribute(self, order: api.SetAttribute, by: str) -> api.Done:
        self._node(order.node)
        return self._orders.set_attribute(order, by)

    def _ask_rest(self, order: api.AskRest, by: str) -> api.Rest:
        fenced = list(dict.fromkeys((*(record.target.node for record in self._fences.running), *self._lost_nodes.due)))
        waiting, failed = self._waiting.list_reasons(), self._waiting.failed.values()
        seeded, last = self._sets.being_seeded(), self._waiting.last_order
        new = (*self._waiting.news(), *(name for name in seeded if last == api.Reseed(name)))
        new += self._refusals.news(self._waiting.ordered_at)
        if last is None:  # a cluster file is in force only once nothing is blocked
            new += tuple(self._start_checks.obstacles)
        else:
            new += self._start_checks.list_newly_blocked(self._waiting.ordered_at)
        waiting = seeded | self._refusals.promotions | self._start_checks.obstacles | waiting
        busy = doing(self._transitions, fenced) or ", ".join(self._start_checks.unfinished_starts)
        return api.Rest(busy, waiting, new, tuple(failed), self._status_lags())

    # --- what agents do ----------------------------------------------------------------------------------------------

    def _debug(self, order: api.Debug, by: str) -> Following:
        self._resource(order.resource)
        if order.node:
            self._node(order.node)
        return Following(self._debugging.perform(order, by))

    def _trace(self, order: api.Trace, by: str) -> Following:
        self._resource(order.resource)
        return Following(self._debugging.trace(order))

    def _drill(self, order: api.Drill, by: str) -> Inquiry:
        if order.fault == "node":
            self._node(order.target)
            self._levels(order.target, order.level)
        elif order.fault != "leader" and not find_protected_target(
            self._cluster, self._cluster_state, self._observations, self._protection, order.target
        ):
            self._resource(order.target)
        return Inquiry(self._drills.strike(order, by))

    # --- checking ----------------------------------------------------------------------------------------------------

    def _nodes(self) -> list[str]:
        return list(self._cluster.nodes)

    def _node(self, node: str) -> str:
        if node not in self._nodes():
            raise Refusal(unknown("node", node, self._nodes()), Exit.NO_HOST)
        return node

    def _staying_node(self, node: str) -> str:
        """A node that something may be sent to."""
        if self._node(node) in self._cluster.leaving:
            text = f"node {node} is not in the cluster file any more: it is only kept until nothing runs there"
            raise Refusal(text, Exit.NO_HOST)
        return node

    def _resource(self, name: str) -> str:
        """The name, if a resource or a member of one has it. Raises Refusal."""
        assert self._cluster.configuration is not None
        for top in self._cluster.configuration.resources:
            if name in {resource.id for resource in tree(top)}:
                return name
        workloads = [each.id for each in self._catalog.list_workloads()] if self._catalog else []
        raise Refusal(explain_unknown_resource(name, self._ids(), workloads), Exit.NO_OBJECT)

    def _primitives_of(self, name: str) -> list[Primitive]:
        self._resource(name)
        assert self._cluster.configuration is not None
        found = [r for top in self._cluster.configuration.resources for r in tree(top) if r.id == name]
        return [r for r in tree(found[0]) if isinstance(r, Primitive)]

    def _ids(self) -> list[str]:
        assert self._cluster.configuration is not None
        return [resource.id for top in self._cluster.configuration.resources for resource in tree(top)]


def _shortened(body: dict[str, Any]) -> dict[str, Any]:
    """A request's body for the log: without the most of a whole file in it, or a webhook's token."""
    body = {name: hide_url_tokens(value) if isinstance(value, str) else value for name, value in body.items()}
    return {
        name: f"{value[:_LOGGED]}..." if isinstance(value, str) and len(value) > _LOGGED else value
        for name, value in body.items()
    }


def _uses(levels: Iterable[LevelConfig], device: str) -> bool:
    return any(device in level.devices for level in levels)


def _level_answer(level: LevelConfig, by_driver: bool) -> api.TopologyLevel:
    return api.TopologyLevel(
        level=str(level.level),
        devices=tuple(level.devices),
        timeout_s=level.timeout_s,
        attempts=level.attempts,
        delay_s=level.delay.base_s,
        random_delay_s=level.delay.random_s,
        action=level.action,
        follows_driver=by_driver,
    )


def _as_answer(plan: Plan) -> api.FencePlan:
    levels = tuple(
        api.PlannedLevel(str(one.level), tuple(one.steps), one.proves, "" if one.unfit is None else str(one.unfit))
        for one in plan.levels
    )
    return api.FencePlan(plan.node, levels)


def _list(names: Any) -> str:
    return ", ".join(str(name) for name in names) or "none"


def taken_back(configured: Iterable[NvSet], name: str, value: str) -> str | None:
    """What takes an order back: nothing is left of it, unless the cluster file says the same, which `value` revokes."""
    return value if any(name == given for nvset in configured for given, _ in nvset.pairs) else None
