"""The parameters of a replicated set."""

from hamgr.api.promotion_verdict import LOST_WITHOUT_DISK
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.metadata import Parameter
from hamgr_agents.replication.settings import replica_account

SET_PARAMETERS = (
    Parameter(
        "replica_user",
        "Replication account. Two sets must not share both account and password. Default: hamgr_replica_ and eight "
        "digits of a hash of cluster, namespace and resource.",
    ),
    Parameter("replica_secret", "Secret with its password", required=True),
    Parameter("replica_secret_key", "Key of that password in the Secret", default="password"),
    Parameter(
        "account_secret",
        "Secret whose key password is for an account of hamgr's own, which each pod creates and repairs. It replaces "
        "user and secret.",
    ),
    Parameter(
        "on_replica_loss",
        "What the primary does when no replica acknowledges. degrade: it commits alone; block: writes wait.",
        type="select",
        default="degrade",
        choices=("degrade", "block"),
        reloadable=True,
    ),
    Parameter(
        "promote_after",
        "With `failover: replica`, what a promotion waits for when the primary's node is lost. fence: the end of the "
        "fence; replication-proof: only that all replicas have stopped acknowledging, where that can be proved.",
        type="select",
        default="fence",
        choices=("fence", "replication-proof"),
        reloadable=True,
    ),
    Parameter(
        "failover",
        "What a failover waits for. disk: the primary's disk, on another node, so that no commit is lost; replica: "
        f"only a replica, which is faster and survives a zone, but can lose {LOST_WITHOUT_DISK}.",
        type="select",
        default="disk",
        choices=("disk", "replica"),
        reloadable=True,
    ),
    Parameter(
        "sync_relay_log",
        "Replicas sync each event before they acknowledge it, which limits write throughput. false: they do not, and "
        "a replica that restarted while the primary was down waits for the primary's disk.",
        type="boolean",
        default="true",
        reloadable=True,
    ),
    Parameter(
        "replica_patience",
        "How long the primary waits for its last replica before it commits without one. A replica that is still "
        "receiving a large transaction gets 20 times as long",
        type="duration",
        default="1500ms",
        reloadable=True,
    ),
    Parameter(
        "max_lag",
        "Maximum replication lag. A replica further behind serves no reads and is not chosen for a switchover.",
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
    Parameter(
        "log_bin", "Base name of the binary log. For existing data, keep the name already in use.", default="mysql-bin"
    ),
    Parameter(
        "binlog_days",
        "Days after which binary logs expire, if the server's own configuration sets no expiry",
        type="integer",
    ),
    Parameter(
        "trust_function_creators",
        "Accounts without SUPER may create triggers and functions, as on a server without a binary log",
        type="boolean",
        default="true",
    ),
    Parameter(
        "replica_threads",
        "Threads that apply transactions on a replica. Default: 128, but at most one for each 8 MiB of the server's "
        "memory limit.",
        type="integer",
    ),
    Parameter("copy_port", "Port on which an instance serves copies of its data", type="integer", default="4444"),
    Parameter(
        "on_divergence",
        "What to do with a replica that has errant transactions. keep-out: exclude it until you reseed it; reseed: "
        "reseed it automatically. The errant transactions are saved on its disk.",
        type="select",
        default="keep-out",
        choices=("keep-out", "reseed"),
        reloadable=True,
    ),
    Parameter(
        "tls_secret",
        "Secret with ca.crt, tls.crt and tls.key. Enables TLS for replication, seeding and hamgr's queries, and "
        "replaces the server's own certificates.",
    ),
    Parameter(
        "copy_tls_secret",
        "Secret whose key tls.pem has a self-signed certificate and its key. Without tls_secret, it enables TLS for "
        "seeding alone, and the server keeps its own certificates.",
    ),
    Parameter(
        "hostname",
        "Host name of every instance. With a StatefulSet whose Service selects only the primary, HOSTNAME.SERVICE then "
        "leads there. Default: each has its own.",
    ),
    Parameter(
        "container", "Name of the server's container in the template. Default: the first that writes to a claim."
    ),
)


def replica_user_of(ctx: ActionContext) -> str:
    return ctx.text("replica_user") or replica_account(ctx.cluster, ctx.text("namespace"), ctx.resource)


def copy_port_of(ctx: ActionContext) -> int:
    return ctx.integer("copy_port") or 4444


def copies_in_clear(ctx: ActionContext) -> bool:
    return not (ctx.text("tls_secret") or ctx.text("copy_tls_secret"))


def promotes_without_disk(ctx: ActionContext) -> bool:
    return ctx.text("failover") == "replica"
