"""Keeps the right cluster file in force: the applied one, or the default file if only workloads are protected."""

from collections.abc import Callable, Iterable, Mapping

import structlog

from hamgr.alerts.sender import AlertSender
from hamgr.cluster.default_file import make_default_text
from hamgr.cluster.settings import ControllerSettings
from hamgr.clusterfile.build.alerts import built_alert
from hamgr.clusterfile.load import ClusterFile, ConfigError, load_yaml
from hamgr.fencing.fencer.level_table import cluster_file_levels
from hamgr.leader.round import Leader
from hamgr.leader.status.report import Reporter
from hamgr.resources.executor.registry import Registry
from hamgr.resources.given_back import GivenBack
from hamgr.store.revisions import CONFIG
from hamgr.store.store import Store
from hamgr.store.values import Snapshot

log = structlog.get_logger(__name__)


class AppliedFile:
    """Used by the control thread alone. exists: whether the store has had a cluster file, usable or not."""

    def __init__(
        self,
        *,
        settings: ControllerSettings,
        store: Store,
        agents: Registry,
        alerts: AlertSender | None,
        leader: Leader,
        given_back: GivenBack,
        reporter: Reporter,
        wake_copier: Callable[[], None],
        follow_namespaces: Callable[[Iterable[str]], None],
    ) -> None:
        """wake_copier: has the file's copy in Kubernetes updated. follow_namespaces: gets those of the resources."""
        self._presets = settings.presets
        self._store = store
        self._agents = agents
        self._alerts = alerts
        self._leader = leader
        self._given_back = given_back
        self._reporter = reporter
        self._wake_copier = wake_copier
        self._follow_namespaces = follow_namespaces
        self._revision = 0  # the store's, of the file that was read last
        self.exists = False

    def begin(self, snapshot: Snapshot) -> None:
        """Take over the file at the start of a session. Without one, the presets alone say who gets alerts."""
        self._load(snapshot)
        if self._leader.cluster.file is None and self._alerts is not None:
            self._alerts.configure(map(built_alert, self._presets.section.alerts))

    def refresh(self) -> None:
        """Read the file from the store, and put it in force if it has changed. Raises StoreError."""
        snapshot = self._store.read(CONFIG)
        entry = snapshot.entries.get(CONFIG)
        if entry is None or entry.mod_revision == self._revision:
            return
        self._load(snapshot)
        self._leader.resources.transitions.note_configuration()
        self._reporter.expedite()

    def honor_releases(self) -> None:
        """Load the file again if a workload was released without a leader. Raises StoreError."""
        if self._given_back.have_marks_changed():
            self._load(self._store.read(CONFIG))
            self._leader.resources.transitions.note_configuration()

    def fall_back_to_default(self, cluster_name: str) -> None:
        """Put the default file in force if there is no other. Protected workloads need no more than that."""
        if self._leader.cluster.file is not None or self.exists:
            return
        if self._leader.cluster_state.homes:  # the default file would stop the resources of a deleted one
            return
        text = make_default_text(cluster_name)
        self._put_in_force(load_yaml(text, "the default cluster file", self._agents.specs(), cluster_file_levels()))
        self._leader.resources.transitions.reschedule("a workload is protected")

    def _load(self, snapshot: Snapshot) -> None:
        """A file that this version cannot read leaves the last one in force."""
        entry = snapshot.entries.get(CONFIG)
        self._revision = 0 if entry is None else entry.mod_revision
        if entry is None:
            return
        self.exists = True
        applied = snapshot.value(CONFIG)
        if not isinstance(applied, Mapping):
            self._reporter.trouble = "its key in etcd holds no document: `hamgr apply -f FILE` rewrites it"
            return
        try:
            file = self._parse(str(applied.get("text", "")))
        except (ConfigError, LookupError, ValueError, TypeError, RecursionError) as error:
            log.error("configuration_unusable", error=str(error))
            self._reporter.trouble = str(error)
            return
        self._reporter.trouble = ""
        self._reporter.applied(applied)
        self._wake_copier()
        self._put_in_force(file)
        self._follow_namespaces(self._leader.cluster.namespaces)

    def _parse(self, text: str) -> ClusterFile:
        """Return the file without the workloads that were released."""
        agents = self._agents.specs()
        return self._given_back.load(
            text, lambda kept: load_yaml(kept, "the applied cluster file", agents, cluster_file_levels())
        )

    def _put_in_force(self, file: ClusterFile) -> None:
        file = file.with_presets(self._presets)
        self._leader.configure(file)
        if self._alerts is not None:
            self._alerts.configure(file.to_live_cib().alerts)
