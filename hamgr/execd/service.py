"""Puts the executor's parts together, and keeps its leases renewed."""

from __future__ import annotations

import fcntl
import threading
from collections.abc import Callable
from contextlib import ExitStack

import structlog

from hamgr.daemon.declaration import declare_executor
from hamgr.daemon.settings import Settings, SettingsError, seconds
from hamgr.execd.actions import Actions
from hamgr.execd.addresses import AddressLifetimes, has_lifetime
from hamgr.execd.helpers.cluster import ClusterAccess
from hamgr.execd.helpers.server import serve_helpers
from hamgr.execd.lanes import Lanes
from hamgr.execd.ledger import Ledger
from hamgr.execd.presence import PresenceKeeper
from hamgr.local.catalog import Catalog
from hamgr.local.protocol import CALLS, DECLARED, Presence
from hamgr.store.errors import StoreError
from hamgr.store.store import Store
from hamgr.store.values import difference

_RENEW_S = 0.8

log = structlog.get_logger(__name__)


def serve(settings: Settings, store: Store, boot_id: str, stop: threading.Event, on_alive: Callable[[], None]) -> None:
    """Run until `stop` is set and running actions have ended. Raises SettingsError, StoreError, OSError."""
    section, node = settings.executor, settings.node
    runtime, helpers = section.runtime_dir, section.state_dir / "bin"
    runtime.mkdir(mode=0o700, parents=True, exist_ok=True)
    with ExitStack() as stack:
        try:
            fcntl.flock(stack.enter_context((runtime / "lock").open("a")), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise SettingsError(f"another hamgr-execd is using {runtime}") from None
        ledger, addresses = Ledger(runtime / "instances", boot_id), AddressLifetimes(store, node)
        for instance in ledger.list_all():
            if has_lifetime(instance.call) and instance.serves:
                addresses.hold(instance.call)
        stack.enter_context(serve_helpers(ClusterAccess(store, node, boot_id), runtime / "socket", helpers))
        actions = Actions(section.agents, Catalog(section.ocf_root, section.init_dir), helpers, ledger, addresses)
        lanes = Lanes(store, node, boot_id, runtime / "instances", actions.perform)
        declare_executor(store, settings, boot_id)
        calls = store.read(f"{CALLS}{node}/")
        lanes.take(difference({}, calls.entries))
        stack.callback(store.watch(calls, lambda changes, _revision: lanes.take(changes)).stop)
        presence = PresenceKeeper(store, node, round(seconds(settings.times.member_ttl)))
        closer = threading.Thread(target=_close_after, args=(stop, lanes), daemon=True)
        closer.start()
        while closer.is_alive():
            try:
                presence.renew(Presence(boot_id, any(instance.serves for instance in ledger.list_all())))
                addresses.renew()
                if store.resets and store.get(DECLARED + node) is None:  # etcd was restored
                    declare_executor(store, settings, boot_id)
            except (StoreError, OSError) as error:
                log.warning("renewal_failed", error=str(error))
            on_alive()
            closer.join(_RENEW_S)


def _close_after(stop: threading.Event, lanes: Lanes) -> None:
    stop.wait()
    lanes.close()
