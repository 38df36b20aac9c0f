"""Masks what Kubernetes quotes from a workload: the output of its containers and probes, and parts of its spec.

The gateway masks each object's status as it arrives, and `PodEvent.read` masks Events. No later output has to.
Only the output of a pod that hamgr runs is ever quoted: of other pods, hamgrd need not know the secrets.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any

from hamgr.kube.expansion import resolve_references
from hamgr.kube.objects import SECRET, Obj, namespace_of
from hamgr.kube.references import references
from hamgr.masking import READ, Mask, secrets_in
from hamgr.server_errors import drop_rows

_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_DISK_REPORT = re.compile(r"^(hamgr-report .*)", re.MULTILINE)  # data from disk_pod.sh: a GTID may equal a password


def mask_quote(text: str, subject: Mapping[str, Any]) -> str:
    """Return a message about this pod or workload without rows, secrets, and the literal passwords in its spec."""
    mask = Mask([*find_passwords(subject), *_list_probe_commands(_list_containers(subject))])
    return mask(drop_rows(text), READ.mask)


def quote_output(text: str, pod: Mapping[str, Any]) -> str:
    """Return the log of a pod that hamgr runs for a report, unless it may hold an unknown Secret's value."""
    if text and READ.refused:
        for each in references(pod):
            if each.kind is SECRET and SECRET.path(each.name, namespace_of(pod)) in READ.refused:
                return "its output is left out, because hamgr may not read its Secrets to mask them"
    return text


def find_passwords(subject: Mapping[str, Any]) -> set[str]:
    """Return the literal passwords in the variables, arguments and probes of a pod or workload."""
    containers = _list_containers(subject)
    written = set(secrets_in(containers))
    resolved = {resolve_references(value, lambda _name: None) for value in written}
    # Masking the password "postgres" in the name of pod postgres-0 would only give it away.
    return (written | resolved) - _list_public_words(subject, containers)


def mask_status(obj: Any) -> None:
    """Mask the messages in the status of a pod or workload, in place. Any other value stays as it is."""
    status = obj.get("status") if isinstance(obj, dict) else None
    if not isinstance(status, dict):
        return
    for holder in _list_message_holders(status):
        if message := holder.get("message"):
            parts = _DISK_REPORT.split(str(message))
            parts[::2] = [mask_quote(part, obj) for part in parts[::2]]
            holder["message"] = "".join(parts)


def _list_containers(subject: Mapping[str, Any]) -> list[Obj]:
    spec = subject.get("spec") or {}
    spec = (spec.get("template") or {}).get("spec") or spec
    return [*(spec.get("initContainers") or ()), *(spec.get("containers") or ())]


def _list_message_holders(status: Obj) -> Iterator[Obj]:
    for container in (*(status.get("initContainerStatuses") or ()), *(status.get("containerStatuses") or ())):
        for key in ("state", "lastState"):
            yield from filter(None, (container.get(key) or {}).values())
    yield from (each for each in status.get("conditions") or () if each.get("type") == "ReplicaFailure")


def _list_public_words(subject: Mapping[str, Any], containers: list[Obj]) -> set[str]:
    names = [(subject.get("metadata") or {}).get(key) for key in ("name", "namespace")]
    names += [each.get(key) for each in containers for key in ("name", "image")]
    return set(re.findall(r"[a-z]+", " ".join(filter(None, names))))


def _list_probe_commands(containers: list[Obj]) -> Iterator[str]:
    """A runtime or a shell may quote a command in its own words. A program's name alone stays readable."""
    for probe in (each.get(key) or {} for each in containers for key in _PROBES):
        words = (probe.get("exec") or {}).get("command") or ()
        yield from (text for text in (" ".join(words), *words) if " " in text.strip())
