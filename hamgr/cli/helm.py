"""Runs Helm with the chart that came with this package."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

import hamgr
from hamgr.api.exits import Exit
from hamgr.cli.exits import CommandError
from hamgr.kube.connection import KubeConfig
from hamgr.kube.install import Install, list_manifests
from hamgr.kube.objects import Obj
from hamgr.masking import hide_url_tokens
from hamgr.nesting import load_json, load_yaml_documents

_PACKAGE = Path(hamgr.__file__).parent
_CHARTS = (_PACKAGE / "chart", _PACKAGE.parent / "config/chart")
"""setup.py copies the chart into the package. An editable install has only the checkout's."""


def find_chart() -> Path:
    """Raises CommandError."""
    for chart in _CHARTS:
        if (chart / "Chart.yaml").is_file():
            return chart
    raise CommandError(f"the chart is missing from {_PACKAGE}: install hamgr's package again", Exit.NO_INPUT)


def require_helm() -> None:
    if shutil.which("helm") is None:
        raise CommandError("cannot find `helm` on the PATH: install Helm 3.14 or later", Exit.UNAVAILABLE)


def parse_manifests(manifests: Iterable[str]) -> list[Obj]:
    return [obj for text in manifests for obj in load_yaml_documents(text) if obj]


class Rendered(NamedTuple):
    """objects: with those of hooks. warnings: the paragraphs of the chart's notes that warn."""

    objects: list[Obj]
    warnings: list[str]


@dataclass(frozen=True, slots=True)
class Release:
    """values: the text of a values file. Helm reads it from its input, so it installs what was shown."""

    config: KubeConfig
    install: Install
    values: str

    def render(self) -> Rendered:
        """Return what `apply` would create and print. Raises CommandError."""
        done = self._run("--dry-run=server", "--output=json", capture_output=True)
        if done.returncode:
            reason = hide_url_tokens(done.stderr.strip().removeprefix("Error: "))
            raise CommandError(f"Helm refuses the install: {reason}")
        release = load_json(done.stdout)
        objects = parse_manifests(list_manifests(release))
        notes = (release.get("info") or {}).get("notes") or ""
        return Rendered(objects, re.findall(r"(?m)^WARNING: .*(?:\n(?!WARNING: ).+)*", notes))

    def apply(self, timeout_s: float) -> bool:
        """Install or upgrade, with Helm's own output. Return whether the pods became ready."""
        return self._run("--wait", f"--timeout={timeout_s:.3f}s").returncode == 0

    def _run(self, *options: str, **streams: Any) -> subprocess.CompletedProcess[str]:
        command = ["helm", "upgrade", "--install", self.install.release, str(find_chart()), "--values=-"]
        command += [f"--namespace={self.install.namespace}", "--create-namespace", *options]
        if self.config.context:
            command.append(f"--kube-context={self.config.context}")
        # HELM_KUBECONTEXT and its like would send Helm to another cluster than the one that was shown.
        env = {name: value for name, value in os.environ.items() if not name.startswith("HELM_KUBE")}
        if self.config.kubeconfig:
            env["KUBECONFIG"] = str(self.config.kubeconfig.expanduser())
        try:
            return subprocess.run(command, input=self.values, env=env, encoding="utf-8", check=False, **streams)
        except OSError as error:
            raise CommandError(f"cannot run helm: {error.strerror}", Exit.UNAVAILABLE) from None
