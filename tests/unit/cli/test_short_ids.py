"""Chat messages and incidents shorten Kubernetes' identifiers, and keep every command whole."""

from hamgr.alerts.message import Message, format_line
from hamgr.api.events import Event
from hamgr.cli.render.incident import shortened

ATTACHMENT = "csi-" + "0123456789abcdef" * 4
COMMAND = f"`kubectl describe volumeattachment {ATTACHMENT}`"


def test_a_chat_message_shortens_identifiers_outside_of_commands():
    text = f"pod db (UID 00000000-1111-2222-3333-444444444444) is gone, but {ATTACHMENT} stays: see {COMMAND}"
    line = format_line(Message(Event("2027-01-03T03:00:00.123Z", "fence", text), "fencing"))
    assert line == f"03:00:00 UTC pod db is gone, but csi-01234567... stays: see {COMMAND}\n"


def test_the_timeline_of_an_incident_cuts_long_lines_but_no_command():
    assert shortened("word " * 10, 20) == "word word word word..."
    assert shortened(f"the detach hangs: see {COMMAND}", 20).endswith(COMMAND)
