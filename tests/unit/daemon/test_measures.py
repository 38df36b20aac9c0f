"""What is shipped to look at the metrics, and the docs, name metrics that there are."""

import json
import re
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import yaml
from prometheus_client import generate_latest
from prometheus_client.parser import text_string_to_metric_families

from hamgr.api.events import Event
from hamgr.api.status import (
    DiskStatus,
    DumpStatus,
    FailoverStatus,
    Finding,
    NodeStatus,
    ResourceStatus,
    SnapshotStatus,
    StatusDoc,
    WorkloadStatus,
    as_dict,
)
from hamgr.daemon.measures import Measures
from hamgr.daemon.metrics import registry_of
from hamgr.daemon.sources import Sources

ROOT = Path(__file__).parents[3]
AT = "2026-12-22T03:00:10Z"
NAME = re.compile(r"\bhamgr_[a-z_]+")


class Store:
    """What a leader has published of a cluster with one of each."""

    def get(self, key: str) -> Any:
        roles = {"pair:0": "Promoted", "pair:1": "Unpromoted"}
        servers = (ResourceStatus(name, role=role, nodes=("n1",), purpose="replica") for name, role in roles.items())
        document = StatusDoc(
            "c",
            nodes=(NodeStatus("n1", online=True, attributes={"reads-pair:1": "yes"}),),
            resources=(ResourceStatus("db"), ResourceStatus("pair-set", kind="clone", children=tuple(servers))),
            revision=7,
            disks=(DiskStatus("default/deployment/shop", "data", 100, 50, 10, 5),),
            protected=(
                WorkloadStatus(
                    "default/deployment/shop",
                    replicas=1,
                    failover=FailoverStatus("fencing", since=AT),
                    last_outage_s=24.5,
                    last_outage_ended=AT,
                    snapshots=SnapshotStatus(3600, 7),
                ),
            ),
            dumps=(DumpStatus("default/deployment/shop", "1970-01-01T00:01:00Z", is_uploaded=True),),
        )
        return SimpleNamespace(value=as_dict(document.with_findings((Finding("maintenance", "on"),))))

    def staleness_s(self) -> float:
        return 0.1


def scraped(measures: Measures) -> dict[str, dict[tuple[str, ...], float]]:
    """The samples that a leader's /metrics has: by name and values of labels."""
    counts = {("mail", "delivered"): 2}
    sources = Sources(Store(), lambda: True, lambda: 0.1, silences=lambda: {"n2": 0.4}, alerts=lambda: counts)  # type: ignore[arg-type]
    text = generate_latest(registry_of(sources, measures.registry)).decode()
    found: dict[str, dict[tuple[str, ...], float]] = {}
    for family in text_string_to_metric_families(text):
        for sample in family.samples:
            found.setdefault(sample.name, {})[tuple(sample.labels.values())] = sample.value
    return found


def test_what_a_leader_records_is_measured() -> None:
    measures = Measures()
    heard = 1797908400.0  # ten seconds before
    for code, data in (
        ("node", {"heard_at": heard}),
        ("fence", {"outcome": "succeeded", "by_level": "volume", "took_s": 0.6}),
        ("fence", {"outcome": "failed", "by_level": "node", "took_s": 60.0}),
        ("fence", {"outcome": "superseded", "by_level": "node", "took_s": 1.0}),
        ("operation", {"task": "start", "agent": "mariadb", "took_ms": 1500}),
        ("operation", {"task": "monitor", "agent": "mariadb", "took_ms": 9, "rc": 190}),
        ("transition_ended", {"took_s": 3.0}),
        ("leader", {}),
    ):
        measures.take(Event(AT, code, "", "info", "n1", "db", data))
    measures.round_made(0.15)
    measures.etcd_answered(0.002)
    measures.kubernetes_answered("GET", 0.02)
    measures.refused("etcd")
    found = scraped(measures)
    assert found["hamgr_detection_seconds_sum"][()] == 10.0
    fences = found["hamgr_fence_duration_seconds_count"]
    assert (fences["volume",], fences["node",]) == (1.0, 0.0)  # without the 0, Prometheus would miss the first fence
    outcomes = found["hamgr_fences_total"]
    assert (outcomes["volume", "succeeded"], outcomes["node", "failed"], outcomes["node", "succeeded"]) == (1, 1, 0)
    assert found["hamgr_operation_duration_seconds_sum"] == {("mariadb", "start"): 1.5}
    assert found["hamgr_transition_duration_seconds_count"][()] == 1.0
    assert found["hamgr_round_duration_seconds_sum"][()] == 0.15
    assert found["hamgr_etcd_request_duration_seconds_count"][()] == 1.0
    assert found["hamgr_kube_request_duration_seconds_count"] == {("GET",): 1.0}
    assert found["hamgr_refused_writes_total"] == {("etcd",): 1.0, ("kubernetes",): 0.0}
    assert found["hamgr_config_revision"][()] == 7.0
    assert found["hamgr_protected_last_outage_seconds"] == {("default/deployment/shop",): 24.5}
    backups = ("hamgr_last_snapshot_seconds", "hamgr_last_dump_seconds", "hamgr_last_dump_uploaded")
    assert [found[name]["default/deployment/shop",] for name in backups] == [0.0, 60.0, 1.0]
    assert found["hamgr_alerts_total"] == {("mail", "delivered"): 2.0}


def rules() -> list[str]:
    groups = yaml.safe_load((ROOT / "config/prometheus-rules.yaml").read_text())["groups"]
    return [rule["expr"] for group in groups for rule in group["rules"]]


def dashboard() -> list[str]:
    panels = json.loads((ROOT / "config/grafana-dashboard.json").read_text())["panels"]
    panels += [inner for row in panels for inner in row.get("panels", ())]
    return [target["expr"] for panel in panels for target in panel.get("targets", ())]


def page() -> list[str]:
    text = (ROOT / "docs/reference/monitoring.md").read_text()
    return [line for line in text.splitlines() if line.startswith("| `hamgr_")]


@pytest.mark.parametrize("texts", [rules(), dashboard(), page()], ids=["rules", "dashboard", "docs"])
def test_each_metric_that_is_named_exists(texts: list[str]) -> None:
    measures = Measures()
    for task, code in (("start", "operation"), ("", "fence")):
        data = {"task": task, "agent": "a", "took_ms": 1, "outcome": "succeeded", "by_level": "volume", "took_s": 1.0}
        measures.take(Event(AT, code, "", data=data))
    measures.kubernetes_answered("GET", 0.1)
    there = scraped(measures).keys() | {"hamgr_leader"}
    named = {name for text in texts for name in NAME.findall(text)}
    assert len(named) > 10
    wholes = {re.sub(r"_(bucket|sum|count)$", "", name) for name in there}  # as the docs call a histogram
    assert named - there - (wholes if texts == page() else set()) == set()


def test_names_follow_prometheus_conventions() -> None:
    """Base units, `_total` for what only rises, and nothing about the library's own moments of creation."""
    names = scraped(Measures()).keys()
    assert not [name for name in names if re.search(r"_(ms|milliseconds|created|minutes|percent)(_|$)", name)]
