"""Report binary logs that will fill the disk. hamgr deletes none: backups may need them."""

from __future__ import annotations

from hamgr_agents.audit import Findings
from hamgr_agents.sql import Session

_LARGEST_SHARE = 0.3
_REMEDY = "set binlog_expire_logs_seconds and max_binlog_size in the server's configuration"


def audit_binlog_space(session: Session, capacity: int) -> Findings:
    """capacity: of the disk in bytes, or 0 if unknown. Hangs while commits wait for a replica."""
    size = sum(int(row[1]) for row in session.rows("SHOW BINARY LOGS"))
    if capacity and size > capacity * _LARGEST_SHARE:
        share = f"binary logs take over {size * 10 // capacity * 10} % of its disk"
        return Findings(problems=(f"{share}: run PURGE BINARY LOGS, and {_REMEDY}",))
    if not session.one("SELECT @@binlog_expire_logs_seconds /*M!110400 + @@max_binlog_total_size */"):
        return Findings(notes=(f"its binary logs never expire, and will fill the disk: {_REMEDY}",))
    return Findings()
