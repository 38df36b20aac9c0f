"""`helm upgrade` refuses what would end etcd's quorum. Helm looks the objects up in the stand-in API server."""

import json
import shutil
from contextlib import closing, nullcontext

import pytest
import yaml
from hamgr_sandbox.apiserver import in_thread
from hamgr_sandbox.errors import SandboxError
from hamgr_sandbox.real.tools import CHECKOUT, run_client

from hamgr.kube.connection import KubeConfig
from hamgr.kube.gateway import Kube
from hamgr.kube.objects import POD, STATEFUL_SET


@pytest.fixture
def kubeconfig(tmp_path):
    with in_thread() as url:
        config = {"clusters": [{"name": "a", "cluster": {"server": url}}], "current-context": "a"}
        (tmp_path / "config").write_text(
            json.dumps(config | {"contexts": [{"name": "a", "context": {"cluster": "a"}}]})
        )
        yield tmp_path / "config"


@pytest.mark.parametrize(
    ("ready", "is_last_ready", "change", "refusal"),
    [
        (3, True, "etcd.image=next", ""),
        (2, True, "etcd.image=next", "only 2 of 3 members are ready"),
        (2, True, "etcd.image=next,etcd.upgradeWhileDegraded=true", ""),
        (2, False, "etcd.image=next", ""),
        (2, True, "image.tag=next", ""),
        (3, True, "etcd.members=5", "etcd was installed with 3"),
    ],
)
def test_upgrade(kubeconfig, ready, is_last_ready, change, refusal):
    def render(*options):
        chart = str(CHECKOUT / "config/chart")
        return run_client("helm", kubeconfig, "template", "hamgr", chart, "--set=etcd.secret=own", *options)

    (installed,) = (each for each in yaml.safe_load_all(render()) if each and each["kind"] == "StatefulSet")
    pod = {"metadata": {"name": "hamgr-etcd-2"}, "spec": {"containers": [{"name": "etcd", "image": "etcd"}]}}
    statuses = {"readyReplicas": ready}, {"conditions": [{"type": "Ready", "status": str(is_last_ready)}]}
    with closing(Kube(KubeConfig(kubeconfig))) as kube:
        for kind, body, status in zip((STATEFUL_SET, POD), (installed, pod), statuses, strict=True):
            kube.post(kind.collection("default"), body)
            kube.patch_merge(f"{kind.path(body['metadata']['name'], 'default')}/status", {"status": status})
    # The stand-in lacks some of the chart's kinds, so keep Helm from checking the rendered objects.
    chart = shutil.copytree(CHECKOUT / "config/chart", kubeconfig.parent / "chart")
    for template in (chart / "templates").glob("*.yaml"):
        template.rename(template.with_name(f"_{template.name}"))
    (chart / "templates/check.yaml").write_text(
        '# {{ include "hamgr/templates/_etcd.yaml" . | contains "StatefulSet" }}'
    )
    with pytest.raises(SandboxError, match=refusal) if refusal else nullcontext():
        values = f"--set=etcd.secret=own,{change}"
        assert "# true" in run_client("helm", kubeconfig, "template", "hamgr", str(chart), "--dry-run=server", values)
