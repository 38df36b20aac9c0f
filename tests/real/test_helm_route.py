"""A database from a chart without values for hamgr becomes a pair, is upgraded by Helm, and becomes single again."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from fixtures.manual import ROOT
from fixtures.mariadb_cluster import running
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster, log
from hamgr_sandbox.examples import read_example
from hamgr_sandbox.real.tools import find_program
from hamgr_sandbox.seed import ZONAL_CLASS

from hamgr.kube.pods import is_ready

pytestmark = [pytest.mark.long(reason="upgrades a pair through Helm"), pytest.mark.timeout(900)]


class HelmCluster(ZonedCluster):
    helm = ""  # the program, if not the sandbox's Helm 4

    def run_shell(self, script):
        home = self.sandbox.layout.root.parent
        path = f"{Path(sys.executable).parent}:{Path(self.helm or find_program('helm')).parent}:{os.environ['PATH']}"
        env = {"HOME": str(home), "PATH": path, "KUBECONFIG": str(self.sandbox.kubeconfig)}
        log(f"$ {script}")
        done = subprocess.run(["bash", "-ec", script], cwd=home, env=env, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    def _create_objects(self):
        chart, self.password = self.sandbox.layout.root.parent / "chart", "change-me"
        (chart / "templates").mkdir(parents=True)
        (chart / "Chart.yaml").write_text("apiVersion: v2\nname: db\nversion: 1.0.0\n")
        text = read_example("mariadb-deployment.yaml").replace(":10.11", ":{{ .Values.tag }}")
        text = text.replace("  accessModes:", f"  storageClassName: {ZONAL_CLASS}\n  accessModes:")
        (chart / "templates/db.yaml").write_text(text)
        self.run_shell("helm install db ./chart --set tag=10.11.11")

    def upgrade(self, tag, options, servers):
        def list_tags():
            return [pod["spec"]["containers"][0]["image"].partition(":")[2] for pod in filter(is_ready, self.pods())]

        self.run_shell(f"helm upgrade db ./chart --set tag={tag} --wait --timeout 2m {options}")
        self.wait(lambda: list_tags() == [tag] * servers, 2 * PATIENCE_S, f"{servers} servers of {tag}")


def test_helm_upgrades_the_image_of_a_pair_and_of_the_single_database_after_it(tmp_path):
    with running(HelmCluster(tmp_path / "sandbox", verb="")) as stage, stage.writing(2) as await_rows:
        code, output = stage.run("replicate", stage.workload, "--failover=replica", "--helm", "--yes")
        assert code == 0, output
        install, options = re.findall(r"(?m)^  (hamgr post-render .*|--post-renderer .*)", output)[-2:]
        stage.run_shell(install)
        stage.await_pair()
        stage.upgrade("10.11.12", options, servers=2)
        stage.await_pair()
        await_rows()

        stage.convert("unreplicate", "--keep=1")
        stage.upgrade("10.11.13", options, servers=1)
        stage.assert_single(1)


def test_helm_3_upgrades_a_pair_and_is_not_given_the_plugin(tmp_path):
    stage = HelmCluster(tmp_path / "sandbox", verb="")
    stage.helm = ROOT / "build/programs/helm3/bin/helm"
    assert stage.helm.exists(), "make test-release installs Helm 3"
    with running(stage), stage.writing(2) as await_rows:
        code, output = stage.run("replicate", stage.workload, "--failover=replica", "--helm", "--yes")
        assert code == 0, output
        options, install, _ = re.findall(r"(?m)^  (hamgr post-render .*|--post-renderer .*)", output)[-3:]
        with pytest.raises(AssertionError, match="is Helm 3"):
            stage.run_shell(install)
        stage.run_shell("helm plugin list")
        stage.await_pair()
        stage.upgrade("10.11.12", options, servers=2)
        stage.await_pair()
        await_rows()
