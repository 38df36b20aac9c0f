"""The `pod` agent: one pod on one node, created, watched and ended by hamgr itself.

No controller of Kubernetes owns the pod, so nobody makes a second one; its name is the resource's and the node's, so
that one node cannot have two. Its kubelet restarts crashed containers in place within a second, and is given
``restart_grace`` for that before the cluster takes over. Stopping means that the kubelet has confirmed the end.
"""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from math import inf
from typing import ClassVar

from hamgr.executor.agent import ActionContext, ActionResult, Agent
from hamgr.executor.metadata import Action, Capabilities, Metadata, Parameter
from hamgr.executor.ocf import RUNS, Ocf
from hamgr.executor.sets import AILING, UNPROBED
from hamgr.kube.errors import AlreadyExists, Conflict, Forbidden, Invalid, KubeError, NotFound, Unavailable
from hamgr.kube.objects import (
    ANNOTATION_ANSWERED,
    ANNOTATION_LENT,
    ANNOTATION_PARKED,
    LABEL_CLUSTER,
    LABEL_NODE,
    LABEL_RESOURCE,
    NODE,
    POD,
    PV,
    PVC,
    VOLUME_ATTACHMENT,
    Kind,
    Obj,
    annotations_of,
    instance_of,
    is_terminating,
    labels_of,
    lent_template,
    name_of,
    namespace_of,
    pod_name,
    revision_of,
    uid_of,
)
from hamgr.kube.parked import GRACE_S, why_refused
from hamgr.kube.pods import (
    Judgment,
    PodState,
    address_of,
    bind,
    delete_gracefully,
    deletion_grace_of,
    find,
    grace_of,
    has_ended,
    has_ended_by_itself,
    has_run,
    is_ours,
    is_over,
    is_parked,
    is_rejected,
    is_stopped,
    is_unbound,
    judge_pod,
    node_of,
    of_resource,
    unready_run,
)
from hamgr.kube.volumes import (
    UnusableVolume,
    attachments_among,
    claims_of,
    is_for_one_writer,
)
from hamgr_agents.departure import why_it_may_start, why_it_may_write, why_not_departed
from hamgr_agents.monitoring import Answer, Patience, sick_disk
from hamgr_agents.next_start import NextStart, missing_reference
from hamgr_agents.observation import (
    Due,
    access,
    ask_for,
    awaits_end,
    clearing,
    find_rival,
    look_up,
    may_be_late,
    modes_of,
    no_kubelet,
    settle,
    volume_behind,
    waiting,
)
from hamgr_agents.parking import let_it_wait, standby_in_the_way, why_misled, why_not_park
from hamgr_agents.pod_template import (
    ANNOTATION_TEMPLATE,
    TemplateError,
    TemplateNotThere,
    essence,
    parked,
    parse_source,
    parse_template,
    render,
    simple_template,
    workload_template,
)
from hamgr_agents.rivals import Rival, claims_of_disk, rivals

_CONNECT_S = 1.0
_ROOM_WITHIN_S = 10.0
_ROOM_S = 0.2  # between two looks at a standby that is on its way out
_ASK_AGAIN_S = 0.2  # an application that is starting
_ASK_NODE_S = 0.25  # what is left of a pod without an object: the answer causes no event here
_LOOK_AT_DISK_S = 3.0  # until the hamgrd beside a pod has said whether its disk is full
_HUNG_S = 3.0  # a pod that hangs has so long to end all the same
_SLOW_S = 1.5  # of an end that takes so long the hamgrd on its node is asked why
_KILLED_S = 10.0  # from a SIGKILL until a kubelet has told of the end, also of a process with much memory
_AFTER_GRACE_S = 15.0  # of a stop's time, for a SIGKILL and the kubelet's word on it
_UNCONFIRMED = "removed without its kubelet's confirmation"
_ON_ITS_WAY = (PodState.STARTING, PodState.UNREADY, PodState.READY)
_SOURCES = ("template", "template_from", "image")  # what a pod is made from: one of them

PARAMETERS = (
    Parameter("namespace", "Namespace of the pod", default="default"),
    Parameter(
        "template",
        "Pod template. A mapping with metadata and spec as in a Deployment, or a bare pod spec.",
        type="object",
    ),
    Parameter(
        "template_from",
        "Existing workload whose template is used. deployment/NAME or statefulset/NAME, scaled to 0; of a StatefulSet, "
        "its first pod: with the claims TEMPLATE-NAME-0, its host name NAME-0 and subdomain; variables that ask for "
        "the pod's name or index get NAME-0 and 0. Instance N of a "
        "globally-unique clone is the pod N of the StatefulSet; those of other clones have no such host name.",
    ),
    Parameter("image", "Image of a pod of one container, instead of a template"),
    Parameter("port", "TCP port that container serves, probed for readiness", type="integer"),
    Parameter("claim", "Claim that container mounts at mount_path"),
    Parameter("mount_path", "Where that container mounts the claim"),
    Parameter(
        "shared_claims",
        "Claims that other resources' pods write to as well, separated by commas. Only for access mode ReadWriteMany: "
        "of any other, whatever is said here, one pod at a time is started.",
        reloadable=True,
    ),
    Parameter(
        "restart_grace",
        "Time for the kubelet to restart a crashed container in place. Only after that the cluster recovers the pod.",
        type="duration",
        default="10s",
        reloadable=True,
    ),
    Parameter(
        "park",
        "Keep a parked pod on the node that would take over. It waits there for the volume, which saves seconds. "
        "Only with drivers in fencing.drivers: Kubernetes may start it without asking for a proof.",
        type="boolean",
        default="true",
        reloadable=True,
    ),
)
ACTIONS = (
    Action("start", timeout_s=120),
    Action("stop", timeout_s=90),
    Action("monitor", timeout_s=20, interval_s=10),
    Action("reload-agent", timeout_s=20),
    Action("validate-all", timeout_s=20),
    Action("meta-data", timeout_s=5),
)

_ANY_REVISION = {"resourceVersion": "", "managedFields": None}  # what a report of the status changes besides


@dataclass
class _Begun:
    """What a start has come to. made: UIDs of the pods that it has created. full: which disk is, for a pod that had to
    go for it. crashed_at: when its containers were first seen to end by themselves, in monotonic seconds.
    last_resort: the node was chosen though its kubelet does not work, so no other can have it. displaced: the
    standby that it has sent away for its room, until that is gone; room_by: when it gives that up. taken: the UID of
    the pod whose readiness is all that is left to wait for; was_coming_up: there has been such a one."""

    made: set[str] = field(default_factory=set)
    full: str = ""
    crashed_at: float = 0.0
    last_resort: bool = False
    displaced: Obj | None = None
    room_by: float = inf
    taken: str = ""
    was_coming_up: bool = False


class Turns:
    """One start at a time for each claim. Two resources of one disk may be started at once, by two workers of the
    leader: each would look for the other, see nothing, and make its pod.
    """

    def __init__(self) -> None:
        self._guard = threading.Lock()
        self._locks: dict[tuple[str, str], threading.Lock] = {}

    @contextlib.contextmanager
    def of(self, claims: Iterable[tuple[str, str]]) -> Iterator[None]:
        """Wait for one's turn with claims, by namespace and name; others wait while one looks and makes its pod."""
        with contextlib.ExitStack() as held:
            for claim in sorted(set(claims)):  # in one order, so that no two wait for each other
                with self._guard:
                    lock = self._locks.setdefault(claim, threading.Lock())
                held.enter_context(lock)
            yield


_TURNS = Turns()  # of all agents that make pods


class PodAgent(Agent):
    """See the module."""

    recheck_s: ClassVar[float] = 2.0
    """How often a waiting start looks again when no watch has said anything."""

    metadata: ClassVar[Metadata] = Metadata(
        name="pod",
        version="1.0",
        shortdesc="Runs one pod on one node",
        longdesc=(
            "Creates a pod bound to the node where the resource is active, waits until it is ready, and ends it "
            "gracefully: it counts as stopped when its kubelet has confirmed that."
        ),
        parameters=PARAMETERS,
        actions=ACTIONS,
        exactly_one_of=(("template", "template_from", "image"),),
        capabilities=Capabilities(ends_any_pod=True),
    )

    def __init__(self) -> None:
        self._patience = Patience()
        self._next_start = NextStart()

    def to_record(self, params: Mapping[str, str]) -> dict[str, str]:
        """The template without what does not matter for the end of its pod."""
        kept = super().to_record(params)
        return kept | {"template": essence(kept["template"])} if kept.get("template") else kept

    def for_new_leader(self) -> Agent:
        return type(self)()

    def other_actions(self) -> Mapping[str, Callable[[ActionContext], ActionResult]]:
        """``park`` and ``unpark``, by which the controller keeps a standby pod where it would need one; ``serves``, for
        `hamgr drill`."""
        return {"park": self.park, "unpark": self.unpark, "serves": self.serves}

    # -- start ---------------------------------------------------------------------------------------------------

    def start(self, ctx: ActionContext) -> ActionResult:
        """OK once the pod on this node is ready: a new one, the one that was parked there, or one that runs."""

        begun = _Begun(last_resort=bool(no_kubelet(ctx)))

        def by_watch() -> ActionResult | Due | str | None:
            pod = _coming_up(ctx, begun.taken)
            return None if pod is None else self._progress(ctx, pod, judge_pod(pod))

        def step() -> ActionResult | Due | str:
            begun.taken = ""
            wanted = self._wanted_or_why_not(ctx)
            if isinstance(wanted, ActionResult):
                return wanted
            try:
                return self._step_towards_ready(ctx, wanted, begun)
            except (Forbidden, NotFound) as error:
                # A quota, an admission policy, a ServiceAccount or namespace that is not there (yet, or again).
                return waiting(f"pod {name_of(wanted)} cannot be created: {error.message}")
            except Invalid as error:
                return ActionResult(Ocf.ERR_CONFIGURED, f"pod {name_of(wanted)} cannot be created: {error.message}")

        result = settle(ctx, step, self._pod_watch(ctx), self.recheck_s, by_watch=by_watch)
        self._patience.forget(ctx)
        return result

    def may_start(self, ctx: ActionContext) -> ActionResult:
        """OK: all that the pod names is there, no foreign pod uses its disk, and the API server would admit it."""
        wanted = self._wanted_or_why_not(ctx)
        if isinstance(wanted, ActionResult):
            return wanted if wanted.waiting else ActionResult(Ocf.OK)
        if missing := self._missing(ctx, wanted):
            return waiting(f"pod {name_of(wanted)} cannot start: {missing}")
        if (rival := self._rival(ctx, wanted, watched=True)) is not None and rival.foreign:
            return waiting(_not_beside(wanted, rival))
        try:
            access(ctx).kube.post(POD.collection(ctx.text("namespace")), wanted, dryRun="All")
        except (Forbidden, NotFound) as error:
            # A parked pod may be what uses up the quota: the start takes it over, or deletes it first.
            if not of_resource(access(ctx).kube, ctx.cluster, ctx.name, ctx.text("namespace")):
                return waiting(f"pod {name_of(wanted)} cannot be created: {error.message}")
        except KubeError:
            pass  # for the start to say
        return ActionResult(Ocf.OK)

    def _wanted_or_why_not(self, ctx: ActionContext) -> Obj | ActionResult:
        try:
            return self.wanted(ctx)
        except TemplateNotThere as error:
            return waiting(str(error))
        except TemplateError as error:
            return ActionResult(Ocf.ERR_CONFIGURED, str(error))

    def _step_towards_ready(self, ctx: ActionContext, wanted: Obj, begun: _Begun) -> ActionResult | Due | str:
        name, kube, namespace = name_of(wanted), access(ctx).kube, ctx.text("namespace")
        # The siblings in an anonymous clone are no other instance than itself.
        pods = [] if ctx.in_anonymous_clone else of_resource(kube, ctx.cluster, ctx.name, namespace)
        if (elsewhere := self._clear_other_nodes(ctx, pods)) is not None:
            return elsewhere
        pod = next((pod for pod in pods if name_of(pod) == name), None) or find(kube, name, namespace)
        if pod is None or self._is_leftover(ctx, pod):
            return self._create(ctx, wanted, begun, pod)
        if not is_ours(pod, ctx.cluster, ctx.name):
            return ActionResult(Ocf.ERR_GENERIC, f"a pod {name} exists that is not this resource's: delete it first")
        judged = judge_pod(pod)
        if judged.state is PodState.TERMINATING:
            why = f"an earlier pod {name} is still being stopped"  # the watch tells of its end
            return _left_to_kubelet(ctx, why, self.recheck_s, anyway=begun.last_resort)
        if judged.state is PodState.ENDED and uid_of(pod) in begun.made:
            # Without more room another one would fare no better here.
            return self._make_room(ctx, pod, begun) or ActionResult(Ocf.ERR_GENERIC, judged.why)
        if judged.state is PodState.ENDED or _is_outdated_standby(pod, wanted):
            delete_gracefully(access(ctx).kube, pod)
            return f"an earlier pod {name} has to go first"
        if judged.state is PodState.BLOCKED and not has_run(pod) and (missing := self._missing(ctx, wanted)):
            delete_gracefully(access(ctx).kube, pod)  # what waits must not come alive by itself
            return f"pod {name} has to go first: {missing}"
        if ANNOTATION_PARKED in annotations_of(pod):
            with _TURNS.of(self._contested(ctx, pod)[0]):
                if (rival := self._rival(ctx, pod)) is not None:
                    return self._beside(ctx, pod, rival)
                self._adopt(ctx, pod)
            begun.last_resort = False  # a standby's node was chosen before that was known
        judged = judge_pod(_unmarked(pod))
        if judged.state is not PodState.READY and not begun.last_resort and (why := no_kubelet(ctx)):
            return ActionResult(Ocf.ERR_GENERIC, f"{judged.why}, and {why}")
        if judged.restarts and (why := self._why_it_crashes(ctx, pod, judged, begun)):
            return why
        begun.taken, begun.was_coming_up = uid_of(pod), True
        return self._progress(ctx, pod, judged)

    def _make_room(self, ctx: ActionContext, pod: Obj, begun: _Begun) -> Due | None:
        """A step towards another try of a pod that has ended at once; None: no standby is in its way, or it
        takes too long: they are parked anew meanwhile, and another node may have room."""
        kube = access(ctx).kube
        begun.room_by = min(begun.room_by, ctx.clock() + _ROOM_WITHIN_S)
        if ctx.clock() >= begun.room_by or no_kubelet(ctx):
            return None
        if begun.displaced is None:
            if (standby := standby_in_the_way(ctx, pod)) is None:
                return None
            delete_gracefully(kube, standby)
            ctx.log.warning("standby_displaced", pod=name_of(standby), why=judge_pod(pod).why)
            begun.displaced = standby
        name = name_of(begun.displaced)
        left = find(kube, name, ctx.text("namespace"))
        if left is None or uid_of(left) != uid_of(begun.displaced) or is_over(left):
            delete_gracefully(kube, pod)
            begun.made.discard(uid_of(pod))
            begun.displaced = None
        return Due(f"parked pod {name} has to make room for {name_of(pod)}", _ROOM_S)

    def _why_it_crashes(self, ctx: ActionContext, pod: Obj, judged: Judgment, begun: _Begun) -> str:
        """Of a pod whose containers end again and again: what is waited for; empty: nothing.

        Where its disk is full another node would not help it. So it goes, and the start counts as one that waits. The
        hamgrd on the node has seen that a moment after the disk was mounted.
        """
        if judged.state is PodState.READY:
            return ""
        sick = sick_disk(ctx, pod)
        if sick is not None and sick.rc is Ocf.DEGRADED:
            begun.full = sick.reason
            delete_gracefully(access(ctx).kube, pod)
            return f"pod {name_of(pod)} has to go first: {sick.reason}"
        begun.crashed_at = begun.crashed_at or ctx.clock()
        return judged.why if ctx.clock() - begun.crashed_at < _LOOK_AT_DISK_S else ""

    def _clear_other_nodes(self, ctx: ActionContext, pods: Iterable[Obj]) -> ActionResult | str | None:
        """Send away this resource's parked pods on other nodes; what else of it is there, None for nothing.

        Deletion takes a pod that never ran out of the race for the volume at once, whether its kubelet lives or not.
        """
        for pod in pods:
            judged = judge_pod(pod)
            if is_unbound(pod) or node_of(pod) == ctx.node or judged.state is PodState.ENDED or is_stopped(pod):
                continue  # of what is not bound its name takes care: it is nowhere
            if is_parked(pod):
                if not is_terminating(pod):
                    delete_gracefully(access(ctx).kube, pod)
            elif judged.state is PodState.TERMINATING:
                return f"pod {name_of(pod)} is still being stopped on {node_of(pod)}"
            else:
                why = f"pod {name_of(pod)} of this resource exists on {node_of(pod)}: stop it there, or fence it"
                return ActionResult(Ocf.ERR_GENERIC, why)
        return None

    def _is_leftover(self, ctx: ActionContext, pod: Obj) -> bool:
        """Whether somebody made the pod and never bound it: it says nothing, and must not keep its name from us."""
        return is_unbound(pod) and is_ours(pod, ctx.cluster, ctx.name)

    def _place(self, ctx: ActionContext, wanted: Obj, leftover: Obj | None) -> Obj:
        """Create the pod, inert, then bind it to this node: by the second request alone it may start, and that one is
        void as soon as the next leader has touched the pod. Raises AlreadyExists, Conflict, ..."""
        via = access(ctx)
        if leftover is not None:
            delete_gracefully(via.kube, leftover)
        created = via.kube.post(POD.collection(ctx.text("namespace")), wanted)
        bind(via.kube, created, ctx.node)
        return created

    def _create(self, ctx: ActionContext, wanted: Obj, begun: _Begun, leftover: Obj | None) -> ActionResult | Due | str:
        name = name_of(wanted)
        if missing := self._missing(ctx, wanted) or self._unbound(ctx, wanted):
            return waiting(f"pod {name} cannot start: {missing}")
        if held := why_not_departed(ctx, wanted, uid_of(leftover) if leftover else ""):
            return _left_to_kubelet(ctx, f"an earlier pod {name} may still run: {held}", anyway=begun.last_resort)
        if begun.full:
            return waiting(f"pod {name} cannot start: {begun.full}")
        if begun.was_coming_up and _is_cordoned(ctx):  # with a new pod there, `kubectl drain` would say "drained"
            return waiting(f"pod {name} was taken off the cordoned node {ctx.node} while it started")
        with _TURNS.of(self._contested(ctx, wanted)[0]):
            if (rival := self._rival(ctx, wanted)) is not None:
                return self._beside(ctx, wanted, rival)
            try:
                begun.made.add(uid_of(self._place(ctx, wanted, leftover)))
            except AlreadyExists:
                return f"pod {name} has just been created by somebody else"
        return f"pod {name} has just been created"

    def _adopt(self, ctx: ActionContext, pod: Obj) -> None:
        """Make the parked pod the real one; the precondition keeps a late call from touching another pod.

        Its kubelet reports on it just then, as a rule: that is no reason to list all pods again."""
        try:
            _annotate(ctx, pod, ANNOTATION_PARKED, None)
        except Conflict:
            fresh = find(access(ctx).kube, name_of(pod), ctx.text("namespace"))
            if fresh is None or fresh["metadata"] | _ANY_REVISION != pod["metadata"] | _ANY_REVISION or ctx.over():
                raise
            _annotate(ctx, fresh, ANNOTATION_PARKED, None)

    def goes_by_answer(self, ctx: ActionContext) -> bool:
        """Whether a start ends when the application answers, though the pod's readiness probe has not said so yet."""
        del ctx
        return False

    def _progress(self, ctx: ActionContext, pod: Obj, judged: Judgment) -> ActionResult | Due | str:
        if judged.state is PodState.UNREADY and self.goes_by_answer(ctx) and (run := unready_run(pod)):
            if not self.ask(ctx, pod).is_well:  # whatever it has to say is for the probe to judge
                return Due(judged.why, _ASK_AGAIN_S)
            _annotate(ctx, pod, ANNOTATION_ANSWERED, run)
            return ActionResult(Ocf.OK)
        if judged.state is PodState.READY:
            answer = self.ask(ctx, pod)
            if answer.broken:
                return ActionResult(Ocf.ERR_GENERIC, answer.broken)
            if answer.trouble and not answer.heard:
                return (
                    f"{answer.trouble}, though its kubelet says it is ready: does a NetworkPolicy keep the nodes out?"
                )
            return answer.trouble or ActionResult(Ocf.OK, answer.remark or answer.degraded)
        if judged.state in (PodState.BLOCKED, PodState.CRASHING, PodState.ENDED):
            return ActionResult(Ocf.ERR_GENERIC, judged.why)
        is_suspect = judged.state is PodState.STARTING and self._rival(ctx, pod, watched=True) is not None
        if is_suspect and (rival := self._rival(ctx, pod)) is not None and not rival.leaving:
            return self._beside(ctx, pod, rival)
        return judged.why

    def _beside(self, ctx: ActionContext, pod: Obj, rival: Rival) -> ActionResult | str:
        """What a start comes to while another pod uses the claim. One that is leaving is waited for. So is a foreign
        one, between starts and without a pod of ours: no node would fare better. pod: ours, or the one to be made.
        """
        why = _not_beside(pod, rival)
        if awaits_end(ctx, leaving=rival.leaving, foreign=rival.foreign):
            return why
        if not rival.foreign:
            return ActionResult(Ocf.ERR_GENERIC, why)
        if not node_of(pod):
            return waiting(why)
        try:
            delete_gracefully(access(ctx).kube, pod)
        except Forbidden:  # ours may run, so a stop has to follow
            return ActionResult(Ocf.ERR_GENERIC, why)
        return why

    def _rival(self, ctx: ActionContext, pod: Obj, *, watched: bool = False) -> Rival | None:
        """A pod beside which this one must not run, as `find_rival` sees them: it uses a single-writer claim of
        it, on whatever node. Somebody may create one right after the look: that is told under Warnings then.

        watched: as the watch has told of them, which costs no request and allows nothing.
        """
        claims, attached = self._contested(ctx, pod)
        namespaces, own = {namespace for namespace, _ in claims}, [(ctx.text("namespace"), name_of(pod))]

        def judge(pods: list[Obj]) -> Rival | None:
            found = rivals(pods, claims, cluster=ctx.cluster, node=ctx.node, own=own, attached=attached)
            return found[0] if found else None

        if watched:
            return judge([known for namespace in namespaces for known in access(ctx).cache.list(POD, namespace)])
        # One that is to be made is held against all. A standby that has its disk runs whatever is found.
        has_its_disk = bool(node_of(pod)) and len(claims) == 1 and attached == {ctx.node}
        return find_rival(ctx, namespaces, judge, only_here=has_its_disk)

    def _contested(self, ctx: ActionContext, pod: Obj) -> tuple[list[tuple[str, str]], set[str]]:
        """The single-writer claims of a pod, with others that have the same disks, and the nodes that these are at."""
        via, namespace = access(ctx), ctx.text("namespace")
        claims: list[tuple[str, str]] = []
        attached: set[str] = set()
        for claim in claims_of(pod):
            modes = modes_of(ctx, namespace, claim)
            if modes and not is_for_one_writer(modes):
                continue  # of one whose modes nobody knows the strictest is assumed
            try:
                volume = volume_behind(ctx, namespace, claim)
            except (NotFound, UnusableVolume):
                claims.append((namespace, claim))
                continue
            claims += claims_of_disk((namespace, claim), volume, via.cache.list(PV))
            attached |= {a.node for a in attachments_among(via.cache.list(VOLUME_ATTACHMENT), volume)}
        return claims, attached

    def _missing(self, ctx: ActionContext, pod: Obj) -> str:
        """The claim, Secret or ConfigMap that the pod needs and that does not exist; empty: all are there."""
        namespace = ctx.text("namespace")

        def read(kind: Kind, name: str, namespace: str) -> Obj | None:
            """With more patience than a monitor has."""
            with contextlib.suppress(NotFound):
                return access(ctx).kube.get(kind.path(name, namespace))
            return None

        for claim in claims_of(pod):
            with contextlib.suppress(Forbidden):
                if read(PVC, claim, namespace) is None:
                    return f"{PVC.name} {namespace}/{claim}, needed for a volume, does not exist"
        return missing_reference(pod, read)

    def _unbound(self, ctx: ActionContext, pod: Obj) -> str:
        """The claim of the pod that has no volume yet; empty: all have one.

        Most classes make it for the node that Kubernetes' scheduler has chosen, which sees no pod of ours: its kubelet
        would wait for ever, on one node after the other.
        """
        namespace = ctx.text("namespace")
        for claim in claims_of(pod):
            for look in (look_up, ask_for):
                found = look(ctx, PVC, claim, namespace) or {}
                if (found.get("spec") or {}).get("volumeName"):
                    break
            else:
                return f"claim {namespace}/{claim} has no volume yet, and the agent `volume` alone has one made"
        return ""

    # -- monitor -------------------------------------------------------------------------------------------------

    def monitor(self, ctx: ActionContext) -> ActionResult:
        """OK: ready, or in trouble for less than ``restart_grace``. NOT_RUNNING: absent or ending. More: `Patience`.

        A probe's NOT_RUNNING lets the resource start elsewhere without a stop here: not while something may be left.
        A recurring monitor's says that the pod was taken away: one that has ended by itself has failed.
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
        is_deleted = pod is None or is_terminating(pod)
        if not ctx.interval_ms and is_deleted and (held := why_it_may_write(ctx, pod, is_master=self.is_master(ctx))):
            state = f"was {_UNCONFIRMED}" if pod is None else "is still being stopped"
            return ActionResult(Ocf.ERR_GENERIC, f"pod {pod_name(ctx.name, ctx.node)} {state}: {held}")
        if pod is None or judged.state in (PodState.TERMINATING, PodState.ENDED, PodState.PARKED):
            self._patience.forget(ctx)
            crashed = pod is not None and ctx.interval_ms and has_ended_by_itself(pod)
            return ActionResult(Ocf.ERR_GENERIC if crashed else Ocf.NOT_RUNNING, judged.why)
        if not ctx.interval_ms and self._has_come_alive_outdated(ctx, pod):
            why = f"pod {name_of(pod)} was parked by an earlier definition, and Kubernetes has started it"
            return ActionResult(Ocf.ERR_GENERIC, why)
        is_up = judged.state in (PodState.READY, PodState.CUT_OFF)
        answer = self.ask(ctx, pod) if is_up else Answer()
        attributes = dict(answer.attributes)
        if ctx.interval_ms and answer.unprobed is not None:
            attributes[f"{UNPROBED}{ctx.name}"] = answer.unprobed or None
        result = self._patience.judge(ctx, pod, judged, answer)
        if ctx.interval_ms and judged.state is PodState.READY and result.rc in RUNS:
            attributes |= self._next_start.attributes(ctx, pod, self.wanted)
        if result.rc not in RUNS or (is_up and not answer.trouble):
            attributes[f"{AILING}{ctx.name}"] = None
        return replace(result, attributes={**attributes, **result.attributes})

    def is_master(self, ctx: ActionContext) -> bool:
        """For agents of sets: whether this instance is the master on record."""
        del ctx
        return False

    def _has_come_alive_outdated(self, ctx: ActionContext, pod: Obj) -> bool:
        """Found by a probe it would count as an instance of the present definition."""
        if ANNOTATION_PARKED not in annotations_of(pod):
            return False
        try:
            return _is_outdated_standby(pod, self.wanted(ctx))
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

    def _our_pod(self, ctx: ActionContext) -> Obj | None:
        """This resource's pod here: as it is known, while it is ready, else as the API server has it now."""
        where = (POD, pod_name(ctx.name, ctx.node), ctx.text("namespace"))
        pod = look_up(ctx, *where)
        if judge_pod(pod).state is not PodState.READY:
            pod = ask_for(ctx, *where)
        return pod if pod is not None and is_ours(pod, ctx.cluster, ctx.name) else None

    def ask(self, ctx: ActionContext, pod: Obj) -> Answer:
        """What the application in a ready pod says, for agents that know it."""
        del ctx, pod
        return Answer()

    def reload_agent(self, ctx: ActionContext) -> ActionResult:
        """Reloadable parameters are read in each action anyway; none of them is in the pod."""
        del ctx
        return ActionResult(Ocf.OK)

    # -- stop ----------------------------------------------------------------------------------------------------

    def stop(self, ctx: ActionContext) -> ActionResult:
        """OK once the kubelet has confirmed the end, or the node is proved to have let go of the pod's volumes."""
        name = pod_name(ctx.name, ctx.node)
        if not any(ctx.text(source) for source in _SOURCES):
            namespace = self._namespace_by_labels(ctx)
            if namespace is None:
                return ActionResult(Ocf.OK, f"no pod of {ctx.name} exists on {ctx.node}, in whatever namespace")
            ctx = replace(ctx, params={**ctx.params, "namespace": namespace})

        in_the_way = clearing(ctx, (), (ctx.text("namespace"), ctx.name))
        told_at: dict[str, float] = {}  # by UID: since when it is known to be deleted
        killed_at: dict[str, float] = {}  # by UID, of a pod that is stuck

        def hangs(pod: Obj) -> bool:
            """On a disk that hangs not even SIGKILL ends it. While the API server was away no kubelet could tell."""
            uid, hung = uid_of(pod), self._patience.hung(ctx)
            if ctx.clock() - told_at.get(uid, inf) >= _SLOW_S and self.waits_for_its_disk(ctx, pod):
                return True
            if uid != hung and may_be_late(ctx, pod):
                return False
            since, bound_s = (told_at, _HUNG_S) if uid == hung else (killed_at, _KILLED_S)
            return min(ctx.clock() - since.get(uid, inf), access(ctx).cache.seen_for_s(POD)) >= bound_s

        def step() -> ActionResult | Due | str:
            pod = find(access(ctx).kube, name, ctx.text("namespace"))
            if rival := in_the_way():
                return rival
            if pod is not None and _was_started_by(ctx, pod):
                if is_stopped(pod):
                    kept = pod["metadata"].get("finalizers")
                    return ActionResult(Ocf.OK, f"pod {name} has ended; a finalizer keeps its object" if kept else "")
                if hopeless := self._why_no_end(ctx, pod, hangs(pod)):
                    return ActionResult(Ocf.ERR_GENERIC, f"pod {name} cannot be stopped: {hopeless}")
                grace_s = int(min(self.grace_s(ctx, pod), _longest_grace_s(ctx)))
                if not is_terminating(pod) or grace_s < min(grace_of(pod), deletion_grace_of(pod)):
                    delete_gracefully(access(ctx).kube, pod, grace_s)
                    if grace_s < grace_of(pod) and not is_terminating(pod):  # a kubelet may keep to the first grace
                        killed_at.setdefault(uid_of(pod), ctx.clock() + grace_s)
                told_at.setdefault(uid_of(pod), ctx.clock())
                why = f"pod {name} has been told to stop, and its kubelet on {ctx.node} has not confirmed that"
                why += "" if has_run(pod) else ", as it does not while it pulls an image for it"
                is_excused = may_be_late(ctx, pod)
                return Due(f"{why}; the API server was away", self.recheck_s, outside=True) if is_excused else why
            if held := why_not_departed(ctx, self._wanted_or_last(ctx)):
                return _left_to_kubelet(ctx, f"pod {name} was {_UNCONFIRMED}: {held}")
            return ActionResult(Ocf.OK)

        result = settle(ctx, step, self._pod_watch(ctx))
        self._patience.forget(ctx)  # not before: a stop that the API server refuses begins anew
        return result

    def grace_s(self, ctx: ActionContext, pod: Obj) -> int:
        """For how long the pod may take to end by itself: what it asks for, or less where waiting would be in vain.
        Then a pod that somebody else has deleted gets less as well."""
        del ctx
        return grace_of(pod)

    def waits_for_its_disk(self, ctx: ActionContext, pod: Obj) -> bool:
        """Of a pod that is slow to end, for agents that know when a disk counts as hung."""
        del ctx, pod
        return False

    def _why_no_end(self, ctx: ActionContext, pod: Obj, hangs: bool) -> str:
        """Why it is no use to wait for a pod's end: the stop fails then, and its node is fenced. Empty: it may come."""
        if is_unbound(pod) or has_ended(pod):
            return ""
        if why := no_kubelet(ctx):  # also where nothing has begun by its last report: it may have since, or yet
            return why
        is_stuck = hangs and has_run(pod)
        return "its processes do not end, as when they wait for a disk that does not answer" if is_stuck else ""

    def _namespace_by_labels(self, ctx: ActionContext) -> str | None:
        """Where the pod is of a resource whose definition is neither configured nor on record; None: nowhere."""
        selector = f"{LABEL_CLUSTER}={ctx.cluster},{LABEL_RESOURCE}={ctx.resource},{LABEL_NODE}={ctx.node}"
        found = access(ctx).kube.list(POD.collection(), label_selector=selector).items
        spaces = [namespace_of(pod) for pod in found if name_of(pod) == pod_name(ctx.name, ctx.node)]
        return ctx.text("namespace") if ctx.text("namespace") in spaces else next(iter(spaces), None)

    def _wanted_or_last(self, ctx: ActionContext) -> Obj | None:
        last = access(ctx).cache.last_seen(POD, pod_name(ctx.name, ctx.node), ctx.text("namespace"))
        if last is not None:
            return last
        try:
            return _rendered(ctx, self._template(ctx))  # it has all that can be written to
        except TemplateError:
            return None  # never could be started

    # -- parking -------------------------------------------------------------------------------------------------

    def park(self, ctx: ActionContext) -> ActionResult:
        """Have a parked pod on this node. Refused unless its volume is held elsewhere, where it would just start.

        One that is there and of no use is sent away; the next call makes another.
        """
        try:
            wanted = self.wanted(ctx)
        except TemplateError as error:
            return ActionResult(Ocf.ERR_CONFIGURED, str(error))
        existing = find(access(ctx).kube, name_of(wanted), ctx.text("namespace"))
        if existing is not None and is_ours(existing, ctx.cluster, ctx.name) and _is_spent(existing):
            _send_away(ctx, existing)
            return ActionResult(Ocf.ERR_GENERIC, judge_pod(existing).why)
        leftover = existing if existing is not None and self._is_leftover(ctx, existing) else None
        if existing is not None and leftover is None:
            waits = is_parked(existing) and not is_terminating(existing)
            refused = (why_misled(ctx, existing) or why_refused(access(ctx).kube, existing)) if waits else ""
            if refused or (waits and _is_outdated(existing, wanted)):
                _send_away(ctx, existing)
            return ActionResult(Ocf.OK, refused or judge_pod(existing).why)
        try:
            if refusal := why_not_park(ctx, wanted) or why_it_may_start(ctx) or let_it_wait(ctx, wanted):
                return ActionResult(Ocf.ERR_GENERIC, f"pod {name_of(wanted)} is not parked: {refusal}")
            self._place(ctx, parked(wanted), leftover)
        except (AlreadyExists, Conflict):
            pass  # tried again later
        return ActionResult(Ocf.OK)

    def unpark(self, ctx: ActionContext) -> ActionResult:
        """Remove the parked pod from this node. One that got its volume meanwhile is left alone and reported."""
        name = pod_name(ctx.name, ctx.node)
        pod = find(access(ctx).kube, name, ctx.text("namespace"))
        if pod is None or not is_ours(pod, ctx.cluster, ctx.name) or ANNOTATION_PARKED not in annotations_of(pod):
            return ActionResult(Ocf.OK)
        if is_terminating(pod):
            return ActionResult(Ocf.OK)
        if not is_parked(pod) and not is_unbound(pod):
            return ActionResult(Ocf.ERR_GENERIC, f"pod {name} is not parked any more: it runs on {ctx.node}")
        _send_away(ctx, pod)
        return ActionResult(Ocf.OK)

    # -- the pod -------------------------------------------------------------------------------------------------

    def wanted(self, ctx: ActionContext) -> Obj:
        """The pod as it should be on this node. Raises TemplateError, KubeError."""
        return _rendered(ctx, self._completed(ctx, self._template(ctx)))

    def _completed(self, ctx: ActionContext, template: Obj) -> Obj:
        """The operator's template with what the agent adds. A stop does without that, so it is no volume that can be
        written to. Raises TemplateError, KubeError."""
        del ctx
        return template

    def check_workload(self, ctx: ActionContext, workload: Obj) -> None:
        """For agents that do not take the template of every workload. Raises TemplateError."""

    def _template(self, ctx: ActionContext) -> Obj:
        if ctx.text("template"):
            return parse_template(ctx.text("template"))
        if ctx.text("template_from"):
            kind, name = parse_source(ctx.text("template_from"))
            try:
                workload = access(ctx).kube.get(kind.path(name, ctx.text("namespace")))
            except NotFound as error:
                raise TemplateNotThere(f"template_from: {error.message}") from error
            self.check_workload(ctx, workload)
            template = workload_template(workload, kind, ctx.number or 0, identity=not ctx.in_anonymous_clone)
            metadata = template.get("metadata") or {}
            annotations = (metadata.get("annotations") or {}) | {ANNOTATION_LENT: lent_template(workload)}
            return template | {"metadata": metadata | {"annotations": annotations}}
        if ctx.text("image"):
            return simple_template(ctx.text("image"), ctx.integer("port"), ctx.text("claim"), ctx.text("mount_path"))
        raise TemplateError("no template: give template, template_from or image")

    def validate_all(self, ctx: ActionContext) -> ActionResult:
        """Also: the template can be read, and the objects that it refers to exist."""
        checked = super().validate_all(ctx)
        if checked.rc is not Ocf.OK or (ctx.kube is None and ctx.text("template_from")):
            return checked
        try:
            wanted = self.wanted(ctx)
        except TemplateError as error:
            return ActionResult(Ocf.ERR_CONFIGURED, str(error))
        if ctx.kube is not None and (missing := self._missing(ctx, wanted)):
            return ActionResult(Ocf.ERR_CONFIGURED, missing)
        return ActionResult(Ocf.OK)

    def _pod_watch(self, ctx: ActionContext) -> Callable[[], object]:
        """What a waiting start or stop watches: the resource's pods; without one here, whatever may free a volume."""
        cache, name, namespace = access(ctx).cache, pod_name(ctx.name, ctx.node), ctx.text("namespace")

        def seen() -> object:
            pod = cache.get(POD, name, namespace)
            here = revision_of(pod) if pod else cache.changes(VOLUME_ATTACHMENT, NODE)
            return here, cache.revisions(POD, ctx.resource)

        return seen


def _coming_up(ctx: ActionContext, uid: str) -> Obj | None:
    """The instance's pod of this UID as the watch has told of it, while all goes as it should; None: it has to be
    asked for. Each pod is reported three times on its way, and a list for each of that holds up fifty other starts."""
    known = (pod for pod in access(ctx).cache.indexed(POD, ctx.resource) if namespace_of(pod) == ctx.text("namespace"))
    pods = [pod for pod in known if is_ours(pod, ctx.cluster, ctx.name) and not is_stopped(pod)]
    if [uid_of(pod) for pod in pods] != [uid] or ANNOTATION_PARKED in annotations_of(pods[0]) or no_kubelet(ctx):
        return None
    judged = judge_pod(pods[0])
    return pods[0] if judged.state in _ON_ITS_WAY and not judged.restarts else None


def _is_cordoned(ctx: ActionContext) -> bool:
    return bool(((access(ctx).cache.get(NODE, ctx.node) or {}).get("spec") or {}).get("unschedulable"))


def _longest_grace_s(ctx: ActionContext) -> float:
    """What fits into a stop's time: it is better to kill a pod that takes longer than to fence its node."""
    return max(ctx.timeout_s - _AFTER_GRACE_S, ctx.timeout_s * 2 / 3, 1)


def _not_beside(pod: Obj, rival: Rival) -> str:
    return f"pod {name_of(pod)} may not start beside another user of its disk: {rival.with_advice}"


def _left_to_kubelet(
    ctx: ActionContext, why: str, again_s: float = _ASK_NODE_S, *, anyway: bool = False
) -> ActionResult | Due:
    """Wait for a kubelet to be done with an earlier pod; a failure where it does not work, unless `anyway`."""
    hopeless = "" if anyway else no_kubelet(ctx)
    return ActionResult(Ocf.ERR_GENERIC, f"{why}, and {hopeless}") if hopeless else Due(why, again_s)


def _annotate(ctx: ActionContext, pod: Obj, name: str, value: str | None) -> None:
    """None takes it off. Raises Conflict when the pod has changed since it was read."""
    metadata = {"uid": uid_of(pod), "resourceVersion": revision_of(pod), "annotations": {name: value}}
    access(ctx).kube.patch_merge(POD.path(name_of(pod), ctx.text("namespace")), {"metadata": metadata})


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


def _is_outdated_standby(pod: Obj, wanted: Obj) -> bool:
    """Whether a parked pod was made by another definition than the one that is to be started.

    Kubernetes may have started it meanwhile, on the disk that the resource had before. Where only the template that a
    workload lends was changed, one that runs is as good as the instance before it: the status says that it is older.
    """
    if ANNOTATION_PARKED not in annotations_of(pod) or not _is_outdated(pod, wanted):
        return False
    lent = ANNOTATION_LENT in annotations_of(wanted) and claims_of(pod) == claims_of(wanted)
    return is_parked(pod) or not lent


def _is_spent(pod: Obj) -> bool:
    """Whether its kubelet has refused it, or ended it while it was parked: for an eviction or a shutdown, it may say of
    containers that never began that they have ended."""
    return is_rejected(pod) or (ANNOTATION_PARKED in annotations_of(pod) and has_ended(pod))


def _is_outdated(pod: Obj, wanted: Obj) -> bool:
    return annotations_of(pod).get(ANNOTATION_TEMPLATE) != annotations_of(wanted)[ANNOTATION_TEMPLATE]


def _was_started_by(ctx: ActionContext, pod: Obj) -> bool:
    """Whether the pod of the instance's name is the instance, also when somebody has taken its labels off or changed
    them: it writes all the same. Another cluster or resource may have a pod of that name, and says so."""
    if is_ours(pod, ctx.cluster, ctx.name):
        return True
    anothers = pod_name(instance_of(pod), ctx.node) == name_of(pod) and instance_of(pod) != ctx.name
    in_cluster = labels_of(pod).get(LABEL_CLUSTER, ctx.cluster) == ctx.cluster
    return ANNOTATION_TEMPLATE in annotations_of(pod) and in_cluster and not anothers


def _send_away(ctx: ActionContext, parked_pod: Obj) -> None:
    """A pod that has changed since it was read is left alone: it is judged anew the next time the controller asks."""
    with contextlib.suppress(Conflict):
        delete_gracefully(access(ctx).kube, parked_pod, GRACE_S)


def _unmarked(pod: Obj) -> Obj:
    """The pod as it is once it has been adopted."""
    annotations = {k: v for k, v in annotations_of(pod).items() if k != ANNOTATION_PARKED}
    return pod | {"metadata": pod["metadata"] | {"annotations": annotations}}


def _rendered(ctx: ActionContext, template: Obj) -> Obj:
    return render(template, cluster=ctx.cluster, instance=ctx.name, node=ctx.node, namespace=ctx.text("namespace"))
