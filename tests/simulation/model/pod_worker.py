"""A kubelet's work on one pod with one container: mounts, starts, probes, back-offs and the end."""

import time
from functools import partial

from hamgr_sandbox.controllers.events import timestamp
from hamgr_sandbox.disks import DRIVER

from hamgr.kube.objects import is_terminating, name_of, namespace_of, uid_of
from hamgr.kube.pods import has_ended
from hamgr.kube.volumes import claims_of
from simulation import kernel
from simulation.model.containers import start_container
from simulation.model.storage import Mount

_LEAST_GRACE_S = 2
_RELIST_S = 1.0  # the kubelet asks the runtime for ended containers this often
_FIRST_BACKOFF_S, _LONGEST_BACKOFF_S = 10, 300
_FIRST_MOUNT_RETRY_S, _LONGEST_MOUNT_RETRY_S = 0.5, 122


def name_volume(handle):
    return f"kubernetes.io/csi/{DRIVER}^{handle}"


class PodWorker:
    """status: what the kubelet has to report. handles: the disks that the pod needs mounted."""

    def __init__(self, kubelet, pod):
        self._kubelet, self._machine, self._pod = kubelet, kubelet.machine, pod
        self.uid, self.key, self._spec = uid_of(pod), (namespace_of(pod), name_of(pod)), pod["spec"]["containers"][0]
        self.status, self.handles, self.is_done = None, [], False
        self._record = partial(kubelet.record_event, pod)
        self._container, self.address, self._is_ready, self._has_failed_probe = None, "", False, False
        before = next(iter(pod["status"].get("containerStatuses", ())), {})  # from before a reboot
        self._restarts, self._last = before.get("restartCount", 0), before.get("lastState", {})
        self._state = before.get("state", {"waiting": {"reason": "ContainerCreating"}})
        if running := self._state.get("running"):
            self._state = {"terminated": running | {"exitCode": 255, "reason": "Unknown", "finishedAt": timestamp()}}
        self._phase = pod["status"]["phase"]
        kernel.spawn(self._run)

    def _is_deleted(self):
        pod = self._kubelet.pods.get(self.uid)
        return pod is None or is_terminating(pod)

    def _await(self, condition, timeout_s=None):
        """Return False if the pod is deleted first."""
        self._machine.wait_for(lambda: self._is_deleted() or condition(), timeout_s)
        return not self._is_deleted()

    def _pause(self, seconds):
        return self._await(bool, seconds)

    def _run(self):
        if not has_ended(self._pod) and self._await(self._machine.has_runtime):
            self.handles = list(map(self._machine.world.storage.handle, claims_of(self._pod)))
            self._report()
            if all(map(self._mount, self.handles)) and self._create_sandbox() and self._pull_image():
                self._keep_container_running()
        self._machine.wait_for(self._machine.has_runtime)
        if "waiting" in self._state:
            self._state = self._last or {"terminated": {"exitCode": 137, "reason": "ContainerStatusUnknown"}}
        self._phase = "Failed" if self._state["terminated"]["exitCode"] else "Succeeded"
        self._report()
        self._unmount()
        self.is_done = True
        self._machine.announce()

    def _mount(self, handle):
        kubelet, machine, volume, pause_s = self._kubelet, self._machine, name_volume(handle), _FIRST_MOUNT_RETRY_S

        def is_offered():
            attached = kubelet.node["status"].get("volumesAttached", ()) if kubelet.node else ()
            is_listed = volume in kubelet.reported_volumes and any(each["name"] == volume for each in attached)
            return machine.reaches_api() and (is_listed or handle in machine.mounts)

        while self._await(is_offered):
            if not machine.has_csi_plugin():
                error = "connection error: dial unix csi.sock: connect: connection refused"
            elif machine.world.storage.holder(handle) != machine.name:
                error = "the disk is not attached to this machine"
            else:
                machine.mounts.setdefault(handle, Mount())
                return True
            self._record("FailedMount", f'MountVolume.MountDevice failed for volume "{handle}" : {error}')
            self._pause(pause_s)
            pause_s = min(2 * pause_s, _LONGEST_MOUNT_RETRY_S)
        return False

    def _unmount(self):
        machine, mounted = self._machine, [each for each in self.handles if each in self._machine.mounts]
        time.sleep(kernel.chance.uniform(0.1, 0.3))
        machine.wait_for(lambda: not mounted or machine.has_csi_plugin())
        self.handles = []
        for handle in mounted:
            kernel.spawn(partial(self._unmount_device, handle))

    def _unmount_device(self, handle):
        mounts = self._machine.mounts
        self._machine.wait_for(lambda: not (handle in mounts and mounts[handle].is_hung))
        if not any(handle in each.handles for each in self._kubelet.list_workers()):
            mounts.pop(handle, None)

    def _create_sandbox(self):
        if not (self._pause(kernel.chance.uniform(0.4, 0.9)) and self._await(self._machine.has_runtime)):
            return False
        self.address = self._machine.allocate_pod_address()
        return True

    def _pull_image(self):
        if not (image := self._spec["image"]).startswith("no-such-image"):
            return True
        message = f'failed to pull and unpack image "{image}": not found'
        self._state = {"waiting": {"reason": "ErrImagePull", "message": message}}
        self._record("Failed", message)
        self._report()
        return self._pause(None)

    def _keep_container_running(self):
        backoff_s = 0
        while self._await(self._machine.has_runtime):
            self._run_container()
            if self._is_deleted() or self._pod["spec"]["restartPolicy"] == "Never":
                return
            self._report()
            if self._pause(kernel.chance.uniform(0.05, 0.3)) and backoff_s:
                waiting = {
                    "reason": "CrashLoopBackOff",
                    "message": f"back-off {backoff_s}s restarting failed container",
                }
                self._last, self._state = self._state, {"waiting": waiting}
                self._record("BackOff", "Back-off restarting failed container")
                self._report()
                self._pause(backoff_s)
            backoff_s = min(2 * backoff_s or _FIRST_BACKOFF_S, _LONGEST_BACKOFF_S)

    def _run_container(self):
        machine, started = self._machine, {"startedAt": timestamp()}
        mounts = [machine.mounts[handle] for handle in self.handles]
        self._container = container = start_container(machine, self._pod, self.address, mounts)
        if self.handles:
            self._record("Started", f"Started container {self._spec['name']}", "Normal")
        time.sleep(kernel.chance.uniform(0, _RELIST_S))
        self._last = self._state if "terminated" in self._state else self._last
        self._restarts += bool(self._last)
        self._phase, self._has_failed_probe = "Running", False
        if container.is_running:
            self._state, self._is_ready = {"running": started}, "readinessProbe" not in self._spec
            self._report()
            for kind, probe in (("readinessProbe", self._probe_readiness), ("livenessProbe", self._probe_liveness)):
                if kind in self._spec:
                    kernel.spawn(partial(probe, container, self._spec[kind]))
            self._await(lambda: self._has_failed_probe or not container.is_running)
            self._stop_container(container)
            time.sleep(kernel.chance.uniform(0, _RELIST_S))
        machine.wait_for(machine.has_runtime)
        ended = {"exitCode": container.exit_code, "finishedAt": container.finished_at}
        self._state = {"terminated": started | ended | {"reason": "Error" if container.exit_code else "Completed"}}
        self._container, self._is_ready = None, False

    def _stop_container(self, container):
        machine, name = self._machine, self._spec["name"]
        if not container.is_running:
            return
        if self._is_deleted():
            self._record("Killing", f"Stopping container {name}", "Normal")
            metadata = self._kubelet.pods.get(self.uid, {}).get("metadata", {})
            forced_s = self._pod["spec"]["terminationGracePeriodSeconds"] * machine.world.keeps_grace
            grace_s = metadata.get("deletionGracePeriodSeconds", forced_s)
        else:
            self._record("Killing", f"Container {name} failed liveness probe, will be restarted", "Normal")
            grace_s = self._spec["livenessProbe"]["terminationGracePeriodSeconds"]
        machine.wait_for(machine.has_runtime)
        container.grace_s = grace_s
        container.terminate()
        if not machine.wait_for(lambda: not container.is_running, max(grace_s, _LEAST_GRACE_S)):
            machine.wait_for(machine.has_runtime)
            container.kill()
            machine.wait_for(lambda: not container.is_running)

    def _probe_readiness(self, container, probe):
        """It tests the port, so it also works while the runtime hangs."""
        failures = 0
        while self._container is container:
            if failures := 0 if container.is_listening else failures + 1:
                self._record("Unhealthy", "Readiness probe failed: connect: connection refused")
            if self._is_ready != (
                is_ready := not failures or (self._is_ready and failures < probe["failureThreshold"])
            ):
                self._is_ready = is_ready
                self._report()
            time.sleep(probe["periodSeconds"])

    def _probe_liveness(self, container, probe):
        """It writes to the disk."""
        failures = 0
        while failures < probe["failureThreshold"]:
            time.sleep(probe["periodSeconds"] + probe["timeoutSeconds"] * (container.is_hung() and not failures))
            self._machine.wait_for(self._machine.has_runtime)
            if not container.is_running or self._is_deleted():
                return
            if failures := 0 if container.can_write() else failures + 1:
                why = "command timed out" if container.is_hung() else "dd: Read-only file system"
                self._record("Unhealthy", f"Liveness probe failed: {why}")
        self._has_failed_probe = True
        self._machine.announce()

    def _report(self):
        before = self.status or self._pod["status"]
        known = {(each["type"], each["status"]): each for each in before.get("conditions", ())}
        flags = {"PodReadyToStartContainers": bool(self.address), "Initialized": True, "PodScheduled": True}
        flags |= dict.fromkeys(("Ready", "ContainersReady"), self._is_ready)
        now, image = timestamp(), self._spec["image"]
        container = {"name": self._spec["name"], "image": image, "ready": self._is_ready, "state": self._state}
        container |= {"restartCount": self._restarts, "lastState": self._last, "started": "running" in self._state}
        container["imageID"] = "" if self._phase == "Pending" else f"{image}@sha256:0"
        self.status = {
            "phase": self._phase,
            "conditions": [
                known.get((kind, str(flag))) or {"type": kind, "status": str(flag), "lastTransitionTime": now}
                for kind, flag in flags.items()
            ],
            "containerStatuses": [container],
            "startTime": before.get("startTime", now),
            **({"podIP": self.address, "podIPs": [{"ip": self.address}]} if self.address else {}),
        }
        self._machine.announce()
