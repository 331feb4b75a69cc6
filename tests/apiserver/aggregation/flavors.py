"""An API server of somebody else: it has flavors, and believes whom the front proxy says asks."""

from typing import Any

import anyio
import attrs
import orjson

ROOT = "/apis/flavors.example.com/v1"
RESOURCE = {
    "name": "flavors",
    "singularName": "flavor",
    "namespaced": True,
    "kind": "Flavor",
    "shortNames": ["fl"],
    "verbs": ["get", "list", "watch"],
}


TYPE = {"group": "flavors.example.com", "version": "v1", "kind": "Flavor"}
SCHEMA = {
    "type": "object",
    "description": "Flavor is what a thing tastes of.",
    "x-kubernetes-group-version-kind": [TYPE],
}
OPENAPI = {
    "openapi": "3.0.0",
    "info": {"title": "Flavors", "version": "v1"},
    "paths": {
        f"{ROOT}/namespaces/{{namespace}}/flavors": {
            "get": {"x-kubernetes-group-version-kind": TYPE, "responses": {}}
        }
    },
    "components": {"schemas": {"com.example.v1.Flavor": SCHEMA}},
}
META = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"
LISTING = {
    "parameters": [{"$ref": "#/parameters/limit-1"}],
    "responses": {
        "200": {"description": "OK", "schema": {"$ref": "#/definitions/com.example.v1.Flavor"}},
        "401": {"description": "Unauthorized"},
    },
}
SWAGGER = {
    "swagger": "2.0",
    "parameters": {"limit-1": {"name": "limit", "in": "query", "type": "integer"}},
    "paths": {f"{ROOT}/flavors": {"get": LISTING}, "/apis/apps/v1/flavors": {"get": LISTING}},
    "definitions": {
        "com.example.v1.Flavor": {
            **SCHEMA,
            "properties": {"metadata": {"$ref": f"#/definitions/{META}"}},
        },
        META: {"type": "string"},
        "com.example.v1.Unused": {"type": "string"},
    },
}


def flavor(name: str) -> dict[str, Any]:
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "flavors.example.com/v1", "kind": "Flavor", "metadata": metadata}


@attrs.define
class Flavors:
    """The other server: ``asked`` are paths with the headers that came along, ``proxies`` who
    showed which certificate; the second event of a watch waits for ``more``.
    """

    port: int = 0
    swagger: Any = SWAGGER
    resource: Any = RESOURCE
    asked: list[tuple[str, dict[str, list[str]]]] = attrs.field(factory=list)
    proxies: set[str] = attrs.field(factory=set)
    more: anyio.Event = attrs.field(factory=anyio.Event)

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        headers: dict[str, list[str]] = {}
        for name, value in scope["headers"]:
            headers.setdefault(name.decode(), []).append(value.decode())
        self.asked.append((scope["path"], headers))
        shown = scope["extensions"]["kube_actors.client_certificate"]
        self.proxies.add(shown["common_name"] if shown else "")
        if scope["type"] == "websocket":
            await receive()
            await send({"type": "websocket.accept", "subprotocol": scope["subprotocols"][0]})
            while (said := await receive())["type"] == "websocket.receive":
                await send({"type": "websocket.send", "text": said["text"].upper()})
            return
        endless = b"watch=" in scope["query_string"] or scope["path"].endswith("/log")
        await self._answer(scope["path"], endless, send)

    async def _answer(self, path: str, watching: bool, send: Any) -> None:
        status, body = 200, {"kind": "APIResourceList", "resources": [self.resource]}
        if path.endswith("/flavors"):
            body = {**flavor(""), "kind": "FlavorList", "metadata": {}, "items": [flavor("mint")]}
        elif path.endswith("/salt"):
            refused = {"reason": "Conflict", "message": 'flavors "salt" is no flavor'}
            status = 409
            body = {"apiVersion": "v1", "kind": "Status", "status": "Failure", **refused}
        elif path.startswith("/openapi/"):
            body = self.swagger if path == "/openapi/v2" else OPENAPI
        elif path != ROOT:
            body = flavor(path.rpartition("/")[2])
        kind = (b"content-type", b"application/json")
        await send({"type": "http.response.start", "status": status, "headers": [kind]})
        if watching:
            for name in ("mint", "plum"):
                event = orjson.dumps({"type": "ADDED", "object": flavor(name)})
                await send({"type": "http.response.body", "body": event, "more_body": True})
                await self.more.wait()
            body = {}
        await send({"type": "http.response.body", "body": b"" if watching else orjson.dumps(body)})
