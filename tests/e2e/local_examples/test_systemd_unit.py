"""config/examples/systemd-unit.yaml on two booted systemds, which run hamgrd.service and hamgr-execd.service."""

import json
import os
from contextlib import ExitStack, closing

import pytest
import yaml
from fixtures.etcd import EtcdServer
from fixtures.local_examples import MARKS, PATIENCE_S
from fixtures.systemd_container import CHECKOUT, Container, installed, require_container
from fixtures.waiting import wait_until

pytestmark = MARKS

UNITS = "/etc/systemd/system"
EXAMPLE = (CHECKOUT / "config/examples/systemd-unit.yaml").read_text()
WAIT = f"--wait={PATIENCE_S}s"
INIT_SCRIPT = """#!/bin/sh
case $1 in
start) start-stop-daemon --start --background --make-pidfile --pidfile /run/legacy.pid --exec /bin/sleep 900;;
*) start-stop-daemon --$1 --oknodo --pidfile /run/legacy.pid;;
esac
"""


class Node(Container):
    def check(self, *words):
        done = self.run(*words, timeout_s=PATIENCE_S + 30)
        assert done.returncode == 0, (done.stdout, done.stderr, self.journal("hamgr*")[-20:])
        return done.stdout

    def hamgr(self, *words):
        return self.check("/opt/hamgr/bin/hamgr", *words)

    def apply(self, text):
        self.write("/run/cluster.yaml", text)
        self.hamgr("apply", "-f", "/run/cluster.yaml")

    def start_daemons(self, name, endpoint):
        settings = {"cluster": "sandbox", "node": name, "etcd": {"endpoints": [endpoint]}}
        settings |= {"kubernetes": {"enabled": False}, "heartbeats": {"enabled": False}}
        settings["executor"] = {"agents": ["systemd:reports", "systemd:broken", "lsb:legacy", "service:found"]}
        settings["executor"]["agents"].append("service:script")
        settings["boot-id-file"] = (
            "/run/boot-id"  # hamgrd's private /proc would show the machine's, not the container's
        )
        self.check("cp", "/proc/sys/kernel/random/boot_id", "/run/boot-id")
        self.write("/etc/hamgr/hamgrd.yaml", yaml.safe_dump(settings))
        self.write(f"{UNITS}/reports.service", "[Service]\nExecStart=sleep 900\nRestart=always\n")
        self.write(f"{UNITS}/found.service", "[Service]\nExecStart=sleep 900\n")
        for unit in ("hamgrd.service", "hamgr-execd.service", "hamgr-resources.service"):
            self.write(f"{UNITS}/{unit}", (CHECKOUT / "systemd" / unit).read_text())
        self.check("systemctl", "mask", "network-online.target")  # the network is the machine's
        self.check("systemctl", "start", "hamgrd", "hamgr-execd")


@pytest.fixture(scope="module")
def nodes(tmp_path_factory):
    require_container()
    with ExitStack() as stack:
        etcd = EtcdServer(tmp_path_factory.mktemp("etcd") / "etcd").start()
        stack.callback(etcd.stop)
        booted = []
        for name in ("n1", "n2"):
            home = tmp_path_factory.mktemp(name)
            node = stack.enter_context(closing(Node(home, f"hamgr-{name}-{os.getpid()}", read_only=installed(home))))
            node.boot().start_daemons(name, etcd.endpoint)
            booted.append(node)
        yield booted


def test_a_unit_is_started_recovered_and_moved(nodes):
    n1, _ = nodes
    n1.apply(EXAMPLE)
    n1.hamgr("move", "reports", "n1", WAIT)
    assert [node.show("reports", "ActiveState") for node in nodes] == ["active", "inactive"]
    assert n1.show("reports", "Restart") == "no"

    pid = n1.show("reports", "MainPID")
    n1.check("systemctl", "restart", "hamgrd", "hamgr-execd")
    n1.hamgr("wait")
    assert n1.show("reports", "MainPID") == pid
    n1.check("systemctl", "kill", "--signal=KILL", "reports")
    wait_until(lambda: n1.show("reports", "MainPID") not in ("0", pid), PATIENCE_S)
    assert "unit reports.service is failed" in n1.hamgr("events")

    n1.hamgr("move", "reports", "n2", WAIT)
    assert [node.show("reports", "ActiveState") for node in nodes] == ["inactive", "active"]
    assert n1.show("reports", "Restart") == "always"


def test_a_daemon_in_the_executors_control_group_survives_its_restart(nodes):
    n1, _ = nodes
    n1.write("/etc/init.d/legacy", INIT_SCRIPT)
    n1.check("chmod", "+x", "/etc/init.d/legacy")
    n1.apply(f"{EXAMPLE}  - {{id: legacy, agent: 'lsb:legacy'}}\n")
    n1.hamgr("move", "legacy", "n1", WAIT)
    pid = int(n1.check("cat", "/run/legacy.pid"))
    n1.check("systemctl", "restart", "hamgr-execd")
    assert "hamgr-execd.service" in n1.check("cat", f"/proc/{pid}/cgroup")
    n1.apply(EXAMPLE)
    wait_until(lambda: n1.run("test", "-d", f"/proc/{pid}").returncode, PATIENCE_S)


def test_a_service_with_a_generated_unit_is_monitored_by_its_script(nodes):
    n1, _ = nodes
    n1.write("/etc/init.d/script", INIT_SCRIPT.replace("legacy", "script"))
    n1.check("sh", "-c", "chmod +x /etc/init.d/script && systemctl daemon-reload")
    assert n1.show("script", "LoadState") == "loaded"
    n1.apply(f"{EXAMPLE}  - {{id: script, agent: 'service:script', operations: {{monitor: {{interval: 1s}}}}}}\n")
    wait_until(lambda: n1.run("cat", "/run/script.pid").stdout, 60)
    pid = n1.check("cat", "/run/script.pid")
    n1.check("sh", "-c", f"kill {pid}")
    wait_until(lambda: n1.run("cat", "/run/script.pid").stdout not in ("", pid), 60)


def test_a_broken_unit_file_needs_no_fence(nodes):
    n1, n2 = nodes
    n1.write(f"{UNITS}/broken.service", "[Service]\nExecStrat=sleep 900\n")
    n2.write(f"{UNITS}/broken.service", "[Service]\nExecStart=sleep 900\n")
    preference = "constraints: [location: {resource: broken, node: n1, score: 50}]"
    n1.apply(f"{EXAMPLE}  - {{id: broken, agent: 'systemd:broken'}}\n{preference}\n")
    wait_until(lambda: n2.show("broken", "ActiveState") == "active", 60, lambda: n1.hamgr("events"))
    assert "cannot load broken.service: bad-setting" in n1.hamgr("events")


def test_starting_the_resources_unit_undoes_its_stop(nodes):
    n1, _ = nodes
    n1.check("systemctl", "stop", "hamgr-resources")
    n1.check("test", "-e", "/run/hamgr-execd/shutdown")
    n1.check("systemctl", "start", "hamgr-resources")
    n1.check("test", "!", "-e", "/run/hamgr-execd/shutdown")


def test_poweroff_moves_the_resources_first_and_needs_no_fence(nodes):
    n1, n2 = nodes
    n1.check("systemctl", "start", "found")
    n1.apply(f"{EXAMPLE}  - {{id: found, agent: 'service:found'}}\n")
    n1.hamgr("move", "reports", "n1", WAIT)
    assert "hamgr-resources.service" in n1.show("found", "Before")
    n1.run("systemctl", "start", "--no-block", "--job-mode=replace-irreversibly", "poweroff.target")
    wait_until(lambda: "n1 has shut down cleanly" in n2.hamgr("events"), 60, lambda: n2.hamgr("events"))
    assert [n2.show(unit, "ActiveState") for unit in ("reports", "found")] == ["active", "active"]
    assert "failed" not in n2.hamgr("events").rpartition("n1 is shutting down")[2]
    assert json.loads(n2.hamgr("status", "-o", "json"))["fencing"] == []
