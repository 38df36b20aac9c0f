"""Finds and runs the programs that `make setup-real` installs."""

import os
import shutil
import subprocess
from pathlib import Path

from hamgr.api.exits import Exit
from hamgr_sandbox.errors import SandboxError

CHECKOUT = Path(__file__).parents[3]
RCLONE = CHECKOUT / "build/programs/rclone/bin/rclone"  # `make setup-buckets` installs it
CNI_PLUGINS = Path("/usr/lib/cni")
_REQUIRED = (
    *("kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl", "coredns"),
    *("containerd", "runc", "nft", str(CNI_PLUGINS / "bridge")),
)
_TIMEOUT_S = 600.0


def find_program(name: str) -> str:
    """Return a program's path: in $HAMGR_KUBERNETES_BIN, the checkout's environment or PATH. Raises SandboxError."""
    first = Path(os.environ.get("HAMGR_KUBERNETES_BIN") or CHECKOUT / "build/kubernetes/bin").absolute()
    found = shutil.which(name, path=f"{first}:{os.environ.get('PATH', os.defpath)}:/usr/sbin:/sbin")
    if found is None:
        text = f"a real Kubernetes needs {name}: run `make setup-real` as root, with micromamba or conda on the PATH"
        raise SandboxError(text, Exit.UNAVAILABLE)
    return found


def check_machine() -> None:
    """Raise SandboxError unless this user can start a real Kubernetes here."""
    if os.geteuid() != 0:
        raise SandboxError("a real Kubernetes needs root; the stand-in runs without it", Exit.NO_PERMISSION)
    if not (CHECKOUT / "config/rbac.yaml").is_file():
        text = "a real Kubernetes needs hamgr's manifests: run `make setup-real` in a checkout, and use its .venv"
        raise SandboxError(text, Exit.UNAVAILABLE)
    for name in _REQUIRED:
        find_program(name)


def run_client(name: str, kubeconfig: Path, *arguments: str, stdin: str = "") -> str:
    """Run kubectl or helm against a sandbox and return its output. Raises SandboxError with its error message."""
    command = [find_program(name), f"--kubeconfig={kubeconfig}", *arguments]
    env = {"HOME": str(kubeconfig.parent / "control" / "client-cache")}
    try:
        done = subprocess.run(
            command, input=stdin, env=env, capture_output=True, text=True, timeout=_TIMEOUT_S, check=False
        )
    except subprocess.TimeoutExpired as error:
        raise SandboxError(str(error), Exit.TIMEOUT) from error
    if done.returncode:
        raise SandboxError(f"`{name} {' '.join(arguments)}` failed: {(done.stderr + done.stdout).strip()}")
    return done.stdout
