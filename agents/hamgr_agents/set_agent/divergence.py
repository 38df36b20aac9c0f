"""Have an instance's sidecar save the transactions that the set went on without."""

import threading
from math import inf

from hamgr.kube.errors import KubeError
from hamgr.kube.objects import Obj, name_of, uid_of
from hamgr.resources.executor.agent import ActionContext
from hamgr.resources.executor.old_primary import OldPrimary, name_failover
from hamgr.resources.executor.sets import SAVED
from hamgr_agents.replication.gtid import BinlogState
from hamgr_agents.replication.instance_pod import DONOR, EXPORT
from hamgr_agents.replication.ledger import Entry, choose_entry
from hamgr_agents.replication.sidecar import Summary, ledger_entry
from hamgr_agents.replication.tending import State
from hamgr_agents.set_agent.access import SetAccess
from hamgr_agents.set_agent.init_container import preparation_variable, replaced_by
from hamgr_agents.sql import said
from hamgr_agents.timers import Since

_LEDGER_S = 30.0  # the pause before asking a sidecar again that has not answered
_BUSY_S = 10.0  # how long a silent sidecar is assumed to be writing the ledger


class DivergenceLedger:
    """Requests and caches entries of the divergence ledger."""

    def __init__(self, servers: SetAccess, since: Since) -> None:
        self._servers = servers
        self._since = since
        self._guard = threading.Lock()
        # By instance and kind of file: the last file, its summary, and when that expires.
        self._summaries: dict[tuple[str, bool], tuple[str, Summary, float]] = {}
        self._diverged: dict[str, Entry] = {}  # by instance: the last entry for its errant transactions

    def report_entries(self, ctx: ActionContext, state: State, key: str) -> dict[str, str] | None:
        """Return the attributes that report the ledger of a replica that is kept out, or of a replaced primary.

        Return None while a file is being written, which a restart would cut short.
        """
        pod = next(self._servers.list_pods(ctx, ctx.number or 0), None)
        if pod is None:
            return {}
        files: dict[str, Summary] = {}
        attributes: dict[str, str] = {}
        if term := replaced_by(pod).partition("@")[0]:
            name = f"replaced-{term}"
            if (summary := self._summarize(ctx, pod, key, name)) is None:
                return None
            files[name] = summary
            if summary.count is not None:
                found = OldPrimary(name_failover(ctx.instance, int(term)), summary.count, _export_command(pod, [name]))
                attributes |= found.to_attributes(ctx.instance)
        if state.errant:
            with self._guard:
                own = choose_entry(self._diverged.get(ctx.instance), uid_of(pod), state.errant, ctx.clock())
                self._diverged[ctx.instance] = own
            if (summary := self._summarize(ctx, pod, key, own.name, state.primary_state.joined(own.before))) is None:
                return None
            files[own.name], own.written = summary, summary.count is not None
        if texts := {name: summary.text for name, summary in files.items() if summary.text}:
            command = _export_command(pod, list(texts))
            export = f". To export each of them once: `{command}`" if command else ""
            attributes[f"{SAVED}{ctx.instance}"] = "; ".join(texts.values()) + export
        return attributes

    def _summarize(
        self, ctx: ActionContext, pod: Obj, key: str, name: str, beyond: BinlogState | None = None
    ) -> Summary | None:
        """Return `ledger_entry`, cached. A sidecar that fails counts as having no such file, and is asked again."""
        slot, file = (ctx.instance, beyond is None), f"{name} of pod {uid_of(pod)}"
        with self._guard:
            cached, known, until = self._summaries.get(slot, ("", Summary(), 0.0))
        if cached == file and until > ctx.clock():
            return known
        silent = f"the sidecar has not reported on {file}"
        try:
            summary, until = ledger_entry(self._servers.reach_sidecar(ctx, pod, key), name, beyond), inf
            self._since(silent, False)
        except (OSError, ValueError, KeyError, KubeError) as error:
            if isinstance(error, TimeoutError) and self._since(silent, True) < _BUSY_S:
                return None
            ctx.log.warning("ledger_not_read", error=said(error))
            summary, until = Summary(), ctx.clock() + _LEDGER_S
        if summary is not None:
            with self._guard:
                self._summaries[slot] = file, summary, until
        return summary


def _export_command(pod: Obj, names: list[str]) -> str:
    """Return the command that prints these files as SQL, or "" for an earlier release's pod, which has none."""
    if not preparation_variable(pod, EXPORT):
        return ""
    script = f"{preparation_variable(pod, 'HAMGR_DATA')}/hamgr-export.sh"
    return f"kubectl exec -n {pod['metadata']['namespace']} {name_of(pod)} -c {DONOR} -- sh {script} {' '.join(names)}"
