"""`protect --fix` restarts a MariaDB once, and never beside its old pod."""

import json
import threading

import pytest
import yaml
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.examples import read_example

from hamgr.kube.objects import name_of, uid_of
from hamgr.kube.pods import has_ended
from hamgr.kube.volumes import claims_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


def test_all_patches_cost_one_restart(tmp_path):
    objects = {each["kind"]: each for each in yaml.safe_load_all(read_example("plain-deployment.yaml"))}
    spec, workload = objects["Deployment"]["spec"], f"deployment/{name_of(objects['Deployment'])}"
    spec["strategy"] = {"type": "RollingUpdate"}
    spec["template"]["spec"]["terminationGracePeriodSeconds"] = 3
    (container,) = spec["template"]["spec"]["containers"]
    container["readinessProbe"] = {"tcpSocket": {"port": 3306}, "periodSeconds": 11}
    container["livenessProbe"] = {"tcpSocket": {"port": 3306}, "initialDelaySeconds": 30}
    seen, done = [], threading.Event()

    def watch_pods():
        while not done.wait(0.2):
            seen.append({uid_of(pod) for pod in cluster.pods("") if not has_ended(pod) and claims_of(pod)})

    with ProtectedCluster(tmp_path / "sandbox", "light", nodes=2).installed() as cluster:
        cluster.password = container["env"][0]["value"]
        cluster.apply(objects.values())
        cluster.await_hamgr()
        claim = name_of(objects["PersistentVolumeClaim"])
        old = uid_of(cluster.find_user(claim))
        assert "--fix" in cluster.run_plugin("protect", workload, "--yes")
        assert uid_of(cluster.find_user(claim)) == old
        watcher = threading.Thread(target=watch_pods)
        with cluster.writing_rows(name_of(objects["Service"])):
            watcher.start()
            try:
                report = cluster.run_plugin("protect", workload, "--yes", "--fix")
            finally:
                done.set()
                watcher.join()
        assert "Corrected: ignores-sigterm, probe-ends-start." in report
        assert "Can fail over: yes" in report
        new = cluster.find_user(claim)
        assert (set().union(*seen), max(map(len, seen))) == ({old, uid_of(new)}, 1)
        assert new["spec"]["containers"][0]["readinessProbe"]["periodSeconds"] == 11
        assert [each["restartCount"] for each in new["status"]["containerStatuses"]] == [0]
        assert len(json.loads(cluster.kubectl("get", "replicasets", "--output=json"))["items"]) == 2
        assert "patch deployment" not in cluster.run_plugin("doctor", check=False)
