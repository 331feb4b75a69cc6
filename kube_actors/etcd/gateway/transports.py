"""The two transports of etcd's JSON gateway, over ASGI: plain HTTP and WebSocket.

A WebSocket carries one JSON document per message.
"""

from collections.abc import Awaitable, Callable
from http.cookies import CookieError, SimpleCookie
from typing import Any

from kube_actors.net.grpc import Headers

Scope = dict[str, Any]
Receive = Callable[[], Awaitable[dict[str, Any]]]
Send = Callable[[dict[str, Any]], Awaitable[None]]

JSON = b"application/json"
TEXT = b"text/plain; charset=utf-8"
_METADATA = b"grpc-metadata-"


class Disconnected(Exception):
    """The client has closed the connection."""


class HttpTransport:
    """Reads one HTTP request to the JSON gateway and writes its response.

    A streamed response is chunked, with one line per message.
    """

    def __init__(self, scope: Scope, receive: Receive, send: Send) -> None:
        self._scope = scope
        self._receive = receive
        self._send = send
        self.streaming = False

    def metadata(self) -> Headers:
        """Return the gRPC metadata that the request's headers stand for."""
        return [
            (name.removeprefix(_METADATA), value)
            for name, value in self._scope["headers"]
            if name.startswith(_METADATA) or name in (b"authorization", b"grpc-timeout")
        ]

    async def accept(self) -> None:
        """Do nothing: unlike a WebSocket, a plain HTTP request has no handshake to complete."""

    async def read(self) -> tuple[bytes, bool]:
        """Return the next part of the body and whether more follows. Raises Disconnected.

        After the last part, it blocks until the client disconnects.
        """
        message = await self._receive()
        if message["type"] != "http.request":
            raise Disconnected
        return message.get("body", b""), message.get("more_body", False)

    async def respond(
        self, status: int, body: bytes, content_type: bytes = JSON, allow: bytes = b""
    ) -> None:
        """Send a whole response."""
        await self._start(status, content_type, allow)
        await self._send({"type": "http.response.body", "body": body})

    async def write(self, line: bytes, status: int = 200) -> None:
        """Send one line of a streamed response; the first call also sends the HTTP ``status``."""
        if not self.streaming:
            await self._start(status, JSON)
        await self._send({"type": "http.response.body", "body": line + b"\n", "more_body": True})

    async def finish(self) -> None:
        """End a streamed HTTP response."""
        if not self.streaming:
            await self._start(200, JSON)
        await self._send({"type": "http.response.body"})

    async def _start(self, status: int, content_type: bytes, allow: bytes = b"") -> None:
        self.streaming = True
        headers = [(b"content-type", content_type), *([(b"allow", allow)] if allow else [])]
        await self._send({"type": "http.response.start", "status": status, "headers": headers})


class WebSocketTransport(HttpTransport):
    """Carries a call to the JSON gateway over a WebSocket.

    Requests and responses are text messages, as in etcd's WebSocket proxy.
    """

    def metadata(self) -> Headers:
        """Return the call's gRPC metadata, including any auth token from the WebSocket handshake.

        The token is taken from the cookie ``token``, or else from the subprotocols ``Bearer,
        TOKEN``.
        """
        offered = self._scope["subprotocols"]
        token = offered[1] if len(offered) == 2 and offered[0] == "Bearer" else ""
        try:
            cookies = SimpleCookie(dict(self._scope["headers"]).get(b"cookie", b"").decode())
        except CookieError, UnicodeDecodeError:
            cookies = SimpleCookie()
        if "token" in cookies:
            token = cookies["token"].value
        return [*super().metadata(), *([(b"authorization", token.encode())] if token else [])]

    async def accept(self) -> None:
        """Accept the WebSocket."""
        await self._receive()
        protocol = "Bearer" if "Bearer" in self._scope["subprotocols"] else None
        await self._send({"type": "websocket.accept", "subprotocol": protocol})
        self.streaming = True

    async def read(self) -> tuple[bytes, bool]:
        """Return the next message. Raises Disconnected."""
        message = await self._receive()
        if message["type"] != "websocket.receive":
            raise Disconnected
        return message.get("bytes") or (message.get("text") or "").encode(), True

    async def respond(
        self, status: int, body: bytes, content_type: bytes = JSON, allow: bytes = b""
    ) -> None:
        """Send a single response and close the WebSocket.

        If the WebSocket has not been accepted yet, reject its handshake with this HTTP response.
        """
        if self.streaming:
            await self.write(body)
            await self.finish()
            return
        kind, headers = "websocket.http.response", [(b"content-type", content_type)]
        await self._send({"type": f"{kind}.start", "status": status, "headers": headers})
        await self._send({"type": f"{kind}.body", "body": body})

    async def write(self, line: bytes, status: int = 200) -> None:
        """Send one message."""
        await self._send({"type": "websocket.send", "text": line.decode()})

    async def finish(self) -> None:
        """Close the WebSocket."""
        await self._send({"type": "websocket.close"})
