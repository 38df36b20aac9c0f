"""What the leader knows and has written down: node states with their histories, the nodes' standing, overrides.

Memory and etcd hold the same. Every change here is queued for etcd at once, and the controller carries out no action
before that queue is empty: *recorded before acted upon* is what lets the next leader go on from any point.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from operator import attrgetter
from typing import Any, TypeGuard

from hamgr.api.events import Event
from hamgr.api.published import DOWNTIMES
from hamgr.cib import history
from hamgr.cib.model import Cib, NodeState
from hamgr.cib.transition import GraphAction
from hamgr.cib.typed import checked
from hamgr.cluster import homes
from hamgr.cluster.downtimes import Downtimes
from hamgr.cluster.homes import HOMES, Homes
from hamgr.cluster.membership import MembershipState
from hamgr.cluster.memo import Memo
from hamgr.cluster.node_rules import MISMATCH, NodeRule, read_bars
from hamgr.cluster.overrides import Overrides
from hamgr.cluster.records import Records
from hamgr.cluster.removal import leaving
from hamgr.cluster.storage_times import STORAGE_TIMES, Samples, read_samples
from hamgr.cluster.stored_map import StoredMap
from hamgr.lazy_log import LazyLog
from hamgr.store.errors import StoreUnavailable
from hamgr.store.leadership import Leadership
from hamgr.store.revisions import CONFIG_OWNER
from hamgr.store.upgrade import list_state_changes, read_standing
from hamgr.store.values import Json, Snapshot, encode

STATE = "state/"
NODES = "state/nodes/"
HISTORY = "state/history/"
META = "state/meta"
OVERRIDES = "state/overrides"
NODE_RULES = "state/node-rules"
BARS = "state/bars"
OUTAGES = "state/outages/"
LEDGERS = "state/ledgers/"
FIRST_STARTS = "state/first-starts/"
ADOPTED = "state/adopted/"
UNCONFIRMED = "state/unconfirmed/"
OPEN_PORTS = "state/open-ports/"
SETS = "state/sets/"
TEMPLATES = "templates/"  # outside of STATE: large, and they may hold literal passwords
"""Followed by the primitive of a globally-unique clone: what its instances have on record together, by their agent."""

_BATCH = 100  # keys a transaction, below etcd's limit
_BATCH_BYTES = 1_000_000  # etcd takes 1.5 MB

log = LazyLog(__name__)


class WriteQueue:
    """Writes that wait for etcd, the last one of a key counting. Used by the control thread alone."""

    def __init__(
        self, leadership: Leadership, on_written: Callable[[Mapping[str, Json | None]], None] = lambda _written: None
    ) -> None:
        """on_written: hears what etcd has taken, as `waiting` had it. It must not wait for anybody."""
        self._leadership = leadership
        self._on_written = on_written
        self._waiting: dict[str, Json | None] = {}
        self.is_behind = False  # whether etcd has not taken what it was given last

    def put(self, key: str, value: Json) -> None:
        self._waiting[key] = value

    def delete(self, key: str) -> None:
        self._waiting[key] = None

    @property
    def waiting(self) -> Mapping[str, Json | None]:
        """What is to be written: keys with their values, None: to be deleted."""
        return dict(self._waiting)

    def flush(self) -> bool:
        """Write everything; False when etcd does not answer now (nothing is lost: call again). Raises Deposed."""
        self.is_behind = False
        while self._waiting:
            batch = _limit_bytes(sorted(self._waiting.items(), key=_place)[:_BATCH])
            puts = {key: value for key, value in batch.items() if value is not None}
            deletes = [key for key, value in batch.items() if value is None]
            try:
                self._leadership.fenced_txn(puts=puts, deletes=deletes)
            except StoreUnavailable as error:
                log.warning("state_not_written_yet", waiting=len(self._waiting), error=str(error))
                self.is_behind = True
                return False
            for key, value in batch.items():
                if self._waiting.get(key, ...) is value:
                    del self._waiting[key]
            self._on_written(batch)
        return True


def _limit_bytes(writes: Iterable[tuple[str, Json | None]]) -> dict[str, Json | None]:
    """Return the first writes that fit into one transaction, and at least one."""
    batch: dict[str, Json | None] = {}
    size = 0
    for key, value in writes:
        size += len(key) + len(encode(value))
        if batch and size > _BATCH_BYTES:
            break
        batch[key] = value
    return batch


def _place(write: tuple[str, Json | None]) -> int:
    """Where a write stands among others, of which a leader that dies may leave only the first: the counters before what
    was numbered by them; that a node is fenced after nothing is on record of it any more, or it would be fenced again.
    """
    key = write[0]
    return 0 if key == META else 2 if key.startswith(NODES) else 1


class ClusterState:
    """The recorded part of the cluster information base. Used by the control thread alone."""

    def __init__(self, journal: WriteQueue) -> None:
        self._journal = journal
        self._states: dict[str, NodeState] = {}
        self._standing: dict[str, MembershipState] = {}
        self._settled_fence: dict[str, str | None] = {}
        self._unfenced: dict[str, str] = {}
        self._configured: dict[str, dict[str, str]] = {}
        self._overrides = Overrides()
        self.unusable: dict[str, str] = {}  # keys that could not be read, and why
        self._rules: tuple[NodeRule, ...] = ()
        self._homes: Homes = frozenset()
        self.storage_samples: Samples = {}
        self._config_owner = ""
        self._call_id = 0
        self._transition = 0
        self.cleaned_at = 0  # milliseconds since the epoch: when an operator has last cleaned up everything
        self._records, self._leaving = Records(), Memo[tuple[str, ...]]()
        self.outages = StoredMap(OUTAGES, journal.put, journal.delete)
        self.ledgers = StoredMap(LEDGERS, journal.put, journal.delete)
        self.first_starts = StoredMap(FIRST_STARTS, journal.put, journal.delete)
        self.downtimes = Downtimes(StoredMap(DOWNTIMES, journal.put, journal.delete))
        self.adopted = StoredMap(ADOPTED, journal.put, journal.delete)
        self.unconfirmed = StoredMap(UNCONFIRMED, journal.put, journal.delete)
        self.open_ports = StoredMap(OPEN_PORTS, journal.put, journal.delete)

    def load(self, snapshot: Snapshot) -> None:
        """Take over what earlier leaders wrote; unreadable entries are named in the log and count as absent."""
        self._states, self._standing, self._settled_fence, self._configured = {}, {}, {}, {}
        self.unusable, self._rules = {}, ()
        self._load_maps(snapshot.values)
        for key, value in sorted(snapshot.values.items()):
            try:
                if key == META:
                    self._load_meta(value["call_id"], value["transition"], value.get("cleaned_at", 0))
                elif key == OVERRIDES:
                    self._overrides = Overrides.from_json(value)
                elif key == NODE_RULES:
                    self._rules += tuple(NodeRule.from_json(entry) for entry in _expect(value, list))
                elif key == BARS:
                    self._rules += read_bars({rsc: _texts(nodes) for rsc, nodes in _expect(value, dict).items()})
                elif key == CONFIG_OWNER:
                    self._config_owner = _expect(value, str)
                elif key == STORAGE_TIMES:
                    self.storage_samples = read_samples(value)
                elif key == HOMES:
                    self._homes = homes.from_json(value)
                elif key.startswith(NODES):
                    self._load_node(key.removeprefix(NODES), value)
                elif key.startswith(HISTORY):
                    self._load_history(key.removeprefix(HISTORY).split("/")[0], value)
            except (ValueError, TypeError, KeyError, AttributeError) as error:
                log.error("recorded_state_unreadable", key=key, error=str(error))
                self.unusable[key] = str(error)

    def upgrade(self, snapshot: Snapshot, events: Sequence[Event], now: float) -> None:
        """After `load`, convert the records of earlier releases, and queue the converted ones for the store."""
        changes = list_state_changes(snapshot.values, events, now)
        values = dict(snapshot.values)
        for key, value in changes.items():
            if value is None:
                del values[key]
                self._journal.delete(key)
            else:
                values[key] = value
                self._journal.put(key, value)
        self._load_maps(values)

    def _load_maps(self, values: Mapping[str, Json]) -> None:
        of_workloads = self.outages, self.ledgers, self.first_starts, self.downtimes, self.adopted
        for stored in (*of_workloads, self.unconfirmed, self.open_ports):
            stored.load(values)

    def _load_meta(self, call_id: object, transition: object, cleaned_at: object) -> None:
        if not (_is_counter(call_id) and _is_counter(transition) and _is_counter(cleaned_at)):
            raise ValueError("call_id and transition must be counters, and cleaned_at a time")
        self._call_id, self._transition, self.cleaned_at = call_id, transition, cleaned_at

    def _load_node(self, node: str, value: Mapping[str, Any]) -> None:
        cluster_state = checked(history.from_json({**value, "name": node}))
        membership, fence = MembershipState(read_standing(value)), value.get("fence")
        configured = _texts(value.get("configured") or {})
        if not (fence is None or isinstance(fence, str)):
            raise ValueError("its fence is not a string")
        self._standing[node], self._settled_fence[node] = membership, fence
        if configured:
            self._configured[node] = configured
        self._unfenced[node] = str(value.get("unfenced", ""))
        self._states[node] = replace(cluster_state, name=node, resources=self.state(node).resources)

    def _load_history(self, node: str, value: Mapping[str, Any]) -> None:
        state = self.state(node)
        read = checked(history.history_from_json(value))
        self._states[node] = replace(state, resources=(*state.resources, read))

    def flush(self) -> bool:
        """Write down all that is new; False when etcd does not answer now. Raises Deposed."""
        return self._journal.flush()

    @property
    def unwritten(self) -> Mapping[str, Json | None]:
        """What `flush` would write: keys with their values, None: deleted."""
        return self._journal.waiting

    @property
    def is_behind(self) -> bool:
        """Whether etcd did not take what it was given last."""
        return self._journal.is_behind

    # --- reading ---------------------------------------------------------------------------------------------------

    def state(self, node: str) -> NodeState:
        """A node's state; one that was never seen has an empty one."""
        return self._states.get(node) or NodeState(node)

    def is_sound(self, action: GraphAction) -> bool:
        """Whether the instance that an action is about has not failed on its node."""
        return not history.awaits_stop(self.state(action.node), action.entry)

    def membership(self, node: str) -> MembershipState:
        return self._standing.get(node, MembershipState.UNSEEN)

    def settled_fence(self, node: str) -> str | None:
        """The last successful fence of the node whose meaning for it is on record: its id, empty when there is none.

        None: nothing is on record of the node, or by a version that did not write this down. What fences there were
        are of an earlier life of it.
        """
        return self._settled_fence.get(node)

    def unfenced(self, node: str) -> str:
        """The fence after which somebody has let the node take part again, whatever is left of it; empty: none."""
        return self._unfenced.get(node, "")

    def configured(self, node: str) -> Mapping[str, str]:
        """The node's permanent attributes as the cluster file had them when it last named the node."""
        return self._configured.get(node, {})

    @property
    def memberships(self) -> dict[str, MembershipState]:
        return dict(self._standing)

    @property
    def transitions(self) -> int:
        """How many transitions leaders of this cluster have begun."""
        return self._transition

    @property
    def homes(self) -> Homes:
        """Where pods of ours can be, by this configuration and by earlier ones."""
        return self._homes

    @property
    def overrides(self) -> Overrides:
        return self._overrides

    @property
    def rules(self) -> tuple[NodeRule, ...]:
        """Where resources are not started for the time being."""
        return self._rules

    @property
    def records(self) -> Records:
        """An immutable copy: the same object until something changes."""
        now = Records(self._states, self._standing, self._configured, self._overrides, self._rules)
        if now.overrides is not self._records.overrides or now != self._records:  # most entries are identical
            self._records = Records(dict(now.states), self.memberships, dict(now.attributes), now.overrides, now.rules)
        return self._records

    def leaving(self, configuration: Cib) -> tuple[str, ...]:
        """The nodes on record that the configuration does not name any more."""
        recorded = self._states.keys() | self._standing.keys()
        return self._leaving.of((configuration.nodes, recorded), lambda: leaving(configuration, recorded))

    # --- writing ---------------------------------------------------------------------------------------------------

    def next_call_id(self) -> int:
        self._call_id += 1
        self._write_meta()
        return self._call_id

    def note_cleanup(self, now: float) -> None:
        """An operator has had all failures forgotten. now: seconds since the epoch."""
        self.cleaned_at = int(now * 1000)
        self._write_meta()

    def next_transition(self) -> int:
        self._transition += 1
        self._write_meta()
        return self._transition

    def update(self, node: str, change: Callable[[NodeState], NodeState]) -> None:
        """Replace a node's state by what `change` makes of it."""
        self.set_state(change(self.state(node)))

    def adopt(self, planned: Records) -> None:
        """Take over the node states and rules of a plan that was made from the current records."""
        for state in planned.states.values():
            self.set_state(state)
        self.set_rules(planned.rules)

    def set_state(self, state: NodeState) -> None:
        before = self.state(state.name)
        if state.resources is not before.resources:  # in etcd's order, which the next leader and the commands see
            state = replace(state, resources=tuple(sorted(state.resources, key=attrgetter("id"))))
        if state.name in self._states and state == before:
            return  # the same object stays, and with it all that was worked out from it
        self._states[state.name] = state
        if replace(before, resources=()) != replace(state, resources=()):
            self._write_node(state.name)
        old = {entry.id: entry for entry in before.resources}
        changed = [entry for entry in state.resources if (was := old.pop(entry.id, None)) is not entry and was != entry]
        for gone in old:
            self._journal.delete(_history_key(state.name, gone))
        for entry in changed:
            self._journal.put(_history_key(state.name, entry.id), history.history_to_json(entry))

    def set_membership(self, node: str, membership: MembershipState) -> None:
        if membership is MembershipState.OFFLINE:  # without history, everything is probed when the node returns
            self.set_state(history.member_left(self.state(node)))
        self._standing[node] = membership
        self._write_node(node)

    def set_configured(self, node: str, attributes: Mapping[str, str]) -> None:
        """Remember the permanent attributes of a node that the cluster file names: a leaving node keeps them."""
        if self.configured(node) == attributes:
            return
        self._configured[node] = dict(attributes)
        if node in self._states or node in self._standing:  # the others are not on record yet
            self._write_node(node)

    def settle_fence(self, node: str, fence_id: str) -> None:
        """Note that what a fence means for the node is on record: to be written together with it."""
        self._settled_fence[node] = fence_id
        self._write_node(node)

    def void_past_fences(self, node: str) -> None:
        """Note that the node's recorded fences say nothing about it any more; see `settled_fence`."""
        self._settled_fence[node] = None
        self._write_node(node)

    def unfence(self, node: str, fence_id: str) -> None:
        """Somebody lets the node take part again after this fence: it may show life only once another leads."""
        self._unfenced[node] = fence_id
        self._write_node(node)

    def set_overrides(self, overrides: Overrides) -> None:
        self._overrides = overrides
        self._journal.put(OVERRIDES, overrides.to_json())

    def set_rules(self, rules: tuple[NodeRule, ...]) -> None:
        """Replace where resources are not started for the time being."""
        if rules != self._rules:
            before, self._rules = _store_rules(self._rules), rules
            for key, value in _store_rules(rules).items():
                if value != before[key]:
                    self._journal.put(key, value)

    def set_storage_samples(self, samples: Samples) -> None:
        self.storage_samples = samples
        plain = {driver: {name: list(values) for name, values in own.items()} for driver, own in samples.items()}
        self._journal.put(STORAGE_TIMES, plain)

    def set_config_owner(self, place: str) -> None:
        """Say in which ConfigMap the cluster file is kept; empty: in none, so that operators apply it."""
        if place != self._config_owner:
            self._config_owner = place
            self._journal.put(CONFIG_OWNER, place) if place else self._journal.delete(CONFIG_OWNER)

    def set_homes(self, known: Homes) -> None:
        """Take over where pods of ours can be; to be written before any is made there."""
        if known != self._homes:
            self._homes = known
            self._journal.put(HOMES, homes.to_json(known))

    def forget_node(self, node: str) -> None:
        """Drop what is recorded of a node, and what operators have said about it."""
        self.set_state(NodeState(node))
        self._states.pop(node, None)
        self._standing.pop(node, None)
        self._configured.pop(node, None)
        self._journal.delete(NODES + node)
        self.unconfirmed.delete(node)
        self.open_ports.delete(node)
        kept = self._overrides.without_node(node)
        if kept != self._overrides:
            self.set_overrides(kept)

    def _write_node(self, node: str) -> None:
        plain = history.to_json(replace(self.state(node), resources=()))
        beside: dict[str, Json] = {
            "standing": str(self.membership(node)),
            "fence": self._settled_fence.setdefault(node, ""),
        }
        if unfenced := self.unfenced(node):
            beside["unfenced"] = unfenced
        self._journal.put(NODES + node, {**plain, **beside, "configured": dict(self.configured(node))})

    def _write_meta(self) -> None:
        self._journal.put(
            META, {"call_id": self._call_id, "transition": self._transition, "cleaned_at": self.cleaned_at}
        )


class _NoJournal(WriteQueue):
    """Nothing is ever written: whoever only looks holds no leadership to write with."""

    def __init__(self) -> None:
        self._waiting = {}


def recorded(snapshot: Snapshot) -> ClusterState:
    """All keys below ``state/`` as a leader takes them over, for who only looks at them."""
    state = ClusterState(_NoJournal())
    state.load(snapshot)
    return state


def _expect(value: Json, kind: type) -> Json:
    """The same value. Raises ValueError when it is of another kind."""
    if type(value) is not kind:
        wanted = "text" if kind is str else "a list" if kind is list else "a mapping"
        raise ValueError(f"it has {repr(value)[:60]} where {wanted} is expected")
    return value


def _texts(value: Json) -> dict[str, str]:
    """A mapping of names to texts. Raises ValueError."""
    return {name: _expect(text, str) for name, text in _expect(value, dict).items()}


def _is_counter(value: object) -> TypeGuard[int]:
    """With room to count on: numbers of more than 64 bits are not read back."""
    return type(value) is int and 0 <= value < 2**62


def _history_key(node: str, resource: str) -> str:
    return f"{HISTORY}{node}/{resource}"


def _store_rules(rules: tuple[NodeRule, ...]) -> dict[str, Any]:
    """Return the values of the two keys in which every release expects them."""
    bars: dict[str, dict[str, str]] = {}
    for rule in (each for each in rules if each.code == MISMATCH):
        bars.setdefault(rule.resource, {})[rule.node] = rule.why
    return {BARS: bars, NODE_RULES: [rule.to_json() for rule in rules if rule.code != MISMATCH]}
