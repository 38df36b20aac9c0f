"""A single MariaDB as a pair: what is recorded on its objects, and the set's entries in the cluster file. Pure.

The workload's annotation says how to go back. The claims' annotations say which disk may serve alone.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from itertools import chain, count

from hamgr.adoption.resources import choose_agent, find_application, make_resource_id
from hamgr.adoption.workload import AdoptionError, Patch, Workload
from hamgr.cib.instances import PLACEHOLDER, SUFFIX, base_of, for_instance
from hamgr.cluster.tree import tree, values_of
from hamgr.clusterfile.entries import append_entry
from hamgr.clusterfile.load import ClusterFile
from hamgr.kube.objects import LABEL_RESOURCE, LABEL_ROLE, PVC, ROLE_ACTIVE, Obj, annotations_of, name_of
from hamgr.kube.volumes import claims_of_set, with_own_claim
from hamgr.nesting import load_json

ANNOTATION_PAIR = "hamgr.io/pair"
ANNOTATION_COPY = "hamgr.io/copy"
MEMBER, STALE = "member", "stale"  # its values: the other disk may have later data; it has
LABEL_MADE_FOR = "hamgr.io/made-for"
PLAIN, PROTECTED, ADOPTED = "plain", "protected", "adopted"
HIDE_SAVED = "--ignore-db-dirs=hamgr-saved"  # where a former primary keeps its unacknowledged commits
_LOGIN = ("user", "secret", "secret_key", "sql_port")
_PARTS = r"-(set|server|data|db|writes(-\d+)?)"  # what follows the stem in the ids
_EVENTS = re.compile(r"--event[-_]scheduler(?:=(.*))?")
_USUAL = {"trust_function_creators": "true", "log_bin": "mysql-bin"}
_LOG_BIN = re.compile(r"--log[-_]bin=(?:.*/)?([^/.]+)")


@dataclass(frozen=True, slots=True)
class Pairing:
    """mode: how the single database ran. stem: of the ids and names. claim: with a placeholder for the instance.

    login: the parameters with which hamgr logged in to the adopted server.
    kept: those that keep the behavior of the single server; empty if it could not be asked.
    """

    mode: str
    stem: str
    claim: str
    login: Mapping[str, str] = field(default_factory=dict)
    kept: Mapping[str, str] = field(default_factory=dict)

    @classmethod
    def plan(cls, workload: Workload, mode: str, file: ClusterFile) -> Pairing:
        """Raises AdoptionError."""
        taken, name = (
            [part.id for top in file.to_cib().resources for part in tree(top)],
            make_resource_id(workload.name),
        )
        stems = chain([name], (f"{name}-{number}" for number in count(2)))
        stem = next(stem for stem in stems if not any(re.fullmatch(stem + _PARTS, each) for each in taken))
        single = find_application(file, workload)
        login = {key: value for key, value in values_of(single).items() if key in _LOGIN} if single else {}
        (first,) = workload.claims
        if first not in claims_of_set(workload.name, workload.spec).values():
            return cls(mode, stem, f"{first}{SUFFIX}", login)
        if not first.endswith("-0"):
            raise AdoptionError(f"cannot replicate {workload}: its ordinals do not start at 0")
        return cls(mode, stem, f"{first[:-1]}{PLACEHOLDER}", login)

    @classmethod
    def read(cls, workload: Workload) -> Pairing | None:
        """Raises AdoptionError."""
        if (text := annotations_of(workload.obj).get(ANNOTATION_PAIR)) is None:
            return None
        try:
            found = dict(load_json(text))
            login, kept = dict(found.get("login", {})), dict(found.get("kept", {}))
            return cls(str(found["mode"]), str(found["stem"]), str(found["claim"]), login, kept)
        except (ValueError, TypeError, KeyError):
            raise AdoptionError(f"the annotation {ANNOTATION_PAIR} of {workload} is damaged: {text[:80]}") from None

    @property
    def clone(self) -> str:
        return f"{self.stem}-set"

    @property
    def server(self) -> str:
        return f"{self.stem}-db"

    @property
    def object_name(self) -> str:
        """Of the Secret and the PodDisruptionBudget."""
        return f"{self.stem}-pair"

    @property
    def claims(self) -> tuple[str, str]:
        first, second = (for_instance({"claim": self.claim}, f"disk:{number}")["claim"] for number in (0, 1))
        return first, second

    def record_on(self, workload: Workload, *, present: bool = True) -> Patch:
        value = json.dumps({key: value for key, value in asdict(self).items() if value}) if present else None
        return Patch(
            workload.kind, workload.name, workload.namespace, {"metadata": {"annotations": {ANNOTATION_PAIR: value}}}
        )

    def mark_claim(self, namespace: str, number: int, value: str | None) -> Patch:
        return Patch(PVC, self.claims[number], namespace, {"metadata": {"annotations": {ANNOTATION_COPY: value}}})

    def give_disk(self, workload: Workload, number: int) -> Patch:
        """Return the patch after which the workload's own pod can serve from an instance's disk."""
        server, *others = workload.pod_spec["containers"]
        arguments = list(server.get("args") or ())
        spec: Obj = {
            "containers": [server | {"args": arguments + [HIDE_SAVED] * (HIDE_SAVED not in arguments)}, *others]
        }
        if number:
            spec["volumes"] = with_own_claim(workload.pod_spec, self.claims[number])["volumes"]
        return Patch(workload.kind, workload.name, workload.namespace, {"spec": {"template": {"spec": spec}}})

    def make_secret(self, password: str) -> Obj:
        return {"apiVersion": "v1", "kind": "Secret", "metadata": self._label(), "stringData": {"password": password}}

    def make_budget(self) -> Obj:
        """It makes a drain wait for the switchover."""
        spec = {"minAvailable": 1, "selector": {"matchLabels": {LABEL_RESOURCE: self.server, LABEL_ROLE: ROLE_ACTIVE}}}
        return {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": self._label(), "spec": spec}

    def make_claim(self, first: Obj, annotations: Mapping[str, str]) -> Obj:
        """Return the replica's claim, of the class and size of the first."""
        size = (first.get("status") or {}).get("capacity") or first["spec"]["resources"]["requests"]
        spec = {key: first["spec"][key] for key in ("accessModes", "storageClassName") if key in first["spec"]}
        metadata = self._label() | {"name": self.claims[1], "annotations": dict(annotations)}
        spec["resources"] = {"requests": {"storage": size["storage"]}}
        return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}

    def _label(self) -> Obj:
        return {"name": self.object_name, "labels": {LABEL_MADE_FOR: self.stem}}

    def has_part(self, resource: str) -> bool:
        """Return whether a resource or instance belongs to the set or routes to it."""
        return bool(re.fullmatch(re.escape(self.stem) + _PARTS, base_of(resource)))

    def list_ids(self, file: ClusterFile, workload: Workload) -> set[str]:
        """Return the ids of the set and of its Services in a cluster file. Raises AdoptionError."""
        ids = {part.id for top in file.to_cib().resources if self.has_part(top.id) for part in tree(top)}
        if self.clone in ids and not ((server := find_application(file, workload)) and base_of(server.id) in ids):
            raise AdoptionError(f"the set {self.clone} does not run {workload}: unreplicate or rename that set first")
        return ids

    def add_set(self, text: str, file: ClusterFile, workload: Workload, services: Sequence[str]) -> str:
        """Return the cluster file with the set."""
        where = {} if workload.namespace == file.namespace else {"namespace": workload.namespace}
        params = {"template_from": str(workload), "claim": self.claim, "replica_secret": self.object_name}
        found = guess_settings(workload) | dict(self.login) | dict(self.kept)
        settings = {"promote_after": "replication-proof", "sync_relay_log": False}
        settings |= {key: _to_yaml(value) for key, value in found.items() if _USUAL.get(key) != value}
        members = [
            {"id": f"{self.stem}-data", "agent": "volume", "params": {"claim": self.claim} | where},
            {"id": self.server, "agent": "mariadb-replicated", "params": params | settings | where},
        ]
        clone = {"clone": self.clone, "promotable": True, "meta": {"globally-unique": True, "clone-max": 2}}
        text = append_entry(text, "resources", clone | {"of": {"group": f"{self.stem}-server", "members": members}})
        for number, service in enumerate(services, 1):
            name = f"{self.stem}-writes" + (f"-{number}" if number > 1 else "")
            entry = {"id": name, "agent": "service", "params": {"service": service, "resource": self.server} | where}
            colocation = {"resource": name, "with": self.clone, "with-role": "Promoted"}
            order = {"first": self.clone, "first-action": "promote", "then": name, "then-action": "start"}
            text = append_entry(text, "resources", entry)
            text = append_entry(text, "constraints", {"colocation": colocation})
            text = append_entry(text, "constraints", {"order": order})
        return text


def guess_settings(workload: Workload) -> dict[str, str]:
    """Return what the template says of the server. Events run only if it asks for them, as in MariaDB."""
    words = [str(word) for container in workload.pod_spec["containers"] for word in container.get("args") or ()]
    logs = [found[1] for word in words if (found := _LOG_BIN.match(word))]
    events = ["off", *(found[1] or "on" for word in words if (found := _EVENTS.fullmatch(word)))]
    settings = {key: str(value) for key, value in choose_agent(workload)[1].items()}
    settings["events"] = str(events[-1].lower() in ("on", "1", "true")).lower()
    return settings | ({"log_bin": logs[-1]} if logs else {})


def _to_yaml(value: str) -> str | bool:
    return {"true": True, "false": False}.get(value, value)


def explain_copy(claim: Obj) -> str:
    """Return why a single server must not start on this claim, or an empty string."""
    if (state := annotations_of(claim).get(ANNOTATION_COPY)) is None:
        return ""
    if state == STALE:
        return f"claim {name_of(claim)} was a replica's, and lacks later writes"
    return f"claim {name_of(claim)} belongs to a pair, whose other disk may have later writes: run `hamgr unreplicate`"
