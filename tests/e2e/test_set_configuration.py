"""A pair with its own my.cnf, and with a new image."""

import pytest
import yaml
from fixtures.back_end import KUBERNETES
from fixtures.mariadb_cluster import PATIENCE_S, SetCluster, shell
from hamgr_sandbox.examples import EXAMPLES, REPLICATED, read_example

from hamgr.kube.objects import uid_of
from hamgr.kube.pods import is_ready

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.long, pytest.mark.timeout(400)]


def apply_objects(stage, image, directory, files):
    """Apply the example with this image, and with these files in a directory of its container."""
    objects, name = list(yaml.safe_load_all(read_example(REPLICATED.objects))), directory.split("/")[1]
    (pod,) = (each["spec"]["template"]["spec"] for each in objects if each["kind"] == "StatefulSet")
    pod["volumes"] = [{"name": name, "configMap": {"name": name, "defaultMode": 0o755}}]
    pod["containers"][0]["image"] = image
    pod["containers"][0]["volumeMounts"].append({"name": name, "mountPath": directory})
    objects.append({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": files})
    (stage.sandbox.layout.root.parent / "objects.yaml").write_text(yaml.safe_dump_all(objects))
    shell(stage, "kubectl apply -f objects.yaml")


@pytest.fixture(scope="module")
def stage(tmp_path_factory):
    made = SetCluster(tmp_path_factory.mktemp("pair") / "sandbox", REPLICATED, kubernetes=KUBERNETES)
    try:
        made.start_sandbox(print)
        apply_objects(made, "mariadb:10.11", "/etc/mysql/conf.d", {"my.cnf": "[mysqld]\ninit_file = /etc/mine.sql\n"})
        made.order("apply", "--yes", "-f", str(EXAMPLES / REPLICATED.cluster_file))
        made.wait(made.quiet, PATIENCE_S, made.calm)
        yield made
    finally:
        made.down()


def test_the_status_warns_of_an_init_file_that_is_not_run(stage):
    warning = "init_file = /etc/mine.sql in my.cnf is not run"
    stage.wait(lambda: any(warning in each.text for each in stage.status().findings), 30, "the warning")


def test_a_switchover_lists_the_sessions_that_it_ended(stage):
    stage.password = "change-me"
    with stage.connect_to(stage.active_pod()["status"]["podIP"], 3306) as client:
        assert f"{client.thread_id()} (root@" in shell(stage, "hamgr switchover mariadb-set")
        *_, demotion = (event for event in stage.events() if event.data.get("task") == "demote")
        assert client.thread_id() in [each["id"] for each in demotion.data["ended_sessions"]["named"]]


def test_a_restart_into_an_unsupported_release_returns_to_the_old_image(stage):
    stage.wait(stage.quiet, PATIENCE_S, stage.calm)
    primary = uid_of(stage.active_pod())
    apply_objects(stage, "mariadb:11.7", "/usr/local/sbin", {"mariadbd": "#!/bin/sh\necho mariadbd Ver 11.7.2-MariaDB"})
    assert "11.7.2 is not supported" in shell(stage, "! hamgr restart mariadb-set --wait 2>&1")
    stage.wait(stage.replicas, PATIENCE_S, "the replica to be ready")
    assert {pod["spec"]["containers"][0]["image"] for pod in stage.pods() if is_ready(pod)} == {"mariadb:10.11"}
    assert uid_of(stage.active_pod()) == primary
