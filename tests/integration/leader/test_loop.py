"""The control loop on a real etcd, where what surrounds it goes wrong: it goes on leading."""

import threading
import time
from collections.abc import Callable, Iterator
from typing import Any
from unittest.mock import MagicMock

import pytest
import structlog
from fixtures.etcd import EtcdServer
from fixtures.leader_world import ModelFencer
from fixtures.signs import DescribedSamples
from fixtures.waiting import wait_until

from hamgr.api.requests import Switched
from hamgr.clock import boottime
from hamgr.cluster.settings import ControllerSettings
from hamgr.kube.errors import Unavailable
from hamgr.kube.host import HostView
from hamgr.kube.objects import ENDPOINT_SLICE, NODE, POD
from hamgr.kube.occupancy import Occupancy
from hamgr.kube.services import SERVICE_NAME
from hamgr.leader import session
from hamgr.leader.applied_file import AppliedFile
from hamgr.leader.deps import ControllerDeps
from hamgr.leader.events import Vacancy
from hamgr.leader.kube_changes import KubeChanges
from hamgr.leader.loop import Controller
from hamgr.leader.requests.handlers import Following, Inquiry, RequestHandlers
from hamgr.leader.status.draft import Draft
from hamgr.nodes.heartbeat.hearing import Hearing
from hamgr.nodes.probes import Probes
from hamgr.resources.executor.executor import Executor, ExecutorDeps
from hamgr.resources.executor.operations import Op
from hamgr.resources.executor.registry import Registry
from hamgr.store.config import StoreConfig
from hamgr.store.etcd_store import EtcdStore
from hamgr.store.eventlog import read_events
from hamgr.store.leadership import Leadership
from hamgr.store.requests import Requests
from hamgr.store.store import Store

pytestmark = pytest.mark.etcd

N2 = {"metadata": {"name": "n2"}}


class BlindCache:
    """A watch cache that has not heard of the API server for a long time."""

    read_occupancy = Occupancy

    def changes(self, *kinds: object) -> int:
        return 0

    def staleness_s(self, _kind: object = None) -> float:
        return 99.0

    def get(self, *_: object) -> None:
        return None

    def list(self, *_: object, **__: object) -> list[Any]:
        return []


class CacheWithInstance(BlindCache):
    """An up to date one, with a pod that runs on n1."""

    def staleness_s(self, _kind: object = None) -> float:
        return 0.0

    def seen_for_s(self, _kind: object) -> float:
        return 3600.0

    def list(self, *_: object, **__: object) -> list[Any]:
        return [{"metadata": {"name": "db-n1"}, "spec": {"nodeName": "n1"}, "status": {"phase": "Running"}}]


@pytest.fixture
def store(etcd_server: EtcdServer) -> Iterator[Store]:
    opened = EtcdStore(StoreConfig((etcd_server.endpoint,), cluster="review", silence_s=0.3))
    yield opened
    opened.close()


class Running:
    """A controller in its thread, counting its rounds."""

    def __init__(self, store: Store, **deps: Any) -> None:
        self.rounds = 0
        deps = {"registry": Registry(), "executor_deps": ExecutorDeps(), "fencer": lambda *_: None, **deps}
        self.controller = Controller(ControllerSettings("n1"), ControllerDeps(store=store, alive=self._count, **deps))
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self.controller.run, args=(self._stop,))
        self._thread.start()

    def _count(self) -> None:
        self.rounds += 1

    @property
    def leads(self) -> bool:
        return self.controller.leadership.valid()

    def let_pass(self, rounds: int) -> None:
        until = self.rounds + rounds
        wait_until(lambda: self.rounds >= until)

    def stop(self) -> None:
        self._stop.set()
        self._thread.join()


@pytest.fixture
def run(store: Store) -> Iterator[Any]:
    started: list[Running] = []

    def start(**deps: Any) -> Running:
        started.append(Running(store, **deps))
        return started[-1]

    yield start
    for running in started:
        running.stop()


def test_a_daemon_that_is_alone_and_blind_leads_and_goes_on_leading(run: Any) -> None:
    """It used to hand over to nobody and to win again, twice a second."""
    running = run(cache=BlindCache())
    wait_until(lambda: running.leads)
    token = running.controller.leadership.token
    running.let_pass(10)
    assert running.controller.leadership.token == token


def test_a_leader_that_hands_over_leaves_behind_why(run: Any, store: Store) -> None:
    """When nobody sees the API server nobody leads, and `hamgr events` is all that can say so."""
    running = run(cache=BlindCache())
    wait_until(lambda: running.leads)
    store.transact(puts={"members/n2": {"node": "n2"}})
    wait_until(lambda: not running.leads)
    told = [event["text"] for _, event in read_events(store) if event["code"] == "handing_over"]
    assert told == [
        "n1 is no longer the leader: it has not reached the Kubernetes API server for too long; a node that can reach "
        "it takes over"
    ]


def test_who_cannot_read_the_cluster_file_leaves_the_lead_to_others_and_says_so_if_none_can(
    run: Any, store: Store
) -> None:
    """An older hamgrd led for good, and managed nothing, beside newer ones that could have."""
    store.transact(puts={"members/n2": {"node": "n2", "boot_id": "b", "id": "new"}, "config": {"text": "later: thing"}})

    def offers() -> int:
        return sum(event["code"] == "handing_over" for _, event in read_events(store))

    running = run()
    wait_until(lambda: offers() == 1 and not running.leads)
    wait_until(lambda: running.leads)  # n2 cannot either
    wait_until(lambda: store.get("status") is not None)
    running.let_pass(5)
    assert (running.leads, offers()) == (True, 1)
    (finding,) = [f for f in store.get("status").value["findings"] if f["code"] == "configuration-unusable"]  # type: ignore[union-attr]
    assert finding["severity"] == "critical"
    assert "Nothing is started, monitored or fenced" in finding["text"]
    store.transact(puts={"members/n2": {"node": "n2", "boot_id": "b", "id": "upgraded"}})
    wait_until(lambda: offers() == 2)


def test_a_place_that_nobody_takes_is_offered_once(run: Any, store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    """A daemon on a node without instances runs fewer resources, but this one does not: it is frozen, say."""
    monkeypatch.setattr("hamgr.leader.loop._REST_S", 0.3)
    monkeypatch.setattr("hamgr.leader.session.LeaderSession.idle", True)
    store.transact(puts={"members/n2": {"node": "n2"}})
    running = run(cache=CacheWithInstance())

    def offers() -> int:
        told = [event["text"] for _, event in read_events(store) if event["code"] == "handing_over"]
        return sum("with less to fail over" in text for text in told)

    wait_until(lambda: offers() == 1 and not running.leads)
    wait_until(lambda: running.leads)
    running.let_pass(15)
    assert running.leads
    assert offers() == 1


@pytest.mark.parametrize("host", [HostView(blind=True), HostView(kubelet="it does not answer")])
def test_no_place_is_offered_to_a_daemon_that_is_blind_or_has_no_kubelet(
    run: Any, store: Store, monkeypatch: pytest.MonkeyPatch, host: HostView
) -> None:
    """One would not take it, and the others would pass it round for ever. The other would lead on a fenced node."""
    monkeypatch.setattr("hamgr.leader.loop._REST_S", 0.3)
    monkeypatch.setattr("hamgr.leader.session.LeaderSession.idle", True)
    store.transact(puts={"members/n2": {"node": "n2"}, "hosts/n2": host.to_json()})
    running = run(cache=CacheWithInstance())
    wait_until(lambda: running.leads)
    running.let_pass(15)
    assert "handing_over" not in [event["code"] for _, event in read_events(store)]
    store.transact(puts={"hosts/n2": HostView().to_json()})
    wait_until(lambda: "handing_over" in [event["code"] for _, event in read_events(store)])


def make_hearing(is_suspect, silences=dict):
    hearing = Hearing("n1", "id", "boot", 1, "n1:1")
    hearing.is_suspect, hearing.silences = is_suspect, silences
    return hearing


@pytest.mark.parametrize(("others", "hands_over"), [(["n2", "n3"], True), (["n2"], False)])
def test_a_leader_that_hears_none_of_several_members_hands_over(run, store, others, hands_over):
    store.transact(puts={f"members/{node}": {"node": node} for node in others})
    silences = dict.fromkeys(others, 0.0)
    running = run(hearing=make_hearing(lambda node: silences[node] > 0, lambda: silences))
    wait_until(lambda: running.leads)
    silences.update(dict.fromkeys(others, 60.0))
    running.let_pass(5)
    assert ("handing_over" in [event["code"] for _, event in read_events(store)]) is hands_over


def test_no_place_is_offered_while_a_host_may_have_crashed(
    run: Any, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("hamgr.leader.loop._REST_S", 0.3)
    monkeypatch.setattr("hamgr.leader.session.LeaderSession.idle", True)
    store.transact(puts={"members/n2": {"node": "n2"}, "members/n3": {"node": "n3"}})
    missed = {"n3"}
    running = run(cache=CacheWithInstance(), hearing=make_hearing(missed.__contains__))
    wait_until(lambda: running.leads)
    running.let_pass(15)
    assert "handing_over" not in [event["code"] for _, event in read_events(store)]
    missed.clear()
    wait_until(lambda: "handing_over" in [event["code"] for _, event in read_events(store)])


@pytest.mark.parametrize("slow_answer", [Inquiry, Following])
def test_a_leader_finishes_its_answers_before_it_hands_over(run, store, monkeypatch, slow_answer):
    """No successor answers a request that its predecessor took, so the command would time out."""
    taken, may_answer = threading.Event(), threading.Event()

    def answer(*_):
        taken.set()
        may_answer.wait(30)
        return Switched("db:1", "n2", "db:0")

    monkeypatch.setattr("hamgr.leader.loop._REST_S", 0.3)
    monkeypatch.setattr("hamgr.leader.session.LeaderSession.idle", True)
    monkeypatch.setattr(RequestHandlers, "carry_out", lambda *_: slow_answer(answer))
    running, requests = run(cache=CacheWithInstance()), Requests(store)
    ticket = requests.submit("check-switchover", {"resource": "db"})
    wait_until(taken.is_set)
    store.transact(puts={"members/n2": {"node": "n2"}})
    running.let_pass(15)
    may_answer.set()
    assert requests.wait(ticket, 10)["instance"] == "db:1"
    wait_until(lambda: "handing_over" in [event["code"] for _, event in read_events(store)])


def test_nor_in_the_first_moment_of_an_outage(run: Any, store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    """The next leader could not have read the passwords of the sets."""
    monkeypatch.setattr("hamgr.leader.loop._REST_S", 0.3)
    monkeypatch.setattr("hamgr.leader.session.LeaderSession.idle", True)
    store.transact(puts={"members/n2": {"node": "n2"}})
    asked = []

    def ready(_timeout_s: float) -> None:
        asked.append(1)
        if len(asked) < 3:
            raise Unavailable(0, "Unreachable", "connection refused")

    kube = MagicMock(ready=ready)
    monkeypatch.setattr("hamgr.leader.background.Background.begin", lambda *_: None)
    run(cache=CacheWithInstance(), executor_deps=ExecutorDeps(kube=kube))
    wait_until(lambda: "handing_over" in [event["code"] for _, event in read_events(store)])
    assert len(asked) >= 3


def test_a_blind_leader_does_not_give_way_to_a_host_that_has_just_crashed(run: Any, store: Store) -> None:
    """That one has had no time to say that it is blind as well. But one that is cut off from us may see."""
    cache, blind_s = BlindCache(), [11.0]
    cache.staleness_s = lambda _kind=None: blind_s[0]  # type: ignore[method-assign]
    running = run(cache=cache, hearing=make_hearing(lambda _node: True))
    wait_until(lambda: running.leads)
    store.transact(puts={"members/n2": {"node": "n2"}})
    running.let_pass(10)
    assert running.leads
    blind_s[0] = 16.0
    wait_until(lambda: not running.leads)


def test_odd_values_in_etcd_keep_nobody_from_leading(run: Any, store: Store) -> None:
    odd = {"locations": [{"moon": 1}]}
    store.transact(puts={"state/meta": [], "state/overrides": odd, "state/nodes/n1": "x", "members/n2": 7})
    running = run()
    wait_until(lambda: running.leads)
    token = running.controller.leadership.token
    running.let_pass(5)
    assert running.controller.leadership.token == token


@pytest.mark.parametrize("step", ["report.Reporter._begin", "draft.Draft.filled_in", "report.Reporter._finish"])
def test_a_status_that_cannot_be_made_does_not_cost_the_leadership(
    step: str, run: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    # structlog's default renderer takes seconds to print a traceback with its locals.
    monkeypatch.setattr("hamgr.leader.session.log", structlog.wrap_logger(None, [structlog.processors.JSONRenderer()]))
    monkeypatch.setattr(f"hamgr.leader.status.{step}", lambda *_: 1 / 0)
    running = run()
    wait_until(lambda: running.leads)
    token = running.controller.leadership.token
    running.let_pass(10)
    assert running.controller.leadership.token == token


def test_a_term_that_cannot_be_opened_leaves_no_threads_behind(run: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    """It is tried again twice a second, for as long as the trouble lasts."""
    tried: list[int] = []

    def fail(*_: object) -> None:
        tried.append(1)
        raise ValueError("odd")

    monkeypatch.setattr("hamgr.leader.applied_file.AppliedFile._load", fail)
    run()
    wait_until(lambda: len(tried) >= 3)
    wait_until(lambda: sum(thread.name == "executor" for thread in threading.enumerate()) <= 1)


def test_standing_still_counts_as_an_interruption_of_our_view(store: Store) -> None:
    """After a SIGSTOP etcd answers at once, yet what we know of the members is as old as our standstill."""
    now = [100.0]
    deps = ControllerDeps(store, Registry(), ExecutorDeps(), lambda *_: None, clock=lambda: now[0])  # type: ignore[arg-type,return-value]
    controller = Controller(ControllerSettings("n1", settle_s=4.0), deps)
    for _ in range(50):
        now[0] += 0.2
        store.get("leader")
        controller._watch_our_own_eyes()
    assert controller._settled()
    now[0] += 3.0
    store.get("leader")
    controller._watch_our_own_eyes()
    assert not controller._settled()


@pytest.mark.parametrize(
    ("settle_s", "stale_s", "settled"), [(4.0, 2.1, True), (4.0, 2.3, False), (1.0, 1.05, True), (1.0, 1.3, False)]
)
def test_the_pause_between_renewals_is_no_interruption_nor_one_hung_member_of_etcd(
    store: Store, monkeypatch: pytest.MonkeyPatch, settle_s: float, stale_s: float, settled: bool
) -> None:
    """With a short `times.settle` a leader was never settled, and so no member was ever missed."""
    now = [100.0]
    monkeypatch.setattr(store, "staleness_s", lambda: stale_s)
    deps = ControllerDeps(store, Registry(), ExecutorDeps(), lambda *_: None, clock=lambda: now[0])  # type: ignore[arg-type,return-value]
    controller = Controller(ControllerSettings("n1", settle_s=settle_s), deps)
    for _ in range(50):
        now[0] += 0.2
        controller._watch_our_own_eyes()
    assert controller._settled() is settled


@pytest.mark.realtime
def test_however_much_there_is_to_do_in_a_round_the_leadership_is_renewed(
    run: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Results of 200 databases on a busy machine: no single one takes long, and all of them longer than the lease."""
    taken: list[float] = []

    def slow(_session: object, _event: object) -> None:
        time.sleep(0.3)
        taken.append(time.monotonic())

    running = run()
    wait_until(lambda: running.leads)
    running.let_pass(3)
    token = running.controller.leadership.token
    monkeypatch.setattr("hamgr.leader.session.LeaderSession._take", slow)
    for _ in range(20):
        running.controller._post(running.controller._epoch, Vacancy())
    wait_until(lambda: len(taken) >= 20, 30)
    assert taken[-1] - taken[0] > 5
    assert running.controller.leadership.token == token
    assert running.leads


def test_a_member_makes_few_rounds_while_nothing_happens(store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    now, stale_s = [100.0], [0.0]
    monkeypatch.setattr(store, "staleness_s", lambda: stale_s[0])
    deps = ControllerDeps(store, Registry(), ExecutorDeps(), lambda *_: None, clock=lambda: now[0])  # type: ignore[arg-type,return-value]
    controller = Controller(ControllerSettings("n1", settle_s=4.0), deps)
    touchy = Controller(ControllerSettings("n1", settle_s=2.0), deps)
    assert controller._tick_s() == 0.2
    now[0] += 11
    assert controller._tick_s() == 1.0
    assert touchy._tick_s() == 0.625, "half of what would count as a standstill"
    stale_s[0] = 1.5
    assert controller._tick_s() == 0.75, "it looks when etcd's silence becomes an interruption"
    stale_s[0] = 0.0
    controller._post(0, Vacancy())
    controller._take_events()
    assert controller._tick_s() == 0.2


def test_a_leader_makes_a_round_for_each_renewal_alone_until_a_node_is_not_heard(
    run: Any, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("hamgr.leader.loop._CALM_S", 0.1)
    ticks: list[float] = []
    tick_s = Controller._tick_s
    monkeypatch.setattr(Controller, "_tick_s", lambda self: ticks.append(tick_s(self)) or ticks[-1])  # type: ignore[func-returns-value]
    members = {f"members/{node}": {"node": node, "boot_id": "b"} for node in ("n1", "n2")}
    store.transact(puts={**members, "config": {"text": "{cluster: review, nodes: [n1, n2]}"}})
    heard = {"beat_s": 0}
    probes = Probes("n1", DescribedSamples(boottime, lambda _node: heard), None)
    running = run(probes=probes, fencer=lambda *_: ModelFencer(lambda _record: None))
    wait_until(lambda: running.leads and min(ticks[-3:]) > 0.5, 30)
    assert max(ticks[-2:]) < 1.0, "the renewal is not put off"
    heard.clear()
    running.let_pass(5)
    assert ticks[-3:] == [0.2] * 3


def test_a_loop_that_waits_can_be_woken(run: Any, store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    running = run()
    wait_until(lambda: running.leads)
    waits: list[int] = []
    with monkeypatch.context() as patch:
        patch.setattr(Controller, "_tick_s", lambda _self: waits.append(1) or 60.0)  # type: ignore[func-returns-value]
        wait_until(lambda: waits)
        for wake in (
            running.controller.wake,
            lambda: running.controller.kube_changed(NODE, "MODIFIED", N2, None),
        ):
            waits.clear()
            wake()
            wait_until(lambda: waits)
    running.controller.wake()


@pytest.mark.realtime
def test_however_long_it_takes_to_read_a_large_cluster_the_leadership_is_renewed(
    run: Any, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The next leader would take as long: nobody would ever get to work."""

    def slowly(step: Any) -> Any:
        def slow(*given: object, **named: object) -> object:
            time.sleep(1.6)
            return step(*given, **named)

        return slow

    monkeypatch.setattr(session, "read_past", slowly(session.read_past))
    monkeypatch.setattr(session, "assemble_leader", slowly(session.assemble_leader))
    monkeypatch.setattr(AppliedFile, "_load", slowly(AppliedFile._load))
    run()
    wait_until(lambda: store.get("status") is not None, 30)


def work(for_s: float, until: Callable[[], bool] = lambda: False) -> None:
    """Keep a processor busy."""
    began = time.monotonic()
    while time.monotonic() - began < for_s and not until():
        sum(range(1000))


def in_one_round(running: Running, monkeypatch: pytest.MonkeyPatch, step: Callable[[], object]) -> None:
    """Have the leader's loop do this, without a break in which it could renew."""
    done = threading.Event()
    monkeypatch.setattr(session.LeaderSession, "_take", lambda *_: done.is_set() or (step(), done.set()))
    running.controller._post(running.controller._epoch, Vacancy())
    assert done.wait(60)


def leading(run: Any, store: Store) -> Running:
    running: Running = run()
    wait_until(lambda: store.get("status") is not None)
    return running


@pytest.mark.realtime
def test_one_step_that_takes_longer_than_the_lease_does_not_cost_it(
    run: Any, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The scheduler with 200 databases on a busy machine; the next leader would have to ask it, too."""
    running = leading(run, store)
    token = running.controller.leadership.token
    in_one_round(running, monkeypatch, lambda: work(5.5))
    running.let_pass(2)
    assert running.controller.leadership.token == token


@pytest.mark.parametrize("in_circles", [False, True])
@pytest.mark.realtime
def test_a_step_that_hangs_or_goes_in_circles_costs_the_lease(
    in_circles: bool, run: Any, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    running, led = leading(run, store), []

    def step() -> None:
        work(15 if in_circles else 0.2, lambda: not running.leads)
        for _ in range(0 if in_circles else 24):
            time.sleep(0.5 if running.leads else 0)
        led.append(running.leads)

    if in_circles:
        monkeypatch.setattr("hamgr.threads.busy._LONGEST_S", 1.0)
    in_one_round(running, monkeypatch, step)
    assert led == [False]


@pytest.mark.realtime
def test_no_action_begins_beside_a_busy_loop_and_it_does_right_after(
    run: Any, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("hamgr.resources.executor.executor._RETRY_S", 600.0)
    running, begun, meanwhile = leading(run, store), threading.Event(), []
    monkeypatch.setattr("hamgr.resources.executor.executor.Executor._perform", lambda *_: begun.set())

    def step() -> None:
        work(0.2)
        running.controller._session._resources.executor.run(Op("db", "dummy", "monitor", "n1"))  # type: ignore[union-attr]
        work(0.5)
        meanwhile.append(begun.is_set())

    in_one_round(running, monkeypatch, step)
    assert meanwhile == [False]
    assert begun.wait(10)


@pytest.mark.realtime
def test_actions_begin_beside_a_loop_that_waits(run: Any, store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    """With a slow etcd it hardly does anything else."""
    running, begun, meanwhile = leading(run, store), threading.Event(), []
    monkeypatch.setattr("hamgr.resources.executor.executor.Executor._perform", lambda *_: begun.set())

    def step() -> None:
        work(0.2)
        running.controller._session._resources.executor.run(Op("db", "dummy", "monitor", "n1"))  # type: ignore[union-attr]
        meanwhile.append(begun.wait(3))

    in_one_round(running, monkeypatch, step)
    assert meanwhile == [True]


def test_the_loop_goes_on_while_a_status_is_being_made(run: Any, store: Store, monkeypatch: pytest.MonkeyPatch) -> None:
    may_end, filled_in = threading.Event(), Draft.filled_in
    monkeypatch.setattr(Draft, "filled_in", lambda draft: may_end.wait(30) and filled_in(draft))
    running = run()
    wait_until(lambda: running.leads)
    running.let_pass(5)
    assert store.get("status") is None
    may_end.set()
    wait_until(lambda: store.get("status") is not None)


def configured(run: Any, store: Store) -> Running:
    store.transact(puts={"config": {"text": "{cluster: review, nodes: [n1]}"}})
    running: Running = run(fencer=lambda *_: ModelFencer(lambda _record: None))
    wait_until(lambda: store.get("status"))
    return running


def test_what_changes_in_others_namespaces_makes_no_round(
    run: Any, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    taken: list[str] = []
    monkeypatch.setattr(KubeChanges, "take", lambda _, e: taken.append(e.obj["metadata"]["name"]))
    running = configured(run, store)
    for name, namespace in (("theirs", "shop"), ("ours", "default")):
        running.controller.kube_changed(POD, "MODIFIED", {"metadata": {"name": name, "namespace": namespace}}, None)
    wait_until(lambda: taken)
    assert taken == ["ours"]


def test_endpoints_that_change_are_looked_at_by_the_monitor_of_their_service_alone(
    run: Any, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    poked: list[str] = []
    monitors = [Op(name, "service", "monitor", "n1", params={"service": name}) for name in ("shop", "books", "blog")]
    monkeypatch.setattr(Executor, "recurring", lambda _: monitors)
    monkeypatch.setattr(Executor, "poke", lambda _, resource: poked.append(resource))
    running = configured(run, store)
    metadata = {"name": "books-x", "namespace": "default", "labels": {SERVICE_NAME: "books"}}
    running.controller.kube_changed(ENDPOINT_SLICE, "MODIFIED", {"metadata": metadata}, None)
    wait_until(lambda: poked)
    running.let_pass(1)
    assert poked == ["books"]


def test_a_blind_daemon_that_stands_back_does_not_read_all_members_in_each_round(
    run: Any, store: Store, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked: list[float] = []
    monkeypatch.setattr("hamgr.leader.loop._STANDS_BACK_S", 60.0, raising=False)
    monkeypatch.setattr(Controller, "_others_see", lambda _: asked.append(1) or True)  # type: ignore[func-returns-value]
    run(cache=BlindCache()).let_pass(8)
    assert 1 <= len(asked) <= 2  # at its start, and for the news that nobody leads


def test_an_offered_place_is_taken_back_when_the_other_daemon_falls_silent(run, store, monkeypatch):
    monkeypatch.setattr("hamgr.leader.loop._REST_S", 0.1)
    monkeypatch.setattr("hamgr.leader.loop._GIVES_WAY_S", 600)
    monkeypatch.setattr("hamgr.leader.session.LeaderSession.idle", True)
    store.transact(puts={"members/n2": {"node": "n2"}})
    missed = set()
    running = run(cache=CacheWithInstance(), hearing=make_hearing(missed.__contains__))
    wait_until(lambda: any(event["code"] == "handing_over" for _, event in read_events(store)) and not running.leads)
    missed.add("n2")
    wait_until(lambda: running.leads)


def test_leadership_is_offered_again_when_the_daemon_that_took_it_fails_within_seconds(run, store, monkeypatch):
    monkeypatch.setattr("hamgr.leader.loop._REST_S", 0.3)
    monkeypatch.setattr("hamgr.leader.session.LeaderSession.idle", True)
    store.transact(puts={"members/n2": {"node": "n2"}})
    running = run(cache=CacheWithInstance())

    def count_offers():
        return sum(event["code"] == "handing_over" for _, event in read_events(store))

    wait_until(lambda: count_offers() == 1)
    successor = Leadership(store, "n2", ttl_s=600)
    wait_until(successor.campaign)
    campaign = MagicMock(wraps=running.controller.leadership.campaign)
    monkeypatch.setattr(running.controller.leadership, "campaign", campaign)
    wait_until(lambda: campaign.called)
    running.let_pass(1)
    offers = count_offers()
    successor.resign()
    wait_until(lambda: count_offers() > offers)
