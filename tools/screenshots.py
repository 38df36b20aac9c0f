"""Pictures of `hamgr web` for the documentation: `make screenshots`.

A sandbox of its own is brought up and the node of its application crashed, or a cluster is taken that is there and has
an incident to tell of (`HAMGR_CONFIG`). Needs root, etcd and Chromium, as the end-to-end tests do.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from fixtures.browser import browser
from fixtures.live_cluster import LiveCluster
from fixtures.ports import free_port

DOCS = Path(__file__).parents[1] / "docs/images"


async def take(address: str) -> None:
    """The cluster, and its last incident."""
    async with browser() as page:
        await page.resize(1280, 800)
        await page.open(address)
        await page.until("!!document.querySelector('thead th')")
        await page.picture(DOCS / "web-cluster.png")
        await page.open(address.partition("/?")[0] + "/incidents")
        await page.open(await page.value("document.querySelector('a[href^=\"/incidents/\"]').href"))
        await page.until("!!document.querySelector('.strip')")
        await page.picture(DOCS / "web-incident.png")


@contextmanager
def crashed_cluster() -> Iterator[str]:
    """The settings file of a cluster whose application has just failed over."""
    if named := os.environ.get("HAMGR_CONFIG"):
        yield named
        return
    with tempfile.TemporaryDirectory(prefix="hs-") as directory:
        live = LiveCluster(Path(directory))
        try:
            live.up()
            host = live.host()
            live.sandbox.crash(host)
            live.wait(lambda: live.moved_from(host) and live.status().transition is None)
            yield str(live.sandbox.layout.user_settings)
        finally:
            live.down()


def main() -> None:
    """Take them."""
    with crashed_cluster() as settings:
        command = [sys.executable, "-m", "hamgr.cli.main", "--config", settings, "web"]
        with subprocess.Popen(
            [*command, "--listen", f"127.0.0.1:{free_port()}"], stdout=subprocess.PIPE, text=True
        ) as process:
            try:
                assert process.stdout is not None
                asyncio.run(take(process.stdout.readline().strip()))
            finally:
                process.terminate()


if __name__ == "__main__":
    main()
