"""Finds hamgr's install in a cluster, and says how to change it."""

import base64
import gzip
import os
import zlib
from collections.abc import Iterable, Sequence
from typing import NamedTuple

import yaml

from hamgr.advice import advise_new_manifest, advise_values, choose_advice
from hamgr.kube.errors import Invalid, KubeError, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import (
    CHART_LABEL,
    CONFIG_MAP,
    DAEMON_SET,
    DEPLOYMENT,
    SECRET,
    Obj,
    annotations_of,
    labels_of,
    listed_in,
    namespace_of,
)
from hamgr.nesting import load_json, load_yaml

DEFAULT_NAMESPACE, DEFAULT_RELEASE = "hamgr-system", "hamgr"
_BINDING = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/hamgrd"
_RELEASE = "meta.helm.sh/release-name"


class Install(NamedTuple):
    """release: empty unless Helm has installed it."""

    namespace: str
    release: str = ""


def find_install(kube: Kube) -> Install | None:
    """Read hamgrd's ClusterRoleBinding, which no tenant can forge and which an uninstall removes. Raises KubeError."""
    try:
        binding = kube.get(_BINDING)
    except NotFound:
        return None
    namespaces = (each.get("namespace") for each in listed_in(binding, "subjects"))
    return Install(next(filter(None, namespaces), DEFAULT_NAMESPACE), annotations_of(binding).get(_RELEASE, ""))


def is_orphaned(kube: Kube, install: Install) -> bool:
    """Return whether the release's namespace was deleted without an uninstall. Raises KubeError."""
    try:
        kube.get(f"/api/v1/namespaces/{install.namespace}/serviceaccounts/hamgrd")
    except NotFound:
        return True
    return False


def find_owner(obj: Obj) -> Install:
    """Return the Helm release that owns an object; its fields are empty if none does."""
    return Install(annotations_of(obj).get("meta.helm.sh/release-namespace", ""), annotations_of(obj).get(_RELEASE, ""))


def is_image_check(obj: Obj) -> bool:
    """Return whether this is the chart's Job that runs a new image before an upgrade, or its pod."""
    return {CHART_LABEL, ("app.kubernetes.io/component", "image-check")} <= labels_of(obj).items()


def find_install_by_labels(kube: Kube) -> Install | None:
    """For a user who may not read bindings. Any tenant can set labels, so send nothing there. Raises KubeError."""
    for path in (DEPLOYMENT.collection(), DAEMON_SET.collection()):
        if found := kube.list(path, label_selector="=".join(CHART_LABEL)).items:
            return Install(namespace_of(found[0]), annotations_of(found[0]).get(_RELEASE, ""))
    return None


def read_cluster_name(kube: Kube, install: Install) -> str:
    """Return the value `cluster` of the running release, or "" if its settings cannot be read."""
    try:
        found = kube.get(CONFIG_MAP.path(install.release or DEFAULT_RELEASE, install.namespace))
        return str(load_yaml(found["data"]["hamgrd.yaml"].encode())["cluster"])
    except KubeError, KeyError, TypeError, ValueError, yaml.YAMLError:
        return ""


def read_values(kube: Kube, install: Install) -> Obj:
    """Return the top-level values of the installed release. Raises KubeError."""
    release = read_release(kube, install)
    return release.defaults | release.given


class InstalledRelease(NamedTuple):
    """Helm's record. given: the values without the chart's defaults. manifests: with those of hooks."""

    defaults: Obj
    given: Obj
    manifests: list[str]


def list_manifests(release: Obj) -> list[str]:
    """release: as Helm stores and prints it."""
    return [release.get("manifest") or "", *(hook["manifest"] for hook in release.get("hooks") or ())]


def read_release(kube: Kube, install: Install) -> InstalledRelease:
    """Raises KubeError."""
    selector = f"owner=helm,name={install.release},status!=superseded"
    records = kube.list(SECRET.collection(install.namespace), label_selector=selector).items if install.release else []
    if not records:
        raise NotFound(404, "NotFound", f"Helm has no release of hamgr in namespace {install.namespace}")
    try:
        record = max(
            records, key=lambda each: (labels_of(each)["status"] == "deployed", int(labels_of(each)["version"]))
        )
        release = load_json(gzip.decompress(base64.b64decode(base64.b64decode(record["data"]["release"]))))
        defaults, given = dict(release["chart"]["values"]), dict(release.get("config") or {})
        return InstalledRelease(defaults, given, list_manifests(release))
    except ValueError, KeyError, TypeError, OSError, EOFError, zlib.error:
        raise Invalid(0, "Damaged", f"Helm's record of release {install.release} cannot be read") from None


def advise_upgrade(*settings: str) -> str:
    """Return how to give the running hamgrd more rights. settings: each as NAME=VALUE."""
    return _advise_rights([], settings)


def advise_namespaces(namespaces: Iterable[str], *settings: str) -> str:
    """As `advise_upgrade`, with rights in these namespaces too."""
    return _advise_rights(list(namespaces), settings)


def _advise_rights(namespaces: Sequence[str], settings: Sequence[str]) -> str:
    changes = [f"set `{each.replace('=', ': ', 1)}`" for each in settings]
    if namespaces:
        changes.append(f"add {', '.join(namespaces)} to `namespaces`")
    change = " and ".join(changes)
    remedy = advise_values(f"{change[0].upper()}{change[1:]} in") if change else "Repeat the install command"
    if os.environ.get("HAMGR_RELEASE"):  # set by the chart
        return remedy
    return choose_advice(f"{remedy}. Without Helm, apply config/rbac.yaml of this version", advise_new_manifest())
