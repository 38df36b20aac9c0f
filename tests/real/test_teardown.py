"""A real sandbox leaves nothing on the machine, however its run ended."""

import errno
import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest
from fixtures.real_cluster import PATIENCE_S, PODS, RealCluster
from fixtures.waiting import wait_until
from hamgr_sandbox import blockdev
from hamgr_sandbox.disks import DiskStore
from hamgr_sandbox.processes import ProcessId, descendants
from hamgr_sandbox.programs import all_machines
from hamgr_sandbox.real import cgroups

from hamgr.kube.pods import is_ready

pytestmark = [pytest.mark.long(reason="starts and kills whole sandboxes"), pytest.mark.timeout(900)]


def list_processes(sandbox):
    found = []
    for init in filter(None, (machine.process() for machine in all_machines(sandbox.layout))):
        for pid in descendants(init.pid):
            with suppress(ProcessLookupError):
                found.append(ProcessId.of(pid))
    return found


def read_machine_state():
    sysctls = ("vm/overcommit_memory", "kernel/panic", "kernel/panic_on_oops", "kernel/random/boot_id")
    folders = ("/var/lib/kubelet", "/var/lib/containerd", "/var/lib/cni", "/var/log/containers", "/opt/containerd")
    return [Path("/proc/sys", name).read_text() for name in sysctls], [Path(name).exists() for name in folders]


def kill_a_start(sandbox):
    options = [f"--dir={sandbox.layout.root}", "--kubernetes=real"]
    with subprocess.Popen([sys.executable, "-m", "hamgr_sandbox.cli", "up", *options], stdout=subprocess.PIPE) as up:
        assert any(b"started 3 nodes" in line for line in up.stdout)
        up.kill()


def start_a_writer(cluster):
    cluster.create(
        "PersistentVolumeClaim",
        "data",
        {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "64Mi"}}},
    )
    container = {
        "name": "main",
        "image": "busybox",
        "command": ["sh", "-c", "while sleep 0.01; do date >/data/now; done"],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
    cluster.create("Pod", "writer", {"nodeName": "n1", "containers": [container], "volumes": [volume]})
    cluster.until(lambda: is_ready(cluster.request("get", f"{PODS}/writer")))


def test_a_start_after_a_killed_one_and_down_during_faults_leave_nothing(tmp_path):
    before, cluster = read_machine_state(), RealCluster(tmp_path / "sandbox", hamgr=False)
    sandbox, neighbor = cluster.sandbox, DiskStore(tmp_path / "neighbor")
    try:
        neighbor.create("disk", 1 << 24)
        neighbor.attach("disk", "n1")
        kill_a_start(sandbox)
        orphans = list_processes(sandbox)
        sandbox.up()
        assert orphans
        assert not any(process.alive() for process in orphans)

        start_a_writer(cluster)
        sandbox.storage.stall("data")
        sandbox.freeze("n2")
        record, processes = sandbox.record, list_processes(sandbox)
        assert cgroups.find(record.id)
        assert blockdev.devices_below(sandbox.layout.root)
        sandbox.down()

        assert not any(process.alive() for process in processes)
        assert cgroups.find(record.id) == []
        wait_until(lambda: not blockdev.devices_below(sandbox.layout.root), PATIENCE_S)
        mounts = Path("/proc/self/mountinfo").read_text()
        assert str(tmp_path) not in mounts
        assert f"hamgr-{record.id}" not in mounts
        assert not [name for _, name in socket.if_nameindex() if record.id in name]
        assert read_machine_state() == before
        assert blockdev.carries(neighbor.disks()[0].device, neighbor.root / "disk/image")
        with socket.socket(type=socket.SOCK_DGRAM) as client:  # looks up the route, and sends nothing
            assert client.connect_ex((record.plan.balancers[0], 3306)) == errno.EHOSTUNREACH
    finally:
        sandbox.down()
        neighbor.close()
