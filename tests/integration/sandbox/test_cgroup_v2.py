"""A node's cgroup on the kernel's cgroup v2, below a group that has processes, as a container's root has."""

import os
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest
from hamgr_sandbox.real import cgroups

pytestmark = [pytest.mark.root, pytest.mark.skipif(os.geteuid() != 0, reason="cgroups need root")]


def read_words(file):
    return file.read_text().split() if file.exists() else []


@pytest.fixture
def container():
    roots = Path("/sys/fs/cgroup"), Path("/sys/fs/cgroup/unified")
    root = next((each for each in roots if read_words(each / "cgroup.controllers")), None)
    if root is None:
        pytest.skip("this kernel has no controller in cgroup v2")
    with ExitStack() as stack:
        control = root / "cgroup.subtree_control"
        if not read_words(control):
            cgroups.delegate_controllers(root)
            stack.callback(control.write_text, " ".join(f"-{name}" for name in read_words(control)))
        group = root / f"hamgr-test-{os.getpid()}"
        group.mkdir()
        stack.callback(lambda: [os.rmdir(path) for path, _, _ in os.walk(group, topdown=False)])
        process = stack.enter_context(subprocess.Popen(["cat"], stdin=subprocess.PIPE))
        (group / "cgroup.procs").write_text(str(process.pid))
        yield group


def test_each_node_gets_all_controllers_of_a_container(container, monkeypatch):
    monkeypatch.setattr(cgroups, "_ROOT", container)
    for node in ("n1", "n2"):
        cgroups.create("id", node)
        given = read_words(container / cgroups.tree_name("id", node) / "cgroup.controllers")
        assert given == read_words(container / "cgroup.controllers") != []
