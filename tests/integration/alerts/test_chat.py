"""Slack, WeCom, Secrets and a private CA, by the real Apprise and a server on loopback."""

import json
import sys

import pytest
from fixtures.chat_server import ChatServer
from structlog.testing import capture_logs

from hamgr.alerts.directories import Directories
from hamgr.alerts.sender import AlertSender
from hamgr.api.events import Event
from hamgr.clusterfile.load import load_yaml

TOKEN = "S3CRETT0KEN"
SLACK = f"https://hooks.slack.com/services/T000/B000/{TOKEN}"
WECOM = f"https://qyapi.weixin.qq.com/cgi-bin/webhook/send?key={TOKEN}"


@pytest.fixture
def proxy(tmp_path, monkeypatch):
    with ChatServer(tmp_path, is_proxy=True) as server:
        monkeypatch.setenv("https_proxy", f"http://{server.address}")
        monkeypatch.setenv("no_proxy", "localhost")
        yield server


@pytest.fixture
def sender(tmp_path, monkeypatch):
    monkeypatch.setattr("hamgr.alerts.sender._GATHER_S", 0)
    made = AlertSender("shop", "n2", Directories((tmp_path,), tmp_path))
    yield made
    made.close(0)


def configure(sender, webhook, **more):
    text = json.dumps({"alerts": [{"id": "chat", "webhook": webhook, **more}]})
    sender.configure(load_yaml(text, "").to_cib().alerts)


def send_test(sender):
    (result,) = sender.send_test("", "ann", 60)
    return result.why or result.outcome


def test_a_pasted_slack_url_gets_slacks_format(sender, proxy):
    configure(sender, SLACK, select=["fencing"])
    assert send_test(sender) == "delivered"
    ((path, body),) = proxy.posted
    assert SLACK.endswith(path)
    assert "requested by ann" in body["attachments"][0]["text"]
    assert "apprise" not in sys.modules


def test_a_burst_reaches_wecom_in_order_and_in_few_messages_of_the_allowed_size(sender, proxy, monkeypatch):
    monkeypatch.setattr("hamgr.alerts.sender._GATHER_S", 60)  # `close` ends the wait
    configure(sender, WECOM)
    texts = [f"节点 n{number} fell silent" for number in range(60)]
    for text in texts:
        sender.tell(Event("2027-01-01T03:00:00.000Z", "node", text, "warning", data={"now": "lost"}))
    sender.close(60)
    contents = [body["text"]["content"] for _, body in proxy.posted if body["msgtype"] == "text"]
    assert [len(each.encode()) <= 2048 for each in contents] == [True, True]
    lines = [line for each in contents for line in each.splitlines()[1:]]
    assert lines == [f"03:00:00 UTC WARNING: {text}" for text in texts]


@pytest.mark.parametrize(
    ("url", "answer", "code"), [(WECOM, (200, '{"errcode": 93000}'), "93000"), (SLACK, (404, "no_service"), "404")]
)
def test_a_refusal_is_reported_once_and_without_the_token(sender, proxy, url, answer, code):
    proxy.answers.append(answer)
    configure(sender, url)
    with capture_logs() as logs:
        why = send_test(sender)
    assert code in why
    assert (len(proxy.posted), sender.counts()["chat", "failed"]) == (1, 1)
    assert TOKEN not in str([why, *sender.troubles(), *logs])


def test_a_message_beyond_wecoms_rate_limit_is_repeated(sender, proxy):
    proxy.answers.append((200, '{"errcode": 45009}'))
    configure(sender, WECOM)
    assert (send_test(sender), len(proxy.posted)) == ("delivered", 2)


def test_a_chat_with_an_unknown_certificate_gets_nothing(sender, proxy):
    proxy.ca.unlink()
    configure(sender, WECOM, meta={"timeout": "100ms"})
    assert (send_test(sender).split()[0], proxy.posted) == ("https://qyapi.weixin.qq.com", [])


def test_a_secret_and_a_private_ca_are_used_as_soon_as_they_exist(sender, tmp_path):
    (secret := tmp_path / "hook").mkdir()
    with ChatServer(secret) as server:
        configure(sender, "secret/hook", meta={"timeout": "1s"})
        assert "the Secret hook with the key url is not mounted" in send_test(sender)
        (secret / "url").write_text(f"https://{server.address}/{TOKEN}\n")
        assert "cannot be trusted" in send_test(sender)
        server.ca.rename(tmp_path / "ca.crt")
        configure(sender, "secret/hook")
        assert send_test(sender) == "delivered"
    assert [body["kind"] for _, body in server.posted] == ["test"]


def test_an_unknown_service_is_reported_without_its_token(sender, tmp_path):
    (tmp_path / "url").write_text(f"nosuch://{TOKEN}")
    configure(sender, f"file:{tmp_path}/url")
    assert send_test(sender) == "nosuch://*** is not a valid URL of a service that Apprise knows"


@pytest.mark.parametrize(("name", "result"), [("hooks.slack.com", "delivered"), ("other.example", "cannot be trusted")])
def test_a_webhooks_certificate_must_be_for_its_name_and_not_its_address(sender, tmp_path, monkeypatch, name, result):
    monkeypatch.setattr("hamgr.alerts.delivery.find_addresses", lambda _: ["::1", "127.0.0.1"])
    with ChatServer(tmp_path) as server:
        configure(sender, f"https://{name}:{server.server_port}/hook?x=1", meta={"timeout": "1s"})
        assert result in send_test(sender)
    assert [path for path, _ in server.posted] == ["/hook?x=1"] * (result == "delivered")
