"""Notes what a person needs to follow a schedule: changes of pods, nodes and attachments, and hamgr's status."""

from functools import partial

from hamgr.api.verdict import Verdicts
from hamgr.kube.nodes import condition
from hamgr.kube.objects import is_terminating
from hamgr.kube.pods import node_of
from simulation.model.api import ATTACHMENTS, NODES, PODS


def follow_changes(cluster, note):
    seen, listeners = {}, cluster.sandbox.api.listeners

    def note_change(subject, state):
        if seen.get(subject) != state:
            seen[subject] = state
            note(f"    {subject}: {state}")

    def note_object(describe, event):
        subject, state = describe(event.new or event.old)
        note_change(subject, state + ", terminating" * is_terminating(event.new) if event.new else "gone")

    def note_status(_):
        status = cluster.status()
        note_change("status", ", ".join(f"{each.code} {each.resource or each.node}" for each in status.found) or "OK")
        for each in status.protected:
            note_change(f"status of {each.id}", f"ready: {[*each.ready]}, {Verdicts(status).judge_workload(each)}")

    for kind, describe in ((PODS, _describe_pod), (NODES, _describe_node), (ATTACHMENTS, _describe_attachment)):
        listeners[kind].append(partial(note_object, describe))
    listeners["/configmaps"].append(note_status)


def _describe_pod(pod):
    states = (
        f", {min(c['state'])} after {c['restartCount']} restarts" for c in pod["status"].get("containerStatuses", ())
    )
    state = "".join(states).replace(" after 0 restarts", "") + ", ready" * (
        condition(pod, "Ready").get("status") == "True"
    )
    return f"pod {pod['metadata']['name']}", f"{pod['status']['phase']} on {node_of(pod) or 'no node'}{state}"


def _describe_node(node):
    taints = sorted({each["key"] for each in node["spec"].get("taints", ())})
    return f"node {node['metadata']['name']}", ", ".join((f"ready: {condition(node, 'Ready').get('status')}", *taints))


def _describe_attachment(attachment):
    spec, status = attachment["spec"], attachment.get("status", {})
    state = ", ".join(key for key, value in status.items() if value) or "requested"
    return f"disk {spec['source']['persistentVolumeName'][:8]} on {spec['nodeName']}", state
