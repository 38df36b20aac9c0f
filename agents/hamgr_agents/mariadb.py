"""The `mariadb` agent: a pod that is asked in SQL whether it still is a database.

Only the server's silence counts as trouble. A refused password or too many connections is an answer from a living
server, and restarting it would cure neither: such an answer is warned of and nothing is done.

A server on a dead disk answers queries for as long as it finds everything in memory. So a row is written each time, and
one that does not come back, or meets an I/O error, is a disk that serves nobody here. What waits for a lock waits for
other reasons (a backup, say), and says nothing about the disk.
"""

import base64
import math
import re
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import ClassVar

lazy import pymysql

from hamgr.cib.ocf import Ocf
from hamgr.clusterfile.agents import Capabilities
from hamgr.kube.errors import KubeError, Unavailable
from hamgr.kube.objects import CONFIG_MAP, SECRET, SERVICE, Obj, is_terminating, name_of, uid_of
from hamgr.kube.pods import PodState, address_of, grace_of, judge_pod
from hamgr.resources.executor.agent import RECHECK, ActionContext, ActionResult
from hamgr.resources.executor.metadata import Metadata, Parameter
from hamgr_agents.audit import Findings, TableAudit
from hamgr_agents.durability import LOG_ENGINE, SETTINGS, risks
from hamgr_agents.monitoring import Answer, ailing, sick_disk
from hamgr_agents.observation import access
from hamgr_agents.passwords import PasswordSource
from hamgr_agents.pod import ACTIONS, PARAMETERS, PodAgent
from hamgr_agents.pre_stop import has_template_hook
from hamgr_agents.reachability import find_witness, is_rejected
from hamgr_agents.root_password import find_root_password, find_user_password
from hamgr_agents.sql import (
    LOCK_WAIT_TIMEOUT,
    STARVING,
    TIME_MS,
    TOO_MANY_CONNECTIONS,
    UNACKNOWLEDGED,
    AtWork,
    Lingers,
    Login,
    Session,
    code_of,
    is_silence,
    said,
    writing,
)
from hamgr_agents.tcp_probe import is_routed_by_label, probes_only_port
from hamgr_agents.timers import Since
from hamgr_agents.write_probe import IS_PROBING, WriteProbe

_DEFAULT_PORT = 3306
_ASK_S = 2.0
_WRITE_S = 8.0  # the default write_timeout, and the longest that one monitor waits for its row
_SHORTEST_S = 0.1
_FIRST_COUNT_S = 2.0  # in which a node has told of the first second that a server has waited
_COUNT_AGAIN_S = 0.2
_AGAIN_S = 0.02
_LEFT_TO_END = 5 / 6  # of a stop's time, whatever is waited for before
_TURN_S = 1.0  # for which another action on the same server is waited for
_SERVERS = ("mariadbd", "mysqld")
_IN_VAIN_S = 10  # for a server to end that will hardly do so by itself

# What a server says (mysqld_error.h) that a restart may cure: out of memory or threads, not ready, ending, or the
# connection breaks. Whatever else it says is about the account, its rights or its limits.
_AILING = (5, 1037, 1038, 1041, 1047, 1053, 1135, *range(1152, 1162), 1927)

SQL_PARAMETERS = (
    Parameter("user", "MariaDB account used for monitoring", default="root", reloadable=True),
    Parameter("secret", "Secret with its password", reloadable=True),
    Parameter("secret_key", "Key of the password in the Secret", default="password", reloadable=True),
    Parameter("sql_port", "Port of the server. Default: port, else 3306.", type="integer", reloadable=True),
    Parameter("sql_timeout", "Timeout of one query", type="duration", default="3s", reloadable=True),
    Parameter(
        "write_probe",
        "Also write a row to table hamgr.probe in each monitor; in a set, on the promoted instance. This detects a "
        "disk that no longer accepts writes.",
        type="boolean",
        default="true",
        reloadable=True,
    ),
    Parameter(
        "write_timeout",
        "How long the write probe may wait. After that, the disk counts as hung and its node is fenced. Default: 8s, "
        "and 60s in a set with `failover: disk`.",
        type="duration",
        reloadable=True,
    ),
)
_READY_BY = Parameter(
    "ready_by",
    "How hamgr decides that startup has finished. sql: at the server's first answer, without waiting for the next "
    "readiness probe of any container. Clients connect sooner only through a Service without a selector, or with "
    "publishNotReadyAddresses.",
    type="select",
    default="probe",
    choices=("probe", "sql"),
    reloadable=True,
)
_CHECK_DURABILITY = Parameter(
    "check_durability",
    "Warn when a failover would lose acknowledged writes. Causes: innodb_flush_log_at_trx_commit 0 or 2, a binary log "
    "without sync_binlog, MyISAM tables, or a data directory that is not on a claim.",
    type="boolean",
    default="true",
    reloadable=True,
)

_LOST = 2013  # the client's own: no answer to a statement
_PASSING = (1040, 1053, 1205, 1213, 1317, 1927)  # no connection just now, a shutdown, a lock, a KILL

_LOCKED_S = 30.0  # a backup holds its lock for less
_WHY_LOCKED = (
    "a session holds a lock, such as FLUSH TABLES WITH READ LOCK or BACKUP STAGE; find it with SHOW PROCESSLIST"
)
_WELL = Answer(heard=True, unprobed="")
_NAME_AN_ACCOUNT = "check the parameters user, secret and secret_key"
_OPEN_THE_PORT = "Admit all nodes' addresses in the NetworkPolicy, or repair the pod network"
_LET_IT_WRITE = "let the monitoring account write to hamgr.probe, or set write_probe: false"

_WAITS = (
    f"SELECT {STARVING} OR EXISTS (SELECT 1 FROM {UNACKNOWLEDGED}), "
    f"(SELECT MAX({TIME_MS}) FROM information_schema.processlist WHERE {IS_PROBING})"
)

# What the server says of its disk: codes (mysqld_error.h), and the system's words and numbers in its sentences.
_FULL = re.compile(r"errno: (28|135)\b|No space left")
_FULL_CODES = (1021, 1114)
_BROKEN = re.compile(r"errno: (5|30)\b|Input/output error|Read-only file system")


class MariaDbAgent(PodAgent):
    """See the module."""

    recheck_s: ClassVar[float] = 0.5
    metadata: ClassVar[Metadata] = Metadata(
        name="mariadb",
        version="1.0",
        shortdesc="Runs one MariaDB server in a pod and monitors it with SQL queries",
        longdesc=(
            "Runs a pod like the pod agent. It counts as started when it answers a query, and is monitored by "
            "queries.\nThe password is the template's MARIADB_ROOT_PASSWORD or MYSQL_ROOT_PASSWORD (a value, or "
            "a key of a Secret or ConfigMap, by valueFrom, envFrom or a mounted NAME_FILE), unless secret and "
            "secret_key name another."
        ),
        parameters=(*PARAMETERS, *SQL_PARAMETERS, _READY_BY, _CHECK_DURABILITY),
        actions=ACTIONS,
        exactly_one_of=(("template", "template_from", "image"),),
        capabilities=Capabilities(replaces=("mysql", "mariadb")),
    )

    def __init__(self) -> None:
        super().__init__()
        self._since = Since()
        self._table_audit = TableAudit()
        self._write_probe = WriteProbe()
        self._stalls: dict[str, float] = {}  # by instance: since when its disk has completed no write

    def ask(self, ctx: ActionContext, pod: Obj) -> Answer:
        """Trouble is the server's silence; what a living server complains about is a remark."""
        return self._query(ctx, pod)

    def other_actions(self) -> Mapping[str, Callable[[ActionContext], ActionResult]]:
        return {**super().other_actions(), RECHECK: self.recheck}

    def recheck(self, ctx: ActionContext) -> ActionResult:
        """Judge the server by one query and one row, because any of a monitor's many steps may have been slow."""
        late = f"its monitor did not end within {ctx.timeout_s:g} s"
        judged = judge_pod(pod := self._our_pod(ctx))
        if pod is None or judged.state in (PodState.TERMINATING, PodState.ENDED, PodState.PARKED):
            return ActionResult(Ocf.ERR_GENERIC, f"{late}: {judged.why}")
        answer = self.ask(replace(ctx, interval_ms=0), pod) if address_of(pod) else Answer()  # without the audits
        if answer.heard and not answer.trouble:  # a readiness probe times out on a starved node, too
            judged = replace(judged, state=PodState.READY)
            answer = replace(answer, degraded=answer.degraded or f"the server answers, but {late}; check the load")
        result = self._patience.judge(ctx, pod, judged, answer)
        return replace(result, attributes={**ailing(ctx, None), **result.attributes})

    def _query(self, ctx: ActionContext, pod: Obj, *, is_repeat: bool = False) -> Answer:

        where = f"MariaDB in pod {name_of(pod)}"
        login, unread = self._some_login(ctx, pod)
        if isinstance(unread, Unavailable):
            return Answer(remark=f"{where} is not monitored with SQL: {_sentence(unread)}")
        try:
            with Session(login) as session:
                writes = ctx.flag("write_probe") and self.takes_writes(session)
                attributes = self.attributes(ctx, session, pod) if ctx.interval_ms else {}
        except (pymysql.MySQLError, OSError) as error:
            code, text = code_of(error), said(error)
            if code == TOO_MANY_CONNECTIONS:  # so it ends, too, when clients wait for a disk that hangs
                told = f"{where} has no connection left (max_connections)"
                if self._goes_on_waiting(ctx, pod):
                    return Answer(broken=f"{told}, and waits for a disk that does not answer", hangs=True, heard=True)
                return Answer(degraded=f"{told}: it takes no new clients", heard=True)
            if not (is_silence(error) or code in _AILING or _BROKEN.search(text)):
                why = f"hamgr cannot query {where}: {_sentence(unread) if unread else text}"
                return Answer(remark=why, heard=True, unprobed=f"{why}; {_NAME_AN_ACCOUNT}")
            if found := find_witness(ctx, pod, login.port, error):
                if is_rejected(error) and not is_repeat:  # the server may have begun to listen in between
                    return self._query(ctx, pod, is_repeat=True)
                why = f"{found}, but the leader cannot connect to port {login.port}. {_OPEN_THE_PORT}"
                return Answer(remark=f"{where} is not monitored with SQL: {why}", unreachable=why)
            return Answer(trouble=f"{where} does not answer: {text}", heard=not is_silence(error))
        stalled_since = self._stalls.pop(ctx.name, math.inf)
        return replace(self._write(ctx, login, where, stalled_since) if writes else _WELL, attributes=attributes)

    def attributes(self, ctx: ActionContext, session: Session, pod: Obj) -> Mapping[str, str | None]:
        """What a monitor has put on record of a server that answers: how it would lose acknowledged writes."""
        found = Findings()
        if ctx.flag("check_durability"):
            flush_log, binlog_unsynced, datadir = session.rows(SETTINGS)[0]
            found += Findings(tuple(risks(pod, flush_log, binlog_unsynced and not session.rows(LOG_ENGINE), datadir)))
            found += self._table_audit.check(ctx.name, ctx.clock(), session, replicated=False)
        return found.report_risks(ctx.name)

    def serving_port(self, ctx: ActionContext) -> int:
        return port_of(ctx)

    def is_busy(self, ctx: ActionContext, pod: Obj) -> bool:
        """Return whether all connections are taken. hamgr may still get the one that is reserved for administrators."""
        try:
            with Session(replace(self._some_login(ctx, pod)[0], bound_s=_TURN_S)) as session:
                connected = int(session.rows("SHOW STATUS LIKE 'Threads_connected'")[0][1])
                return connected >= int(session.one("SELECT @@max_connections"))
        except (pymysql.MySQLError, OSError) as error:
            return code_of(error) == TOO_MANY_CONNECTIONS

    def request_shutdown(self, ctx: ActionContext, pod: Obj, deleted_s: float) -> None:
        """Shut down a server that still accepts logins: mysqld_safe as process 1 does not pass SIGTERM on."""
        has_hook = any(map(has_template_hook, pod["spec"]["containers"]))
        if has_hook or not address_of(pod) or not is_terminating(pod) or self._patience.hung(ctx):
            return
        login = replace(self._some_login(ctx, pod)[0], bound_s=_TURN_S)
        with suppress(pymysql.MySQLError, OSError), Session(login, access(ctx).kube.admit) as session:
            # The address may have passed to another pod. That has another host name, or has started since.
            is_named = session.one("SELECT @@hostname") == (pod["spec"].get("hostname") or name_of(pod))
            if is_named and int(session.rows("SHOW STATUS LIKE 'Uptime'")[0][1]) > deleted_s:
                session.shut_down()

    def goes_by_answer(self, ctx: ActionContext) -> bool:
        return ctx.text("ready_by") == "sql"

    def answer_implies_probe(self, ctx: ActionContext, pod: Obj) -> bool:
        services = access(ctx).cache.list(SERVICE, ctx.text("namespace"))
        return probes_only_port(pod, port_of(ctx)) and is_routed_by_label(pod, services)

    def takes_writes(self, session: Session) -> bool:
        """Whether a row may be written to the server, which has to answer in any case."""
        return bool(session.one("SELECT 1"))

    def grace_s(self, ctx: ActionContext, pod: Obj) -> int:
        """Short for a server whose disk is full, or was a moment ago: it looks for space once a minute, and does not
        end before; for one whose disk takes no writes: it has nothing to save; for one whose commits wait for a
        replica: it may wait for ever; and for one that does not answer: it has nobody to part from. All recover as
        after a crash."""
        in_vain = sick_disk(ctx, pod) is not None
        if not in_vain and address_of(pod) and not is_terminating(pod):  # one that ends in good order is silent, too
            in_vain = self._will_hardly_end(ctx, pod)
        return min(grace_of(pod), _IN_VAIN_S) if in_vain else grace_of(pod)

    def write_timeout_s(self, ctx: ActionContext) -> float:
        """Return how long a disk may stall before it counts as hung."""
        return ctx.seconds("write_timeout") or _WRITE_S

    def waits_for_its_disk(self, ctx: ActionContext, pod: Obj) -> bool:
        """For as long as a row may take. A server that shuts down, after an eviction say, can be asked no more."""
        bound_s = max(self.write_timeout_s(ctx), 1)
        return ctx.flag("write_probe") and ctx.blocked_s(ctx.node, uid_of(pod), _SERVERS) >= bound_s

    def _goes_on_waiting(self, ctx: ActionContext, pod: Obj) -> bool:
        """`waits_for_its_disk`, for a monitor: the node counts the seconds only for as long as it is asked."""
        began = time.monotonic()
        while not self.waits_for_its_disk(ctx, pod):
            behind_s = time.monotonic() - began - ctx.blocked_s(ctx.node, uid_of(pod), _SERVERS)
            if (
                not ctx.flag("write_probe")
                or behind_s > _FIRST_COUNT_S
                or ctx.over()
                or ctx.left_s() < 2 * _COUNT_AGAIN_S
            ):
                return False
            time.sleep(_COUNT_AGAIN_S)
        return True

    def _will_hardly_end(self, ctx: ActionContext, pod: Obj) -> bool:

        try:
            with Session(self._some_login(ctx, pod)[0]) as session:
                return self.is_stuck(ctx, session, pod)
        except (pymysql.MySQLError, OSError) as error:
            return is_silence(error) and not find_witness(ctx, pod, port_of(ctx), error)

    def is_stuck(self, ctx: ActionContext, session: Session, pod: Obj) -> bool:
        """Of a server that is to be stopped. The row of a monitor that was ended for that is waited for: once the
        server shuts down, nothing tells a disk that hangs from much to save. Raises what sessions raise."""
        while True:
            waits, writes_ms = session.rows(_WAITS)[0]
            if waits or writes_ms is None:
                return bool(waits)
            if writes_ms >= 1000 * self.write_timeout_s(ctx):
                self._patience.note_hung(ctx, pod)
                return True
            if ctx.over() or ctx.left_s() < ctx.timeout_s * _LEFT_TO_END:
                return True
            time.sleep(_AGAIN_S)

    def _write(self, ctx: ActionContext, login: Login, where: str, stalled_since: float) -> Answer:
        """Write a row, by the leader's one writing session. Raises Barred."""
        bound = max(min(self.write_timeout_s(ctx), _WRITE_S, ctx.left_s()), _SHORTEST_S)
        locked = f"{where} at {login.host} is locked"
        try:
            with writing(replace(login, bound_s=bound), access(ctx).kube.admit, _TURN_S) as session:
                self._write_probe.write(session, ctx.name, ctx.clock())
        except AtWork:  # it writes as well: the next monitor tells
            return Answer(heard=True)
        except Lingers as error:  # our last session, or the last leader's, still waits for its own row
            return self._judge_stall(ctx, login, where, max(ctx.clock() - stalled_since, error.for_s), f": {error}")
        except pymysql.MySQLError as error:
            if code_of(error) == _LOST and "timed out" in str(error):
                return self._judge_stall(ctx, login, where, max(ctx.clock() - stalled_since, bound))
            if (locked_s := self._since(locked, code_of(error) == LOCK_WAIT_TIMEOUT)) > _LOCKED_S:
                return _blocked(f"{where} has taken no writes for over {_LOCKED_S:g} s: {_WHY_LOCKED}", locked_s)
            return _judge_write(error, where)
        except OSError as error:
            return Answer(trouble=f"{where} does not answer: {error}")
        self._since(locked, False)
        return _WELL

    def _judge_stall(self, ctx: ActionContext, login: Login, where: str, stalled_s: float, detail: str = "") -> Answer:
        """Judge a server on which the probe's row has waited that long. A stall can outlast several monitors."""
        limit_s, since = self.write_timeout_s(ctx), ctx.clock() - stalled_s
        try:
            with Session(login) as session:
                lacks_space = _lacks_space(session)
        except (pymysql.MySQLError, OSError) as error:
            if is_silence(error):  # it may be the way to the server that hangs
                return Answer(trouble=f"{where} does not answer: {said(error)}")
            lacks_space = False
        if lacks_space:  # a full disk answers, and is as full on another node
            return _blocked(f"{where} cannot write, since its disk is full: it waits for space", stalled_s)
        self._stalls[ctx.name] = since
        stalls = f"{where} answers, but its disk does not"
        if stalled_s >= limit_s:
            why = f"{stalls}: no write has completed within {limit_s:g} s{detail}"
            return Answer(broken=why, hangs=True, heard=True)
        if stalled_s >= _WRITE_S:
            return _blocked(f"{stalls}. hamgr waits up to {limit_s:g} s for it (write_timeout)", stalled_s)
        return Answer(heard=True)  # the row has had little time, as after a slow API server; the next monitor tells

    def login(self, ctx: ActionContext, pod: Obj) -> Login:
        """How the server in a pod is asked. Raises as `secret_value`."""
        return replace(_without_password(ctx, pod), password=self.password(ctx, pod))

    def _some_login(self, ctx: ActionContext, pod: Obj) -> tuple[Login, Exception | None]:
        """Where a Secret cannot be read, one without a password, and why: a server that refuses it is not silent."""
        try:
            return self.login(ctx, pod), None
        except (KubeError, KeyError, ValueError) as error:
            return _without_password(ctx, pod), error

    def password(self, ctx: ActionContext, pod: Obj) -> str:
        """The monitoring account's, empty when nothing names one. Raises as `secret_value`."""
        source = self.password_source(ctx, pod)
        value = self.read_key(ctx, source) if source.secret or source.config_map else source.literal
        return value.rstrip("\n") if source.from_file else value

    def password_source(self, ctx: ActionContext, pod: Obj) -> PasswordSource:
        """Return where the monitoring account's password is: in the parameters, or else in the pod or template."""
        if ctx.text("secret"):
            return PasswordSource(ctx.text("secret"), ctx.text("secret_key"))
        find = find_root_password if ctx.text("user") in ("", "root") else find_user_password
        return find(pod, partial(self.read_key, ctx))

    def secret_value(self, ctx: ActionContext, secret: str, key: str) -> str:
        """Return a key of a Secret. Raises KubeError, KeyError (no such key), ValueError (not base64)."""
        return self.read_key(ctx, PasswordSource(secret, key))

    def read_key(self, ctx: ActionContext, source: PasswordSource) -> str:
        """Return a key of a Secret or a ConfigMap. Raises as `secret_value`."""
        kind, name = (CONFIG_MAP, source.config_map) if source.config_map else (SECRET, source.secret)
        found = access(ctx).kube.get(kind.path(name, ctx.text("namespace")), timeout_s=_ASK_S)
        holder = f"{kind.name} {ctx.text('namespace')}/{name}"
        encoded = found.get("data") or {}
        if kind is CONFIG_MAP:
            if source.key in encoded:  # only its binaryData is in base64
                return str(encoded[source.key])
            encoded = found.get("binaryData") or {}
        if source.key not in encoded:
            raise KeyError(f"{holder} has no key {source.key}")
        try:
            return base64.b64decode(encoded[source.key]).decode()
        except UnicodeDecodeError:  # its message quotes the value
            raise ValueError(f"key {source.key} of {holder} is not UTF-8 text") from None


def port_of(ctx: ActionContext) -> int:
    """At which the server takes connections."""
    return ctx.integer("sql_port") or ctx.integer("port") or _DEFAULT_PORT


def _without_password(ctx: ActionContext, pod: Obj) -> Login:
    bound_s = max(min(ctx.seconds("sql_timeout"), ctx.left_s()), _SHORTEST_S)
    return Login(address_of(pod), port_of(ctx), ctx.text("user"), bound_s=bound_s)


def _lacks_space(session: Session) -> bool:
    """A server on a stalled disk may not answer even this."""
    with suppress(pymysql.MySQLError, OSError):
        return bool(session.one(f"SELECT {STARVING}"))
    return False


def _blocked(why: str, for_s: float) -> Answer:
    """Return the answer of a server that takes queries, and has completed no write for that long."""
    return Answer(degraded=why, heard=True, blocked_s=for_s)


def _judge_write(error: Exception, where: str) -> Answer:
    """What the failure of a write says, of a server that answers queries: by itself nothing against it."""
    code, text = code_of(error), said(error)
    if is_silence(error):
        return Answer(trouble=f"{where} does not answer: {text}")
    if code in _FULL_CODES or _FULL.search(text):
        return _blocked(f"{where} cannot write, since its disk is full: {text}", 0.0)
    if _BROKEN.search(text):
        return Answer(broken=f"{where} cannot write to its disk: {text}", heard=True)
    why = f"{where} failed the write probe: {text}"
    return Answer(remark=why, heard=True, unprobed=None if code in _PASSING else f"{why}; {_LET_IT_WRITE}")


def _sentence(error: Exception) -> str:
    return str(error.args[0]) if error.args else str(error)
