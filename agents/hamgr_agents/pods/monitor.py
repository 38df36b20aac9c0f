"""Check whether a pod runs and serves."""

import socket
from abc import abstractmethod
from dataclasses import replace

from hamgr.cib.ocf import RUNS, Ocf
from hamgr.kube.errors import Unavailable
from hamgr.kube.objects import ANNOTATION_PARKED, POD, Obj, annotations_of, is_terminating, name_of, pod_name
from hamgr.kube.pods import (
    Judgment,
    PodState,
    address_of,
    has_ended_by_itself,
    is_ours,
    is_unbound,
    judge_pod,
    unready_run,
)
from hamgr.resources.executor.agent import ActionContext, ActionResult
from hamgr.resources.executor.sets import AILING, UNPROBED, UNREACHABLE
from hamgr_agents.departure import why_it_may_write
from hamgr_agents.monitoring import Answer
from hamgr_agents.observation import look_up
from hamgr_agents.pod_template import TemplateError
from hamgr_agents.pods.base import UNCONFIRMED, PodBase, is_outdated_parked_pod
from hamgr_agents.removals import find_removal

_CONNECT_S = 1.0


class PodMonitor(PodBase):
    """The actions `monitor` and `serves`."""

    def monitor(self, ctx: ActionContext) -> ActionResult:
        """Return OK for a pod that is ready, or that `Patience` still gives time, and NOT_RUNNING for a stopped one.

        A probe is the monitor that runs once. After its NOT_RUNNING, the resource may start elsewhere without a stop
        here, so a probe fails while the pod may still write. In a recurring monitor, NOT_RUNNING means that somebody
        has removed the pod. A pod that has ended by itself has failed.
        """
        if not ctx.interval_ms:
            self._patience.forget_crash(ctx)
        try:
            pod = self._our_pod(ctx)
        except Unavailable:  # what was seen before an outage says nothing after it
            self._patience.forget(ctx)
            raise
        if pod is not None and is_unbound(pod):
            pod = None
        judged = judge_pod(pod)
        is_probe = not ctx.interval_ms
        if is_probe and (why := self._explain_possible_writer(ctx, pod)):
            return ActionResult(Ocf.ERR_GENERIC, why)
        if pod is None or judged.state in (PodState.TERMINATING, PodState.ENDED, PodState.PARKED):
            return self._report_stopped(ctx, pod, judged)
        if is_probe and self._has_come_alive_outdated(ctx, pod):
            why = f"pod {name_of(pod)} was parked by an earlier definition, and Kubernetes has started it"
            return ActionResult(Ocf.ERR_GENERIC, why)
        return self._check_running(ctx, pod, judged)

    def _explain_possible_writer(self, ctx: ActionContext, pod: Obj | None) -> str:
        """Return why a pod that is gone or being deleted may still write, or an empty string."""
        if pod is not None and not is_terminating(pod):
            return ""
        held = why_it_may_write(ctx, pod, is_primary=self.is_primary(ctx))
        if not held:
            return ""
        state = f"was {UNCONFIRMED}" if pod is None else "is still being stopped"
        return f"pod {pod_name(ctx.name, ctx.node)} {state}: {held}"

    def _report_stopped(self, ctx: ActionContext, pod: Obj | None, judged: Judgment) -> ActionResult:
        """Return the result for a pod that is absent, ending, ended or parked."""
        self._patience.forget(ctx)
        has_crashed = pod is not None and ctx.interval_ms and has_ended_by_itself(pod)
        removal = find_removal(ctx, pod_name(ctx.name, ctx.node), pod)
        return ActionResult(Ocf.ERR_GENERIC if has_crashed else Ocf.NOT_RUNNING, judged.why, removal=removal)

    def _check_running(self, ctx: ActionContext, pod: Obj, judged: Judgment) -> ActionResult:
        """Ask the application in a pod that has not stopped, and judge it by both its answer and its readiness."""
        overload = ""
        if judged.state is PodState.UNREADY and unready_run(pod) and self.is_busy(ctx, pod):
            overload = f"{judged.why}, because it has no connection left"
            judged = replace(judged, state=PodState.READY)
        is_up = judged.state in (PodState.READY, PodState.CUT_OFF)
        answer = self.ask(ctx, pod) if is_up else Answer()
        is_serving = is_up and not answer.trouble
        recovers = not is_serving and self.awaits_recovery(ctx, pod)
        answer = replace(answer, degraded=answer.degraded or overload, recovers=recovers)
        attributes = _report_answer(ctx, answer)
        result = self._patience.judge(ctx, pod, judged, answer)
        if ctx.interval_ms and judged.state is PodState.READY and result.rc in RUNS:
            attributes |= self._next_start.attributes(ctx, pod, self._check_failover)
        if result.rc not in RUNS or is_serving:
            attributes[f"{AILING}{ctx.name}"] = None
        return replace(result, attributes={**attributes, **result.attributes})

    @abstractmethod
    def _check_failover(self, ctx: ActionContext, pod: Obj) -> dict[str, str | None]:
        """Return the attributes that say what is wrong with the next start of a pod that runs."""

    def _has_come_alive_outdated(self, ctx: ActionContext, pod: Obj) -> bool:
        """Found by a probe it would count as an instance of the present definition."""
        if ANNOTATION_PARKED not in annotations_of(pod):
            return False
        try:
            return is_outdated_parked_pod(pod, self.wanted(ctx))
        except TemplateError:
            return False

    def serves(self, ctx: ActionContext) -> ActionResult:
        """Whether a client is served here at this moment: unlike a monitor it forgives nothing, and changes nothing.

        The application is asked as in a monitor, which for a database means that a row is written; one that nobody
        knows how to ask has to accept a connection at its port.
        """
        pod = look_up(ctx, POD, pod_name(ctx.name, ctx.node), ctx.text("namespace"))
        judged = judge_pod(pod)
        if pod is None or judged.state is not PodState.READY or not is_ours(pod, ctx.cluster, ctx.name):
            return ActionResult(Ocf.NOT_RUNNING, judged.why)
        answer = self.ask(ctx, pod)
        trouble = answer.broken or answer.trouble or ("" if answer.heard else _no_connection(ctx, pod))
        return ActionResult(Ocf.ERR_GENERIC if trouble else Ocf.OK, trouble)


def _report_answer(ctx: ActionContext, answer: Answer) -> dict[str, str | None]:
    """Return the node attributes for an application's answer. Only a recurring monitor clears a warning."""
    attributes = dict(answer.attributes)
    if ctx.interval_ms and answer.unprobed is not None:
        attributes[f"{UNPROBED}{ctx.name}"] = answer.unprobed or None
    if answer.unreachable or (ctx.interval_ms and (answer.heard or answer.trouble)):
        attributes[f"{UNREACHABLE}{ctx.name}"] = answer.unreachable or None
    return attributes


def _no_connection(ctx: ActionContext, pod: Obj) -> str:
    """Why nobody accepts a connection at the port that the parameters name; empty: somebody does, or none is named."""
    port = ctx.integer("port")
    if port is None:
        return ""
    try:
        with socket.create_connection((address_of(pod), port), timeout=_CONNECT_S):
            return ""
    except OSError as error:
        return f"port {port} of pod {name_of(pod)}: {error}"
