"""Runs the work for resources that no plan orders: parking, the care of disks, pulls of images and the sets' guard."""

from collections.abc import Callable, Iterator

from hamgr.api.status import Finding
from hamgr.cluster.cluster import Cluster
from hamgr.cluster.image_pulls import Images
from hamgr.resources.disks.care import DiskCare
from hamgr.resources.executor.operations import OpResult
from hamgr.resources.set_guard.watch import SetWatch
from hamgr.resources.standby.parking import Parking
from hamgr.threads.part import PartGroup


class ResourceCare(PartGroup):
    """Used by the control thread alone."""

    def __init__(
        self,
        *,
        cluster: Cluster,
        parking: Parking,
        disk_care: DiskCare,
        sets: SetWatch,
        images: Images,
        has_file: Callable[[], bool],
        is_idle: Callable[[], bool],
        renew_lead: Callable[[], object],
    ) -> None:
        """has_file: whether the store has had a cluster file, usable or not. is_idle: whether nothing is under way."""
        super().__init__([sets.guard])
        self._cluster = cluster
        self._parking = parking
        self._disk_care = disk_care
        self._sets = sets
        self._images = images
        self._has_file = has_file
        self._is_idle = is_idle
        self._renew_lead = renew_lead

    def tend(self) -> bool:
        """Each step can take long in a large cluster, so the lead is renewed after each. Raises StoreError."""
        for step in self._list_steps():
            step()
            self._renew_lead()
        return super().tend()

    def _list_steps(self) -> Iterator[Callable[[], object]]:
        if self._has_file():  # the default file is no reason to release a claim or a pod
            yield self._parking.clear_the_way
            yield self._parking.warm_up
            yield self._parking.park_during_detach
            yield self._parking.keep_together
            yield self._parking.advance
            yield self._disk_care.advance
        yield self._pull_images
        yield self._update_guard

    def _pull_images(self) -> None:
        """Pull nothing during a failover, because a kubelet usually pulls one image at a time."""
        if self._is_idle() and self._cluster.configuration is not None:
            self._images.look(self._parking.pods_to_pull_for)

    def _update_guard(self) -> None:
        self._sets.advance(has_file=self._has_file())

    def take_change(self) -> bool:
        """Return whether the guard's findings have changed since the last call."""
        return self._sets.take_news()

    def list_parking_findings(self) -> Iterator[Finding]:
        return self._parking.findings()

    def look_before_starts(self) -> None:
        """End a rolling restart whose template has failed, before the round plans its next start."""
        self._disk_care.look_before_starts()

    def note_result(self, result: OpResult) -> None:
        self._parking.note_result(result)

    def note_template_history(self, instance: str, value: object) -> None:
        """Take over what an agent has stored about an instance's templates."""
        self._disk_care.note_template_history(instance, value)
