"""The Job that loads one dump. Pure."""

from hamgr.cli.manifest import parts
from hamgr.cli.manifest.places import DumpFile
from hamgr.cli.manifest.source import Source
from hamgr.kube.objects import Obj

LABEL_LOAD = "hamgr.io/load-into"


def make_load(source: Source, file: DumpFile, again: str, *, should_replace: bool) -> list[Obj]:
    """again: the command line that loads the same file and replaces the databases."""
    env = name_files(file) + parts.make_env({"AGAIN": f"run: {again}"})
    if should_replace:
        env += parts.make_env({"REPLACE": "yes"})
    container = parts.make_client(source, "load", env) | parts.run_in_dumps("login.sh", "load.sh")
    first, volumes = fetch_file(source, file)
    pod = parts.make_pod(source, [container], volumes, first) | {"restartPolicy": "Never"}
    # `kubectl apply` refuses an object without a name, so no tool that applies manifests repeats the load.
    # Without a label of its own, the Job would get its pod's, and count as a dump.
    metadata = {
        "generateName": f"{source.name}-load-",
        "namespace": source.workload.namespace,
        "labels": {LABEL_LOAD: source.name},
    }
    template = {"metadata": {"labels": parts.make_pod_labels(source)}, "spec": pod}
    spec = {"backoffLimit": 0, "template": template}
    return [{"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": spec}]


def name_files(file: DumpFile) -> list[Obj]:
    return parts.make_env({"DUMP": file.name, "ACCOUNTS": file.accounts})


def fetch_file(source: Source, file: DumpFile) -> tuple[list[Obj], list[Obj]]:
    """Return the init containers and the volumes by which a pod has the file in the folder of the dumps."""
    if file.bucket is None:
        return [], [parts.make_dumps_volume(source)]
    download = parts.make_rclone(source, file.bucket, "download", name_files(file), may_write=True)
    return [download], [{"name": "dumps", "emptyDir": {}}, parts.make_key_volume(file.bucket)]
