"""Find where a pod template gets a password from: a literal, a secretKeyRef, envFrom, or a mounted NAME_FILE."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import Any

from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.objects import Obj


@dataclass(frozen=True, slots=True)
class PasswordSource:
    """A key of a Secret, or else a literal. from_file: the image drops trailing newlines when it reads the value."""

    secret: str = ""
    key: str = ""
    literal: str = field(default="", repr=False)
    from_file: bool = False


def find_password(pod: Mapping[str, Any], variables: Sequence[str], read: Callable[[str, str], str]) -> PasswordSource:
    """Return the source of the first of these variables that a container sets; an empty literal if none does.

    read(secret, key) is called only where the template does not say which keys a Secret has.
    """
    for variable in variables:
        for container in pod["spec"]["containers"]:
            env = {entry.get("name"): entry for entry in container.get("env") or []}
            entry = env.get(variable, {})
            if reference := (entry.get("valueFrom") or {}).get("secretKeyRef"):
                return PasswordSource(str(reference["name"]), str(reference["key"]))
            if entry.get("value"):
                return PasswordSource(literal=str(entry["value"]))
            path = env.get(f"{variable}_FILE", {}).get("value")
            for source in _mounted_at(pod, container, PurePosixPath(path)) if path else _imported(container, variable):
                try:
                    read(source.secret, source.key)
                except (KeyError, NotFound, Forbidden):
                    continue
                return source
    return PasswordSource()


def _imported(container: Obj, variable: str) -> Iterator[PasswordSource]:
    for entry in reversed(container.get("envFrom") or []):  # the last one wins
        prefix = entry.get("prefix") or ""
        if entry.get("secretRef") and variable.startswith(prefix):
            yield PasswordSource(entry["secretRef"]["name"], variable.removeprefix(prefix))


def _mounted_at(pod: Mapping[str, Any], container: Obj, path: PurePosixPath) -> Iterator[PasswordSource]:
    volumes = {volume["name"]: volume for volume in pod["spec"].get("volumes") or []}
    for mount in container.get("volumeMounts") or []:
        if not path.is_relative_to(mount["mountPath"]):
            continue
        file = str((mount.get("subPath") or "") / path.relative_to(mount["mountPath"]))
        volume = volumes.get(mount["name"], {})
        for secret in filter(
            None, (each.get("secret") for each in (volume, *(volume.get("projected") or {}).get("sources", [])))
        ):
            keys = {item["path"]: item["key"] for item in secret.get("items") or []} or {file: file}
            if file in keys:
                yield PasswordSource(secret.get("secretName") or secret["name"], keys[file], from_file=True)
