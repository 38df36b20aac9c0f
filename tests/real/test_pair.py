"""A DBA's commands against a replicated pair, with a real kubelet."""

import re
import subprocess

import pytest
from fixtures.mariadb_cluster import PATIENCE_S, SetCluster, running, shell
from hamgr_sandbox.demo.writer import Writer
from hamgr_sandbox.examples import FAST_PAIR
from hamgr_sandbox.layout import REAL

from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]


@pytest.fixture(scope="module")
def stage(tmp_path_factory):
    with running(SetCluster(tmp_path_factory.mktemp("pair") / "sandbox", FAST_PAIR, kubernetes=REAL)) as made:
        yield made


def test_the_command_of_the_incident_exports_a_lost_row_that_loads_and_replicates(stage):
    stage.wait_until_alike()
    stage.wait(stage.is_led_from_elsewhere, PATIENCE_S, "a leader on another node")
    old = stage.active_pod()
    node = node_of(old)
    on_node = ["nsenter", "--net", f"--target={stage.sandbox.host(node).running().pid}"]
    client = ["mariadb", "--no-defaults", "-uroot", f"-p{stage.password}", f"-h{old['status']['podIP']}"]
    insert = f"INSERT INTO {Writer.TABLE} (number, server) VALUES (-7, 'lost')"
    stage.sandbox.partition(node)
    answer = subprocess.run([*on_node, *client, "-e", insert], capture_output=True, text=True, timeout=30, check=False)
    assert "ERROR 2013" in answer.stderr, "the commit guard pins the wait"
    stage.sandbox.crash(node)
    stage.sandbox.heal(node)
    stage.wait(lambda: any(each.code == "old_primary_read" for each in stage.events()), PATIENCE_S, "the old disk")
    incident = shell(stage, "hamgr incident")
    assert "A loss cannot be excluded: 1 transaction" in incident
    stage.sandbox.start(node)
    lost = f"SELECT server FROM {Writer.TABLE} WHERE number = -7"
    assert not stage.ask(lost, master=True)
    export, primary = re.search(r"`(kubectl exec [^`]*)`", incident)[1], stage.active_pod()["status"]["podIP"]
    shell(stage, f"{export} >lost.sql\nmariadb --no-defaults -uroot -h {primary} <lost.sql")
    stage.wait_until_alike()
    assert stage.ask(lost, master=False) == [("lost",)]
