"""A pair is made and taken apart by the printed steps, from a server that only a query identifies."""

import re
import shutil

import pytest
from fixtures.back_end import IS_REAL
from fixtures.mariadb_cluster import running, shell
from fixtures.zoned_cluster import PATIENCE_S, ZonedCluster, log

from hamgr.clusterfile.entries import remove_entries
from hamgr.kube.claim_marks import read_marks
from hamgr.kube.objects import DEPLOYMENT, PVC, uid_of
from hamgr.kube.pods import is_ready

pytestmark = [
    *(pytest.mark.root, pytest.mark.etcd, pytest.mark.mariadb, pytest.mark.timeout(600)),
    pytest.mark.skipif(shutil.which("kubectl") is None, reason="kubectl is not installed"),
    pytest.mark.skipif(IS_REAL, reason="only the stand-in runs an image of any name"),
]

EXPORTER = {"name": "exporter", "image": "example.com/exporter:1", "command": ["sleep", "3600"]}
START = "exec mariadbd --no-defaults --user=mysql --skip-name-resolve --datadir=/var/lib/mysql --socket=/tmp/s"


def follow(stage, verb, options=""):
    """Carry out each line that a command prints under --dry-run."""
    printed = shell(stage, f"hamgr {verb} {stage.workload} {options} --dry-run")
    log(printed)
    documents = re.sub(r"(?m)^#.*\n", "", printed).split("---\n")
    conditions = {
        "is Bound": lambda: stage.read(PVC, stage.claims[1])["spec"].get("volumeName"),
        "(is|are) gone": lambda: not stage.pods(),
        "the primary serves": stage.find_primary,
        "is ready": lambda: any(map(is_ready, stage.pods())),
        "finalizer": lambda: "hamgr.io/" not in str(stage.read(PVC, stage.claims[0])["metadata"].get("finalizers")),
    }
    for line in re.findall(r"(?m)^#   (\w.*)", printed):
        if line.startswith(("kubectl ", "hamgr ")):
            shell(stage, line)
        elif found := re.match(r"Create (\w+)", line):
            (manifest,) = (each for each in documents if f"kind: {found[1]}\n" in each)
            shell(stage, f"kubectl apply -f - <<'END'\n{manifest}END")
        elif found := re.match("Remove (.*) from the cluster file|Apply the cluster file", line):
            text = (
                remove_entries(shell(stage, "hamgr config show"), found[1].split(", ")) if found[1] else documents[-1]
            )
            shell(stage, f"cat >cluster.yaml <<'END'\n{text}END\nhamgr apply --yes -f cluster.yaml")
        elif found := re.search("run there: (.*)", line):
            stage.wait(stage._answers, PATIENCE_S, line)
            stage.query(found[1])
        elif re.search("can take over|is in sync", line):
            stage.await_pair()
        elif not line.endswith(":"):  # such a line introduces a command
            (condition,) = (look for words, look in conditions.items() if re.search(words, line))
            stage.wait(condition, PATIENCE_S, line)


def test_the_printed_steps_make_a_pair_and_take_it_apart_without_losing_a_row(tmp_path):
    with running(ZonedCluster(tmp_path / "sandbox", "abc")) as stage, stage.writing(2) as await_rows:
        (server,) = stage.read(DEPLOYMENT)["spec"]["template"]["spec"]["containers"]
        server |= {"image": "example.com/team/store:7", "args": []}
        stage.restart_pod(containers=[server | {"command": ["sh", "-c", START]}])
        pod = uid_of(stage.active_pod())
        code, output = stage.run("replicate", stage.workload, "--failover=replica", "--yes")
        assert (code, "would drop the arguments" in output, uid_of(stage.active_pod())) == (1, True, pod)

        wrapped = server | {"command": ["sh", "-c", f'{START} "$@"', "--"]}
        stage.restart_pod(containers=[EXPORTER, wrapped], terminationGracePeriodSeconds=5)
        await_rows()
        follow(stage, "replicate", "--failover=replica")
        assert stage.query("SELECT @@event_scheduler") == [("OFF",)]
        assert "is in the cluster file" in stage.run("forget-set", "mariadb-db")[1]
        stage.switch_over()
        await_rows()
        follow(stage, "unreplicate")
        stage.assert_single()
        assert read_marks(stage.read(PVC, stage.claims[1])).copy == "stale"
