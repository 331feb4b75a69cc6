"""Send one HTTP request to a backend server and stream its response."""

import ssl
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing, asynccontextmanager

import anyio

from kube_actors.apiserver.request import Relayed, Request
from kube_actors.apiserver.webhooks import describe_connection_error
from kube_actors.client.streaming import OF_ONE_HOP, is_forwarded_header
from kube_actors.net.outbound import HttpConnection, MalformedResponse, connect_tcp

Headers = list[tuple[bytes, bytes]]


class BackendUnreachable(Exception):
    """The server is unreachable or does not speak HTTP; the message gives the reason."""


class Response:
    """The HTTP response of a server to which a request was proxied.

    ``headers`` maps each lower-case header name to its first value, while ``fields`` lists all
    headers, including repeated ones. ``pieces`` streams the body.
    """

    def __init__(self, connection: HttpConnection) -> None:
        self._connection = connection
        self.status = connection.status
        self.headers = connection.headers
        self.fields = connection.fields

    async def pieces(self) -> AsyncGenerator[bytes]:
        """Yield the body's chunks; raises EndOfStream if truncated, or ``BackendUnreachable``."""
        try:
            while piece := await self._connection.read():
                yield piece
        except MalformedResponse as error:
            raise BackendUnreachable(f"the response is not valid HTTP: {error}") from None

    @asynccontextmanager
    async def relayed(self, method: str) -> AsyncIterator[Relayed]:
        """Yield this response as it is passed on to the client, without hop-by-hop headers.

        The response to a HEAD request gets no body.
        """
        headers = [e for e in self.fields if e[0] not in OF_ONE_HOP or e[0] == b"content-length"]
        async with aclosing(self._body()) as pieces:
            body = None if method == "HEAD" else pieces
            yield Relayed(self.status, headers, body, self._connection.stream.send)

    async def _body(self) -> AsyncGenerator[bytes]:
        try:
            async with aclosing(self.pieces()) as pieces:
                async for piece in pieces:
                    yield piece
        except (BackendUnreachable, OSError) as error:
            raise anyio.BrokenResourceError from error


def is_websocket(request: Request) -> bool:
    """Check whether the request asks for a WebSocket upgrade.

    A request with a body does not count. An upgrade is forwarded without Content-Length, so the
    backend would parse the body as another request.
    """
    wants_websocket = dict(request.headers).get(b"upgrade", b"").lower() == b"websocket"
    return wants_websocket and request.method == "GET" and not request.body


def framing(request: Request) -> bytes:
    """Return the header lines that frame a proxied request to the backend.

    They are Connection and Upgrade for a WebSocket, otherwise Connection and Content-Length.
    """
    if is_websocket(request):
        return b"Connection: Upgrade\r\nUpgrade: websocket\r\n"
    return b"Connection: close\r\nContent-Length: %d\r\n" % len(request.body)


def forwarded_headers(request: Request) -> Headers:
    """Return the request headers that are forwarded to the backend."""
    return [each for each in request.headers if is_forwarded_header(*each)]


@asynccontextmanager
async def exchange(
    host: str, port: int, name: str, context: ssl.SSLContext | None, request: bytes
) -> AsyncIterator[Response]:
    """Send a raw HTTP request to ``host`` and ``port``, and yield the response.

    ``name`` is the server's name for TLS. Without a TLS ``context`` the connection is not
    encrypted. Raises ``BackendUnreachable``.
    """
    try:
        connection = HttpConnection(await connect_tcp(host, port))
    except OSError as error:
        raise BackendUnreachable(describe_connection_error(error, host, port)) from None
    async with aclosing(connection):
        try:
            if context is not None:
                await connection.start_tls(context, name)
            await connection.request(request)
        except MalformedResponse as error:
            raise BackendUnreachable(f"the response is not valid HTTP: {error}") from None
        except (OSError, anyio.EndOfStream, anyio.BrokenResourceError) as error:
            raise BackendUnreachable(describe_connection_error(error, name, port)) from None
        yield Response(connection)
