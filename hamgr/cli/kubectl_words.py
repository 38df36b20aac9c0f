"""Accept kubectl's way to write a command: `-n NAMESPACE` everywhere, `KIND NAME`, and `--dry-run=client`."""

import re
from itertools import pairwise

import click

lazy from hamgr.protect.workloads.workload import parse_reference

POD_WORDS = ("pod", "pods", "po")
_NAMESPACE = "hamgr.workload_namespace"
_NAMES_A_WORKLOAD = ("why", "locate", "drill")  # besides the commands with an argument KIND/NAME
_TAKES_N = (*_NAMES_A_WORKLOAD, "fence", "status", "list", "events", "incident", "doctor")
"""Other commands take -n only beside a workload's name, or checked by the plugin: it could be meant as a node."""
_DRY_RUNS = {"client": True, "server": True, "true": True, "none": False, "false": False}
_NAMESPACE_OPTION = re.compile(r"--namespace(?:=(.*))?|-n=?(.+)?")


def given_namespace() -> str:
    """Return the -n of the running command, if that has no such option of its own; else an empty string."""
    ctx = click.get_current_context(silent=True)
    return str(ctx.meta.get(_NAMESPACE, "")) if ctx else ""


def _map_options(commands: list[click.Command]) -> dict[str, click.Option]:
    """Return the options of these commands by each of their names."""
    options: dict[str, click.Option] = {}
    for command in commands:
        for parameter in command.params:
            if isinstance(parameter, click.Option):
                options |= dict.fromkeys(parameter.opts, parameter)
    return options


def _translate_dry_run(ctx: click.Context, value: str) -> list[str]:
    """Return the words for kubectl's `--dry-run=VALUE`. Raises UsageError."""
    if value not in _DRY_RUNS:
        raise click.UsageError(f"--dry-run={value} is not understood: write --dry-run, or --dry-run=client", ctx)
    return ["--dry-run"] if _DRY_RUNS[value] else []


def translate_words(ctx: click.Context, verb: str, command: click.Command, words: list[str]) -> list[str]:
    """Return a command's arguments as it declares them, and keep -n for `given_namespace`. Raises UsageError."""
    commands = [command, *(command.commands.values() if isinstance(command, click.Group) else ())]
    options = _map_options(commands)
    translated: list[str] = []
    places: list[int] = []  # of the positional arguments
    left = list(words)
    while left and left[0] != "--":
        word = left.pop(0)
        name, equals, value = word.partition("=")
        if (found := _NAMESPACE_OPTION.fullmatch(word)) is not None:
            if not (value := found[1] or found[2] or (left.pop(0) if left and not equals else "")):
                raise click.UsageError(f"{name} needs a value", ctx)
            if "--namespace" in options:
                translated.append(f"--namespace={value}")
            elif name != "--namespace" and is_count([verb, *translated], value):
                translated += ["-n", value]
            elif name != "--namespace" and verb not in _TAKES_N and not any(map(_names_workload, words)):
                raise click.NoSuchOption("-n", ctx=ctx)
            else:
                ctx.meta[_NAMESPACE] = value
        elif name == "--dry-run" and equals and name in options:
            translated += _translate_dry_run(ctx, value)
        elif word in options and not options[word].is_flag:
            translated += [word, *left[:1]]
            del left[:1]
        else:
            places += [] if word.startswith("-") else [len(translated)]
            translated.append(word)
    for kind, following in pairwise(places):
        if _is_kind(verb, commands, translated[kind]):
            translated[kind] += f"/{translated.pop(following)}"
            break
    return translated + left


def is_count(words: list[str], value: str) -> bool:
    """Return whether -n VALUE is the number of entries in this command line, which begins with its verb."""
    counts = words[:1] == ["events"] or (words[:1] == ["fence"] and "history" in words)
    return counts and value.lstrip("-").isdecimal()


def _is_kind(verb: str, commands: list[click.Command], word: str) -> bool:
    if verb == "fence":
        return word in POD_WORDS
    params = (param for command in commands for param in command.params)
    if verb not in _NAMES_A_WORKLOAD and not any("KIND/NAME" in (each.metavar or "") for each in params):
        return False
    return _names_workload(f"{word}/name")


def _names_workload(word: str) -> bool:
    if "/" not in word:
        return False

    try:
        parse_reference(word)
    except ValueError:
        return False
    return True
