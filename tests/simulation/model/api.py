"""The sandbox's API server, called without HTTP."""

import json
import zlib
from collections import defaultdict
from types import SimpleNamespace

from hamgr_sandbox.apiserver import handlers, server
from hamgr_sandbox.apiserver.errors import ApiFailure
from hamgr_sandbox.apiserver.requests import list_options, parse_target
from hamgr_sandbox.client import MERGE_PATCH, ApiError
from pydantic_core import to_json

from simulation import kernel

PODS, NODES, CLAIMS, EVENTS = "/pods", "/nodes", "/persistentvolumeclaims", "/events"
VOLUMES = "/persistentvolumes"
LEASES, ATTACHMENTS = "coordination.k8s.io/leases", "storage.k8s.io/volumeattachments"


class Request:
    """What the handlers read of an aiohttp request."""

    transport = None

    def __init__(self, method, path, query, body, content_type):
        self.method, self.path, self.query, self.content_type, self.headers = method, path, query, content_type, {}
        self._body = body

    async def read(self):
        return b"" if self._body is None else to_json(self._body)


class Response:
    """An aiohttp response for the handlers, and a urllib3 response for hamgr. Only hamgr needs it encoded."""

    def __init__(self, value=None, status=200, headers=None, body=b"", text="", content_type=""):
        self._value, self._data, self.status, self.headers = value, body or text.encode(), status, headers or {}

    @property
    def data(self):
        return self._data or to_json(self._value)

    @property
    def value(self):
        return json.loads(self._data) if self._value is None else self._value

    def close(self):
        pass

    drain_conn = close


class Watch:
    """Calls `deliver` with the type and the object of each change that the request selects."""

    def __init__(self, api, path, query, deliver):
        target = parse_target(path, api.registry.catalog)
        self._api, self.kind, self._deliver = api, target.kind, deliver
        self._options = list_options(SimpleNamespace(query=query), target)
        if since := int(self._options.resource_version or 0):
            for event in api.history[self.kind.stored_as]:
                if event.revision > since:
                    self._take(event)
        else:
            for item in filter(self._selects, api.storage.items(self.kind.stored_as)):
                deliver("ADDED", item)
        api.listeners[self.kind.stored_as].append(self._take)

    def _selects(self, item):
        return item is not None and self._api.registry.matches(self.kind, self._options, item)

    def _take(self, event):
        if self._selects(event.new):
            self._deliver("MODIFIED" if self._selects(event.old) else "ADDED", event.new)
        elif self._selects(event.old):
            metadata = event.old["metadata"] | {"resourceVersion": str(event.revision)}
            self._deliver("DELETED", event.old | {"metadata": metadata})

    def close(self):
        listeners = self._api.listeners
        listeners[self.kind.stored_as] = [each for each in listeners[self.kind.stored_as] if each != self._take]


class Api:
    """listeners, history: by kind. digest: a checksum of every write and its time."""

    def __init__(self):
        handlers.web = server.web = SimpleNamespace(Response=Response)
        handlers.answer = Response
        self._server = server.ApiServer()
        self.storage, self.registry = self._server.storage, self._server.registry
        self.listeners, self.history, self.digest = defaultdict(list), defaultdict(list), 0
        self.storage.listeners.append(self._announce)

    def _announce(self, kind, event):
        self.digest = zlib.crc32(f"{kernel.now} {kind} {event.key}".encode(), self.digest)
        self.history[kind].append(event)
        for listener in self.listeners[kind]:
            listener(event)

    def serve(self, method, path, query, body=None, content_type=""):
        try:
            self._server._dispatch(Request(method, path, query, body, content_type)).send(None)
        except StopIteration as done:
            return done.value
        except ApiFailure as failure:
            return handlers.failure_answer(failure)
        raise AssertionError(f"the handler of {method} {path} needs an event loop")

    def request(self, verb, path, body=None, content_type="", **query):
        """As `Sandbox.request`. The answer must not be changed. Raises ApiError."""
        content_type = content_type or (MERGE_PATCH if verb == "patch" else "application/json")
        answer = self.serve(verb.upper(), path, query, body, content_type)
        if answer.status >= 400:
            raise ApiError(answer.status, answer.value.get("reason", ""), answer.value["message"], answer.value)
        return answer.value

    def find(self, kind, name, namespace=""):
        return self.storage.get(kind, (namespace, name))

    def store(self, kind, item):
        """Write an object without validating it. The kubelets' frequent reports take this shorter way."""
        return self.storage.put(kind, (item["metadata"].get("namespace", ""), item["metadata"]["name"]), item)
