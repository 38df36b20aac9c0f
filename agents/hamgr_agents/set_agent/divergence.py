"""Have an instance's sidecar save the transactions that the set went on without."""

from __future__ import annotations

from dataclasses import replace
from math import inf

from hamgr.executor.agent import ActionContext
from hamgr.kube.errors import KubeError
from hamgr.kube.objects import Obj, uid_of
from hamgr.kube.pods import address_of
from hamgr_agents.replication.instance_pod import certificates_of
from hamgr_agents.replication.ledger import Entry, entry_for
from hamgr_agents.replication.sidecar import Sidecar, ledger_entry
from hamgr_agents.replication.tending import State
from hamgr_agents.set_agent.access import Cached, SetAccess
from hamgr_agents.set_agent.init_container import replaced_by
from hamgr_agents.set_agent.parameters import copy_port_of
from hamgr_agents.sql import authorities, said

_LEDGER_S = 30.0  # until a sidecar that has not answered is asked again
_BUSY_S = 10.0  # for which a sidecar that does not answer is taken to be writing the ledger


class DivergenceLedger(SetAccess):
    """Requests and caches entries of the divergence ledger."""

    def __init__(self) -> None:
        super().__init__()
        self._ledger: dict[str, tuple[str, Cached]] = {}  # instance: the entry that was asked for last
        self._diverged: dict[str, Entry] = {}  # instance: the last entry of what it has written itself

    def _read_ledger(self, ctx: ActionContext, state: State, key: str) -> str | None:
        """What the divergence ledger has of a replica that is kept out, or of a master that was replaced; empty:
        nothing, or it cannot be told. None: it is being written, which a restart would cut short."""
        pod = next(self._running(ctx, ctx.number or 0), None)
        if pod is None or not (state.apart or replaced_by(pod)):
            return ""
        name = f"replaced-{replaced_by(pod).partition('@')[0]}"
        own, beyond = None, None
        with self._guard:
            if state.apart:
                own = entry_for(self._diverged.get(ctx.instance), uid_of(pod), state.apart, ctx.clock())
                self._diverged[ctx.instance], name, beyond = own, own.name, state.masters.joined(own.before)
            of, known = self._ledger.get(ctx.instance, ("", Cached("", 0.0)))
        if of == name and known.until > ctx.clock() and (own is None or own.written is not None):
            return known.value
        silent = f"the sidecar of pod {uid_of(pod)} has not reported on {name}"
        try:
            entry = ledger_entry(self._sidecar(ctx, pod, key), name, beyond)
            self._since(silent, False)
            if entry is None:
                return None
            known = Cached(entry, inf)
        except (OSError, ValueError, KeyError, KubeError) as error:
            if isinstance(error, TimeoutError) and self._since(silent, True) < _BUSY_S:
                return None
            ctx.log.warning("ledger_not_read", error=said(error))
            known = Cached("", ctx.clock() + _LEDGER_S)
        with self._guard:
            self._ledger[ctx.instance] = name, known
            if own is not None:
                own.written = known.until == inf
        return known.value

    def _sidecar(self, ctx: ActionContext, pod: Obj, key: str) -> Sidecar:
        """Raises as `secret_value`."""
        plain, secret = Sidecar(address_of(pod), copy_port_of(ctx), key), certificates_of(pod)
        if not secret:
            return plain
        ca, *identity = (self.secret_value(ctx, secret, name) for name in ("ca.crt", "tls.crt", "tls.key"))
        return replace(plain, ca=authorities(ca), identity="\n".join(identity))
