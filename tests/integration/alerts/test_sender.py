"""Alerts by real programs and to a real HTTP server: what arrives, what hangs, what is missing, what is not allowed."""

import json
import os
import subprocess
import threading
import time
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from fixtures.waiting import wait_until
from tenacity import stop_after_attempt

from hamgr.alerts.directories import Directories
from hamgr.alerts.sender import AlertSender
from hamgr.api.events import Event
from hamgr.clusterfile.load import load_yaml

AT = "2026-12-22T03:00:00.123Z"
WRITES = '#!/bin/sh\nenv > "$to/$CRM_alert_recipient.$CRM_alert_node_sequence.new"\n'
WRITES += (
    'mv "$to/$CRM_alert_recipient.$CRM_alert_node_sequence.new" "$to/$CRM_alert_recipient.$CRM_alert_node_sequence"\n'
)


def lost(node: str = "n1") -> Event:
    return Event(AT, "node", f"node {node} fell silent", "warning", node, data={"before": "member", "now": "lost"})


def operation(**data: Any) -> Event:
    return Event(AT, "operation", "start of db on n1 ok", node="n1", resource="db", data={"task": "start", **data})


class Desk:
    """A sender, and the directory from which it runs programs."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.sender = AlertSender("shop", "n2", Directories((directory,)), look_again_s=0.1)

    def program(self, name: str, text: str) -> None:
        path = self.directory / name
        path.write_text(text)
        path.chmod(0o755)

    def configure(self, alerts: str) -> None:
        text = f"cluster: shop\nnodes: [n1]\nalerts:\n{alerts}".replace("DIRECTORY", str(self.directory))
        self.sender.configure(load_yaml(text, "shop.yaml").to_cib().alerts)

    def arrived(self, name: str) -> dict[str, str]:
        """The environment that a program has written down; empty: it has not yet."""
        path = self.directory / name
        lines = path.read_text().splitlines() if path.exists() else []
        return dict(line.split("=", 1) for line in lines)

    def counted(self) -> dict[tuple[str, str], int]:
        """How many events had which outcome, by alert; without those that have not happened."""
        return {key: count for key, count in self.sender.counts().items() if count}

    def troubles(self) -> str:
        return "\n".join(self.sender.troubles())


@pytest.fixture
def desk(tmp_path: Path) -> Iterator[Desk]:
    made = Desk(tmp_path)
    yield made
    made.sender.close(0)


def test_a_program_is_told_by_its_environment_and_by_nothing_else(desk: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ETCD_PASSWORD", "secret")
    desk.program("log.sh", WRITES)
    desk.configure(
        "  - {id: log, path: log.sh, params: {to: DIRECTORY, who: all}, "
        "recipients: [a, {value: b, params: {who: b}}]}\n"
    )
    desk.sender.tell(lost())
    wait_until(lambda: desk.arrived("a.1") and desk.arrived("b.1"))
    one, other = desk.arrived("a.1"), desk.arrived("b.1")
    assert (one["CRM_alert_kind"], one["CRM_alert_desc"], one["CRM_alert_node"]) == ("node", "lost", "n1")
    assert (one["who"], other["who"]) == ("all", "b")
    assert "ETCD_PASSWORD" not in one
    wait_until(lambda: desk.counted() == {("log", "delivered"): 2})


def test_who_is_told_what(desk: Desk) -> None:
    desk.program("log.sh", WRITES)
    desk.configure(
        "  - {id: nodes, path: log.sh, params: {to: DIRECTORY}, select: [nodes], recipients: [nodes]}\n"
        "  - {id: ping, path: log.sh, params: {to: DIRECTORY}, select: [fencing], select-attributes: [pingd], "
        "recipients: [ping]}\n"
        "  - {id: off, path: log.sh, params: {to: DIRECTORY}, meta: {enabled: false}, recipients: [off]}\n"
    )
    for name in ("pingd", "other"):
        desk.sender.tell(Event(AT, "attribute", "", node="n1", data={"name": name, "value": "1"}))
    desk.sender.tell(operation())
    desk.sender.tell(lost())
    desk.sender.close(30)
    assert {path.name for path in desk.directory.iterdir()} == {"log.sh", "nodes.4", "ping.1"}


def test_one_that_hangs_is_killed_and_keeps_nobody_else(desk: Desk) -> None:
    desk.program("log.sh", WRITES)
    desk.program("hang.sh", '#!/bin/sh\necho $$ >> "$to/pid"\nsleep 1000 & wait\n')
    desk.configure(
        "  - {id: hang, path: hang.sh, params: {to: DIRECTORY}, meta: {timeout: 500ms}}\n"
        "  - {id: log, path: log.sh, params: {to: DIRECTORY}, recipients: [log]}\n"
    )
    desk.sender.tell(lost())
    wait_until(lambda: desk.arrived("log.1"))
    wait_until(lambda: "cannot deliver alert hang" in desk.troubles())
    assert "timed out after 0.5 s and was killed" in desk.troubles()
    desk.sender.close(30)  # or its next run would log into another test
    group = int((desk.directory / "pid").read_text().split()[0])
    wait_until(lambda: not any(_is_alive(pid) for pid in (group,)))


def _is_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


def test_who_does_not_keep_up_loses_the_oldest(desk: Desk, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("hamgr.alerts.sender.KEPT", 10)
    desk.program("wait.sh", WRITES + 'while ! [ -e "$to/go" ]; do sleep 0.05; done\n')
    desk.configure("  - {id: slow, path: wait.sh, params: {to: DIRECTORY}, recipients: [x]}\n")
    desk.sender.tell(lost())
    wait_until(lambda: desk.arrived("x.1"))
    for _ in range(15):
        desk.sender.tell(lost())
    assert desk.counted() == {("slow", "dropped"): 5}
    (desk.directory / "go").touch()
    wait_until(lambda: desk.arrived("x.7"))
    assert not desk.arrived("x.2")
    desk.sender.close(100)  # a delivery that outlived the directory would log its timeout into another test


@pytest.mark.parametrize(
    ("path", "trouble"),
    [
        ("missing.sh", "there is no missing.sh on this node: put it in DIRECTORY"),
        ("/bin/sh", "/bin/sh is not used on this node: hamgrd.yaml lists DIRECTORY (alerts: directories)"),
        ("DIRECTORY/../evil", "is not used on this node"),
        ("plain.txt", "plain.txt cannot be executed: `chmod +x` it"),
    ],
)
def test_what_cannot_be_run_is_known_before_it_is_needed(desk: Desk, path: str, trouble: str) -> None:
    (desk.directory / "plain.txt").touch()
    desk.configure(f"  - {{id: mail, path: {path}}}\n")
    wait_until(lambda: trouble.replace("DIRECTORY", str(desk.directory)) in desk.troubles(), seen=desk.troubles)


def test_a_program_that_has_been_installed_is_found(desk: Desk) -> None:
    desk.configure("  - {id: mail, path: mail.sh}\n")
    wait_until(desk.troubles)
    desk.program("mail.sh", "#!/bin/sh\n")
    wait_until(lambda: not desk.troubles())


def test_a_program_that_fails_is_quoted_until_the_next_one_arrives(desk: Desk) -> None:
    desk.program("mail.sh", '#!/bin/sh\n[ "$CRM_alert_node" = n2 ] || { echo no route to mail >&2; exit 3; }\n')
    desk.configure("  - {id: mail, path: mail.sh, recipients: [ops@example.com]}\n")
    desk.sender.tell(lost("n1"))
    wait_until(lambda: desk.troubles())
    told = f"n2 cannot deliver alert mail to ops@example.com: {desk.directory}/mail.sh ended with 3: no route to mail"
    assert desk.troubles() == told
    desk.sender.tell(lost("n2"))
    wait_until(lambda: not desk.troubles())


# --- webhooks --------------------------------------------------------------------------------------------------------


class Hook:
    """A real HTTP server: answers with what it is told to, and keeps what was posted."""

    def __init__(self) -> None:
        self.answers: list[int] = []
        self.posted: list[dict[str, Any]] = []
        self.silent = threading.Event()
        hook = self

        class Answers(BaseHTTPRequestHandler):
            def do_POST(self) -> None:
                data = self.rfile.read(int(self.headers["Content-Length"]))
                if hook.silent.is_set():
                    while hook.silent.is_set():
                        hook.released.wait(0.05)
                    return
                hook.posted.append(json.loads(data))
                self.send_response(hook.answers.pop(0) if hook.answers else 204)
                self.end_headers()

            def log_message(self, format: str, *args: object) -> None:
                pass

        self.released = threading.Event()
        self.server = ThreadingHTTPServer(("127.0.0.1", 0), Answers)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.silent.clear()
        self.released.set()
        self.server.shutdown()
        self.server.server_close()


@pytest.fixture
def hook() -> Iterator[Hook]:
    made = Hook()
    yield made
    made.close()


def test_a_webhook_gets_the_event_as_json_and_is_tried_again(desk: Desk, hook: Hook) -> None:
    hook.answers = [503, 200]
    desk.configure(f"  - {{id: chat, webhook: '{hook.url}/TOKEN', recipients: ['#ops'], params: {{severity: high}}}}\n")
    desk.sender.tell(lost())
    wait_until(lambda: desk.counted() == {("chat", "delivered"): 1})
    first, second = hook.posted
    assert first == second
    expected = {"cluster": "shop", "kind": "node", "text": "node n1 fell silent", "recipient": "#ops", "sender": "n2"}
    assert first.items() >= expected.items()
    assert (first["facts"]["desc"], first["params"]) == ("lost", {"severity": "high"})


def test_a_webhook_that_refuses_hangs_or_is_gone_is_told_of_without_its_token(desk: Desk, hook: Hook) -> None:
    hook.answers = [404]
    (desk.directory / "url").write_text(f"{hook.url}/TOKEN\n")
    desk.configure("  - {id: chat, webhook: 'file:DIRECTORY/url', meta: {timeout: 1s}}\n")
    desk.sender.tell(lost())
    wait_until(lambda: f"n2 cannot deliver alert chat: {hook.url} answered 404" in desk.troubles())
    hook.silent.set()
    desk.sender.tell(lost())
    wait_until(lambda: f"{hook.url} did not answer within 1 s" in desk.troubles(), seen=desk.troubles)
    hook.close()
    desk.sender.tell(lost())
    wait_until(lambda: f"{hook.url} cannot be reached" in desk.troubles(), seen=desk.troubles)
    assert desk.counted() == {("chat", "failed"): 3}


@pytest.fixture
def clock(monkeypatch):
    """The sender's time stands still until the test moves it. A webhook's round of attempts is short."""
    made = SimpleNamespace(now=time.monotonic())
    monkeypatch.setattr("hamgr.alerts.sender.time", SimpleNamespace(monotonic=lambda: made.now))
    monkeypatch.setattr("hamgr.alerts.sender._RERUN_PAUSES_S", (0.02, 0.02))
    monkeypatch.setattr("hamgr.alerts.delivery.stop_after_delay", lambda _: stop_after_attempt(1))
    return made


def fail_three_more_times(count):
    before = count()
    wait_until(lambda: count() >= before + 3)


def test_a_webhook_that_fails_for_two_minutes_gets_every_alert_in_order(desk, hook, clock):
    hook.answers = [503] * 100_000
    desk.configure(f"  - {{id: chat, webhook: '{hook.url}'}}\n")
    for number in range(150):
        desk.sender.tell(lost(f"n{number}"))
    clock.now += 125
    fail_three_more_times(lambda: len(hook.posted))
    assert "answered 503" in desk.troubles()
    assert desk.counted() == {}
    hook.answers = []
    wait_until(lambda: (desk.counted(), desk.troubles()) == ({("chat", "delivered"): 150}, ""))
    assert [each["sequence"] for each in hook.posted[-150:]] == list(range(1, 151))


def test_a_webhook_that_stays_down_is_given_up_after_three_minutes(desk, hook, clock):
    hook.answers = [503] * 100_000
    desk.configure(f"  - {{id: chat, webhook: '{hook.url}'}}\n")
    desk.sender.tell(lost())
    clock.now += 200
    wait_until(lambda: desk.counted() == {("chat", "failed"): 1})


def test_a_test_message_is_not_repeated(desk, clock):
    desk.program("mail.sh", "#!/bin/sh\nexit 1\n")
    desk.configure("  - {id: mail, path: mail.sh}\n")
    assert [each.outcome for each in desk.sender.send_test("", "ann", 30)] == ["failed"]


def test_a_program_that_fails_for_two_minutes_is_run_again_and_delays_no_other_event(desk, clock):
    fails = '[ $CRM_alert_node = n2 ] || [ -e "$to/go" ] || { echo >> "$to/failures"; exit 1; }\n'
    desk.program("mail.sh", WRITES.replace("\n", f"\n{fails}", 1))
    (failures := desk.directory / "failures").touch()
    desk.configure("  - {id: mail, path: mail.sh, params: {to: DIRECTORY}, meta: {timeout: 15s}, recipients: [x]}\n")
    desk.sender.tell(lost("n1"))
    desk.sender.tell(lost("n2"))
    wait_until(lambda: desk.arrived("x.2"))
    clock.now += 125
    fail_three_more_times(lambda: failures.stat().st_size)
    assert desk.counted() == {("mail", "delivered"): 1}
    (desk.directory / "go").touch()
    wait_until(lambda: desk.counted() == {("mail", "delivered"): 2})


# --- the example -----------------------------------------------------------------------------------------------------


def test_the_example_writes_a_line_an_event_and_nowhere_else(desk: Desk) -> None:
    example = Path(__file__).parents[3] / "config/alerts/alert_file.sh"
    logs = desk.directory / "logs"
    desk.program("alert_file.sh", example.read_text().replace("=/var/lib/hamgr/alerts", f"={logs}"))
    desk.configure(
        "  - {id: log, path: alert_file.sh, recipients: [cluster.log, ../passwd], meta: {timestamp-format: '%Y'}, "
        "select-attributes: [x]}\n"
    )
    desk.sender.tell(lost())
    desk.sender.tell(operation(rc=1))
    desk.sender.tell(Event(AT, "attribute", "", node="n1", data={"name": "x", "value": "$(reboot)\n\x1b[31mé"}))
    wait_until(lambda: "a recipient has to be the name of a file" in desk.troubles())
    desk.sender.close(30)
    assert (logs / "cluster.log").read_text().splitlines() == [
        "2026 shop: node n1 is now lost",
        "2026 shop: start of db on n1: error",
        "2026 shop: x of n1 is now '$(reboot)\\n\\x1b[31mé'",
    ]
    assert [path.name for path in logs.iterdir()] == ["cluster.log"]
    assert subprocess.run(["sh", "-n", example], check=False).returncode == 0
