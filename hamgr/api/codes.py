"""Every code of a finding: its severity, and what it means for a failover. To add a finding, add a line here."""

from dataclasses import dataclass

NOTICE, WARNING, CRITICAL = "notice", "warning", "critical"

YES, UNCHECKED, WAIT, MOVING, NO = "yes", "not checked yet", "only after a wait", "in progress", "no"
UNSURE, STOPPED = "unsure", "stopped"
ANSWERS = (YES, STOPPED, UNCHECKED, UNSURE, WAIT, MOVING, NO)
"""The answers to "can it fail over?". A later one overrides an earlier one."""

UNTIL_NOT_READY, KEEP_POD = "until-not-ready", "keep-pod"
NOT_CHECKED = "not-checked"
COMMITS_UNSYNCED, LOSS_NOT_ACCEPTED, SYNC_UNSEEN = "commits-unsynced", "loss-not-accepted", "commit-sync-unseen"
SECRETS_UNSEEN, REHEARSED_BY_CALLER = "secrets-unseen", "rehearsed-by-caller"
START_KILLED, FIRST_START = "start-killed", "first-start"
NODE_UNHEARD = "node-unheard"
RECLAIM_DELETE = "reclaim-policy-delete"
DATA_OUTSIDE_CLAIM, DATA_UNSURE = "data-outside-claim", "data-directory-unsure"
DATA_AT_RISK = (DATA_OUTSIDE_CLAIM, DATA_UNSURE)  # a restart may erase the database
DISK_FILLING, DISK_LOW, DISK_FULL, USAGE_UNKNOWN = "disk-filling", "disk-low", "disk-full", "disk-usage-unknown"
CLAIM_LOST, CLAIM_REPLACED, CLAIM_ERASED, RESTORING = "claim-lost", "claim-replaced", "claim-erased", "restoring"
RESTORE_UNFINISHED = "restore-unfinished"
SNAPSHOT_FAILED, SNAPSHOT_LATE, SCHEDULE_LOST = "snapshot-failed", "snapshot-late", "snapshot-schedule-lost"
DUMP_FAILED, DUMP_OVERDUE, DUMPS_UNSEEN = "dump-failed", "dump-overdue", "dumps-unseen"
# A move frees no space and uses no backup, so these stop no drill or trial.
IRRELEVANT_TO_DRILLS = (
    DISK_FILLING,
    DISK_LOW,
    DISK_FULL,
    SNAPSHOT_FAILED,
    SNAPSHOT_LATE,
    SCHEDULE_LOST,
    DUMP_FAILED,
    DUMP_OVERDUE,
)

# The keys of a finding's `data`.
COUNT = "count"  # how many findings it stands for
BRIEF = "brief"  # its text without what the short forms of the commands leave out
CORDONED = "cordoned"  # the node whose uncordoning is its remedy
CBS_VOLUME = "cbs-volume"  # the PersistentVolume that has to become a CSI volume
FENCE, NOT_BEGUN = "fence", "not-begun"  # that value: no fence of its node has begun
AWAITED = "awaited"  # another value of `FENCE`: no attempt to fence its node has failed
REMEDY, PATCH, MANIFEST = "remedy", "patch", "manifest"  # it offers a patch: to apply, or for a tool such as Helm
TABLES = "tables"  # the digests of the tables that are its only cause
WORKLOAD = "workload"  # that it is about, if it names no resource
ACCEPTED_BY = "accepted-by"  # of a warning that has become a notice
REFUSAL, CANNOT_INITIALIZE = "refusal", "cannot-initialize"  # that value: waiting gives a new set no primary


@dataclass(frozen=True, slots=True)
class Code:
    """severity: in the status. A notice leaves `CLUSTER OK`. Some warnings are raised to critical once they last.

    answer: for the resource that the finding names, else for all on its node, else for the whole cluster.
    remedy: in short; the finding's text has the details. `spell_remedy` fills in NAME and NODE.
    hold: how it delays the fence of a protected pod.
    refuses: `protect` and `adopt` refuse a workload for which the doctor finds it.
    ends_protection: the workload has no verdict any more, so the doctor fails for the finding itself.
    spares_resources: it changes the answer only for protected workloads.
    only_cluster_wide: it leaves the answer at yes if the finding names a node.
    """

    severity: str = WARNING
    answer: str = YES
    remedy: str = ""
    hold: str = ""
    refuses: bool = False
    spares_resources: bool = False
    ends_protection: bool = False
    only_cluster_wide: bool = False


_ADD_NODE = "Repair the node that is down, if any. Otherwise make another node fit the pod and its disk, or add one"
_FENCE_POWER = "Use a trusted CSI driver, or add a fencing level that powers the node off"
_SEE_LEADER = "Check the hamgrd pods or services, and their logs"

_OBSTACLES = {
    # hamgr itself
    "api-silent": Code(WARNING, NO, "Restore the leader's connection to the API server"),
    "configuration-unusable": Code(WARNING, NO, "Apply a valid cluster file, or upgrade all daemons"),
    "etcd-alarm": Code(CRITICAL, NO, "Fix the cause of etcd's alarm, and disarm it"),
    "etcd-certificate-expired": Code(CRITICAL, UNSURE, "Replace hamgrd's client certificate with a renewed one"),
    "etcd-node-unknown": Code(WARNING, UNSURE, "Name each member of etcd by the address of its host or pod"),
    "etcd-dies-with-node": Code(WARNING, NO, "Run three healthy etcd members on three nodes"),
    "fencing-disabled": Code(WARNING, NO, "Set fencing-enabled: true", spares_resources=True),
    "kubelet-silent": Code(WARNING, NO, "Restore the kubelets' connection to the API server", only_cluster_wide=True),
    "kubernetes-old": Code(WARNING, NO, "Upgrade Kubernetes", refuses=True),
    **dict.fromkeys(
        ("label-invalid", "label-lost"), Code(WARNING, NO, "Run `hamgr protect NAME`", ends_protection=True)
    ),
    "maintenance": Code(WARNING, NO, "Run `hamgr maintenance off`"),
    "no-configuration": Code(WARNING, NO, "Protect a workload, or apply a cluster file"),
    "no-leader": Code(CRITICAL, NO, _SEE_LEADER),
    "node-maintenance": Code(WARNING, NO, "Run `hamgr maintenance off NODE`"),
    NODE_UNHEARD: Code(NOTICE, UNCHECKED, "Wait ten seconds"),  # a notice, so that a handover raises no warning
    NOT_CHECKED: Code(WARNING, UNCHECKED, "Wait for the first check"),
    "plan-violation": Code(WARNING, NO, "Attach `hamgr report` to a bug report"),
    "resource-blocked": Code(CRITICAL, NO, "Fix the cause, then run `hamgr cleanup`"),
    "resource-unmanaged": Code(WARNING, NO, "Run `hamgr manage NAME` or `hamgr maintenance off`"),
    "rights-missing": Code(WARNING, NO, "Give hamgrd the missing rights", refuses=True),
    "single-hamgrd": Code(WARNING, NO, "Get hamgrd running on a second node; if one is down, repair it", refuses=True),
    "status-old": Code(CRITICAL, NO, _SEE_LEADER),
    "status-too-large": Code(WARNING, UNCHECKED, "Run `hamgr doctor`, and fix the most frequent finding"),
    "store-full": Code(CRITICAL, UNSURE, "Switch to the profile etcd, or use a smaller cluster file"),
    # the fence
    "admission-unsure": Code(WARNING, UNSURE, "Fix what the webhook or policy refuses, or exempt hamgrd's dry runs"),
    "attacher-dies-with-node": Code(WARNING, WAIT, "Run two replicas of the CSI attacher on different nodes"),
    "platform-pod-dies-with-node": Code(WARNING, WAIT, "Run a second replica, or let hamgr replace its pod"),
    "attacher-lost": Code(WARNING, WAIT, "Run two replicas of the CSI attacher on different nodes"),
    DATA_OUTSIDE_CLAIM: Code(
        WARNING, NO, "Check the server's directory; if no claim has it, take a dump", refuses=True
    ),
    LOSS_NOT_ACCEPTED: Code(WARNING, NO, "Make the server sync its commits, or run `hamgr protect NAME --accept-loss`"),
    "disk-attached-twice": Code(CRITICAL, NO, "Detach the disk from the other node, and stop trusting its driver"),
    "disk-doomed": Code(CRITICAL, NO, "Keep the data with the reclaim policy Retain, and create a new claim"),
    "driver-untrusted": Code(WARNING, NO, _FENCE_POWER, refuses=True),
    "fence-device-unfit": Code(WARNING, NO, "Configure a fence device for the node"),
    "fence-leftover": Code(WARNING, WAIT, "Check the CSI controller"),
    "fence-limit": Code(WARNING, WAIT, "Wait for the limit's interval to pass, or raise fencing.max-fences"),
    "fence-refused": Code(WARNING, NO, "Exempt hamgrd's ServiceAccount from the admission policy"),
    "fencing-held": Code(CRITICAL, WAIT, "Check the network; if the node is dead, run `hamgr fence NODE`"),
    "manual-fencing": Code(WARNING, WAIT, "Add a fencing level other than manual"),
    "power-fence-unfit": Code(WARNING, UNSURE, "Correct the cloud's policy or keys; `hamgr fence test power-fence`"),
    "unfenceable": Code(WARNING, NO, "Change the workload, its volumes or the fencing levels", refuses=True),
    "volume-unfenceable": Code(WARNING, NO, _FENCE_POWER, refuses=True),
    "volume-unusable": Code(WARNING, NO, "Copy the data to a CSI block volume", refuses=True),
    # the next pod
    "busy-workload": Code(WARNING, NO, "Scale the workload that lends its template to 0"),
    "claim-wanted": Code(WARNING, WAIT, "Delete the other pod, or run it on the same node", UNTIL_NOT_READY),
    "disk-contested": Code(WARNING, NO, "Finish or undo the rollout, or remove the other pod"),
    "drbd-stale-copy": Code(WARNING, NO, "Reconnect the copies"),
    **dict.fromkeys(
        ("foreign-pod", "foreign-user"), Code(WARNING, NO, "Delete the other pod and the workload that creates it")
    ),
    "held-up": Code(WARNING, WAIT, "Remove what blocks the action"),
    "image-missing": Code(WARNING, NO, "Push the image, or correct its name or pull Secret", KEEP_POD),
    "image-not-pulled": Code(WARNING, WAIT, "Check the registry and the image pull Secret"),
    "missing-workload": Code(WARNING, NO, "Apply the workload that lends its template"),
    "no-failover": Code(WARNING, NO, "Make another node available to it"),
    "no-room": Code(WARNING, WAIT, "Make room, give the pod a higher priority, or add a node", UNTIL_NOT_READY),
    "no-second-node": Code(WARNING, NO, _ADD_NODE, UNTIL_NOT_READY),
    "no-usable-node": Code(WARNING, NO, "Run hamgrd on its node, or add that node to the cluster file", refuses=True),
    "set-unreachable": Code(WARNING, NO, "Let the leader connect to the instance"),
    "standby-no-image": Code(WARNING, WAIT, "Check the registry and the image pull Secret"),
    "unrecorded-instance": Code(WARNING, NO, "Run `hamgr config restore`, or delete the pod"),
    "unstartable": Code(WARNING, NO, "Correct the template, or the policy, quota or Secret", KEEP_POD),
    "untended": Code(CRITICAL, NO, "Restore hamgr's access to the server"),
    "webhook-dies-with-node": Code(WARNING, WAIT, "Run the webhook on a second node"),
    # a failover has begun
    "node-unclean": Code(CRITICAL, MOVING, "Follow it with `hamgr status`"),
    "promotion-waits": Code(WARNING, MOVING, "Follow it with `hamgr status`"),
    "workload-down": Code(WARNING, MOVING, "Follow it with `hamgr status`"),
}


def _declare(severity: str, answer: str, names: str) -> dict[str, Code]:
    return dict.fromkeys(names.split(), Code(severity, answer))


_NO_OBSTACLES = {
    # Where one of these stops a failover, an obstacle says so, such as `unfenceable` or `no-second-node`.
    **_declare(WARNING, YES, "etcd-member-down fence-device fence-failed machine-not-started no-self-fence"),
    **_declare(WARNING, YES, "kept-off node-barred node-leaving node-offline node-pending node-standby-onfail"),
    **_declare(WARNING, YES, "drain-waits node-sick node-tainted pod-not-replaced preset-invalid zone-lost"),
    # It is down or failing where it is, which does not keep it from leaving a dead node.
    **_declare(CRITICAL, YES, "resource-degraded resource-down resource-gone resource-multiply-active"),
    **_declare(WARNING, YES, "failed-action resource-ailing resource-disabled resource-failed resource-orphaned"),
    **_declare(WARNING, YES, "resource-recovering resource-stopping resource-unpromoted restart-waits slow-start"),
    **_declare(WARNING, YES, "probe-timed-out waits workload-not-ready workload-released workload-unreachable"),
    START_KILLED: Code(WARNING, YES, "Run `hamgr protect NAME --fix`"),
    # These pass within seconds, or another finding takes their place.
    **_declare(WARNING, YES, "fencing member-gone new-leader node-silent"),
    # A failover is slower, or moves a disk instead of promoting a replica.
    **_declare(WARNING, YES, "master-alone pull-hangs replica set-on-one-node standby-no-room standby-not-warm"),
    **_declare(WARNING, YES, "replica-lags too-large"),
    # These concern faults other than the loss of one node.
    **_declare(WARNING, YES, "disk-unprobed node-unreachable resource-unreachable set-in-one-zone zone-stops-writes"),
    # The data or the clients are at risk, with or without a failover.
    **_declare(CRITICAL, YES, "replica-exposed two-servers unsupported-server writes-wait"),
    **_declare(CRITICAL, YES, "set-overridden stray-writes"),
    "set-missing": Code(CRITICAL, YES),  # it names no resource, and those of the cluster file still fail over
    "namespace-deleted": Code(CRITICAL, YES),  # its own resources get `missing-workload`
    **_declare(WARNING, YES, "disk-doubled disk-shared drbd-unsafe replica-disk-small writes-unsafe"),
    **_declare(CRITICAL, YES, "claim-replaced disk-full"),
    **_declare(WARNING, YES, "claim-lost disk-filling disk-low restore-unfinished"),
    # hamgr stops or fences these pods by itself.
    **_declare(CRITICAL, YES, "late-pod misnamed-instance stray-instance unknown-instance unwatched-instance"),
    # No failover uses what is wrong here.
    **_declare(WARNING, YES, "snapshot-failed snapshot-late snapshot-schedule-lost"),
    **_declare(WARNING, YES, "alert borrowed-label config-map configuration-invalid etcd-certificate-expires"),
    **_declare(
        WARNING, YES, "etcd-nearly-full etcd-not-compacting helper-refused key-unusable misconfigured scheduler"
    ),
    **_declare(WARNING, YES, "dump-failed dump-overdue pair-manifest"),
    "not-replicable": Code(WARNING, YES, refuses=True),
    "start-impossible": Code(WARNING, YES, refuses=True),  # of a new template; a failover uses the previous one
}

_NOTICES = """
    agent-note budget-blocks-eviction configuration-not-copied disk-multi-attach disks-unseen etcd-few-members
    heartbeats-blocked ignores-sigterm kubelet-port-closed labels-unseen last-resort-node load-balancer-mode
    not-rehearsed readiness-delay reclaim-policy-delete rehearsal-unsure rehearsed-by-caller rolling-update
    secrets-unseen service-selector set-needs-api-server single-attacher slow-detection slow-storage standby-warming
    commit-sync-unseen commits-unsynced connections-not-reset
    no-power-fence set-copied set-unguarded template-changed unprotected webhooks-unseen workload-managed
    events-unseen network-policies-unseen no-write-probe node-condition unprotected-application
    no-disk store-not-restorable autoscaler-copies-taint platform-pod-unlisted
    data-directory-unsure image-unpinned old-system-tables probe-ends-start first-start
    etcd-outside etcd-size-unseen node-cannot-flush zone-holds-disk
    claim-erased disk-usage-unknown min-free-invalid restoring
    dump-suspended dumps-unseen no-backup no-backup-outside
"""

CODES = {**_OBSTACLES, **_NO_OBSTACLES, **_declare(NOTICE, YES, _NOTICES)}
_UNKNOWN = Code(WARNING, UNSURE, "Upgrade this command to the leader's version, which knows the finding")


def look_up(code: str) -> Code:
    """A code of a newer version is a warning that may be an obstacle."""
    return CODES.get(code, _UNKNOWN)
