"""Sends alerts beside everything else: a queue for each recipient, one program or request of it at a time.

So alerts reach a recipient in the order of the events, and one that hangs keeps nobody else from hearing. Neither
queues nor processes grow: a recipient that does not keep up loses the oldest of what waits for it.
Only a message on which a program has failed can be overtaken, because the program may fail on that message alone.
"""

import hashlib
import itertools
import threading
import time
import traceback
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from math import inf

import structlog

from hamgr.alerts.delivery import NotDelivered, NotDeliveredYet, Webhooks, is_chat, look_up_ahead, run
from hamgr.alerts.directories import Directories, NotAllowed
from hamgr.alerts.drills import DrillMarker
from hamgr.alerts.message import (
    CHAT_BYTES,
    PROTECTION,
    TEST,
    Message,
    body,
    environment,
    format_chat,
    format_line,
    message_of,
)
from hamgr.api.events import Event
from hamgr.api.incident import text_of
from hamgr.api.requests import AlertResult
from hamgr.cib import durations
from hamgr.cib.booleans import is_true
from hamgr.cib.model import Alert, AlertRecipient
from hamgr.cib.options import ALERT
from hamgr.cib.rules import Context, values
from hamgr.masking import hide_url_tokens

KEPT = 1000
"""Messages that may wait for one recipient."""

OUTCOMES = ("delivered", "failed", "dropped")
"""What becomes of a message; dropped: too many waited."""

_TOLD_FOR_S = 600.0  # for which an alert that did not arrive is worth a warning: the next one may come much later
_GATHER_S = 3.0  # a chat message waits for further events: WeCom takes 20 messages a minute
_RETRY_FOR_S = 180.0  # after the event; Kubernetes needs about 50 s to take a dead node's pods out of their Services
_RERUN_PAUSES_S = 1.0, 30.0  # the shortest and the longest, before a program that has failed is run again
_HURRY_S = 15.0
_PING_S = 20.0
_NOBODY = AlertRecipient("", "")

log = structlog.get_logger(__name__)


class AlertSender:
    """Thread-safe. Nothing but `close`, `ping` and `send_test` waits for anybody, and nothing raises."""

    def __init__(
        self,
        cluster: str,
        node: str,
        directories: Directories,
        now: Callable[[], float] = time.time,
        look_again_s: float = 30.0,
        look_up_every_s: float | None = None,
        site: str = "",
    ) -> None:
        """node: whose hamgrd this is. now: seconds since the epoch. look_again_s: how often a missing program is looked
        for. look_up_every_s: how often webhooks' names are looked up while nothing is sent; None: never.
        site: what messages call this installation."""
        self.site = site
        self._ping_trouble = ""
        self.cluster, self.node, self.directories, self.now = cluster, node, directories, now
        self.look_again_s = look_again_s
        self.look_up_every_s = look_up_every_s
        self.is_retrying = True
        self._closing = threading.Event()
        self.webhooks = Webhooks(self._closing)
        self._counts: Counter[tuple[str, str]] = Counter()
        self._counting = threading.Lock()
        self._numbers = itertools.count(1)
        self._channels: dict[tuple[Alert, AlertRecipient], _Channel] = {}
        self._drills = DrillMarker()
        self._lock = threading.Lock()

    def configure(self, alerts: Iterable[Alert]) -> None:
        """Tell these from now on. What waits for others still goes out."""
        wanted = [(alert, recipient) for alert in alerts for recipient in alert.recipients or (_NOBODY,)]
        with self._lock:
            for gone in self._channels.keys() - set(wanted):
                self._channels.pop(gone).end()
            for alert, recipient in wanted:
                if (alert, recipient) not in self._channels:
                    self._channels[alert, recipient] = _Channel(self, alert, recipient)

    def tell(self, event: Event) -> None:
        """Tell all who want to hear of such an event."""
        self.send(event)

    def send(self, event: Event) -> Receipt:
        """As `tell`, for a caller that has to know whether the message arrives."""
        message = message_of(event)
        with self._lock:
            self._drills.note(event, self.now())
            if message is None:
                return Receipt(())
            message, number = self._drills.mark(message, self.now()), next(self._numbers)
            taken = [channel.take(message, number) for channel in self._channels.values()]
        return Receipt(tuple(filter(None, taken)))

    def list_recipients(self) -> list[str]:
        """Return a name for each enabled recipient that selects `protection`. It is the same on every node."""
        return list(self._name_channels())

    def send_to(self, recipients: Collection[str], event: Event) -> dict[str, Receipt]:
        """Queue a message of the kind `protection` for these recipients alone, and return the receipt of each."""
        message, channels = message_of(event), self._name_channels()
        assert message is not None
        with self._lock:
            message, number = self._drills.mark(message, self.now()), next(self._numbers)
            return {
                name: Receipt((channels[name].enqueue(message, number),)) for name in channels if name in recipients
            }

    def _name_channels(self) -> dict[str, _Channel]:
        with self._lock:
            channels = [channel for (alert, _), channel in self._channels.items() if PROTECTION in alert.select]
        return {channel.identify(): channel for channel in channels if channel.is_enabled}

    def ping(self, webhook: str) -> None:
        """Request a dead man's switch, and wait for its answer. A failure is among the `troubles` until one works."""
        try:
            url = self.directories.url(webhook)
            if not url.startswith(("http://", "https://")):
                raise NotAllowed(f"{webhook} holds no URL that begins with https:// or http://")
            self.webhooks.ping(url, _PING_S, self.directories.find_ca_files())
        except (NotAllowed, NotDelivered) as error:
            log.warning("ping_failed", why=str(error))
            self._ping_trouble = f"{self.node} cannot request the ping URL, whose service will raise an alarm: {error}"
        else:
            self._ping_trouble = ""

    def send_test(self, alert: str, by: str, patience_s: float) -> list[AlertResult]:
        """Queue a test message for one alert, or for all if that is "", and wait for each recipient's result."""
        text = f"Test message from hamgr on {self.node}, requested by {by}. No action is needed"
        message = Message(
            Event(text_of(self.now()), TEST, text, node=self.node), TEST, {"node": self.node, "desc": text}
        )
        with self._lock:
            number = next(self._numbers)
            sent = {
                key: each.enqueue(message, number) for key, each in self._channels.items() if alert in ("", key[0].id)
            }
        deadline = time.monotonic() + patience_s
        for delivery in sent.values():
            delivery.ended.wait(max(0.0, deadline - time.monotonic()))
        return [AlertResult(entry.id, hide_url_tokens(to.value), *each.result) for (entry, to), each in sent.items()]

    def list_alerts(self) -> list[str]:
        """Return the ids of the configured alerts."""
        with self._lock:
            return sorted({alert.id for alert, _ in self._channels})

    def troubles(self) -> Iterator[str]:
        """What keeps alerts from being delivered, or did so a moment ago, as sentences."""
        with self._lock:
            channels = tuple(self._channels.values())
        now = self.now()
        yield from (channel.trouble for channel in channels if channel.trouble and now < channel.trouble_until)
        if self._ping_trouble:
            yield self._ping_trouble

    def close(self, patience_s: float) -> None:
        """Send what waits, for so many seconds at most."""
        deadline, self.is_retrying = time.monotonic() + patience_s, False
        with self._lock:
            channels = tuple(self._channels.values())
            self._channels.clear()
        for channel in channels:
            channel.end()
        for channel in channels:
            channel.wait(deadline - time.monotonic())
        self._closing.set()

    def count(self, alert: str, outcome: str) -> None:
        """Count a message with one of the `OUTCOMES`."""
        with self._counting:
            self._counts[alert, outcome] += 1

    def counts(self) -> Mapping[tuple[str, str], int]:
        """How many messages had which outcome, by alert and outcome; 0 where there were none yet."""
        alerts = self.list_alerts()
        with self._counting:
            return {(alert, outcome): 0 for alert in alerts for outcome in OUTCOMES} | self._counts


@dataclass(frozen=True, slots=True)
class _Settings:
    """What an alert and its recipient set, as it holds at one moment."""

    enabled: bool
    timeout_s: float
    timestamp_format: str
    params: Mapping[str, str]
    has_own_timeout: bool


@dataclass(slots=True)
class _Delivery:
    """One message on its way to one recipient. result: the outcome and its reason, as in `AlertResult`."""

    message: Message
    number: int
    result: tuple[str, str] = ("pending", "it is still queued or being sent")
    ended: threading.Event = field(default_factory=threading.Event)
    queued_at: float = field(default_factory=time.monotonic)
    first_run_at: float | None = None


@dataclass(frozen=True, slots=True)
class Receipt:
    """What becomes of one message."""

    _deliveries: tuple[_Delivery, ...]

    @property
    def has_ended(self) -> bool:
        """Whether no recipient gets another attempt."""
        return all(each.ended.is_set() for each in self._deliveries)

    @property
    def has_arrived(self) -> bool:
        """Whether every enabled recipient has taken it."""
        return all(each.result[0] in ("delivered", "disabled") for each in self._deliveries)


class _Channel:
    """One recipient of one alert, with the thread that serves it."""

    def __init__(self, sender: AlertSender, alert: Alert, recipient: AlertRecipient) -> None:
        self.trouble = ""
        self.trouble_until = 0.0  # seconds since the epoch
        self._sender = sender
        self._alert = alert
        self._recipient = recipient
        self._waiting: deque[_Delivery] = deque()
        self._to_rerun: list[_Delivery] = []
        self._changed = threading.Condition()
        self._ended = False
        self._thread = threading.Thread(target=self._serve, name=f"alert {alert.id}", daemon=True)
        self._thread.start()

    @property
    def is_enabled(self) -> bool:
        return self._settings().enabled

    def identify(self) -> str:
        """Return a digest that reveals no token. A corrected URL is a new recipient, also if a file holds it."""
        url = self._alert.webhook
        with suppress(NotAllowed):
            url = self._sender.directories.url(url)
        parts = self._alert.id, self._alert.path, url, self._recipient.value
        return hashlib.sha256(repr(parts).encode()).hexdigest()[:8]

    def take(self, message: Message, number: int) -> _Delivery | None:
        """Queue a message, if this recipient is to hear of such."""
        if message.selected_by.isdisjoint(self._alert.select):
            return None
        name = message.facts.get("attribute_name")
        if name is not None and self._alert.attributes and name not in self._alert.attributes:
            return None
        return self.enqueue(message, number)

    def enqueue(self, message: Message, number: int) -> _Delivery:
        """Queue a message, whatever the alert selects."""
        with self._changed:
            if self._waiting and len(self._waiting) + len(self._to_rerun) >= KEPT:
                self._finish([self._waiting.popleft()], "dropped", "too many messages were waiting")
            self._waiting.append(delivery := _Delivery(message, number))
            self._changed.notify()
            return delivery

    def end(self) -> None:
        """Send what waits, then no more."""
        with self._changed:
            self._ended = True
            self._changed.notify()

    def wait(self, patience_s: float) -> None:
        """Wait for the end."""
        self._thread.join(max(0.0, patience_s))

    def _serve(self) -> None:
        self._try(self._look)  # a program that is missing is known before it is needed
        while True:
            waiting = self._next()
            if waiting is not None:
                batch = [waiting]
                if why := self._try(partial(self._deliver_or_requeue, batch)):
                    self._finish(batch, "failed", why)
            elif self._ended:
                return
            else:
                self._look_again()

    def _look_again(self) -> None:
        if self.trouble and self.trouble_until < inf:  # only a delivery ends the warning about a failed one
            with suppress(NotAllowed):
                self._look()
        else:
            self._try(self._look)  # somebody may have installed it

    def _next(self) -> _Delivery | None:
        """What waits longest; None: nothing does, and nothing more comes, or it is time to look for the program."""
        with self._changed:
            if self._to_rerun and not self._waiting:
                shortest_s, longest_s = _RERUN_PAUSES_S
                pause_s = min(max(shortest_s, time.monotonic() - self._to_rerun[-1].queued_at), longest_s)
                self._changed.wait_for(lambda: self._waiting or not self._sender.is_retrying, pause_s)
                self._waiting.extendleft(reversed(self._to_rerun))
                self._to_rerun.clear()
            is_missing = self.trouble and self.trouble_until == inf
            patience_s = self._sender.look_again_s if is_missing else self._sender.look_up_every_s
            self._changed.wait_for(lambda: self._waiting or self._ended, patience_s)
            return self._waiting.popleft() if self._waiting else None

    def _gather(self, room: int) -> list[_Delivery]:
        """Wait a moment, and take the next messages whose lines fit into so many bytes."""
        taken = []
        with self._changed:
            self._changed.wait_for(lambda: self._ended, _GATHER_S)
            while self._waiting and (room := room - len(format_line(self._waiting[0].message).encode())) >= 0:
                taken.append(self._waiting.popleft())
        return taken

    def _finish(self, batch: Iterable[_Delivery], outcome: str, why: str = "") -> None:
        for delivery in batch:
            if outcome in OUTCOMES:
                self._sender.count(self._alert.id, outcome)
            delivery.result = outcome, why
            delivery.ended.set()

    def _try(self, step: Callable[[], None]) -> str:
        """Return why the step failed, or "". Whatever goes wrong with one alert, the next one is tried."""
        try:
            step()
        except NotAllowed as error:
            why, until = str(error), inf
        except NotDelivered as error:
            why, until = str(error), self._sender.now() + _TOLD_FOR_S
        except Exception as error:  # noqa: BLE001 - logged with its traceback, but without tokens
            log.error("alert_failed", alert=self._alert.id, exception=hide_url_tokens(traceback.format_exc()))
            why, until = hide_url_tokens(f"{type(error).__name__}: {error}"), self._sender.now() + _TOLD_FOR_S
        else:
            self.trouble = ""
            return ""
        self._note(why, until)
        return why

    def _note(self, why: str, until: float) -> None:
        recipient = hide_url_tokens(self._recipient.value)
        whom = f" to {recipient}" if recipient else ""
        told = f"{self._sender.node} cannot deliver alert {self._alert.id}{whom}: {why}"
        if until < inf or told != self.trouble:
            log.warning("alert_not_delivered", alert=self._alert.id, recipient=recipient, why=why)
        self.trouble_until, self.trouble = until, told

    def _look(self) -> None:
        """Whether what the alert names is there. Raises NotAllowed."""
        if not self._settings().enabled:
            return
        if self._alert.webhook:
            url = self._sender.directories.url(self._alert.webhook)
            if self._sender.look_up_every_s is not None:
                look_up_ahead(url)
        else:
            self._sender.directories.program(self._alert.path)

    def _settings(self) -> _Settings:
        """What holds now: values may stand under rules about the time."""
        alert, recipient, context = self._alert, self._recipient, Context(now=int(self._sender.now()))
        metas = [values(sets, context) for sets in (alert.meta, recipient.meta)]
        meta = {name: option.default for name, option in ALERT.items()} | metas[0] | metas[1]
        timeout_ms = durations.parse_ms(meta["timeout"]) or durations.parse_ms(ALERT["timeout"].default)
        return _Settings(
            enabled=all(is_true(one.get("enabled", "true")) for one in metas),
            timeout_s=timeout_ms / 1000,
            timestamp_format=meta["timestamp-format"],
            params=values(alert.params, context) | values(recipient.params, context),
            has_own_timeout=any("timeout" in one for one in metas),
        )

    def _deliver_or_requeue(self, batch: list[_Delivery]) -> None:
        """As `_deliver`, but messages that get another attempt move from the batch back into the queue."""
        try:
            self._deliver(batch)
        except NotDeliveredYet:
            is_webhook = bool(self._alert.webhook)
            if self._sender.is_retrying and not (is_webhook and self._settings().has_own_timeout):
                oldest = time.monotonic() - _RETRY_FOR_S
                again = [each for each in batch if each.queued_at > oldest and each.message.kind != TEST]
                batch[:] = [each for each in batch if each not in again]
                with self._changed:
                    if is_webhook:
                        self._waiting.extendleft(reversed(again))
                    else:
                        self._to_rerun += again
            raise

    def _deliver(self, batch: list[_Delivery]) -> None:
        """Send the batch's one message. For a chat, add those that follow it. Raises NotAllowed, NotDelivered."""
        message, number = batch[0].message, batch[0].number
        alert, sender, settings = self._alert, self._sender, self._settings()
        if not settings.enabled:
            self._finish(batch, "disabled")
            return
        url = sender.directories.url(alert.webhook)
        if url and is_chat(url):
            batch += self._gather(CHAT_BYTES - len(format_line(message).encode()))
            chat = format_chat([each.message for each in batch], sender.cluster, sender.site)
            sender.webhooks.post_chat(url, chat, settings.timeout_s, sender.directories.find_ca_files())
        elif url:
            told = body(
                message,
                cluster=sender.cluster,
                alert=alert.id,
                recipient=self._recipient.value,
                sender=sender.node,
                sequence=number,
                params=settings.params,
                site=sender.site,
            )
            sender.webhooks.post(url, told, settings.timeout_s, sender.directories.find_ca_files())
        else:
            program = sender.directories.program(alert.path)
            variables = environment(
                message,
                cluster=sender.cluster,
                recipient=self._recipient.value,
                sequence=number,
                timestamp_format=settings.timestamp_format,
                params=settings.params,
                site=sender.site,
            )
            began = batch[0].first_run_at = batch[0].first_run_at or time.monotonic()
            run(program, variables, settings.timeout_s, began + _HURRY_S - time.monotonic())
        self._finish(batch, "delivered")
