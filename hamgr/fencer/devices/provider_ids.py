"""Names a machine for a cloud's fence agent by its Node's `spec.providerID`, so that no map goes stale."""

from __future__ import annotations

import re
from contextlib import suppress
from pathlib import PurePath

from hamgr.kube.errors import KubeError
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import NODE

_PLUGS = {
    "fence_aws": r"aws://.*/(i-[0-9a-f]+)",
    "fence_gce": r"gce://[^/]+/[^/]+/([^/]+)",
    "fence_azure_arm": r"(?i)azure://.*/Microsoft\.Compute/virtualMachines/([^/]+)",  # not a scale set's member
}


class ProviderPlugs:
    def __init__(self, kube: Kube, agent: str) -> None:
        self._kube = kube
        self._pattern = _PLUGS.get(PurePath(agent).name)
        self._provider_ids: dict[str, str] = {}

    def find_plug(self, node: str) -> str:
        """Return the agent's name for the machine; by default the node's name."""
        if self._pattern is None:
            return node
        with suppress(KubeError):  # a cloud may delete the Node between `off` and `status`
            self._provider_ids[node] = str((self._kube.get(NODE.path(node)).get("spec") or {}).get("providerID"))
        found = re.fullmatch(self._pattern, self._provider_ids.get(node, ""))
        return found[1] if found else node
