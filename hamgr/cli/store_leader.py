"""The leader and its store, as the changes of mode in `hamgr.resources.adoption` use them."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from hamgr.api.exits import Exit
from hamgr.api.requests import Diagnose, Diagnosis, Done, ForgetSet, Request, Switchover
from hamgr.api.status import StatusDoc
from hamgr.cib import history
from hamgr.cli.change import Change, check_file
from hamgr.cli.cluster_file import read_valid
from hamgr.cli.exits import CommandError
from hamgr.cli.leader_client import DIAGNOSIS_S, ask_through, inform
from hamgr.cli.live import read_live
from hamgr.cli.name_check import published
from hamgr.cli.output import TEXT
from hamgr.cli.revisions import require_ours, write
from hamgr.cli.switching import switch
from hamgr.cli.typed_workload import remember_typed
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.homes import HOMES
from hamgr.cluster.state import SETS
from hamgr.resources.adoption.leader import ClusterText, FileChanged
from hamgr.store import revisions
from hamgr.store.membership import MEMBERS, members_of
from hamgr.store.store import Store


class _Overtaken(CommandError, FileChanged):
    def __init__(self) -> None:
        super().__init__("somebody has changed the cluster file meanwhile: run the command again", Exit.UNAVAILABLE)


@dataclass(frozen=True, slots=True)
class StoreLeader:
    """Implements `hamgr.resources.adoption.leader.Leader`."""

    store: Store

    @property
    def cluster(self) -> str:
        return self.store.config.cluster

    def read_file(self) -> ClusterText:
        revision = revisions.current(self.store)
        text = self.read_text(revision)
        return ClusterText(text, read_valid(text, "the cluster file"), revision is not None)

    def read_text(self, revision: revisions.Revision | None) -> str:
        return revision.text if revision else f'cluster: "{self.cluster}"\n'

    def check_file(self, text: str, name: str) -> ClusterText:
        return ClusterText(text, check_file(Change(text, name)))

    def require_own_file(self) -> None:
        require_ours(self.store)

    def write_file(self, before: str, after: str, origin: str, released: tuple[str, str] | None = None) -> None:
        revision = revisions.current(self.store)
        if self.read_text(revision) != before:
            raise _Overtaken
        try:
            write(self.store, revision, after, origin, released)
        except CommandError as error:  # its only one
            raise _Overtaken from error

    def is_in_history(self, resource: str) -> bool:
        entry = re.compile(rf"""\bid["']?: *["']?{re.escape(resource)}(?![\w-])""")
        return any(entry.search(revision.text) for revision in revisions.history(self.store))

    def read_status(self) -> StatusDoc:
        return published(self.store)

    def read_versions(self) -> Mapping[str, str]:
        return {node: member.version for node, member in members_of(self.store.read(MEMBERS)).items()}

    def has_resource_records(self) -> bool:
        return bool((homes := self.store.get(HOMES)) and homes.value)

    def read_set_record(self, server: str) -> Mapping[str, Any] | None:
        if (entry := self.store.get(SETS + server)) is None:
            return None
        return entry.value if isinstance(entry.value, dict) else {}

    def forget_set(self, server: str) -> None:
        self.ask(ForgetSet(server))

    def find_holder(self, namespace: str, names: Collection[str]) -> str:
        held = {(namespace, name) for name in names}
        for state in read_live(self.store).cib().node_states:
            for entry in filter(history.is_active, state.resources):
                if holdings_of(entry.started).exclusive & held:
                    return f"{entry.id} on {state.name}"
        return ""

    def ask[A](self, request: Request[A]) -> A:
        return ask_through(self.store, request)

    def inform(self, request: Request[Done]) -> None:
        inform(self.store, request)

    def diagnose(self, text: str = "") -> Diagnosis:
        return ask_through(self.store, Diagnose(text), DIAGNOSIS_S)

    def switch_over(self, order: Switchover) -> None:
        if owner := published(self.store).find_owner(order.resource):
            remember_typed(owner)
        switch(self.store, order, TEXT)
