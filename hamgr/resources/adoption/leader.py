"""What a change of mode needs of hamgr's leader and its store. The command line provides it."""

from collections.abc import Collection, Mapping
from typing import Any, NamedTuple, Protocol

from hamgr.api.requests import Diagnosis, Done, Request, Switchover
from hamgr.api.status import StatusDoc
from hamgr.clusterfile.load import ClusterFile


class ClusterText(NamedTuple):
    """A cluster file as written and as parsed. is_applied: False for the empty one that stands in for none."""

    text: str
    file: ClusterFile
    is_applied: bool = True


class FileChanged(Exception):
    """The cluster file was not written, because somebody else has changed it since it was read."""


class Leader(Protocol):
    """All methods raise StoreError, and the command line's own error for a refusal."""

    @property
    def cluster(self) -> str: ...

    def read_file(self) -> ClusterText: ...

    def check_file(self, text: str, name: str) -> ClusterText:
        """Refuse a file that could not be applied. name: what messages call it."""

    def require_own_file(self) -> None:
        """Refuse if the cluster file is kept in a ConfigMap."""

    def write_file(self, before: str, after: str, origin: str, released: tuple[str, str] | None = None) -> None:
        """Raise FileChanged if the applied file is no longer `before`. origin, released: for its history."""

    def is_in_history(self, resource: str) -> bool:
        """Return whether the applied file or an earlier one has this resource."""

    def read_status(self) -> StatusDoc: ...

    def read_versions(self) -> Mapping[str, str]:
        """Return the version of each running hamgrd, by node."""

    def has_resource_records(self) -> bool: ...

    def read_set_record(self, server: str) -> Mapping[str, Any] | None: ...

    def forget_set(self, server: str) -> None: ...

    def find_holder(self, namespace: str, names: Collection[str]) -> str:
        """Return "RESOURCE on NODE" if one is on record as active with one of these claims or workloads."""

    def ask[A](self, request: Request[A]) -> A: ...

    def inform(self, request: Request[Done]) -> None:
        """Ask for something that only goes into a record. A failure is reported, and not raised."""

    def diagnose(self, text: str = "") -> Diagnosis:
        """Run the doctor's checks on a cluster file, or on the applied one."""

    def switch_over(self, order: Switchover) -> None:
        """Return once the set is whole again."""
