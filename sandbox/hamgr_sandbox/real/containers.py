"""Kills containers of a real node behind containerd's back, as the kernel's OOM killer does."""

import json
import os
from contextlib import suppress
from pathlib import Path

from hamgr.linux import signal_process

_TASKS = "run/containerd/io.containerd.runtime.v2.task/k8s.io"


def kill_container(node_root: Path, namespace: str, pod: str, container: str | None, number: int) -> bool:
    """Signal the first process of a pod's containers, or of one; return whether any was running."""
    wanted = {"container-type": "container", "sandbox-namespace": namespace, "sandbox-name": pod}
    if container:
        wanted["container-name"] = container
    killed = False
    for task in (node_root / _TASKS).glob("*"):
        with suppress(OSError, ValueError):  # it is starting or has ended
            annotations = json.loads((task / "config.json").read_text())["annotations"]
            if all(annotations.get(f"io.kubernetes.cri.{key}") == value for key, value in wanted.items()):
                # The number is valid in the node's PID namespace only, so the signal goes through the node's /proc.
                process = os.open(node_root / "proc" / str(int((task / "init.pid").read_text())), os.O_DIRECTORY)
                try:
                    signal_process(process, number)
                finally:
                    os.close(process)
                killed = True
    return killed
