"""Gives another container a server's password, from wherever the server gets it. Pure."""

import re

from hamgr_agents.passwords import PasswordSource

from hamgr.kube.expansion import escape_references, resolve_references
from hamgr.kube.objects import Obj, listed_in

_VARIABLE = "DB_PASSWORD"
_PREFIX = "SERVER_"  # keeps the server's variables from the scratch server's entry point
_REFERENCE = re.compile(r"\$\$|\$\((?=[^)]+\))")


def pass_password(source: PasswordSource, server: Obj) -> Obj:
    """Return a container's `env` and `envFrom`. No value of a Secret is written into them."""
    if source.key:
        kind, name = ("secretKeyRef", source.secret) if source.secret else ("configMapKeyRef", source.config_map)
        env: list[Obj] = [{"name": _VARIABLE, "valueFrom": {kind: {"name": name, "key": source.key}}}]
        return {"env": env + [{"name": f"{_VARIABLE}_IS_FILE", "value": "yes"}] * source.from_file}
    written = {each["name"]: str(each.get("value", "")) for each in listed_in(server, "env")}
    if source.expanded_from and resolve_references(written[source.expanded_from], lambda _: None) != source.literal:
        return _pass_parts(source.expanded_from, server)
    return {"env": [{"name": _VARIABLE, "value": escape_references(source.literal)}] if source.literal else []}


def _pass_parts(variable: str, server: Obj) -> Obj:
    """The password is composed of other variables, so the kubelet has to compose it again."""
    env = []
    for entry in listed_in(server, "env"):
        copy = entry | {"name": _PREFIX + entry["name"]}
        if "value" in entry:
            copy["value"] = _REFERENCE.sub(lambda found: "$$" if found[0] == "$$" else f"$({_PREFIX}", entry["value"])
        env.append(copy)
    sources = [each | {"prefix": _PREFIX + each.get("prefix", "")} for each in listed_in(server, "envFrom")]
    env.append({"name": _VARIABLE, "value": f"$({_PREFIX}{variable})"})
    return {"env": env} | ({"envFrom": sources} if sources else {})
