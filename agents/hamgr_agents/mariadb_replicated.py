"""The `mariadb-replicated` agent: an instance of a set of MariaDB servers, one of which takes writes.

Everything that it decides is in `hamgr_agents.replication`; here it is brought together with pods, Secrets, and what
the leader has on record. An instance starts read-only whoever starts it. Only `promote`, and the monitor of an instance
that is the master on record, make it writable, each behind the leader's gate.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from math import inf
from typing import Any, ClassVar

from hamgr.cib.instances import RELUCTANT, number_of
from hamgr.executor.agent import ActionContext, ActionResult
from hamgr.executor.metadata import Action, Metadata, Parameter
from hamgr.executor.ocf import RUNS, Ocf
from hamgr.executor.sets import (
    AILING,
    ALONE,
    FIT,
    PROMOTED,
    READS,
    SAVED,
    SEED,
    STATE,
    STOPPED,
    UNPROBED,
    UNSAFE,
    UNTENDED,
    UNWATCHED,
    WITNESS,
    WRITES,
    Peer,
    promotion_score,
)
from hamgr.kube.errors import Barred, Forbidden, KubeError, NotFound, Unavailable
from hamgr.kube.objects import (
    LABEL_CLUSTER,
    LABEL_INSTANCE,
    LABEL_RESOURCE,
    POD,
    PV,
    Obj,
    annotations_of,
    is_terminating,
    name_of,
    uid_of,
)
from hamgr.kube.pods import Judgment, PodState, address_of, delete_gracefully, has_ended, judge_pod, node_of
from hamgr.kube.volumes import UnusableVolume, before_scaling, volume_of
from hamgr_agents.mariadb import PASSWORD_VARIABLES, SQL_PARAMETERS, MariaDbAgent, port_of
from hamgr_agents.monitoring import ailing
from hamgr_agents.observation import Due, access, is_blind, volume_behind, waiting
from hamgr_agents.pod import PARAMETERS
from hamgr_agents.pod_template import ANNOTATION_DONORS, TemplateError, TemplateNotThere, secret_behind
from hamgr_agents.replication import drift
from hamgr_agents.replication.accounts import keep_replica_account
from hamgr_agents.replication.group import Away, Group, NoPod, Terms
from hamgr_agents.replication.gtid import new_mark
from hamgr_agents.replication.instance_pod import (
    CERTIFICATES,
    EMPTY,
    NOBODY,
    PREPARE,
    REPLACED,
    SEEDED,
    Account,
    Instance,
    Server,
    certificates_of,
    data_claim,
    reports_as,
    with_instance,
)
from hamgr_agents.replication.ledger import Entry, entry_for
from hamgr_agents.replication.promotion import (
    Refused,
    SetBack,
    StillApplying,
    check_successor,
    demote,
    note_events,
    promote,
)
from hamgr_agents.replication.record import SetRecord, from_json
from hamgr_agents.replication.settings import replica_account
from hamgr_agents.replication.sidecar import Sidecar, copy_progress, ledger_entry
from hamgr_agents.replication.steps import NotYet, read_certificates, set_events
from hamgr_agents.replication.tending import TURN_S, Since, State, stop_reconnecting, tend_master, tend_replica
from hamgr_agents.replication.view import Seen, look, replication, still_receives
from hamgr_agents.sql import (
    Login,
    Session,
    authorities,
    end_late_session,
    is_not_allowed,
    is_refused_login,
    is_silence,
    said,
    writing,
)

_HEIR, _MASTER, _FIRST, _BEHIND, _NEVER = 2000, 1000, 10, 1, "-INFINITY"
_STUCK_S = 1.0  # a commit that has waited so long for a replica is not just on its way
_SECRET_S = 10.0  # how long a password is believed to be as it was read
_SECRET_AGAIN_S = 1.0  # to read it again; writes may wait meanwhile
_GIVES_WAY_S = 3.0  # for which a demoted master has the first claim to its role
_REFUSED_S = 60.0  # how long a refusal in favor of another instance counts, while that one runs
_COPY_S = 3.0  # what takes longer is a copy that may take hours
_START_S = 120.0
_LEDGER_S = 30.0  # until a sidecar that has not answered is asked again
_BUSY_S = 10.0  # for which a sidecar that does not answer is taken to be writing the ledger
_EMPTY_S = 60.0  # for which a disk is believed to be empty: somebody may restore a backup onto it
_HOUR_S = 3600.0
_COMES_UP = (PodState.STARTING, PodState.UNREADY)  # the latter as soon as a container has begun that prepares

_SET_PARAMETERS = (
    Parameter(
        "replica_user",
        "Account by which replicas log in at the master. No two sets may have the same one with the same password. "
        "Default: hamgr_replica_ and eight digits of a hash of cluster, namespace and resource.",
    ),
    Parameter("replica_secret", "Secret with its password", required=True),
    Parameter("replica_secret_key", "Key of that password in the Secret", default="password"),
    Parameter(
        "on_replica_loss",
        "What the master does when no replica acknowledges any more. degrade: it goes on alone; block: writes wait.",
        type="select",
        default="degrade",
        choices=("degrade", "block"),
        reloadable=True,
    ),
    Parameter(
        "replica_patience",
        "For how long the last replica may be silent before the master goes on alone",
        type="duration",
        default="1500ms",
        reloadable=True,
    ),
    Parameter(
        "max_lag",
        "A replica further behind serves no reads and is not promoted by choice",
        type="duration",
        default="10s",
        reloadable=True,
    ),
    Parameter(
        "switchover_timeout",
        "How long writes may wait in a switchover, before it is undone",
        type="duration",
        default="10s",
        reloadable=True,
    ),
    Parameter(
        "events", "Run scheduled events on the promoted instance", type="boolean", default="true", reloadable=True
    ),
    Parameter("log_bin", "Base name of the binary log. Of existing data: the one that they have.", default="mysql-bin"),
    Parameter("replica_threads", "Threads that apply transactions on a replica", type="integer", default="4"),
    Parameter("copy_port", "Port at which an instance gives others a copy of its data", type="integer", default="4444"),
    Parameter(
        "on_divergence",
        "A replica with transactions that the master never had. keep-out: it waits for `hamgr reseed`; reseed: it gets "
        "a copy of the others' data by itself. What it had alone is kept on its disk.",
        type="select",
        default="keep-out",
        choices=("keep-out", "reseed"),
        reloadable=True,
    ),
    Parameter(
        "tls_secret",
        "Secret with ca.crt, tls.crt and tls.key: replicas, copies of the data and hamgr come by TLS. Default: no TLS.",
    ),
    Parameter("container", "Name of the server's container in the template. Default: the first."),
)


@dataclass(frozen=True, slots=True)
class _Known:
    value: str
    until: float


@dataclass(frozen=True, slots=True)
class _Refusal:
    """That an instance was not promoted, in favor of the instance ``better``. until: on the context's clock.
    by_order: though an operator had accepted a loss. has_more: as in `recovery.Refuse`. promoted_by: it is over then,
    too, unless that instance is promoted."""

    better: int
    until: float
    by_order: bool = False
    has_more: bool = False
    promoted_by: float = inf


class ReplicatedMariaDbAgent(MariaDbAgent):
    """See the module."""

    metadata: ClassVar[Metadata] = Metadata(
        name="mariadb-replicated",
        version="1.0",
        shortdesc="Runs MariaDB servers that replicate, one of which takes writes",
        longdesc=(
            "The instances of a promotable, globally-unique clone, each with a claim of its own (claim: "
            "data-mariadb-{instance}). A write is acknowledged when a replica has it as well. After a failure the "
            "instance is promoted, or the disk brought back, that has all that was acknowledged."
        ),
        parameters=(*PARAMETERS, *SQL_PARAMETERS, *_SET_PARAMETERS),
        actions=(
            Action("start", timeout_s=120),
            Action("stop", timeout_s=90),
            Action("monitor", timeout_s=20, interval_s=2),
            Action("monitor", timeout_s=20, interval_s=1, role="Promoted"),
            Action("promote", timeout_s=60),
            Action("demote", timeout_s=30),
            Action("notify", timeout_s=20),
            Action("reload-agent", timeout_s=20),
            Action("validate-all", timeout_s=20),
            Action("meta-data", timeout_s=5),
        ),
        exactly_one_of=(("template", "template_from", "image"),),
    )

    def __init__(self) -> None:
        super().__init__()
        self._since = Since()
        self._guard = threading.Lock()
        self._passwords: dict[tuple[str, str, str], _Known] = {}
        self._gave_way: set[str] = set()  # instances, since one of their set was last seen promoted
        self._refused: dict[str, _Refusal] = {}
        self._applying: dict[str, float] = {}
        self._preparations: dict[str, tuple[str, object, float, float]] = {}  # instance: pod, run, and as `_prepared`
        self._in_vain: dict[str, _Known] = {}  # instance: as `_copying`, of a pod that has found no donor
        self._unseen: dict[str, float] = {}  # instance: since when nobody could look at its server
        self._ledger: dict[str, tuple[str, _Known]] = {}  # instance: the entry that was asked for last
        self._diverged: dict[str, Entry] = {}  # instance: the last entry of what it has written itself
        self._events: dict[str, bool | None] = {}  # instance: `events` as it was reloaded; None: its server has it
        self._certificates: dict[str, float] = {}  # instance: when its server has read its own last

    # -- its pod -------------------------------------------------------------------------------------------------

    def start(self, ctx: ActionContext) -> ActionResult:
        """OK once the server answers, or while a copy of the data is made that takes longer: read-only in any case."""
        if (waits := self._why_not_begin(ctx)) is not None:
            return waits
        result = super().start(ctx)
        if result.rc is not Ocf.OK:
            return result
        return self._copied(ctx) or self._tended(ctx, result)

    def may_start(self, ctx: ActionContext) -> ActionResult:
        """Also: there is data to be copied, or this is the first instance."""
        return self._why_not_begin(ctx) or super().may_start(ctx)

    def _why_not_begin(self, ctx: ActionContext) -> ActionResult | None:
        try:
            found = ctx.record.read()
            record = before = from_json(found)
        except ValueError as error:
            return waiting(str(error))
        is_void = _has_lost_all_disks(ctx, record)  # what is on record speaks of data that are nowhere
        if (record.master is None or record.anew or is_void) and (former := self._former(ctx)):
            ours = {LABEL_CLUSTER: ctx.cluster, LABEL_RESOURCE: former}
            if any(not has_ended(pod) for pod in access(ctx).cache.list(POD, labels=ours)):
                told = f"its data are those of {former}, of which something still runs"
                return waiting(told)
            ctx.record.take_over(former, found)
            record = before = from_json(ctx.record.read())
            is_void = _has_lost_all_disks(ctx, record)
        numbers = {peer.number for peer in ctx.peers}
        if is_void or (before.anew and before.master not in numbers):
            anew = before.begun_anew(numbers, new_mark()).to_json()
            record = from_json(ctx.record.update(lambda now: anew if from_json(now) == before else now))
        if ctx.number != (record.master or 0) and (record.master is None or record.anew):
            first = ctx.instance.replace(f":{ctx.number}", f":{record.master or 0}")
            return waiting(f"{first} is promoted first: its data are the set's")
        return None

    def _former(self, ctx: ActionContext) -> str:
        """The set whose instance of the same number has had this one's disk: what it was called before it was renamed.
        Empty: there is none. Raises KubeError."""
        disk = self._own_disk(ctx)
        had = (name for name, value in ctx.record.others().items() if _has_had(value, ctx.number or 0, disk))
        return next(had, "") if disk else ""

    def _own_disk(self, ctx: ActionContext) -> str:
        """Which disk its claim has now; empty: not known. Raises KubeError."""
        try:
            claim = data_claim(self._template(ctx)["spec"], ctx.text("container"))
            return volume_behind(ctx, ctx.text("namespace"), claim).unique_name
        except (TemplateError, NotFound, UnusableVolume):  # what is wrong with that, the start itself tells
            return ""

    def _replaced(self, ctx: ActionContext, record: SetRecord) -> str:
        """By which failover the data on its disk have ceased to be the master's; empty: they have not. What another
        disk has beyond that, a snapshot of the new master's say, is the set's. Raises KubeError."""
        number = ctx.number or 0
        failover = record.replaced.get(number, "")
        is_another = failover and number in record.disks and not record.has_its_disk(number, self._own_disk(ctx))
        return "" if is_another else failover

    def check_workload(self, ctx: ActionContext, workload: Obj) -> None:
        """No set begins on claims that their StatefulSet may delete. To refuse one that has begun would keep no claim,
        and cost its failover."""
        if (first := before_scaling(workload)) and not _has_begun(ctx):
            raise TemplateNotThere(f"StatefulSet {name_of(workload)} lends no template to a set: {first}hamgr runs it")

    def _completed(self, ctx: ActionContext, template: Obj) -> Obj:
        try:
            record, number = from_json(ctx.record.read()), ctx.number or 0
        except ValueError as error:
            raise TemplateNotThere(str(error)) from error
        named = (ctx.text("secret"), ctx.text("secret_key")) if ctx.text("secret") else None
        admin = named or secret_behind(template, PASSWORD_VARIABLES) or ("", "")
        server = Server(
            admin=Account(ctx.text("user"), *admin),
            replica=Account(_replica_user(ctx), ctx.text("replica_secret"), ctx.text("replica_secret_key")),
            port=port_of(ctx),
            copy_port=_copy_port(ctx),
            log=ctx.text("log_bin"),
            threads=ctx.integer("replica_threads") or 0,
            container=ctx.text("container"),
            tls=ctx.text("tls_secret"),
        )
        donors = [_donor_at(ctx, peer.pod_ip) for peer in _donors(ctx, record)]
        if record.master is not None and not donors and not (record.anew and record.master == number):
            donors = [NOBODY]  # an empty disk must not become an empty database beside one that has data
        return with_instance(
            template, Instance(number, self._replaced(ctx, record), _seed(ctx, record), donors), server
        )

    def park(self, ctx: ActionContext) -> ActionResult:
        """Refused while something is to be done to the data once: a parked pod starts at some time later, when that may
        take back or replace what was acknowledged since."""
        try:
            record = from_json(ctx.record.read())
        except ValueError as error:
            return ActionResult(Ocf.ERR_GENERIC, f"{ctx.instance} is not parked: {error}")
        if ctx.number in record.replaced or _seed(ctx, record):
            return ActionResult(Ocf.ERR_GENERIC, f"{ctx.instance} is not parked: it has to follow the master first")
        return super().park(ctx)

    def _progress(self, ctx: ActionContext, pod: Obj, judged: Judgment) -> ActionResult | Due | str:
        try:
            replaced = self._replaced(ctx, from_json(ctx.record.read()))
        except ValueError as error:
            return Due(str(error), self.recheck_s, outside=True)
        if judged.state in _COMES_UP and replaced and _replaced_by(pod) != replaced:
            # Once its server has started as that of a master, what only it has written is no longer taken back.
            delete_gracefully(access(ctx).kube, pod)
            return f"another instance was promoted while {ctx.instance} was started: its pod is made anew"
        if self._is_without_donor(ctx, pod):
            in_vain = self._copying(ctx, pod)
            with self._guard:
                self._in_vain[ctx.instance] = _Known(in_vain, ctx.clock() + _EMPTY_S)
            delete_gracefully(access(ctx).kube, pod)  # another node would not help it, and it learns of no donor
            return f"pod {name_of(pod)} has to go first: {_why_no_data(pod)}"
        with self._guard:
            self._in_vain.pop(ctx.instance, None)  # it may get its copy, and soon have the only one
        if judged.state in _COMES_UP and _is_prepared(pod):
            began, _ = self._prepared(ctx, pod)
            # The monitor looks after it from then on: while a start goes on, nothing else is decided, no fence either.
            if ctx.clock() - began >= _COPY_S or ctx.left_s() < _COPY_S:
                return ActionResult(Ocf.OK, "a copy of the data is still being made")
        return super()._progress(ctx, pod, judged)

    def _missing(self, ctx: ActionContext, pod: Obj) -> str:
        """Also: data."""
        with self._guard:
            tried = self._in_vain.get(ctx.instance)
        if tried and tried.until > ctx.clock() and tried.value == self._copying(ctx, pod):
            return _why_no_data(pod)
        return super()._missing(ctx, pod)

    def _copying(self, ctx: ActionContext, pod: Obj) -> str:
        """From whom a pod would copy, and to which disk. A donor may be back at its old address. Raises KubeError."""
        return f"{_donors_of(pod)}, of which {sorted(self._running_donors(ctx, pod))} run, to {self._own_disk(ctx)}"

    def _running_donors(self, ctx: ActionContext, pod: Obj) -> set[str]:
        """Of those whom a pod was told to ask."""
        running = (each for peer in ctx.peers if not peer.lost for each in self._running(ctx, peer.number))
        return {_donor_at(ctx, address_of(each)) for each in running}.intersection(_donors_of(pod).split())

    def _is_without_donor(self, ctx: ActionContext, pod: Obj) -> bool:
        """Whether the pod has not got its data, and none of those runs whom it was told to ask."""
        code, donors = _preparation_exit(pod), _donors_of(pod)
        if donors == NOBODY:
            return code == EMPTY
        return bool(code and donors) and not self._running_donors(ctx, pod)

    def _prepared(self, ctx: ActionContext, pod: Obj) -> tuple[float, float]:
        """When the pod's data were seen to be prepared, first and last; both are now where that has just begun."""
        now = ctx.clock()
        with self._guard:
            uid, run, first, last = self._preparations.get(ctx.instance, ("", None, now, now))
            running = _preparation(pod)
            if uid != uid_of(pod) or running not in (None, run):  # it runs again when the pod's sandbox is made anew
                first = last = now
            if running is not None:
                run, last = running, now
            self._preparations[ctx.instance] = uid_of(pod), run, first, last
        return first, last

    def _copied(self, ctx: ActionContext) -> ActionResult | None:
        """What is to be said of an instance whose server is not up yet, since it gets a copy of the data, or takes back
        what it has written as the master; None: it does neither."""
        pod = self._our_pod(ctx)
        if pod is None or not self._is_copied(ctx, pod):
            return None
        far = copy_progress(address_of(pod), _copy_port(ctx)) if address_of(pod) and _is_prepared(pod) else ""
        rejoins = _replaced_by(pod) and not (far or _told_to_prepare(pod, SEEDED))
        told = "it was the master, and recovers as a replica" if rejoins else "a copy of the data is being made"
        return ActionResult(Ocf.OK, told, attributes=_attributes(ctx, _NEVER, f"{told}: {far}" if far else told, told))

    def _is_copied(self, ctx: ActionContext, pod: Obj) -> bool:
        """Whether a copy of the data is being made, or was, and its server has still the time that any start has."""
        if judge_pod(pod).state not in _COMES_UP:
            return False
        first, last = self._prepared(ctx, pod)
        return _is_prepared(pod) or (last - first >= _COPY_S and ctx.clock() - last < _START_S)

    # -- its part ------------------------------------------------------------------------------------------------

    def monitor(self, ctx: ActionContext) -> ActionResult:
        """OK, or RUNNING_PROMOTED; each turn also has the instance follow, or its replicas be waited for. That takes
        no API server, and without it writes may wait."""
        try:
            if _role(ctx) != PROMOTED and (copied := self._copied(ctx)) is not None:
                return copied
            result = super().monitor(ctx)
        except Unavailable as error:
            if isinstance(error, Barred) or (answered := self._by_its_answer(ctx)) is None:
                raise
            result = answered
        if result.rc not in (Ocf.OK, Ocf.DEGRADED) or not result.heard:  # nobody knows more than what is on record
            if _role(ctx) == PROMOTED:
                return replace(result, rc=result.rc.promoted)
            why_down = result.attributes.get(f"{AILING}{ctx.name}")
            unfit = {**_unpromotable(ctx), **self._no_reads(ctx, why_down)} if why_down else {}
            return replace(result, attributes={**result.attributes, **unfit})
        tended = self._tended(ctx, replace(result, rc=Ocf.OK), probes=not ctx.interval_ms)
        if tended.rc is not Ocf.RUNNING_PROMOTED or tended.attributes.get(f"{UNTENDED}{ctx.instance}"):
            # No row is written to a replica, and of a master that nobody tends more than that is said.
            tended = replace(tended, attributes={**tended.attributes, f"{UNPROBED}{ctx.instance}": None})
        if result.rc is Ocf.OK or tended.rc is Ocf.FAILED_PROMOTED:
            return tended
        rc = result.rc.promoted if tended.rc is Ocf.RUNNING_PROMOTED else result.rc
        return replace(tended, rc=rc, reason=result.reason)

    def _by_its_answer(self, ctx: ActionContext) -> ActionResult | None:
        """A recurring monitor's result by the pod as it was seen last, if its server runs; None: nothing can be said.
        A failure is not found so: what was done about it would stop halfway."""
        here = (pod for pod in self._running(ctx, ctx.number or 0) if node_of(pod) == ctx.node)
        if not ctx.interval_ms or (pod := next(here, None)) is None or reports_as(pod) is None:
            return None
        answer = self.ask(ctx, pod)
        if not answer.heard or answer.trouble or answer.broken:
            return None
        result = self._patience.judge(ctx, pod, Judgment(PodState.READY), answer)
        return replace(result, attributes=ailing(ctx, None)) if result.rc in RUNS else None

    def is_master(self, ctx: ActionContext) -> bool:
        try:
            return from_json(ctx.record.read()).master == (ctx.number or 0)
        except ValueError:  # nobody is promoted then
            return False

    def is_stuck(self, ctx: ActionContext, session: Session, pod: Obj) -> bool:
        """Also a replica whose receiving thread waits for its disk: that keeps it from answering this."""
        if super().is_stuck(ctx, session, pod):
            return True
        replication(session)
        return False

    def takes_writes(self, session: Session) -> bool:
        """An instance that is not promoted is read-only, and nothing is written there but what it receives."""
        return not int(session.one("SELECT @@read_only"))

    def attributes(self, ctx: ActionContext, session: Session, pod: Obj) -> Mapping[str, str | None]:
        """None: hamgr gives the servers of a set their settings itself."""
        return {}

    def serves(self, ctx: ActionContext) -> ActionResult:
        """Only the promoted instance takes writes."""
        return super().serves(ctx) if _role(ctx) == PROMOTED else ActionResult(Ocf.NOT_RUNNING, "it takes no writes")

    def other_actions(self) -> Mapping[str, Callable[[ActionContext], ActionResult]]:
        """Also ``witness``."""
        return {**super().other_actions(), WITNESS: self.witness}

    def witness(self, ctx: ActionContext) -> ActionResult:
        """OK: this replica still receives from the promoted instance, whose node therefore lives."""
        import pymysql

        master = next((peer.pod_ip for peer in ctx.peers if peer.role == PROMOTED), "")
        try:
            login = self._locate(ctx, ctx.number or 0, ctx.instance)
            with Session(login) as session:
                receives = still_receives(session, master, port_of(ctx))
            if not receives and UNWATCHED not in ctx.meta:
                stop_reconnecting(login, access(ctx).kube.admit)
        except (pymysql.MySQLError, OSError, Away) as error:
            return ActionResult(Ocf.ERR_GENERIC, said(error))
        return ActionResult(Ocf.OK) if receives else ActionResult(Ocf.NOT_RUNNING, "nothing comes from the master")

    def notify(self, ctx: ActionContext) -> ActionResult:
        """After a promotion the others follow the new master at once, not at their next monitor."""
        about = ctx.meta.get("CRM_meta_notify_type"), ctx.meta.get("CRM_meta_notify_operation")
        return self._tended(ctx, ActionResult(Ocf.OK)) if about == ("post", "promote") else ActionResult(Ocf.OK)

    def reload_agent(self, ctx: ActionContext) -> ActionResult:
        """Of the reloadable parameters the server has to be told `events`. Should that fail, the monitor does it: a
        reload that fails would have the master restarted."""
        import pymysql

        if _role(ctx) == PROMOTED:
            with self._guard:
                self._events[ctx.instance] = ctx.flag("events")
            try:
                self._tell_events(ctx, self._group(ctx))
            except (pymysql.MySQLError, OSError, Away, ValueError, KeyError, KubeError) as error:
                return ActionResult(Ocf.OK, f"its event scheduler is left to the next monitor: {said(error)}")
        return super().reload_agent(ctx)

    def _tell_events(self, ctx: ActionContext, group: Group) -> None:
        """After a reload, and once in a term: the last leader may have died in one, or in a demotion, which switches
        the scheduler off first. Raises what sessions raise."""
        with self._guard:
            if self._events.get(ctx.instance, group.terms.events) != group.terms.events:
                return  # nothing is left, or this monitor is an old one
        with writing(group.locate(group.me), group.admit, TURN_S) as session:
            set_events(session, events=group.terms.events, disabled=group.record().disabled_events)
        with self._guard:
            self._events[ctx.instance] = None

    def _tended(self, ctx: ActionContext, result: ActionResult, *, probes: bool = False) -> ActionResult:
        """A turn of care for a server that answers; what hinders it is told, and is no failure of the resource."""
        import pymysql

        promoted, seen = _role(ctx) == PROMOTED, None
        try:
            group = self._group(ctx)
            login = group.locate(group.me)
            with Session(login) as session:
                end_late_session(session, group.admit)
                seen = look(session)
                changed = drift.drifted(session) if ctx.interval_ms else {}
            self._unseen.pop(ctx.instance, None)
            result = _set_back(ctx, group, changed, result) if ctx.interval_ms else result
            if ctx.interval_ms and not seen.waits_s and self._is_time_for_certificates(ctx):
                with writing(login, group.admit, TURN_S) as session:
                    read_certificates(session)
            writable = not seen.read_only
            if not ctx.interval_ms and writable:  # a probe only looks
                return replace(result, rc=Ocf.RUNNING_PROMOTED, attributes=_attributes(ctx, _MASTER, "", ""))
            record = group.record()
            if ctx.interval_ms and promoted and not writable and record.master == group.me:
                result = replace(result, reason=promote(group, time.monotonic() + ctx.left_s()).reason, acted=True)
                writable = True
            if writable:
                is_left = bool(result.attributes.get(f"{UNSAFE}{ctx.instance}"))
                state = tend_master(group, self._since, may_not_wait=is_left and drift.may_acknowledge_alone(changed))
                with writing(login, group.admit, TURN_S) as session:
                    account, password = group.terms.account, group.terms.password
                    keep_replica_account(session, account, password, tls=group.all_have_tls())
                    note_events(group, session, seen)
                self._tell_events(ctx, group)
                writes = state.writes or (
                    "for space on its disk, at which it looks once a minute" if seen.without_space else ""
                )
                attributes = {**_attributes(ctx, _MASTER, state.told, "yes"), **_writes(ctx, writes)}
                attributes[f"{ALONE}{ctx.instance}"] = "yes" if state.alone else None
                reason = result.reason or state.told
                attributes |= {**result.attributes, **_unsafe(ctx, result, state)}
                # Whoever has to accept a loss wants to know since when.
                acted = result.acted or (state.alone and not record.alone and bool(group.record().alone))
                return replace(result, rc=Ocf.RUNNING_PROMOTED, reason=reason, attributes=attributes, acted=acted)
            state = tend_replica(group, self._since)
        except Unavailable:  # nothing can be said then
            raise
        except SetBack as error:  # in its pod: while it has the role, no order and no replica could take that
            return replace(result, rc=Ocf.FAILED_PROMOTED, reason=str(error))
        except (pymysql.MySQLError, OSError, Away, NotYet, Refused, ValueError, KeyError, KubeError) as error:
            if probes and seen is None and self.is_master(ctx):
                # After a refresh nothing else says so, and its clients would be cut off.
                promoted, result = True, replace(result, attributes=promotion_score(ctx.instance, _MASTER))
            rc = Ocf.RUNNING_PROMOTED if promoted else Ocf.OK
            waits = _writes(ctx, _why_stuck(seen), untended=said(error)) if promoted else _writes(ctx, "")
            reads = self._no_reads(ctx, said(error)) if seen is None and not promoted else {}
            hangs = seen is None and isinstance(error, pymysql.MySQLError | OSError) and is_silence(error)
            score = _unpromotable(ctx) if hangs and ctx.interval_ms and not promoted else {}
            attributes = {**result.attributes, **_state(ctx, said(error)), **waits, **reads, **score}
            return replace(result, rc=rc, reason=result.reason if result.acted else said(error), attributes=attributes)
        attributes = dict(_attributes(ctx, self._score(ctx, record, state), state.told, state.reads))
        may_replace = (ctx.text("on_divergence") == "reseed" and not state.older) or "order_reseed" in ctx.meta
        saved = self._saved(ctx, state, group.terms.password) if ctx.interval_ms else None
        if saved is not None and (state.stranded or (state.apart and may_replace)):
            attributes[f"{SEED}{ctx.instance}"] = state.told
        if saved:
            attributes[f"{SAVED}{ctx.instance}"] = saved
        reason = result.reason if result.acted else state.told
        return replace(result, reason=reason, attributes={**attributes, **result.attributes})

    def _no_reads(self, ctx: ActionContext, why: str) -> dict[str, str | None]:
        """Of a replica that lets hamgr not look: after `max_lag` it may be further behind than that."""
        lasts_s = ctx.clock() - self._unseen.setdefault(ctx.instance, ctx.clock())
        told = f"nobody can see how far behind it is: {why}"
        return {f"{READS}{ctx.instance}": told} if lasts_s > ctx.seconds("max_lag") else {}

    def _saved(self, ctx: ActionContext, state: State, key: str) -> str | None:
        """What the divergence ledger has of a replica that is kept out, or of a master that was replaced; empty:
        nothing, or it cannot be told. None: it is being written, which a restart would cut short."""
        pod = next(self._running(ctx, ctx.number or 0), None)
        if pod is None or not (state.apart or _replaced_by(pod)):
            return ""
        name = f"replaced-{_replaced_by(pod).partition('@')[0]}"
        own, beyond = None, None
        with self._guard:
            if state.apart:
                own = entry_for(self._diverged.get(ctx.instance), uid_of(pod), state.apart, ctx.clock())
                self._diverged[ctx.instance], name, beyond = own, own.name, state.masters.joined(own.before)
            of, known = self._ledger.get(ctx.instance, ("", _Known("", 0.0)))
        if of == name and known.until > ctx.clock() and (own is None or own.written is not None):
            return known.value
        silent = f"the sidecar of pod {uid_of(pod)} is silent about {name}"
        try:
            entry = ledger_entry(self._sidecar(ctx, pod, key), name, beyond)
            self._since(silent, False)
            if entry is None:
                return None
            known = _Known(entry, inf)
        except (OSError, ValueError, KeyError, KubeError) as error:
            if isinstance(error, TimeoutError) and self._since(silent, True) < _BUSY_S:
                return None
            ctx.log.warning("ledger_not_read", error=said(error))
            known = _Known("", ctx.clock() + _LEDGER_S)
        with self._guard:
            self._ledger[ctx.instance] = name, known
            if own is not None:
                own.written = known.until == inf
        return known.value

    def _sidecar(self, ctx: ActionContext, pod: Obj, key: str) -> Sidecar:
        """Raises as `secret_value`."""
        plain, secret = Sidecar(address_of(pod), _copy_port(ctx), key), certificates_of(pod)
        if not secret:
            return plain
        ca, *identity = (self.secret_value(ctx, secret, name) for name in ("ca.crt", "tls.crt", "tls.key"))
        return replace(plain, ca=authorities(ca), identity="\n".join(identity))

    def _is_time_for_certificates(self, ctx: ActionContext) -> bool:
        """Whether the server is to read its certificates again: long before they expire others are in their Secret."""
        now = ctx.clock()
        with self._guard:
            if not ctx.text("tls_secret") or now - self._certificates.get(ctx.instance, -_HOUR_S) < _HOUR_S:
                return False
            self._certificates[ctx.instance] = now
        return True

    def _score(self, ctx: ActionContext, record: SetRecord, state: State) -> int | str | None:
        """How gladly the instance is promoted, as the scheduler reads it. One that refuses says so when it is asked."""
        by_order = bool(self._accepted_by(ctx))
        if record.master is None and not by_order:
            return _FIRST if ctx.number == 0 else None
        if self._is_refused(ctx):
            return _NEVER
        if by_order and ctx.meta["order_successor"] != ctx.instance:  # the order's location is not on its node
            return _HEIR
        if record.master == ctx.number:
            return _MASTER
        if state.broken and not by_order:  # the scheduler asks nobody with _NEVER, whatever was ordered
            return _NEVER
        if not state.fit:
            return _BEHIND
        return RELUCTANT if self._may_lack_writes(ctx, record) else FIT

    def _may_lack_writes(self, ctx: ActionContext, record: SetRecord) -> bool:
        """Whether nobody is promoted, and the last master has gone on alone or this one has given way to another. That
        holds while the other one is down: it may be on its way to the only node where the role can be."""
        with self._guard:
            if any(peer.role == PROMOTED and not peer.lost for peer in ctx.peers):
                self._gave_way.discard(ctx.instance)
                return False
            gave_way = ctx.instance in self._gave_way
        is_handed_over = record.handover is not None and time.time() < record.handover.until
        return gave_way or (bool(record.alone) and not is_handed_over)

    def _accepted_by(self, ctx: ActionContext) -> str:
        """Who accepts what this instance's promotion loses; empty: nobody. An order is for one instance, and passes
        only to one that has all of its transactions, and more."""
        successor = ctx.meta.get("order_successor", "")
        with self._guard:
            refusal = self._refused.get(successor)
        is_heir = refusal is not None and refusal.by_order and refusal.has_more and refusal.better == ctx.number
        return ctx.meta.get("order_accept_loss", "") if successor == ctx.instance or is_heir else ""

    def _is_refused(self, ctx: ActionContext) -> bool:
        """Whether another instance is to be promoted in this one's place: one that has since gone is no better."""
        with self._guard:
            refusal = self._refused.get(ctx.instance)
            if refusal is not None and not ctx.meta.get("order_successor"):  # the next order is judged anew
                refusal = self._refused[ctx.instance] = replace(refusal, by_order=False)
        if refusal is None or (self._accepted_by(ctx) and not refusal.by_order):
            return False
        is_promoted = any(peer.role == PROMOTED for peer in ctx.peers if peer.number == refusal.better)
        until = refusal.until if is_promoted else min(refusal.until, refusal.promoted_by)
        if until > ctx.clock() and self._is_up(ctx, refusal.better):
            return True
        with self._guard:
            self._refused.pop(ctx.instance, None)
        return False

    def promote(self, ctx: ActionContext) -> ActionResult:
        """Promoted, or not: then the reason names who is, or what is awaited."""
        import pymysql

        accepted_by = self._accepted_by(ctx)
        with self._guard:
            patient = self._applying.get(ctx.instance, 0.0) > ctx.clock()
        try:
            done = promote(self._group(ctx), time.monotonic() + ctx.left_s(), accepted_by, patient=patient)
        except StillApplying as error:  # next time beside the start of the old master's disk
            with self._guard:
                self._applying[ctx.instance] = ctx.clock() + _REFUSED_S
            return waiting(str(error))
        except Refused as error:
            return self._not_promoted(ctx, error, accepted_by)
        except NotYet as error:
            return self._not_promoted(ctx, Refused(f"{ctx.instance} is not promoted: {error}"), accepted_by)
        except (pymysql.MySQLError, OSError, Away, ValueError, KeyError, NotFound, Forbidden) as error:
            if why := self._why_locked_out(ctx, error):
                return self._not_promoted(ctx, Refused(f"{ctx.instance} is not promoted: {why}"), accepted_by)
            return ActionResult(Ocf.ERR_GENERIC, f"{ctx.instance} cannot be promoted: {said(error)}")
        return ActionResult(Ocf.OK, done.reason, _attributes(ctx, _MASTER, "", "yes"), heard=True, has_all=done.has_all)

    def _not_promoted(self, ctx: ActionContext, refused: Refused, accepted_by: str) -> ActionResult:
        """It is asked again, unless another instance is to be promoted in its place."""
        better, promoted_by = refused.better, inf
        if better is None and not accepted_by:  # a constraint may keep the role from that one
            better, promoted_by = self._goes_first(ctx), ctx.clock() + _GIVES_WAY_S
        if better is None:
            return waiting(str(refused))
        until = ctx.clock() + _REFUSED_S
        with self._guard:
            self._refused[ctx.instance] = _Refusal(better, until, bool(accepted_by), refused.has_more, promoted_by)
            if refused.better is not None:
                self._gave_way.add(ctx.instance)
        scores = promotion_score(ctx.instance, _NEVER)
        return ActionResult(Ocf.ERR_GENERIC, str(refused), attributes=scores, waiting=True)

    def _goes_first(self, ctx: ActionContext) -> int | None:
        """Who could be promoted if the scheduler did not ask this instance: the one whose loss is accepted, since an
        order draws the role to all on its node; or a master that runs, and has waited in vain for its successor."""
        if successor := ctx.meta.get("order_successor"):
            return number_of(successor)
        try:
            record = from_json(ctx.record.read())
        except ValueError:
            return None
        if record.master is None or record.master == ctx.number or record.handover is None:
            return None
        return record.master if self._is_up(ctx, record.master) and time.time() >= record.handover.until else None

    def _is_up(self, ctx: ActionContext, number: int) -> bool:
        """Whether an instance has a pod that can be asked, on a node that is not lost."""
        return not any(peer.lost for peer in ctx.peers if peer.number == number) and any(self._running(ctx, number))

    def demote(self, ctx: ActionContext) -> ActionResult:
        """Read-only and without clients. When somebody else is to follow, all of that within one deadline."""
        result = self._demote(ctx)
        if result.rc is not Ocf.OK or result.heard:
            return result
        # The rest is left to its stop. As the master it could serve reads; now it would pass for a replica that can.
        return replace(result, attributes={f"{READS}{ctx.instance}": "it is about to be stopped"})

    def _demote(self, ctx: ActionContext) -> ActionResult:
        import pymysql

        if self._patience.hung(ctx):  # nobody is promoted before it is proved to run no more, as it still takes writes
            return ActionResult(
                Ocf.OK, "its disk does not answer, nor would its clients end: it is about to be stopped"
            )
        followers = set(ctx.meta.get("CRM_meta_notify_promote_resource", "").split()) - {ctx.instance}
        ordered_s = float(ctx.meta.get("order_switchover") or 0)
        handover_s = (ordered_s or ctx.seconds("switchover_timeout")) if followers else None
        stops = ctx.instance in ctx.meta.get("CRM_meta_notify_stop_resource", "").split()
        try:
            group = self._group(ctx)
            if not stops and "order_accept_loss" not in ctx.meta and group.record().master == group.me:
                for number in {peer.number for peer in ctx.peers if peer.instance in followers and peer.node}:
                    check_successor(group, number)
            demote(group, time.monotonic() + ctx.left_s(), handover_s=handover_s, stops=stops)
        except Refused as error:
            if handover_s is None:  # it is about to be stopped, which ends what could not be ended in SQL
                return ActionResult(Ocf.OK, str(error))
            return waiting(str(error))
        except (pymysql.MySQLError, OSError, Away, ValueError, KeyError, NotFound, Forbidden) as error:
            if stops and (isinstance(error, NoPod) or is_silence(error)):  # or it would fail a second time
                return ActionResult(Ocf.OK, f"{said(error)}: it is about to be stopped")
            if why := self._why_locked_out(ctx, error):
                # One that is about to be stopped may have failed; nobody is promoted before it runs no more.
                told = f"{ctx.instance} is not demoted: {why}"
                return ActionResult(Ocf.OK, told) if stops else waiting(told)
            rc = Ocf.NOT_RUNNING if isinstance(error, NoPod) else Ocf.ERR_GENERIC  # taken away: it has not broken down
            return ActionResult(rc, f"{ctx.instance} cannot be demoted: {said(error)}")
        return ActionResult(Ocf.OK, heard=True)

    # -- what the sequences work on ------------------------------------------------------------------------------

    def _why_locked_out(self, ctx: ActionContext, met: Exception) -> str:
        """After an error: why hamgr cannot log in at the instance, act there or read the set's record, which no
        restart would change; empty: it can."""
        if is_refused_login(met):
            return f"hamgr cannot log in: {said(met)}"
        if is_not_allowed(met):
            return f"hamgr's account lacks a privilege: {said(met)}"
        try:
            self._group(ctx).record()
            for pod in self._running(ctx, ctx.number or 0):
                self.login(ctx, pod)
        except Unavailable:  # the action is tried again
            raise
        except (KubeError, KeyError, ValueError) as error:
            return said(error)
        return ""

    def _group(self, ctx: ActionContext) -> Group:
        """Raises KubeError, KeyError and ValueError for a password that cannot be read."""
        names = {peer.number: peer.instance for peer in ctx.peers} | {ctx.number or 0: ctx.instance}
        active = {peer.number for peer in ctx.peers if peer.role != STOPPED or peer.unsure} | {ctx.number or 0}
        secret = self.secret_value(ctx, ctx.text("replica_secret"), ctx.text("replica_secret_key"))
        terms = Terms(
            account=_replica_user(ctx),
            password=secret,
            degrade=ctx.text("on_replica_loss") == "degrade",
            patience_s=ctx.seconds("replica_patience"),
            lag_s=ctx.seconds("max_lag"),
            events=ctx.flag("events"),
            ca=f"{CERTIFICATES}/ca.crt" if any(map(certificates_of, self._running(ctx, ctx.number or 0))) else "",
        )
        return Group(
            me=ctx.number or 0,
            names=names,
            gone=frozenset(names.keys() - active),
            lost=frozenset(peer.number for peer in ctx.peers if peer.lost),
            locate=lambda number: self._locate(ctx, number, names.get(number, f"instance {number}")),
            shared=ctx.record,
            admit=access(ctx).kube.admit,
            terms=terms,
            disk=lambda number: self._disk(ctx, number),
            seed=lambda number: next((_told_to_prepare(pod, SEEDED) for pod in self._running(ctx, number)), ""),
            resource=ctx.resource,
            node=ctx.node,
        )

    def _locate(self, ctx: ActionContext, number: int, name: str) -> Login:
        """Raises Away."""
        for pod in self._running(ctx, number):
            try:
                return self.login(ctx, pod)
            except (KubeError, KeyError, ValueError) as error:
                raise Away(f"{name} cannot be asked: {said(error)}") from error
        raise NoPod(f"{name} is being stopped or started, or its pod is gone")

    def _disk(self, ctx: ActionContext, number: int) -> str:
        """Which disk an instance has, whatever claim or PersistentVolume stands for it; empty: it runs nowhere, or that
        is not seen yet. Raises KubeError."""
        for pod in self._running(ctx, number):
            claim = data_claim(pod["spec"], ctx.text("container"))
            try:
                return volume_behind(ctx, ctx.text("namespace"), claim).unique_name
            except (NotFound, UnusableVolume):
                return ""
        return ""

    def _running(self, ctx: ActionContext, number: int) -> Iterator[Obj]:
        """An instance's pods that can be asked."""
        labels = {LABEL_CLUSTER: ctx.cluster, LABEL_RESOURCE: ctx.resource, LABEL_INSTANCE: str(number)}
        for pod in access(ctx).cache.list(POD, labels=labels):
            if address_of(pod) and not has_ended(pod) and not is_terminating(pod):
                yield pod

    def login(self, ctx: ActionContext, pod: Obj) -> Login:
        """By the certificates that the pod has, which may be older than the parameter. Raises as `secret_value`."""
        secret = certificates_of(pod)
        ca = authorities(self.secret_value(ctx, secret, "ca.crt")) if secret else ""
        return replace(super().login(ctx, pod), ca=ca, reports_as=reports_as(pod) if is_blind(ctx) else None)

    def secret_value(self, ctx: ActionContext, secret: str, key: str) -> str:
        """As it was in the last seconds, since a set asks each second; or before the API server went away."""
        where = (ctx.text("namespace"), secret, key)
        with self._guard:
            known = self._passwords.get(where)
        if known is not None and (known.until > ctx.clock() or is_blind(ctx)):
            return known.value
        asking = ctx if known is None else replace(ctx, kube=access(ctx).kube.within(_SECRET_AGAIN_S))
        try:
            value = super().secret_value(asking, secret, key)
        except Unavailable:
            if known is None:
                raise
            value = known.value
        with self._guard:
            self._passwords[where] = _Known(value, ctx.clock() + _SECRET_S)
        return value


def _has_lost_all_disks(ctx: ActionContext, record: SetRecord) -> bool:
    """Whether none of the disks on record has a PersistentVolume any more: claims and volumes were deleted."""

    def among(pvs: Iterable[Obj]) -> bool:
        return any((pv.get("spec") or {}).get("csi") and volume_of(pv).unique_name in known for pv in pvs)

    known, via = set(record.disks.values()), access(ctx)
    if not known or among(via.cache.list(PV)):
        return False
    return not among(via.kube.list(PV.collection()).items)  # once more, and not by what a watch has told so far


def _has_begun(ctx: ActionContext) -> bool:
    try:
        return bool(ctx.record.read())
    except ValueError:
        return True


def _has_had(value: Mapping[str, Any], number: int, disk: str) -> bool:
    """Whether that is the record of a set with a master, and an instance of it had that disk."""
    try:
        record = from_json(value)
    except ValueError:  # another agent's, say
        return False
    return record.master is not None and record.disks.get(number) == disk


def _seed(ctx: ActionContext, record: SetRecord) -> str:
    """By which order the data are replaced by a copy; empty: they stay. The order may have been given long ago: what is
    there goes only while another instance is the master, and there."""
    is_led = any(
        peer.number == record.master != ctx.number and peer.role == PROMOTED and not peer.lost for peer in ctx.peers
    )
    return ctx.meta.get("order_reseed", "") if is_led else ""


def _donors(ctx: ActionContext, record: SetRecord) -> list[Peer]:
    """Who may give a copy: replicas that have everything before the master, which has enough to do."""
    others = [peer for peer in ctx.peers if peer.number != ctx.number and peer.pod_ip and not peer.lost]
    able = [peer for peer in others if peer.number == record.master or peer.score >= FIT or peer.score == RELUCTANT]
    return sorted(able, key=lambda peer: peer.number == record.master)


def _donor_at(ctx: ActionContext, address: str) -> str:
    return f"[{address}]:{_copy_port(ctx)}" if ":" in address else f"{address}:{_copy_port(ctx)}"


def _donors_of(pod: Obj) -> str:
    return annotations_of(pod).get(ANNOTATION_DONORS, "")


def _why_no_data(pod: Obj) -> str:
    if _donors_of(pod) == NOBODY:
        return "its disk is empty, and no instance can give it a copy of the data yet"
    return "who was to give it a copy of the data runs no more"


def _preparation_exit(pod: Obj) -> int:
    """With which exit code the container that prepares the data has ended last; 0 also where it has not."""
    found = (pod.get("status") or {}).get("initContainerStatuses") or []
    states = (each.get(key) or {} for each in found if each["name"] == PREPARE for key in ("state", "lastState"))
    return next((state["terminated"].get("exitCode", 0) for state in states if "terminated" in state), 0)


def _is_prepared(pod: Obj) -> bool:
    """Whether the container that prepares the data is at work."""
    return _preparation(pod) is not None


def _preparation(pod: Obj) -> object:
    """What tells its present run from others; None: it does not run."""
    found = (pod.get("status") or {}).get("initContainerStatuses") or []
    return next(((each.get("state") or {}).get("running") or None for each in found if each["name"] == PREPARE), None)


def _replaced_by(pod: Obj) -> str:
    """By which failover its instance had ceased to be the master when a pod was made; empty: it had not."""
    return _told_to_prepare(pod, REPLACED)


def _told_to_prepare(pod: Obj, variable: str) -> str:
    prepares = (each for each in pod["spec"].get("initContainers") or [] if each["name"] == PREPARE)
    variables = {each["name"]: each.get("value") for container in prepares for each in container.get("env") or []}
    return variables.get(variable) or ""


def _replica_user(ctx: ActionContext) -> str:
    return ctx.text("replica_user") or replica_account(ctx.cluster, ctx.text("namespace"), ctx.resource)


def _copy_port(ctx: ActionContext) -> int:
    return ctx.integer("copy_port") or 4444


def _role(ctx: ActionContext) -> str:
    return next((peer.role for peer in ctx.peers if peer.instance == ctx.instance and peer.node == ctx.node), "")


def _unpromotable(ctx: ActionContext) -> Mapping[str, str | None]:
    """Of a replica that does not say what it has, as when its disk hangs or is full: its promotion would fail, and any
    other one wait for its stop."""
    return promotion_score(ctx.instance, _NEVER)


def _state(ctx: ActionContext, told: str) -> dict[str, str | None]:
    return {f"{STATE}{ctx.instance}": told or None}


def _writes(ctx: ActionContext, why: str, untended: str = "") -> dict[str, str | None]:
    return {f"{WRITES}{ctx.instance}": why or None, f"{UNTENDED}{ctx.instance}": untended or None}


def _why_stuck(master: Seen | None) -> str:
    """Why writes to a master wait, as far as a look at it has told."""
    if master is not None and master.read_only:
        return "it is read-only"
    return "no replica acknowledges" if master is not None and master.waits_s > _STUCK_S else ""


def _set_back(ctx: ActionContext, group: Group, changed: Mapping[str, str], result: ActionResult) -> ActionResult:
    """A turn's result once the settings are again what they were at the start; where that fails the rest goes on."""
    import pymysql

    result = replace(result, attributes={**result.attributes, f"{UNSAFE}{ctx.instance}": None})
    if not changed:
        return result
    try:
        drift.set_back(group, changed)
    except (pymysql.MySQLError, OSError) as error:
        why = f"{drift.told(changed)}, and hamgr cannot set that back: {said(error)}"
        return replace(result, attributes={**result.attributes, f"{UNSAFE}{ctx.instance}": why})
    return replace(result, reason=f"{drift.told(changed)}: that is set back, or writes could be lost", acted=True)


def _unsafe(ctx: ActionContext, result: ActionResult, state: State) -> dict[str, str | None]:
    """How a master may lose acknowledged writes: by the settings that `_set_back` has left, and by who acknowledges."""
    name = f"{UNSAFE}{ctx.instance}"
    found = (result.attributes.get(name), state.foreign)
    return {name: "; ".join(filter(None, found)) or None}


def _attributes(ctx: ActionContext, score: int | str | None, told: str, reads: str) -> Mapping[str, str | None]:
    return {
        **promotion_score(ctx.instance, score),
        **_state(ctx, told),
        **({f"{READS}{ctx.instance}": reads} if reads else {}),
    }
