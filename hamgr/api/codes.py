"""Every code of a finding: its severity, and what it means for a failover. To add a finding, add a line here."""

from __future__ import annotations

from dataclasses import dataclass

NOTICE, WARNING, CRITICAL = "notice", "warning", "critical"

YES, UNCHECKED, WAIT, MOVING, NO = "yes", "not checked yet", "only after a wait", "in progress", "no"
ANSWERS = (YES, UNCHECKED, WAIT, MOVING, NO)
"""The answers to "can it fail over?". A later one overrides an earlier one."""

UNTIL_NOT_READY, KEEP_POD = "until-not-ready", "keep-pod"
NOT_CHECKED = "not-checked"


@dataclass(frozen=True, slots=True)
class Code:
    """severity: in the status. A notice leaves `CLUSTER OK`. Some warnings are raised to critical once they last.

    answer: for the resource that the finding names, else for all on its node, else for the whole cluster.
    remedy: in short; the finding's text has the details.
    hold: how it delays the fence of a protected pod.
    refuses: `protect` and `adopt` refuse a workload for which the doctor finds it.
    ends_protection: the workload has no verdict any more, so the doctor fails for the finding itself.
    spares_resources: it changes the answer only for protected workloads.
    """

    severity: str = WARNING
    answer: str = YES
    remedy: str = ""
    hold: str = ""
    refuses: bool = False
    spares_resources: bool = False
    ends_protection: bool = False


_ADD_NODE = "Make another node fit the pod and its disk, or add one"
_FENCE_POWER = "Use a trusted CSI driver, or add a fencing level that powers the node off"
_SEE_LEADER = "Check the hamgrd pods or services, and their logs"

_OBSTACLES = {
    # hamgr itself
    "api-silent": Code(WARNING, NO, "Restore the leader's connection to the API server"),
    "etcd-alarm": Code(CRITICAL, NO, "Fix the cause of etcd's alarm, and disarm it"),
    "etcd-dies-with-node": Code(WARNING, NO, "Run three healthy etcd members on three nodes"),
    "fencing-disabled": Code(WARNING, NO, "Set fencing-enabled: true", spares_resources=True),
    "maintenance": Code(WARNING, NO, "Run `hamgr maintenance off`"),
    "no-leader": Code(CRITICAL, NO, _SEE_LEADER),
    "node-maintenance": Code(WARNING, NO, "Run `hamgr maintenance off NODE`"),
    NOT_CHECKED: Code(WARNING, UNCHECKED, "Wait for the first check"),
    "resource-unmanaged": Code(WARNING, NO, "Run `hamgr manage` or `hamgr maintenance off`"),
    "rights-missing": Code(WARNING, NO, "Give hamgrd the missing rights", refuses=True),
    "single-hamgrd": Code(WARNING, NO, "Run hamgrd on a second node", refuses=True),
    "status-old": Code(CRITICAL, NO, _SEE_LEADER),
    "status-too-large": Code(WARNING, UNCHECKED, "Run `hamgr doctor`, and fix the most frequent finding"),
    # the fence
    "attacher-dies-with-node": Code(WARNING, WAIT, "Run two replicas of the CSI attacher on different nodes"),
    "disk-doomed": Code(CRITICAL, NO, "Keep the data with the reclaim policy Retain, and create a new claim"),
    "driver-untrusted": Code(WARNING, NO, _FENCE_POWER, refuses=True),
    "fence-device-unfit": Code(WARNING, NO, "Configure a fence device for the node"),
    "fence-limit": Code(WARNING, WAIT, "Wait for the limit's interval to pass, or raise fencing.max-fences"),
    "fence-refused": Code(WARNING, NO, "Exempt hamgrd's ServiceAccount from the admission policy"),
    "manual-fencing": Code(WARNING, WAIT, "Add a fencing level other than manual"),
    "unfenceable": Code(WARNING, NO, "Change the workload, its volumes or the fencing levels", refuses=True),
    "volume-unfenceable": Code(WARNING, NO, _FENCE_POWER, refuses=True),
    "volume-unusable": Code(WARNING, NO, "Copy the data to a CSI block volume", refuses=True),
    # the next pod
    "busy-workload": Code(WARNING, NO, "Scale the workload that lends its template to 0"),
    "claim-wanted": Code(WARNING, WAIT, "Delete the other pod, or run it on the same node", UNTIL_NOT_READY),
    "foreign-user": Code(WARNING, NO, "Delete the other pod and the workload that creates it"),
    "image-missing": Code(WARNING, NO, "Push the image, or correct its name or pull Secret", KEEP_POD),
    "image-not-pulled": Code(WARNING, WAIT, "Check the registry and the image pull Secret"),
    "missing-workload": Code(WARNING, NO, "Apply the workload that lends its template"),
    "no-failover": Code(WARNING, NO, "Make another node available to it"),
    "no-room": Code(WARNING, WAIT, "Make room, give the pod a higher priority, or add a node", UNTIL_NOT_READY),
    "no-second-node": Code(WARNING, NO, _ADD_NODE, UNTIL_NOT_READY),
    "no-usable-node": Code(WARNING, NO, "Run hamgrd on its node, or add that node to the cluster file", refuses=True),
    "set-unreachable": Code(WARNING, NO, "Let the leader connect to the instance"),
    "unrecorded-instance": Code(WARNING, NO, "Run `hamgr config restore`, or delete the pod"),
    "unstartable": Code(WARNING, NO, "Correct the template, or the policy, quota or Secret", KEEP_POD),
    "untended": Code(CRITICAL, NO, "Restore hamgr's access to the server"),
    "webhook-dies-with-node": Code(WARNING, WAIT, "Run the webhook on a second node"),
    # a failover has begun
    "node-unclean": Code(CRITICAL, MOVING, "Follow it with `hamgr status`"),
    "workload-down": Code(WARNING, MOVING, "Follow it with `hamgr status`"),
}

_CRITICAL = """
    disk-attached-twice fencing-held late-pod misnamed-instance replica-exposed resource-blocked resource-degraded
    resource-down resource-gone resource-multiply-active stray-instance unknown-instance unsupported-server
    unwatched-instance writes-wait
"""

_WARNINGS = """
    alert attacher-lost borrowed-label config-map configuration-invalid configuration-unusable disk-doubled disk-shared
    disk-unprobed drbd-stale-copy drbd-unsafe etcd-certificate-expires etcd-member-down failed-action fence-device
    fence-failed fence-leftover fencing foreign-pod held-up helper-refused kept-off key-unusable kubelet-silent
    master-alone member-gone misconfigured new-leader no-configuration no-self-fence
    node-barred node-leaving node-offline node-pending node-silent node-standby-onfail node-tainted plan-violation
    pull-hangs replica resource-ailing resource-disabled resource-failed resource-orphaned resource-recovering
    resource-stopping resource-unpromoted resource-unreachable restart-waits scheduler set-on-one-node slow-start
    standby-no-image standby-no-room standby-not-warm too-large waits workload-not-ready workload-released writes-unsafe
"""

_NOTICES = """
    agent-note budget-blocks-eviction configuration-not-copied disk-multi-attach disks-unseen etcd-few-members
    heartbeats-blocked ignores-sigterm labels-unseen last-resort-node load-balancer-mode not-rehearsed readiness-delay
    reclaim-policy-delete rehearsal-unsure rehearsed-by-caller rolling-update secrets-unseen service-selector
    single-attacher slow-storage standby-warming template-changed unprotected webhooks-unseen workload-managed
"""

CODES = {
    **_OBSTACLES,
    "start-impossible": Code(WARNING, refuses=True),  # of a new template; a failover uses the previous one
    **dict.fromkeys(("label-invalid", "label-lost"), Code(WARNING, ends_protection=True)),
    "not-replicable": Code(WARNING, refuses=True),
    "node-unreachable": Code(WARNING),
    **dict.fromkeys(("promotion-waits", "set-in-one-zone", "zone-lost", "zone-stops-writes"), Code(WARNING)),
    "set-needs-api-server": Code(NOTICE),
    "slow-detection": Code(NOTICE),
    "store-full": Code(CRITICAL),
    **dict.fromkeys(_CRITICAL.split(), Code(CRITICAL)),
    **dict.fromkeys(_WARNINGS.split(), Code(WARNING)),
    **dict.fromkeys(_NOTICES.split(), Code(NOTICE)),
}
_UNKNOWN = Code()


def look_up(code: str) -> Code:
    """A code of a newer version is a plain warning."""
    return CODES.get(code, _UNKNOWN)
