"""The list of the leader's parts. A new watcher needs one line here."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from hamgr.keep_data.disks.watch import DiskWatch
from hamgr.leader.alerting.notifier import Notifier
from hamgr.leader.parts import builders
from hamgr.leader.parts.lost_attachers import LostAttachers
from hamgr.leader.parts.setup_troubles import SetupTroubles
from hamgr.leader.parts.term import Term
from hamgr.leader.status.checkup import Checkup
from hamgr.protect.protection import Protection
from hamgr.resources.resource_care import ResourceCare
from hamgr.threads.part import PartGroup, Reports


@dataclass(frozen=True, slots=True)
class Lineup:
    """All parts as one, and by name those that also get events or requests. None: this installation has none."""

    parts: PartGroup
    protection: Protection | None
    resource_care: ResourceCare
    disks: DiskWatch | None
    checkup: Checkup
    notifier: Notifier | None


def line_up_parts(term: Term, stored_state: Mapping[str, Any]) -> Lineup:
    """Create the parts, without starting any. stored_state: the values below `state/`. Raises StoreError.

    The list's order is that of the threads' starts, of the work in a round, and of the findings in the status.
    """
    deps, background, leader = term.deps, term.background, term.leader
    protection = builders.make_protection(term)
    disks = builders.make_disk_watch(term)
    checkup = builders.make_checkup(term)
    resource_care = builders.make_resource_care(term)
    # `parts` is assigned below, before the notifier's thread asks for conditions.
    notifier = builders.make_notifier(term, stored_state, lambda: parts.list_conditions())
    parts: PartGroup = PartGroup(
        [
            SetupTroubles(background.source_trouble, deps.alerts, term.settings.presets.problems),
            Reports(findings=leader.resources.isolations.list_findings),
            Reports(findings=lambda: term.assembly.guard.report_limit(leader.fences.records)),
            *background.chores,
            protection,
            builders.make_snapshot_keeper(term),
            disks,
            disks.reader if disks else None,
            *checkup.chores,
            resource_care,
            builders.make_dump_watch(term),
            notifier,
            builders.make_quiet_watch(term, protection),
            LostAttachers(leader.node_monitor.list_fenced_nodes, background.attacher_lease, background.attachers),
            builders.make_node_orders(term, protection),
            builders.make_disk_exchange(term, disks),
            Reports(findings=term.assembly.given_back.list_findings),
            Reports(findings=resource_care.list_parking_findings),
            Reports(findings=lambda: background.images.findings(leader.cluster.names)),
            Reports(notices=leader.timing.list_notices),
            Reports(conditions=lambda: leader.resources.start_checks.conditions),
        ]
    )
    return Lineup(parts, protection, resource_care, disks, checkup, notifier)
