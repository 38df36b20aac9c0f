"""A server beside production that loads a named dump, or replays a pair's logs up to a transaction. Pure."""

import re

from hamgr.cli.manifest import parts
from hamgr.cli.manifest.load import fetch_file, name_files
from hamgr.cli.manifest.places import DumpFile
from hamgr.cli.manifest.source import Source
from hamgr.kube.objects import Obj
from hamgr.kube.server_container import list_server_options

_OPTIONS = (
    "--bind-address=127.0.0.1",
    "--server-id=1000",  # not that of one of the pair's servers
    "--replicate-wild-ignore-table=mysql.%",
    "--replicate-wild-ignore-table=hamgr.%",
    "--max-allowed-packet=1G",
    "--innodb-flush-log-at-trx-commit=0",
    "--event-scheduler=OFF",  # with DISABLED, a dump that has an event cannot be loaded
)
_NEEDED_FOR_TABLES = re.compile(r"--(lower[-_]case[-_]table[-_]names|innodb[-_]page[-_]size)=.+")
# The last one hides the scripts in an owner's own image, which are not for this server.
_FOLDERS = {"data": "/var/lib/mysql", "run": "/run/mysqld", "tmp": "/tmp", "no-scripts": "/docker-entrypoint-initdb.d"}
_LOADED = "/tmp/loaded"


def make_replaying_scratch(source: Source) -> list[Obj]:
    server = _make_server(source, parts.make_client(source, "mariadb", []))
    server["volumeMounts"] += [
        {"name": "dumps", "mountPath": parts.DUMPS, "readOnly": True},
        {"name": "scripts", "mountPath": "/scripts"},
    ]
    volumes = [parts.make_dumps_volume(source), {"name": "scripts", "configMap": {"name": f"{source.name}-scratch"}}]
    scripts = parts.make_object(source, "v1", "ConfigMap", "scratch") | {
        "data": {"replay": parts.read_script("replay.sh")}
    }
    return [scripts, _make_pod(source, [server], volumes)]


def make_loaded_scratch(source: Source, file: DumpFile) -> list[Obj]:
    """It gets neither production's address nor its password, and is Ready once the file is loaded."""
    login = {"DB_HOST": "127.0.0.1", "DB_PORT": "3306", "DB_USER": "root", "AGAIN": "create this pod again."}
    loader = parts.make_container(source, "load", parts.make_env(login) + name_files(file))
    loader |= parts.run_in_dumps("login.sh", "load.sh")
    # A container that has ended would keep the pod from being Ready.
    loader["command"][-1] += f"\ntrap - EXIT\ntouch {_LOADED}\nsleep infinity &\nwait\n"
    loader["volumeMounts"].append({"name": "tmp", "mountPath": "/tmp"})
    loader["readinessProbe"] = {"exec": {"command": ["test", "-e", _LOADED]}, "periodSeconds": 2, "timeoutSeconds": 5}
    first, volumes = fetch_file(source, file)
    pod = _make_pod(source, [_make_server(source, parts.make_container(source, "mariadb", [])), loader], volumes, first)
    pod["metadata"]["annotations"] = {"kubectl.kubernetes.io/default-container": "mariadb"}
    pod["spec"]["restartPolicy"] = "Never"
    return [pod]


def _make_server(source: Source, container: Obj) -> Obj:
    return container | {
        "env": [*container["env"], {"name": "MARIADB_ALLOW_EMPTY_ROOT_PASSWORD", "value": "yes"}],
        "args": [*_OPTIONS, *filter(_NEEDED_FOR_TABLES.fullmatch, list_server_options(source.server))],
        "readinessProbe": {
            "exec": {"command": ["mariadb-admin", "ping", "--user=root", "--host=127.0.0.1"]},
            "periodSeconds": 2,
            "timeoutSeconds": 5,
        },
        "volumeMounts": [{"name": name, "mountPath": path} for name, path in _FOLDERS.items()],
    }


def _make_pod(source: Source, containers: list[Obj], volumes: list[Obj], first: list[Obj] | None = None) -> Obj:
    volumes = [*volumes, *({"name": name, "emptyDir": {}} for name in _FOLDERS)]
    pod = parts.make_object(source, "v1", "Pod", "scratch", parts.make_pod_labels(source))
    return pod | {"spec": parts.make_pod(source, containers, volumes, first)}
