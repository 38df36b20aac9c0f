"""The kubectl commands that schedules use, and those that hamgr prints for the operator."""

import json
import re
import shlex
import time
from contextlib import suppress

from hamgr_sandbox.client import ApiError
from hamgr_sandbox.controllers.deployments import HASH_LABEL, REVISION
from hamgr_sandbox.errors import SandboxError

from hamgr.kube.objects import DEPLOYMENT, NODE, POD, PVC, STATEFUL_SET, controller_of, name_of, namespace_of, uid_of
from hamgr.kube.pods import node_of
from simulation.model.api import PODS

_KINDS = {"deployment": DEPLOYMENT, "statefulset": STATEFUL_SET, "pvc": PVC}
_STRATEGIC = "application/strategic-merge-patch+json"
_REPLICA_SETS = "apps/replicasets"
_SHORT_FLAGS = {"-n": "namespace", "-p": "patch", "-o": "output"}
_START_S = 0.1


class Kubectl:
    def __init__(self, world):
        self._api, self._request = world.api, world.request

    def run_shell(self, line):
        """Understands `&&` and `$(...)`."""
        for command in line.split(" && "):
            expanded = re.sub(r"\$\((.*)\)", lambda inner: self.run_shell(inner[1]), command)
            output = self.run(*shlex.split(expanded)[1:])
        return output

    def run(self, *arguments):
        words, flags = _parse(arguments)
        time.sleep(_START_S)
        match words:
            case ["rollout", "restart", *names]:
                self._patch(names, {"spec": {"template": {"metadata": {"annotations": {"at": str(time.time())}}}}})
            case ["rollout", "undo", *names]:
                for name in names:
                    self._undo(name, flags.get("to-revision"))
            case ["set", "image", *names, change]:
                container = dict(zip(("name", "image"), change.split("="), strict=True))
                self._patch(names, {"spec": {"template": {"spec": {"containers": [container]}}}})
            case ["scale", *names]:
                self._patch(names, {"spec": {"replicas": int(flags["replicas"])}})
            case ["patch", *names]:
                self._patch(names, json.loads(flags["patch"]))
            case ["label", *names, label]:
                self._patch(names, {"metadata": {"labels": dict([label.split("=")])}})
            case ["get", "replicaset", name]:
                return self._api.find(_REPLICA_SETS, name, "default")["metadata"]["annotations"][REVISION]
            case ["delete", "pod" | "pods", *names]:
                self._delete_pods(names, flags)
            case ["taint", "node", node, taint]:
                self._taint(node, *taint.split(":"))
            case ["drain", node]:
                self._drain(node, float(flags["timeout"].removesuffix("s")))
            case _:
                raise NotImplementedError(f"kubectl {' '.join(arguments)}")
        return ""

    def _patch(self, names, patch):
        for name in names:
            self._request("patch", _make_path(name), patch, _STRATEGIC)

    def _undo(self, name, revision):
        item = self._request("get", _make_path(name))
        if revision:
            own = (
                each for each in self._api.storage.items(_REPLICA_SETS) if controller_of(each)["uid"] == uid_of(item)
            )
            (earlier,) = (each for each in own if each["metadata"]["annotations"][REVISION] == revision)
        else:
            states = (each.new for each in reversed(self._api.history[f"apps/{item['kind'].lower()}s"]))
            own = (each for each in states if uid_of(each) == uid_of(item))
            earlier = next(each for each in own if each["spec"]["template"] != item["spec"]["template"])
        template = json.loads(json.dumps(earlier["spec"]["template"]))
        template["metadata"]["labels"].pop(HASH_LABEL, None)
        self._request("put", _make_path(name), item | {"spec": item["spec"] | {"template": template}})

    def _delete_pods(self, names, flags):
        namespace, grace_s = flags.get("namespace", "default"), "0" if "force" in flags else flags.get("grace-period")
        if selector := flags.get("selector"):
            names = map(name_of, self._request("get", POD.collection(namespace), labelSelector=selector)["items"])
        for name in names:
            with suppress(ApiError):
                self._request("delete", POD.path(name, namespace), grace_s and {"gracePeriodSeconds": int(grace_s)})

    def _taint(self, node, key, effect=""):
        taints = self._request("get", NODE.path(node))["spec"].get("taints", [])
        taints = [*taints, {"key": key, "effect": effect}] if effect else [t for t in taints if f"{t['key']}-" != key]
        self._request("patch", NODE.path(node), {"spec": {"taints": taints}})

    def _drain(self, node, timeout_s):
        pods, deadline = [pod for pod in self._api.storage.items(PODS) if node_of(pod) == node], time.time() + timeout_s
        for pod in pods:
            path = f"{POD.path(name_of(pod), namespace_of(pod))}/eviction"
            self._request("post", path, {"metadata": {"name": name_of(pod)}})
        while set(map(uid_of, pods)) & set(map(uid_of, self._api.storage.items(PODS))):
            if time.time() > deadline:
                raise SandboxError("global timeout reached")
            time.sleep(1)


def _parse(arguments):
    words, flags, rest = [], {}, iter(arguments)
    for word in rest:
        if word in _SHORT_FLAGS:
            flags[_SHORT_FLAGS[word]] = next(rest)
        elif word.startswith("--"):
            name, _, flags[name] = word[2:].partition("=")
        else:
            words.append(word)
    return words, flags


def _make_path(reference):
    kind, name = reference.split("/")
    return _KINDS[kind].path(name, "default")
