"""The disks' API, as a cloud has one: an attacher in a pod calls it over the network, with the kubeconfig's token."""

from __future__ import annotations

import asyncio
import hmac
import json
from contextlib import closing
from http.client import HTTPConnection

from aiohttp import web

from hamgr_sandbox.disks import DiskError, DiskStore

PORT = 5098
_TIMEOUT_S = 120.0


async def start_server(store: DiskStore, address: str, token: str) -> None:
    async def call(request: web.Request) -> web.Response:
        if not hmac.compare_digest(request.headers.get("Authorization", ""), token):
            raise web.HTTPUnauthorized
        try:
            await asyncio.to_thread(getattr(store, request.match_info["verb"]), *await request.json())
        except (DiskError, OSError) as error:
            raise web.HTTPConflict(text=str(error)) from error
        return web.Response()

    app = web.Application()
    app.router.add_post("/{verb:create|attach|detach}", call)
    await (runner := web.AppRunner(app)).setup()
    await web.TCPSite(runner, address, PORT).start()


class RemoteDisks:
    """All methods raise DiskError and OSError."""

    def __init__(self, address: str, token: str) -> None:
        self._address, self._token = address, token

    def create(self, handle: str, size_bytes: int) -> None:
        self._call("create", handle, size_bytes)

    def attach(self, handle: str, node: str) -> None:
        self._call("attach", handle, node)

    def detach(self, handle: str, node: str) -> None:
        self._call("detach", handle, node)

    def _call(self, verb: str, *arguments: object) -> None:
        with closing(HTTPConnection(self._address, PORT, timeout=_TIMEOUT_S)) as connection:
            connection.request("POST", f"/{verb}", json.dumps(arguments), {"Authorization": self._token})
            if (answer := connection.getresponse()).status != web.HTTPOk.status_code:
                raise DiskError(answer.read().decode())
