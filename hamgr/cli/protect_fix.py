"""`hamgr protect --fix`: the doctor's patches of a pod template as one change, and when it is safe to send."""

from __future__ import annotations

import time
from dataclasses import dataclass
from functools import cached_property

import click

from hamgr.api.exits import Exit
from hamgr.api.status import Finding
from hamgr.cli.exits import CommandError
from hamgr.doctor.lenders import find_manager
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import DEPLOYMENT, PVC, Kind, Obj, controller_of, name_of, namespace_of
from hamgr.kube.pods import grace_of
from hamgr.protection.advice import combine_patches, drop_patch
from hamgr.protection.workloads import WORDS, Workload

_START_S = 300
_CHANGES = {
    "ignores-sigterm": "a preStop hook that stops the server cleanly",
    "readiness-delay": "probes that notice a start sooner",
    "no-write-probe": "a liveness probe that writes to the disk",
}


@dataclass(frozen=True)
class Fix:
    """name: the workload's in the status."""

    name: str
    kind: Kind
    obj: Obj

    @cached_property
    def _combined(self) -> tuple[tuple[str, ...], Obj]:
        return combine_patches(Workload(self.kind, self.obj, ()))

    @property
    def codes(self) -> tuple[str, ...]:
        """The findings that it corrects."""
        return self._combined[0]

    @property
    def spec(self) -> Obj:
        return self._combined[1]

    @property
    def _sets_strategy(self) -> bool:
        return "strategy" in self.spec

    @property
    def _replicas(self) -> int:
        return int(self.obj["spec"].get("replicas", 1))

    @property
    def _command(self) -> str:
        return f"hamgr protect {self.name} --fix"

    def shorten(self, finding: Finding) -> Finding:
        return drop_patch(finding) if finding.code in self.codes else finding

    def check(self, *, is_dry_run: bool) -> None:
        """Raises CommandError if the patch must not be applied now. A dry run only prints it."""
        if self.kind is PVC:
            text = f"--fix applies only to a Deployment or StatefulSet, and {self.name} is a claim"
            raise CommandError(text, Exit.USAGE)
        if self.codes and not is_dry_run and (reason := self._find_other_owner() or self._find_obstacle()):
            raise CommandError(
                f"cannot patch {self.name}: {reason}. `{self._command} --dry-run` prints the patch. Nothing was changed"
            )

    def describe(self) -> str:
        changes = [_CHANGES[code] for code in self.codes] + ["the strategy Recreate"] * self._sets_strategy
        effect = f"It restarts each of the {self._replicas} pods once, which interrupts their clients"
        if self._replicas <= 1:
            effect = "It restarts the pod once, which interrupts its clients" if self._replicas else "No pod runs now"
        return f"One patch adds {'; '.join(changes)}. {effect}."

    def summarize(self, *, is_applied: bool, has_recreate: bool) -> list[str]:
        """Return the line that ends the command's report, if there is a patch. has_recreate: the command has set it."""
        names_strategy = self._sets_strategy and (is_applied or not has_recreate)
        codes = ", ".join(("rolling-update",) * names_strategy + self.codes)
        if is_applied:
            return [f"Corrected: {codes}."]
        if reason := self.codes and (self._find_other_owner() or self._find_obstacle()):
            return [f"Not corrected: {codes}. `{self._command} --dry-run` prints one patch, but {reason}."]
        return [f"Not corrected: {codes}. To correct that with one restart: {self._command}"] if self.codes else []

    def await_restart(self, kube: Kube) -> None:
        """Raises CommandError if the pods of the patched template are not ready in time."""
        limit_s = self._replicas * (grace_of(self.obj["spec"]["template"]) + _START_S)
        if not limit_s:
            return
        click.echo(f"The patch is applied. Waiting up to {limit_s} s for the restart.", err=True)
        deadline, namespace = time.monotonic() + limit_s, namespace_of(self.obj)
        while not _is_rolled_out(kube.get(self.kind.path(name_of(self.obj), namespace))):
            if time.monotonic() > deadline:
                undo = f"kubectl -n {namespace} rollout undo {WORDS[self.kind]}/{name_of(self.obj)}"
                stuck = "" if self.kind is DEPLOYMENT else ", then delete the pod that is not ready"
                raise CommandError(
                    f"{self.name} has the label and the patch, but is not ready after {limit_s} s: see `hamgr why "
                    f"{self.name}`. To go back to the previous template, run `{undo}`{stuck}",
                    Exit.TIMEOUT,
                )
            time.sleep(0.5)

    def _find_other_owner(self) -> str:
        """Undoing the patch is a second restart, and with RollingUpdate restored it starts a second server."""
        owner = controller_of(self.obj)
        if tool := f"{owner['kind']} {owner['name']}" if owner else find_manager(self.obj):
            return f"{tool} manages it and could undo the patch, so make the change there"
        return ""

    def _find_obstacle(self) -> str:
        spec = self.obj["spec"]
        update = spec.get("updateStrategy") or {}
        if spec.get("paused"):
            return "it is paused, and would restart only when its rollout is resumed"
        if update.get("type") == "OnDelete" or (update.get("rollingUpdate") or {}).get("partition"):
            return "its updateStrategy would keep pods on the old template"
        if self._sets_strategy and self._replicas > 1:
            return f"the strategy Recreate would stop its {self._replicas} pods together"
        if not _is_rolled_out(self.obj):
            return "a rollout is under way or a pod is not ready, so wait for that first"
        return ""


def _is_rolled_out(obj: Obj) -> bool:
    """Return whether the controller has seen the present template, and all pods have it and are ready."""
    status, wanted = obj.get("status") or {}, obj["spec"].get("replicas", 1)
    is_seen = status.get("observedGeneration", 0) >= obj["metadata"].get("generation", 0)
    return is_seen and all(status.get(key, 0) == wanted for key in ("replicas", "updatedReplicas", "readyReplicas"))
