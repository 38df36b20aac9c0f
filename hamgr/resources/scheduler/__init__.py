"""The policy engine: from configuration and recorded history to a transition, as Pacemaker 2.1.5 decides."""

from hamgr.cib.transition import GraphAction, Reason, SummaryLine, Transition
from hamgr.resources.scheduler.engine import schedule

__all__ = ["GraphAction", "Reason", "SummaryLine", "Transition", "schedule"]
