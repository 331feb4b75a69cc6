"""A webhook for tests: a real HTTPS server whose answers are a function's."""

import random
import time
from base64 import b64encode
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import attrs
import orjson

from kube_actors.apiserver.auth import create_authority, issue_server, server_context
from tests.apiserver.http.loopback import served

Answering = Callable[[Any], Awaitable[Any]]
"""From the JSON that was posted to (status, body as bytes), or to the JSON to answer."""


@attrs.define
class Site:
    """``authority`` and its own ``certificate`` are PEM; ``heard`` are the posted values, to
    ``paths``, and ``ports`` where they came from.
    """

    port: int
    authority: bytes
    certificate: bytes
    heard: list[Any] = attrs.field(factory=list)
    paths: list[str] = attrs.field(factory=list)
    ports: list[int] = attrs.field(factory=list)

    def config(self, path: str = "/") -> dict[str, Any]:
        """The ``clientConfig`` of a webhook that is here."""
        url = f"https://127.0.0.1:{self.port}{path}"
        return {"url": url, "caBundle": b64encode(self.authority).decode()}


@asynccontextmanager
async def webhook(
    answering: Answering, *names: str, headers: tuple[tuple[bytes, bytes], ...] = ()
) -> AsyncIterator[Site]:
    """Serve ``answering``, with a certificate for ``names`` and 127.0.0.1."""
    entropy, now_s = random.Random(1).randbytes, time.time()
    authority = create_authority("hooks", now_s=now_s, entropy=entropy)
    hosts = ["127.0.0.1", *names]
    pair = issue_server(authority, "hook", hosts, now_s=now_s, entropy=entropy)
    here = Site(0, authority.certificate_pem, pair.certificate_pem)

    async def app(scope: Any, receive: Any, send: Any) -> None:
        body, more = b"", True
        while more:
            event = await receive()
            body, more = body + event.get("body", b""), event.get("more_body", False)
        here.heard.append(orjson.loads(body or b"null"))
        here.paths.append(scope["path"])
        here.ports.append(scope["client"][1])
        found = await answering(here.heard[-1])
        status, said = found if isinstance(found, tuple) else (200, orjson.dumps(found))
        length = (b"content-length", str(len(said)).encode())
        await send({"type": "http.response.start", "status": status, "headers": [length, *headers]})
        await send({"type": "http.response.body", "body": said})

    async with served(app, tls=server_context(pair, None)) as port:
        here.port = port
        yield here
