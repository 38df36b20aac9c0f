"""A certificate without key identifiers is accepted on every Python, as by kubectl, but only from the trusted CA."""

import json
import ssl
import subprocess
import threading
from contextlib import closing
from http.client import HTTPSConnection
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from hamgr.kube.connection import KubeConfig
from hamgr.kube.errors import Unavailable
from hamgr.kube.gateway import Kube
from hamgr.tls import make_client_context


class Answer(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"{}")


@pytest.fixture
def port(tmp_path):
    def issue(name, *options):
        key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key")
        command = ["openssl", "req", "-x509", "-config", "/dev/null", *key, "-subj", f"/CN={name}", *options]
        subprocess.run([*command, "-out", f"{name}.crt"], cwd=tmp_path, check=True, capture_output=True)

    for name in ("ca", "other"):
        issue(name, "-addext", "basicConstraints=CA:TRUE")
    names = ("-addext", "subjectAltName=IP:127.0.0.1", "-addext", "authorityKeyIdentifier=none")
    issue("server", "-CA", "ca.crt", "-CAkey", "ca.key", *names)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.crt", tmp_path / "server.key")
    with HTTPServer(("127.0.0.1", 0), Answer) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server.server_port
        server.shutdown()


def test_the_api_server_is_trusted_by_its_authority_alone(tmp_path, port):
    def get(authority):
        cluster = {"server": f"https://127.0.0.1:{port}", "certificate-authority": authority}
        config = {"clusters": [{"name": "a", "cluster": cluster}], "users": [{"name": "a", "user": {}}]}
        config |= {"contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}], "current-context": "a"}
        (tmp_path / "config").write_text(json.dumps(config))
        with closing(Kube(KubeConfig(tmp_path / "config", attempts=1))) as kube:
            return kube.get("/version")

    assert get("ca.crt") == {}
    with pytest.raises(Unavailable, match="cannot be trusted"):
        get("other.crt")


def test_other_clients_accept_it_too(tmp_path, port):
    with closing(HTTPSConnection("127.0.0.1", port, context=make_client_context(tmp_path / "ca.crt"))) as client:
        client.request("GET", "/")
        assert client.getresponse().status == 200
