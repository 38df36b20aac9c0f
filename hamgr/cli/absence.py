"""Tells a hamgr that is not installed from one that is down or out of the caller's reach."""

import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing, suppress

from hamgr.api.exits import Exit
from hamgr.cli.connection import Target, find_own_namespace
from hamgr.cli.current_status import fetch
from hamgr.cli.exits import CommandError
from hamgr.cli.kubectl_words import given_namespace
from hamgr.cli.kubernetes import open_as_user
from hamgr.cli.published import NothingPublished, PublishedStore
from hamgr.doctor.own_pods import PodProblem, explain_own_pods
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import Forbidden, KubeError
from hamgr.kube.gateway import Kube
from hamgr.kube.install import Install, find_install, find_install_by_labels
from hamgr.kube.namespaces import is_deleted
from hamgr.store.errors import StoreError
from hamgr.store.membership import MEMBERS
from hamgr.store.store import Store
lazy from hamgr.doctor.preview import Preview

_JOIN_S = 2.0
_NO_HAMGRD = "no hamgrd runs, so nothing fails over"
_ONLY_PUBLISHED = "only its published status can be read with your rights. Use `hamgr status`, or ask an administrator"


class Absence(CommandError):
    """No hamgrd can be asked. is_installed: None if the caller may not see that. causes: why pods do not run."""

    def __init__(self, message: str, code: int, *, is_installed: bool | None, causes: Sequence[str] = ()) -> None:
        super().__init__(".\n".join((message, *causes)), code)
        self.is_installed = is_installed
        self.causes = causes


def open_running_store(where: Target, open_store: Callable[[Target], Store]) -> Store:
    """Open the store, or raise CommandError if no hamgrd would answer. With only a kubeconfig, it is Absence."""
    if where.open is None:
        with ExitStack() as stack:
            store = stack.enter_context(closing(open_store(where)))
            if not _await_hamgrd(store):
                raise CommandError(f"{_NO_HAMGRD}. `hamgr status` says how to start it", Exit.UNAVAILABLE)
            stack.pop_all()
            return store
    try:
        with ExitStack() as stack:
            store = stack.enter_context(closing(open_store(where)))
            if isinstance(store, PublishedStore):
                is_alive = not fetch(store)[0].is_stale
                why = _ONLY_PUBLISHED if is_alive else "it has no leader"
            elif _await_hamgrd(store):
                stack.pop_all()
                return store
            else:
                why, is_alive = _NO_HAMGRD, False
    except NothingPublished as error:
        raise _explain(where, error.fact, error.code) from None
    except CommandError as error:
        if error.code not in (Exit.NO_OBJECT, Exit.NO_PERMISSION):
            raise
        raise _explain(where, str(error), error.code) from None
    except StoreError as error:
        raise _explain(where, str(error), error.exit_code) from None
    raise _explain(where, why, Exit.UNAVAILABLE, is_alive=is_alive)


def _await_hamgrd(store: Store) -> bool:
    """Return whether a hamgrd runs, or joins in a moment. Raises StoreError."""
    deadline = time.monotonic() + _JOIN_S
    while store.get("leader") is None and not store.read(MEMBERS).entries:
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


def open_preview(kube: Kube, where: Target) -> Preview:
    """Raises KubeError."""
    return Preview(kube, find_own_namespace(where), given_namespace() or find_namespace(kube.config))


def _explain(where: Target, why: str, code: int, *, is_alive: bool = False) -> Absence:
    namespace = find_own_namespace(where)
    with open_as_user(where) as kube:
        try:
            install = Install(namespace) if is_alive else _find_any_install(kube)
        except Forbidden:
            return Absence(f"Cannot tell whether hamgr is installed: {why}", code, is_installed=None)
        if install is None:
            return Absence("hamgr is not installed, so nothing fails over yet", Exit.NO_OBJECT, is_installed=False)
        if install.release and is_deleted(kube, install.namespace, or_gone=True):
            text = (
                f"hamgr's namespace {install.namespace} was deleted without `helm uninstall`, so nothing fails over. "
                f"Install it there again as release {install.release}, or remove the rest with `kubectl hamgr purge`"
            )
            return Absence(text, Exit.NO_OBJECT, is_installed=False)
        causes = [each.text for each in explain_own_pods(kube, install)]
    text = f"hamgr is installed in namespace {install.namespace}"
    if install.namespace != namespace:
        text += f", not in {namespace}: add --hamgr-namespace {install.namespace}"
    else:
        text += f", but cannot be asked: {why}"
        if not causes and not is_alive:
            text += f". See `kubectl -n {namespace} get pods`"
    return Absence(text, Exit.UNAVAILABLE if code == Exit.NO_OBJECT else code, is_installed=True, causes=causes)


def find_pod_problems(where: Target) -> list[PodProblem]:
    """Return why some pods of a hamgr that answers do not run, as far as the caller may see them."""
    if where.open is not None:
        with open_as_user(where) as kube, suppress(KubeError):
            return explain_own_pods(kube, find_install(kube) or Install(find_own_namespace(where)))
    return []


def _find_any_install(kube: Kube) -> Install | None:
    with suppress(Forbidden):
        return find_install(kube)
    return find_install_by_labels(kube)
