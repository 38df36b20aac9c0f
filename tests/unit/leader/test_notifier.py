"""What is promised of every warning, tried with each watcher and the real sender."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

import pytest
from fixtures.chat import Chat, Hook
from fixtures.day_world import SetDay, file_with
from fixtures.disk_world import DB, DiskWorld
from fixtures.dump_world import PAIR as DUMPED
from fixtures.dump_world import DumpWorld
from fixtures.leader_world import at_once
from fixtures.pair_status import DIFFERS, STOPPED, show_pair
from fixtures.schedule_world import ScheduleWorld
from fixtures.snapshot_world import open_world
from fixtures.waiting import wait_until

from hamgr.api.events import Event
from hamgr.api.incident import text_of
from hamgr.api.status import Finding, NodeStatus, StatusDoc, WorkloadStatus
from hamgr.cib import history
from hamgr.cib.ocf import ExecStatus, Ocf
from hamgr.kube.objects import DEPLOYMENT
from hamgr.leader.alerting.notifier import RETRY_S
from hamgr.leader.alerting.watchers import OF_THE_STATUS
from hamgr.resources.executor.operations import OpResult
from hamgr.store.upgrade import convert_old_warnings

NOW = 1.8e9
WELL = StatusDoc("c", nodes=(NodeStatus("n1", online=True),), protected=(WorkloadStatus(DB, 1, ("p",), {"p": "n1"}),))
LARGE_LOGS = {"log-space": "binary logs take over 30 % of its disk"}


@dataclass
class Story:
    """One watcher's trouble. `wait` lets seconds pass. old: what version 0.9 has recorded once it has told."""

    chat: Chat
    wait: Callable
    lead: Callable
    begin: Callable
    end: Callable
    task: str
    all_clear: str = ""
    warns_after_s: float = 60
    old: dict | None = None

    def run(self, seconds=60):
        """Return the tasks of the messages that the first webhook has accepted."""
        before, self.chat.hook.take = self.chat.hook.take, list  # the worlds' own methods must not take them
        try:
            self.wait(seconds)
        finally:
            self.chat.hook.take = before
        return self.chat.hook.take_tasks()

    def warn(self):
        self.begin()
        return self.run(self.warns_after_s)


class Shown:
    """A leader whose status the test sets."""

    def __init__(self, status):
        self.time, self.status = NOW, status
        self.chat = Chat(lambda: self.time, lambda: self.status)

    def wait(self, seconds):
        for _ in range(12):
            self.chat.look()
            self.time += seconds / 12
        self.chat.look()


def of_status(well, ill, *arguments, **options):
    def make(_request):
        shown = Shown(well)
        show = partial(setattr, shown, "status")
        return Story(
            shown.chat, shown.wait, shown.chat.lead, partial(show, ill), partial(show, well), *arguments, **options
        )

    return make


def of_disks(request, begin, end, *arguments):
    world = DiskWorld(request.getfixturevalue("monkeypatch"))
    world.leave(15)
    world.run()

    def wait(seconds):
        world.run(seconds, seconds / 12)

    return Story(world.chat, wait, world.lead, partial(begin, world), partial(end, world), *arguments)


def of_space(request):
    story = of_disks(request, lambda world: world.leave(1), lambda world: world.leave(15), "disk_space", "disk_ok")
    story.old = {"disks": {"space": {"default/data-db": {"level": 2, "told": 2}}}}
    return story


def of_claims(request):
    story = of_disks(
        request, lambda world: world.bind("b"), lambda world: world.bind("a"), "claim_replaced", "claim_ok"
    )
    record = {"workload": DB, "disk": {"volume": "b", "handle": "disk-b"}, "lost": [{"volume": "a"}]}
    story.old = {"disks": {"claims": {"default/data-db": record}}}
    return story


def of_restores(request):
    def begin(world):
        world.apply_workload(annotations={"hamgr.io/restore": '{"claim": {"metadata": {"name": "data-db"}}}'})

    def end(world):
        world.apply_workload(annotations={})
        world.labelled.change(DEPLOYMENT, "db", spec={"replicas": 0})

    story = of_disks(request, begin, end, "restore_unfinished", "restore_ok")
    story.warns_after_s = 120
    return story


def of_snapshots(request):
    opened = open_world(request.getfixturevalue("tmp_path"), request.getfixturevalue("capsys"))
    world = ScheduleWorld(opened.__enter__())
    request.addfinalizer(lambda: opened.__exit__(None, None, None))
    world.look()
    world.finish()
    keep = partial(world.annotate, "keep")
    old = {"snapshots": {DB: "snapshot-failed"}}
    tasks = "snapshot_failed", "snapshot_ok"
    return Story(world.chat, world.look, world.restart, partial(keep, "0"), partial(keep, "1"), *tasks, old=old)


def of_lost_schedules(request):
    story = of_snapshots(request)
    world = story.wait.__self__

    def wait(seconds):
        world.look(seconds / 2)
        world.look(seconds / 2)

    every = partial(world.annotate, "every")
    tasks = "snapshot_schedule_lost", "snapshot_ok"
    return Story(world.chat, wait, world.restart, partial(every, None), partial(every, "24h"), *tasks)


def of_dumps(_request):
    world = DumpWorld()
    told = Event(text_of(NOW), "protection", "failed", "warning", resource=DUMPED.id, data={"task": "dump_failed"})
    fail, succeed = partial(world.add_job, "Failed"), partial(world.add_job, "Complete")

    def wait(seconds):
        world.run(seconds / 3600)

    return Story(world.chat, wait, world.lead, fail, succeed, "dump_failed", "dump_ok", old={"events": [told]})


def of_refused_starts(_request):
    day = SetDay(file_with("pair"))
    chat = Chat(lambda: day.time, lambda: StatusDoc("c"), lambda: [day.leader.resources.start_checks])

    def wait(seconds):
        for _ in range(4):
            day.advance(seconds / 4)
            day.rest()
            chat.look()

    def refuse():
        day.executor.check_start = lambda op: at_once(lambda: OpResult(op, Ocf.ERR_GENERIC, ExecStatus.DONE, "no: way"))
        day.cluster_state.update(*day.where("db:1"), lambda state: history.outdated(state, "db:1"))
        day.transitions.reschedule("a new template")

    wait(24)
    text = "db:1 cannot start on n2: no: way. It keeps serving, and is moved or restarted once that is fixed"
    old = {"events": [Event(text_of(NOW), "protection", text, resource="db:1", data={"task": "start_refused"})]}
    return Story(chat, wait, chat.lead, refuse, partial(delattr, day.executor, "check_start"), "start_refused", old=old)


def on_node(attribute, value):
    return {"state": {"state/nodes/n1": {"attributes": {attribute: value}}}}


STORIES = {
    "list_failover_conditions": of_status(
        WELL,
        WELL.with_findings([Finding("data-outside-claim", "why", resource=DB)]),
        "cannot_fail_over",
        "can_fail_over",
        old={"notified": {DB: "no"}},
    ),
    "list_etcd_conditions": of_status(
        WELL,
        WELL.with_findings([Finding("etcd-nearly-full", "why")]),
        "store_at_risk",
        "store_ok",
        old={"notified-store": {"etcd-nearly-full": {"at": NOW, "nodes": []}}},
    ),
    "list_maintenance_conditions": of_status(
        StatusDoc("c", nodes=WELL.nodes),
        StatusDoc("c", nodes=WELL.nodes, maintenance=True),
        "maintenance_reminder",
        warns_after_s=7200,
        old={"reminded": {"": {"since": NOW - 7200, "due": NOW + 86400}}},
    ),
    "list_risk_conditions": of_status(
        WELL, WELL.with_findings([Finding("two-servers", "why", resource=DB)]), "data_at_risk"
    ),
    "list_replica_conditions": of_status(show_pair(), show_pair(STOPPED), "replica_stopped", "replica_ok"),
    "differing replica": of_status(
        show_pair(), show_pair(DIFFERS), "replica_differs", "replica_ok", old=on_node("differs-db-db:1", "x")
    ),
    "binary logs": of_status(
        show_pair(),
        show_pair(primary=LARGE_LOGS),
        "binary_logs",
        old=on_node("log-space-db-db:0", LARGE_LOGS["log-space"]),
    ),
    "space": of_space,
    "claims": of_claims,
    "restores": of_restores,
    "snapshots": of_snapshots,
    "lost schedules": of_lost_schedules,
    "dumps": of_dumps,
    "refused starts": of_refused_starts,
}


@pytest.fixture(params=STORIES)
def story(request):
    made = STORIES[request.param](request)
    assert made.run() == []
    return made


def test_each_watcher_of_the_status_has_a_story():
    assert {each.__name__ for each in OF_THE_STATUS} <= STORIES.keys()


def test_a_warning_and_its_all_clear_arrive_once_whoever_leads(story):
    assert story.warn() == [story.task]
    story.lead()
    assert story.run(2 * RETRY_S) == []
    story.end()
    assert story.run(120) == [story.all_clear] * bool(story.all_clear)
    story.lead()
    assert story.run(2 * RETRY_S) == []


def test_a_webhook_that_is_added_later_gets_a_warning_that_still_holds(story):
    first, second, third = story.chat.hook, Hook(), Hook()
    story.chat.configure()
    assert story.warn() == []
    story.chat.configure(first)
    story.lead()  # as in a Helm upgrade
    assert story.run() == [story.task]
    story.chat.configure(first, second)
    assert (story.run(), second.take_tasks()) == ([], [story.task])
    assert len(story.chat.logged) <= 1

    story.end()
    story.run(120)
    story.chat.configure(first, second, third)
    assert (story.run(), third.take_tasks()) == ([], [])


def test_the_next_leader_repeats_a_warning_only_where_it_was_still_queued(story):
    failing = Hook()
    story.chat.configure(story.chat.hook, failing)
    failing.status = 503
    arrived = story.warn()
    wait_until(lambda: failing.attempts and any(each.has_ended for each in story.chat.sender.receipts))
    assert arrived + story.run(1) == [story.task]
    story.lead()
    failing.status = 204
    assert (story.run(), failing.take_tasks()) == ([], [story.task])


def test_a_recipient_that_has_failed_is_tried_hourly_and_alone(story):
    failing = Hook()
    story.chat.configure(story.chat.hook, failing)
    failing.status = 404
    assert (story.warn(), failing.attempts) == ([story.task], 1)
    story.lead()
    assert (story.run(RETRY_S - 120), failing.attempts) == ([], 1)
    assert (story.run(240), failing.attempts) == ([], 2)
    failing.status = 204
    assert (story.run(2 * RETRY_S), failing.take_tasks()) == ([], [story.task])


def test_a_warning_that_has_ended_is_not_repeated_and_its_all_clear_is(story):
    story.chat.hook.status = 404
    story.warn()
    story.end()
    story.run(120)
    story.chat.hook.status = 204
    assert story.run(2 * RETRY_S) == [story.all_clear] * bool(story.all_clear)


def test_what_the_last_release_has_told_is_not_told_again(story):
    chat, old = story.chat, dict(story.old or {})
    state, events = old.pop("state", {}), old.pop("events", [])
    chat.store.values = old
    story.begin()
    story.lead(partial(convert_old_warnings, chat.store, state, events, NOW))
    assert story.run(story.warns_after_s) == ([] if story.old else [story.task])
    chat.configure(chat.hook, added := Hook())
    assert (story.run(), added.take_tasks()) == ([], [story.task])
    story.end()
    assert story.run(120) == [story.all_clear] * bool(story.all_clear)
