"""The commands of the pages about the chart work as written. `make tutorial` writes their output there."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from fixtures.manual import ROOT, SHOULD_WRITE, list_commands, write_output
from fixtures.protected_cluster import ProtectedCluster
from hamgr_sandbox.real.tools import find_program

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

INSTALL, ETCD, GITOPS, UPGRADE = (ROOT / f"docs/{name}.md" for name in ("install", "etcd", "gitops", "upgrade"))
HELM = 'helm() { command helm "$@" --values=values.yaml; }\n'


def run_block(cluster, page, number):
    """Run one block of a page beside the sandbox. Its registry serves this checkout's image under any tag."""
    block, home = list_commands(page)[number], cluster.sandbox.layout.root.parent
    script = HELM + block.replace("REGISTRY/", "").replace("TAG", page.stem)
    programs = [str(Path(each).parent) for each in (sys.executable, find_program("kubectl"), find_program("helm"))]
    path = os.pathsep.join([*programs, os.defpath])
    env = {"PATH": path, "HOME": str(home), "KUBECONFIG": str(cluster.sandbox.kubeconfig)}
    done = subprocess.run(
        ["bash", "-ec", script], cwd=home, env=env, input="", capture_output=True, text=True, timeout=400, check=False
    )
    print(block, done.stdout, done.stderr, sep="")
    assert done.returncode == 0
    if SHOULD_WRITE:
        write_output(page, {block: done.stdout.replace(f"{home}/", "")})
    return done.stdout


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    home = tmp_path_factory.mktemp("manual")
    (home / "config").symlink_to(ROOT / "config")
    (home / "values.yaml").write_text((ROOT / "sandbox/chart-values.yaml").read_text())
    made = ProtectedCluster(home / "sandbox")
    try:
        made.sandbox.up()
        run_block(made, INSTALL, 0)
        made.await_hamgr()
        yield made
    finally:
        made.down()


def test_the_install_page(cluster):
    assert run_block(cluster, INSTALL, 1).count("Running") == 6
    assert "No check found an obstacle" in run_block(cluster, INSTALL, 2)


def test_the_etcd_page(cluster):
    assert run_block(cluster, ETCD, 0).count("true") == 3


def test_the_upgrade_and_gitops_pages(cluster):
    """One upgrade changes the image's tag and adds the values of the GitOps page."""
    home = cluster.sandbox.layout.root.parent
    (home / "cluster.yaml").write_text("cluster: sandbox\n")
    cluster.run_plugin("apply", "-f", str(home / "cluster.yaml"))  # without any configuration, the status warns
    (home / "cluster.yaml").write_text("cluster: sandbox\nfencing: {levels: [volume]}\n")
    (home / "values.yaml").write_text(re.search(r"(?s)```yaml\n(.*?)```", GITOPS.read_text())[1])
    run_block(cluster, GITOPS, 0)
    cluster.kubectl("apply", f"--filename={home / 'shop.yaml'}")
    assert "CLUSTER OK" in run_block(cluster, UPGRADE, 0)
    run_block(cluster, UPGRADE, 1)
    cluster.until(lambda: "default/shop is applied as revision 2" in cluster.run_plugin("events", check=False))
    cluster.await_hamgr()
    versions = run_block(cluster, UPGRADE, 2)
    assert "ConfigMap default/shop" in run_block(cluster, GITOPS, 1)
    assert all(node in versions for node in cluster.sandbox.node_names)
