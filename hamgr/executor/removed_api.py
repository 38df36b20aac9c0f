"""Finds calls of `ActionContext.number(name)`, which the first release offered, before an agent can fail on them.

`number` is now a property that may be None, and None cannot also be callable.
"""

from __future__ import annotations

import inspect
import re

_OLD_CALL = re.compile(r"^[^#\n]*\b(?:ctx|context)\.number\(", re.MULTILINE)
NUMBER_REPLACED = "ActionContext.number(name) is now ActionContext.integer(name)"


def find_removed_call(agent: type) -> str:
    """Return an explanation if the agent's module makes the old call, or an empty string."""
    try:
        source = inspect.getsource(inspect.getmodule(agent) or agent)
    except (OSError, TypeError):  # installed without source
        return ""
    found = _OLD_CALL.search(source) if ".number(" in source else None
    if found is None:
        return ""
    line = len(source[: found.end()].splitlines())
    return f"{NUMBER_REPLACED}; change line {line} of {inspect.getfile(agent)}"


def is_removed_call(error: TypeError) -> bool:
    """Whether an action raised this by making the old call in a place that `find_removed_call` does not search."""
    frames = inspect.getinnerframes(error.__traceback__) if error.__traceback__ else []
    return "not callable" in str(error) and any(".number(" in "".join(f.code_context or ()) for f in frames[-1:])
