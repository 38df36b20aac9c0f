"""A pair with `failover: disk`, on real MariaDB."""

import re
from dataclasses import replace

import pytest
import yaml
from fixtures.long import long_but
from fixtures.mariadb_cluster import SetCluster, quiet_display, running
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster
from hamgr_sandbox.campaign.slow_recovery import delay_recovery
from hamgr_sandbox.demo.faults import REPLICATED_ACTS
from hamgr_sandbox.demo.scenario import play
from hamgr_sandbox.examples import REPLICATED, read_example

from hamgr.api.codes import NO, YES
from hamgr.api.verdict import Verdicts
from hamgr.kube.objects import LABEL_INSTANCE, labels_of, name_of, uid_of
from hamgr.kube.pods import is_ready

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(400)]


@pytest.fixture(scope="module")
def slow_pair(tmp_path_factory):
    """A pair whose servers take 14 s to start after a crash, which is longer than `restart_grace`."""
    directory = tmp_path_factory.mktemp("pair")
    objects = list(yaml.safe_load_all(read_example(REPLICATED.objects)))
    (workload,) = (each for each in objects if each["kind"] == "StatefulSet")
    delay_recovery(workload, 14)
    (directory / "objects.yaml").write_text(yaml.safe_dump_all(objects))
    with running(
        SetCluster(directory / "sandbox", replace(REPLICATED, objects=str(directory / "objects.yaml")))
    ) as made:
        yield made


@pytest.mark.parametrize("name", long_but(["host-partitioned", "host-crashed"], "host-partitioned"))
def test_the_primary_resumes_on_its_disk_with_every_row(slow_pair, name):
    number, act = next(each for each in enumerate(REPLICATED_ACTS) if each[1].name == name)
    slow_pair.wait_until_alike()
    earlier, before = len(slow_pair.events()), labels_of(slow_pair.active_pod())[LABEL_INSTANCE]
    result = play(slow_pair, act, 1 + number * 100_000, quiet_display(), PATIENCE_S)
    events = slow_pair.events()[earlier:]
    print(*(f"{each.at} {each.text}" for each in events), result, sep="\n")
    assert result.back
    assert (result.found, result.duplicates, result.second_writer) == (result.acked, 0, False)
    slow_pair.wait_until_alike()
    assert labels_of(slow_pair.active_pod())[LABEL_INSTANCE] == before


def test_a_container_in_a_long_crash_recovery_is_left_alone(slow_pair):
    stage = slow_pair
    stage.wait_until_alike()
    old, earlier = stage.active_pod(), len(stage.events())
    stage.sandbox.kill_container(name_of(old), "mariadb")

    def has_resumed():
        return any("remains the primary" in each.text for each in stage.events()[earlier:])

    stage.wait(has_resumed, PATIENCE_S, "the primary to resume")
    stage.wait_until_alike()
    assert uid_of(stage.active_pod()) == uid_of(old)
    assert not stage.status().failcounts


@pytest.mark.long
def test_a_restore_without_the_binary_log_is_reported_and_survives_a_crash(slow_pair):
    stage = slow_pair

    def list_warnings():
        return [each.text for each in stage.status().findings if "demo.orders" in each.text]

    stage.wait_until_alike()
    restore = "CREATE TABLE demo.orders (PRIMARY KEY (seq)) SELECT seq FROM demo.seq_1_to_1000"
    stage.ask(f"SET STATEMENT sql_log_bin = 0 FOR {restore}", master=True)
    stage.wait(list_warnings, PATIENCE_S, "the warning")
    command = re.search(r"`hamgr (reseed [^`]*)`", list_warnings()[0])[1]
    act = next(each for each in REPLICATED_ACTS if each.name == "host-crashed")
    old = stage.active_pod()
    node = act.strike(stage)

    def is_replaced():
        return any(is_ready(pod) and uid_of(pod) != uid_of(old) for pod in stage.pods("hamgr.io/role=active"))

    stage.wait(is_replaced, PATIENCE_S, "the failover")
    act.mend(stage, node)
    assert stage.ask("SELECT COUNT(*) FROM demo.orders", master=True) == [(1000,)]
    stage.order(*command.split())
    stage.wait(lambda: not list_warnings(), PATIENCE_S, "the warning to end")
    stage.wait_until_alike()
    assert stage.ask("SELECT COUNT(*) FROM demo.orders", master=False) == [(1000,)]


@pytest.mark.long
def test_a_disk_without_a_second_node_is_reported_and_the_printed_remedy_restarts_nothing(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox")) as stage, stage.writing(2) as await_rows:

        def judge():
            return dict(Verdicts(stage.status()).judge_all())["mariadb-set"]

        stage.convert("replicate", "--failover=disk")
        stage.wait(lambda: judge().answer == NO and "param.failover" in str(judge().reasons), PATIENCE_S, "the verdict")
        (text,) = (each.text for each in judge().reasons if each.code == "no-second-node")
        assert "Add a node" in text
        stage.wait(lambda: any(each.code == "cannot_fail_over" for each in stage.events()), PATIENCE_S, "the event")
        servers = set(map(uid_of, filter(is_ready, stage.pods())))
        stage.order(*re.search(r"`hamgr (set [^`]*)`", text)[1].split(), "--yes", "--wait")
        stage.wait(lambda: judge().answer == YES, PATIENCE_S, "the all-clear")
        stage.await_pair()
        assert set(map(uid_of, filter(is_ready, stage.pods()))) == servers
        stage.lose_primary(await_rows, with_zone=True)
