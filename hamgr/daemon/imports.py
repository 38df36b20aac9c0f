"""Libraries, without what they import just in case: that is imported when it is used.

The Kubernetes client imports an OAuth client for kubeconfigs that name an OIDC provider, PyMySQL imports `cryptography`
for logins by RSA, structlog `rich` for tracebacks on a terminal. Few daemons ever need one of them, and together they
were a fifth of a daemon's memory. `importlib.util.LazyLoader` does not help: `from module import name` loads a module.
"""

from __future__ import annotations

import pkgutil
import sys
from collections.abc import Sequence
from contextlib import suppress
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from importlib.util import find_spec
from types import ModuleType
from typing import Any

# What a library takes from these it may call, or read attributes of: `except` and `isinstance` need the real thing.
_DEFERRED = {
    "structlog": ("rich",),
    "pymysql": ("cryptography",),
    "kubernetes": (
        "oauthlib",
        "requests_oauthlib",
        *(f"kubernetes.{part}" for part in ("dynamic", "informer", "leaderelection", "stream", "utils", "watch")),
    ),
}


def import_sparingly(library: str) -> None:
    """Import one of the libraries above. Not while another thread imports: it could get a stand-in.

    Where a release of it cannot be imported so, it is imported as usual. Raises what that raises.
    """
    finder = _Finder([name for name in _DEFERRED[library] if name not in sys.modules and find_spec(_top(name))])
    sys.meta_path.insert(0, finder)
    try:
        with suppress(Exception):
            import_module(library)
    finally:
        finder.withdraw()
    import_module(library)


def _top(name: str) -> str:
    return name.partition(".")[0]


class _Finder(MetaPathFinder, Loader):
    """Answers each import of these packages, and of what is in them, with a stand-in."""

    def __init__(self, packages: Sequence[str]) -> None:
        self._prefixes = tuple(f"{name}." for name in packages)
        self._given: list[str] = []

    def find_spec(self, fullname: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(fullname, self, is_package=True) if f"{fullname}.".startswith(self._prefixes) else None

    def exec_module(self, module: ModuleType) -> None:
        def name_in_it(name: str) -> Any:
            if name.startswith("__"):
                raise AttributeError(name)
            stand_in = _StandIn(f"{module.__name__}.{name}", self)
            return stand_in if self in sys.meta_path else stand_in.real()

        self._given.append(module.__name__)
        vars(module)["__getattr__"] = name_in_it

    def withdraw(self) -> None:
        """From now on an import gets the real module. Idempotent."""
        if self in sys.meta_path:
            sys.meta_path.remove(self)
            for name in self._given:
                del sys.modules[name]


class _StandIn:
    """For a function, class or module that a library has imported by its name."""

    def __init__(self, dotted: str, finder: _Finder) -> None:
        self._dotted = dotted
        self._finder = finder

    def real(self) -> Any:
        self._finder.withdraw()  # it may be used while the library is still being imported
        return pkgutil.resolve_name(self._dotted)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.real(), name)

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        return self.real()(*arguments, **named)
