"""Handing one alert over: to a program, or to a webhook. Both end in time, whatever the other side does."""

from __future__ import annotations

import json
import subprocess
import threading
from collections.abc import Mapping
from typing import Any
from urllib.parse import urlsplit

import urllib3
from tenacity import RetryError, Retrying, retry_if_exception_type, wait_exponential
from tenacity.nap import sleep_using_event
from tenacity.stop import stop_after_delay, stop_when_event_set

from hamgr import __version__
from hamgr.program import call_program

_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
_COMPLAINT = 300  # characters of what a program says on standard error
_ATTEMPT_S = 10.0
_FAILED_FOR_NOW = frozenset((408, 425, 429))


class NotDelivered(Exception):
    """An alert did not arrive; the message says why, without the secrets that a URL may hold."""


class _TryAgain(Exception):
    """The other side could not take it now."""


def run(program: str, variables: Mapping[str, str], timeout_s: float) -> None:
    """Run an alert program, which finds PATH and these variables in its environment alone. Raises NotDelivered."""
    try:
        code, _, complaint = call_program(program, "", timeout_s, environment={**variables, "PATH": _PATH})
    except subprocess.TimeoutExpired:
        raise NotDelivered(f"{program} timed out after {timeout_s:g} s and was killed") from None
    except OSError as error:
        raise NotDelivered(f"{program} cannot be run: {error.strerror}") from None
    if code != 0:
        told = " ".join(complaint.split())[-_COMPLAINT:]
        raise NotDelivered(f"{program} ended with {code}{f': {told}' if told else ''}")


class Webhooks:
    """Posts to webhooks. Thread-safe."""

    def __init__(self, closing: threading.Event) -> None:
        """closing: ends all further attempts."""
        self._pool = urllib3.PoolManager(num_pools=4, retries=False)
        self._closing = closing

    def post(self, url: str, body: Mapping[str, Any], timeout_s: float) -> None:
        """Post until it is taken, or the time is over; a refusal ends it at once. Raises NotDelivered."""
        data = json.dumps(body, ensure_ascii=False).encode()
        where = _without_secrets(url)
        attempts = Retrying(
            retry=retry_if_exception_type(_TryAgain),
            stop=stop_after_delay(timeout_s) | stop_when_event_set(self._closing),
            wait=wait_exponential(0.5, max=5.0),
            sleep=sleep_using_event(self._closing),
        )
        try:
            attempts(self._attempt, url, where, data, min(timeout_s, _ATTEMPT_S))
        except RetryError as error:
            raise NotDelivered(f"{where} {error.last_attempt.exception()}") from None

    def _attempt(self, url: str, where: str, data: bytes, timeout_s: float) -> None:
        headers = {"Content-Type": "application/json", "User-Agent": f"hamgr/{__version__}"}
        timeout = urllib3.Timeout(total=timeout_s)
        try:
            response = self._pool.request(
                "POST", url, body=data, headers=headers, timeout=timeout, redirect=False, preload_content=False
            )
        except urllib3.exceptions.HTTPError as error:
            raise _TryAgain(_trouble(error, timeout_s)) from None
        response.close()  # what it says is not read: it could go on for ever
        response.release_conn()
        if response.status >= 500 or response.status in _FAILED_FOR_NOW:
            raise _TryAgain(f"answered {response.status}")
        if not 200 <= response.status < 300:
            raise NotDelivered(f"{where} answered {response.status}")


def _without_secrets(url: str) -> str:
    """Scheme and host: the rest is a token, often enough."""
    parts = urlsplit(url)
    return f"{parts.scheme}://{parts.hostname}{f':{parts.port}' if parts.port else ''}"


def _trouble(error: Exception, timeout_s: float) -> str:
    if isinstance(error, urllib3.exceptions.SSLError):
        return f"cannot be trusted: {error}"
    refused = isinstance(error, urllib3.exceptions.NewConnectionError)  # which is a kind of time-out there
    silent = isinstance(error, urllib3.exceptions.TimeoutError) and not refused
    return f"did not answer within {timeout_s:g} s" if silent else "cannot be reached"
