"""Audits hamgr's reports against the model's truth, in the manner of `fixtures.failover_audits`."""

import re
from dataclasses import replace
from itertools import pairwise
from math import inf

from fixtures.failover_audits import UNDERSTATED, Gap, list_times

from hamgr.api.codes import NODE_UNHEARD
from hamgr.api.incident import seconds, text_of

UNRECORDED, OVERSTATED, STILL_OPEN = "outage-unrecorded", "outage-overstated", "outage-still-open"
SHRUNK = "outage-shrunk"
FALSE_OK, FALSE_DOWN, FALSE_ALL_CLEAR = "false-ok", "false-down", "false-all-clear"

_EDGE_S = 0.5
_ROUNDING_S = 1.0  # Kubernetes' timestamps have whole seconds
_NOTICE_S = 5.0  # for a kubelet to report a change, and a leader to publish it
_OLDEST_SIGN_S = 67.0  # a bound begins a renewal before the last Lease, and the node is NotReady 55 s after that
_PUBLISHED_S = 2.5  # from the end of an outage to the next status
_NOTED_S, _NOTED_SHARE = 3.0, 0.05  # between a leader's notes that an outage lasts; the pause grows with its age
_RETURN_S = 15.0  # until hamgr trusts a node or a pod again


def _overlap_s(first, second):
    return max(0.0, min(first.ended, second.ended) - max(first.began, second.began))


def _is_ok(status, workload, node):
    """Only a finding about the workload or about the node of its last server is a warning of its outage."""
    findings = (*status.found, *(each for each in status.notices if each.code == NODE_UNHEARD))
    is_doubted = any(each.resource == workload.id or each.node in (node, *workload.nodes) for each in findings)
    return bool(workload.ready) and not is_doubted


def move_to_true_time(incident, skews, downtimes):
    """Shift each outage by the error of one of the clocks, so that it ends with a real one. Its length stays."""

    def move(outage):
        if not outage.until:
            return outage
        since, until = seconds(outage.since), seconds(outage.until)
        ends = [each.ended for each in downtimes.get(outage.resource, ())]
        skew_s = min(skews, key=lambda each: min((abs(until - each - end) for end in ends), default=abs(each)))
        return replace(outage, since=text_of(since - skew_s), until=text_of(until - skew_s))

    return replace(incident, outages=tuple(map(move, incident.outages)))


class Reports:
    """Compares what hamgr has said about one workload with the truth.

    blind: the times in which news were kept from hamgr. unseen_s: for how long the fault shows no sign.
    silences: by node, the times in which its machine was off, frozen or cut off.
    has_wrong_clocks: the kubelets' timestamps may be useless.
    """

    def __init__(self, workload, statuses, blind, unseen_s, silences, *, has_wrong_clocks=False):
        self._silences = silences
        self._has_wrong_clocks = has_wrong_clocks
        self._workload, self._name, self._statuses, self._blind = workload, workload.id, statuses, blind
        self._unseen_s, self._writes = unseen_s, list_times(workload.list_writes())
        self._began = self._writes[0]
        self._downtimes = [each for each in workload.downtimes if not _overlap_s(each, self._find_unwanted())]

    def _find_unwanted(self):
        """Return the time in which the workload was scaled to zero or had no label, as far as any leader knew."""
        names = ("scale to 0", "replace the manifest" * self._workload.case.is_variant)
        actions = self._workload.actions
        began = min((each.began for each in actions if each.name in names), default=inf)
        restored_at = max((each.ended for each in actions if each.name == "restore"), default=0)
        seen_at = next((at for at, _ in self._statuses if at > restored_at), restored_at)
        return Gap(began, max(restored_at + _NOTICE_S, seen_at))

    def _measure_blind_s(self, span):
        return sum(_overlap_s(each, span) for each in self._blind)

    def _measure_served_s(self, span):
        return sum(span.began < at < span.ended for at in self._writes) / 10

    def _format(self, span):
        return f"{span.began - self._began:.1f} to {span.ended - self._began:.1f} s"

    def audit_outages(self, outages):
        own = [each for each in outages if each.resource == self._name]
        if any(not each.until and not each.meant for each in own):
            yield f"{STILL_OPEN}: {self._name} serves, and its outage has no end"
        spans = [(Gap(seconds(each.since), seconds(each.until)), each.served) for each in own if each.until]
        endless = [seconds(each.since) for each in own if each.meant]  # the workload was scaled to zero in them
        for downtime in self._downtimes:
            if not any(downtime.began - _NOTICE_S < since < downtime.ended for since in endless):
                yield from self._audit_downtime(downtime, spans)
                yield from self._audit_said_down(downtime, [span for span, _ in spans])
        for span, is_upper_bound in spans:
            served_s = self._measure_served_s(span) - self._measure_blind_s(span)
            served_s += max(self._began - span.began, 0.0)  # it had served before its client began
            if served_s > (_OLDEST_SIGN_S if is_upper_bound else _NOTICE_S):
                said = f"{self._format(span)} '{'at most' if is_upper_bound else 'at least'}'"
                yield f"{OVERSTATED}: {self._name} served for {served_s:.1f} s from {said}"

    def _audit_downtime(self, downtime, spans):
        """hamgr cannot know whether a server worked during a silence that ended before its verdict."""
        took_s, blind_s = downtime.ended - downtime.began, sum(each.took_s for each in self._blind)
        near = Gap(downtime.began, downtime.ended + _NOTICE_S + blind_s)
        spans = [each for each in spans if not self._is_of_later_downtime(each[0], downtime)]
        fact = f"{self._name} was down from {self._format(downtime)}"
        if not any(_overlap_s(span, near) for span, _ in spans):
            has_survivor = downtime.next is not None and downtime.next.began <= downtime.began
            if has_survivor and downtime.overdue_s <= _EDGE_S + blind_s:
                return
            least = (span for span, is_upper_bound in spans if not is_upper_bound)  # rounding can shorten them to 0 s
            # Without true timestamps, an outage that no leader has seen can only be dated by its discovery.
            found_at = next((at for at, _ in self._statuses if at > downtime.ended and self._has_wrong_clocks), 0.0)
            latest = max(near.ended, found_at)
            touches = any(span.began < latest and near.began < span.ended + _ROUNDING_S for span in least)
            if took_s > 1 and not touches and not self._has_warned_instead(downtime):
                yield f"{UNRECORDED}: {fact}"
            return
        own = [(span, is_upper_bound) for span, is_upper_bound in spans if _overlap_s(span, near)]
        said_s = sum(span.took_s for span, _ in own) + self._measure_hidden_s(downtime)
        if all(is_upper_bound for _, is_upper_bound in own) and said_s < took_s - _EDGE_S:
            yield f"{UNDERSTATED}: {fact}, and hamgr says at most {[self._format(span) for span, _ in own]}"

    def _is_of_later_downtime(self, span, downtime):
        is_later = span.began > downtime.ended + _NOTICE_S
        return is_later and any(_overlap_s(span, each) for each in self._downtimes)

    def _audit_said_down(self, downtime, spans):
        """Even an "at least" must cover the time in which the workload was down and the status said so."""
        said_s = 0.0
        missing_s = 0.0
        for said in self._list_said_down():
            both = Gap(max(said.began, downtime.began), min(said.ended, downtime.ended))
            if both.took_s > 0 and said.began >= downtime.began:  # an older status tells of the outage before
                said_s += both.took_s
                missing_s += both.took_s - sum(_overlap_s(both, span) for span in spans)
        if self._has_lost_leader(downtime):
            missing_s -= max(_NOTED_S, _NOTED_SHARE * said_s)
        if missing_s > _PUBLISHED_S * max(sum(_overlap_s(downtime, span) > 0 for span in spans), 1):
            fact = f"the status said for {said_s:.1f} s that {self._name} was down, within {self._format(downtime)}"
            yield f"{SHRUNK}: {fact}, and the incident leaves out {missing_s:.1f} s of that"

    def _has_lost_leader(self, downtime):
        """Return whether the downtime has ended unseen. The next leader knows only what the last one had stored."""
        for (at, status), (next_at, following) in pairwise(self._statuses):
            if status.token != following.token and downtime.began < at < downtime.ended < next_at:
                return True
        return False

    def _list_said_down(self):
        """A status holds until the same leader publishes the next one."""
        for (at, status), (next_at, following) in pairwise(self._statuses):
            if status.token == following.token and any(map(self._says_down, status.found)):
                yield Gap(at, next_at)

    def _says_down(self, finding):
        is_outage = finding.code in ("workload-down", "workload-not-ready") and finding.resource == self._name
        lacks_only_a_replica = re.search(r"has [1-9]\d* of \d+ pods ready:", finding.text)
        is_doubt = re.search(r"may be down|replaces its deleted pod: pod \S+ is ready, but", finding.text)
        return is_outage and not is_doubt and not lacks_only_a_replica

    def _has_warned_instead(self, downtime):
        """hamgr does not connect to a pod without a disk, so it can only say that a Ready one may be down."""
        found = (each for at, status in self._statuses if downtime.began < at < downtime.ended for each in status.found)
        return not downtime.last.mounts and ("workload-unreachable", self._name) in {
            (e.code, e.resource) for e in found
        }

    def _measure_hidden_s(self, downtime):
        """If the operator ends a pod before its fault has shown any sign, nothing tells that it had stopped serving."""
        delays = (each.ended - downtime.began for each in self._workload.actions)
        return max((each for each in delays if 0 < each < self._unseen_s), default=0.0)

    def _find_downtime(self, at):
        return next((each for each in self._downtimes if each.began <= at <= each.ended), None)

    def _measure_known_down_s(self, at, leader=""):
        """Return for how long hamgr could have known by then that the workload is down.

        A leader that was cut off itself cannot count that time as another node's silence.
        """
        if (downtime := self._find_downtime(at)) is None:
            return 0.0
        unseen_s = max(self._unseen_s, downtime.unseen_s)
        down = Gap(downtime.began, at)
        if leader != downtime.last.machine.name:
            unseen_s += sum(_overlap_s(each, down) for each in self._silences.get(leader, ()))
        return down.took_s - self._measure_blind_s(down) - unseen_s

    def audit_statuses(self):
        for at, status in self._statuses:
            if at < self._began or not (said := next((w for w in status.protected if w.id == self._name), None)):
                continue
            down_s = self._measure_known_down_s(at, status.leader)
            if down_s > _NOTICE_S and _is_ok(status, said, self._find_downtime(at).last.machine.name):
                yield f"{FALSE_OK}: at {at - self._began:.1f} s, {self._name} had been down for {down_s:.1f} s"
                return
            before = Gap(at + _EDGE_S - _RETURN_S, at + _EDGE_S)  # an outage that has just begun is no false report
            could_know = not self._measure_blind_s(before)
            if said.is_down and self._measure_served_s(before) > _RETURN_S - 0.2 and could_know:
                yield f"{FALSE_DOWN}: at {at - self._began:.1f} s, {self._name} had served for {_RETURN_S:g} s"
                return

    def audit_all_clears(self, alerts):
        for at, event in alerts:
            is_own = event.data.get("task") == "can_fail_over" and self._name in event.data["workloads"].split()
            if is_own and (down_s := self._measure_known_down_s(at)) > _NOTICE_S:
                yield f"{FALSE_ALL_CLEAR}: at {at - self._began:.1f} s, {self._name} had been down for {down_s:.1f} s"
