"""The list of checks, `CHECKS`. `hamgr.api.codes` says what each finding means for a failover."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from hamgr.api.codes import COMMITS_UNSYNCED, DATA_AT_RISK, LOSS_NOT_ACCEPTED, SYNC_UNSEEN, YES, look_up
from hamgr.api.promotion_verdict import LOST_WITHOUT_DISK
from hamgr.api.requests import CheckResult, Diagnosis
from hamgr.api.status import CRITICAL, MOST_OF_A_KIND, Finding, shorten, some_of
from hamgr.cib.instances import base_of
from hamgr.cluster.footprint import holds_disk
from hamgr.cluster.pod_specs import claims_used
from hamgr.cluster.profile_choice import ETCD, LIGHT
from hamgr.cluster.tree import primitives, values_of
from hamgr.doctor import casualties, fencing, light, needs, protected, services, zones
from hamgr.doctor.disks import check_grown_claims, check_protected_disks, check_replica_sizes
from hamgr.doctor.facts import DaemonFacts, Facts
from hamgr.doctor.lenders import check_budgets, check_managers
from hamgr.doctor.platform import check_platform
from hamgr.kube.install import advise_namespaces, advise_upgrade
from hamgr.kube.kubelets import port_of
from hamgr.kube.objects import NODE, name_of
from hamgr.kube.volumes import UnusableVolume, attachable_volume_of
from hamgr.protect.workloads.advice import withhold_restart
from hamgr.protect.workloads.replacement import report_destinations
lazy from hamgr.doctor.etcd import check_etcd_members

VOLUME_UNUSABLE = "volume-unusable"
_QUORUM_OF = 3
_OUTSIDE = "it fits, but needs a hamgrd or an entry under `nodes` in the cluster file"


def check_rights(facts: Facts) -> Iterator[Finding]:
    if missing := facts.survey.missing_rights:
        unlisted = sorted({each.namespace for each in missing if each.resource == "pods"})
        remedy = advise_namespaces(unlisted, "protectOnly=false") if unlisted else advise_upgrade("protectOnly=false")
        text = f"resources cannot fail over, because hamgrd may not {some_of(list(map(str, missing)))}. {remedy}"
        yield Finding("rights-missing", text)


def check_etcd(facts: DaemonFacts) -> Iterator[Finding]:
    if facts.etcd is not None:
        yield from check_etcd_members(facts.etcd)
    if isinstance(facts, Facts):  # with Kubernetes
        yield from casualties.check_outside_members(facts)
    if facts.etcd_endpoints < _QUORUM_OF:
        text = (
            f"hamgrd knows {facts.etcd_endpoints} etcd endpoint(s), and nothing fails over while etcd is down. Run "
            "three members on different hosts and list them in `etcd.endpoints`"
        )
        yield Finding("etcd-few-members", text)


def check_heartbeats(facts: DaemonFacts) -> Iterator[Finding]:
    if facts.unheard:
        text = (
            f"the leader gets no heartbeats from {some_of(sorted(facts.unheard))}, so a crash there is detected only "
            "when its lease expires. Open the heartbeat port (9434, UDP and TCP) between the nodes"
        )
        yield Finding("heartbeats-blocked", text)


def check_kubelet_ports(facts: Facts) -> Iterator[Finding]:
    closed = [facts.cache.get(NODE, name) for name in sorted(facts.closed_kubelets) if name not in facts.judge.down]
    if nodes := list(filter(None, closed)):
        ports = ", ".join(sorted({str(port_of(node)) for node in nodes}))
        text = (
            f"the leader cannot reach the kubelet of {some_of(list(map(name_of, nodes)))} on TCP port {ports}, so a "
            "crash there is noticed only by its Lease, after up to 25 s. Let hamgrd connect to that port: check "
            "NetworkPolicies, security groups and firewalls"
        )
        yield Finding("kubelet-port-closed", text)


def check_members(facts: DaemonFacts) -> Iterator[Finding]:
    if len(facts.members) <= 1:
        remedy, data = casualties.advise_second_daemon(facts.down, casualties.list_drained(facts))
        text = f"only one node runs hamgrd, so no leader is left if that node dies. {remedy}"
        yield Finding("single-hamgrd", text, node=min(facts.members, default=""), data=data)


def check_volumes(facts: Facts) -> Iterator[Finding]:
    for primitive in (each for each in primitives(facts.cib) if holds_disk(facts.file.agents, each)):
        for namespace, claim in claims_used(primitive, facts.workloads, facts.file.agents):
            try:
                if pv := facts.cache.find_pv(namespace, claim):
                    attachable_volume_of(pv)
            except UnusableVolume as error:
                text = f"claim {namespace}/{claim} cannot be used: {error.message}"
                yield Finding(
                    VOLUME_UNUSABLE, f"{text}. Copy the data to a plain CSI block volume", resource=primitive.id
                )


def check_replacements(facts: Facts) -> Iterator[Finding]:
    for subject in facts.protected:
        assert subject.placement is not None
        yield from facts.judge.check_replacement(subject.placement, subject.id)


def check_nodes(facts: Facts) -> Iterator[Finding]:
    """A running instance of a clone needs no other node. Anything else needs one beside its own."""
    usable = {node.name for node in facts.cib.nodes}
    for subject in (each for each in facts.resources if each.needs_node or each.node not in usable):
        found, is_last_resort = facts.place_resource(subject)
        node = subject.node
        if node and node not in usable and not found.fitting:
            text = (
                f"hamgr could not start {subject.name}: its node {node} is not in hamgr's cluster, and no node there "
                f"fits the pod and its disk. Run hamgrd on {node}, or add it to `nodes` in the cluster file"
            )
            yield Finding("no-usable-node", text, resource=subject.id, node=node)
            continue
        if not found.fitting:
            others = set(map(name_of, facts.cache.list(NODE))) - usable
            unused = facts.judge.forecast.place(subject.pod, list(subject.volumes.values()), "", others).fitting
            found = replace(found, refusals={**dict.fromkeys(unused, _OUTSIDE), **found.refusals})
        if not node and subject.needs_node and len(found.fitting) == 1:
            node, found = found.fitting[0], replace(found, fitting=())
        for finding in report_destinations(subject.name, node, found):
            yield _offer_replica_failover(facts, replace(finding, resource=subject.id))
        if found.fitting and is_last_resort:
            text = f"{subject.name} can fail over only to a node with a cordon or taint, which hamgr would ignore"
            yield Finding("last-resort-node", text, resource=subject.id)


def _offer_replica_failover(facts: Facts, finding: Finding) -> Finding:
    """Add the second remedy for a primary whose disk has nowhere to go."""
    if finding.resource not in facts.primaries:
        return finding
    if values_of(facts.configured.primitives[finding.resource]).get("failover") == "replica":
        return finding
    text = (
        f"{finding.text}. Or fail over without the disk, which can lose {LOST_WITHOUT_DISK}: "
        f"{facts.names.command('set', base_of(finding.resource), 'param.failover=replica')}"
    )
    return replace(finding, text=text)


@dataclass(frozen=True)
class Check[F: DaemonFacts]:
    """in_status: False where the status reports the same from running pods, or the setup may be deliberate.
    profile: the only one in which it runs, if any. needs: returns why there is nothing to check, or an empty string."""

    name: str
    run: Callable[[F], Iterable[Finding]]
    in_status: bool = True
    profile: str = ""
    needs: Callable[[F], str] = needs.nothing

    def applies(self, facts: DaemonFacts) -> bool:
        return self.profile in ("", LIGHT if facts.is_light else ETCD)

    def report(self, facts: F) -> CheckResult:
        found = tuple(dict.fromkeys(self.run(facts)))
        return CheckResult(self.name, found, "" if found else self.needs(facts))


DAEMON_CHECKS: tuple[Check[DaemonFacts], ...] = (
    Check("etcd", check_etcd, in_status=False, profile=ETCD),
    Check("daemons", check_members, in_status=False),
    Check("heartbeats", check_heartbeats, needs=needs.peers),
)
ATTACHER = Check("CSI attacher", casualties.check_attachers, needs=needs.attacher)
POWER_FENCE = Check("power fence, if a known cloud disk needs one", fencing.check_power_fence, needs=needs.cloud_disk)
PLATFORM = Check("address allocator and autoscaler", check_platform, needs=needs.platform)
SURROUNDINGS: tuple[Check[Facts], ...] = (ATTACHER, POWER_FENCE, PLATFORM)
"""The checks of the cluster that need no running hamgrd."""
SURVIVORS = Check("store and hamgrd without the workload's node", casualties.check_store_and_daemons, needs=needs.pod)
CLUSTER_CHECKS: tuple[Check[Facts], ...] = (
    Check("rights", check_rights, needs=needs.workload),
    *DAEMON_CHECKS,
    Check("kubelets' ports", check_kubelet_ports),
    *SURROUNDINGS,
    SURVIVORS,
    Check("zones", zones.check_zones, needs=needs.zones),
    Check("detection time", light.check_detection, in_status=False, needs=needs.pod),
    Check("network between the nodes", light.check_partition, profile=LIGHT, needs=needs.peers),
)
DISKS = Check("disks", check_protected_disks, needs=needs.protected_disk)
FAILOVER_CHECKS: tuple[Check[Facts], ...] = (
    Check("fencing of protected workloads", fencing.check_protected_fences, needs=needs.protected_pod),
    Check("room for replacements", check_replacements, needs=needs.protected_pod),
    DISKS,
)
"""The checks of a protected workload that can change its verdict."""
PROTECTED_CHECKS: tuple[Check[Facts], ...] = (
    *FAILOVER_CHECKS,
    Check("workload settings", protected.check_settings, in_status=False),
    Check("Services of protected workloads", protected.check_pair_selectors, needs=needs.workload),
    Check("size", protected.check_size),
)
RESOURCE_CHECKS: tuple[Check[Facts], ...] = (
    Check("volume types", check_volumes, needs=needs.resource_disk),
    Check("CSI drivers", fencing.check_drivers, in_status=False, needs=needs.resource_disk),
    Check("size of the replicas' disks", check_replica_sizes, in_status=False, needs=needs.primary),
    Check("growth of a set's claims", check_grown_claims, needs=needs.primary),
    Check("nodes and zones", check_nodes, needs=needs.resource),
    Check("deployment tools", check_managers, in_status=False, needs=needs.resource),
    Check("disruption budgets", check_budgets, in_status=False, needs=needs.resource),
    Check("Service selectors", services.check_selectors, needs=needs.resource),
    Check("load balancers", services.check_load_balancers, needs=needs.resource),
    Check("sets without the API server", light.check_sets, in_status=False, profile=LIGHT, needs=needs.clone),
)
CHECKS = (*CLUSTER_CHECKS, *PROTECTED_CHECKS, *RESOURCE_CHECKS)
ADMISSION = "admission, quota and Secrets"
"""The name under which the dry runs are reported."""


def run_checks(facts: Facts, checks: Iterable[Check[Facts]]) -> list[CheckResult]:
    return [check.report(facts) for check in checks if check.applies(facts)]


def group_dry_runs(found: Sequence[Finding], skipped: str = "") -> list[CheckResult]:
    """Return the results of the dry runs. They also read a database's settings, which get their own heading."""
    of_commits = tuple(each for each in found if each.code in (COMMITS_UNSYNCED, LOSS_NOT_ACCEPTED, SYNC_UNSEEN))
    of_data = tuple(each for each in found if each.code in DATA_AT_RISK)
    admission = CheckResult(ADMISSION, tuple(each for each in found if each not in of_commits + of_data), skipped)
    settings = (CheckResult("synced commits", of_commits), CheckResult("data directory", of_data))
    return [admission, *(each for each in settings if each.findings)]


def is_refusal(finding: Finding) -> bool:
    return look_up(finding.code).refuses


def fails_doctor(finding: Finding) -> bool:
    code = look_up(finding.code)
    return code.refuses or code.ends_protection or code.answer != YES


def grade_results(results: Iterable[CheckResult], is_critical: Callable[[Finding], bool]) -> Diagnosis:
    """Also withholds the remedies that would restart a workload whose data may not be on a claim."""
    results = tuple(results)
    at_risk = {each.resource for each in Diagnosis(results).findings if each.code in DATA_AT_RISK}

    def grade(finding: Finding) -> Finding:
        if finding.resource in at_risk:
            finding = withhold_restart(finding)
        return replace(finding, severity=CRITICAL) if is_critical(finding) else finding

    return Diagnosis(
        tuple(replace(each, findings=tuple(shorten(map(grade, each.findings), MOST_OF_A_KIND))) for each in results)
    )
