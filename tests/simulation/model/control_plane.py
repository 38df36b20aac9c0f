"""Runs the sandbox's controllers, scheduler, attacher and provisioner on the virtual clock."""

import asyncio
from contextlib import closing
from functools import partial

from hamgr_sandbox import client, seed
from hamgr_sandbox.attacher import Attacher
from hamgr_sandbox.controllers.__main__ import make_controllers, parser, run_controllers
from hamgr_sandbox.controllers.cluster import Cluster
from hamgr_sandbox.controllers.events import Recorder
from hamgr_sandbox.controllers.replicasets import pod_from
from hamgr_sandbox.provisioner import Provisioner

from hamgr.kube.objects import CONFIG_MAP, POD, controller_of, is_terminating, name_of
from simulation import kernel
from simulation.model.api import PODS, Api, Watch

_JOBS = "batch/jobs"
_JOB_BACKOFF_S = 10


class Loop(asyncio.BaseEventLoop):
    """An event loop without sockets, which is its own selector."""

    def __init__(self):
        super().__init__()
        self._selector, self._waiters = self, []

    def select(self, timeout):
        if timeout != 0:
            kernel.wait(timeout, self._waiters)

    def _call_soon(self, *arguments):
        if self._waiters:
            kernel.wake(self._waiters)
        return super()._call_soon(*arguments)

    def _process_events(self, _):
        pass

    async def run_in_executor(self, _executor, function, *arguments):
        return function(*arguments)


class Client(client.Client):
    def __init__(self, plane, program):
        super().__init__(client.Access("http://api"))
        self._plane, self._program = plane, program

    async def raw(self, method, path, *, body=None, params=None, content_type="application/json", headers=None):
        await asyncio.sleep(kernel.chance.uniform(0.003, 0.015))
        while not self._plane.can_request("scheduler" if path.endswith("/binding") else self._program):
            await asyncio.sleep(0.1)
        answer = self._plane.api.serve(method, path, dict(params or {}), body, content_type)
        return answer.status, answer.value

    async def watch(self, path, **params):
        events = asyncio.Queue()
        api = self._plane.api
        with closing(Watch(api, path, params, lambda kind, item: events.put_nowait({"type": kind, "object": item}))):
            while True:
                yield await events.get()


class ControlPlane:
    """frozen: the programs that make and answer no requests. is_attacher_up: a function, for one in a pod."""

    def __init__(self, storage):
        self.frozen, self._loop, self._process = set(), Loop(), kernel.Process()
        self.is_attacher_up = lambda: True
        kernel.spawn(self._loop.run_forever, self._process)
        kernel.wait(0)
        self.api = Api()
        for path, item in seed._OBJECTS:
            self.api.request("post", path, item)
        # The sandbox's API server mounts this ConfigMap into every pod.
        authority = {"metadata": {"name": "openshift-service-ca.crt"}, "data": {"service-ca.crt": "none"}}
        self.api.request("post", CONFIG_MAP.collection("default"), authority)
        self.start_controllers()
        attacher = Client(self, "attacher")
        programs = (
            Attacher(attacher, storage, storage.latencies, lambda: storage.faults).run(),
            Provisioner(attacher, storage).run(),
        )
        self._tasks = list(map(self._loop.create_task, programs))
        self.api.listeners[_JOBS].append(self._start_job)
        self.api.listeners[PODS].append(self._retry_job)

    def start_controllers(self):
        """They give every node a new grace period."""
        controllers = Client(self, "controllers")
        cluster, options = Cluster(controllers, Recorder(controllers)), parser().parse_args(["--disable=endpointslice"])
        self._controllers = self._loop.create_task(run_controllers(cluster, make_controllers(cluster, options)))

    def stop_controllers(self):
        self._controllers.cancel()

    def can_request(self, program):
        return self.frozen.isdisjoint(("apiserver", program)) and (program != "attacher" or self.is_attacher_up())

    def resume_after_fork(self):
        asyncio._set_running_loop(self._loop)

    def _start_job(self, event):
        if event.old is None:
            kernel.spawn(partial(self._create_job_pod, name_of(event.new), 0.02), self._process)

    def _retry_job(self, event):
        is_deleted = event.old and not is_terminating(event.old) and (event.new is None or is_terminating(event.new))
        if is_deleted and (owner := controller_of(event.old)).get("kind") == "Job":
            kernel.spawn(partial(self._create_job_pod, owner["name"], _JOB_BACKOFF_S), self._process)

    def _create_job_pod(self, name, delay_s):
        kernel.wait(delay_s)
        if job := self.api.find(_JOBS, name, "default"):
            pod = pod_from(job["spec"]["template"], job)
            pod["metadata"]["labels"]["job-name"] = name
            self.api.request("post", POD.collection("default"), pod)
