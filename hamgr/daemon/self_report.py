"""What hamgrd tells people about hamgr itself: that it sees no leader, that it stops for good, that it still works."""

import threading
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import partial
from math import inf
from pathlib import Path

import structlog

from hamgr.alerts.message import describe_hamgr
from hamgr.alerts.sender import AlertSender
from hamgr.api.incident import text_of
from hamgr.api.published import STOPPED
from hamgr.daemon.no_leader import UNLED_S, NoLeaderAlert, find_memory_file
from hamgr.daemon.presets import load_presets
from hamgr.daemon.settings import Settings
from hamgr.kube.errors import KubeError
from hamgr.kube.gateway import Kube
from hamgr.leader.signals.status_map import publish_stop
from hamgr.store.errors import CompareFailed, EtcdFull, StoreError
from hamgr.store.leadership import LEADER, Leadership, name_holder
from hamgr.store.membership import MEMBERS
from hamgr.store.revisions import CONFIG
from hamgr.store.store import Store
from hamgr.store.values import Entry
from hamgr.threads.chore import Chore

PING_EVERY_S = 60.0
_LOOK_S = 5.0
_LOOK_WHILE_LED_S = 10.0
_ROUND_S = 5.0  # a leader whose last round began longer ago does not ping
_TOGETHER_S = 10.0  # hamgrds that stop within this time send one message
_SILENT_S = 5.0  # a store that has not answered for longer is not waited for at the stop
_FULL_S = 30.0  # etcd counts as full for so long after it has refused a write
_ALARMS = {"FULL": "hamgr's Secret is nearly full"}

log = structlog.get_logger(__name__)


class SelfReport:
    """Lasts as long as the process, so that it also speaks for a hamgrd that cannot start. Thread-safe."""

    def __init__(self, settings: Settings, base: Path, sender: AlertSender, stop: threading.Event) -> None:
        """stop: is set when hamgrd is asked to stop."""
        self._stop = stop
        self.sender = sender
        self._settings = settings
        self._ping_url = settings.alerts.ping_url
        self._no_leader = NoLeaderAlert(sender, load_presets(settings, base), find_memory_file(settings))
        self._lock = threading.Lock()
        self._config_revision: int | None = None
        self._term = 0  # of the leader at the last look; 0: there was none
        self._refused_at = -inf  # when a full etcd last refused a write
        self._last_leader = ""  # the node that it has last seen leading
        self._has_led_lately: Callable[[], bool] = lambda: False

    def note_failed_start(self, error: Exception) -> None:
        with self._lock:
            if isinstance(error, EtcdFull):
                self._no_leader.note_full_etcd()
            else:
                self._no_leader.note_no_leader(lambda: f"its hamgrd cannot start: {error}")

    def begin(self, store: Store, leadership: Leadership) -> Callable[[], None]:
        """Watch the leader, and ping while this hamgrd is the leader. Return what ends both."""
        chores: list[Chore] = [_LeaderWatch(partial(self.look, store))]
        self._has_led_lately = lambda: store.clock() - leadership.kept_at < UNLED_S
        store.on_full = partial(self._note_refusal, chores[0])
        if self._ping_url:
            chores.append(Pinger(self.sender, self._ping_url, leadership, store.clock))
        for chore in chores:
            chore.begin()
        chores[0].wake()  # for the recipients

        def end() -> None:
            for chore in chores:
                chore.close()

        return end

    def _note_refusal(self, watch: Chore) -> None:
        self._refused_at = self.sender.now()
        if not self._no_leader.has_warned:
            watch.wake()

    def look(self, store: Store) -> bool:
        """Return whether there is a leader. One counts only at the second look: in a full store, no term lasts."""
        term_before, self._term = self._term, 0
        try:
            with store.reusing_reads():
                self._follow_recipients(store)
                leader = store.get(LEADER)
                node = name_holder(leader) if leader else ""
                stop = store.get(STOPPED) if node == self._settings.node else None
        except StoreError as error:
            with self._lock:
                self._no_leader.note_no_leader(partial(str, error))
            return False
        self._term = leader.create_revision if leader and node else 0
        self._last_leader = node or self._last_leader
        is_unled = not self._term or self._term != term_before
        was_refused = 0 <= self.sender.now() - self._refused_at < _FULL_S  # a leader may outlast that
        if was_refused or (is_unled and _is_etcd_full(store)):
            with self._lock:
                self._no_leader.note_full_etcd()
            return False
        if is_unled:
            with self._lock:
                self._no_leader.note_no_leader(partial(_explain_vacancy, store))
            return False
        with self._lock:
            self._no_leader.note_leader(node)
        if stop is not None:
            self._announce_return(store, stop)
        return True

    def say_goodbye(self, store: Store, kube: Kube | None) -> None:
        """Tell the recipients and the viewers if no other hamgrd runs.

        Call this after leaving the membership: of several that stop at once, the last to leave then finds no other.
        """
        if not self._stop.is_set():  # it starts again at once, as after a switch of profiles
            return
        node, now = self._settings.node, self.sender.now()
        try:
            if store.staleness_s() > _SILENT_S:
                raise StoreError("the store does not answer")
            if store.read(MEMBERS).entries:
                return
        except StoreError as error:
            # An uninstall takes the store away from all hamgrds at once, so the leader speaks for them.
            is_follower = self._last_leader not in ("", node) and not self._has_led_lately()
            if not (is_follower or self._no_leader.has_warned):
                text = f"hamgrd on {node} is stopping, and cannot tell whether another one runs: {error}"
                text += ". That is expected if you are uninstalling hamgr"
                self.sender.tell(describe_hamgr("stopping", text, "warning", node, now))
            return
        stop = {"node": node, "at": text_of(now)}
        try:
            before = store.get(STOPPED)
            if before is not None and _is_recent_stop_of_another(before, node, now):
                return
            store.compare_and_put(STOPPED, stop, before.mod_revision if before else 0)
        except CompareFailed:
            return  # another one says it at this moment
        except StoreError as error:
            log.warning("stop_not_recorded", error=str(error))
        text = f"the last hamgrd, on {node}, is stopping. Nothing fails over until hamgr runs again"
        self.sender.tell(describe_hamgr("stopping", text, "warning", node, now))
        if kube is not None:
            try:
                publish_stop(kube, self._settings.kubernetes.namespace, store, stop)
            except (KubeError, StoreError) as error:
                log.info("status_not_published", namespace=self._settings.kubernetes.namespace, error=str(error))

    def close(self, patience_s: float) -> None:
        """Send what waits, for so many seconds at most."""
        self.sender.close(patience_s)
        with self._lock:
            self._no_leader.note_delivery()

    def _follow_recipients(self, store: Store) -> None:
        known = self._config_revision
        # etcd need not send a large file to every node. The light store has sent it anyway, with the whole Secret.
        if known is not None and not store.config.in_kubernetes and store.transact(compares={CONFIG: known}).succeeded:
            return
        applied = store.get(CONFIG)
        self._config_revision = applied.mod_revision if applied else 0
        if self._config_revision != known:
            with self._lock:
                self._no_leader.note_cluster_file(applied.value if applied else None)

    def _announce_return(self, store: Store, stop: Entry) -> None:
        if store.transact(compares={STOPPED: stop.mod_revision}, deletes=(STOPPED,)).succeeded:
            node = self._settings.node
            text = f"hamgr runs again, and {node} is its leader"
            self.sender.tell(describe_hamgr("started", text, "info", node, self.sender.now()))


class Pinger(Chore):
    """Requests a URL every minute while this hamgrd leads and makes its rounds. The silence is the alarm."""

    pause_s = _LOOK_S

    def __init__(self, sender: AlertSender, url: str, leadership: Leadership, clock: Callable[[], float]) -> None:
        """clock: the one of `leadership`."""
        super().__init__()
        self._sender = sender
        self._url = url
        self._leadership = leadership
        self._clock = clock
        self._token = leadership.token
        self._pinged_at = -inf

    def run_once(self) -> None:
        now, token_before = self._clock(), self._token
        self._token = self._leadership.token
        is_steady = self._leadership.valid() and self._token == token_before
        is_working = now - self._leadership.kept_at < _ROUND_S
        if is_steady and is_working and now - self._pinged_at > PING_EVERY_S - self.pause_s / 2:
            self._pinged_at = now
            self._sender.ping(self._url)


class _LeaderWatch(Chore):
    pause_s = _LOOK_S

    def __init__(self, look: Callable[[], bool]) -> None:
        super().__init__()
        self._look = look

    def run_once(self) -> None:
        self.pause_s = _LOOK_WHILE_LED_S if self._look() else _LOOK_S


def _is_etcd_full(store: Store) -> bool:
    with suppress(StoreError):
        return not store.config.in_kubernetes and "NOSPACE" in store.alarms()
    return False


def _explain_vacancy(store: Store) -> str:
    try:
        alarms = store.alarms()
    except StoreError as error:
        return str(error)
    causes = [_ALARMS.get(name, f"etcd has raised the alarm {name}") for name in alarms]
    return ", and ".join(causes) or "the store answers, but no hamgrd stays the leader. Their logs say why"


def _is_recent_stop_of_another(stop: Entry, node: str, now: float) -> bool:
    with suppress(KeyError, TypeError, ValueError):
        age_s = now - datetime.fromisoformat(stop.value["at"]).timestamp()
        return bool(stop.value["node"] != node and abs(age_s) < _TOGETHER_S)
    return False
