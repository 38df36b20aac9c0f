"""Reads the API server's refusal of a pod that exceeds a ResourceQuota."""

import re
from decimal import Decimal

lazy from kubernetes.utils.quantity import parse_quantity

_QUOTA = re.compile(r"exceeded quota: .*requested: (\S+), used: (\S+), limited: (\S+)")
_AMOUNT = re.compile(r"([^=,]+)=([\w.+-]*\w)")


def fits_quota(refusal: str, freed_pods: int) -> bool:
    """Whether a refusal is about a quota that has room once so many pods of the same size are gone."""
    if (found := _QUOTA.search(refusal)) is None:
        return False
    try:
        requested, used, limited = map(_parse_amounts, found.groups())
    except ValueError:
        return False
    for name, amount in requested.items():
        still_used = max(used.get(name, 0) - freed_pods * amount, Decimal(0))
        if still_used + amount > limited.get(name, 0):
            return False
    return True


def _parse_amounts(text: str) -> dict[str, Decimal]:
    """Read a list such as `cpu=500m,memory=1Gi`. Raises ValueError."""
    return {name: parse_quantity(amount) for name, amount in _AMOUNT.findall(text)}  # type: ignore[no-untyped-call]
