"""A single MariaDB becomes a pair, loses each of its zones, and becomes a single database again."""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from subprocess import PIPE, STDOUT, Popen

import pytest
from fixtures.back_end import KUBERNETES
from fixtures.mariadb_cluster import SetCluster, running
from hamgr_sandbox.cluster import Sandbox
from hamgr_sandbox.demo.cluster import NAMESPACE, NotInTime
from hamgr_sandbox.demo.writer import Writer, longest_outage
from hamgr_sandbox.examples import PROTECTED
from hamgr_sandbox.layout import Options

from hamgr.kube.objects import DEPLOYMENT, PVC, annotations_of, labels_of, name_of
from hamgr.kube.pods import is_ready, node_of

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(1200)]
ZONES = {"n1": "a", "n2": "a", "n3": "b", "n4": "c"}
DB, PATIENCE_S = "deployment/mariadb", 180.0


class ZonedCluster(SetCluster):
    def __init__(self, directory):
        super().__init__(directory, PROTECTED, kubernetes=KUBERNETES)
        self.sandbox = Sandbox(directory, Options(nodes=4, zones=tuple(ZONES.values()), kubernetes=KUBERNETES))

    def request(self, verb, path, *body):
        if verb == "post" and body[0]["kind"] == PVC.name:
            body[0]["spec"] |= {"storageClassName": "sandbox-zonal", "resources": {"requests": {"storage": "1Gi"}}}
        if verb == "post" and body[0]["kind"] == DEPLOYMENT.name:
            term = {"matchExpressions": [{"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["a"]}]}
            preferred = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": term}]}
            body[0]["spec"]["template"]["spec"]["affinity"] = {"nodeAffinity": preferred}
        return super().request(verb, path, *body)

    def find_primary(self):
        return next((pod for pod in self.pods("hamgr.io/role=active") if is_ready(pod)), None)

    def is_pair_whole(self):
        status = self.status()
        return status and not status.found and not status.transition and not self.read_pair_record()["alone"]

    def read_pair_record(self):
        return self._store.get("state/sets/mariadb-db").value

    def run(self, *arguments, kill_at=None):
        """Return a command's exit code and output. It is killed when it prints a line that begins with `kill_at`."""
        command = [sys.executable, "-m", "hamgr.cli.main", "--config", str(self.sandbox.layout.user_settings)]
        env, lines = os.environ | {"KUBECONFIG": str(self.sandbox.kubeconfig)}, []
        with Popen([*command, *arguments], env=env, stdout=PIPE, stderr=STDOUT, text=True) as process:
            for line in process.stdout:
                if kill_at and line.startswith(kill_at):
                    process.kill()
                log(line.rstrip())
                lines.append(line)
        return process.returncode, "".join(lines)

    def order(self, *arguments):
        code, output = self.run(*arguments)
        if code:
            raise NotInTime(output)

    def kill_at(self, step, *arguments):
        assert self.run(*arguments, "--yes", kill_at=f"Step {step} ")[0] == -9


def log(text):
    print(time.strftime("%T"), text)


@pytest.fixture
def stage(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox")) as made:
        yield made
        print(*(f"{each.at} {each.text}" for each in made.events()), made.status().findings, sep="\n")


@contextmanager
def writing(stage, count):
    """Yield a function that waits for new rows and returns the longest pause. The clients keep one address."""
    writers = [Writer(stage.connect, rate=2, first=number * 10**6) for number in range(count)]
    since = time.monotonic()

    def await_rows():
        nonlocal since
        began, now = since, time.monotonic()
        stage.wait(lambda: all(any(row.at > now for row in w.acknowledged()[-1:]) for w in writers), PATIENCE_S, "rows")
        since = time.monotonic()
        return longest_outage(
            sorted((r for w in writers for r in w.acknowledged()), key=lambda r: r.at), began, since, 0
        )

    with ExitStack() as stack:
        for writer in writers:
            writer.start()
            stack.callback(writer.stop)
        await_rows()
        yield lambda: round(await_rows().seconds, 1)
        await_rows()
    found = {number for (number,) in stage.query(f"SELECT number FROM {Writer.TABLE}")}
    acknowledged = {row.number for writer in writers for row in writer.acknowledged()}
    print(f"{len(acknowledged)} acknowledged rows")
    assert acknowledged <= found


def lose_primary(stage, await_rows, *, with_zone):
    """Crash the primary's host or zone while detaches hang, bring it back, and return the pause."""
    host = node_of(stage.find_primary())
    zone = ZONES[host]
    nodes = [node for node in ZONES if ZONES[node] == zone] if with_zone else [host]
    stage.sandbox.storage.hang("detach")
    log(f"crashing {nodes}; the leader is on {stage.leader()}")
    with ThreadPoolExecutor() as pool:
        list(pool.map(stage.sandbox.crash, nodes))
        log(f"no write for {(pause := await_rows())} s")
        assert ZONES[node_of(stage.find_primary())] != zone
        if with_zone:
            stage.wait(lambda: f"zone {zone} is lost" in str(stage.status().findings), PATIENCE_S, "the zone's finding")
        stage.sandbox.storage.clear()
        list(pool.map(stage.sandbox.start, nodes))
    stage.wait(stage.is_pair_whole, PATIENCE_S, "the pair to be whole")
    await_rows()
    return pause


def restart_pod(stage, await_rows):
    """Restart as `kubectl rollout restart` does, and return the pause."""
    old, template = name_of(stage.active_pod()), {"metadata": {"annotations": {"restarted": str(time.time())}}}
    stage.request("patch", DEPLOYMENT.path("mariadb", NAMESPACE), {"spec": {"template": template}})
    stage.wait(lambda: old not in map(name_of, stage.pods()), PATIENCE_S, "the old pod to go")
    return await_rows()


def assert_single(stage, claim):
    workload = stage.request("get", DEPLOYMENT.path("mariadb", NAMESPACE))
    assert labels_of(workload)["hamgr.io/protect"] == "true"
    assert "hamgr.io/pair" not in annotations_of(workload)
    (pod,) = filter(is_ready, stage.pods())
    assert claim in [each.get("persistentVolumeClaim", {}).get("claimName") for each in pod["spec"]["volumes"]]
    assert "hamgr.io/cluster" not in labels_of(pod)
    assert "hamgr-" not in str(stage.query("SHOW DATABASES"))


@pytest.mark.long
def test_a_pair_made_of_a_protected_database_survives_the_loss_of_each_zone(stage):
    volume = stage.request("get", PVC.path("mariadb-data", NAMESPACE))["spec"]["volumeName"]
    with writing(stage, 16) as await_rows:
        restart = restart_pod(stage, await_rows)
        stage.order("replicate", DB, "--yes")
        log(f"replicate: {(pause := await_rows())} s, plain restart: {restart} s, ratio {pause / restart:.2f}")
        assert len({ZONES[node_of(pod)] for pod in filter(is_ready, stage.pods())}) == 2
        zones = [lose_primary(stage, await_rows, with_zone=True) for _ in range(2)]
        host = lose_primary(stage, await_rows, with_zone=False)
        log(f"zones: {zones} s, one host: {host} s, ratio {max(zones) / host:.2f}")
        stage.order("unreplicate", DB, "--yes")
        print(f"unreplicate: {await_rows()} s")
    assert_single(stage, "mariadb-data")
    assert stage.request("get", PVC.path("mariadb-data", NAMESPACE))["spec"]["volumeName"] == volume


@pytest.mark.long
def test_both_commands_resume_after_being_killed_at_each_step(stage):
    with writing(stage, 2) as await_rows:
        stage.kill_at(3, "replicate", DB)
        stage.order("unreplicate", DB, "--yes")
        await_rows()
        assert_single(stage, "mariadb-data")
        assert "hamgr.io/copy" not in annotations_of(stage.request("get", PVC.path("mariadb-data-1", NAMESPACE)))
        for step in range(2, 6):
            stage.kill_at(step, "replicate", DB)
        stage.order("replicate", DB, "--yes")
        stage.order("switchover", "mariadb-set")
        await_rows()
        with pytest.raises(NotInTime, match="unreplicate"):
            stage.order("release", DB, "--yes")
        for step in range(2, 5):
            stage.kill_at(step, "unreplicate", DB, "--keep=1")
        stage.order("unreplicate", DB, "--yes")
    assert_single(stage, "mariadb-data-1")
    assert annotations_of(stage.request("get", PVC.path("mariadb-data", NAMESPACE)))["hamgr.io/copy"] == "stale"
