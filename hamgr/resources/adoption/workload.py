"""A Deployment or StatefulSet with the objects around it, and the patches that lend it to hamgr."""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from functools import reduce
from typing import Any, NamedTuple

from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    ADOPTED_GATE,
    DEPLOYMENT,
    LABEL_ROLE,
    LABEL_SERVES,
    POD,
    ROLE_ACTIVE,
    SERVICE,
    STATEFUL_SET,
    Kind,
    Obj,
    annotations_of,
    labels_of,
    listed_in,
    name_of,
    namespace_of,
    uid_of,
)
from hamgr.kube.pods import has_ended
from hamgr.kube.volumes import claims_among, claims_of, claims_of_set, volumes_as_used, with_own_claim

KINDS = dict.fromkeys(("deployment", "deployments", "deploy"), DEPLOYMENT)
KINDS |= dict.fromkeys(("statefulset", "statefulsets", "sts"), STATEFUL_SET)
_OUR_LABELS = "hamgr.io/"
_PUBLISH = "publishNotReadyAddresses"
_HAD_PUBLISH = "hamgr.io/had-publish-not-ready-addresses"


class AdoptionError(Exception):
    """A workload cannot be adopted or released. The message says why and what to do."""


class Patch(NamedTuple):
    """A JSON merge patch, or a strategic one, which merges containers, volumes and gates by name."""

    kind: Kind
    name: str
    namespace: str
    body: Obj
    is_strategic: bool = False

    def apply(self, kube: Kube, **params: Any) -> None:
        send = kube.patch_strategic if self.is_strategic else kube.patch_merge
        send(self.kind.path(self.name, self.namespace), self.body, **params)


@dataclass(frozen=True)
class Workload:
    kind: Kind
    obj: Obj
    exists: bool = True

    @classmethod
    def sketch(
        cls, reference: str, namespace: str, claims: Iterable[str] = (), labels: Mapping[str, str] | None = None
    ) -> Workload:
        """Return a stand-in for a workload whose object is gone. labels: of its pods. Raises AdoptionError."""
        kind, name = _parse_reference(reference)
        volumes = [{"name": claim, "persistentVolumeClaim": {"claimName": claim}} for claim in claims]
        template = {"metadata": {"labels": _strip_labels(labels or {})}, "spec": {"volumes": volumes}}
        spec = {"selector": {}, "template": template}
        return cls(kind, {"metadata": {"name": name, "namespace": namespace}, "spec": spec}, exists=False)

    @classmethod
    def read(cls, kube: Kube, reference: str, namespace: str) -> Workload:
        """Raises AdoptionError, KubeError."""
        kind, name = _parse_reference(reference)
        try:
            return cls(kind, kube.get(kind.path(name, namespace)))
        except NotFound as error:
            text = f"{reference} does not exist in namespace {namespace}: check the name and -n NAMESPACE"
            raise NotFound(error.code, error.reason, text) from None

    def __str__(self) -> str:
        return f"{self.kind.name.lower()}/{self.name}"

    @property
    def arguments(self) -> str:
        """How a command of hamgr or kubectl names it."""
        return f"{self} -n {self.namespace}"

    @property
    def name(self) -> str:
        return name_of(self.obj)

    @property
    def namespace(self) -> str:
        return namespace_of(self.obj)

    @property
    def spec(self) -> Obj:
        return dict(self.obj["spec"])

    @property
    def pod_spec(self) -> Obj:
        return dict(self.spec["template"]["spec"])

    @property
    def pod_labels(self) -> Mapping[str, str]:
        return labels_of(self.spec["template"])

    @property
    def claims(self) -> list[str]:
        """Those that its pod writes to."""
        made = claims_of_set(self.name, self.spec)
        named = claims_among([volume for volume in volumes_as_used(self.pod_spec) if volume["name"] not in made])
        return list(dict.fromkeys([*made.values(), *(claim for claim, read_only in named if not read_only)]))

    @property
    def template_with_claims(self) -> Obj:
        """Its pod template, with the volumes that a StatefulSet adds."""
        made = claims_of_set(self.name, self.spec).items()
        added = [{"name": name, "persistentVolumeClaim": {"claimName": claim}} for name, claim in made]
        return {"spec": self.pod_spec | {"volumes": [*listed_in(self.pod_spec, "volumes"), *added]}}

    def owns(self, pod: Obj) -> bool:
        """Whether the workload's controller made the pod. A ReplicaSet is named after its Deployment and its hash."""
        names = (self.name, f"{self.name}-{labels_of(pod).get('pod-template-hash')}")
        return any(owner["name"] in names for owner in listed_in(pod["metadata"], "ownerReferences"))

    def list_pods(self, kube: Kube) -> list[Obj]:
        """Return its own pods, and all others that use its claims."""
        pods, claims = kube.list(POD.collection(self.namespace)).items, set(self.claims)
        return [pod for pod in pods if not has_ended(pod) and (self.owns(pod) or claims & set(claims_of(pod)))]

    def find_services(self, kube: Kube) -> list[Obj]:
        """Return the Services that lead to this workload only. Headless ones must resolve before it is active."""
        own = set(map(uid_of, self.list_pods(kube)))
        others = [p for p in kube.list(POD.collection(self.namespace)).items if not (uid_of(p) in own or has_ended(p))]

        def leads_here(spec: Obj) -> bool:
            plain = _strip_labels(spec.get("selector") or {}).items()
            is_ours = _is_lent(spec)
            is_alone = spec.get("clusterIP") != "None" and not any(plain <= labels_of(pod).items() for pod in others)
            return bool(plain) and plain <= self.pod_labels.items() and (is_ours or is_alone)

        return [one for one in kube.list(SERVICE.collection(self.namespace)).items if leads_here(one["spec"])]

    def list_selecting_services(self, kube: Kube) -> list[Obj]:
        """Return every Service that selects its pods, whatever else it selects."""
        return list(filter(self.is_selected_by, kube.list(SERVICE.collection(self.namespace)).items))

    def is_selected_by(self, service: Obj) -> bool:
        plain = _strip_labels(service["spec"].get("selector") or {})
        return bool(plain) and plain.items() <= self.pod_labels.items()

    def make_own_patch(self, *bodies: Obj, is_strategic: bool = False) -> Patch:
        """Return one patch of the workload with all these changes."""
        return Patch(self.kind, self.name, self.namespace, reduce(_combine, bodies, {}), is_strategic)

    def with_claim(self, claim: str) -> Workload:
        """Return the workload as it will be with this claim in place of its own."""
        if claim in self.claims:
            return self
        made, _, ordinal = claim.rpartition("-")
        if ordinal.isdigit() and any(
            each.rpartition("-")[0] == made for each in claims_of_set(self.name, self.spec).values()
        ):
            return replace(self, obj=_combine(self.obj, {"spec": {"ordinals": {"start": int(ordinal)}}}))
        pod = with_own_claim(self.pod_spec, claim)
        return replace(self, obj=_combine(self.obj, {"spec": {"template": {"spec": pod}}}))

    def make_start_patch(self, *strategic: Obj) -> Patch:
        """Return one strategic patch with these changes, which also runs the workload's own pod again."""
        has_others = any(gate["name"] != ADOPTED_GATE for gate in listed_in(self.pod_spec, "schedulingGates"))
        gates = [{"name": ADOPTED_GATE, "$patch": "delete"}] if has_others else None
        start = {"spec": {"replicas": 1, "template": {"spec": {"schedulingGates": gates}}}}
        return self.make_own_patch(*strategic, start, is_strategic=True)

    def make_patch(self, *, lent: bool) -> Patch:
        """Return the patch that stops the workload's own pod, or runs it again."""
        gates = [gate for gate in listed_in(self.pod_spec, "schedulingGates") if gate["name"] != ADOPTED_GATE]
        gates += [{"name": ADOPTED_GATE}] if lent else []
        spec = {"replicas": 0 if lent else 1, "template": {"spec": {"schedulingGates": gates or None}}}
        return Patch(self.kind, self.name, self.namespace, {"spec": spec})

    def lend_service(self, service: Obj, *, parked_too: bool = True) -> Patch:
        """Return the patch after which hamgr's label alone decides which pod gets clients."""
        selector = {LABEL_ROLE: None if parked_too else ROLE_ACTIVE, LABEL_SERVES: "yes" if parked_too else None}
        body: Obj = {"spec": {"selector": selector, _PUBLISH: True}}
        if _HAD_PUBLISH not in annotations_of(service):
            had = bool(service["spec"].get(_PUBLISH)) and not _is_lent(service["spec"])
            body["metadata"] = {"annotations": {_HAD_PUBLISH: str(had).lower()}}
        return Patch(SERVICE, name_of(service), self.namespace, body)

    def restore_service(self, service: Obj) -> Patch | None:
        """Return the patch after which the Service leads to the workload's own pod. None: it does already."""
        selector, had = service["spec"].get("selector") or {}, annotations_of(service).get(_HAD_PUBLISH)
        plain = _strip_labels(selector) or dict(self.spec["selector"].get("matchLabels") or self.pod_labels)
        if plain == selector and had is None:
            return None
        spec = {"selector": dict.fromkeys(selector) | plain, _PUBLISH: had == "true" or None}
        body = {"metadata": {"annotations": {_HAD_PUBLISH: None}}, "spec": spec}
        return Patch(SERVICE, name_of(service), self.namespace, body)


def _combine(first: Obj, second: Obj) -> Obj:
    both = (key for key, value in second.items() if isinstance(value, dict) and isinstance(first.get(key), dict))
    return first | second | {key: _combine(first[key], second[key]) for key in both}


def _parse_reference(reference: str) -> tuple[Kind, str]:
    word, _, name = reference.partition("/")
    kind = KINDS.get(word.lower().removesuffix(".apps"))
    if kind is None or not re.fullmatch(r"[a-z0-9][a-z0-9.-]*", name):
        raise AdoptionError(f"{reference!r} is not a workload: write deployment/NAME or statefulset/NAME")
    return kind, name


def _is_lent(service_spec: Obj) -> bool:
    return not {LABEL_ROLE, LABEL_SERVES}.isdisjoint(service_spec.get("selector") or {})


def _strip_labels(selector: Mapping[str, str]) -> dict[str, str]:
    return {key: value for key, value in selector.items() if not key.startswith(_OUR_LABELS)}
