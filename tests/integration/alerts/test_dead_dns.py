"""Alerts and the power fence with a dead DNS pod."""

import json
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from fixtures.cloud_apis import Tencent
from fixtures.dead_dns import serve_dns
from fixtures.own_network import rerun_in_namespaces
from fixtures.waiting import wait_until

from hamgr import lookups
from hamgr.alerts.directories import Directories
from hamgr.alerts.sender import AlertSender
from hamgr.api.events import Event
from hamgr.clusterfile.load import load_yaml
from hamgr.fencing.fencer.devices.provider_ids import name_machine

pytestmark = pytest.mark.root

HERE = ["127.0.0.1"]
LOST = Event("2026-12-22T03:00:00.123Z", "node", "n1 fell silent", "warning", "n1", data={"now": "lost"})
PROGRAM = f"""#!{sys.executable}
import urllib.request
urllib.request.urlopen("http://mail.monitoring.svc/", b"down")
"""


def serve_hooks():
    """Return the list of the Host headers of all posts."""
    hosts = []

    class Hooks(BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            hosts.append(self.headers["Host"])
            self.send_response(200)
            self.end_headers()

    threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", 80), Hooks).serve_forever, daemon=True).start()
    return hosts


def start_sender(directory, *alerts, **options):
    sender = AlertSender("shop", "n2", Directories((directory,)), **options)
    text = json.dumps({"alerts": [{"id": f"a{number}", **each} for number, each in enumerate(alerts)]})
    sender.configure(load_yaml(text, "").to_cib().alerts)
    return sender


def test_webhooks_chats_and_programs_do_not_wait_for_a_dead_dns_pod(request, tmp_path):
    if rerun_in_namespaces(request):
        return
    names = {f"{each}.monitoring.svc.cluster.local": HERE for each in ("hooks", "chat", "mail")}
    (tmp_path / "url").write_text("json://chat.monitoring.svc")
    (tmp_path / "mail").write_text(PROGRAM)
    (tmp_path / "mail").chmod(0o755)
    with serve_dns(tmp_path, names | {"hooks.example.com": ["127.0.0.2", *HERE]}):
        hosts = serve_hooks()
        urls = "http://hooks.monitoring.svc/x", "http://hooks.example.com", f"file:{tmp_path}/url"
        sender = start_sender(tmp_path, *({"webhook": url} for url in urls), {"path": "mail"})
        receipt = sender.send(LOST)
        wait_until(lambda: receipt.has_ended, 90)
    assert sorted(hosts) == ["chat.monitoring.svc", "hooks.example.com", "hooks.monitoring.svc", "mail.monitoring.svc"]


def test_a_webhook_gets_its_last_known_address_when_the_only_dns_pod_is_dead(request, tmp_path, monkeypatch):
    if rerun_in_namespaces(request):
        return
    monkeypatch.setattr(lookups, "_FRESH_S", 0)
    monkeypatch.setattr(lookups, "_WAVE_S", 0.1)
    with serve_dns(tmp_path, {"hooks.example.com": HERE}) as dns:
        hosts = serve_hooks()
        sender = start_sender(tmp_path, {"webhook": "http://hooks.example.com"}, look_up_every_s=300)
        wait_until(lambda: lookups.recall_addresses("hooks.example.com"))
        dns.is_down = True
        receipt = sender.send(LOST)
        wait_until(lambda: receipt.has_ended, 90)
    assert hosts == ["hooks.example.com"]


def test_the_power_fence_does_not_wait_for_a_dead_dns_pod(request, tmp_path, monkeypatch):
    if rerun_in_namespaces(request):
        return
    with serve_dns(tmp_path, {"api.cloud.example": HERE}), Tencent().serving() as cloud:
        cloud.isolate(monkeypatch)
        monkeypatch.setenv("no_proxy", "api.cloud.example")
        endpoint = cloud.params["endpoint"].replace("127.0.0.1", "api.cloud.example")
        params = {**cloud.params, "endpoint": endpoint, "plug": name_machine(cloud.add_machine("n1")), "action": "off"}
        text = "".join(f"{name}={value}\n" for name, value in params.items())
        agent = Path(sys.executable).with_name("fence_hamgr_cloud")
        subprocess.run([agent], input=text, text=True, timeout=90, check=True)
        assert cloud.switched == [("stop", "n1")]


@pytest.mark.parametrize(
    ("search", "reordered"),
    [
        ("a.svc.k8s.local svc.k8s.local k8s.local", ["k8s.local a.svc.k8s.local svc.k8s.local"]),
        ("a.svc.k8s svc.k8s k8s ec2.internal", ["k8s a.svc.k8s svc.k8s ec2.internal"]),
        ("example.com example.org", []),
    ],
)
def test_only_a_pods_search_list_is_reordered_for_a_programs_second_run(tmp_path, monkeypatch, search, reordered):
    (tmp_path / "resolv.conf").write_text(f"search {search}\nnameserver 127.0.0.1\n")
    monkeypatch.setattr(lookups, "_RESOLV_CONF", tmp_path / "resolv.conf")
    assert [each.get("LOCALDOMAIN") for each in lookups.list_hurried_environments()] == [None, *reordered]
