"""Finds the containers of a pod that may be its database server. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from hamgr.kube.objects import Obj, listed_in


def list_writing_containers(spec: Mapping[str, Any]) -> list[Obj]:
    """Return the containers that mount a claim for writing."""
    claims = {volume["name"] for volume in listed_in(spec, "volumes") if volume.get("persistentVolumeClaim")}

    def writes(container: Obj) -> bool:
        return any(each["name"] in claims and not each.get("readOnly") for each in listed_in(container, "volumeMounts"))

    return list(filter(writes, spec["containers"]))


def find_server_container(spec: Mapping[str, Any], name: str = "") -> Obj | None:
    """Return the container of that name. Without a name, return the first that writes to a claim, else the first."""
    found = (each for each in spec["containers"] if each["name"] == name)
    return next(found, None) if name else [*list_writing_containers(spec), *spec["containers"]][0]
