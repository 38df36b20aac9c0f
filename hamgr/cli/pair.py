"""`hamgr.resources.adoption.pair.Pair` for programs written for 0.4.0."""

from __future__ import annotations

from hamgr.cli.store_leader import StoreLeader
from hamgr.resources.adoption import pair
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.pairing import Pairing
from hamgr.store.store import Store


class Pair(pair.Pair):
    leader: StoreLeader

    def __init__(self, store: Store, handover: Handover, pairing: Pairing) -> None:
        super().__init__(StoreLeader(store), handover, pairing)

    @property
    def store(self) -> Store:
        return self.leader.store

    @property
    def origin(self) -> str:
        return f"replicate {self.handover.workload} -n {self.handover.workload.namespace}"

    def has_begun(self) -> bool:
        return any(marks.copy for marks in self.read_marks().values())

    def forget_record(self) -> None:
        self.leader.forget_set(self.pairing.server)

    def await_primary(self) -> None:
        self.handover.wait(self.find_unpromoted)
