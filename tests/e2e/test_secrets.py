"""Canary passwords in probes, arguments, variables, logs and a webhook's URL appear in nothing that hamgr emits."""

import base64
import json
import re
import tarfile
import threading
import zlib
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

import pytest
import yaml
from fixtures.live_cluster import CLUSTER
from fixtures.plain_workload import CONTAINER, Shop

from hamgr.kube.objects import CONFIG_MAP, DEPLOYMENT, EVENT
from hamgr.kube.pods import node_of

pytestmark = [pytest.mark.root, pytest.mark.etcd, pytest.mark.timeout(400)]

# The file /data/fault chooses what goes wrong. Only its form gives away the password after -a.
PROBE = """case $(cat /data/fault) in
hang) sleep 5;;
refuse) echo "refused $SHOP_PASSWORD \x1b]0;title\a"; exit 1;;
crash) exit 1;;
esac # CANARYprobe"""
SERVER = """until grep -qs crash /data/fault; do sleep 0.2; done
echo "gave up on $2 and $SHOP_PASSWORD in redis-cli -a $(echo canary | tr a-z A-Z)log"; exit 3"""
LEAKY = CONTAINER | {
    "command": ["sh", "-c", SERVER, "server"],
    "args": ["--requirepass", "CANARYargument"],
    "env": [{"name": "SHOP_PASSWORD", "value": "CANARYvariable"}],
    "terminationMessagePolicy": "FallbackToLogsOnError",
    "readinessProbe": {"exec": {"command": ["sh", "-c", PROBE]}, "periodSeconds": 1, "failureThreshold": 1},
}
QUOTES = {
    "hang": "probe failed: command timed out after 1s",
    "refuse": "probe failed (`kubectl -n default describe pod shop-",
    "crash": "exit code 3, reason Error (`kubectl -n default logs shop-",
}
COMMANDS = (
    *("status --full", "status -o json", "events -n 300", "incident --since 1h --full", "incident --since 1h -o html"),
    *("doctor --full", "why deployment/shop", "config effective", "protect deployment/shop --dry-run", "alert test"),
    "protect deployment/shop --fix --dry-run",
)


@pytest.fixture
def messages(live):
    """Configure a webhook with a token in its URL, and yield the bodies that it receives."""
    received = []

    class Webhook(BaseHTTPRequestHandler):
        def do_POST(self):
            received.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.send_response(200)
            self.end_headers()

    host = urlsplit(yaml.safe_load(live.sandbox.kubeconfig.read_text())["clusters"][0]["cluster"]["server"]).hostname
    with ThreadingHTTPServer((host, 0), Webhook) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        live.apply(f"{CLUSTER}alerts: [{{id: chat, webhook: 'http://{host}:{server.server_port}/CANARYwebhook'}}]\n")
        yield received
        server.shutdown()


@pytest.fixture
def shop(live, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(live.sandbox.kubeconfig))
    made = Shop(live, DEPLOYMENT)
    made.create(LEAKY)
    yield made
    made.delete()


def read_published(live):
    """Return what hamgr has written to Kubernetes: its Events and its ConfigMaps."""
    events = live.request("get", EVENT.collection("default"))["items"]
    maps = live.request("get", CONFIG_MAP.collection("hamgr-system"))["items"]
    packed = (value for each in maps for value in each.get("binaryData", {}).values())
    return {
        "Events": json.dumps([each for each in events if each.get("source", {}).get("component") == "hamgr"]),
        "ConfigMaps": json.dumps(maps) + "".join(zlib.decompress(base64.b64decode(each)).decode() for each in packed),
    }


def test_no_password_and_no_escape_code_leaves_hamgr(live, shop, messages, tmp_path):
    shop.run("protect", shop.name, "--yes")
    (pod,) = shop.pods()
    pods = live.sandbox.host(node_of(pod)).kubelet_directory() / "pods"
    (data,) = pods.glob(f"{pod['metadata']['uid']}/volumes/kubernetes.io~csi/*/mount")
    shown = {}
    for fault, quote in QUOTES.items():
        (data / "fault").write_text(fault)
        live.wait(lambda quote=quote: quote in str(live.status()))
        shown[f"why after {fault}"] = shop.run("why", shop.name)
        shown[f"status after {fault}"] = str((live.status(), read_published(live)))
    for command in COMMANDS:
        done = live.hamgr(*command.split())
        assert done.returncode != 64, done.stderr
        shown[command] = done.stdout + done.stderr
    assert [command for command in shown if "\x1b" in shown[command]] == []
    live.wait(lambda: any("shop" in each for each in messages))
    shop.run("report", "--file", str(tmp_path / "report.tar.gz"))
    with tarfile.open(tmp_path / "report.tar.gz") as report:
        shown |= {each.name: report.extractfile(each).read().decode() for each in report if each.isfile()}
    shown |= {node: live.sandbox.log_file(f"hamgrd@{node}").read_text() for node in live.sandbox.node_names}
    shown |= read_published(live) | {"messages": "\n".join(messages)}
    assert {name: found[0] for name, text in shown.items() if (found := re.search(".{0,80}CANARY.{0,20}", text))} == {}
