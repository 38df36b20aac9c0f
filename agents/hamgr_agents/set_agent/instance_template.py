"""Complete the template of an instance's pod: its accounts, its donors, and any rollback or reseed."""

from dataclasses import asdict

from hamgr.cib.instances import RELUCTANT
from hamgr.kube.claim_marks import read_marks
from hamgr.kube.objects import PVC, Obj
from hamgr.kube.volumes import claims_of
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.sets import FIT, OWN_ACCOUNT, PROMOTED, Peer
from hamgr_agents.mariadb import port_of
from hamgr_agents.observation import access
from hamgr_agents.pod_template import TemplateNotThere
from hamgr_agents.replication.instance_pod import (
    NOBODY,
    Account,
    Instance,
    Server,
    with_instance,
)
from hamgr_agents.replication.record import SetRecord, from_json
from hamgr_agents.set_agent.access import SetAccess, is_ordered_by_operator
from hamgr_agents.set_agent.parameters import copy_port_of, replica_user_of


def complete_template(ctx: ActionContext, servers: SetAccess, template: Obj) -> Obj:
    """Return the template with hamgr's containers and this instance's donors. Raises TemplateError, KubeError."""
    try:
        record, number = from_json(ctx.record.read()), ctx.number or 0
    except ValueError as error:
        raise TemplateNotThere(str(error)) from error
    server = Server(
        admin=_choose_admin(ctx, servers, template),
        replica=Account(replica_user_of(ctx), ctx.text("replica_secret"), ctx.text("replica_secret_key")),
        port=port_of(ctx),
        copy_port=copy_port_of(ctx),
        log=ctx.text("log_bin"),
        log_days=ctx.integer("binlog_days") or 0,
        threads=ctx.integer("replica_threads"),
        container=ctx.text("container"),
        tls=ctx.text("tls_secret"),
        copy_tls=ctx.text("copy_tls_secret"),
        trusts_creators=ctx.flag("trust_function_creators"),
    )
    donors = [format_donor(ctx, peer.pod_ip) for peer in _choose_donors(ctx, record)]
    may_start_empty = record.primary is None or (record.anew and record.primary == number)
    if not donors and not may_start_empty:
        donors = [NOBODY]  # an empty disk must not become an empty database beside one that has data
    reseed_order = find_reseed_order(ctx, record)
    if reseed_order and not is_ordered_by_operator(reseed_order) and _has_stray_writes(ctx, template):
        reseed_order = ""  # the order is older than those writes, which a copy would erase
    if hostname := ctx.text("hostname"):
        template = template | {"spec": template["spec"] | {"hostname": hostname}}
    failover = find_replacing_failover(ctx, servers, record)
    return with_instance(template, Instance(number, failover, reseed_order, donors), server)


def _choose_admin(ctx: ActionContext, servers: SetAccess, template: Obj) -> Account:
    if secret := ctx.text("account_secret"):
        return Account(OWN_ACCOUNT, secret, "password")
    found = servers.credentials.password_source(ctx, template)
    return Account(ctx.text("user"), **asdict(found))


def find_replacing_failover(ctx: ActionContext, servers: SetAccess, record: SetRecord) -> str:
    """Return the failover that replaced this instance as the primary, or "". Raises KubeError.

    It applies only to the disk that the instance had then. On another disk, such as a snapshot of the new
    primary's, later transactions belong to the set.
    """
    number = ctx.number or 0
    failover = record.replaced.get(number, "")
    if not failover or number not in record.disks:
        return failover
    has_same_disk = record.has_its_disk(number, servers.identify_own_disk(ctx))
    return failover if has_same_disk else ""


def find_reseed_order(ctx: ActionContext, record: SetRecord) -> str:
    """Return the order to replace the instance's data with a copy, or "".

    The order may be old, so it counts only while another instance is the primary and its node is not lost.
    """
    if record.primary == ctx.number:
        return ""
    has_other_primary = any(
        peer.number == record.primary and peer.role == PROMOTED and not peer.lost for peer in ctx.peers
    )
    return ctx.meta.get("order_reseed", "") if has_other_primary else ""


def _has_stray_writes(ctx: ActionContext, template: Obj) -> bool:
    claims = (access(ctx).cache.get(PVC, name, ctx.text("namespace")) for name in claims_of(template))
    return any(read_marks(claim).stray_writes for claim in claims if claim)


def _choose_donors(ctx: ActionContext, record: SetRecord) -> list[Peer]:
    """Return the instances that may give a copy: up-to-date replicas first, then the primary, which is busier."""
    if record.is_guess and record.primary == ctx.number:  # a copy of an outdated disk would pass for the primary's
        return []
    others = [peer for peer in ctx.peers if peer.number != ctx.number and peer.pod_ip and not peer.lost]
    eligible = [
        peer for peer in others if peer.number == record.primary or peer.score >= FIT or peer.score == RELUCTANT
    ]
    return sorted(eligible, key=lambda peer: peer.number == record.primary)


def format_donor(ctx: ActionContext, address: str) -> str:
    return f"[{address}]:{copy_port_of(ctx)}" if ":" in address else f"{address}:{copy_port_of(ctx)}"
