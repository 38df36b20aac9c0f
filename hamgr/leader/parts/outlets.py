"""Creates what people get from a session: the status, the list of running actions, and the answers to requests."""

from collections.abc import Callable

from hamgr.leader.parts.lineup import Lineup
from hamgr.leader.parts.term import Term
from hamgr.leader.requests.answers import RequestAnswers
from hamgr.leader.requests.handlers import RequestHandlers
from hamgr.leader.status.activity import ActivityPublisher
from hamgr.leader.status.outlook import Outlook
from hamgr.leader.status.report import Reporter
from hamgr.store.requests import RequestQueue
from hamgr.threads.apart import Submit


def make_reporter(term: Term, lineup: Lineup, *, submit_status: Submit, submit_question: Submit) -> Reporter:
    """submit_status: fills in and writes a status. submit_question: runs the planner for what could fail over."""
    deps, leader, parking = term.deps, term.leader, term.assembly.parking
    outlook = Outlook(
        leader.cluster, leader.cluster_state, leader.resources.transitions, deps.clock, deps.now, submit_question
    )
    return Reporter(
        settings=term.settings,
        store_delay_s=deps.store.delay_s,
        clock=deps.clock,
        now=deps.now,
        leader=leader,
        leadership=term.leadership,
        cache=deps.cache,
        standbys=parking.wanted,
        submit=submit_status,
        outlook=outlook,
        not_parked=parking.refusals,
        parts=lineup.parts,
        checkup=lineup.checkup,
    )


def make_activity_publisher(term: Term) -> ActivityPublisher:
    leader = term.leader
    return ActivityPublisher(
        term.leadership.id,
        leader.cluster,
        leader.cluster_state,
        leader.resources.transitions,
        term.deps.clock,
        term.leadership,
        leader.resources.observe,
    )


def make_request_answers(
    term: Term, lineup: Lineup, reporter: Reporter, refresh_configuration: Callable[[], None]
) -> RequestAnswers:
    deps, background = term.deps, term.background

    def write_records() -> bool:
        """Write what has changed in the middle of a round. Return whether the store has taken it. Raises Deposed."""
        term.leadership.keep()
        return term.leader.cluster_state.flush()

    handlers = RequestHandlers(
        settings=term.settings,
        cluster_name=term.cluster_name,
        catalog=deps.catalog,
        clock=deps.clock,
        now=deps.now,
        leader=term.leader,
        kube=background.kube,
        cache=deps.cache,
        store=deps.store,
        leadership=term.leadership,
        status_lags=lambda: reporter.lags() or lineup.checkup.is_pending,
        checkup=lineup.checkup,
        alerts=deps.alerts,
        protection=lineup.protection,
        disks=lineup.disks,
    )
    queue = RequestQueue(deps.store, term.leadership)
    return RequestAnswers(
        queue, handlers, background.inquiries.submit, write_records, refresh_configuration, reporter.expedite
    )
