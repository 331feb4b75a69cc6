"""A gRPC client channel: one connection to one of several endpoints, dialled on demand.

If an endpoint is unreachable or its connection breaks, the next one is tried. The channel never
retries a request: ``GrpcError.received`` is False if the server certainly did not get it, and the
caller decides.
"""

import ssl
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from typing import Any

import anyio
from anyio.abc import ByteStream
from anyio.streams.tls import TLSStream
from attrs import frozen

from kube_actors.net.grpc.call import Call
from kube_actors.net.grpc.connection import Connection
from kube_actors.net.grpc.framing import format_timeout
from kube_actors.net.grpc.status import Code, GrpcError, Headers
from kube_actors.net.outbound import connect_tcp

MESSAGE_BYTES_MAX = 1 << 31
DIAL_TIMEOUT_S = 3.0

Spawn = Callable[..., Any]
"""Starts a task that outlives the call: ``spawn(async_function, *args)``."""


@frozen
class Endpoint:
    """A server's address; with ``tls``, its certificate must be valid for ``host``."""

    host: str
    port: int
    tls: ssl.SSLContext | None = None

    @property
    def authority(self) -> str:
        """The server's ``host:port`` as written in a URL, with an IPv6 address in brackets."""
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    def __str__(self) -> str:
        return f"{'https' if self.tls else 'http'}://{self.authority}"


Dial = Callable[[Endpoint], Awaitable[ByteStream]]


async def dial_tcp(endpoint: Endpoint) -> ByteStream:
    """Open a TCP connection, with a TLS handshake if the endpoint uses TLS. Raises OSError."""
    stream: ByteStream = await connect_tcp(endpoint.host, endpoint.port, guarded=False)
    if endpoint.tls is None:
        return stream
    try:
        return await TLSStream.wrap(
            stream,
            # As in Go: neither a final dot nor an IPv6 zone is part of a certificate's name.
            hostname=endpoint.host.partition("%")[0].removesuffix("."),
            ssl_context=endpoint.tls,
            standard_compatible=False,
        )
    except BaseException as error:
        await _abandon(stream)
        if isinstance(error, anyio.EndOfStream | anyio.BrokenResourceError):
            raise OSError("the TLS handshake failed: the connection was closed") from error
        raise


async def _abandon(stream: ByteStream) -> None:
    """Close the stream immediately, shielded from cancellation so that it cannot leak."""
    with anyio.CancelScope(shield=True):
        await anyio.aclose_forcefully(stream)


@frozen
class Subchannel:
    """A gRPC connection to one specific server of a channel.

    Calls made through it never fail over to another server. So a caller can check a server first,
    and then be sure that later calls reach the same one.
    """

    endpoint: Endpoint
    connection: Connection

    async def unary(
        self,
        path: str,
        request: bytes,
        timeout_s: float,
        metadata: Headers | None = None,
        *,
        extend: bool = False,
    ) -> bytes:
        """Make a unary call on this connection and return the serialized response.

        Raises GrpcError, with DEADLINE_EXCEEDED after ``timeout_s``. If ``extend`` is true, the
        timeout starts again as long as bytes of the response keep arriving, and the server is given
        no deadline.
        """
        call: Call | None = None
        messages: list[bytes] = []
        try:
            while True:
                received = call.received_bytes if call is not None else 0
                with anyio.move_on_after(timeout_s):
                    if call is None:
                        call = await self.begin(path, None if extend else timeout_s, metadata)
                        call.send_nowait(request, end=True)
                    while len(messages) < 2 and (message := await call.receive()) is not None:
                        messages.append(message)
                    break
                if not extend or call is None or call.received_bytes == received:
                    raise _timed_out(self.endpoint, timeout_s, received=call is not None)
        finally:
            if call is not None:
                call.cancel()
        if len(messages) != 1:
            count = "several messages" if messages else "no message"
            raise GrpcError(Code.INTERNAL, f"the response to a unary call has {count}")
        return messages[0]

    async def begin(self, path: str, timeout_s: float | None, metadata: Headers | None) -> Call:
        """Start a call on this connection. The caller must cancel it when done.

        Raises GrpcError with ``received=False``, as the server did not get the request.
        """
        await self.connection.wait_for_room()
        headers = [
            (b":method", b"POST"),
            (b":scheme", b"https" if self.endpoint.tls else b"http"),
            (b":path", path.encode()),
            (b":authority", self.endpoint.authority.encode()),
            (b"te", b"trailers"),
            (b"content-type", b"application/grpc"),
        ]
        if timeout_s is not None:
            headers.append((b"grpc-timeout", format_timeout(timeout_s)))
        return self.connection.call(headers + (metadata or []))


def _timed_out(endpoint: Endpoint, timeout_s: float, *, received: bool) -> GrpcError:
    text = f"no answer from {endpoint} within {timeout_s:g} s"
    return GrpcError(Code.DEADLINE_EXCEEDED, text, received=received)


class Channel:
    """A client channel with failover. ``spawn`` starts its tasks, which must outlive the calls."""

    def __init__(
        self,
        endpoints: Sequence[Endpoint],
        spawn: Spawn,
        *,
        dial: Dial = dial_tcp,
        message_bytes_max: int = MESSAGE_BYTES_MAX,
    ) -> None:
        if not endpoints:
            raise ValueError("a channel needs at least one endpoint")
        self._endpoints = tuple(endpoints)
        self._spawn = spawn
        self._dial = dial
        self._message_bytes_max = message_bytes_max
        self._preferred = 0
        self._connection: Connection | None = None
        self._dialling = anyio.Lock()

    @property
    def endpoints(self) -> tuple[Endpoint, ...]:
        """Every endpoint, in the order in which they were given."""
        return self._endpoints

    @property
    def endpoint(self) -> Endpoint:
        """The endpoint in use, or the one to try next."""
        return self._endpoints[self._preferred]

    def move_on(self, failed: str) -> None:
        """Switch to the next endpoint for new calls, after an endpoint has failed.

        ``failed`` is that endpoint's URL. Nothing happens if the channel has already switched.
        Calls in progress stay on their connection.
        """
        if str(self.endpoint) != failed:
            return
        self._preferred = (self._preferred + 1) % len(self._endpoints)
        connection, self._connection = self._connection, None
        if connection is not None:
            connection.retire()

    def leave(self, failed: Subchannel) -> None:
        """Switch to the next endpoint if the connection that failed is still the one in use."""
        if failed.connection is self._connection:
            self.move_on(str(failed.endpoint))

    async def unary(
        self, path: str, request: bytes, timeout_s: float, metadata: Headers | None = None
    ) -> bytes:
        """Make a unary call. Raises GrpcError, with DEADLINE_EXCEEDED after ``timeout_s``.

        ``metadata`` holds additional request headers.
        """
        subchannel: Subchannel | None = None
        with anyio.move_on_after(timeout_s) as dialling:
            subchannel = await self.connect()
        if subchannel is None:
            raise _timed_out(self.endpoint, timeout_s, received=False)
        left_s = max(round(dialling.deadline - anyio.current_time(), 2), min(timeout_s, 0.01))
        return await subchannel.unary(path, request, left_s, metadata)

    @asynccontextmanager
    async def stream(self, path: str, metadata: Headers | None = None) -> AsyncGenerator[Call]:
        """Open a streaming call; leaving the block cancels it."""
        call = await (await self.connect()).begin(path, None, metadata)
        try:
            yield call
        finally:
            call.cancel()

    async def connect(self) -> Subchannel:
        """Return a connection that can start another call, connecting first if necessary.

        Raises GrpcError with ``received=False`` if every endpoint is unreachable.
        """
        while True:
            connection = self._connection
            if connection is None or not connection.usable:
                connection = await self._connect()
            if connection.link.streams_left:
                return Subchannel(self.endpoint, connection)
            await connection.wait_for_room()

    async def _connect(self) -> Connection:
        async with self._dialling:
            if self._connection is not None and self._connection.usable:
                return self._connection
            self._connection = None
            failures: list[str] = []
            for _ in self._endpoints:
                index, endpoint = self._preferred, self.endpoint
                try:
                    with anyio.fail_after(DIAL_TIMEOUT_S):
                        stream = await self._dial(endpoint)
                except (OSError, TimeoutError) as error:
                    failures.append(f"{endpoint}: {str(error) or type(error).__name__}")
                    self._preferred = (index + 1) % len(self._endpoints)
                    continue
                connection = Connection(
                    stream, client=True, message_bytes_max=self._message_bytes_max
                )
                self._preferred = index
                self._connection = connection
                self._spawn(connection.run)
                return connection
            raise GrpcError(Code.UNAVAILABLE, "; ".join(failures), received=False)
