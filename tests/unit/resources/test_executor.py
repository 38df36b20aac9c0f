"""The executor: nothing blocks anything else, monitors report changes, and what is over is over."""

import queue
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from typing import cast

import pytest
from fixtures.waiting import wait_until

from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.kube.cache import Cache
from hamgr.kube.errors import Forbidden, Invalid, Unauthorized, Unavailable
from hamgr.kube.objects import Kind
from hamgr.resources.executor.agent import ActionContext, ActionResult, ActionTimeout, Agent
from hamgr.resources.executor.executor import Executor, ExecutorDeps
from hamgr.resources.executor.metadata import Action, Metadata, Parameter
from hamgr.resources.executor.operations import Op, OpResult
from hamgr.resources.executor.reads import WAITS_FOR_ROUTING
from hamgr.resources.executor.registry import Registry

Behavior = Callable[[ActionContext], ActionResult]
OK = ActionResult(Ocf.OK)


class Scripted(Agent):
    """Does what the test says; counts calls."""

    metadata = Metadata(
        name="scripted",
        version="1",
        shortdesc="s",
        longdesc="l",
        parameters=(Parameter("size", "Size", default="7"),),
        actions=(Action("start", 20),),
    )

    def __init__(self) -> None:
        self.behaviors: dict[str, Behavior] = {}
        self.calls: list[tuple[str, str, str]] = []

    def _do(self, task: str, ctx: ActionContext) -> ActionResult:
        self.calls.append((task, ctx.instance, ctx.node))
        return self.behaviors.get(task, lambda _: OK)(ctx)

    def start(self, ctx: ActionContext) -> ActionResult:
        return self._do("start", ctx)

    def stop(self, ctx: ActionContext) -> ActionResult:
        return self._do("stop", ctx)

    def monitor(self, ctx: ActionContext) -> ActionResult:
        return self._do("monitor", ctx)


class Bench:
    """An executor with a scripted agent and a queue of its results."""

    def __init__(self, workers: int = 8, deps: ExecutorDeps = ExecutorDeps(cluster="c")) -> None:  # noqa: B008
        self.agent = Scripted()
        self.results: queue.Queue[OpResult] = queue.Queue()
        self.executor = Executor(Registry({"scripted": self.agent}), self.results.put, deps, workers=workers)
        self.gates: list[threading.Event] = []

    def gate(self) -> threading.Event:
        """Something to wait for, opened at the end of the test at the latest."""
        self.gates.append(threading.Event())
        return self.gates[-1]

    def result(self) -> OpResult:
        return self.results.get(timeout=20)

    def silent(self) -> bool:
        return self.results.empty()


@pytest.fixture
def bench() -> Iterator[Bench]:
    made = Bench()
    yield made
    for gate in made.gates:
        gate.set()
    made.executor.close(5)


def op(task: str, resource: str = "r", node: str = "n1", **more: object) -> Op:
    values: dict[str, object] = {"timeout_ms": 20_000} | more
    return Op(resource=resource, agent="scripted", task=task, node=node, **values)  # type: ignore[arg-type]


def stuck(gate: threading.Event) -> Behavior:
    def wait(_: ActionContext) -> ActionResult:
        gate.wait(60)
        return OK

    return wait


def test_a_stop_calls_off_a_start_and_comes_after_its_end(bench: Bench) -> None:
    def start(ctx: ActionContext) -> ActionResult:
        wait_until(ctx.cancelled)
        bench.agent.calls.append(("start ends", ctx.instance, ctx.node))
        raise ActionTimeout("its image is being pulled")

    bench.agent.behaviors["start"] = start
    bench.executor.run(op("start", timeout_ms=600_000))
    wait_until(lambda: bench.agent.calls)
    bench.executor.run(op("stop"))
    assert {each.op.task: each.rc for each in (bench.result(), bench.result())}["stop"] is Ocf.OK
    assert [task for task, _, _ in bench.agent.calls] == ["start", "start ends", "stop"]


def test_a_look_keeps_the_brief_reason_that_replicate_shows(bench: Bench) -> None:
    bench.agent.behaviors["monitor"] = lambda _: ActionResult(Ocf.OK, "a routine note", brief_reason="")
    assert bench.executor.look(op("monitor")).result(20).brief_reason == ""


def test_an_agent_may_give_its_exit_code_as_a_plain_number(bench: Bench) -> None:
    bench.agent.behaviors["start"] = lambda _: ActionResult(7)  # type: ignore[arg-type]
    bench.executor.run(op("start"))
    assert bench.result().rc is Ocf.NOT_RUNNING
    bench.agent.behaviors["stop"] = lambda _: ActionResult(700)  # type: ignore[arg-type]
    bench.executor.run(op("stop"))
    result = bench.result()
    assert (result.rc, result.exec_status) == (Ocf.ERR_GENERIC, ExecStatus.ERROR)
    assert "700 is not a valid Ocf" in result.reason


def test_a_result_has_the_code_beside_a_demoted_instances_reason(bench: Bench) -> None:
    bench.agent.behaviors["start"] = lambda ctx: ActionResult(Ocf.OK, "", {f"reads-{ctx.instance}": WAITS_FOR_ROUTING})
    bench.executor.run(op("start", instance="db:1"))
    assert bench.result().attributes == {"reads-db:1": WAITS_FOR_ROUTING, "no-reads-code-db:1": "waits-for-routing"}


def test_a_result_carries_what_history_needs(bench: Bench) -> None:
    seen: list[Mapping[str, str]] = []

    def start(ctx: ActionContext) -> ActionResult:
        seen.append(ctx.params)
        return ActionResult(Ocf.OK, "up", {"a": "b"})

    bench.agent.behaviors["start"] = start
    bench.executor.run(op("start", key="3:1:0:uuid", params={"x": "y"}))
    result = bench.result()
    assert (result.rc, result.exec_status, result.reason, result.attributes) == (
        Ocf.OK,
        ExecStatus.DONE,
        "up",
        {"a": "b"},
    )
    assert result.op.key == "3:1:0:uuid"
    assert 0 < result.started_at <= result.finished_at
    assert seen == [{"size": "7", "x": "y"}]


@pytest.mark.realtime
def test_a_hung_action_holds_up_nobody_and_is_timed_out(bench: Bench) -> None:
    bench.agent.behaviors["start"] = stuck(bench.gate())
    bench.executor.run(op("start", "hung", timeout_ms=300))
    bench.executor.run(op("monitor", "other"))
    assert bench.result().op.resource == "other"
    late = bench.result()
    assert (late.op.resource, late.rc, late.exec_status) == ("hung", Ocf.ERR_GENERIC, ExecStatus.TIMEOUT)
    assert late.reason == "start of hung on n1 did not end within 0.3 s"
    bench.gates[0].set()
    bench.executor.run(op("monitor", "hung"))
    assert bench.result().op.task == "monitor"
    assert bench.silent()


def test_hung_actions_do_not_use_up_the_workers() -> None:
    bench = Bench(workers=2)
    try:
        bench.agent.behaviors["start"] = stuck(bench.gate())
        for number in range(4):
            bench.executor.run(op("start", f"hung{number}", timeout_ms=200))
        bench.executor.run(op("monitor", "other"))
        assert {bench.result().op.resource for _ in range(5)} == {"hung0", "hung1", "hung2", "hung3", "other"}
    finally:
        bench.gates[0].set()
        bench.executor.close(5)


@pytest.mark.realtime
@pytest.mark.parametrize("recheck_hangs", [False, True])
def test_a_recheck_stands_in_for_a_monitor_while_that_hangs(bench: Bench, recheck_hangs: bool) -> None:
    gate, answers = bench.gate(), iter([Ocf.DEGRADED, Ocf.ERR_GENERIC])
    bench.agent.behaviors["monitor"] = stuck(gate)
    recheck = stuck(gate) if recheck_hangs else lambda _: ActionResult(next(answers, Ocf.ERR_GENERIC))
    bench.agent.other_actions = lambda: {"recheck": recheck}
    bench.executor.schedule_recurring(op("monitor", interval_ms=20, timeout_ms=500))
    if recheck_hangs:
        assert bench.result().exec_status is ExecStatus.TIMEOUT
    else:
        assert [bench.result().rc for _ in range(2)] == [Ocf.DEGRADED, Ocf.ERR_GENERIC]
    assert len(bench.agent.calls) == 1
    gate.set()
    assert bench.result().rc is Ocf.OK


def test_an_agent_that_gives_up_in_time_explains_itself(bench: Bench) -> None:
    def start(ctx: ActionContext) -> ActionResult:
        wait_until(ctx.over)
        raise ActionTimeout("the disk is still at n2")

    bench.agent.behaviors["start"] = start
    bench.executor.run(op("start", timeout_ms=400))
    result = bench.result()
    assert (result.exec_status, result.reason) == (ExecStatus.TIMEOUT, "the disk is still at n2")


def test_failures_of_all_sorts_become_results(bench: Bench) -> None:
    def refuse(_: ActionContext) -> ActionResult:
        raise Invalid(422, "Invalid", "the pod is invalid")

    def explode(_: ActionContext) -> ActionResult:
        raise ZeroDivisionError("oops")

    bench.agent.behaviors |= {"start": refuse, "stop": explode}
    for task, status, words in (
        ("start", ExecStatus.DONE, "the pod is invalid"),
        ("stop", ExecStatus.ERROR, "agent scripted failed in stop of r: ZeroDivisionError: oops"),
        ("promote", ExecStatus.DONE, "has no action 'promote'"),
    ):
        bench.executor.run(op(task))
        result = bench.result()
        assert result.exec_status is status
        assert words in result.reason
        assert result.rc in (Ocf.ERR_GENERIC, Ocf.ERR_UNIMPLEMENTED)
    bench.executor.run(Op(resource="r", agent="nope", task="start", node="n1"))
    unknown = bench.result()
    assert (unknown.rc, unknown.exec_status) == (Ocf.ERR_INSTALLED, ExecStatus.NOT_INSTALLED)


class Sight:
    """A cache that saw the API server come back at that time."""

    back_at = float("inf")

    def seen_for_s(self, _kind: Kind) -> float:
        return max(time.monotonic() - self.back_at, 0.0)


@pytest.fixture
def sighted() -> Iterator[tuple[Bench, Sight]]:
    sight = Sight()
    made = Bench(deps=ExecutorDeps(cluster="c", cache=cast(Cache, sight)))
    yield made, sight
    made.executor.close(5)


@pytest.mark.parametrize("obstacle", ["no answer", "not confirmed", "forbidden"])
@pytest.mark.realtime
def test_the_time_without_an_api_server_does_not_count(sighted: tuple[Bench, Sight], obstacle: str) -> None:
    """A stop that failed for that would have a healthy node fenced."""
    bench, sight = sighted

    def stop(ctx: ActionContext) -> ActionResult:
        if sight.back_at < time.monotonic():
            return OK
        if obstacle == "no answer":
            raise Unavailable(0, "Refused", "the API server refuses connections")
        if obstacle == "forbidden":
            raise Forbidden(403, "Forbidden", "pods is forbidden: RBAC: clusterrole not found")
        wait_until(ctx.over)
        raise ActionTimeout("its kubelet has not confirmed that")

    bench.agent.behaviors["stop"] = stop
    bench.executor.run(op("stop", timeout_ms=200))
    time.sleep(0.7)
    assert bench.silent()
    sight.back_at = time.monotonic()
    assert (bench.result().exec_status, bench.silent()) == (ExecStatus.DONE, True)


def test_an_action_has_its_time_once_with_the_api_server_there(sighted: tuple[Bench, Sight]) -> None:
    bench, sight = sighted
    gate = bench.gate()
    bench.agent.behaviors["stop"] = stuck(gate)
    bench.executor.run(op("stop", timeout_ms=300))
    time.sleep(0.5)
    sight.back_at, began = time.monotonic(), time.monotonic()
    assert bench.result().exec_status is ExecStatus.TIMEOUT
    assert time.monotonic() - began >= 0.1
    gate.set()


@pytest.mark.realtime
def test_an_api_server_that_does_not_answer_says_nothing_about_a_resource(bench: Bench) -> None:
    down = threading.Event()
    down.set()

    def ask(_: ActionContext) -> ActionResult:
        if down.is_set():
            raise Unavailable(0, "Refused", "the API server refuses connections")
        return OK

    bench.agent.behaviors |= {"monitor": ask, "start": ask}
    bench.executor.run(op("start", "short", timeout_ms=500))
    given_up = bench.result()
    assert (given_up.exec_status, given_up.reason) == (ExecStatus.NOT_CONNECTED, "the API server refuses connections")
    bench.executor.schedule_recurring(op("monitor", interval_ms=10))
    bench.executor.run(op("start", "patient"))
    wait_until(lambda: [call[1] for call in bench.agent.calls].count("r") > 3)
    assert bench.silent()
    down.clear()
    assert {bench.result().rc for _ in range(2)} == {Ocf.OK}


@pytest.mark.parametrize("task", ["start", "stop", "monitor"])
@pytest.mark.parametrize("kind", [Forbidden, Unauthorized])
@pytest.mark.realtime
def test_what_the_api_server_refuses_is_tried_again_and_has_not_failed(
    bench: Bench, task: str, kind: type[Forbidden]
) -> None:
    def refuse(_: ActionContext) -> ActionResult:
        raise kind(403, "Forbidden", "pods is forbidden")

    bench.agent.behaviors[task] = refuse
    bench.executor.run(op(task, timeout_ms=600))
    given_up = bench.result()
    assert (given_up.exec_status, given_up.reason) == (ExecStatus.NOT_CONNECTED, "pods is forbidden")
    bench.executor.run(op(task))
    wait_until(lambda: bench.executor.held_up() == [(op(task), "pods is forbidden")])
    del bench.agent.behaviors[task]
    assert bench.result().rc is Ocf.OK
    assert bench.executor.held_up() == []


def test_what_is_held_up_takes_no_workers_place() -> None:
    bench = Bench(workers=2)
    gate = bench.gate()

    def stop(ctx: ActionContext) -> ActionResult:
        ctx.held_up("a backup uses the disk")
        return stuck(gate)(ctx)

    try:
        bench.agent.behaviors["stop"] = stop
        for number in range(4):
            bench.executor.run(op("stop", f"held{number}"))
        bench.executor.run(op("start", "other"))
        assert bench.result().op.resource == "other"
    finally:
        gate.set()
        bench.executor.close(5)


def test_a_monitor_that_may_not_look_finds_no_failure(bench: Bench) -> None:
    def refuse(_: ActionContext) -> ActionResult:
        raise Forbidden(403, "Forbidden", "pods is forbidden")

    bench.agent.behaviors["monitor"] = refuse
    bench.executor.schedule_recurring(op("monitor", interval_ms=10))
    wait_until(lambda: [why for _, why in bench.executor.held_up()] == ["pods is forbidden"])
    assert bench.result().exec_status is ExecStatus.NOT_CONNECTED  # for who waits for its first word
    del bench.agent.behaviors["monitor"]
    wait_until(lambda: bench.result().exec_status is ExecStatus.DONE)
    assert bench.executor.held_up() == []
    bench.agent.behaviors["monitor"] = refuse
    wait_until(bench.executor.held_up)
    assert bench.silent()


@pytest.mark.parametrize(
    ("held_s", "status"), [(0.0, ExecStatus.TIMEOUT), (0.6, ExecStatus.NOT_CONNECTED), (60, ExecStatus.NOT_CONNECTED)]
)
def test_a_stop_has_failed_only_when_it_has_had_its_time(bench: Bench, held_s: float, status: ExecStatus) -> None:
    """Also one that is in the middle of a request when its time is over."""
    gate = bench.gate()

    def stop(ctx: ActionContext) -> ActionResult:
        ctx.held_up("a backup uses the disk")
        gate.wait(held_s)
        ctx.held_up("")
        return stuck(gate)(ctx)

    bench.agent.behaviors["stop"] = stop
    bench.executor.run(op("stop", timeout_ms=1000))
    assert bench.result().exec_status is status


def test_actions_of_one_instance_run_one_after_another(bench: Bench) -> None:
    gate = bench.gate()
    bench.agent.behaviors["start"] = stuck(gate)
    bench.executor.run(op("start"))
    bench.executor.run(op("stop"))
    bench.executor.run(op("stop", node="n2"))
    assert bench.result().op.node == "n2"
    assert [o.task for o in bench.executor.busy()] == ["start", "stop"]
    gate.set()
    assert [bench.result().op.task for _ in range(2)] == ["start", "stop"]
    assert [call[0] for call in bench.agent.calls if call[2] == "n1"] == ["start", "stop"]


def test_the_same_action_asked_for_twice_runs_once(bench: Bench) -> None:
    gate = bench.gate()
    bench.agent.behaviors["start"] = stuck(gate)
    bench.executor.run(op("start", key="first"))
    bench.executor.run(op("start", key="second"))
    bench.executor.run(op("start", key="third", params={"size": "8"}))
    gate.set()
    assert [bench.result().op.key for _ in range(3)] == ["first", "second", "third"]
    assert len(bench.agent.calls) == 2


def test_a_monitor_reports_first_and_then_changes_alone(bench: Bench) -> None:
    outcome = [Ocf.OK]
    bench.agent.behaviors["monitor"] = lambda _: ActionResult(outcome[0])
    bench.executor.schedule_recurring(op("monitor", interval_ms=10))
    assert bench.result().rc is Ocf.OK
    wait_until(lambda: len(bench.agent.calls) > 5)
    assert bench.silent()
    outcome[0] = Ocf.NOT_RUNNING
    assert bench.result().rc is Ocf.NOT_RUNNING
    outcome[0] = Ocf.OK
    assert bench.result().rc is Ocf.OK
    assert bench.silent()


def test_a_monitor_that_has_acted_reports_though_it_finds_the_same(bench: Bench) -> None:
    bench.agent.behaviors["monitor"] = lambda _: ActionResult(Ocf.OK, acted=len(bench.agent.calls) == 3)
    bench.executor.schedule_recurring(op("monitor", interval_ms=10))
    assert [bench.result().acted, bench.result().acted] == [False, True]
    assert bench.silent()


def test_a_monitor_asked_for_again_reports_again(bench: Bench) -> None:
    bench.executor.schedule_recurring(op("monitor", interval_ms=60_000, key="old"))
    assert bench.result().op.key == "old"
    bench.executor.schedule_recurring(op("monitor", interval_ms=60_000, key="new"))
    assert bench.result().op.key == "new"
    assert len(bench.executor.recurring()) == 1


def test_poke_runs_the_monitor_at_once_and_once(bench: Bench) -> None:
    bench.executor.schedule_recurring(op("monitor", interval_ms=3_600_000))
    bench.result()
    for _ in range(20):
        bench.executor.poke("r")
    wait_until(lambda: len(bench.agent.calls) == 2)
    bench.executor.poke("another")
    bench.executor.run(op("start"))
    bench.result()
    assert len([call for call in bench.agent.calls if call[0] == "monitor"]) <= 3


def test_a_nodes_monitors_can_be_poked_together(bench: Bench) -> None:
    for name, node in (("r", "n1"), ("s", "n1"), ("t", "n2")):
        bench.executor.schedule_recurring(op("monitor", name, node=node, interval_ms=3_600_000))
        bench.result()
    bench.executor.poke_node("n1")
    wait_until(lambda: len(bench.agent.calls) == 5)
    assert sorted(call[1:] for call in bench.agent.calls[3:]) == [("r", "n1"), ("s", "n1")]


def test_what_was_heard_of_a_node_counts_from_when_it_was_asked(bench: Bench) -> None:
    gate = bench.gate()
    assert bench.executor.heard_s("n1") is None
    bench.executor.schedule_recurring(op("monitor", interval_ms=3_600_000))
    bench.result()
    assert bench.executor.heard_s("n1") is None  # nothing there has said so itself
    asked: list[float] = []

    def answered(ctx: ActionContext) -> ActionResult:
        asked.append(ctx.clock())
        gate.wait(20)
        return ActionResult(Ocf.ERR_GENERIC, heard=True)

    bench.agent.behaviors["monitor"] = answered
    bench.executor.poke("r")
    wait_until(lambda: len(asked) == 1)
    time.sleep(0.1)  # the answer comes later than the question
    answered_at = time.monotonic()
    gate.set()
    wait_until(lambda: bench.executor.heard_s("n1") is not None)
    now, heard_s = time.monotonic(), bench.executor.heard_s("n1")
    assert heard_s is not None
    assert now - heard_s < answered_at
    assert bench.executor.heard_s("n2") is None


def test_a_poke_during_a_run_causes_another(bench: Bench) -> None:
    first = bench.gate()
    bench.agent.behaviors["monitor"] = stuck(first)
    bench.executor.schedule_recurring(op("monitor", interval_ms=3_600_000))
    wait_until(lambda: len(bench.agent.calls) == 1)
    bench.executor.poke("r")
    first.set()
    wait_until(lambda: len(bench.agent.calls) == 2)


def test_a_hung_monitor_is_reported_once_and_not_piled_up(bench: Bench) -> None:
    gate = bench.gate()
    bench.agent.behaviors["monitor"] = stuck(gate)
    bench.executor.schedule_recurring(op("monitor", interval_ms=10, timeout_ms=100))
    assert bench.result().exec_status is ExecStatus.TIMEOUT
    bench.executor.run(op("start", "other", timeout_ms=20_000))
    assert bench.result().op.resource == "other"
    assert [call[0] for call in bench.agent.calls].count("monitor") == 1
    gate.set()
    recovered = bench.result()
    assert (recovered.exec_status, recovered.rc) == (ExecStatus.DONE, Ocf.OK)


def test_a_stop_ends_the_monitors_of_its_instance_alone(bench: Bench) -> None:
    gate = bench.gate()
    bench.executor.schedule_recurring(op("monitor", interval_ms=3_600_000))
    bench.executor.schedule_recurring(op("monitor", interval_ms=3_600_000, node="n2"))
    bench.result(), bench.result()
    bench.agent.behaviors["monitor"] = stuck(gate)
    bench.executor.poke("r")
    wait_until(lambda: len(bench.agent.calls) == 4)
    bench.executor.run(op("stop"))
    assert bench.result().op.task == "stop"  # not held up by the monitor that hangs
    assert [o.node for o in bench.executor.recurring()] == ["n2"]
    gate.set()
    assert bench.silent()


def test_cancelling_a_monitor_drops_its_result(bench: Bench) -> None:
    gate, cancelled = bench.gate(), threading.Event()

    def monitor(ctx: ActionContext) -> ActionResult:
        gate.wait(60)
        if ctx.cancelled():
            cancelled.set()
        return OK

    bench.agent.behaviors["monitor"] = monitor
    bench.executor.schedule_recurring(op("monitor", interval_ms=10))
    wait_until(lambda: bench.agent.calls)
    assert bench.executor.cancel_recurring("r", "monitor", 10, "n1")
    assert not bench.executor.cancel_recurring("r", "monitor", 10, "n1")
    gate.set()
    assert cancelled.wait(20)
    assert bench.executor.close(5)
    assert bench.silent()


def test_a_recurring_operation_needs_an_interval(bench: Bench) -> None:
    with pytest.raises(ValueError, match="has no interval"):
        bench.executor.schedule_recurring(op("monitor"))


def test_a_callback_that_fails_costs_its_own_result_alone() -> None:
    agent, good = Scripted(), threading.Event()

    def take(result: OpResult) -> None:
        if result.op.resource == "bad":
            raise ZeroDivisionError
        good.set()

    executor = Executor(Registry({"scripted": agent}), take, ExecutorDeps(), workers=8)
    executor.run(op("start", "bad"))
    executor.run(op("start", "good"))
    assert good.wait(20)
    assert executor.close(5)


def test_closing_cancels_and_silences(bench: Bench) -> None:
    def start(ctx: ActionContext) -> ActionResult:
        wait_until(ctx.cancelled)
        return OK

    bench.agent.behaviors["start"] = start
    bench.executor.run(op("start"))
    wait_until(lambda: bench.agent.calls)
    assert bench.executor.close(20)
    assert bench.silent()
    stubborn = Bench()
    stubborn.agent.behaviors["start"] = stuck(stubborn.gate())
    stubborn.executor.run(op("start"))
    wait_until(lambda: stubborn.agent.calls)
    assert not stubborn.executor.close(0.1)
    stubborn.gates[0].set()


def test_an_action_for_which_there_is_no_thread_runs_once_there_is_one(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    refusals = iter([True] * 3)
    start = threading.Thread.start

    def scarce(thread: threading.Thread) -> None:
        if thread.name.startswith("r-") and next(refusals, False):
            raise RuntimeError("can't start new thread")
        start(thread)

    monkeypatch.setattr(threading.Thread, "start", scarce)
    bench.executor.run(op("start"))
    assert bench.results.get(timeout=30).rc is Ocf.OK
    bench.executor.run(op("stop"))
    assert bench.results.get(timeout=30).rc is Ocf.OK
    assert next(refusals, None) is None


def test_an_odd_round_does_not_end_the_executor(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    failures = iter([True])
    dispatch = Executor._dispatch

    def odd(executor: Executor, now: float) -> object:
        if next(failures, False):
            raise ValueError("odd")
        return dispatch(executor, now)

    monkeypatch.setattr(Executor, "_dispatch", odd)
    bench.executor.run(op("start"))
    assert bench.results.get(timeout=30).rc is Ocf.OK
    assert next(failures, None) is None


def test_a_recurring_operation_waits_for_its_delay_before_its_first_run() -> None:
    time = Clock(100.0)
    agent, results = Scripted(), queue.Queue[OpResult]()
    executor = Executor(Registry({"scripted": agent}), results.put, ExecutorDeps(), workers=8, clock=time.now)
    try:
        executor.schedule_recurring(op("monitor", "late", interval_ms=10_000, start_delay_ms=5_000))
        executor.schedule_recurring(op("monitor", "now", interval_ms=10_000))
        assert results.get(timeout=20).op.resource == "now"
        time.value += 3.0
        executor.schedule_recurring(
            op("monitor", "late", interval_ms=10_000, start_delay_ms=5_000)
        )  # no sooner, no later
        assert results.empty()
        time.value += 2.0
        executor.poke("now")  # whoever sets the clock has to wake it
        assert results.get(timeout=20).op.resource == "late"
    finally:
        executor.close(5)


class Clock:
    """Monotonic seconds that a test sets."""

    def __init__(self, value: float) -> None:
        self.value = value

    def now(self) -> float:
        return self.value


def test_a_monitor_with_news_says_when_it_was_still_as_before(bench: Bench) -> None:
    healthy, before = threading.Event(), time.time()
    healthy.set()
    bench.agent.behaviors["monitor"] = lambda _: OK if healthy.is_set() else ActionResult(Ocf.NOT_RUNNING)
    bench.executor.schedule_recurring(op("monitor", interval_ms=10))
    first = bench.result()
    wait_until(lambda: len(bench.agent.calls) > 5, 20)
    healthy.clear()
    news = bench.result()
    assert first.before_at == 0.0
    assert before <= first.started_at < news.before_at < news.started_at


class Flapping(Sight):
    """It was away a moment ago, whenever somebody asks."""

    def seen_for_s(self, _kind: Kind) -> float:
        return 0.01


def test_no_action_lasts_for_ever_because_the_api_server_comes_and_goes() -> None:
    bench = Bench(deps=ExecutorDeps(cluster="c", cache=cast(Cache, Flapping())))
    bench.agent.behaviors["stop"] = stuck(bench.gate())
    bench.executor.run(op("stop", timeout_ms=200))
    assert bench.result().exec_status is ExecStatus.TIMEOUT
    bench.gates[0].set()
    bench.executor.close(5)


def test_an_action_is_not_begun_again_once_its_leader_leads_no_more() -> None:
    leads = threading.Event()
    leads.set()
    agent = Scripted()

    def stop(ctx: ActionContext) -> ActionResult:
        leads.clear()
        wait_until(ctx.over)
        raise ActionTimeout("called off")

    agent.behaviors["stop"] = stop
    executor = Executor(
        Registry({"scripted": agent}), lambda _: None, ExecutorDeps(cluster="c"), workers=1, may_act=leads.is_set
    )
    executor.run(op("stop"))
    wait_until(lambda: bool(agent.calls))
    time.sleep(0.3)
    assert len(agent.calls) == 1
    executor.close(5)


def test_nothing_begins_while_the_control_loop_needs_the_processor() -> None:
    agent, results, in_time = Scripted(), queue.Queue[OpResult](), threading.Event()
    executor = Executor(Registry({"scripted": agent}), results.put, ExecutorDeps(), workers=1, may_begin=in_time.is_set)
    executor.run(op("start"))
    time.sleep(0.3)
    assert agent.calls == []
    in_time.set()
    assert results.get(timeout=20).rc is Ocf.OK
    executor.close(5)
