"""Check the single server from whose disk a set is to begin, while that server still runs."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import PurePosixPath

from hamgr.executor.agent import ActionContext, ActionResult
from hamgr.executor.ocf import Ocf
from hamgr.kube.errors import KubeError
from hamgr.kube.objects import LABEL_INSTANCE, POD, labels_of, name_of
from hamgr.kube.pods import is_ready
from hamgr.kube.volumes import users_of_claim
from hamgr_agents.audit import audit_tables
from hamgr_agents.observation import access
from hamgr_agents.replication.instance_pod import find_data_directory
from hamgr_agents.replication.steps import why_misconfigured
from hamgr_agents.replication.versions import why_unsupported
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.set_agent.single_settings import (
    derive_parameters,
    describe_changes,
    find_lost_behavior,
    read_variables,
)
from hamgr_agents.sql import Session, is_refused_login, is_silence, said

_FLAGS = ("events", "trust_function_creators", "sync_relay_log")


def check_single_server(agent: SetAccess, ctx: ActionContext) -> ActionResult:
    """Fail if a set could not begin on that server's data. OK if there is no such server. Changes nothing."""
    import pymysql

    namespace = ctx.text("namespace")
    users = users_of_claim(access(ctx).cache.list(POD, namespace), namespace, ctx.text("claim"))
    if len(users := list(filter(is_ready, users))) != 1 or LABEL_INSTANCE in labels_of(pod := users[0]):
        return ActionResult(Ocf.OK)
    try:
        data = find_data_directory(pod["spec"], ctx.text("container"))
        with Session(agent.login(ctx, pod)) as session:
            params = {name: str(ctx.flag(name)).lower() for name in _FLAGS}
            params |= {name: ctx.text(name) for name in ("log_bin", "replica_threads")}
            return judge_server(session, data, params)
    except (KubeError, KeyError, ValueError) as error:
        return ActionResult(Ocf.ERR_GENERIC, said(error))
    except (pymysql.MySQLError, OSError) as error:
        remedy = "Give the account the privileges in docs/replication.md#accounts"
        if is_refused_login(error):
            remedy = "The template must give the account's current password, and the account must accept remote logins"
        elif is_silence(error):
            remedy = "Let hamgrd reach its SQL port"
        return ActionResult(Ocf.ERR_GENERIC, f"hamgr cannot query pod {name_of(pod)}: {said(error)}. {remedy}")


def judge_server(session: Session, data: str, params: Mapping[str, str]) -> ActionResult:
    """An OK result has the warnings as its reason, and as attributes the parameters that keep the server's behavior.

    data, params: the data directory and the parameters that the set would use.
    """
    import pymysql

    if why := why_unsupported(str(session.one("SELECT @@version"))) or why_misconfigured(session, PurePosixPath(data)):
        return ActionResult(Ocf.ERR_GENERIC, why)
    variables = read_variables(session)
    if lost := list(find_lost_behavior(session, variables)):
        return ActionResult(Ocf.ERR_GENERIC, "; ".join(lost))
    warnings = list(describe_changes(session, variables, data, params))
    try:
        tables = audit_tables(session, replicated=True)
        warnings += (*tables.risks, *tables.notes)
    except pymysql.MySQLError as error:  # very many tables
        warnings.append(f"its tables were not checked for InnoDB and keys: {said(error)}")
    return ActionResult(Ocf.OK, "; ".join(warnings), derive_parameters(variables))
