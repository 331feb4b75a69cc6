"""Lets a client that is being recorded install the operator, although the test already has.

An end-to-end test usually begins with ``helm install``, ``kubectl create`` or ``kubectl apply``.
These commands would fail on objects that exist, that belong to no release, or whose fields have
another manager.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any
from urllib.parse import parse_qsl, quote, urlencode

import orjson

from kube_actors.api import Object
from kube_actors.apiserver.http import AsgiApp
from kube_actors.apiserver.protobuf import MEDIA_TYPE, MalformedProtobuf, decode
from kube_actors.operators.record.events import Key
from kube_actors.operators.scenario_recorder.changes import with_release

_PATH = re.compile(r"/(?:api|apis/([^/]+))/[^/]+(?:/namespaces/([^/]+))?/([^/]+)(?:/([^/]+))?")
_APPLY = b"application/apply-patch+yaml"
_MANAGER = "recorded-client"


class Adoption:
    """An ASGI app in front of the API, which hands the ``installed`` objects over to a client.

    The first creation of such an object applies it, an apply takes its fields by force, and Helm
    sees the object as part of the release being installed. ``installed`` maps an object to True if
    the client must not change its content.
    """

    def __init__(self, app: AsgiApp, installed: Mapping[Key, bool]) -> None:
        self._app = app
        self._installed = dict(installed)
        self._created: set[Key] = set()
        self._release: tuple[str, str] | None = None

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        """Serve one API request from the recorded client."""
        match = _PATH.fullmatch(scope["path"]) if scope["type"] == "http" else None
        if match is None:
            return await self._app(scope, receive, send)
        group, namespace, resource, name = match.groups("")
        key = Key(group, resource, namespace, name)
        query = dict(parse_qsl(scope["query_string"].decode("latin-1")))
        headers = dict(scope["headers"])
        method = scope["method"]
        if method == "POST" and not name:
            return await self._create(key, query, scope, receive, send)
        if method == "GET" and headers.get(b"user-agent", b"").lower().startswith(b"helm/"):
            self._note_release(key, query)
            if self._release and key in self._installed:
                scope = _with_headers(scope, {b"accept-encoding": b"identity"})
                send = _in_release(send, *self._release)
        elif method == "DELETE" and "dryRun" not in query:
            self._installed.pop(key, None)
        elif method in ("PUT", "PATCH") and key in self._installed:
            is_apply = headers.get(b"content-type", b"").startswith(b"application/apply-patch")
            scope = self._overwriting(key, query, scope, force=is_apply)
        return await self._app(scope, receive, send)

    def _note_release(self, key: Key, query: Mapping[str, str]) -> None:
        """Note a release's name when Helm lists its history, before Helm reads its objects."""
        terms = (term.partition("=") for term in query.get("labelSelector", "").split(","))
        labels = {label: value for label, _, value in terms}
        if labels.get("owner") == "helm" and "name" in labels:
            self._release = labels["name"], key.namespace

    def _overwriting(self, key: Key, query: Mapping[str, str], scope: Any, *, force: bool) -> Any:
        options = dict(query)
        if force:
            options["force"] = "true"
        if self._installed[key]:
            options["dryRun"] = "All"
        return {**scope, "query_string": urlencode(options).encode()}

    async def _create(
        self, collection: Key, query: Mapping[str, str], scope: Any, receive: Any, send: Any
    ) -> None:
        messages = [await receive()]
        while messages[-1].get("more_body"):
            messages.append(await receive())
        content_type = dict(scope["headers"]).get(b"content-type", b"").decode("latin-1")
        obj = _decode(b"".join(each.get("body", b"") for each in messages), content_type)
        key = collection._replace(name=str(obj["metadata"].get("name")))
        if key in self._installed and key not in self._created:
            if "dryRun" not in query:
                self._created.add(key)
            body = orjson.dumps(obj)
            messages = [{"type": "http.request", "body": body}]
            scope = self._overwriting(key, {"fieldManager": _MANAGER, **query}, scope, force=True)
            path = f"{scope['path']}/{key.name}"
            scope |= {"method": "PATCH", "path": path, "raw_path": quote(path).encode()}
            length = b"%d" % len(body)
            scope = _with_headers(scope, {b"content-type": _APPLY, b"content-length": length})

        async def receive_again() -> Any:
            return messages.pop(0) if messages else await receive()

        await self._app(scope, receive_again, send)


def _decode(body: bytes, content_type: str) -> Object:
    """Return the object in a request body, or an object with empty metadata if it is malformed.

    Reporting a malformed body is left to the API.
    """
    with suppress(ValueError, MalformedProtobuf):
        obj = decode(body) if content_type.startswith(MEDIA_TYPE) else orjson.loads(body)
        if isinstance(obj, dict) and isinstance(obj.get("metadata"), dict):
            return obj
    return {"metadata": {}}


def _with_headers(scope: Any, headers: Mapping[bytes, bytes]) -> Any:
    others = [header for header in scope["headers"] if header[0] not in headers]
    return {**scope, "headers": [*others, *headers.items()]}


def _in_release(send: Any, name: str, namespace: str) -> Any:
    """Wrap an ASGI ``send`` to mark the object in the response as part of a Helm release."""
    messages: list[Any] = []

    async def send_marked(message: Any) -> None:
        messages.append(message)
        if message["type"] != "http.response.body" or message.get("more_body"):
            return
        start, *parts = messages
        body = b"".join(part.get("body", b"") for part in parts)
        obj = _decode(body, "application/json")
        if start["status"] == 200 and obj["metadata"]:
            body = orjson.dumps(with_release(obj, name, namespace))
        await send(_with_headers(start, {b"content-length": b"%d" % len(body)}))
        await send({"type": "http.response.body", "body": body})

    return send_marked
