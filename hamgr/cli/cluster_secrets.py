"""Finds the secrets in cluster files, so that `report` and the web page can mask them."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from typing import Any

lazy import yaml

from hamgr.cib.fence_parameters import is_secret
from hamgr.masking import READ, Mask, is_secret_name, secrets_in
from hamgr.nesting import load_yaml
from hamgr.resources.executor.registry import Registry, UnknownAgent
from hamgr.store.revisions import Revision


def mask_for(kept: Sequence[Revision]) -> Mask:
    """Return a mask for the secrets of these cluster files, and the Secrets that this process has read."""
    return Mask(list_secrets(kept))


def list_secrets(kept: Sequence[Revision]) -> list[str]:
    return [*(value for document in parse_documents(kept) for value in secrets_of(document)), *READ.values()]


def parse_documents(kept: Sequence[Revision]) -> list[Mapping[str, Any]]:
    return [document for one in kept if isinstance(document := _parse_document(one.text), Mapping)]


def _parse_document(text: str) -> Any:
    """Return a cluster file as plain values, even if it is invalid.

    Return None if it is not YAML. Its secrets are then masked only where the name of their key gives them away.
    """
    try:
        return load_yaml(text, as_text=True)
    except yaml.YAMLError:
        return None


def secrets_of(document: Mapping[str, Any]) -> Iterator[str]:
    """Yield the secrets in a cluster file.

    These are the values of keys that have a secret's name or that an agent declares private, the parameters of fence
    devices that may be secret, and the path of each webhook's URL.
    """
    private = private_parameters()
    yield from secrets_in(document, lambda name: name in private or is_secret_name(name))
    fencing = document.get("fencing")
    devices = fencing.get("devices") if isinstance(fencing, Mapping) else None
    for device in devices or ():
        params = device.get("params") if isinstance(device, Mapping) else None
        yield from secrets_in(params, is_secret)
    for alert in document.get("alerts") or ():
        webhook = str(alert.get("webhook", "")) if isinstance(alert, Mapping) else ""
        if path := webhook.partition("://")[2].partition("/")[2]:
            yield path


@cache
def private_parameters() -> frozenset[str]:
    """The parameters that any installed agent declares private."""
    registry, found = Registry(), set()
    for name in registry.names():
        try:
            found |= {parameter.name for parameter in registry.get(name).metadata.parameters if parameter.private}
        except UnknownAgent:  # one that cannot be loaded declares nothing
            continue
    return frozenset(found)
