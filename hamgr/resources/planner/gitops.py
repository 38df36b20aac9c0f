"""Decides whether the cluster file in a ConfigMap may be applied. Pure."""

import hashlib
from collections.abc import Collection, Mapping

from hamgr.clusterfile.agents import AgentSpec
from hamgr.clusterfile.load import ClusterFile, ConfigError, load_yaml
from hamgr.fencing.fence_levels import usable_devices
from hamgr.fencing.fencer.level_table import cluster_file_levels
from hamgr.kube.objects import Obj, annotations_of
from hamgr.resources.claims import refused_disks
from hamgr.resources.planner.preview import foresee
from hamgr.resources.planner.snapshot import Snapshot
from hamgr.resources.runnable import find_unrunnable

KEY = "cluster.yaml"
ANNOTATION = "hamgr.io/interrupts"
"""This annotation of the ConfigMap allows one text to interrupt running resources. Its value is that fingerprint."""


class Refused(Exception):
    """The cluster file is not applied. The message says why, and what to do."""


def text_in(config_map: Obj) -> str:
    """Return the cluster file's text, from the key `cluster.yaml` or else from the only key. Raises Refused."""
    data = config_map.get("data") or {}
    if KEY in data:
        return str(data[KEY])
    if len(data) != 1:
        raise Refused(f"it has no key {KEY}; its keys are {', '.join(sorted(data)) or 'none'}")
    return str(next(iter(data.values())))


def checked(text: str, cluster: str, agents: Mapping[str, AgentSpec]) -> ClusterFile:
    """Parse the cluster file, and check it as `hamgr apply` does. Raises Refused with all its problems."""
    try:
        file = load_yaml(text, KEY, agents, cluster_file_levels())
    except ConfigError as error:
        raise Refused("; ".join(map(str, error.problems))) from None
    if file.cluster not in ("", cluster):
        raise Refused(f"it is for cluster '{file.cluster}', this is cluster '{cluster}'")
    _, device_problems = usable_devices(file.fencing)
    problems = [*device_problems, *refused_disks(file.to_cib(), file.agents), *find_unrunnable(file)]
    if problems:
        raise Refused("; ".join(problems))
    return file


def stopped_by(after: ClusterFile, snapshot: Snapshot) -> list[str]:
    """Return the running resources that the new file would stop, apart from those that would be stopped anyway.

    A snapshot without nodes stands for a cluster whose current file cannot be read.
    """
    anyway: Collection[str] = foresee(snapshot).stopped if snapshot.configured.cib.nodes else ()
    return [name for name in foresee(snapshot.with_file(after)).stopped if name not in anyway]


def require_consent(config_map: Obj, text: str, stopped: Collection[str]) -> None:
    """Raise Refused if running resources would be stopped, and the ConfigMap's annotation does not allow this text."""
    expected = fingerprint(text)
    if stopped and annotations_of(config_map).get(ANNOTATION) != expected:
        raise Refused(
            f"it would interrupt {', '.join(stopped)}. If that is wanted, annotate the ConfigMap with {ANNOTATION}: "
            f'"{expected}", which allows it for this content only'
        )


def fingerprint(text: str) -> str:
    """Return the first 12 digits of the text's `sha256sum`."""
    return hashlib.sha256(text.encode()).hexdigest()[:12]
