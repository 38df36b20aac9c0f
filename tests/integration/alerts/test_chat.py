"""Chat services, Secrets and a private CA, by the real Apprise and a server on loopback."""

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
DINGTALK = f"https://oapi.dingtalk.com/robot/send?access_token={TOKEN}"
FEISHU = f"https://open.feishu.cn/open-apis/bot/v2/hook/{TOKEN}"
LARK = f"https://open.larksuite.com/open-apis/bot/v2/hook/{TOKEN}"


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
    ("url", "answer", "code"),
    [
        (WECOM, (200, '{"errcode": 93000}'), "93000"),
        (SLACK, (404, "no_service"), "404"),
        (DINGTALK, (200, '{"errcode": 310000}'), "310000"),
        (FEISHU, (200, '{"code": 19021}'), "19021"),
        (FEISHU, (200, '{"code": 9499, "msg": "Bad Request"}'), "9499"),
        (LARK, (200, '{"code": 19024}'), "19024"),
    ],
)
def test_a_refusal_is_reported_once_and_without_the_token(sender, proxy, url, answer, code):
    proxy.answers.append(answer)
    configure(sender, url)
    with capture_logs() as logs:
        why = send_test(sender)
    assert code in why
    assert (len(proxy.posted), sender.counts()["chat", "failed"]) == (1, 1)
    assert TOKEN not in str([why, *sender.troubles(), *logs])


@pytest.mark.parametrize(
    ("url", "answer"),
    [
        (WECOM, (200, '{"errcode": 45009}')),
        (DINGTALK, (200, '{"errcode": 410100}')),
        (DINGTALK, (200, '{"errcode": 660026, "errmsg": "sending too many messages per minute"}')),
        (FEISHU, (200, '{"code": 11232}')),
        (FEISHU, (400, '{"code": 9499, "msg": "too many request"}')),
        (LARK, (200, '{"code": 9499, "msg": "too many request"}')),
        (LARK, (503, "later")),
    ],
)
def test_a_message_is_repeated_if_the_service_is_busy(sender, proxy, url, answer):
    proxy.answers.append(answer)
    configure(sender, url)
    assert (send_test(sender), len(proxy.posted)) == ("delivered", 2)
    assert TOKEN in proxy.posted[1][0]


def test_dingtalks_secret_signs_the_request_and_is_not_sent(sender, proxy):
    configure(sender, f"{DINGTALK}&secret=SEC0123abc")
    assert send_test(sender) == "delivered"
    ((path, body),) = proxy.posted
    assert ("&sign=" in path, "SEC0123abc" in path) == (True, False)
    assert "requested by ann" in body["text"]["content"]


@pytest.mark.parametrize("url", [SLACK, FEISHU])
def test_a_containers_text_makes_no_mention_and_no_link(sender, proxy, url):
    marks = ["<!channel>", "<at user_id=", "<@U1>", "@everyone", "](https:", "<a href="]
    marks += ["<https://example.com|runbook>"] * (url == SLACK)
    configure(sender, url)
    sender.tell(Event("2027-01-01T03:00:00.000Z", "node", f"denied: {' '.join(marks)}", data={"now": "lost"}))
    sender.close(60)
    sent = json.dumps(proxy.posted)
    assert "denied: " in sent
    assert [each for each in marks if each in sent] == []


@pytest.mark.parametrize(
    ("path", "answer", "result"),
    [
        ("/relay", '{"errcode": 40035}', "answered 200, but refused the message: errcode is 40035"),
        ("/relay", '{"ok": false}', "answered 200, but refused the message: ok is false"),
        ("/open-apis/bot/v2/hook/x", '{"code": 9499}', "answered 200, but refused the message: code is 9499"),
        ("/relay", '{"errcode": 0, "code": 1}', "delivered"),
        ("/relay", "{broken", "delivered"),
    ],
)
def test_another_webhook_may_refuse_inside_a_200_reply(sender, tmp_path, path, answer, result):
    with ChatServer(tmp_path) as server:
        server.answers.append((200, answer))
        configure(sender, f"https://{server.address}{path}")
        assert send_test(sender).endswith(result)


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


@pytest.mark.parametrize("scheme", ["https", "jsons"])
def test_files_with_a_byte_order_mark_and_comments_in_any_language_are_read(sender, tmp_path, scheme):
    with ChatServer(tmp_path) as server:
        (tmp_path / "ca.crt").write_text(f"{server.ca.read_text()}# Autorité\n", "utf-8-sig")
        (tmp_path / "url").write_text(f"{scheme}://{server.address}/hook\r\n", "utf-8-sig")
        configure(sender, f"file:{tmp_path}/url", meta={"timeout": "5s"})
        assert send_test(sender) == "delivered"
