"""Tells the others how this machine is: `hosts/NODE`, on the member's lease, so that it goes when nobody looks."""

from __future__ import annotations

import http.client
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from urllib.parse import urlsplit

import structlog

from hamgr.kube.host import HostView, leftovers, look_at_disk, mounted_volumes
from hamgr.store.errors import StoreError
from hamgr.store.membership import HOSTS
from hamgr.store.store import Leased, Store

_LOOK_S = 1.0
_ANSWER_S = 2.0
SILENCE_S = 10.0
"""A kubelet that is restarted is back sooner."""

log = structlog.get_logger(__name__)


class KubeletWatch:
    """Since when the kubelet does not answer. One that never has, may listen nowhere: it is never called silent."""

    def __init__(self, url: str, clock: Callable[[], float] = time.monotonic) -> None:
        """url: of its healthz; empty: it is not asked."""
        self._url = url
        self._clock = clock
        self._answered_at: float | None = None

    def trouble(self) -> str:
        """Ask it; what is wrong once it has not answered for `SILENCE_S`, as `HostView.kubelet` has it."""
        if not self._url:
            return ""
        began = self._clock()
        if answers(self._url):
            self._answered_at = began
        silent = self._answered_at is not None and self._clock() - self._answered_at >= SILENCE_S
        return "it does not answer the hamgrd beside it" if silent else ""


def answers(url: str) -> bool:
    """Whether the kubelet says at its healthz that it is well. Never raises."""
    parts = urlsplit(url)
    connection = http.client.HTTPConnection(parts.hostname or "127.0.0.1", parts.port, timeout=_ANSWER_S)
    try:
        connection.request("GET", parts.path)
        return connection.getresponse().status == http.client.OK
    except (OSError, http.client.HTTPException):
        return False
    finally:
        connection.close()


class DiskWatch:
    """Looks at the disks in a thread of its own: a file system that hangs holds up nothing else."""

    def __init__(self, mountinfo: Path, kubelet_dir: Path) -> None:
        self._mountinfo = mountinfo
        self._kubelet_dir = kubelet_dir
        self._found = HostView(unseen="its first look has not ended")
        self._thread: threading.Thread | None = None

    def found(self) -> HostView:
        """Disks and leftovers as they were at the last look; the next look begins."""
        if self._thread is None or not self._thread.is_alive():
            self._thread = threading.Thread(target=self._look, name="disks", daemon=True)
            self._thread.start()
            self._thread.join(_LOOK_S / 2)
        return self._found

    def _look(self) -> None:
        found, unseen = {}, ""
        try:
            table = self._mountinfo.read_text(encoding="utf-8", errors="surrogateescape")
            left = leftovers(self._kubelet_dir, table)
        except OSError as error:
            self._found = HostView(unseen=_why(error))
            return
        for pv, path, options in mounted_volumes(table):
            try:
                view = look_at_disk(path, options)
            except PermissionError as error:
                unseen = _why(error)
            except OSError:  # unmounted meanwhile
                continue
            else:
                if view.trouble:
                    found[pv] = view
        self._found = HostView(disks=found, leftovers=left, unseen=unseen)


def _why(error: OSError) -> str:
    return f"{error.filename}: {error.strerror}"


class HostReporter:
    """Writes down whatever changes. One thread."""

    def __init__(
        self,
        store: Store,
        node: str,
        lease: Callable[[], int],
        kubelet: KubeletWatch,
        disks: DiskWatch,
        blind: Callable[[], bool],
    ) -> None:
        """lease: the member's, 0 while this node is none. blind: whether we have lost sight of the API server."""
        self._store = store
        self._key = HOSTS + node
        self._lease = lease
        self._kubelet = kubelet
        self._disks = disks
        self._blind = blind
        self._said: tuple[int, object] | None = None
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._serve, name="host", daemon=True)

    def start(self) -> None:
        """Begin to look; etcd's troubles are waited out."""
        self._thread.start()

    def stop(self) -> None:
        """End the thread; the entry goes with the member's lease."""
        self._stop.set()
        self._thread.join(timeout=5)

    def _serve(self) -> None:
        while not self._stop.is_set():
            try:
                self._look()
            except StoreError as error:
                log.info("host_not_reported", error=str(error))
            except Exception:
                log.exception("host_look_failed")
            self._stop.wait(_LOOK_S)

    def _look(self) -> None:
        self._tell(replace(self._disks.found(), kubelet=self._kubelet.trouble(), blind=self._blind()))

    def _tell(self, view: HostView) -> None:
        """What is free on a full disk changes all the time: news is only which disks are in what trouble."""
        lease = self._lease()
        disks = {pv: (disk.full, disk.read_only) for pv, disk in view.disks.items()}
        essence = (view.kubelet, disks, view.leftovers, view.blind, view.unseen)
        if not lease or self._said == (lease, essence):
            return
        self._store.transact(puts={self._key: Leased(view.to_json(), lease)})
        self._said = (lease, essence)
