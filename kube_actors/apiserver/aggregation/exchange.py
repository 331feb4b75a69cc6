"""One HTTP request to another API server, whose answer is read as it comes."""

import ssl
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import aclosing, asynccontextmanager

import anyio

from kube_actors.apiserver.request import Relayed, Request
from kube_actors.apiserver.webhooks import told
from kube_actors.client.talks import OF_ONE_HOP, is_passed_on
from kube_actors.network import HttpConnection, MalformedResponse, connect_tcp

Headers = list[tuple[bytes, bytes]]


class Away(Exception):
    """The server cannot be reached, or does not speak HTTP; ``str()`` of it says why."""


class Response:
    """``status`` and ``headers`` (names in lower case) are there; ``pieces`` gives the body.

    ``fields`` are the headers as they came, repeated ones too.
    """

    def __init__(self, connection: HttpConnection) -> None:
        self._connection = connection
        self.status = connection.status
        self.headers = connection.headers
        self.fields = connection.fields

    async def pieces(self) -> AsyncGenerator[bytes, None]:
        """Give the body; raises EndOfStream where it breaks off, and ``Away``."""
        try:
            while piece := await self._connection.read():
                yield piece
        except MalformedResponse as error:
            raise Away(f"the answer is no HTTP: {error}") from None

    @asynccontextmanager
    async def relayed(self, method: str) -> AsyncIterator[Relayed]:
        """Give this answer to a request of that method as a door passes it on."""
        headers = [e for e in self.fields if e[0] not in OF_ONE_HOP or e[0] == b"content-length"]
        async with aclosing(self._body()) as pieces:
            body = None if method == "HEAD" else pieces
            yield Relayed(self.status, headers, body, self._connection.stream.send)

    async def _body(self) -> AsyncGenerator[bytes, None]:
        try:
            async with aclosing(self.pieces()) as pieces:
                async for piece in pieces:
                    yield piece
        except (Away, OSError) as error:
            raise anyio.BrokenResourceError from error


def is_websocket(request: Request) -> bool:
    """Whether the client asks for its connection to become one.

    Who sends a body does not: without its length it would be read as a request of its own.
    """
    asked = dict(request.headers).get(b"upgrade", b"").lower() == b"websocket"
    return asked and request.method == "GET" and not request.body


def framing(request: Request) -> bytes:
    """Return the header lines that say what becomes of the connection that carries it on."""
    if is_websocket(request):
        return b"Connection: Upgrade\r\nUpgrade: websocket\r\n"
    return b"Connection: close\r\nContent-Length: %d\r\n" % len(request.body)


def passed_on(request: Request) -> Headers:
    """Return the headers that are for who is behind this server."""
    return [each for each in request.headers if is_passed_on(*each)]


@asynccontextmanager
async def exchange(
    host: str, port: int, name: str, context: ssl.SSLContext | None, request: bytes
) -> AsyncIterator[Response]:
    """Send a whole request to who is ``name``, and give the answer; raises ``Away``.

    Without a ``context`` nothing is encrypted.
    """
    try:
        connection = HttpConnection(await connect_tcp(host, port))
    except OSError as error:
        raise Away(told(error, host, port)) from None
    async with aclosing(connection):
        try:
            if context is not None:
                await connection.start_tls(context, name)
            await connection.request(request)
        except MalformedResponse as error:
            raise Away(f"the answer is no HTTP: {error}") from None
        except (OSError, anyio.EndOfStream, anyio.BrokenResourceError) as error:
            raise Away(told(error, name, port)) from None
        yield Response(connection)
