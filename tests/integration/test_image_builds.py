"""Both ways to build the image give the version of the commit, and nothing private from the machine that builds.

The builds install packages from the Debian mirror and the Python index that this machine is set up for.
"""

import json
import os
import runpy
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [
    pytest.mark.root,
    pytest.mark.long(reason="downloads packages and builds whole images"),
    pytest.mark.timeout(900),
]

ROOT = Path(__file__).parents[2]
PRIVATE = "private-to-the-build-host"
CA_BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
MIRROR_SETTINGS = ("http", "https", "Check-Date", "Check-Valid-Until")
# Runs in a mount namespace of its own, so the machine's files stay as they are.
BUILD_ON_EDITED_HOST = f"""
for folder in /etc/ssl/certs /usr/share/{{ca-certificates,common-licenses}}; do
    mkdir -p "..$folder"
    cp -aT "$folder" "..$folder"
    mount --bind "..$folder" "$folder"
    echo {PRIVATE} > "$folder/added.crt"
done
sed -i '$a # {PRIVATE}' {CA_BUNDLE} /usr/share/common-licenses/BSD
make image PYTHON={sys.executable}
"""


def run(*command, cwd=None):
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout.strip()


@pytest.fixture
def checkout(tmp_path):
    """The work tree as a new commit, with an untracked module and the version stamp of an earlier build."""
    tree = tmp_path / "checkout"
    tree.mkdir()
    run("sh", "-c", 'git ls-files -z | xargs -0 cp --parents -P -t "$0"', tree, cwd=ROOT)
    for arguments in (["init"], ["add", "."], ["commit", "-m", "Build"]):
        run("git", "-c", "user.name=test", "-c", "user.email=test@example.com", *arguments, cwd=tree)
    (tree / "hamgr/untracked.py").write_text(f"# {PRIVATE}\n")
    (tree / "hamgr/version.py").write_text('VERSION = "0.0.1"\n')
    return tree


@pytest.fixture
def buildah(tmp_path, monkeypatch):
    monkeypatch.setenv("BUILDAH_ISOLATION", "chroot")
    storage = ("--storage-driver=vfs", f"--root={tmp_path}/storage", f"--runroot={tmp_path}/run")
    return lambda *arguments: run("buildah", *storage, *arguments)


def make_base(buildah, tree):
    """Make localhost/base: a Debian with Python and without git, like the Containerfile's default."""
    apt = Path("/etc/apt")
    sources = [*apt.glob("sources.list"), *apt.glob("sources.list.d/debian.sources")]
    options = ("--variant=apt", "--include=ca-certificates")
    settings = tree.with_name("apt.conf")
    settings.write_text(run("apt-config", "dump", "--no-empty", *(f"Acquire::{name}" for name in MIRROR_SETTINGS)))
    run("mmdebstrap", *options, f"--aptopt={settings}", "bookworm", tree, *sources)
    container = buildah("from", "scratch")
    buildah("add", container, tree, "/")
    python = Path(sys.base_prefix).resolve()
    buildah("add", container, python, python)
    path = f"--env=PATH={python}/bin:/usr/sbin:/usr/bin"
    buildah("config", path, f"--env=PIP_CERT={CA_BUNDLE}", container)
    if index := os.environ.get("PIP_INDEX_URL"):
        buildah("config", f"--env=PIP_INDEX_URL={index}", container)
    buildah("commit", "--rm", container, "localhost/base")
    shutil.rmtree(tree)


def check_image(buildah, image, checkout):
    container = buildah("from", image)

    def run_inside(*command):
        return buildah("run", container, "--", *command)

    version = runpy.run_path(str(checkout / "setup.py"))["derive_version"]()
    assert version.endswith(run("git", "rev-parse", "--short=8", "HEAD", cwd=checkout))
    assert run_inside("hamgr", "--version").split()[-1] == version
    assert "--check" in run_inside("hamgrd", "--help")
    assert "mariadb-replicated" in run_inside("hamgr", "agents")
    assert run_inside("id", "-u") == "65532"
    count = "import ssl, hamgr.daemon.wiring; print(len(ssl.create_default_context().get_ca_certs()))"
    assert int(run_inside("python", "-c", count)) > 100
    found = subprocess.run(["grep", "-rlF", PRIVATE, buildah("mount", container)], capture_output=True, check=False)
    assert (found.returncode, found.stdout) == (1, b"")
    labels = json.loads(buildah("inspect", container))["OCIv1"]["config"]["Labels"]
    assert labels["org.opencontainers.image.title"] == "hamgr"


def test_the_containerfile_builds_the_commit_without_untracked_files(buildah, checkout, tmp_path):
    make_base(buildah, tmp_path / "base")
    platform = f"--platform=linux/{run('dpkg', '--print-architecture')}"
    base = ("--pull-never", "--build-arg=PYTHON=localhost/base", f"--volume={CA_BUNDLE}:{CA_BUNDLE}:ro")
    buildah("build", "-f", checkout / "Containerfile", platform, *base, "-t", "localhost/hamgr", checkout)
    check_image(buildah, "localhost/hamgr", checkout)


def test_make_image_builds_the_commit_without_the_certificates_and_edits_of_its_host(buildah, checkout):
    run("unshare", "--mount", "--propagation=private", "bash", "-ec", BUILD_ON_EDITED_HOST, cwd=checkout)
    check_image(buildah, f"oci-archive:{checkout}/build/hamgr-image.tar", checkout)
