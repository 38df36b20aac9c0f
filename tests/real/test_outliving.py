"""Two rows of the table in tests/e2e/test_outliving.py, with the chart, its policies and a real reinstall."""

import pytest
from fixtures.outliving import COPY, HEALTHY, ORIGINAL, PAIR, PODS_GONE, SINGLE, Story
from fixtures.protected_cluster import ProtectedCluster
from fixtures.real_cluster import SYSTEM
from fixtures.zoned_cluster import log
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.examples import read_example
from hamgr_sandbox.seed import ZONAL_CLASS

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
MANIFEST = read_example("mariadb-deployment.yaml")
MANIFEST = MANIFEST.replace("20Gi", "1Gi").replace(
    "  accessModes:", f"  storageClassName: {ZONAL_CLASS}\n  accessModes:"
)


class Stage(ProtectedCluster):
    def run(self, *arguments):
        log(f"$ kubectl hamgr {' '.join(arguments)}")
        try:
            code, output = 0, self.run_plugin(*arguments)
        except SandboxError as error:
            code, output = 1, str(error)
        log(output)
        return code, output

    def stop_hamgr(self):
        self.helm("uninstall", SYSTEM, "hamgr", "--no-hooks")
        self.kubectl("delete", SYSTEM, "pods", "--all", "--force")

    def lose_store(self):
        self.kubectl("delete", "namespace", "hamgr-system")

    def start_hamgr(self):
        self.run("untaint")
        self.install("--set=profile=light", "--create-namespace")
        self.await_hamgr()


@pytest.mark.parametrize(
    ("state", "has_store", "namespace", "goal"), [(PODS_GONE, False, ORIGINAL, PAIR), (HEALTHY, True, COPY, SINGLE)]
)
def test_printed_commands_reach_the_goal_with_every_acknowledged_row(tmp_path, state, has_store, namespace, goal):
    stage = Stage(tmp_path / "sandbox", "light", nodes=2, zones=("a", "b"))
    with stage.installed():
        if namespace == COPY:
            stage.kubectl("create", "namespace", COPY)
            stage.install("--set=profile=light", f"--set=namespaces={{{ORIGINAL},{COPY}}}", "--wait")
        stage.kubectl("apply", "--validate=false", "--filename=-", stdin=MANIFEST)
        stage.await_hamgr()
        story = Story(stage, stage.password)
        story.begin()
        story.play(state, has_store, with_copy=namespace == COPY)
        if namespace == COPY:
            with pytest.raises(SandboxError, match=f"is a copy.*use-disk mariadb-data -n {COPY}"):
                stage.kubectl("scale", f"--namespace={COPY}", "deployment/mariadb", "--replicas=1")
        story.follow(goal, has_store, namespace)
