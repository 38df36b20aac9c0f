"""`hamgr protect --fix`: the doctor's patches of a pod template as one change, and when it is safe to send."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from functools import cached_property

import click
import yaml

from hamgr.api.codes import DATA_AT_RISK, DATA_OUTSIDE_CLAIM
from hamgr.api.exits import Exit
from hamgr.api.status import Finding, StatusDoc
from hamgr.cli.exits import CommandError
from hamgr.cli.restart_wait import (
    await_new_pods,
    explain_restart_risk,
    has_seen_template,
    is_port_still_closed,
    is_start_killed,
    is_starting,
)
from hamgr.doctor.lenders import find_manager
from hamgr.kube.connection import KubeConfig
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import DEPLOYMENT, PVC, STATEFUL_SET, Kind, Obj, controller_of, name_of
from hamgr.protect.workloads.advice import (
    PROBE_ENDS_START,
    ROLLING_UPDATE,
    WRITE_PROBE,
    advise_recreate_first,
    combine_patches,
    could_overlap,
    drop_patch,
    has_delay_price,
)
from hamgr.protect.workloads.data_directory import ANNOTATION_DIRECTORY
from hamgr.protect.workloads.main_server import GetConfigMap
from hamgr.protect.workloads.start_probes import DELAY_PRICE
from hamgr.protect.workloads.workload import Workload
from hamgr.protect.workloads.write_probe import make_write_probe

WRITE_PROBE_PRICE = (
    "If the disk stalls for more than three minutes, the kubelet kills the server even though the disk may come back, "
    "and a crash recovery follows. Your own liveness command, if any, then also needs three minutes to fail."
)
_CHANGES = {
    "ignores-sigterm": "adds a preStop hook that stops the server cleanly",
    PROBE_ENDS_START: "gives the server an hour to start before a probe may kill it",
    WRITE_PROBE: "adds a liveness probe that writes to the disk",
}


@dataclass(frozen=True)
class Fix:
    """name: the workload's in the status. adds_write_probe: the user has asked for it.

    status: the leader's, if hamgr is installed. It knows whether the server of a Ready pod is still starting.
    """

    name: str
    kind: Kind
    obj: Obj
    pods: tuple[Obj, ...] = ()
    adds_write_probe: bool = False
    get_config_map: GetConfigMap | None = None
    status: StatusDoc = field(default_factory=lambda: StatusDoc(""))

    @cached_property
    def _workload(self) -> Workload:
        return Workload(self.kind, self.obj, self.pods)

    @cached_property
    def _combined(self) -> tuple[tuple[str, ...], Obj]:
        return combine_patches(self._workload, self._offer_write_probe() if self.adds_write_probe else ())

    @property
    def codes(self) -> tuple[str, ...]:
        """The findings that it corrects."""
        return self._combined[0]

    @property
    def spec(self) -> Obj:
        return self._combined[1]

    @cached_property
    def manager(self) -> str:
        """The tool or operator that would undo the patch, or ""."""
        owner = controller_of(self.obj)
        return f"{owner['kind']} {owner['name']}" if owner else find_manager(self.obj)

    @cached_property
    def _data_risk(self) -> Finding | None:
        """A doubt about the data directory ends no failover, but it does forbid a restart that nobody needs."""
        found = self._workload.check_data(self.get_config_map)
        return next((each for each in found if each.code in DATA_AT_RISK), None)

    @property
    def _needs_strategy(self) -> bool:
        return self.kind is DEPLOYMENT and could_overlap(self._workload)

    @property
    def _replicas(self) -> int:
        return int(self.obj["spec"].get("replicas", 1))

    @property
    def _command(self) -> str:
        return f"hamgr protect {self.name} --fix"

    def _offer_write_probe(self) -> Iterator[tuple[str, Obj]]:
        """Raises CommandError if the workload cannot have the probe."""
        main = self._workload.find_main_container(self._workload.template, self.get_config_map)
        directory = self._workload.locate_data(main) if main else None
        server = next((each for each in self._workload.list_servers() if main and each.name == main.name), None)
        refusal = f"cannot add a write probe to {self.name}"
        if server is None or directory is None or not directory.is_kept:
            raise CommandError(
                f"{refusal}: hamgr finds no MariaDB, MySQL or PostgreSQL with its data on a claim. If it has one, "
                f"name its data directory in the annotation {ANNOTATION_DIRECTORY}. Nothing was changed"
            )
        present = server.spec.get("livenessProbe") or {}
        if present and "exec" not in present:
            raise CommandError(
                f"{refusal}: that would replace the liveness probe of container {server.name}, which is no command. "
                "Remove that probe first, or turn it into a command. Nothing was changed"
            )
        if (probe := make_write_probe(server, directory.path)) is None:
            raise CommandError(f"{refusal}: hamgr does not know whether its image has a shell. Nothing was changed")
        if any(present.get(key) != value for key, value in probe.items()):
            # The delay is left out, because the same patch may raise it.
            fields = {key: value for key, value in probe.items() if key != "initialDelaySeconds"}
            yield WRITE_PROBE, {"name": server.name, "livenessProbe": fields}

    def shorten(self, finding: Finding) -> Finding:
        """Leave out a remedy that the command offers by itself."""
        is_offered = finding.code in self.codes or (finding.code == ROLLING_UPDATE and self.kind is DEPLOYMENT)
        return drop_patch(finding) if is_offered else finding

    def check_data(self) -> None:
        """Raises CommandError if a restart would erase the database. hamgrd may lack the rights to see that."""
        found = self._data_risk
        if found is not None and found.code == DATA_OUTSIDE_CLAIM:
            raise CommandError(f"cannot protect {self.name}: {found.text}. Nothing was changed")

    def check(self, *, is_dry_run: bool) -> None:
        """Raises CommandError if the patch must not be applied now. A dry run only prints it."""
        if self.kind is PVC:
            text = f"--fix applies only to a Deployment or StatefulSet, and {self.name} is a claim"
            raise CommandError(text, Exit.USAGE)
        if not self.codes:
            return
        if self._data_risk:
            raise CommandError(
                f"cannot patch {self.name}, because the restart could erase the database: {self._data_risk.text}. "
                "Nothing was changed"
            )
        if is_dry_run:
            return
        if self.manager:
            patch = self.render_manifest_patch({"spec": self.spec})
            raise CommandError(
                f"cannot patch {self.name}: {self.manager} manages it and could undo the patch, so make the change "
                f"there. Nothing was changed. This is the patch:\n\n{patch}"
            )
        if reason := self._find_obstacle():
            raise self._make_refusal(reason)

    def check_ports(self, config: KubeConfig) -> None:
        """Raises CommandError if a pod is Ready, but may still be loading a dump. This runs a command in the pod."""
        if is_start_killed(self.status, self.name):
            return
        for pod in self.pods:
            if is_port_still_closed(config, self._workload, pod):
                raise self._make_refusal(explain_restart_risk(pod, is_unanswered=True))

    def _make_refusal(self, reason: str) -> CommandError:
        return CommandError(
            f"cannot patch {self.name}: {reason}. `{self._command} --dry-run` prints the patch. Nothing was changed"
        )

    def render_manifest_patch(self, body: Obj) -> str:
        """Return a strategic merge patch as YAML, for a chart or a Kustomization. The steps around it are comments."""
        notes = [f"Merge this into the manifest that {self.manager} applies. A field that is null must be removed."]
        if "strategy" in body.get("spec", {}):
            notes.insert(0, f"{advise_recreate_first(self.name, self.manager)}.")
        if self.manager == "Helm" and "template" in body.get("spec", {}):
            notes.append("Most charts have a value for each of a container's fields below, under the same name.")
            notes.append("Bitnami's use lifecycleHooks for lifecycle.")
        if self.kind is STATEFUL_SET:
            notes.append("If a pod is crash-looping, delete it afterwards: a StatefulSet replaces only ready pods.")
        notes += self._list_prices()
        metadata = {"name": name_of(self.obj), "namespace": self._workload.namespace} | body.get("metadata", {})
        document = {"apiVersion": "apps/v1", "kind": self.kind.name} | body | {"metadata": metadata}
        ordered = {key: document[key] for key in ("apiVersion", "kind", "metadata", "spec") if key in document}
        return "".join(f"# {each}\n" for each in notes) + yaml.safe_dump(ordered, sort_keys=False, width=1000).rstrip()

    def describe(self) -> str:
        changes = [_CHANGES[code] for code in self.codes] + ["sets the strategy Recreate"] * self._needs_strategy
        effect = f"It restarts each of the {self._replicas} pods once, which interrupts their clients"
        if self._replicas <= 1:
            effect = "It restarts the pod once, which interrupts its clients" if self._replicas else "No pod runs now"
        return " ".join((f"One patch {'; '.join(changes)}. {effect}.", *self._list_prices()))

    def _list_prices(self) -> list[str]:
        prices = [f"{DELAY_PRICE}."] if has_delay_price(self.spec) else []
        if WRITE_PROBE in self.codes:
            prices.append(WRITE_PROBE_PRICE)
            if has_delay_price(self.spec):
                prices.append("The write is part of that probe, so a disk that hangs also goes unseen in that hour.")
        return prices

    def summarize(self, *, is_applied: bool, has_recreate: bool) -> list[str]:
        """Return the lines that end the command's report, if there is a patch. has_recreate: the command has set it."""
        names_strategy = self._needs_strategy and (is_applied or not has_recreate)
        codes = ", ".join((ROLLING_UPDATE,) * names_strategy + self.codes)
        if is_applied:
            return [f"Corrected: {codes}."]
        return [f"Not corrected: {codes}. {self.advise_correction(has_recreate=has_recreate)}"] if codes else []

    def advise_correction(self, *, has_recreate: bool) -> str:
        """Return how to correct what the command has left. has_recreate: it has set that strategy."""
        if self.codes and self._data_risk:
            return "hamgr offers no patch, because the restart could erase the database."
        if self.manager:
            steps = []
            if self._needs_strategy and not has_recreate:
                steps.append(advise_recreate_first(self.name, self.manager))
            if self.codes:
                steps.append(f"{self.manager} manages it: `{self._command} --dry-run` prints the patch as YAML")
            return f"{'. '.join(steps)}."
        if not self.codes:
            return f"To correct that without a restart: hamgr protect {self.name} --recreate"
        if reason := self._find_obstacle():
            return f"`{self._command} --dry-run` prints one patch, but {reason}."
        return f"To correct that with one restart: {self._command}"

    def _advise_undo(self) -> list[str]:
        """A rollback restores the pod template, and not the strategy. Without a history there is none."""
        if self.obj["spec"].get("revisionHistoryLimit") == 0:
            return []
        namespace, _, reference = self.name.partition("/")
        stays = " (the strategy Recreate stays)" if "strategy" in self.spec else ""
        return [f"To undo the patch, with another restart{stays}: `kubectl -n {namespace} rollout undo {reference}`"]

    def await_restart(self, kube: Kube, read_status: Callable[[], StatusDoc] | None = None) -> None:
        """Raises CommandError if the servers of the patched template do not answer in time.

        read_status: without it, a pod that is Ready counts as answering.
        """
        for line in ("The patch is applied.", *self._advise_undo()):
            click.echo(line, err=True)
        await_new_pods(kube, self._workload, read_status)

    def _find_obstacle(self) -> str:
        spec, status = self.obj["spec"], self.obj.get("status") or {}
        update = spec.get("updateStrategy") or {}
        if spec.get("paused"):
            return "it is paused, and would restart only when its rollout is resumed"
        if update.get("type") == "OnDelete" or (update.get("rollingUpdate") or {}).get("partition"):
            return "its updateStrategy would keep pods on the old template"
        if self._needs_strategy and self._replicas > 1:
            return f"the strategy Recreate would stop its {self._replicas} pods together"
        is_seen = has_seen_template(self.obj)
        if not is_seen or any(status.get(key, 0) != self._replicas for key in ("replicas", "updatedReplicas")):
            return "a rollout is under way, so wait for that first"
        if not self.pods and status.get("readyReplicas", 0) != self._replicas:
            return "a pod is not ready, so wait for that first"
        if is_start_killed(self.status, self.name):
            return ""
        is_unanswered = is_starting(self.status, self.name)
        return next(filter(None, (explain_restart_risk(pod, is_unanswered=is_unanswered) for pod in self.pods)), "")
