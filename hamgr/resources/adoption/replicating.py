"""Turns a single MariaDB into a pair across two zones, or takes back a pair that the cluster file lacks."""

import sys
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

from hamgr.api.codes import BRIEF, look_up
from hamgr.api.promotion_verdict import LOST_WITHOUT_DISK
from hamgr.api.requests import Diagnosis, Unprotect
from hamgr.api.status import Finding, StatusDoc, some_of
from hamgr.cib.instances import number_of
from hamgr.cluster.footprint import holdings_of
from hamgr.cluster.tree import values_of
from hamgr.kube.claim_marks import (
    LABEL_SET,
    MEMBER,
    UNKNOWN_PRIMARY,
    is_copied,
    mark_member,
    mark_single_settings,
    read_marks,
)
from hamgr.kube.errors import Forbidden
from hamgr.kube.objects import (
    BUDGET,
    POD,
    PVC,
    SECRET,
    SERVICE,
    Obj,
    annotations_of,
    is_terminating,
    labels_of,
    name_of,
    uid_of,
)
from hamgr.kube.pods import has_ended, is_ready, node_of
from hamgr.kube.replica_exposure import ANNOTATION_ANY_ROLE
from hamgr.kube.services import is_headless, selects
from hamgr.kube.volumes import SELECTED_NODE
from hamgr.kube.workloads import LABEL_PROTECT, format_id, is_adopted
from hamgr.nodes.node_set import WATCHED_ONLY
from hamgr.resources.adoption.handover import Handover
from hamgr.resources.adoption.image_probe import explain_needed_command
from hamgr.resources.adoption.leader import ClusterText, FileChanged, Leader
from hamgr.resources.adoption.moving_tag import describe_risk, explain_pinning, follows_public_tag, lacks_series
from hamgr.resources.adoption.needed_disks import explain_unusable
from hamgr.resources.adoption.own_account import add_keys, list_move_phases
from hamgr.resources.adoption.pair import Pair, find_pairing
from hamgr.resources.adoption.pair_network import check_policies
from hamgr.resources.adoption.pair_pod import describe_companions, find_pod_obstacles, find_server
from hamgr.resources.adoption.pairing import ADOPTED, LABEL_MADE_FOR, PLAIN, PROTECTED, Pairing
from hamgr.resources.adoption.pod_name import check_pod_name, choose_hostname
from hamgr.resources.adoption.read_service import (
    add_read_resource,
    choose_service_name,
    list_read_resources,
    make_read_service,
)
from hamgr.resources.adoption.resources import choose_agent, find_application, find_resources
from hamgr.resources.adoption.second_disk import choose_node, is_confined
from hamgr.resources.adoption.shared_steps import await_stop, remove_resources, require_no_maintenance, stop_own_pod
from hamgr.resources.adoption.steps import Change, Create, Do, Phase, Step, WriteFile, run_phases, wait_until
from hamgr.resources.adoption.stopwatch import Stopwatch
from hamgr.resources.adoption.surviving_disk import find_decision
from hamgr.resources.adoption.undoing import undo_replication
from hamgr.resources.adoption.workload import AdoptionError, Workload


@dataclass(frozen=True, slots=True)
class Wishes:
    zone: str = ""
    same_zone: bool = False
    anyway: bool = False
    failover: str | None = None
    own_account: bool = False


class Replication:
    """Reads what is still to do. Raises AdoptionError, KubeError, and what the leader raises."""

    def __init__(self, leader: Leader, handover: Handover, wishes: Wishes) -> None:
        self._leader, self._handover, self._kube = leader, handover, handover.kube
        workload = self._workload = handover.workload
        self.before = leader.read_file()
        recorded = find_pairing(handover, leader, self.before.file)
        self.is_new = recorded is None
        pairing = recorded or self._plan_pairing()
        self.pairing = pairing = replace(pairing, failover=wishes.failover or pairing.failover)
        self._wanted_failover = wishes.failover
        self.pair = Pair(leader, handover, pairing)
        if not self.is_new and self.pair.is_copy(self.before.file):
            raise self._refuse(
                "it is a copy of a pair in another namespace. Start it as a single server first, with "
                f"`hamgr unreplicate {workload.arguments}`"
            )
        self.is_written = not self.is_new and pairing.clone in pairing.list_ids(self.before.file, workload)
        marks = self.pair.read_marks()
        if find_decision(pairing, workload.claims, marks) is not None:
            raise self._refuse(self._explain_stale_claim())
        self._marks, self._is_unrecorded = marks, not self.is_new and self.pair.has_lost_record()
        has_run = self._is_unrecorded or (not self.is_new and self.pair.read_primary() is not None)
        self.is_return = has_run and not self.is_written
        if self.is_return and not pairing.kept and any(each.copy and not each.set for each in marks.values()):
            self.pairing = replace(pairing, kept={"events": "true"})  # it last ran under 0.4.0, which ran the events
        if not (self.is_written or self.is_return):  # in a pair that has run, another host name would restart a pod
            self.pairing = replace(pairing, hostname=choose_hostname(self._kube, workload))
        self._has_begun = not self.is_new and (self.is_written or has_run or any(its.copy for its in marks.values()))
        self._settings: dict[str, str] = {}
        self._version = ""  # of the single server, if it was asked
        self._brief_warnings: dict[str, str] = {}  # by the full text
        self._left_settings = self.pair.has_single_settings()
        # An interrupted conversion is undone like one that was not, as long as no primary has served.
        is_unpromoted = self._left_settings and not (has_run or any(its.primary_claim for its in marks.values()))
        self._may_undo = not self._has_begun or is_unpromoted
        self._has_old_record = self.is_new and leader.read_set_record(pairing.server) is not None
        self._services, self._unmarks = self._find_services(), handover.make_mark_patches(given_back=False)
        ids = set() if self.is_written else {each.id for each in find_resources(self.before.file, workload)}
        self._without, self._removal = remove_resources(leader, self.before, ids, f"stop {workload} for a pair")
        self.read_service, self.creates_read_service = self._plan_read_service()
        self.after = self._add_reads(self.before) if self.is_written else self._add_set()
        self.adds_reads = self.is_written and (self.creates_read_service or self.after.text != self.before.text)
        self.is_moving_over = wishes.own_account and self.is_written
        if self.is_moving_over:
            self.after = add_keys(leader, self.after, pairing)
        self._stopwatch = Stopwatch(leader, workload, "replicate")
        self.zone = ""
        self._objects = list(self._list_missing_objects(wishes))

    @property
    def write_services(self) -> list[str]:
        """The names of those that follow the primary."""
        plain = [each for each in self._services if not is_headless(each)]
        return list(map(name_of, plain or self._services))

    @property
    def server_params(self) -> Mapping[str, str]:
        """Those in the cluster file with the pair."""
        server = find_application(self.after.file, self._workload)
        return values_of(server) if server else {}

    def find_primary_node(self) -> str:
        """Return where the single database runs, or an empty string."""
        return next((node_of(pod) for pod in self._workload.list_pods(self._kube) if is_ready(pod)), "")

    def read_disk_size(self) -> str:
        made = (each.obj for each in self._objects if each.kind is PVC)
        claim = next(made, None) or self.pair.read_claims()[-1]
        return str(claim["spec"]["resources"]["requests"]["storage"])

    def _refuse(self, why: str) -> AdoptionError:
        return AdoptionError(f"cannot replicate {self._workload}: {why}")

    def _plan_pairing(self) -> Pairing:
        workload, file = self._workload, self.before.file
        has_resources = bool(find_resources(file, workload))
        obstacles = [] if has_resources else list(self._handover.find_obstacles())
        if len(workload.claims) > 1:
            obstacles.append(f"it writes to several claims ({some_of(workload.claims)}), and a pair copies only one")
        for claim in self._handover.read_claims():
            if LABEL_PROTECT in labels_of(claim):
                obstacles.append(f"its claim is protected: run `hamgr unprotect pvc/{name_of(claim)}` first")
            if not claim["spec"].get("volumeName"):
                obstacles.append(f"claim {name_of(claim)} has no volume yet")
        if obstacles:
            raise self._refuse("; ".join(obstacles))
        self._handover.require_current_data()
        is_protected = labels_of(workload.obj).get(LABEL_PROTECT) == "true"
        return Pairing.plan(
            workload, ADOPTED if has_resources else PROTECTED if is_protected else PLAIN, file, self._list_marked_sets()
        )

    def _list_marked_sets(self) -> set[str]:
        """A pair that the cluster file lacks needs its ids to come back."""
        with suppress(Forbidden):
            claims = self._kube.list(PVC.collection(""), label_selector=LABEL_SET).items
            marks = (read_marks(claim) for claim in claims if not is_copied(claim))
            return {each.set for each in marks if each.copy == MEMBER}
        return set()

    def _add_set(self) -> ClusterText:
        marked = next((each.params for each in self._marks.values() if each.params and each.copy), None)
        if marked and self._wanted_failover:
            marked = {**marked, "failover": self._wanted_failover}
        has_keys = not self.is_return or self.pair.find(SECRET, self.pairing.keys_name) is not None
        file, workload = self.before.file, self._workload
        text = self.pairing.add_set(self._without.text, file, workload, self.write_services, marked, has_keys=has_keys)
        return self._add_reads(ClusterText(text, file))

    def _add_reads(self, before: ClusterText) -> ClusterText:
        pairing, text = self.pairing, before.text
        if not list_read_resources(before.file, pairing.server):
            text = add_read_resource(text, before.file, self._workload, pairing.stem, pairing.server, self.read_service)
        return self._leader.check_file(text, f"the cluster file with {pairing.clone}")

    def _plan_read_service(self) -> tuple[str, bool]:
        """Return its name, and whether it is to be created. One that the user has added to the pair counts."""
        services = self._kube.list(SERVICE.collection(self._workload.namespace)).items
        listed = (holdings_of(each).service for each in list_read_resources(self.before.file, self.pairing.server))
        name = next(listed, "") or choose_service_name(self._workload, self.pairing.stem, services)
        return name, name not in map(name_of, services)

    def _list_creations(self) -> list[Create]:
        """The Service comes last, because its port is known only once the server was asked."""
        if not self.creates_read_service:
            return self._objects
        stem, file = self.pairing.stem, self.after.file
        service = make_read_service(self.read_service, file, self._workload, stem, self._services)
        return [*self._objects, Create(SERVICE, service)]

    def _explain_stale_claim(self) -> str:
        if self.is_new:
            return f"claim {self.pairing.claims[1]} has an earlier replica's outdated data. Delete it first"
        return f"`hamgr unreplicate {self._workload.arguments}` has not finished. Run it again"

    def _find_services(self) -> list[Obj]:
        """Return those that must lead to the primary. One that also leads to other pods cannot be changed."""
        workload, own = self._workload, set(map(uid_of, self.pair.list_pods()))
        pods = self._kube.list(POD.collection(workload.namespace)).items
        others = [pod for pod in pods if uid_of(pod) not in own and not has_ended(pod)]
        found = workload.list_selecting_services(self._kube)
        for service in self._kube.list(SERVICE.collection(workload.namespace)).items if self.is_new else ():
            is_lost = name_of(service) not in map(name_of, found)
            if is_lost and any(selects(service, labels_of(pod)) for pod in pods if uid_of(pod) in own):
                raise self._refuse(
                    f"Service {name_of(service)} selects its pod by a label that the pair's pods will not have. "
                    "Select by the labels of the pod template"
                )
        found = [each for each in found if annotations_of(each).get(ANNOTATION_ANY_ROLE) != "true"]
        for service in found if self.is_new else ():
            if any(service["spec"]["selector"].items() <= labels_of(pod).items() for pod in others):
                raise self._refuse(
                    f"Service {name_of(service)} also selects other pods, and would send clients to the replica. "
                    f"Narrow its selector, or annotate it with {ANNOTATION_ANY_ROLE}=true"
                )
        return found

    def _list_missing_objects(self, wishes: Wishes) -> Iterator[Create]:
        pairing, namespace = self.pairing, self._workload.namespace
        keys = [(SECRET, pairing.keys_name)] * (pairing.keys_name in self.after.text)
        for kind, name in (
            (SECRET, pairing.object_name),
            *keys,
            (BUDGET, pairing.object_name),
            (PVC, pairing.claims[1]),
        ):
            if (found := self.pair.find(kind, name)) is not None:
                # A claim from an undone attempt never had data: `unreplicate` marks one that had.
                if labels_of(found).get(LABEL_MADE_FOR) != pairing.stem and (self.is_new or kind is PVC):
                    raise self._refuse(f"{kind.name} {name} exists already. Delete it")
                if kind is PVC:
                    self._require_zone(found, wishes.zone)
            elif kind is PVC:
                yield Create(kind, self._make_claim(wishes))
            elif (kind, name) in keys:
                yield Create(kind, pairing.make_keys(namespace), has_certificate=True)
            else:
                yield Create(
                    kind, pairing.make_budget(namespace) if kind is BUDGET else pairing.make_secret("", namespace)
                )

    def _require_zone(self, claim: Obj, wanted: str) -> None:
        node = annotations_of(claim).get(SELECTED_NODE)
        zone = next((each.name for each in self._leader.read_status().zones if node in each.nodes), wanted)
        if wanted not in ("", zone):
            raise AdoptionError(
                f"cannot replicate {self._workload} to zone {wanted}: an earlier run has created claim "
                f"{name_of(claim)} in zone {zone}. Leave out --zone, or unreplicate and delete that claim"
            )

    def _list_usable_nodes(self, status: StatusDoc) -> list[str]:
        usable = (node for node in status.nodes if not node.standby and WATCHED_ONLY not in node.attributes)
        return [node.name for node in usable if node.online] or list(self._leader.read_versions())

    def _make_claim(self, wishes: Wishes) -> Obj:
        status, first = self._leader.read_status(), self._handover.read_claims()[0]
        members = self._list_usable_nodes(status)
        node, self.zone = choose_node(
            self._kube, self._workload, first, members, wishes.zone, same_zone=wishes.same_zone
        )
        if fatal := next((zone for zone in status.zones if zone.stops_hamgr and not wishes.anyway), None):
            raise self._refuse(
                f"the loss of zone {fatal.name} could stop the pair's writes, because {fatal.stops_hamgr}. Spread "
                "etcd's members and hamgrd over three zones, or add --anyway"
            )
        return self.pairing.make_claim(first, {SELECTED_NODE: node})

    def check(self) -> None:
        """Refuse what would fail, whoever carries out the steps."""
        if self.is_written:
            self._require_same_failover()
        if self.is_written and not self.is_moving_over:
            return
        if self.is_return:
            self._check_return()
        elif not self.pairing.failover:
            self._require_movable_disk()
        if not (self.is_written or self.is_return):
            self._require_usable_claims()
        self.pair.require_no_fence()
        require_no_maintenance(self._leader)
        if len(set(self._leader.read_versions().values())) > 1:
            raise self._refuse("finish the upgrade of hamgr first")

    @property
    def failover(self) -> str:
        """The value of that parameter in the cluster file with the pair."""
        return self.server_params.get("failover", "disk")

    def _require_same_failover(self) -> None:
        if self._wanted_failover not in (None, self.failover):
            raise self._refuse(
                f"it is a pair with `failover: {self.failover}` already. To change that, run "
                f"`hamgr set {self._workload.arguments} param.failover={self._wanted_failover}`"
            )

    def _require_usable_claims(self) -> None:
        """A conversion that has stopped the server must be able to end."""
        usage = self._leader.read_status().disks
        if self.find_primary_node() and (why := explain_unusable(self._kube, self.pair.read_claims(), usage)):
            raise self._refuse(f"{why}. Repair that first: see `hamgr status`")

    def _require_movable_disk(self) -> None:
        claim, members = self._handover.read_claims()[0], self._list_usable_nodes(self._leader.read_status())
        if is_confined(self._kube, claim, members):
            raise self._refuse(
                "its disk has no other node in its zone, and by default a failover needs that disk. Add a node there, "
                f"or choose: `--failover replica` fails over to the other zone, but can lose {LOST_WITHOUT_DISK}; "
                "`--failover disk` loses nothing, but stays down until the node returns"
            )

    def _check_return(self) -> None:
        if not self.before.is_applied and self._leader.has_resource_records():  # a new file would stop them
            raise self._refuse("hamgr has records of resources but no cluster file: run `hamgr config restore`")
        lost = {each.primary_claim for each in self._marks.values()} & set(self.pairing.claims) - self._marks.keys()
        for name in self._marks if lost else ():
            raise self._refuse(
                f"the last primary's claim {min(lost)} does not exist. To go on without its later writes, run "
                f"`hamgr use-disk {name} --accept-loss -n {self._workload.namespace}`"
            )

    def check_server(self) -> list[str]:
        """Have the leader query the running server, and keep its settings for the pair. Return the warnings."""
        if self.is_written:
            return []
        if self.is_return:
            if any(each.params for each in self._marks.values()):
                return []
            return self.guess_server("the pair has no record of its settings") or [
                "the claims have no record of the pair's last parameters, so it gets those that `replicate` gave it. "
                "Set again any that you have changed since"
            ]
        diagnosis = self._leader.diagnose(self.after.text)
        self._refuse_obstacles(diagnosis, is_prepared=False)
        server = next((each for each in diagnosis.servers if self.pairing.has_part(each.instance)), None)
        if server is None:
            if any(is_ready(pod) and not is_terminating(pod) for pod in self._workload.list_pods(self._kube)):
                raise self._refuse(
                    "the leader has not queried its server. Check that only one pod uses its claim, and that hamgrd "
                    "is as new as this command (`hamgr version`)"
                )
            warnings = self.guess_server("it does not run")
        else:
            guessed, warnings, self.pairing = self.after.text, [], replace(self.pairing, kept=server.params)
            self.after, self._settings = self._add_set(), dict(server.settings)
            self._version = server.version
            diagnosis = diagnosis if self.after.text == guessed else self._leader.diagnose(self.after.text)
        self._refuse_obstacles(diagnosis, is_prepared=not (self._list_creations() or self.pair.find_unbound()))
        notes = (each for each in self._select(diagnosis) if each.code in ("agent-note", "set-needs-api-server"))
        for note in (each for each in notes if not number_of(each.resource)):
            text = self._name_workload(note.text)
            self._brief_warnings[text] = self._name_workload(note.data.get(BRIEF, note.text))
            warnings.append(text)
        return warnings

    def _name_workload(self, text: str) -> str:
        return text.replace(f" {self.pairing.server} ", f" {self._workload} ")

    def drop_routine_notes(self, warning: str) -> str:
        """Return a warning without the notes that almost every server gets. The result may be empty."""
        return self._brief_warnings.get(warning, warning)

    def guess_server(self, why: str) -> list[str]:
        """Rely on the template, because the server cannot be asked. Return the warnings."""
        if self.pairing.kept:
            return []
        if choose_agent(self._workload)[0] != "mariadb" and not self._has_begun:
            raise self._refuse(f"its template does not look like a MariaDB's, and the server was not asked: {why}")
        return [
            f"the server was not checked, because {why}. The pair's settings come from its arguments alone: check "
            "the parameter `events`, which runs the event scheduler"
        ]

    def check_pod(self) -> list[str]:
        """Refuse a template that a pair could not run, once the server's container is known. Return the warnings."""
        spec, container = self._workload.template_with_claims["spec"], self.pairing.kept.get("container", "")
        if self.is_written or self.is_return:
            return self._check_tag(find_server(spec, container))
        if obstacles := list(find_pod_obstacles(spec, container)):
            raise self._refuse("; ".join(obstacles))
        lost_name = [] if self.pairing.hostname else check_pod_name(self._kube, self._workload)
        return [*describe_companions(spec, container), *lost_name, *self._check_tag(find_server(spec, container))]

    def check_network(self) -> list[str]:
        """Return the warnings. A run that resumes needs them too, because it waits for the copy."""
        return check_policies(self._kube, self._workload, self.pairing.server, self.server_params)

    def _check_tag(self, server: Obj) -> list[str]:
        """Refuse only a new conversion: one that has begun must be able to end, and a pair to come back."""
        if not lacks_series(server):
            return []
        if self.is_new and follows_public_tag(server):
            raise self._refuse(f"{describe_risk(server)}. {explain_pinning(self._workload, server, self._version)}")
        return [f"{describe_risk(server)}. Name the running series in the tag, or add a digest"]

    def _select(self, diagnosis: Diagnosis) -> list[Finding]:
        return [each for each in diagnosis.findings if not each.resource or self.pairing.has_part(each.resource)]

    def _refuse_obstacles(self, diagnosis: Diagnosis, *, is_prepared: bool) -> None:
        """is_prepared: whether the Secret, the replica's disk and the Service for reads exist."""
        readers = {each.id for each in list_read_resources(self.after.file, self.pairing.server)}
        for each in self._select(diagnosis):
            needs_objects = each.code == "start-impossible" or number_of(each.resource) or each.resource in readers
            if look_up(each.code).refuses and (is_prepared or not needs_objects):
                other = f". `hamgr protect {self._workload}` works with any server, version and image"
                raise self._refuse(each.text + (other if each.code == "not-replicable" else ""))

    def _check_start(self) -> None:
        self._refuse_obstacles(self._leader.diagnose(self.after.text), is_prepared=True)

    def _check_image(self) -> None:
        node, container = self.find_primary_node(), self.pairing.kept.get("container", "")
        if node and (why := explain_needed_command(self._handover, container, node)):
            raise self._refuse(why)

    def require_current_plan(self) -> None:
        """Refuse if what the steps were computed from has changed. A question or a new disk can take minutes."""
        planned, now = self._workload, self._handover.reread().workload
        if self._leader.read_file().text != self.before.text:
            changed = "the cluster file"
        elif _list_planned_fields(now) != _list_planned_fields(planned):
            changed = str(planned)
        elif list(map(planned.lend_service, self._find_services())) != list(map(planned.lend_service, self._services)):
            changed = "its Services"
        else:
            self.check()
            return
        raise self._refuse(f"somebody has changed {changed} meanwhile. Run the command again")

    def list_phases(self) -> list[Phase]:
        """A failure or Ctrl-C before the primary serves restores the single database. Later, the leader goes on."""
        if self.is_moving_over:
            return list_move_phases(self.pair, self._list_creations(), self.before, self.after)
        handover, workload, pairing = self._handover, self._workload, self.pairing
        undo = self._undo if self._may_undo else None
        write = WriteFile(self._without.text, self.after.text, f"replicate {workload} -n {workload.namespace}")
        # The marks follow the revision: `unreplicate` takes marks without a history for a store that was lost.
        marks = [pairing.patch_claim(workload.namespace, number, mark_member(pairing.server)) for number in (0, 1)]
        start: list[Step] = [
            *map(Change, marks),
            wait_until(
                handover,
                f"the primary serves. If it fails, use `hamgr unreplicate {self._workload.arguments}`",
                self.pair.find_unpromoted,
            ),
            Do("", self._stopwatch.stop),
        ]
        copy = Do(
            "Wait until the replica can take over.", partial(handover.wait, self.pair.find_uncopied, per_answer=True)
        )
        conversion = [
            Phase("Step 1 of 5: creating the replica's disk", list(self._prepare()), undo and self._undo_preparation),
            Phase(
                "Step 2 of 5: stopping the single database",
                list(self._stop_single()),
                undo and partial(undo, is_early=True),
            ),
            Phase("Step 3 of 5: handing both disks to hamgr", [write], undo),
        ]
        served = [self._leave_settings({})] if self._settings or self._left_settings else []
        if self.adds_reads:
            (reads, *_) = list_read_resources(self.after.file, pairing.server)
            entry = [write] if self.after.text != self.before.text else []
            routed = wait_until(handover, f"hamgr has started {reads.id}", partial(self.pair.find_unstarted, reads.id))
            return [
                Phase(f"Step 1 of 2: adding Service {self.read_service}", [*self._list_creations(), *entry, routed]),
                Phase("Step 2 of 2: checking the primary and the replica", [*start, copy]),
            ]
        if self.is_return:
            return [
                Phase("Step 1 of 3: adding the pair to the cluster file", [*self._prepare_return(), write]),
                Phase("Step 2 of 3: waiting for the primary", start),
                Phase("Step 3 of 3: waiting for the replica. The primary serves", [copy]),
            ]
        return [
            *([] if self.is_written else conversion),
            Phase("Step 4 of 5: starting the primary", start, undo),
            Phase(
                "Step 5 of 5: copying the data. The primary serves, and Ctrl-C does not stop the copy", [*served, copy]
            ),
        ]

    def run(self) -> None:
        run_phases(self.list_phases(), self._handover, self._leader)

    def _prepare(self) -> Iterator[Step]:
        """Everything that can fail while the single database still serves."""
        workload, server = self._workload, self.pairing.server
        yield Do("", self._check_image)
        yield Do("", self.require_current_plan)
        if self._has_old_record:
            yield Do("", partial(self._leader.forget_set, server), (f"hamgr forget-set {server}",))
        yield Change(self.pairing.record_on(workload))
        yield from self._list_creations()
        yield wait_until(self._handover, f"claim {self.pairing.claims[1]} is Bound", self.pair.find_unbound)
        command = f"hamgr replicate {workload} -n {workload.namespace} --dry-run"
        yield Do("Check that the pair could start. Do not go on if this fails:", self._check_start, (command,))
        if self._settings:
            yield self._leave_settings(self._settings)
        yield Do("", self.require_current_plan)

    def _leave_settings(self, settings: Mapping[str, str]) -> Change:
        """The leader promotes no first primary whose settings differ from those on the claim."""
        return Change(self.pairing.patch_claim(self._workload.namespace, 0, mark_single_settings(settings)))

    def _prepare_return(self) -> Iterator[Step]:
        """Without a record or a marked primary, the leader would take the set for a new one."""
        workload, pairing = self._workload, self.pairing
        yield Change(pairing.record_on(workload))
        yield from self._list_creations()
        yield wait_until(self._handover, f"claim {pairing.claims[1]} is Bound", self.pair.find_unbound)
        yield Do("", self.require_current_plan)
        if self._is_unrecorded and not any(each.primary_claim for each in self._marks.values()):
            unknown = mark_member(pairing.server, UNKNOWN_PRIMARY)
            yield from (Change(pairing.patch_claim(workload.namespace, number, unknown)) for number in (0, 1))
        yield from stop_own_pod(self._handover)
        yield from map(Change, self._unmarks)
        yield from (Change(workload.lend_service(each, parked_too=False)) for each in self._services)

    def _stop_single(self) -> Iterator[Step]:
        """A disk that is still attached stays so: the primary starts on its node, as after a restart of its pod."""
        leader, workload = self._leader, self._workload
        if LABEL_PROTECT in labels_of(workload.obj):
            order = Unprotect(format_id(workload.namespace, workload.kind, workload.name))
            yield Do("", partial(leader.ask, order), (f"hamgr unprotect {workload} -n {workload.namespace}",))
            yield Change(workload.make_own_patch({"metadata": {"labels": {LABEL_PROTECT: None}}}))
        yield Do("", lambda: self._stopwatch.start(is_serving=bool(self.find_primary_node())))
        yield from self._removal
        if self.pairing.mode == ADOPTED:
            yield await_stop(self._handover, leader)
        yield from stop_own_pod(self._handover)
        yield from map(Change, self._unmarks)
        yield from (Change(workload.lend_service(each, parked_too=False)) for each in self._services)

    def _undo_preparation(self) -> None:
        # If the workload was stopped meanwhile, another command is converting it, and needs what both have created.
        if is_adopted(self._workload.obj) or not is_adopted(self._handover.reread().workload.obj):
            self._undo(is_early=True)

    def _undo(self, *, is_early: bool = False) -> None:
        """Called while the failure is being handled. Any other failure of the write may still have let it arrive."""
        undo_replication(self._leader, self._handover, is_early=is_early or isinstance(sys.exception(), FileChanged))


def _list_planned_fields(workload: Workload) -> tuple[object, ...]:
    return uid_of(workload.obj), workload.spec, labels_of(workload.obj).get(LABEL_PROTECT)
