"""Finds calls of `ActionContext.number(name)`, which the first release offered, before an agent can fail on them.

`number` is now a property that may be None, and None cannot also be callable.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable
from functools import wraps
from traceback import walk_tb

_OLD_CALL = re.compile(r"^[^#\n]*\b(?:ctx|context)\.number\(", re.MULTILINE)
_NOT_CALLABLE = ("'NoneType' object is not callable", "'int' object is not callable")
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
    frames = [frame for frame, _ in walk_tb(error.__traceback__)]
    return str(error) in _NOT_CALLABLE and any("number" in frame.f_code.co_names for frame in frames[-1:])


def explain_removed_calls(agent: type) -> None:
    """Have the old call name its replacement even if a method is called directly, as an agent's own tests do."""
    if not agent.__module__.startswith(("hamgr.", "hamgr_agents.")):
        for name, member in list(vars(agent).items()):
            if inspect.isfunction(member) and not name.startswith("_"):
                setattr(agent, name, _explain_errors(member))


def _explain_errors(method: Callable[..., object]) -> Callable[..., object]:
    @wraps(method)
    def call(*args: object, **kwargs: object) -> object:
        try:
            return method(*args, **kwargs)
        except TypeError as error:
            if is_removed_call(error):
                raise TypeError(NUMBER_REPLACED) from error
            raise

    return call
