"""Check the single server from whose disk a set is to begin, while that server still runs."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import PurePosixPath

lazy import pymysql

from hamgr.cib.ocf import Ocf
from hamgr.kube.errors import KubeError
from hamgr.kube.objects import LABEL_INSTANCE, POD, Obj, labels_of, listed_in, name_of
from hamgr.kube.pods import is_ready
from hamgr.kube.server_container import list_writing_containers
from hamgr.kube.volumes import users_of_claim
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import SINGLE_SETTING, SINGLE_VERSION
from hamgr_agents.audit import audit_tables
from hamgr_agents.durability import volume_at
from hamgr_agents.observation import access
from hamgr_agents.replication.instance_pod import find_data_directory
from hamgr_agents.replication.server_command import explain_dormant_options, explain_unknown_command, list_words
from hamgr_agents.replication.steps import why_misconfigured, why_not_in_clear
from hamgr_agents.replication.versions import why_unsupported
from hamgr_agents.root_password import CHECK_ACCOUNT, PASSWORD_VARIABLES, explain_refused_root
from hamgr_agents.set_agent.access import Credentials
from hamgr_agents.set_agent.client_settings import read_lasting_settings
from hamgr_agents.set_agent.image_options import explain_image_options
from hamgr_agents.set_agent.parameters import copies_in_clear
from hamgr_agents.set_agent.single_settings import (
    Note,
    derive_parameters,
    describe_changes,
    explain_log_engine,
    find_lost_behavior,
    read_variables,
)
from hamgr_agents.sql import Login, Session, is_refused_login, is_silence, said

_FLAGS = ("events", "trust_function_creators", "sync_relay_log")
_USUAL_PORT = 3306
_MOST_PORTS = 3  # each may take the login's timeout


def check_single_server(credentials: Credentials, ctx: ActionContext) -> ActionResult:
    """Check that the single server that uses the parameter `claim` could become a set's primary. Changes nothing.

    The check is skipped, and returns OK, unless exactly one ready pod uses that claim and it is no set's instance.
    """
    namespace = ctx.text("namespace")
    users = users_of_claim(access(ctx).cache.list(POD, namespace), namespace, ctx.text("claim"))
    if len(users := list(filter(is_ready, users))) != 1 or LABEL_INSTANCE in labels_of(pod := users[0]):
        return ActionResult(Ocf.OK)
    params = {name: str(ctx.flag(name)).lower() for name in _FLAGS}
    params |= {name: ctx.text(name) for name in ("log_bin", "container")}
    try:
        return judge_pod(credentials.login(ctx, pod), pod["spec"], params, in_clear=copies_in_clear(ctx))
    except (KubeError, KeyError, ValueError) as error:
        return ActionResult(Ocf.ERR_GENERIC, said(error))
    except (pymysql.MySQLError, OSError) as error:
        remedy = "Give the account the privileges in docs/modes/sets.md#accounts"
        if is_refused_login(error):
            remedy = _explain_refused_login(credentials, ctx, pod)
        elif is_silence(error):
            remedy = "If it is a MariaDB, declare its port in the template, and let hamgrd reach it"
        return ActionResult(Ocf.ERR_GENERIC, f"hamgr cannot query pod {name_of(pod)}: {said(error)}. {remedy}")


def _explain_refused_login(credentials: Credentials, ctx: ActionContext, pod: Obj) -> str:
    if ctx.text("user") in ("", "root") and not ctx.text("secret"):
        with suppress(KubeError, KeyError, ValueError):
            return explain_refused_root(pod, partial(credentials.read_key, ctx))
    return CHECK_ACCOUNT


def judge_pod(login: Login, spec: Obj, params: Mapping[str, str], *, in_clear: bool = False) -> ActionResult:
    """Find the server's port and container by asking it, and judge it as `judge_settings` does. Raises ValueError.

    in_clear: the set would copy its data without TLS.
    """
    session, port = _connect(login, spec)
    with session:
        version, base, data = map(str, session.rows("SELECT @@version, @@basedir, @@datadir")[0])
        if why := why_unsupported(version) or (why_not_in_clear(session) if in_clear else ""):
            return ActionResult(Ocf.ERR_GENERIC, why)
        server = choose_container(spec, PurePosixPath(data), port, params.get("container", ""))
        if base.startswith("/opt/bitnami") and not server.get("command"):
            return ActionResult(Ocf.ERR_GENERIC, "Bitnami's image takes no server arguments and has no socat")
        directory = find_data_directory(spec, server["name"])
        if why := explain_unknown_command(server) or explain_dormant_options(server, PurePosixPath(directory)):
            return ActionResult(Ocf.ERR_GENERIC, why)
        result = judge_settings(session, directory, params)
        if result.rc is not Ocf.OK:
            return result
        if why := explain_image_options(session, server):
            return ActionResult(Ocf.ERR_GENERIC, why)
        settings = read_lasting_settings(session)
    found = {f"{SINGLE_SETTING}{name}": value for name, value in settings.items()} | {SINGLE_VERSION: version}
    found |= {"sql_port": str(port)} | ({"container": server["name"]} if len(spec["containers"]) > 1 else {})
    return replace(result, attributes={**result.attributes, **found})


def choose_container(spec: Obj, data: PurePosixPath, port: int, named: str) -> Obj:
    """Return the container of the server that has this data directory and port. Raises ValueError."""
    claims = {volume["name"] for volume in listed_in(spec, "volumes") if volume.get("persistentVolumeClaim")}
    holders = [each for each in list_writing_containers(spec) if volume_at(each, data) in claims]

    def rank(container: Obj) -> tuple[bool, ...]:
        programs = {PurePosixPath(word).name for word in list_words(container)}
        return (
            container["name"] == named,
            port in _list_ports(container),
            not container.get("command") or bool(programs & {"mariadbd", "mysqld"}),
            any(each["name"].startswith(PASSWORD_VARIABLES) for each in listed_in(container, "env")),
        )

    if not holders:
        raise ValueError(f"its data is in {data}, where no container mounts a claim")
    best, *others = sorted(holders, key=rank, reverse=True)
    if others and rank(others[0]) == rank(best):
        raise ValueError(
            f"containers {best['name']} and {others[0]['name']} both mount {data}: declare containerPort {port} only "
            "on the server's"
        )
    return best


def judge_settings(session: Session, data: str, params: Mapping[str, str]) -> ActionResult:
    """Judge a server's settings. data, params: the data directory and the parameters that the set would use.

    An OK result has the warnings as its reason, and as attributes the parameters that keep the server's behavior.
    """
    variables = read_variables(session)
    if why := explain_log_engine(variables) or why_misconfigured(session, PurePosixPath(data)):
        return ActionResult(Ocf.ERR_GENERIC, why)
    if lost := list(find_lost_behavior(session, variables)):
        return ActionResult(Ocf.ERR_GENERIC, "; ".join(lost))
    warnings = list(describe_changes(session, variables, data, params))
    try:
        tables = audit_tables(session, replicated=True)
        warnings += map(Note, (*tables.risks, *tables.notes))
        if tables.tables:
            warnings.append(Note("with such tables, you must run the command `reseed` after each crash of the primary"))
    except pymysql.MySQLError as error:  # very many tables
        warnings.append(Note(f"its tables were not checked for InnoDB and keys: {said(error)}"))
    reason = "; ".join(each.text for each in warnings)
    brief = "; ".join(each.text for each in warnings if not each.is_routine)
    return ActionResult(Ocf.OK, reason, derive_parameters(variables), brief_reason=brief)


def _connect(login: Login, spec: Obj) -> tuple[Session, int]:
    """Try the login's port, then those of the containers that write to a claim. Raises the first port's error."""
    declared = (port for container in list_writing_containers(spec) for port in _list_ports(container))
    errors = []
    for port in list(dict.fromkeys((login.port, _USUAL_PORT, *declared)))[:_MOST_PORTS]:
        try:
            return Session(replace(login, port=port)), port
        except (pymysql.MySQLError, OSError) as error:
            if not is_silence(error):
                raise
            errors.append(error)
    raise errors[0]


def _list_ports(container: Obj) -> Iterator[int]:
    yield from map(int, re.findall(r"--port[= ](\d+)", " ".join(list_words(container))))
    yield from (each["containerPort"] for each in listed_in(container, "ports"))
