"""A program that sends one chat message through Apprise. In hamgrd, Apprise's plugins would stay in memory for ever.

It reads `{url, title, text, level, ca, addresses}` as JSON. If the message is not accepted, it prints why, without the
URL's tokens, and exits with EX_TEMPFAIL if another attempt may work.
"""

from __future__ import annotations

import logging
import os
import re
import ssl
import sys
from logging.handlers import BufferingHandler
from pathlib import Path
from urllib.parse import unquote

import apprise

from hamgr.alerts._chat_urls import find_apprise_url
from hamgr.lookups import remember_addresses, replace_resolver
from hamgr.masking import Mask, hide_url_tokens
from hamgr.nesting import load_json

_TYPES = {"warning": apprise.NotifyType.WARNING, "error": apprise.NotifyType.FAILURE}
# Apprise gives its reasons only to the log. -1 is "busy". "Too many messages" is 45009 at WeCom, 130101 and 410100 at
# DingTalk, and 11232 at Feishu and Lark.
_PASSING = re.compile(
    r"connection ?error|socket|Lark Exception|code=11232\b"
    r"|(error=|Lark notification failed: )(408|425|429|5\d\d|45009|130101|410100|-1)\b",
    re.IGNORECASE,
)


def main() -> int:
    """Send the message, and return the exit code."""
    order = load_json(sys.stdin.read())
    logger, log = logging.getLogger("apprise"), BufferingHandler(sys.maxsize)
    asset = apprise.AppriseAsset(app_id="hamgr", app_desc="hamgr", image_url_mask="", image_url_logo="")
    services = apprise.Apprise(asset=asset)
    if not services.add([find_apprise_url(order["url"]) or order["url"]]):
        print("is not a valid URL of a service that Apprise knows")
        return os.EX_CONFIG
    _trust(order["ca"])
    replace_resolver()
    for host, addresses in order.get("addresses", {}).items():
        remember_addresses(host, addresses)
    logger.setLevel(logging.DEBUG)
    logger.addHandler(log)
    kind = _TYPES.get(order["level"], apprise.NotifyType.INFO)
    if services.notify(
        body=order["text"], title=order["title"], notify_type=kind, body_format=apprise.NotifyFormat.TEXT
    ):
        return os.EX_OK
    why = " ".join(each.getMessage() for each in log.buffer if each.levelno >= logging.WARNING)
    if any("CERTIFICATE_VERIFY_FAILED" in each.getMessage() for each in log.buffer):
        why += " Its certificate is not trusted."
    pieces = re.split(r"[/?&=:@#]", order["url"].partition("://")[2])
    print("did not take the message:", Mask([*pieces, *map(unquote, pieces)])(hide_url_tokens(why)))
    return os.EX_TEMPFAIL if _PASSING.search(why) else os.EX_UNAVAILABLE


def _trust(ca: str) -> None:
    """Trust what other webhooks trust: the system's authorities and the private one."""
    system = os.environ.get("REQUESTS_CA_BUNDLE") or ssl.get_default_verify_paths().cafile
    if system or ca:
        bundle = Path(f"/proc/self/fd/{os.memfd_create('ca')}")  # leaves no file behind if this process is killed
        bundle.write_bytes((Path(system).read_bytes() if system else b"") + b"\n" + ca.encode())
        os.environ["REQUESTS_CA_BUNDLE"] = os.environ["SSL_CERT_FILE"] = str(bundle)


if __name__ == "__main__":
    sys.exit(main())
