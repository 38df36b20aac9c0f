"""Finds what would keep a printed manifest from working. Each function may raise KubeError."""

from hamgr.api.exits import Exit
from hamgr.cli.exits import CommandError
from hamgr.cli.manifest.parts import RCLONE_KEY, make_pod_labels
from hamgr.cli.manifest.places import Bucket
from hamgr.cli.manifest.source import Source
from hamgr.kube.errors import Forbidden, NotFound
from hamgr.kube.gateway import Kube
from hamgr.kube.network_policies import Traffic, read_policies
from hamgr.kube.objects import PVC, SECRET
from hamgr.resources.adoption.pair_network import describe_server_pod


def check_dumps_claim(kube: Kube, source: Source) -> None:
    """Raises CommandError."""
    try:
        kube.get(PVC.path(source.dumps_claim, source.workload.namespace))
    except NotFound:
        text = f"there is no claim {source.dumps_claim}. For a dump in a bucket, write --from REMOTE:BUCKET/PATH/FILE"
        raise CommandError(text, Exit.NO_OBJECT) from None


def check_bucket(kube: Kube, source: Source, bucket: Bucket) -> list[str]:
    """Return a warning, and no refusal: the Secret may be applied later."""
    namespace = source.workload.namespace
    try:
        keys = kube.get(SECRET.path(bucket.secret, namespace)).get("data") or {}
    except NotFound:
        create = f"kubectl create secret generic {bucket.secret} -n {namespace} --from-file={RCLONE_KEY}"
        return [f"Secret {bucket.secret} does not exist. Create it with `{create}`"]
    except Forbidden:
        return []
    return [] if RCLONE_KEY in keys else [f"Secret {bucket.secret} has no key {RCLONE_KEY}"]


def check_policies(kube: Kube, source: Source) -> list[str]:
    """Return a warning, and no refusal: a network plugin need not enforce policies."""
    labels = make_pod_labels(source)
    traffic = Traffic(labels, describe_server_pod(source.workload, source.resource), source.sql_port)
    names = read_policies(kube, source.workload.namespace).list_blocking(traffic)
    if not names:
        return []
    ((key, value),) = labels.items()
    return [
        f"NetworkPolicy {', '.join(names)} would keep this pod from {source.workload}. Allow TCP port "
        f"{source.sql_port} from the pods with the label {key}={value}, and their DNS queries"
    ]
