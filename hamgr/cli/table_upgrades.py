"""Has the leader upgrade a pair's system tables, and describes the result. For `upgrade-tables` and `set`."""

from collections.abc import Sequence

from hamgr.api.requests import TableUpgrade, UpgradeTables
from hamgr.cli.leader_client import TIMEOUT_S, ask_through
from hamgr.store.store import Store


def request_upgrade(store: Store, server: str) -> tuple[TableUpgrade, ...]:
    """Raises as `ask_through`."""
    return ask_through(store, UpgradeTables(server), UpgradeTables.LIMIT_S + TIMEOUT_S).servers


def describe_failures(servers: Sequence[TableUpgrade]) -> str:
    failed = (each for each in servers if each.error)
    return "; ".join(f"cannot upgrade the system tables of {each.server}: {each.error}" for each in failed)


def describe_upgrades(servers: Sequence[TableUpgrade]) -> str:
    """Return an empty string if no server needed an upgrade."""
    series = next((each.upgraded_to for each in servers if each.upgraded_to), "")
    return series and f"The system tables are upgraded to MariaDB {series}."
