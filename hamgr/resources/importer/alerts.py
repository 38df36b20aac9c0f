"""Imported alerts in a cluster file's words."""

from collections.abc import Iterable

from hamgr.cib import model
from hamgr.clusterfile.alerts import PARAMETER
from hamgr.clusterfile.options import ALERT_META
from hamgr.resources.importer.ledger import Ledger, Raw, add, plain_sets

_USUAL = model.Alert("").select


def imported_alert(ledger: Ledger, alert: model.Alert) -> Raw:
    """An alert; empty where it names no program."""
    owner = f"alert {alert.id}"
    if not alert.path:
        ledger.notes.append(f"{owner}: not imported; it names no program")
        return {}
    ledger.notes.append(
        f"{owner}: {alert.path} has to be on each node that may lead, and its directory in hamgrd.yaml there "
        "(alerts: directories); it is called once for each event, by the leader (docs/reference/alerts.md)"
    )
    raw: Raw = {"id": alert.id, "path": alert.path, **ledger.take_description(alert.id)}
    if set(alert.select) != set(_USUAL):
        raw["select"] = list(alert.select)
    add(raw, "select-attributes", list(alert.attributes))
    recipients = []
    for one in alert.recipients:
        more: Raw = {}
        _add_sets(ledger, more, one.params, one.meta, f"{owner}: recipient {one.value}")
        recipients.append({"value": one.value, **more} if more else one.value)
    add(raw, "recipients", recipients)
    _add_sets(ledger, raw, alert.params, alert.meta, owner)
    return raw


def _add_sets(ledger: Ledger, raw: Raw, params: Iterable[model.NvSet], meta: Iterable[model.NvSet], owner: str) -> None:
    def take(name: str, value: str) -> str | None:
        if PARAMETER.match(name):
            return value
        why = "a program's parameters are lower-case letters, digits and _, as they become its environment"
        ledger.notes.append(f"{owner}: parameter {name}: not imported; {why}")
        return None

    add(raw, "params", plain_sets(params, take))
    add(raw, "meta", ledger.known(meta, ALERT_META, "meta-attribute", owner))
