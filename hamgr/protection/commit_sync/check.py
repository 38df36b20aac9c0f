"""Reports a protected database whose settings lose acknowledged commits in a crash."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping

from hamgr.api.codes import COMMITS_UNSYNCED
from hamgr.api.status import Finding, some_of
from hamgr.kube.errors import Forbidden
from hamgr.kube.objects import Obj
from hamgr.protection.commit_sync import mysql, postgres
from hamgr.protection.commit_sync.launch import Launch, read_launch
from hamgr.protection.servers import DATABASE_IMAGE, list_servers

SYNC_UNSEEN = "commit-sync-unseen"


def check_commit_sync(
    name: str, pods: Iterable[Obj], read_config_map: Callable[[str], Obj | None]
) -> Iterator[Finding]:
    """name: the workload's. read_config_map: returns None for a missing one, and may raise KubeError."""
    unread, risks, is_database = set[str](), dict[str, str](), False

    def read(config_map: str) -> Mapping[str, str]:
        try:
            return (read_config_map(config_map) or {}).get("data") or {}
        except Forbidden:
            unread.add(config_map)
            return {}

    for pod in pods:
        launches = [(read_launch(pod["spec"], each.spec, read), each.spec) for each in list_servers(pod)]
        best = max((_rank(*each) for each in launches), default=0)
        is_database |= best > 0
        for launch, _ in (each for each in launches if _rank(*each) == best):
            risks.update((*mysql.find_risks(launch, is_complete=not unread), *postgres.find_risks(launch)))
    if risks:
        text = (
            f"{name} may lose acknowledged commits in a crash or failover: it has {' and '.join(risks)}. "
            f"Set {' and '.join(dict.fromkeys(risks.values()))}, and restart the server"
        )
        yield Finding(COMMITS_UNSYNCED, text, resource=name)
    if unread and is_database:
        text = (
            f"hamgr cannot check whether {name} syncs its commits: hamgrd may not read ConfigMap "
            f"{some_of(sorted(unread))}. Add its namespace to the chart's value `namespaces`"
        )
        yield Finding(SYNC_UNSEEN, text, resource=name)


def _rank(launch: Launch, container: Obj) -> int:
    """Rate how surely the container is the database. A backup sidecar may have the same image and option files."""
    has_image = bool(DATABASE_IMAGE.search(launch.image))
    runs_other_program = container.get("command") or not (container.get("args") or ["-"])[0].startswith("-")
    return 2 if launch.program or (has_image and not runs_other_program) else int(has_image)
