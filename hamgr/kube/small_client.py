"""A client for a pod that runs on every node and needs only ConfigMaps. The official one would add 25 MB to each."""

from __future__ import annotations

import json
import os
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPException, HTTPResponse, HTTPSConnection
from pathlib import Path

from hamgr.files import read_text_file
from hamgr.kube.connection import SERVICE_ACCOUNT, socket_options
from hamgr.kube.errors import Unavailable, from_status, from_watch_event
from hamgr.kube.objects import CONFIG_MAP, Obj
from hamgr.nesting import load_json
from hamgr.tls import make_client_context

_TIMEOUT_S = 3.0


class ConfigMapClient:
    """Every method raises KubeError. account: the directory with `token` and `ca.crt`, which Kubernetes rotates."""

    def __init__(self, host: str, port: int, account: Path, namespace: str) -> None:
        self._host, self._port, self._account, self._namespace = host, port, account, namespace

    @classmethod
    def in_pod(cls, namespace: str) -> ConfigMapClient:
        """Raises KeyError outside a pod."""
        host, port = os.environ["KUBERNETES_SERVICE_HOST"], int(os.environ["KUBERNETES_SERVICE_PORT"])
        return cls(host, port, SERVICE_ACCOUNT.parent, namespace)

    def get(self, name: str) -> Obj:
        with self._open("GET", CONFIG_MAP.path(name, self._namespace)) as response:
            found: Obj = load_json(response.read())
            return found

    def set_key(self, name: str, key: str, value: str) -> None:
        with self._open("PATCH", CONFIG_MAP.path(name, self._namespace), {"data": {key: value}}) as response:
            response.read()

    def watch(self, name: str, window_s: int) -> Iterator[Obj]:
        """Yield the present state, and each later one for so long. A deleted ConfigMap is an empty one.

        It names no resourceVersion: that of a ConfigMap which seldom changes is too old to watch from.
        """
        query = f"watch=true&fieldSelector=metadata.name%3D{name}&timeoutSeconds={window_s}"
        path = f"{CONFIG_MAP.collection(self._namespace)}?{query}"
        with self._open("GET", path, silence_s=window_s + _TIMEOUT_S) as response:
            for event in map(load_json, response):
                if event["type"] == "ERROR":
                    raise from_watch_event(event["object"])
                yield {} if event["type"] == "DELETED" else event["object"]

    @contextmanager
    def _open(
        self, method: str, path: str, patch: Obj | None = None, silence_s: float = _TIMEOUT_S
    ) -> Iterator[HTTPResponse]:
        asked, server = f"{method} {path.partition('?')[0]}", f"{self._host}:{self._port}"
        try:
            context = make_client_context(self._account / "ca.crt")
            token = read_text_file(self._account / "token").strip()
            headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/merge-patch+json"}
            with closing(HTTPSConnection(self._host, self._port, timeout=_TIMEOUT_S, context=context)) as connection:
                connection.request(method, path, json.dumps(patch) if patch else None, headers)
                for option in socket_options():
                    connection.sock.setsockopt(*option)
                connection.sock.settimeout(silence_s)
                response = connection.getresponse()
                if response.status != 200:
                    raise from_status(response.status, response.read(), dict(response.headers), asked, server)
                yield response
        except (OSError, HTTPException, ValueError) as error:
            raise Unavailable(0, "Unreachable", f"{asked} to the API server at {server} failed: {error}") from error
