"""Rewrites a value that Pacemaker accepts in the stricter spelling of a cluster file."""

import re

from hamgr.cib import durations, options, scores

PACEMAKER_META = {"resource-stickiness": "0", "migration-threshold": "INFINITY", "failure-timeout": "0"}
"""The defaults in which Pacemaker differs from a cluster file."""

_META = options.names(options.META)
_OPTIONS = options.names(options.CLUSTER, options.META, options.OPERATION, options.ALERT)
_NUMBER = re.compile(r"\s*[-+]?[0-9]")  # Pacemaker ignores what follows a number
_SCORE_WORDS = ("INFINITY", "+INFINITY", "-INFINITY")
_COLORS = ("red", "yellow", "green")


def respell(name: str, value: str) -> str:
    """Return `stopped` as `Stopped`, for example. A value that Pacemaker cannot read either stays as it is."""
    option, word = _OPTIONS[name], value.strip().lower()
    if word == "default" and name in _META:
        return PACEMAKER_META.get(name, option.default) or value
    if (name, word) == ("on-fail", "nothing"):
        return "ignore"
    if option.choices:
        return next((choice for choice in option.choices if choice.lower() == value.lower()), value)
    match option.kind:
        case options.DURATION if (milliseconds := durations.parse_ms(value, -1)) >= 0:
            return spell_duration(milliseconds)
        case options.COLOR if word in _COLORS:
            return word
        case options.SCORE if word in _COLORS:
            return scores.text(scores.parse(word))
        case options.SCORE | options.COLOR if _NUMBER.match(value) or value.strip() in _SCORE_WORDS:
            return scores.text(scores.parse(value))
        case options.INTEGER | options.INSTANCES if _NUMBER.match(value):
            return str(scores.leading_int(value))
    return value


def spell_duration(milliseconds: int) -> str:
    """Return a duration in the largest unit that says it exactly."""
    for size, unit in ((3_600_000, "h"), (60_000, "min"), (1000, "s")):
        if milliseconds and milliseconds % size == 0:
            return f"{milliseconds // size}{unit}"
    return f"{milliseconds}ms"
