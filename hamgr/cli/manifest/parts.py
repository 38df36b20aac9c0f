"""The containers and pods that all manifests share. Pure."""

from collections.abc import Mapping
from pathlib import Path

from hamgr.cli.manifest.places import Bucket
from hamgr.cli.manifest.source import Source
from hamgr.keep_data.dumps.findings import LABEL_DUMP
from hamgr.kube.expansion import escape_references
from hamgr.kube.helper_pods import copy_container_fields, copy_pod_fields
from hamgr.kube.objects import Obj

DUMPS = "/dumps"
RCLONE_KEY = "rclone.conf"
_MYSQL_GROUP = 999
_RCLONE_USER = 1009  # its image has this account, but starts as root
_RCLONE_SETTINGS = {
    "RCLONE_CONFIG": f"/rclone/{RCLONE_KEY}",
    # Otherwise a mistyped bucket is created.
    "RCLONE_S3_NO_CHECK_BUCKET": "true",
    "RCLONE_GCS_NO_CHECK_BUCKET": "true",
    "RCLONE_AZUREBLOB_NO_CHECK_CONTAINER": "true",
    # With the defaults, a dead endpoint takes half an hour to fail.
    "RCLONE_RETRIES": "1",
    "RCLONE_LOW_LEVEL_RETRIES": "4",
    "RCLONE_CONTIMEOUT": "15s",
}


def make_object(source: Source, version: str, kind: str, suffix: str, labels: Mapping[str, str] | None = None) -> Obj:
    metadata: Obj = {"name": f"{source.name}-{suffix}", "namespace": source.workload.namespace}
    if labels:
        metadata["labels"] = dict(labels)
    return {"apiVersion": version, "kind": kind, "metadata": metadata}


def make_pod_labels(source: Source) -> dict[str, str]:
    """They are for a NetworkPolicy. With the workload's own labels, its Services could select the pod."""
    return {LABEL_DUMP: source.name}


def make_env(values: Mapping[str, str]) -> list[Obj]:
    """The kubelet must not expand a $(NAME) in the name of a bucket or file."""
    return [{"name": name, "value": escape_references(value)} for name, value in values.items()]


def make_container(source: Source, name: str, env: list[Obj]) -> Obj:
    """Return a container with the server's image and identity."""
    fields = copy_container_fields(source.server)
    if (source.server.get("securityContext") or {}).get("readOnlyRootFilesystem"):  # a policy may demand it
        fields["securityContext"]["readOnlyRootFilesystem"] = True
    return {"name": name, "image": source.server["image"], "env": env, **fields}


def make_client(source: Source, name: str, env: list[Obj]) -> Obj:
    """Return a container that can also log in to the server."""
    login = make_env({"DB_HOST": source.writes.service, "DB_PORT": str(source.writes.port), "DB_USER": source.user})
    container = make_container(source, name, [*login, *source.password["env"], *env])
    if "envFrom" in source.password:
        container["envFrom"] = source.password["envFrom"]
    return container


def run_in_dumps(*scripts: str, shell: str = "bash", may_write: bool = False) -> Obj:
    """Return the fields of a container that runs these scripts, as one, in the folder of the dumps."""
    mount: Obj = {"name": "dumps", "mountPath": DUMPS}
    if not may_write:
        mount["readOnly"] = True
    return {
        "workingDir": DUMPS,
        "command": [shell, "-c", "\n".join(map(read_script, scripts))],
        "volumeMounts": [mount],
    }


def make_rclone(source: Source, bucket: Bucket, name: str, env: list[Obj], *, may_write: bool = False) -> Obj:
    """Return the only container that gets the bucket's key. It runs the script with its name."""
    container = make_container(source, name, [*make_env({"REMOTE": bucket.folder, **_RCLONE_SETTINGS}), *env])
    container |= {"image": bucket.image, **run_in_dumps(f"{name}.sh", shell="sh", may_write=may_write)}
    container["volumeMounts"].append({"name": "rclone", "mountPath": "/rclone", "readOnly": True})
    # A remote of the type `local` would otherwise report an upload into this container as a success.
    container["securityContext"]["readOnlyRootFilesystem"] = True
    identity = _read_identity(source)
    if identity.get("runAsNonRoot") and "runAsUser" not in identity:
        container["securityContext"]["runAsUser"] = _RCLONE_USER
    return container


def make_key_volume(bucket: Bucket) -> Obj:
    """It is optional, so that a missing Secret stops the upload with a message, and does not stop the dump."""
    return {"name": "rclone", "secret": {"secretName": bucket.secret, "optional": True}}


def make_dumps_volume(source: Source) -> Obj:
    return {"name": "dumps", "persistentVolumeClaim": {"claimName": source.dumps_claim}}


def make_pod(source: Source, containers: list[Obj], volumes: list[Obj], first: list[Obj] | None = None) -> Obj:
    """first: its init containers."""
    pod = copy_pod_fields(source.workload.pod_spec)
    identity = _read_identity(source)
    if (identity.get("runAsUser") or identity.get("runAsNonRoot")) and "fsGroup" not in identity:
        # A new disk belongs to root. The database's own may have been given away by an init container.
        group = identity.get("runAsGroup") or _MYSQL_GROUP
        pod["securityContext"] = (pod.get("securityContext") or {}) | {"fsGroup": group}
    pod |= {"automountServiceAccountToken": False, "enableServiceLinks": False}
    if first:
        pod["initContainers"] = first
    return pod | {"containers": containers, "volumes": volumes}


def read_script(name: str) -> str:
    return Path(__file__).with_name(name).read_text()


def _read_identity(source: Source) -> Obj:
    of_pod: Obj = source.workload.pod_spec.get("securityContext") or {}
    of_server: Obj = copy_container_fields(source.server)["securityContext"]
    return of_pod | of_server
