"""Cache the passwords and certificates that a set reads from Secrets and ConfigMaps."""

import threading
from collections.abc import Callable
from dataclasses import dataclass, replace
from math import inf

from hamgr.kube.errors import NotFound, Unavailable
from hamgr.resources.executor.agent import PREVIEW, ActionContext
from hamgr_agents.observation import access, is_blind
from hamgr_agents.passwords import PasswordSource

type Fetch = Callable[[ActionContext, PasswordSource], str]

_SECRET_S = 10.0  # how long a password is cached
_SECRET_AGAIN_S = 1.0  # the timeout for reading it again; writes may wait meanwhile


@dataclass(frozen=True, slots=True)
class Cached:
    value: str
    until: float


class KeyCache:
    def __init__(self) -> None:
        self._guard = threading.Lock()
        self._absent_keys: dict[tuple[str, str], float] = {}  # when each missing key is looked for again
        self._passwords: dict[tuple[str, str], Cached] = {}

    def read(self, ctx: ActionContext, source: PasswordSource, fetch: Fetch) -> str:
        """Return a key's value, cached because a set asks each second. Without the API server the last one stays."""
        if ctx.meta.get(PREVIEW) == "true":  # the user may just have corrected it
            return fetch(ctx, source)
        kind = "ConfigMap" if source.config_map else "Secret"
        where = (f"{kind} {ctx.text('namespace')}/{source.config_map or source.secret}", source.key)
        with self._guard:
            known = self._passwords.get(where)
        if known is not None and (known.until > ctx.clock() or is_blind(ctx)):
            return known.value
        is_new = known is None and where not in self._absent_keys
        asking = ctx if is_new else replace(ctx, kube=access(ctx).kube.within(_SECRET_AGAIN_S))
        if self._absent_keys.get(where, -inf) > ctx.clock() or (where in self._absent_keys and is_blind(ctx)):
            raise KeyError(f"{where[0]} has no key {source.key}")
        try:
            value = fetch(asking, source)
            self._absent_keys.pop(where, None)
        except KeyError:  # usual with envFrom, where each Secret and ConfigMap is tried
            if known is None:
                self._absent_keys[where] = ctx.clock() + _SECRET_S
            raise
        except NotFound:
            if known is None and source.config_map:  # an optional one in envFrom must not hide a Secret's password
                self._absent_keys[where] = ctx.clock() + _SECRET_S
            raise
        except Unavailable:
            if where in self._absent_keys:  # the search goes on to the source that has the key
                raise KeyError(f"{where[0]} has no key {source.key}") from None
            if known is None:
                raise
            value = known.value
        with self._guard:
            self._passwords[where] = Cached(value, ctx.clock() + _SECRET_S)
        return value
