"""What libraries import just in case costs a daemon no memory, and works all the same. Each test is a new Python."""

from __future__ import annotations

import base64
import json
import subprocess
import sys
import textwrap
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
import yaml

_AS_HAMGRD = """
import sys
from hamgr.daemon.main import import_sparingly
import_sparingly("pymysql")
import_sparingly("kubernetes")
import hamgr.daemon.wiring
"""


def printed_by(program: str, *, before: str = _AS_HAMGRD, directory: Path | None = None) -> str:
    done = subprocess.run(
        [sys.executable, "-c", before + textwrap.dedent(program)],
        capture_output=True,
        text=True,
        check=False,
        cwd=directory,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


def token(expires: int) -> str:
    parts = ({"alg": "none"}, {"exp": expires}, {})
    return ".".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") for part in parts)


class Provider(BaseHTTPRequestHandler):
    """Of OIDC."""

    def do_GET(self) -> None:
        self._answer({"token_endpoint": f"http://{self.headers['Host']}/token"})

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self._answer({"access_token": "a", "token_type": "Bearer", "id_token": "new", "refresh_token": "r"})

    def _answer(self, body: dict[str, str]) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


@pytest.fixture
def provider() -> Iterator[str]:
    with HTTPServer(("127.0.0.1", 0), Provider) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_a_daemon_has_none_of_them_loaded() -> None:
    unwanted = ["cryptography", "rich", "oauthlib", "requests", "jsonschema", "websocket"]
    program = f"""
        import hamgr_agents.mariadb, pymysql.cursors, kubernetes.config.kube_config, kubernetes.client.rest
        print([name for name in {unwanted} if name in sys.modules])
    """
    assert printed_by(program) == "[]"


def test_an_expired_token_of_oidc_is_renewed(provider: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OAUTHLIB_INSECURE_TRANSPORT", "1")
    known = {"client-id": "hamgr", "client-secret": "s", "refresh-token": "r", "idp-issuer-url": provider}
    kubeconfig = {
        "clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:1"}}],
        "users": [{"name": "u", "user": {"auth-provider": {"name": "oidc", "config": known | {"id-token": token(1)}}}}],
        "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "x",
    }
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(kubeconfig))
    program = """
        from pathlib import Path
        from hamgr.kube.connection import Connection, KubeConfig
        print(*Connection(KubeConfig(Path("kubeconfig"))).headers().values())
    """
    assert printed_by(program, directory=tmp_path) == "Bearer new"


def test_the_client_can_catch_an_error_of_oauth() -> None:
    program = """
        from kubernetes.config.kube_config import oauthlib as as_the_client_has_it
        from oauthlib.oauth2 import InvalidClientIdError
        print(as_the_client_has_it.oauth2.rfc6749.errors.InvalidClientIdError is InvalidClientIdError)
    """
    assert printed_by(program) == "True"


def test_a_password_is_encrypted_for_a_login_by_rsa() -> None:
    program = """
        from pymysql._auth import sha2_rsa_encrypt
        from cryptography.hazmat.primitives.asymmetric.rsa import generate_private_key
        from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
        key = generate_private_key(65537, 2048).public_key()
        pem = key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
        print(len(sha2_rsa_encrypt(b"secret", bytes(20), pem)))
    """
    assert printed_by(program) == "256"


def test_a_traceback_is_logged_for_a_terminal() -> None:
    program = """
        import structlog
        from hamgr.daemon import logs
        logs.set_up("info", "console", "n1", sys.stdout)
        try:
            1 / 0
        except ZeroDivisionError:
            structlog.get_logger().exception("odd")
    """
    assert "division by zero" in printed_by(program)


def test_a_part_of_the_client_that_was_left_out_can_be_imported() -> None:
    assert printed_by("from kubernetes.utils.quantity import parse_quantity; print(parse_quantity('1Ki'))") == "1024"


@pytest.mark.parametrize(
    "use", ["class Ours(Fernet): ...", "KEY = Fernet.generate_key()", "def seal(by: Fernet | None): ..."]
)
def test_a_release_that_needs_one_of_them_at_once_gets_it(use: str, tmp_path: Path) -> None:
    (tmp_path / "pymysql.py").write_text(f"from cryptography.fernet import Fernet\n{use}\nWHOLE = True\n")
    program = """
        from hamgr.daemon.imports import import_sparingly
        import_sparingly("pymysql")
        import pymysql
        print(pymysql.WHOLE, len(pymysql.Fernet.generate_key()))
    """
    assert printed_by(program, before="", directory=tmp_path) == "True 44"
