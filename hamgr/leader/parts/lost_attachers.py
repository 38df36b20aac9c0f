"""Tells the chores that replace a CSI attacher which nodes are fenced."""

from collections.abc import Callable, Iterable

from hamgr.protect.upkeep.attacher_lease import AttacherLease
from hamgr.protect.upkeep.pod_replacement import AttacherReplacement
from hamgr.threads.part import Part


class LostAttachers(Part):
    """An attacher's pod on a fenced node is replaced only once its Lease no longer waits to be released."""

    def __init__(
        self,
        list_fenced_nodes: Callable[[], Iterable[str]],
        lease: AttacherLease | None,
        replacement: AttacherReplacement,
    ) -> None:
        self._list_fenced_nodes = list_fenced_nodes
        self._lease = lease
        self._replacement = replacement

    def tend(self) -> bool:
        lost = sorted(self._list_fenced_nodes())
        if self._lease is not None:
            self._lease.note_lost(lost)
            lost = [node for node in lost if not self._lease.is_release_ahead(node)]
        self._replacement.note_lost(lost)
        return False
