"""Lists the settings with which a server loses acknowledged writes in a crash. Pure."""

from __future__ import annotations

from hamgr.protect.workloads.commit_sync import mongodb, mysql, postgres, redis
from hamgr.protect.workloads.known_images import MONGODB, REDIS
from hamgr.protect.workloads.main_server import Container


def list_unsynced_settings(server: Container, declared: str = "") -> dict[str, str]:
    """Return the correction of each unsafe setting. declared: the data directory that the annotation names."""
    engine = server.engine.name if server.engine else ""
    if engine == REDIS:
        return dict(redis.find_risks(server, declared))
    if engine == MONGODB:
        return dict(mongodb.find_risks(server.launch))
    if server.is_helper and not declared:  # a backup job may mount the server's option files
        return {}
    # These options also give away a server whose image and program hamgr does not know.
    return dict((*mysql.find_risks(server), *postgres.find_risks(server.launch)))
