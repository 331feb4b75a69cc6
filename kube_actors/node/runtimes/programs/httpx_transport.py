"""An httpx transport on the simulated network, with one connection for each request."""

from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager, suppress

import anyio
import httpx

from kube_actors.net.outbound import HttpConnection
from kube_actors.node.runtimes.programs.requests import (
    PORTS,
    Connect,
    encode_head,
    socket_errors,
    start_http,
)
from kube_actors.simulation.network import Stream


class ConnectTimeout(httpx.ConnectTimeout, httpx.ReadTimeout):
    """No connection in time. Programs rely on a partition raising ``ReadTimeout`` here."""


_TIMEOUTS = {"connect": ConnectTimeout, "write": httpx.WriteTimeout, "read": httpx.ReadTimeout}
_ERRORS = {"connect": httpx.ConnectError, "write": httpx.WriteError, "read": httpx.ReadError}


@contextmanager
def _phase(request: httpx.Request, name: str) -> Iterator[None]:
    """Apply one of httpx's timeouts, and raise its errors."""
    place = request.url.netloc.decode()
    try:
        with (
            anyio.fail_after(request.extensions.get("timeout", {}).get(name)),
            socket_errors(place),
        ):
            yield
    except TimeoutError as error:
        raise _TIMEOUTS[name](f"{place}: no response in time", request=request) from error
    except OSError as error:
        raise _ERRORS[name](str(error), request=request) from error


class _Body(httpx.AsyncByteStream):
    def __init__(self, request: httpx.Request, connection: HttpConnection, stream: Stream) -> None:
        self._request, self._connection, self._stream = request, connection, stream

    def __aiter__(self) -> AsyncIterator[bytes]:
        return self

    async def __anext__(self) -> bytes:
        with _phase(self._request, "read"):
            piece = await self._connection.read()
        if not piece:
            raise StopAsyncIteration
        return piece

    async def aclose(self) -> None:
        self._stream.close()


class Transport(httpx.AsyncBaseTransport):
    """Sends httpx's requests over the connections that ``connect`` opens."""

    def __init__(self, connect: Connect) -> None:
        self._connect = connect

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Send a request, and return its response as soon as the headers have come."""
        url = request.url
        if url.scheme not in PORTS or not url.host:
            raise ValueError(f"expected a URL such as http://SERVICE/path, not {url!r}")
        head = encode_head(request.method, url.raw_path.decode(), request.headers.multi_items())
        with _phase(request, "connect"):
            stream = await self._connect(url.host, url.port or PORTS[url.scheme])
        try:
            with _phase(request, "connect"):
                connection, head = await start_http(stream, url.scheme, url.host, head)
            with suppress(httpx.WriteError):  # The server may have answered before it closed.
                await _send(request, connection, head)
            with _phase(request, "read"):
                await connection.read_head(is_head=request.method == "HEAD")
        except BaseException:
            stream.close()
            raise
        body = _Body(request, connection, stream)
        return httpx.Response(connection.status, headers=connection.fields, stream=body)


async def _send(request: httpx.Request, connection: HttpConnection, head: bytes) -> None:
    async def write(data: bytes) -> None:
        with _phase(request, "write"):
            await connection.stream.send(data)

    assert isinstance(request.stream, httpx.AsyncByteStream)
    is_chunked = "transfer-encoding" in request.headers
    await write(head)
    async for piece in request.stream:
        if piece:
            await write(b"%x\r\n%b\r\n" % (len(piece), piece) if is_chunked else piece)
    if is_chunked:
        await write(b"0\r\n\r\n")
