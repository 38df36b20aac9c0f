"""Cluster DNS and the CSI attacher as pods in kube-system, so that they can die with a node."""

import json
from collections.abc import Sequence
from typing import Any

from hamgr_sandbox.layout import Layout, Record
from hamgr_sandbox.real.tools import run_client


def install_system_pods(layout: Layout, record: Record, attacher_arguments: Sequence[str]) -> None:
    """Raises SandboxError."""
    ports = [{"name": protocol.lower(), "protocol": protocol, "port": 53} for protocol in ("UDP", "TCP")]
    service = {"clusterIP": record.plan.dns_service, "selector": {"app": "coredns"}, "ports": ports}
    items = [
        _make_deployment(layout, "coredns", 2, ["-conf", str(layout.control / "Corefile")]),
        _make_deployment(layout, "attacher", 1, ["--leader-election", *attacher_arguments]),
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "kube-dns"}, "spec": service},
        {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "attacher"}},
    ]
    options = ("--namespace=kube-system", "--validate=false", "--filename=-")
    run_client("kubectl", layout.kubeconfig, "create", *options, stdin="\n".join(map(json.dumps, items)))


def _make_deployment(layout: Layout, name: str, replicas: int, arguments: Sequence[str]) -> dict[str, Any]:
    paths = (layout.kubeconfig, layout.tls, layout.disks, layout.control / "Corefile")
    mounts = [{"name": path.name.lower(), "mountPath": str(path), "readOnly": True} for path in paths]
    selector = {"matchLabels": {"app": name}}
    apart = [{"topologyKey": "kubernetes.io/hostname", "labelSelector": selector}]
    pod = {
        "containers": [{"name": name, "image": f"{name}:sandbox", "args": arguments, "volumeMounts": mounts}],
        "volumes": [{"name": path.name.lower(), "hostPath": {"path": str(path)}} for path in paths],
        "affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": apart}},
        "terminationGracePeriodSeconds": 1,
    }
    spec = {
        "replicas": replicas,
        "selector": selector,
        "template": {"metadata": {"labels": {"app": name}}, "spec": pod},
    }
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}
