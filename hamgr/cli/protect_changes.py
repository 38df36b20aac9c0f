"""Computes what `hamgr protect` changes on a workload, from its flags and checks. It prints, asks and sends nothing."""

from dataclasses import dataclass, replace
from typing import Any

from hamgr.api.codes import LOSS_NOT_ACCEPTED
from hamgr.api.exits import Exit
from hamgr.api.requests import Diagnosis
from hamgr.api.status import CRITICAL, Finding
from hamgr.cli.exits import CommandError
from hamgr.cli.protect_fix import Fix
from hamgr.kube.objects import DEPLOYMENT, Kind, Obj, annotations_of, labels_of, name_of, namespace_of
from hamgr.kube.takers import RECREATE, is_rolling_out, uses_rolling_update
from hamgr.kube.workloads import LABEL_PROTECT, PROTECTED
from hamgr.protect.workloads.advice import ROLLING_UPDATE
from hamgr.protect.workloads.data_safety import ANNOTATION_ACCEPT_LOSS, has_accepted_loss
from hamgr.protect.workloads.workload import ANNOTATION_REPLICAS, ANNOTATION_UNPROTECTED
from hamgr.resources.adoption.workload import Patch


@dataclass(frozen=True, kw_only=True)
class Options:
    """The flags of the command, under the names that click gives them. retain: None if neither form was given."""

    yes: bool
    dry_run: bool
    output: str
    full: bool
    allow_replicas: bool
    accept_loss: bool
    recreate: bool
    fix: bool
    write_probe: bool
    retain: bool | None

    @property
    def wants_patch(self) -> bool:
        return self.fix or self.write_probe

    def list_single_workload_flags(self) -> list[str]:
        """Return the given flags that --all does not take."""
        flags = {
            "--fix": self.fix,
            "--write-probe": self.write_probe,
            "--recreate": self.recreate,
            "--allow-replicas": self.allow_replicas,
            "--accept-loss": self.accept_loss,
        }
        return [flag for flag, is_given in flags.items() if is_given]


@dataclass(frozen=True)
class Examination:
    """The checks of one workload. own: what they have found with the caller's rights."""

    fix: Fix
    diagnosis: Diagnosis
    own: tuple[Finding, ...] = ()

    @property
    def name(self) -> str:
        return self.fix.name

    @property
    def is_diskless(self) -> bool:
        return any(each.code == "no-disk" for each in self.diagnosis.findings)

    def without(self, code: str) -> Examination:
        """Return it without the findings of a code."""
        checks = (
            replace(check, findings=tuple(each for each in check.findings if each.code != code))
            for check in self.diagnosis.checks
        )
        return replace(self, diagnosis=replace(self.diagnosis, checks=tuple(checks)))

    @property
    def refusals(self) -> list[Finding]:
        """The reasons for which `protect` does not accept it. A lack of rights stands alone: it fails other checks."""
        found = [each for each in self.diagnosis.findings if each.severity == CRITICAL]
        return [each for each in found if each.code == "rights-missing"] or found

    @property
    def unaccepted_loss(self) -> Finding | None:
        """The finding for which it fails over only with its owner's consent, if it lacks that."""
        return next((each for each in self.diagnosis.findings if each.code == LOSS_NOT_ACCEPTED), None)


@dataclass(frozen=True)
class Changes:
    """What the command changes. has_patch: that of --fix, which restarts the pods."""

    adds_label: bool
    allows_replicas: bool = False
    sets_strategy: bool = False
    has_patch: bool = False
    accepts_loss: bool = False

    def list_corrected(self, fix: Fix) -> list[str]:
        """Return the codes of the findings that end with these changes."""
        codes = list(fix.codes) if self.has_patch else []
        return [*codes, ROLLING_UPDATE] if self.sets_strategy else codes

    def word_question(self, fix: Fix) -> str:
        """Return the question, or "" if nothing changes."""
        settings = [f"the label {LABEL_PROTECT}=true"] if self.adds_label else []
        if self.allows_replicas:
            settings.append(f"the annotation {ANNOTATION_REPLICAS}=true")
        if self.accepts_loss:
            settings.append(f"the annotation {ANNOTATION_ACCEPT_LOSS}=true")
        if self.sets_strategy and not (self.has_patch and "strategy" in fix.spec):
            settings.append("the strategy Recreate")
        if not settings:
            return f"Apply this patch to {fix.name}?" if self.has_patch else ""
        question = f"Set {' and '.join(settings)} on {fix.name}"
        return f"{question}, and apply this patch?" if self.has_patch else f"{question}? Nothing restarts."


def choose_changes(examined: Examination, options: Options) -> Changes:
    """Return what the flags ask for and the workload lacks. Raises CommandError if a flag cannot be followed."""
    fix = examined.fix
    if options.recreate:
        check_recreate(fix.kind, fix.obj, fix.name)
    if options.wants_patch:
        fix.check(is_dry_run=options.dry_run)

    takes_default = options.wants_patch or options.yes  # the default answer to the offer of Recreate is yes
    wants_recreate = options.recreate or (takes_default and not examined.is_diskless)
    annotations = annotations_of(fix.obj)
    return Changes(
        adds_label=labels_of(fix.obj).get(LABEL_PROTECT) != "true",
        allows_replicas=options.allow_replicas and annotations.get(ANNOTATION_REPLICAS) != "true",
        sets_strategy=wants_recreate and _can_set_recreate(fix),
        has_patch=options.wants_patch and bool(fix.codes),
        accepts_loss=options.accept_loss and not has_accepted_loss(annotations),
    )


def should_offer_recreate(examined: Examination, changes: Changes) -> bool:
    """Return whether the workload needs the strategy Recreate, and no flag has asked for it."""
    return _can_set_recreate(examined.fix) and not changes.sets_strategy and not examined.is_diskless


def _can_set_recreate(fix: Fix) -> bool:
    """Return whether the workload has another strategy, and changing it would restart nothing."""
    return fix.kind is DEPLOYMENT and uses_rolling_update(fix.obj) and not is_rolling_out(fix.obj)


def check_recreate(kind: Kind, obj: Obj, name: str) -> None:
    """Raises CommandError if the workload cannot get the strategy Recreate without a restart."""
    if kind is not DEPLOYMENT:
        raise CommandError(f"--recreate applies only to a Deployment, and {name} is none", Exit.USAGE)
    if uses_rolling_update(obj) and is_rolling_out(obj):
        raise CommandError(
            f"cannot set the strategy of {name} during a rollout: Recreate would restart it with the new revision. "
            "Finish or undo the rollout, or leave out --recreate. Nothing was changed"
        )


def make_patch(fix: Fix, changes: Changes, options: Options) -> Patch:
    """Return the one patch that makes all the changes."""
    annotations: dict[str, str | None] = {}
    if options.allow_replicas:
        annotations[ANNOTATION_REPLICAS] = "true"
    if changes.accepts_loss:
        annotations[ANNOTATION_ACCEPT_LOSS] = "true"
    if ANNOTATION_UNPROTECTED in annotations_of(fix.obj):
        annotations[ANNOTATION_UNPROTECTED] = None

    spec: dict[str, Any] = {}
    if changes.sets_strategy:
        spec |= RECREATE
    if changes.has_patch:
        spec |= fix.spec

    body: dict[str, Any] = {"metadata": {"labels": PROTECTED}}
    if annotations:
        body["metadata"]["annotations"] = annotations
    if spec:
        body["spec"] = spec
    return Patch(fix.kind, name_of(fix.obj), namespace_of(fix.obj), body, is_strategic=changes.has_patch)
