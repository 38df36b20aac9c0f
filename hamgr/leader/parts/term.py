"""What the parts of a session are built from."""

from collections.abc import Callable
from dataclasses import dataclass

from hamgr.api.status import StatusDoc
from hamgr.cluster.settings import ControllerSettings
from hamgr.leader.assembly import Assembly
from hamgr.leader.background import Background
from hamgr.leader.deps import ControllerDeps
from hamgr.leader.round import Leader
from hamgr.store.leadership import Leadership
from hamgr.store.shared import StoredRecord


@dataclass(frozen=True, slots=True)
class Term:
    """Only the builders and the lineup see this. A part gets the few things from it that it uses.

    The three questions may be asked only once the session has begun.
    """

    settings: ControllerSettings
    deps: ControllerDeps
    leadership: Leadership
    background: Background
    assembly: Assembly
    wake: Callable[[], None]  # has the leader make a round
    is_idle: Callable[[], bool]  # whether nothing is under way, and nothing has to be decided
    has_file: Callable[[], bool]  # whether the store has had a cluster file, usable or not
    get_status: Callable[[], StatusDoc | None]  # the last one published; None while the lead is in doubt

    @property
    def leader(self) -> Leader:
        return self.assembly.leader

    @property
    def cluster_name(self) -> str:
        return self.deps.executor_deps.cluster

    def open_record(self, key: str) -> StoredRecord:
        """Return a key of the store that only the leader can write. Nothing is read yet."""
        return StoredRecord(self.deps.store, self.leadership, key)
