"""`hamgr protect --all`: which workloads of a namespace are changed, and why the others are not."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from hamgr.api.exits import Exit
from hamgr.api.status import Finding, some_of
from hamgr.api.verdict import Verdict
from hamgr.cib.text import escape_controls
from hamgr.cli.exits import CommandError
from hamgr.cli.protect_changes import Changes, Examination
from hamgr.cli.protect_report import select_new_reasons
from hamgr.cli.render.problems import end_sentence
from hamgr.cli.render.short_doctor import is_correctable, list_corrections, list_problems, state_verdicts
from hamgr.doctor.protected import list_unprotected
from hamgr.kube.cache import Cache
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import DEPLOYMENT, POD, PV, PVC, VOLUME_ATTACHMENT, labels_of
from hamgr.kube.takers import uses_rolling_update
from hamgr.kube.workloads import LABEL_PROTECT, WORKLOAD_KINDS
from hamgr.protect.workloads.advice import ROLLING_UPDATE
from hamgr.protect.workloads.catalog import Catalog
from hamgr.protect.workloads.replacement import FAILOVER_LOSES
from hamgr.protect.workloads.workload import Workload

_NAMESPACED = (POD, PVC, *WORKLOAD_KINDS)
_UNCHANGED = ". Nothing was changed"


@dataclass
class Selection:
    """The workloads of a namespace. refused, skipped: the reason by name. Only the accepted ones are changed.

    recreated: the accepted ones that get the strategy Recreate. They may have the label already.
    """

    accepted: list[Examination] = field(default_factory=list)
    protected: list[str] = field(default_factory=list)
    refused: dict[str, str] = field(default_factory=dict)
    skipped: dict[str, str] = field(default_factory=dict)
    recreated: list[str] = field(default_factory=list)

    def keep_changed(self, changes: Mapping[str, Changes]) -> None:
        """Note who gets the strategy, and drop the accepted workloads that need no change."""
        self.recreated = [name for name, each in changes.items() if each.sets_strategy]
        self.accepted = [each for each in self.accepted if changes[each.name].adds_label or each.name in self.recreated]

    def ask(self) -> str:
        labelled = [name for name in self.names if name not in self.protected]
        settings = [f"the label {LABEL_PROTECT}=true on {_name_some(labelled)}"] if labelled else []
        if self.recreated:
            settings.append(f"the strategy Recreate on {_name_some(self.recreated)}")
        return f"Set {', and '.join(settings)}? Nothing restarts."

    @property
    def names(self) -> list[str]:
        return [each.name for each in self.accepted]

    @property
    def findings(self) -> list[Finding]:
        """Without those that the strategy Recreate corrects."""
        return [
            finding
            for each in self.accepted
            for finding in each.diagnosis.findings
            if not (finding.code == ROLLING_UPDATE and each.name in self.recreated)
        ]

    @property
    def exit_code(self) -> int:
        """Refusals are only listed, unless they leave the namespace without any protection."""
        return Exit.ERROR if self.refused and not (self.accepted or self.protected) else Exit.OK

    def describe_others(self) -> dict[str, object]:
        return {"already-protected": self.protected, "refused": self.refused, "skipped": self.skipped}


def _name_some(names: Sequence[str]) -> str:
    return f"{len(names)} workloads" if len(names) > 1 else names[0]


def select_workloads(
    kube: Kube, namespace: str, own_namespace: str, examine: Callable[[str], Examination]
) -> Selection:
    """examine: runs the checks of `protect` for a name, and may raise CommandError. Raises KubeError."""
    cache = Cache(kube, kinds=(*_NAMESPACED, PV, VOLUME_ATTACHMENT))  # the last two stay empty
    for kind in _NAMESPACED:
        cache.load(kind, namespace)
    catalog = Catalog(cache, cache)
    selection = Selection(protected=[each.id for each in catalog.list_workloads()])

    with_claims = list_unprotected(catalog, own_namespace, with_shared=True)
    for workload in with_claims:
        if labels_of(workload.obj).get(LABEL_PROTECT) == "false":
            selection.skipped[workload.id] = f'its label {LABEL_PROTECT} is "false"'
        elif workload.pods and not workload.list_server_pods():
            selection.skipped[workload.id] = "only a Job uses it"
        else:
            _add_examined(selection, workload.id, examine)

    # Helm or Git may have set the label and left the strategy. If `protect` would refuse one, it stays as it is.
    labelled = Selection()
    for workload in catalog.list_workloads():
        if workload.kind is DEPLOYMENT and uses_rolling_update(workload.obj) and workload.list_disks(cache):
            _add_examined(labelled, workload.id, examine)
    selection.accepted += labelled.accepted

    seen = {*selection.protected, *(each.id for each in with_claims)}
    for kind in WORKLOAD_KINDS:
        for workload in (Workload(kind, obj, ()) for obj in cache.list(kind, namespace)):
            if workload.id not in seen:
                selection.skipped[workload.id] = _explain_skip(workload, cache)
    return selection


def _add_examined(selection: Selection, name: str, examine: Callable[[str], Examination]) -> None:
    try:
        examined = examine(name)
    except CommandError as error:
        if error.code not in (Exit.ERROR, Exit.NO_OBJECT):  # such as a timeout, which says nothing about the workload
            raise
        selection.refused[name] = str(error).removeprefix(f"cannot protect {name}: ").removesuffix(_UNCHANGED)
        return
    if examined.refusals:
        selection.refused[name] = examined.refusals[0].text.removeprefix(f"{name} cannot fail over: ")
    elif examined.unaccepted_loss:
        selection.refused[name] = examined.unaccepted_loss.text
    else:
        selection.accepted.append(examined)


def _explain_skip(workload: Workload, cache: Cache) -> str:
    if workload.list_disks(cache):
        return "its claim is protected, or it belongs to hamgr"
    if why := workload.explain_data_outside_claim():
        return why
    if workload.is_diskless(cache):
        return f"it has no claim. To protect it anyway: `hamgr protect {workload.id}`"
    return "it has no claim"


def list_plan(selection: Selection) -> Iterator[str]:
    """Yield what the user reads before the question."""
    unchanged = (name for name in selection.protected if name not in selection.recreated)
    others = dict.fromkeys(unchanged, "it is already protected") | selection.refused | selection.skipped
    if others:
        yield "These stay as they are:"
        for name, why in others.items():
            line = why if why.startswith(f"{name} ") else f"{name}: {why}"
            yield escape_controls(f"  {end_sentence(line)}")
    if selection.accepted:
        yield "These can be protected:"
        for name in selection.names:
            yield f"  {name}, with the strategy Recreate" if name in selection.recreated else f"  {name}"
        yield from list_problems(each for each in selection.findings if not is_correctable(each))
        yield FAILOVER_LOSES
    if selection.recreated:
        yield "With Recreate, an upgrade stops the old pod first, so that no second server starts on its disk."


def list_results(selection: Selection, verdicts: Mapping[str, Verdict]) -> Iterator[str]:
    findings = selection.findings
    count = len(verdicts)
    yield f"Protected {count} workload{'s' * (count != 1)}."
    yield from state_verdicts(verdicts)
    yield from list_problems(each for verdict in verdicts.values() for each in select_new_reasons(verdict, findings))
    yield from list_corrections(findings)
    yield "To end a protection: `hamgr unprotect NAME`"
    yield f'If Helm or Git has the manifests, add the label {LABEL_PROTECT}: "true" there too.'
    if selection.recreated:
        yield f"Also set the strategy Recreate there, for {some_of(selection.recreated)}."
