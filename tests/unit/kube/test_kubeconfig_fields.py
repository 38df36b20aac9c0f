"""Each field of a kubeconfig has the effect that it has in kubectl, or is refused by name."""

import base64
import json
import os
import ssl
import subprocess
import sys
import threading
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import trustme

from hamgr.kube.connection import Connection, KubeConfig, write_credentials
from hamgr.kube.errors import BadConfiguration, Unauthorized, Unavailable
from hamgr.kube.gateway import Kube

EXEC = {"apiVersion": "client.authentication.k8s.io/v1", "interactiveMode": "Never"}
ACTS_AS = {
    "as": "José",
    "as-uid": "17",
    "as-groups": ["viewers", "a, b"],
    "as-user-extra": {"example.com/reason": ["audit", "drill"]},
}


class Recorder(BaseHTTPRequestHandler):
    def do_GET(self):
        headers = [(name.lower(), value) for name, value in self.headers.items()]
        identity = sorted(each for each in headers if each[0].startswith(("authorization", "impersonate")))
        self.server.seen.append((identity, bool(self.connection.getpeercert())))
        self.send_response(200)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"{}")

    def log_message(self, *_):
        pass


@pytest.fixture
def server(tmp_path, monkeypatch):
    """An API server that records who each request claims to be. The user's files are in the folder `users`."""
    for name in ("HTTPS_PROXY", "https_proxy"):
        monkeypatch.delenv(name, raising=False)
    authority, users = trustme.CA(), tmp_path / "users"
    users.mkdir()
    authority.cert_pem.write_to_path(tmp_path / "ca.crt")
    authority.issue_cert("jane").private_key_and_cert_chain_pem.write_to_path(users / "jane.pem")
    (users / "token").write_text("from-file\n")
    answer = EXEC | {"kind": "ExecCredential", "status": {"token": "from-plugin"}}
    (users / "login").write_text(f"#!/bin/sh\necho '{json.dumps(answer)}'\n")
    (users / "login").chmod(0o755)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.verify_mode = ssl.CERT_OPTIONAL
    authority.configure_trust(context)
    authority.issue_cert("127.0.0.1", "api.example").configure_cert(context)
    with ThreadingHTTPServer(("127.0.0.1", 0), Recorder) as made:
        made.socket, made.seen = context.wrap_socket(made.socket, server_side=True), []
        threading.Thread(target=made.serve_forever, args=(0.01,), daemon=True).start()
        yield made
        made.shutdown()


@pytest.fixture
def configure(server, tmp_path, monkeypatch):
    """Writes the cluster and the user to files in different folders, and names both in $KUBECONFIG."""

    def write(user, cluster=None):
        fields = {"server": f"https://127.0.0.1:{server.server_port}", "certificate-authority": "ca.crt"}
        first = {
            "clusters": [{"name": "k", "cluster": fields | (cluster or {})}],
            "contexts": [{"name": "c", "context": {"cluster": "k", "user": "u"}}],
            "current-context": "c",
        }
        files = {tmp_path / "config": first, tmp_path / "users/config": {"users": [{"name": "u", "user": user}]}}
        for file, document in files.items():
            file.write_text(json.dumps({"apiVersion": "v1", "kind": "Config"} | document))
        monkeypatch.setenv("KUBECONFIG", os.pathsep.join(map(str, files)))

    return write


def make_oidc(expires_in_s):
    claims = base64.urlsafe_b64encode(json.dumps({"exp": int(time.time() + expires_in_s)}).encode()).decode()
    config = {"id-token": f"e30.{claims.rstrip('=')}.x", "client-id": "c", "idp-issuer-url": "https://127.0.0.1:1"}
    return {"auth-provider": {"name": "oidc", "config": config}}


def send_with_hamgr():
    with closing(Kube(KubeConfig(attempts=1))) as kube:
        kube.get("/api")


def send_with_kubectl():
    subprocess.run(["kubectl", "get", "--raw=/api"], check=True, stdin=subprocess.DEVNULL, timeout=30)


CERTIFICATE = {"client-certificate": "jane.pem", "client-key": "jane.pem"}
USERS = {
    "impersonation": {"token": "t", **ACTS_AS},
    "impersonation with a plugin": {"exec": EXEC | {"command": "./login"}, "as": "viewer"},
    "token file": {"tokenFile": "token"},
    "token and token file": {"token": "t", "tokenFile": "token"},
    "empty token": {"token": "", "tokenFile": "token"},
    "password": {"username": "jane", "password": "secret"},
    "certificate": CERTIFICATE | {"client-certificate-data": ""},
    "certificate and plugin": CERTIFICATE | {"exec": EXEC | {"command": "./login"}},
    "oidc": make_oidc(86400),
}


@pytest.mark.parametrize("name", USERS)
def test_the_api_server_sees_the_identity_that_kubectl_sends(server, configure, name):
    configure(USERS[name])
    send_with_hamgr()
    send_with_kubectl()
    assert server.seen[0] == server.seen[-1] != ([], False)


@pytest.mark.parametrize("cluster", [{"tls-server-name": "api.example"}, {"certificate-authority-data": ""}])
def test_the_api_server_is_reached_where_kubectl_reaches_it(server, configure, cluster):
    configure({"token": "t"}, cluster)
    send_with_hamgr()
    assert len(server.seen) == 1
    send_with_kubectl()


def test_no_proxy_does_not_bypass_the_proxy_of_the_kubeconfig(server, configure, monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    configure({"token": "t"}, {"proxy-url": "http://127.0.0.1:1"})
    with pytest.raises(Unavailable):
        send_with_hamgr()
    assert server.seen == []


def test_the_credentials_for_kubectl_exec_keep_the_impersonation(server, configure, tmp_path, monkeypatch):
    configure({"exec": EXEC | {"command": "./login"}, **ACTS_AS})
    send_with_hamgr()
    monkeypatch.setenv("KUBECONFIG", write_credentials(KubeConfig(), tmp_path / "credentials"))
    send_with_kubectl()
    assert server.seen[0] == server.seen[-1]


@pytest.mark.parametrize(
    ("user", "cluster", "refusal"),
    [
        ({"as-groups": ["viewers"]}, {}, "`as-groups` needs `as`"),
        ({"as": "jane", "as-groups": "viewers"}, {}, "`user.as-groups` .* is text, and should be a list"),
        ({"as": "jane\nX: y"}, {}, "`as` should have only printable text"),
        ({"auth-provider": {"name": "azure"}}, {}, "`auth-provider` azure is not supported"),
        (make_oidc(-1), {}, "`id-token` of its `auth-provider` has expired"),
        ({"tokenFile": "missing"}, {}, "users/missing"),
        ({}, {"proxy-url": "ftp://127.0.0.1:1"}, "`proxy-url` should be http://"),
    ],
)
def test_a_field_that_cannot_be_honored_is_refused_by_name(configure, user, cluster, refusal):
    configure(user, cluster)
    with pytest.raises(BadConfiguration, match=refusal):
        Connection(KubeConfig())


def test_a_missing_credential_plugin_is_reported_with_its_install_hint(configure):
    configure({"exec": EXEC | {"command": "no-such-login", "installHint": "Get it from your provider."}})
    with pytest.raises(Unauthorized, match=r"no-such-login is not installed\. Get it from your provider"):
        Connection(KubeConfig())


@pytest.mark.parametrize(
    ("user", "cluster", "field"),
    [
        ({}, {"insecure-skip-tls-verify": "false"}, "cluster.insecure-skip-tls-verify"),
        ({}, {"insecure-skip-tls-verify": 1}, "cluster.insecure-skip-tls-verify"),
        ({}, {"tls-server-name": ["api.example"]}, "cluster.tls-server-name"),
        ({"token": 123456}, {}, "user.token"),
        ({"as": False}, {}, "user.as"),
        ({"as": "jane", "as-user-extra": {"reason": "audit"}}, {}, "user.as-user-extra.reason"),
        ({"exec": EXEC | {"command": "./login", "args": "get-token"}}, {}, "user.exec.args"),
        ({"exec": EXEC | {"command": "./login", "provideClusterInfo": "false"}}, {}, "user.exec.provideClusterInfo"),
        ({"exec": EXEC | {"command": "./login", "env": [{"name": "A", "value": 1}]}}, {}, "user.exec.env[0].value"),
    ],
)
def test_a_field_of_the_wrong_type_is_refused_as_by_kubectl(configure, user, cluster, field):
    configure(user, cluster)
    with pytest.raises(BadConfiguration) as refused:
        Connection(KubeConfig())
    assert f"`{field}` in entry 1 of" in refused.value.message
    assert "123456" not in refused.value.message.rpartition("/")[2]
    assert subprocess.run(["kubectl", "config", "view"], capture_output=True).returncode == 1


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_files_from_an_editor_on_windows_are_read(server, configure, tmp_path, encoding):
    configure({"tokenFile": "token"})
    (tmp_path / "config").write_text((tmp_path / "config").read_text(), encoding)
    send_with_kubectl()
    (tmp_path / "users/token").write_text("from-file\r\n", "utf-8-sig")
    send_with_hamgr()
    assert server.seen[-1] == server.seen[0]


def test_a_plugin_gets_the_same_request_as_from_kubectl_and_may_answer_with_a_certificate(server, configure, tmp_path):
    pem = (tmp_path / "users/jane.pem").read_text()
    answer = EXEC | {"kind": "ExecCredential", "status": {"clientCertificateData": pem, "clientKeyData": pem}}
    (tmp_path / "answer").write_text(json.dumps(answer))
    script = 'echo $KUBERNETES_EXEC_INFO >> "$TO/requests"; cat "$TO/answer"'
    plugin = {"command": "sh", "args": ["-c", script], "env": [{"name": "TO", "value": str(tmp_path)}]}
    extension = {"name": "client.authentication.k8s.io/exec", "extension": {"audience": "shop"}}
    configure({"exec": EXEC | plugin | {"provideClusterInfo": True}}, {"extensions": [extension]})
    send_with_hamgr()
    send_with_hamgr()
    send_with_kubectl()
    ours, theirs = map(json.loads, (tmp_path / "requests").read_text().splitlines())
    assert ours == theirs
    assert server.seen[0] == server.seen[-1] == ([], True)


def test_a_failing_plugin_runs_once_and_its_message_is_shown_while_the_output_is_redirected(configure):
    configure({"exec": EXEC | {"command": "sh", "args": ["-c", "echo enter the code ABCD >&2; exit 1"]}})
    command = [os.path.join(os.path.dirname(sys.executable), "kubectl-hamgr"), "status"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    prompt, error = done.stderr.splitlines()
    assert (prompt, "credential plugin sh failed" in error) == ("enter the code ABCD", True)
