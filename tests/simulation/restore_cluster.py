"""The cluster of the restore campaign, on the model. Each schedule gets a fork of it."""

import importlib
import select
import time
from functools import partial

import structlog
from fixtures.protected_campaign.schedules import Schedule
from fixtures.restore_campaign.commands import intercepting
from fixtures.restore_campaign.history import History
from fixtures.restore_campaign.owner import create_classes
from fixtures.restore_campaign.play import Play
from fixtures.restore_campaign.schedules import draw_schedule
from hamgr_sandbox.seed import DEFINITIONS
from hamgr_sandbox.snapshotter import Snapshotter, make_install

from hamgr.kube.connection import KubeConfig
from hamgr.kube.gateway import Kube
from simulation import kernel, runner
from simulation.cluster import SimulatedCluster
from simulation.model.control_plane import Client
from simulation.model.network import Laptop

_DOWN_S = 60


class RestoreCluster(SimulatedCluster):
    def __init__(self):
        super().__init__(Schedule(0, 2, "none", ()))
        world, install = self.sandbox, make_install("v1")
        self._laptop, self.config, self.crashes = kernel.Process(Laptop(world)), KubeConfig(), 0
        for definition in (install.definition, install.class_definition):
            self.request("post", DEFINITIONS, definition)
        time.sleep(1)
        self.request("post", install.classes, install.snapshot_class)
        self._snapshotter = world.plane._loop.create_task(
            Snapshotter(Client(world.plane, "attacher"), world.storage).run()
        )
        self._alerts = []
        world.network.on_alert = self._alerts.append
        self.kube = Kube(self.config)
        self.call(partial(create_classes, self.kube))
        self.call(lambda: setattr(self, "history", History(self.kube, self.spawn)))

    def list_alerts(self):
        return self._alerts

    def spawn(self, work):
        kernel.spawn(work, self._laptop)

    def call(self, work):
        """Run it on the owner's machine."""
        ended = []

        def run():
            try:
                work()
            finally:
                kernel.wake(ended)

        self.spawn(run)
        kernel.wait(None, ended)

    def crash(self, node, until):
        """until: an event before which the node does not return, or None."""

        def start_later():
            time.sleep(_DOWN_S)
            if until is not None:
                until.wait()
            self.sandbox.start(node)

        self.crashes += 1
        self.sandbox.crash(node)
        self.spawn(start_later)


def play_all(seeds, jobs):
    """Yield each schedule's result."""
    for command in ("restore", "snapshots"):
        importlib.import_module(f"hamgr.cli.{command}.command")
    runner.load_product()
    kernel.seed("restores")
    structlog.configure(processors=[runner._log], cache_logger_on_first_use=True)
    cluster = RestoreCluster()
    waiting, running = list(map(draw_schedule, seeds)), []
    while waiting or running:
        while waiting and len(running) < jobs:
            schedule = waiting.pop(0)
            running.append(runner._Fork(partial(_play, cluster, schedule), [schedule]))
        for fork in select.select(running, [], [])[0]:
            running.remove(fork)
            yield from fork.collect()


def _play(cluster, schedule):
    cluster.sandbox.plane.resume_after_fork()
    kernel.seed(schedule.seed)
    play = Play(cluster, schedule)
    runner._listeners.append(play.note)
    with intercepting():
        cluster.call(play.run)
    found = [*play.found, *(f"{runner.EXCEPTION}: {each}" for each in kernel.crashes[:1])]
    return [runner.Result(schedule, found, timeline="\n".join(play.timeline))]
