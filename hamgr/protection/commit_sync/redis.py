"""Reads Redis's settings in the server's order, and names those that lose acknowledged writes in a crash."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator
from itertools import pairwise

from hamgr.protection.commit_sync.container import is_within, join_path
from hamgr.protection.commit_sync.launch import ARGUMENTS, Launch, Setting
from hamgr.protection.data_directory import read_default_directory
from hamgr.protection.known_images import identify_image

_SAFE = {"appendonly": "yes", "appendfsync": "always", "no-appendfsync-on-rewrite": "no"}
_DEFAULTS = {"appendonly": "no", "appendfsync": "everysec", "no-appendfsync-on-rewrite": "no"}
_BITNAMI_FILES = ("/opt/bitnami/redis/mounted-etc/redis.conf", "/opt/bitnami/redis/mounted-etc/*.conf")
_BITNAMI_EXTRA = re.compile(r"--(appendonly|appendfsync|no-appendfsync-on-rewrite|dir)\W+?([\w/.-]+)")


def find_risks(launch: Launch, claim_paths: Collection[str]) -> Iterator[tuple[str, str]]:
    """Yield each unsafe setting with its correction; none if the server has a file that hamgr cannot read."""
    image = identify_image(launch.image)
    row = image.rows[0]
    named = [each for each in (*launch.arguments[:1], *launch.named_files) if each.endswith(".conf")]
    files = launch.find_files(_BITNAMI_FILES if row.is_bitnami else ()) + launch.find_files(named)
    if named and not files:
        return
    defaults = _DEFAULTS | {"dir": read_default_directory(launch, image, row)}
    if row.is_bitnami:
        defaults["appendonly"] = launch.variables.get("REDIS_AOF_ENABLED", "yes")
    settings = {name: Setting(name, value, "its defaults") for name, value in defaults.items()}
    for setting in (*_parse_files(launch, files, set()), *_parse_arguments(launch, is_bitnami=row.is_bitnami)):
        settings[setting.name] = setting
    if "include" in settings:
        return
    for name, safe in _SAFE.items():
        if settings[name].value.lower() != safe:
            yield str(settings[name]), f"`{name} {safe}`"
    directory = join_path(defaults["dir"], settings["dir"].value)
    if not any(is_within(directory, each) for each in claim_paths):
        yield f"no claim for its directory {directory}", "`dir` to a directory on a claim"


def _parse_arguments(launch: Launch, *, is_bitnami: bool) -> Iterator[Setting]:
    if is_bitnami:  # its chart collects the flags in an array of a start script
        scripts = [text for path, text in launch.files.items() if path.endswith(".sh")]
        for text in (*scripts, launch.variables.get("REDIS_EXTRA_FLAGS", "")):
            yield from (Setting(name, value, ARGUMENTS) for name, value in _BITNAMI_EXTRA.findall(text))
    # Redis also takes an option and its value as one argument.
    for word, value in pairwise(" ".join(launch.arguments).split()):
        if word.startswith("--") and word != "--include":
            yield Setting(word[2:].lower(), value, ARGUMENTS)
        elif word == "--include":
            yield from _include(launch, value, ARGUMENTS, set())


def _parse_files(launch: Launch, paths: Iterable[str], seen: set[str]) -> Iterator[Setting]:
    for path in (each for each in paths if each not in seen):
        seen.add(path)
        for name, value in re.findall(r"""(?m)^[ \t]*([\w-]+)[ \t]+["']?([^\s"']+)""", launch.files[path]):
            if name == "include":
                yield from _include(launch, value, path, seen)
            else:
                yield Setting(name.lower(), value, path)


def _include(launch: Launch, pattern: str, source: str, seen: set[str]) -> Iterator[Setting]:
    """A file that hamgr cannot read appears as the setting `include`."""
    if paths := launch.find_files([pattern]):
        yield from _parse_files(launch, paths, seen)
    else:
        yield Setting("include", pattern, source)
