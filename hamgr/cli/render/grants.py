"""What the objects of a rendered chart grant, in sentences. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, product
from operator import itemgetter
from typing import NamedTuple

from hamgr.kube.objects import Obj, listed_in, name_of, namespace_of

_READS = ("get", "list", "watch")
_WHOLE_CLUSTER = "in the whole cluster"
_HOST_ACCESS = {"hostNetwork": "the host's network", "hostPID": "the host's processes", "hostIPC": "the host's IPC"}


class _Right(NamedTuple):
    """scope: a namespace; "" is the whole cluster."""

    account: str
    scope: str
    group: str
    resource: str
    verb: str


def list_grants(objects: Sequence[Obj], namespace: str) -> Iterator[str]:
    """namespace: the release's, for objects that name none."""
    yield from _describe_rights(_list_rights(objects, namespace), "may")
    yield from _describe_access(_list_access(objects), "get")
    if policies := _list_policies(objects):
        yield f"It also installs {len(policies)} ValidatingAdmissionPolicies."


def list_grant_changes(before: Sequence[Obj], after: Sequence[Obj], namespace: str) -> Iterator[str]:
    """Yield what an upgrade grants and takes away."""
    old_rights, new_rights = _list_rights(before, namespace), _list_rights(after, namespace)
    yield from _describe_rights(_subtract(new_rights, old_rights), "may now also")
    yield from _describe_rights(_subtract(old_rights, new_rights), "may no longer")
    old_access, new_access = _list_access(before), _list_access(after)
    yield from _describe_access(_subtract(new_access, old_access), "now get")
    yield from _describe_access(_subtract(old_access, new_access), "no longer get")
    old_policies, new_policies = _list_policies(before), _list_policies(after)
    if added := _subtract(new_policies, old_policies):
        yield f"It adds these ValidatingAdmissionPolicies: {', '.join(added)}."
    if removed := _subtract(old_policies, new_policies):
        yield f"It removes these ValidatingAdmissionPolicies: {', '.join(removed)}."


def _subtract[T](items: Iterable[T], others: Iterable[T]) -> list[T]:
    known = set(others)
    return [each for each in items if each not in known]


def _list_policies(objects: Iterable[Obj]) -> list[str]:
    return [name_of(obj) for obj in objects if obj["kind"] == "ValidatingAdmissionPolicy"]


def _list_rights(objects: Sequence[Obj], home: str) -> list[_Right]:
    def find_scope(obj: Obj) -> str:
        return "" if obj["kind"].startswith("Cluster") else namespace_of(obj) or home

    roles = {
        (find_scope(obj), name_of(obj)): listed_in(obj, "rules") for obj in objects if obj["kind"].endswith("Role")
    }
    found: list[_Right] = []
    for binding in (obj for obj in objects if obj["kind"].endswith("RoleBinding")):
        scope, role = find_scope(binding), binding["roleRef"]
        foreign = [{"verbs": ["use"], "resources": [f"{role['kind']} {role['name']}"]}]
        rules = roles.get(("" if role["kind"] == "ClusterRole" else scope, role["name"]), foreign)
        for subject, rule in product(listed_in(binding, "subjects"), rules):
            names = f" ({', '.join(rule['resourceNames'])})" if rule.get("resourceNames") else ""
            resources = (*rule.get("resources", ()), *rule.get("nonResourceURLs", ()))
            for group, resource, verb in product(rule.get("apiGroups") or [""], resources, rule["verbs"]):
                found.append(_Right(subject["name"], scope, group, resource + names, verb))
    return found


def _describe_rights(rights: Iterable[_Right], may: str) -> Iterator[str]:
    accounts: dict[str, dict[str, list[_Right]]] = {}
    for right in rights:
        accounts.setdefault(right.account, {}).setdefault(right.scope, []).append(right)
    for account, scopes in accounts.items():
        yield f"The ServiceAccount {account} {may}:"
        places = defaultdict(list)
        for scope, in_scope in scopes.items():
            places[_describe_verbs(in_scope)].append(scope)
        for text, namespaces in places.items():
            named = ", ".join(each for each in namespaces if each)
            yield f"  {_WHOLE_CLUSTER if '' in namespaces else f'in namespace {named}'}: {text}"


def _describe_verbs(rights: Iterable[_Right]) -> str:
    verbs: dict[str, set[str]] = defaultdict(set)
    for right in rights:
        verbs[right.resource].add("read" if right.verb in _READS else right.verb)
    resources = defaultdict(list)
    for resource, allowed in verbs.items():
        resources["/".join(sorted(allowed))].append(resource)
    changes_first = sorted(resources, key=lambda allowed: (allowed == "read", allowed))
    return "; ".join(f"{allowed} {', '.join(resources[allowed])}" for allowed in changes_first)


def _list_access(objects: Iterable[Obj]) -> list[tuple[str, str]]:
    """Return each workload with each kind of access that its pods have to the host."""
    return [
        (f"{obj['kind']} {name_of(obj)}", access)
        for obj in objects
        for access in _list_host_access(((obj.get("spec") or {}).get("template") or {}).get("spec") or {})
    ]


def _describe_access(access: Iterable[tuple[str, str]], get: str) -> Iterator[str]:
    for workload, own in groupby(access, key=itemgetter(0)):
        yield f"The pods of {workload} {get} {', '.join(text for _, text in own)}."


def _list_host_access(spec: Obj) -> Iterator[str]:
    yield from (text for key, text in _HOST_ACCESS.items() if spec.get(key))
    if paths := [volume["hostPath"]["path"] for volume in listed_in(spec, "volumes") if "hostPath" in volume]:
        yield f"the host's {' and '.join(paths)}"
    containers = (*listed_in(spec, "initContainers"), *listed_in(spec, "containers"))
    contexts = [each.get("securityContext") or {} for each in (spec, *containers)]
    if any(each.get("runAsUser") == 0 for each in contexts):
        yield "the user root"
    if any(0 in (each.get("runAsGroup"), *each.get("supplementalGroups", ())) for each in contexts):
        yield "the group root" + (" (it can read the Secrets and tokens of each node's pods)" if paths else "")
    if any(each.get("privileged") for each in contexts):
        yield "all privileges"
    if added := [name for each in contexts for name in (each.get("capabilities") or {}).get("add") or ()]:
        yield " and ".join(dict.fromkeys(added))
