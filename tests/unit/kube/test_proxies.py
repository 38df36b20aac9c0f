"""The proxy for the API server is chosen by the rules of Go's `http.ProxyFromEnvironment`."""

import os
import socket
import threading
from contextlib import closing

import pytest

from hamgr.kube.connection import KubeConfig
from hamgr.kube.errors import Unavailable
from hamgr.kube.gateway import Kube
from hamgr.kube.proxies import Proxy, choose_proxy

PROXY = "http://proxy.example:3128"


@pytest.fixture(autouse=True)
def without_proxy_variables(monkeypatch):
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)


@pytest.mark.parametrize(
    ("variables", "chosen"),
    [
        ({"HTTPS_PROXY": "proxy.example:3128"}, PROXY),
        ({"HTTPS_PROXY": PROXY, "https_proxy": "http://other.example"}, PROXY),
        ({"HTTPS_PROXY": "", "https_proxy": PROXY, "all_proxy": "socks5://other.example"}, PROXY),
        ({"HTTPS_PROXY": "socks5://proxy.example:1080"}, "socks5h://proxy.example:1080"),
        ({"all_proxy": PROXY, "HTTP_PROXY": PROXY}, None),
    ],
)
def test_the_variable_that_kubectl_reads_names_the_proxy(monkeypatch, variables, chosen):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    assert choose_proxy("https://api.example", "") == Proxy(chosen)


@pytest.mark.parametrize(
    ("server", "no_proxy", "is_direct"),
    [
        ("127.0.0.2:6443", "", True),
        ("[::1]:6443", "", True),
        ("localhost", "", True),
        ("api.example", "*", True),
        ("api.example", "other, Example", True),
        ("api.example", "*.example", True),
        ("api.example", ".api.example", False),
        ("api.example", "pi.example", False),
        ("api.example", "api.example:443", True),
        ("api.example:6443", "api.example:443", False),
        ("192.0.2.10", "192.0.2.0/24", True),
        ("192.0.2.10", "192.0.3.0/24", False),
        ("[2001:db8::1]:6443", "[2001:db8::1]:6443", True),
    ],
)
def test_the_loopback_and_no_proxy_are_exempt(monkeypatch, server, no_proxy, is_direct):
    monkeypatch.setenv("HTTPS_PROXY", PROXY)
    monkeypatch.setenv("NO_PROXY", no_proxy)
    assert choose_proxy(f"https://{server}", "").url == (None if is_direct else PROXY)


def test_a_wrong_proxy_is_reported_without_its_password():
    with pytest.raises(ValueError, match=r"^`proxy-url` should be http://HOST:PORT, [^@]*$"):
        choose_proxy("https://api.example", "http://jane:s3/cret@proxy.example")


@pytest.mark.parametrize(
    ("scheme", "greeting", "sent"),
    [("http", b"", b"Proxy-Authorization: Basic amFuZTpzQGNyZXQ=\r\n"), ("socks5", b"\5\2", b"\4jane\6s@cret")],
)
def test_the_proxy_gets_the_password(tmp_path, scheme, greeting, sent):
    def answer():
        with proxy.accept()[0] as client:
            if greeting:
                client.recv(4096)
                client.sendall(greeting)
            received.append(client.recv(4096))

    received = []
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        url = f"{scheme}://jane:s%40cret@127.0.0.1:{proxy.getsockname()[1]}"
        (tmp_path / "config").write_text(
            f"clusters: [{{name: k, cluster: {{server: 'https://127.0.0.1:1', proxy-url: '{url}'}}}}]\n"
            "contexts: [{name: c, context: {cluster: k}}]\ncurrent-context: c\n"
        )
        threading.Thread(target=answer, daemon=True).start()
        with closing(Kube(KubeConfig(tmp_path / "config", attempts=1))) as kube, pytest.raises(Unavailable) as failed:
            kube.get("/api")
    assert sent in received[0]
    assert "cret" not in failed.value.message
