"""Writes the chart's values.schema.json, and a copy in files/ because templates cannot read that one: `make manifests`.

Helm refuses what breaks the schema, and values files of earlier releases must still install. So only types that never
worked are refused here. templates/_values.tpl warns of unknown keys, and applies these keywords:

    x-kind                  A value of another kind (map or slice) is ignored, with a warning in the notes.
    x-required              So is a map that has no key of one of these lists.
    x-pattern, x-expected   A value that does not match is ignored. The notes and the status say what is expected.
    x-exclusive             So is a map that has both of these keys, and an entry of a list that repeats an id.
    x-strict                Here and below, all of these are errors: the value has never worked, or ignoring it would
                            weaken fencing.
    x-flag                  A value that says neither yes nor no gets a warning.

With `--check` nothing is written, and exit code 1 says that a file is out of date.
"""

import json
import sys
from pathlib import Path
from typing import Any, Literal, get_args, get_origin

from hamgr.cib.booleans import FALSE, TRUE
from hamgr.cib.options import ALERT, CLUSTER, Option
from hamgr.clusterfile.alerts import Kind
from hamgr.clusterfile.presets import OPTIONS
from hamgr.clusterfile.values import Duration
from hamgr.daemon.settings import DaemonSection, Settings

CHART = Path(__file__).parents[1] / "config" / "chart"
FILES = (CHART / "values.schema.json", CHART / "files" / "values.schema.json")
Schema = dict[str, Any]

_UNIT = r"\s*(?i:us|usec|ms|msec|s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?)?\s*|P[0-9TYMWDHS]+"
_NAME = "[a-z0-9][-.a-z0-9]*"


def plain(description: str, **keywords: Any) -> Schema:
    return {"description": description, **keywords}


def typed(kind: str | list[str], description: str, **keywords: Any) -> Schema:
    """Templates take every empty value as unset, whatever its type."""
    return plain(description, **keywords) | {"if": {"enum": [None, "", False, 0, [], {}]}, "else": {"type": kind}}


def scalar(description: str) -> Schema:
    return typed(["string", "number", "boolean"], description)


def flag(description: str) -> Schema:
    return plain(description, examples=[True, False]) | {"x-flag": True}


def matching(pattern: str, expected: str, description: str) -> Schema:
    return plain(description) | {"x-pattern": f"^({pattern})$", "x-expected": expected}


def choice(words: tuple[str, ...], description: str) -> Schema:
    pattern = "|".join((*words, "false") if "off" in words else words)  # YAML reads `off` as false
    return matching(pattern, f"one of {', '.join(words)}", description) | {"examples": words}


def duration(description: str) -> Schema:
    return matching(rf"\s*[0-9]+{_UNIT}", "a duration such as 30s or 2min", description)


def timeout(description: str) -> Schema:
    return matching(f"[1-9][0-9]*{_UNIT}", "a duration above zero, such as 30s or 2min", description)


def mapping(description: str, properties: Schema | None = None, *required: list[str]) -> Schema:
    keywords = {"x-kind": "map", "x-required": required, "properties": properties}
    return plain(description) | {key: value for key, value in keywords.items() if value}


def sequence(description: str, items: Schema) -> Schema:
    return plain(description) | {"x-kind": "slice", "items": items}


def describe_option(option: Option) -> Schema:
    if option.choices:
        return choice(tuple(option.choices), option.doc)
    if option.kind == "boolean":
        return matching(f"(?i:{'|'.join(sorted(TRUE | FALSE))})", "true or false", option.doc)
    return timeout(option.doc) if option.kind == "duration" else plain(option.doc)


def describe_settings(section: type[DaemonSection]) -> Schema:
    found = {}
    for name, field in section.model_fields.items():
        kind, text = (*get_args(field.annotation), field.annotation)[0], field.description or ""
        if isinstance(kind, type) and issubclass(kind, DaemonSection):
            schema = mapping(kind.__doc__ or "", describe_settings(kind))
        elif get_origin(field.annotation) is Literal:
            schema = choice(get_args(field.annotation), text)
        else:
            schema = duration(text) if get_args(Duration)[1] in field.metadata else plain(text)
        found[field.alias or name] = schema
    return found


_STRICT = {"x-strict": True}
_ID = matching(
    r"[A-Za-z_][\w.-]*", "a name of letters, digits, '.', '-' and '_' that begins with a letter", "Its name."
)
_NOTE = plain("A note for people.")
_LEVEL = {
    "level": plain("volume, node, manual, or the id of a device."),
    "timeout": timeout("The time limit of one attempt."),
    "retries": matching("[0-9]{1,2}|100", "a number from 0 to 100", "Further attempts before the next level."),
    "delay": duration("A wait before this level."),
    "random-delay": duration("A further wait of random length, up to this."),
    "devices": sequence("For level node: the devices that must all succeed.", plain("The id of a device.")),
}
_LEVELS = sequence(
    "The ways to fence a node, in the order in which they are tried.",
    plain("A level's name, a list of devices, or a level with its own times.", properties=_LEVEL),
)
_DEVICE = {
    "id": _ID,
    "description": _NOTE,
    "agent": matching(
        r"fence_[a-z0-9_]+|cloud|/\S+", "fence_NAME, cloud or an absolute path", "Its agent in the image."
    ),
    "params": mapping("The agent's parameters, without passwords."),
    "params-from": matching(
        f"secret/{_NAME}|file:/.+", "secret/NAME", "A Secret in hamgr's namespace with more parameters."
    ),
    "nodes": sequence("The nodes that it can switch off. Default: all.", plain("A node's name.")),
    "action": choice(("off", "reboot"), "Whether the node stays off."),
}
_TARGET = {
    "node": plain("A node's name."),
    "pattern": plain("A regular expression for the names of nodes."),
    "attribute": plain("The name of a node attribute."),
    "value": plain("The value of that attribute."),
    "levels": _LEVELS,
}
_FENCING = {
    "timeout": timeout("The time limit of one attempt to fence. Default: as long as the CSI driver needs."),
    "drivers": sequence(
        "Further CSI drivers whose detach is trusted to stop all writes.",
        matching(r"[\w.-]+", "the name of a CSI driver", "A driver's name."),
    ),
    "wait": duration("How long a silent node may take to return before it is fenced."),
    "max-fences": matching("[1-9][0-9]*", "a whole number above zero", "The most fences in max-fences-interval."),
    "max-fences-interval": duration("The period of max-fences."),
    "fence-loop-interval": duration("A node that was fenced three times in this period is left alone for a while."),
    "levels": _LEVELS | _STRICT,
    "devices": sequence("Devices that switch nodes off.", mapping("A device.", _DEVICE, ["id"], ["agent"])) | _STRICT,
    "topology": sequence(
        "Other levels for some nodes.",
        mapping("Nodes and their levels.", _TARGET, ["levels"], ["node", "pattern", "attribute"]),
    )
    | _STRICT,
}
_ALERT_SETS = {
    "params": mapping("Variables for the program, or `params` in the webhook's body."),
    "meta": mapping("How it is sent.", {name: describe_option(option) for name, option in ALERT.items()}),
}
_RECIPIENT = {"value": plain("Its address."), "id": _ID, **_ALERT_SETS}
_ALERT = {
    "id": _ID,
    "description": _NOTE,
    "webhook": matching(
        rf"[a-z][a-z0-9]*://[^\s/]\S*|secret/{_NAME}(/\w[-.\w]*)?|file:/.+",
        "a URL such as https://HOST/PATH, or secret/NAME",
        "A URL, or secret/NAME[/KEY] for a Secret in hamgr's namespace. The key defaults to url.",
    ),
    "path": matching(r"\w[-.\w]*|/.+", "a key of alertPrograms, or an absolute path", "A program to run instead."),
    "select": sequence(
        "What is sent. Default: all but attributes and operations.", choice(get_args(Kind), "A kind of message.")
    ),
    "select-attributes": sequence("Node attributes whose changes are sent.", plain("An attribute's name.")),
    "recipients": sequence("Each gets its own call.", plain("An address, or a mapping.", properties=_RECIPIENT)),
    **_ALERT_SETS,
}
_ALERT_KINDS = ["webhook", "path"]
_PULL_SECRET = plain("A Secret's name, or {name: NAME}.", properties={"name": plain("The Secret's name.")})
_IMAGE = {
    "repository": scalar("The image's name with its registry."),
    "tag": scalar("The image's tag. Default: the chart's appVersion."),
    "pullPolicy": scalar("Always, IfNotPresent or Never."),
    "pullSecrets": typed("array", "Like imagePullSecrets; both lists are used.", items=_PULL_SECRET),
    "architectures": typed("array", "The image's CPU architectures, in a cluster that has several."),
}
_ETCD = {
    "members": plain("3: the chart runs etcd. 0: hamgr uses the one at endpoints."),
    "image": plain("etcd's image."),
    "livenessPath": plain("The path of the liveness probe."),
    "readinessPath": plain("The path of the readiness probe."),
    "replaceAfter": plain("hamgr replaces a member that stays down this long. Empty: never."),
    "upgradeWhileDegraded": flag("Lets an upgrade restart etcd while a member is down."),
    "storageClass": plain("The class of each member's disk. Empty: the default class."),
    "size": plain("The size of each member's disk."),
    "nodeSelector": plain("Labels of the nodes on which members may run."),
    "tolerations": plain("The members' tolerations."),
    "priorityClassName": plain("The members' PriorityClass. Empty: the chart's own."),
    "endpoints": plain("With members 0: the URLs of your etcd."),
    "secret": plain("A Secret with etcd's ca.crt, tls.crt and tls.key."),
}
_MONITORING = {
    "enabled": flag("Installs a PodMonitor and a PrometheusRule."),
    "labels": plain("Labels by which Prometheus and Grafana find these objects."),
    "dashboard": flag("Installs the Grafana dashboard as a ConfigMap."),
}
_NETWORK_POLICY = {
    "enabled": flag("Installs the NetworkPolicy."),
    "metricsFrom": plain("For profile light: who may reach metricsPort, as the `from` of a NetworkPolicy."),
}
_RESOURCES = {name: plain(f"The container's {name}.") for name in ("requests", "limits", "claims")}
VALUES = {
    "profile": scalar("light keeps hamgr's state in the Kubernetes API; etcd keeps it in etcd."),
    "replicas": plain("For profile light: the number of hamgrd pods, 2 to 10. 0: two or three."),
    "statusRefresh": plain("For profile light: how often an unchanged status is written."),
    "cluster": scalar("The name of this hamgr cluster."),
    "namespaces": typed("array", "The namespaces of the workloads that hamgr may protect or manage."),
    "protectAllNamespaces": flag("Lets `hamgr protect` work in every namespace."),
    "protectOnly": flag("Gives hamgrd only the rights of `hamgr protect`."),
    "readSecrets": plain("With protectOnly: whether hamgrd may check the Secrets of protected workloads."),
    "resetConnections": plain("Adds a DaemonSet that ends the connections to fenced pods.", examples=[True, False]),
    "powerFence": scalar("A cloud role's ARN or secret/NAME, with which hamgr stops a machine whose detach hangs."),
    "fencing": mapping("Fencing. A cluster file overrides each key.", _FENCING),
    "options": mapping(
        "Cluster options. A cluster file overrides each.", {name: describe_option(CLUSTER[name]) for name in OPTIONS}
    ),
    "alerts": sequence(
        "Who is notified.",
        mapping("A webhook or a program.", _ALERT, ["id"], _ALERT_KINDS) | {"x-exclusive": _ALERT_KINDS},
    ),
    "site": scalar("What messages call this installation. Default: the value cluster."),
    "pingUrl": matching(
        rf"https?://[^\s/]\S*|secret/{_NAME}(/\w[-.\w]*)?",
        "a URL such as https://HOST/PATH, or secret/NAME",
        "The leader requests this URL every minute, for a dead man's switch. Or secret/NAME[/KEY] that holds it.",
    )
    | _STRICT,
    "caSecret": matching(_NAME, "a Secret's name", "A Secret in hamgr's namespace with ca.crt, which webhooks trust."),
    "alertPrograms": matching(_NAME, "a ConfigMap's name", "A ConfigMap in hamgr's namespace with alerts' programs."),
    "serviceAccount": mapping("The ServiceAccount hamgrd.", {"annotations": mapping("Its annotations.")}),
    "imagePullSecrets": sequence("Secrets for pulling the images of all the chart's pods.", _PULL_SECRET),
    "image": typed("object", "hamgr's image.", properties=_IMAGE),
    "checkImage": flag("Runs a new image once before an upgrade replaces any hamgrd."),
    "etcd": typed("object", "For profile etcd: the store.", properties=_ETCD),
    "settings": typed("object", "More settings for hamgrd.yaml.", properties=describe_settings(Settings)) | _STRICT,
    "lookAtDisks": flag("For profile etcd: lets hamgrd find disks that are read-only."),
    "nodeBootId": flag("For nodes that are containers: mounts the node's boot id file."),
    "nodeSelector": typed("object", "Labels of the nodes on which hamgrd runs."),
    "tolerations": typed(["array", "object"], "hamgrd's tolerations. The profile light uses only those with a key."),
    "priorityClassName": scalar("hamgrd's PriorityClass. Empty: the chart's own."),
    "resources": typed("object", "hamgrd's CPU and memory.", properties=_RESOURCES),
    "monitoring": typed("object", "Prometheus and Grafana.", properties=_MONITORING),
    "metricsPort": scalar("The port of /metrics, /healthz and /readyz.") | {"pattern": "^[0-9]+$"},
    "networkPolicy": typed("object", "Limits who may connect to hamgrd and etcd.", properties=_NETWORK_POLICY),
    "admissionPolicies": flag("Installs policies that limit hamgrd's pods, and who may use its claims."),
    "guardSets": plain("Installs policies that keep other servers off the disks of replicated sets."),
    "guardRollouts": plain("Installs a policy that refuses a second pod of a Deployment during its failover."),
    "snapshots": flag("Lets hamgrd create and delete VolumeSnapshots."),
    "scheduleSnapshots": flag("Lets hamgrd follow schedules of snapshots."),
    "replaceAttacher": flag("Lets hamgr replace a CSI attacher that died with a node."),
    "replaceDns": flag("Lets hamgr replace the cluster's DNS pods that died with a node."),
    "replaceDeployments": typed("array", "The Deployments in kube-system whose lost pods hamgr replaces.")
    | {"items": {"type": "string", "pattern": "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"}},
    "attacherLease": scalar("The CSI attacher's Lease in kube-system, which hamgr releases if its holder dies."),
    "global": plain("The values of a parent chart. This chart reads none."),
}


def main() -> int:
    """Write the files, or compare them."""
    head = {"$schema": "http://json-schema.org/draft-07/schema#", "$comment": "Written by tools/chart_schema.py."}
    text = json.dumps(head | {"type": "object", "properties": VALUES}, indent=1) + "\n"
    if "--check" in sys.argv[1:]:
        return int(any(text != file.read_text(encoding="utf-8") for file in FILES))
    for file in FILES:
        file.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main())
