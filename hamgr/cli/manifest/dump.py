"""The claim and the CronJob of the nightly dump. Pure."""

from hamgr.cli.manifest import parts
from hamgr.cli.manifest.places import Bucket
from hamgr.cli.manifest.source import Source
from hamgr.keep_data.dumps.findings import DUMP, LABEL_DUMP, UPLOAD
from hamgr.kube.objects import Obj

_LONGEST_DUMP_S = 12 * 3600  # a Job that hangs must not hold up the next night's
# A Job's later pods find its dump by this, so a retry repeats only the upload.
_JOB_UID = {
    "name": "JOB_UID",
    "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['batch.kubernetes.io/controller-uid']"}},
}


def make_dump(source: Source, schedule: str, size: str, bucket: Bucket | None = None) -> list[Obj]:
    """size: of the claim; empty: as in the source."""
    claim: Obj = {key: source.claim[key] for key in ("accessModes", "storageClassName") if key in source.claim}
    claim["resources"] = {"requests": {"storage": size or source.claim["resources"]["requests"]["storage"]}}
    # A switchover ends the dump, and the Job then tries again in a new pod.
    pod = _make_pod(source, bucket) | {"restartPolicy": "Never"}
    template = {"metadata": {"labels": parts.make_pod_labels(source)}, "spec": pod}
    job = {
        "metadata": {"labels": {LABEL_DUMP: source.name}},
        "spec": {"activeDeadlineSeconds": _LONGEST_DUMP_S, "template": template},
    }
    cron_job = parts.make_object(source, "batch/v1", "CronJob", "dump", {LABEL_DUMP: source.name})
    return [
        parts.make_object(source, "v1", "PersistentVolumeClaim", "dumps") | {"spec": claim},
        cron_job | {"spec": {"schedule": schedule, "concurrencyPolicy": "Forbid", "jobTemplate": job}},
    ]


def _make_pod(source: Source, bucket: Bucket | None) -> Obj:
    env: list[Obj] = [_JOB_UID]
    if source.reads is not None:
        env += parts.make_env({"DB_READS_HOST": source.reads.service, "DB_READS_PORT": str(source.reads.port)})
    dump = parts.make_client(source, DUMP, env) | parts.run_in_dumps("login.sh", "dump.sh", may_write=True)
    dumps = parts.make_dumps_volume(source)
    if bucket is None:
        return parts.make_pod(source, [dump], [dumps])
    upload = parts.make_rclone(source, bucket, UPLOAD, [_JOB_UID])
    return parts.make_pod(source, [upload], [dumps, parts.make_key_volume(bucket)], first=[dump])
