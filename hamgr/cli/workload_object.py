"""Reads the Kubernetes object that an argument KIND/NAME names."""

from hamgr.api.exits import Exit
from hamgr.cli.exits import CommandError
from hamgr.kube.connection import find_namespace
from hamgr.kube.errors import NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import Kind, Obj
from hamgr.kube.workloads import format_id
from hamgr.protect.workloads.workload import parse_reference


def read_object(kube: Kube, reference: str, namespace: str) -> tuple[Kind, Obj, str]:
    """Return the object's kind, the object and its name in the status."""
    try:
        given, kind, name = parse_reference(reference)
    except ValueError as error:
        raise CommandError(str(error), Exit.USAGE) from None
    if given and namespace not in ("", given):
        raise CommandError(f"{reference} names namespace {given}, but -n names {namespace}", Exit.USAGE)
    namespace = given or namespace or find_namespace(kube.config)
    try:
        return kind, kube.get(kind.path(name, namespace)), format_id(namespace, kind, name)
    except NotFound:
        text = f"{reference} does not exist in namespace {namespace}: check the name and -n NAMESPACE"
        raise CommandError(text, Exit.NO_OBJECT) from None
