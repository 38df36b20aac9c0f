"""The pod that starts a workload's MariaDB or MySQL on a copy of its disk, and ends once the server answers. Pure.

It runs the server's program itself. An entry point would initialize an empty disk, so that the test would pass, and an
owner's script could call production.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import takewhile
from pathlib import Path

lazy from kubernetes.utils.quantity import parse_quantity

from hamgr.keep_data.snapshots.snapshot import SnapshotError
from hamgr.kube.affinity import copy_node_rules
from hamgr.kube.objects import Obj, listed_in
from hamgr.kube.pods import node_of
from hamgr.protect.workloads.commit_sync.container import is_within, join_path
from hamgr.protect.workloads.commit_sync.mysql import list_start_options
from hamgr.protect.workloads.known_images import MYSQL
from hamgr.protect.workloads.main_server import Container, GetConfigMap
from hamgr.protect.workloads.workload import Workload

NO_SIDECARS = {"sidecar.istio.io/inject": "false", "linkerd.io/inject": "disabled"}

_RUN_DIRECTORY = "/run/hamgr-copy"
_ISOLATION = (
    "--skip-networking",
    "--loose-mysqlx=OFF",
    "--loose-skip-slave-start",
    "--loose-skip-replica-start",
    "--loose-group-replication-start-on-boot=OFF",
    "--loose-wsrep-on=OFF",
    "--loose-wsrep-provider=none",
    "--event-scheduler=DISABLED",
    "--init-file=/dev/null",  # it could start replication or the events
    "--loose-persisted-globals-load=OFF",  # MySQL's SET PERSIST overrules arguments
    "--loose-innodb-buffer-pool-load-at-startup=OFF",  # it would take all the memory that production has
    "--skip-log-error",
    f"--socket={_RUN_DIRECTORY}/socket",
    f"--pid-file={_RUN_DIRECTORY}/pid",
)
_OF_THE_POD = ("imagePullSecrets", "securityContext", "serviceAccountName", "runtimeClassName")
_OF_THE_CONTAINER = ("name", "image", "imagePullPolicy", "env", "envFrom", "securityContext", "workingDir")
_FIXED = {"configMap", "secret", "downwardAPI", "projected", "image"}
_SHARED = {"hostPath", "nfs", "csi"}
# The copy must not take the room on another node that a failover needs.
_REQUESTS = {"cpu": "100m", "memory": "256Mi"}


@dataclass(frozen=True, slots=True)
class Copy:
    """files: the data of a ConfigMap with the name of the claim, for option files that init containers would write."""

    spec: Obj
    files: dict[str, str]


def find_server(workload: Workload, get_config_map: GetConfigMap) -> tuple[Container, str]:
    """Return its server and that server's data directory. Raises SnapshotError."""
    server = workload.find_main_container(workload.template, get_config_map)
    if server is None or server.engine is None or server.engine.name != MYSQL:
        image = server.spec["image"] if server else "unknown"
        raise SnapshotError(f"hamgr can start a copy only of MariaDB or MySQL, and its image is {image}")
    directory = workload.locate_data(server)
    if directory is None or server.find_mount(directory.path) not in server.claim_paths or not directory.is_kept:
        raise SnapshotError("its data directory is not on its claim, so no snapshot has the data. See `hamgr doctor`")
    return server, directory.path


def make_copy(workload: Workload, server: Container, directory: str, claim: str) -> Copy:
    """claim: the scratch claim."""
    template = workload.template["spec"]
    volumes, mounts = _copy_volumes(template, server, claim)
    files: dict[str, str] = {}
    for path, text in _list_generated_files(template, server):
        files[key := f"file-{len(files)}"] = text
        mounts.append({"name": "hamgr-files", "mountPath": path, "subPath": key, "readOnly": True})
    if files:
        volumes.append({"name": "hamgr-files", "configMap": {"name": f"{claim}-files"}})
    volumes.append({"name": "hamgr-run", "emptyDir": {}})
    mounts.append({"name": "hamgr-run", "mountPath": _RUN_DIRECTORY})

    script = Path(__file__).with_name("start_copy.sh").read_text().replace("$", "$$")  # or the kubelet expands it
    container = {key: server.spec[key] for key in _OF_THE_CONTAINER if key in server.spec} | {
        "command": ["sh", "-c", script, "start-copy", directory, f"{_RUN_DIRECTORY}/socket"],
        "args": [*_list_arguments(server), f"--datadir={directory}", *_ISOLATION],
        "resources": _shrink_resources(server.spec.get("resources") or {}),
        "volumeMounts": mounts,
        "terminationMessagePolicy": "FallbackToLogsOnError",
    }
    spec = {key: template[key] for key in _OF_THE_POD if key in template} | _choose_nodes(workload)
    spec |= {
        "containers": [container],
        "volumes": volumes,
        "restartPolicy": "Never",
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "terminationGracePeriodSeconds": 1,
    }
    return Copy(spec, files)


def _list_arguments(server: Container) -> list[str]:
    """A script's command may end with a redirection."""
    return list(takewhile(lambda word: not word.startswith((">", "1>", "2>", "<")), list_start_options(server)))


def _copy_volumes(template: Obj, server: Container, claim: str) -> tuple[list[Obj], list[Obj]]:
    """Return the volumes and the mounts. An empty directory takes the place of whatever the copy could change."""
    sources = {each["name"]: each for each in listed_in(template, "volumes")}
    volumes: dict[str, Obj] = {}
    mounts = []
    for mount in listed_in(server.spec, "volumeMounts"):
        name, path = mount["name"], join_path("/", mount["mountPath"])
        source = sources.get(name, {})
        mount = {key: value for key, value in mount.items() if key != "mountPropagation"}
        if path in server.claim_paths:
            volume = {"name": name, "persistentVolumeClaim": {"claimName": claim}}
        elif source.keys() & _FIXED:
            volume = source
        elif source.keys() & _SHARED and (mount.get("readOnly") or is_within(path, "/etc")):  # such as /etc/localtime
            volume, mount = source, mount | {"readOnly": True}
        else:
            volume = {"name": f"empty-{list(sources).index(name)}", "emptyDir": {}}
        volumes[volume["name"]] = volume
        mounts.append(mount | {"name": volume["name"]})
    return list(volumes.values()), mounts


def _list_generated_files(template: Obj, server: Container) -> Iterator[tuple[str, str]]:
    """Yield the path and text of each option file that an init container puts into an emptyDir."""
    empty = {each["name"] for each in listed_in(template, "volumes") if "emptyDir" in each}
    mounts = listed_in(server.spec, "volumeMounts")
    paths = {join_path("/", each["mountPath"]) for each in mounts if each["name"] in empty}
    for path, text in server.launch.files.items():
        if path.endswith(".cnf") and server.find_mount(path) in paths - {path}:
            yield path, text


def _shrink_resources(resources: Obj) -> Obj:
    """Keep the limits, which a quota may demand."""
    limits = {key: value for key, value in (resources.get("limits") or {}).items() if key in _REQUESTS}
    requests = {key: min(value, limits.get(key, value), key=parse_quantity) for key, value in _REQUESTS.items()}
    return {"requests": requests, "limits": limits}


def _choose_nodes(workload: Workload) -> Obj:
    """Keep its rules for nodes, and prefer one on which production does not run."""
    rules = copy_node_rules(workload.template["spec"])
    if nodes := sorted(set(map(node_of, workload.pods)) - {""}):
        fields = [{"key": "metadata.name", "operator": "NotIn", "values": [node]} for node in nodes]
        preferred = [{"weight": 100, "preference": {"matchFields": fields}}]
        affinity = rules.get("affinity", {}).get("nodeAffinity", {})
        rules["affinity"] = {"nodeAffinity": affinity | {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}
    return rules
