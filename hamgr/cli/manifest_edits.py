"""What the owner has to change in the manifest or the Helm upgrade after a conversion to or from a pair."""

from hamgr.doctor.lenders import find_manager
from hamgr.kube.objects import LABEL_ROLE, ROLE_ACTIVE
from hamgr.kube.server_container import find_server_container
from hamgr.resources.adoption.pairing import HIDE_SAVED
from hamgr.resources.adoption.workload import Workload


def explain_single_manifest(workload: Workload, *, is_adopted: bool) -> str:
    """is_adopted: hamgr goes on running the pod, so the workload stays scaled to 0."""
    selector = f"remove `{LABEL_ROLE}: {ROLE_ACTIVE}` from the Service's selector"
    edits = f"keep `replicas: 0`, and {selector}" if is_adopted else f"set `replicas: 1`, and {selector}"
    danger = "" if is_adopted else " Otherwise applying it stops the database."
    if find_manager(workload.obj) == "Helm":
        return f"Keep hamgr's post-renderer in each `helm upgrade`. If you edited the chart for the pair, {edits}."
    text = f"In your manifest, {edits}.{danger}"
    # Applying a manifest replaces the live arguments only if it has some itself.
    server = find_server_container(workload.template_with_claims["spec"]) or {}
    if any(each != HIDE_SAVED for each in server.get("args") or ()):
        text += f" Add {HIDE_SAVED} to the server's `args`, or it lists that directory as a database."
    return text


def explain_helm_route(workload: Workload) -> str:
    argument = f"--post-renderer-args {workload.namespace}/{workload}"
    return (
        "From now on, upgrade the release with hamgr's post-renderer. With Helm 3, add this to each `helm upgrade`:\n"
        f"  --post-renderer hamgr --post-renderer-args post-render {argument}\n"
        "With Helm 4, install it once:\n"
        "  hamgr post-render --write-plugin ~/.hamgr-helm && helm plugin install ~/.hamgr-helm\n"
        "and add this to each `helm upgrade`:\n"
        f"  --post-renderer hamgr {argument}\n"
    )
