"""The values file of an install: recognizes it, sets its image and webhook, and compares it with a release."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from difflib import get_close_matches
from pathlib import Path
from typing import Any

import yaml

from hamgr.api.exits import Exit
from hamgr.api.status import some_of
from hamgr.cib.fence_parameters import is_secret
from hamgr.cli.exits import CommandError
from hamgr.cli.helm import find_chart
from hamgr.kube.objects import Obj
from hamgr.masking import Mask, hide_url_tokens
from hamgr.nesting import compose_yaml, load_json, load_yaml, split_closing_marker
from hamgr.secret_forms import MASK

_OWN_KEYS = {"profile", "protectOnly", "protectAllNamespaces", "resetConnections", "fencing"}
"""Most charts have keys such as `image`, `resources` and `namespaces`, so those do not tell whose file it is."""
_CHAT = "chat"
_IMAGE = re.compile(r"(?P<repository>[a-zA-Z0-9][\w.:/\[\]-]*?)(:(?P<tag>\w[\w.-]*))?(?P<digest>@sha256:[0-9a-f]{64})?")


def parse_values(text: str, path: Path) -> Obj:
    """Raises CommandError."""
    try:
        values = load_yaml(text)
    except (yaml.YAMLError, ValueError) as error:
        mark = getattr(error, "problem_mark", None)  # the error's own text quotes the line, which may hold a token
        problem = f"line {mark.line + 1}: {getattr(error, 'problem', '')}" if mark else str(error)
        raise CommandError(f"{path} is not valid YAML: {problem}", Exit.CONFIG) from None
    return values if isinstance(values, dict) else {}


def require_own_values(values: Obj, path: Path, installed: Obj | None) -> None:
    """Raises CommandError for the values of another chart, and for an unknown key that the release lacks."""
    schema = load_json((find_chart() / "files/values.schema.json").read_bytes())
    tolerated = {place for place, _ in _find_unknown_keys(installed, schema)}
    unknown = [name for place, name in _find_unknown_keys(values, schema) if place not in tolerated]
    why = f"hamgr's chart has no value {some_of(unknown)}" if unknown else "it does not set `profile`"
    other_file = "name another file with --values"
    if installed is not None:  # a file that lacks the installed values would remove them
        other_file = "name the file of your install with --values, or a new one, which gets the installed values"
    if not values.keys() & _OWN_KEYS:
        raise CommandError(f"{path} is not hamgr's values file: {why}. Correct it, or {other_file}", Exit.CONFIG)
    if unknown:
        raise CommandError(f"cannot use {path}: {why}. Correct it, or {other_file}", Exit.CONFIG)


def _find_unknown_keys(value: object, schema: Obj, path: str = "") -> Iterator[tuple[str, str]]:
    """Yield each key that the chart would ignore: its path without the positions in lists, and its name for people."""
    if isinstance(value, list):
        for index, each in enumerate(value):
            yield from _find_unknown_keys(each, schema.get("items", {}), f"{path}[{index}]")
    elif isinstance(value, dict) and (known := schema.get("properties")):
        for key, each in value.items():
            own = f"{path}.{key}".removeprefix(".")
            name = str(key).replace("_", "-") if own.startswith("settings.") else str(key)  # hamgrd reads both
            if name in known:
                yield from _find_unknown_keys(each, known[name], own)
            else:
                hint = "".join(f" (did you mean {close}?)" for close in get_close_matches(name, known, n=1))
                yield re.sub(r"\[\d+\]", "", own), own + hint


def split_image(reference: str) -> dict[str, str]:
    """Return the chart's values for an image. A digest stays in `repository`. Raises ValueError."""
    found = _IMAGE.fullmatch(reference)
    if found is None or "://" in reference or not (found["tag"] or found["digest"]):
        raise ValueError(f"{reference!r} is not an image with a tag: write it as REGISTRY/hamgr:TAG")
    if found["digest"]:
        return {"repository": reference, "tag": ""}
    return {"repository": found["repository"], "tag": found["tag"]}


def read_image(values: Obj) -> Obj:
    return values["image"] if isinstance(values.get("image"), dict) else {}


def set_image(text: str, image: dict[str, str], path: Path) -> str:
    """Return the text with this image, and with its comments and other values as they were. Raises CommandError."""
    values = parse_values(text, path)
    wanted = values | {"image": read_image(values) | image}
    if wanted == values:
        return text
    try:
        for key, value in reversed(image.items()):  # a new key goes before the others
            text = _set_image_key(text, key, json.dumps(value))
        if load_yaml(text) == wanted:
            return text
    except yaml.YAMLError:
        pass  # as with an anchor on the replaced value
    raise CommandError(f"cannot edit `image` in {path}: set it there yourself, and leave out --image", Exit.CONFIG)


def _set_image_key(text: str, key: str, value: str) -> str:
    image = _find_child(compose_yaml(text), "image")
    if image is None:
        document, closing = split_closing_marker(text)
        return f"{document.rstrip()}\nimage:\n  {key}: {value}\n{closing}"
    if not isinstance(image, yaml.MappingNode) or not image.value:
        return _replace_node(text, image, f"{{{key}: {value}}}")
    if (old := _find_child(image, key)) is not None:
        return _replace_node(text, old, value)
    first = image.value[0][0].start_mark
    separator = ", " if image.flow_style else "\n" + " " * first.column
    return f"{text[: first.index]}{key}: {value}{separator}{text[first.index :]}"


def set_webhook(text: str, url: str, path: Path) -> str:
    """Return the text with this URL in the alert `chat`, and otherwise as it was. Raises CommandError."""
    values = parse_values(text, path)
    alerts = values.get("alerts") or []
    entries = [each if isinstance(each, dict) else {} for each in alerts] if isinstance(alerts, list) else [{}]
    if any(each.get("webhook") == url for each in entries):
        return text
    node, literal = _find_child(compose_yaml(text), "alerts"), json.dumps(url, ensure_ascii=False)
    wanted = [{"id": _CHAT, "webhook": url}]
    first = f"[{{id: {_CHAT}, webhook: {literal}}}]"
    if node is None:
        document, closing = split_closing_marker(text)
        text = f"{document.rstrip()}\nalerts: {first}\n{closing}"
    elif not entries:
        text = _replace_node(text, node, first)
    else:
        for index, entry in enumerate(entries):
            if entry.get("id") == _CHAT and (old := _find_child(node.value[index], "webhook")) is not None:
                text = _replace_node(text, old, literal)
                wanted = [each | {"webhook": url} if each is entry else each for each in entries]
    with suppress(yaml.YAMLError):  # as with an anchor on the replaced value
        if load_yaml(text) == values | {"alerts": wanted}:
            return text
    raise CommandError(f"{path} has other alerts: add the webhook there, and leave out --webhook", Exit.CONFIG)


def _find_child(mapping: Any, name: str) -> Any:
    """Of a key that stands twice, Helm takes the last."""
    return {key.value: value for key, value in mapping.value}.get(name)


def _replace_node(text: str, node: Any, value: str) -> str:
    return f"{text[: node.start_mark.index].rstrip(' ')} {value}{text[node.end_mark.index :]}"


def list_differences(installed: Obj, wanted: Obj) -> Iterator[str]:
    """Yield a line for each value that changes, without passwords, keys or the tokens in URLs."""
    before, after = dict(_flatten(installed)), dict(_flatten(wanted))
    for path in dict.fromkeys((*before, *after)):
        if before.get(path) != after.get(path):
            old, new = (_format_value(path, side.get(path)) for side in (before, after))
            yield f"{path}: {old} -> {new}" if old != new else f"{path}: a secret in it changes"


def _flatten(values: Obj, prefix: str = "") -> Iterator[tuple[str, object]]:
    for key, value in values.items():
        if isinstance(value, dict):
            yield from _flatten(value, f"{prefix}{key}.")
        else:
            yield f"{prefix}{key}", value


def _format_value(path: str, value: object) -> str:
    if value is None:
        return "(the default)"
    masked = Mask().document(_mask_fence_keys(path, value), path)
    return hide_url_tokens(json.dumps(masked, default=str, ensure_ascii=False, sort_keys=True))


def _mask_fence_keys(path: str, value: object) -> object:
    """Elsewhere `secret_key` names an entry of a Secret, but among a fence's parameters it is the key itself."""
    if isinstance(value, dict):
        return {key: _mask_fence_keys(f"{path}.{key}", each) for key, each in value.items()}
    if isinstance(value, list):
        return [_mask_fence_keys(path, each) for each in value]
    return MASK if is_secret(path.partition(".params.")[2]) else value
