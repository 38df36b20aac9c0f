"""The rules that guard a deletion, a detach, a taint or a promise about data, each with a bug that breaks it.

A rule that the model can express names the scenario in which an audit catches its bug. Any other names a test.
Where several checks enforce one rule, its bug removes them all.
"""

import shutil
from pathlib import Path
from typing import NamedTuple

from hamgr_sandbox.campaign.bugs import Bug, Change, copy_with

import hamgr


class Rule(NamedTuple):
    """scenario: below `scenarios`, without the suffix. audit: the one that fails there. test: below `tests`."""

    text: str
    changes: tuple[Change, ...]
    scenario: str = ""
    audit: str = ""
    test: str = ""


def plant_bug(rule, source):
    """Copy hamgr to that folder, with the rule's bug. Raises LookupError if the bug no longer fits the source."""
    copy_with(Bug(rule.changes, rule.audit), source)
    package = Path(hamgr.__path__[0])
    for cache in package.rglob("__pycache__"):  # or compiling would take longer than the scenario
        shutil.copytree(cache, source / cache.relative_to(package.parent))


def _rule(text, *changes, **judge):
    return Rule(text, tuple(Change(f"hamgr/{file}.py", old, new) for file, old, new in changes), **judge)


def _pair_rule(text, module, old, new, *, test):
    change = Change(f"hamgr_agents/replication/{module}.py", old, new)
    return Rule(text, (change,), test=f"unit/agents/replication/{test}")


_MACHINE = "fencing/fencer/machine"
_GUARD = "fencing/guard"
_FENCER_TESTS = "integration/fencing/test_protected.py"
_MOVE_TESTS = "integration/fencing/test_disk_moves.py"
_MACHINE_TESTS = "unit/fencing/test_machine.py"
_SICK_TESTS = "unit/protect/test_sick_node_recovery.py"

_BEGINNINGS = {
    "wait": _rule(
        "A silent node gets as long to return as its disk takes to move.",
        ("nodes/fence_cost", "min(move_s, _LONGEST_S)", "0"),
        scenario="earlier/short-cut-moves-server",
        audit="working-server-stopped",
    ),
    "first-start": _rule(
        "A pod that is filling a new disk is fenced only once Kubernetes evicts it.",
        ("fencing/fencer/protected", "if workload.first_start:", "if False:"),
        test="unit/protect/test_first_starts.py::test_a_first_start_is_fenced_only_after_its_eviction",
    ),
    "closed-port": _rule(
        "A kubelet whose port was always closed to hamgr does not count as silent.",
        ("nodes/verdict", "signs.is_running or can_lease_tell", "False"),
        ("nodes/verdict", "greeting and greeting.age_s < PROOF_S", "False"),
        ("nodes/probes", "self.read(node).greets", "False"),
        scenario="earlier/closed-kubelet-port-fences-healthy",
        audit="needless-restart",
    ),
    "maintenance": _rule(
        "No fence begins while the cluster is in maintenance.",
        (_GUARD, "maintenance=self._cluster.options().maintenance", "maintenance=False"),
        scenario="guards/maintenance",
        audit="acts-in-maintenance",
    ),
    "node-maintenance": _rule(
        "No fence begins on a node in maintenance.",
        (_GUARD, "node_maintenance=self._cluster.in_maintenance(node)", "node_maintenance=False"),
        scenario="guards/maintenance-of-the-node",
        audit="acts-in-maintenance",
    ),
    "most-nodes": _rule(
        "No fence begins while most nodes are lost.",
        ("fencing/fencer/guard", "view.bad * 2 > view.total", "view.bad > view.total"),
        scenario="guards/most-nodes-lost",
        audit="acts-without-most-nodes",
    ),
    "silent-together": _rule(
        "Nodes that fall silent together all count as lost from the first verdict on.",
        (_GUARD, "lost |= self._list_silent_beside(node)", "pass"),
        scenario="guards/most-nodes-lost",
        audit="acts-without-most-nodes",
    ),
    "kubelet-gets-a-turn": _rule(
        "The kubelet of a node that has just returned does not count as failed.",
        ("nodes/observations", "self._rejoined_at[node] = self._clock()", "pass"),
        test="unit/nodes/test_node_observations.py::"
        "test_a_node_that_was_gone_before_this_leader_came_gets_time_to_renew_its_lease",
    ),
    "stale-view": _rule(
        "No fence begins on a stale view of the store or of Kubernetes.",
        ("fencing/fencer/guard", "if api_staleness_s > limits.api_s:", "if False:"),
        test="unit/fencing/test_guard.py::test_what_holds_it_back",
    ),
    "max-fences": _rule(
        "No more than `max-fences` nodes are fenced within its interval.",
        ("fencing/fencer/guard", "len(others) < limits.max_fences", "len(others) <= limits.max_fences"),
        test="unit/fencing/test_guard.py::test_what_holds_it_back",
    ),
    "doomed-disk": _rule(
        "No fence begins that would destroy a disk.",
        (_GUARD, "if doomed := self._doomed(node):", "if doomed := '':"),
        test="unit/fencing/test_fence_guard.py::test_a_fence_that_a_disk_would_not_survive_is_held",
    ),
    "fencing-disabled": _rule(
        "Nothing is deleted or detached with `fencing-enabled: false`.",
        ("protect/failover/permission", "if not self._cluster.options().fencing:", "if False:"),
        test="unit/protect/test_diskless_pods.py::test_no_pod_leaves_a_dead_node_while_fencing_is_disabled",
    ),
    "report-only": _rule(
        "A workload that is only to be reported does not leave a live node.",
        ("protect/failover/moves", "explain_report_only(each, options)", "''"),
        test=f"{_SICK_TESTS}::test_a_server_that_hamgr_has_never_reached_is_not_called_down_while_its_move_is_held",
    ),
    "wide-fault": _rule(
        "A workload does not leave a live node for a fault that most nodes have.",
        ("protect/failover/moves", "2 * len(struck) > len(nodes)", "False"),
        test=f"{_SICK_TESTS}::test_a_fault_that_no_move_would_cure_is_only_reported",
    ),
    "move-limit": _rule(
        "A workload leaves live nodes at most three times an hour.",
        ("protect/failover/moves", "if len(times) >= MOST_MOVES:", "if False:"),
        test=f"{_SICK_TESTS}::test_moves_back_off_and_end_at_their_limit_whoever_leads",
    ),
}

_DELETIONS = {
    "deposed": _rule(
        "A deposed leader sends no request.",
        ("fencing/fencer/runner", "if not self._around.records.still_ours():", "if False:"),
        ("fencing/fencer/runner", "if self._around.stopping.is_set():", "if False:"),
        ("daemon/wiring", "sight.kube.behind(gate)", "sight.kube"),
        scenario="guards/frozen-leader-wakes",
        audit="deposed-leader-acts",
    ),
    "preconditions": _rule(
        "A late deletion leaves a pod alone that has changed since it was seen.",
        ("fencing/fencer/effects", "resource_version=seen.pods[pod.uid].revision, ", ""),
        test="integration/fencing/test_late_effects.py::test_effects_on_objects_that_the_next_leader_has_stamped",
    ),
    "outdated-fence": _rule(
        "An inherited fence ends if its node has rejoined.",
        ("fencing/fencer/runner", "self._may_be_outdated = bool(record.executed_by)", "self._may_be_outdated = False"),
        test=f"{_FENCER_TESTS}::test_a_fence_from_a_restored_store_leaves_the_pod_of_a_node_that_has_rejoined",
    ),
    "record-first": _rule(
        "A fence is stored with its pods and disks before it touches them.",
        ("fencing/fencer/runner", "clear()\n        self._save()", "clear()\n        if record.proofs: self._save()"),
        scenario="guards/detach-hangs",
        audit="act-unrecorded",
    ),
    "last-look": _rule(
        "A pod stays if its kubelet answers just before the deletion.",
        ("fencing/fencer/runner", "and self._around.kubelet_answers(node):", "and False:"),
        (_MACHINE, "is_back = seen.kubelet_lives and", "is_back = False and"),
        scenario="found/no-last-look-at-a-deleted-node",
        audit="working-server-stopped",
    ),
    "contested": _rule(
        "No disk is freed while two pods would start on it.",
        ("kube/takers", "if has_newcomer and", "if False and"),
        scenario="guards/second-pod-before-the-fence",
        audit="frees-contested-disk",
    ),
    "contested-again": _rule(
        "The pods that want a disk are counted again before each deletion and detach.",
        ("fencing/fencer/handover", "return Skip((contested[0],), contested[1]) if contested else step", "return step"),
        scenario="guards/second-pod-during-the-fence",
        audit="frees-contested-disk",
    ),
    "no-spare": _rule(
        "Without a node for its replacement, a pod stays until its own node is NotReady.",
        ("fencing/fencer/protected", "if workload.wait and is_node_ready else None", "if False else None"),
        scenario="guards/no-spare-node",
        audit="acts-without-spare",
    ),
    "cannot-start": _rule(
        "A pod stays if its replacement cannot start.",
        ("fencing/fencer/protected", "if workload.keep:", "if False:"),
        test=f"{_FENCER_TESTS}::test_a_pod_whose_replacement_cannot_start_is_kept_unless_an_operator_insists",
    ),
    "foreign-pod": _rule(
        "A pod of another owner is never deleted.",
        ("fencing/fencer/protected", 'controller_of(pod).get("uid") not in workload.owners and', "False and"),
        (
            "protect/workloads/fenceability",
            "pod=name_of(pod))) for pod in foreign)",
            "pod=name_of(pod))) for pod in ())",
        ),
        scenario="guards/backup-beside-the-server",
        audit="unprotected-touched",
    ),
    "finalizer": _rule(
        "A pod is not deleted if a finalizer would keep its disk attached.",
        (_MACHINE, "if (finalizers := _pod(seen, pod).finalizers) and", "if (finalizers := ()) and"),
        test=f"{_FENCER_TESTS}::test_a_finalizer_is_not_waited_for",
    ),
    "grace": _rule(
        "A pod that leaves a live node gets its whole grace period.",
        ("fencing/fencer/effects", "max(pods.grace_of(", "min(pods.grace_of("),
        scenario="guards/slow-shutdown-on-a-sick-node",
        audit="unclean-stop",
    ),
    "force-after-grace": _rule(
        "On a live node, force comes only after the grace period.",
        ("protect/failover/moves", "max(map(grace_of, running)) + KILL_MARGIN_S", "1"),
        ("fencing/fencer/handover", "if pods.is_in_grace(pod, now):", "if False:"),
        scenario="guards/slow-shutdown-on-a-sick-node",
        audit="unclean-stop",
    ),
    "diskless-wait": _rule(
        "A pod without a disk stays until its node has been silent for ten seconds.",
        ("protect/failover/diskless", "SILENCE_S = 10.0", "SILENCE_S = 2.0"),
        scenario="guards/application-on-a-cut-off-node",
        audit="working-server-stopped",
    ),
    "diskless-maintenance": _rule(
        "A pod without a disk stays in a maintenance that began after the fence of its node.",
        ("protect/failover/diskless", "placement, self._find_maintenance(node))", "placement, None)"),
        scenario="guards/maintenance-after-the-fence",
        audit="acts-in-maintenance",
    ),
}

_DETACHES = {
    "pods-first": _rule(
        "A disk is detached only after its pods are gone.",
        (_MACHINE, "or Act(Effect.DELETE_POD, pods=to_delete)", "or _advance(record)"),
        scenario="guards/detach-hangs",
        audit="out-of-order",
    ),
    "detach-proof": _rule(
        "A detach is proved only when its VolumeAttachment is gone.",
        (_MACHINE, "if attached[volume.pv].uid)", "if attached[volume.pv].uid and not attached[volume.pv].leaving)"),
        scenario="guards/detach-hangs",
        audit="false-proof",
    ),
    "every-disk": _rule(
        "A fence takes every disk of a workload.",
        ("fencing/fencer/protected", "for claim in each.disks]", "for claim in each.disks[:1]]"),
        scenario="guards/two-disks",
        audit="false-proof",
    ),
    "stop-proof": _rule(
        "A stop is proved only when the kubelet has reported the end of the containers.",
        ("fencing/fencer/runner", "if pod.uid in raw or (", "if seen[pod.uid].terminating or pod.uid in raw or ("),
        scenario="guards/slow-shutdown-on-a-sick-node",
        audit="false-proof",
    ),
    "release-after-proof": _rule(
        "A disk leaves volumesInUse only after its proof.",
        ("fencing/fencer/levels/volume", "DETACH, Phase.PROVED, Phase.RELEASE", "RELEASE, Phase.DETACH, Phase.PROVED"),
        scenario="guards/application-on-a-cut-off-node",
        audit="out-of-order",
    ),
    "attacher-finalizer": _rule(
        "A VolumeAttachment without the attacher's finalizer proves nothing.",
        (_MACHINE, "and not attached[volume.pv].guarded:", "and False:"),
        test=f"{_MACHINE_TESTS}::test_an_attachment_without_the_attachers_finalizer_proves_nothing",
    ),
    "trusted-driver": _rule(
        "A disk is not detached if its driver's word proves nothing.",
        ("fencing/fencer/protected", "if workload.unprovable:", "if False:"),
        test=f"{_FENCER_TESTS}::test_an_unprovable_disk_needs_a_node_that_is_off",
    ),
    "same-machine": _rule(
        "A detach from another machine of the node's name proves nothing.",
        (_MACHINE, "_refuse_false_proof(record, seen) or _prepare", "_prepare"),
        test=f"{_FENCER_TESTS}::test_a_detach_from_another_machine_of_that_name_is_no_proof",
    ),
    "same-boot": _rule(
        "A node that has started again since it was proved off is not off.",
        (_MACHINE, "return _restarted(record, seen) or Act", "return Act"),
        test=f"{_MACHINE_TESTS}::test_a_node_that_has_started_again_is_off_no_more",
    ),
    "attach-when-free": _rule(
        "hamgr attaches a disk only while no other node has it.",
        ("protect/failover/disk_mover", "not volumes.attachments_among(listed, each.volume)", "True"),
        test=f"{_MOVE_TESTS}::test_a_stale_cache_does_not_get_a_disk_attached",
    ),
    "take-back-unused": _rule(
        "hamgr takes back an attachment of its own only if nothing uses it.",
        ("protect/failover/disk_mover", "if volume.unique_name not in volumes.in_use(node):", "if True:"),
        test=f"{_MOVE_TESTS}::test_an_attachment_is_taken_back_only_if_nothing_uses_it",
    ),
}

_TAINTS = {
    "taint-first": _rule(
        "A node is tainted before its pods are deleted.",
        (_MACHINE, "return Act(Effect.KEEP_OFF) if is_needed else None", "return None"),
        scenario="guards/detach-hangs",
        audit="out-of-order",
    ),
    "taint-until-unmount": _rule(
        "The taint stays until the node has reported the unmount.",
        ("protect/failover/taints", " and not self.find_stale_mount(node)]", "]"),
        scenario="guards/dead-mount",
        audit="early-untaint",
    ),
    "taint-until-back": _rule(
        "The taint stays until the node is back.",
        ("protect/failover/taints", " and self._is_up(node)]", "]"),
        scenario="guards/node-without-disks-crashes",
        audit="early-untaint",
    ),
    "back-when-heard": _rule(
        "A fenced node counts as back only after a sign of life.",
        ("nodes/observations", "and self.seen_for_s() <= LATE_S", "and False"),
        scenario="found/new-daemon-finds-the-key-of-a-crashed-node",
        audit="early-untaint",
    ),
    "taint-until-disk-leaves": _rule(
        "A sick node stays tainted until the disk has left it.",
        ("protect/failover/taints", "left = self._list_left(records) if up else {}", "left = {}"),
        test=f"{_MOVE_TESTS}::test_a_sick_node_stays_closed_until_the_disk_has_left_unless_no_other_node_takes_the_pod",
    ),
    "taint-new-node": _rule(
        "A fenced node that registers again is tainted again.",
        ("fencing/fencer/unfence", "if not has_taint(node, FENCED):", "if False:"),
        test=f"{_FENCER_TESTS}::test_a_node_that_registers_again_is_tainted_and_asked_for_its_mounts_once",
    ),
    "out-of-service-not-ready": _rule(
        "A Ready node does not get the taint out-of-service.",
        (_MACHINE, "    if seen.node.ready:\n", "    if False:\n"),
        test=f"{_MACHINE_TESTS}::test_no_taint_on_a_ready_node_and_none_twice",
    ),
    "out-of-service-contested": _rule(
        "The taint out-of-service is withheld while two pods want any disk of the node.",
        ("fencing/fencer/handover", "return _check_out_of_service(kube, record) or step", "return step"),
        test=f"{_FENCER_TESTS}::test_out_of_service_is_withheld_for_the_disk_of_an_unprotected_workload_too",
    ),
}

_PROMISES = {
    "reused-gtids": Rule(
        "A replica is kept out if the primary has given its GTIDs to other transactions.",
        (Change("hamgr_agents/replication/replica_verdict.py", " or state.past_marks(primary.state)", ""),),
        test="unit/agents/replication/test_replica_verdict.py::"
        "test_a_replica_whose_numbers_were_reused_is_disarmed_once_the_primary_takes_writes",
    ),
    "promotion-before-the-replicas-stop": Rule(
        "A replica replaces a primary that may still run only once every replica has stopped receiving.",
        (
            Change(
                "hamgr_agents/replication/steps.py", "    if primary_lost:\n", "    if primary_lost:\n        return\n"
            ),
            Change("hamgr_agents/replication/isolation.py", 'status.replication.io != "No"', "False"),
        ),
        test="integration/agents/replication/test_isolation.py::"
        "test_an_isolated_master_acknowledges_nothing_that_its_successor_lacks",
    ),
    "replaced-primary": Rule(
        "A monitor reopens a read-only server only if the set's record names it as the primary.",
        (Change("hamgr_agents/set_agent/monitor_verdict.py", " and record.primary == number:", ":"),),
        test="unit/agents/replication/test_monitor_verdict.py::"
        "test_a_server_is_reopened_only_if_the_leader_and_the_record_call_it_the_primary",
    ),
    "unproved-end": _rule(
        "The data count as intact only if the end of every earlier pod is proved.",
        ("protect/reports/writers", "if writer.ended_at is None and not any(", "if False and not any("),
        scenario="found/server-restarts-beside-a-deleted-pod",
        audit="false-intact",
    ),
    "lasting-doubt": _rule(
        "The doubt about a pod that was deleted by force outlasts the outage.",
        ("protect/reports/ledgers", "if writer.ended_at is not None or writer.is_fenced:", "if True:"),
        scenario="found/server-restarts-beside-a-deleted-pod",
        audit="false-intact",
    ),
    "late-fence": _rule(
        "A fence does not vouch for a pod whose replacement may already have run beside it.",
        ("protect/reports/writers", "if not replacements:", "if True:"),
        scenario="guards/crash-beside-a-deleted-pod",
        audit="false-intact",
    ),
    "overlap-recorded": _rule(
        "Two servers on one disk are recorded, also without an outage.",
        ("protect/reports/overlaps", "if len(workload.pods) < 2 or", "if True or"),
        ("protect/reports/ledgers", "self._record_past_overlap(workload, claim, ledger, writer)", "pass"),
        scenario="guards/two-servers-without-an-outage",
        audit="overlap-unreported",
    ),
    "overlap-by-times": _rule(
        "A pod that started before its predecessor had ended counts as an overlap.",
        ("protect/reports/writers", "if shared_s > 0:", "if False:"),
        test="unit/protect/test_ledgers.py::test_the_order_of_an_end_and_the_next_start_decides_the_verdict",
    ),
    "seen-down": _rule(
        'An "at least" covers the time in which the workload was seen down.',
        ("protect/reports/spans", "if has_start_bound and", "if False and"),
        ("protect/reports/spans", "certain.by, down_until)", "certain.by, certain.since + 2)"),
        scenario="found/node-returns-after-a-held-failover",
        audit="outage-shrunk",
    ),
    "unsynced-commits": _rule(
        "No incident vouches for a server that does not sync its commits.",
        ("api/incident_data", "    if not unsynced and not diskless:\n", "    if not diskless:\n"),
        test="unit/protect/test_commit_sync.py::"
        "test_the_incident_says_that_rows_may_be_lost_even_if_the_setting_is_corrected_meanwhile",
    ),
    "data-outside-claim": _rule(
        "No incident vouches for a database outside its claim.",
        ("protect/reports/outages", "verdicts.append(DataVerdict.OUTSIDE_CLAIM)", "pass"),
        test="unit/protect/test_ledgers.py::test_no_incident_vouches_for_a_database_outside_its_claim",
    ),
    "interrupted-first-start": _rule(
        "No incident vouches for the data of a first start that was interrupted.",
        ("protect/reports/outages", "verdicts.append(DataVerdict.INCOMPLETE)", "pass"),
        test="unit/protect/test_first_starts.py::test_a_restart_during_the_first_start_leaves_the_data_in_doubt",
    ),
    "word-is-no-proof": _rule(
        "An operator's word that a node is off does not make the data certain.",
        ("api/incident_data", 'if fence.level == "manual" and is_excluded:', "if False:"),
        test="unit/api/test_incidents.py::test_an_operators_word_that_the_node_was_off_is_no_proof",
    ),
}

_PROMOTIONS = {
    "silent-primary": _pair_rule(
        "An order does not replace a primary that is only isolated.",
        "promotion",
        "(old.is_isolated and not is_ordered)",
        "old.is_isolated",
        test="test_promotion_route.py::test_isolation_is_enough_for_a_failover_but_not_for_an_order",
    ),
    "late-write": _pair_rule(
        "A switchover ends if the read-only primary was written to.",
        "takeover",
        "if written == facts.old.written or",
        "if written.covers(facts.old.written) or",
        test="test_takeover.py::test_a_write_to_the_read_only_primary_ends_the_takeover",
    ),
    "restarted-replica": _pair_rule(
        "A replica that was restarted with an unsynced relay log proves nothing in a failover.",
        "failover",
        "isinstance(answer, Restarted) and is_ordered",
        "isinstance(answer, Restarted)",
        test="test_failover.py::test_a_restarted_replica_counts_only_for_an_order",
    ),
}

RULES = _BEGINNINGS | _DELETIONS | _DETACHES | _TAINTS | _PROMISES | _PROMOTIONS
