"""A gRPC server: routes each request to its method and runs the handler in its own task.

A protocol error, an unparsable message or a failing handler affects only that connection or call. A
stream reset, an expired deadline or a closed connection cancels the handler.
"""

import logging
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Any, Protocol

import anyio
from anyio.abc import ByteStream
from anyio.streams.tls import TLSAttribute
from attrs import field, frozen

from kube_actors.actor.tcp import listening as tcp_listening
from kube_actors.net.grpc.call import Call
from kube_actors.net.grpc.connection import GONE, Connection
from kube_actors.net.grpc.framing import parse_timeout
from kube_actors.net.grpc.sniffing import sniff
from kube_actors.net.grpc.status import Code, GrpcError, Headers

MESSAGE_BYTES_MAX = 2 << 20
CONNECTIONS_MAX = 4096
HANDSHAKE_TIMEOUT_S = 10.0
FIRST_BYTES_TIMEOUT_S = 60.0
_log = logging.getLogger(__name__)


class Parsed(Protocol):
    """A response message in object form, as a handler returns it, before it is serialized.

    Any object with protobuf's ``SerializeToString`` method qualifies.
    """

    def SerializeToString(self) -> bytes:  # noqa: N802
        """Serialize the message to bytes."""


class Parser(Protocol):
    """A request parser: anything with protobuf's ``FromString``."""

    def FromString(self, data: bytes) -> Any:  # noqa: N802
        """Parse a message; raise an exception if ``data`` is not a valid encoding."""


@frozen
class Peer:
    """The client of a gRPC call: its request headers and its certificate's common name, if any."""

    headers: Headers = field(default=(), repr=False)
    certified: str = ""


@frozen
class Unary:
    """A unary gRPC method, defined by the parser of its request and its handler function."""

    request: Parser
    handler: Callable[[Any, Peer], Awaitable[Parsed]]


@frozen
class Streaming:
    """A streaming gRPC method, defined by the parser of its requests and its handler function.

    The call ends when the handler returns.
    """

    request: Parser
    handler: "Callable[[AsyncIterator[Any], ResponseWriter, Peer], Awaitable[None]]"


Certificate = Mapping[str, Any]
"""A verified certificate as ``ssl.SSLSocket.getpeercert`` describes it."""


def common_name(certificate: Certificate, whose: str = "subject") -> str:
    """Return the common name (CN) of a certificate's subject; the last one if there are several.

    With ``whose="issuer"``, return the issuer's instead.
    """
    parts = [part for parts in certificate.get(whose, ()) for part in parts]
    return next((value for name, value in reversed(parts) if name == "commonName"), "")


Methods = Mapping[str, Unary | Streaming]
Translate = Callable[[Exception], GrpcError | None]


class Guard(Protocol):
    """A gRPC server interceptor, which either runs a call's handler or rejects the call.

    Its argument ``lasting`` is true for a streaming call.
    """

    async def __call__(
        self, headers: Headers, handler: Callable[[], Awaitable[None]], *, lasting: bool
    ) -> None: ...


async def _unguarded(
    headers: Headers, handler: Callable[[], Awaitable[None]], *, lasting: bool
) -> None:
    await handler()


class ResponseSink(Protocol):
    """Destination of a streaming call's responses: a ``Call``, or a JSON gateway client."""

    def answer_headers(self) -> None:
        """Send the response headers, unless they have been sent already."""

    async def send(self, *pieces: bytes) -> None:
        """Send one serialized message."""


Http1 = Callable[[ByteStream], Awaitable[None]]
"""Serves a connection that does not begin with HTTP/2's preface."""


class ResponseWriter:
    """Sends the responses of a streaming call."""

    def __init__(self, call: ResponseSink) -> None:
        self._call = call

    async def send(self, answer: Parsed) -> None:
        """Send one response, waiting if the client is too far behind."""
        await self.send_pieces([answer.SerializeToString()])

    async def send_pieces(self, pieces: Sequence[bytes]) -> None:
        """Send one serialized response, given in pieces to avoid concatenating them."""
        self._call.answer_headers()
        await self._call.send(*pieces)


class GrpcServer:
    """A gRPC server for ``methods``, which are keyed by path.

    ``translate`` converts a handler's expected exceptions to ``GrpcError``. ``guard`` wraps each
    handler and may reject the call.
    """

    def __init__(
        self,
        methods: Methods,
        translate: Translate,
        *,
        message_bytes_max: int = MESSAGE_BYTES_MAX,
        connections_max: int = CONNECTIONS_MAX,
        guard: Guard | None = None,
    ) -> None:
        self.methods = methods
        self._methods = {path.encode(): method for path, method in methods.items()}
        self._translate = translate
        self._message_bytes_max = message_bytes_max
        self._connections_max = connections_max
        self._guard = guard or _unguarded
        self._connections = 0
        self._crowded = False

    async def serve(
        self,
        listener: anyio.abc.Listener[Any],
        *,
        tls: ssl.SSLContext | None = None,
        admits: Callable[[Certificate], bool] = bool,
        http1: Http1 | None = None,
    ) -> None:
        """Serve every connection that ``listener`` accepts, until cancelled.

        If ``tls`` requires client certificates, ``admits`` decides which ones are accepted. With
        ``http1``, connections that do not start with HTTP/2's preface are passed to it. Connections
        beyond ``connections_max`` are closed immediately to protect the existing ones, each of
        which may have a thousand streams open.
        """

        async def handle(stream: ByteStream) -> None:
            if self._connections >= self._connections_max:
                self._turn_away()
                await anyio.aclose_forcefully(stream)
                return
            self._connections += 1
            try:
                await serve_it(stream)
            finally:
                self._connections -= 1
                self._crowded = self._crowded and self._connections > self._connections_max // 2

        async def serve_it(stream: ByteStream) -> None:
            try:
                if tls is None:
                    await self._dispatch(stream, "", http1)
                    return
                secured = await tcp_listening.secure(
                    stream, tls, timeout_s=HANDSHAKE_TIMEOUT_S, on_error=not_secured
                )
                if secured is None:
                    return
                certificate = secured.extra(TLSAttribute.peer_certificate) or {}
                if tls.verify_mode is ssl.CERT_REQUIRED and not admits(certificate):
                    _log.warning("rejected the client certificate of %r", common_name(certificate))
                    await anyio.aclose_forcefully(secured)
                    return
                await self._dispatch(secured, common_name(certificate), http1)
            except GONE as error:
                _log.debug("a connection ended early: %s", error)

        def on_error(text: str) -> None:
            _log.warning("accepting a connection failed: %s", text)

        def not_secured(text: str) -> None:
            _log.debug("TLS handshake failed: %s", text)

        async with anyio.create_task_group() as connections:
            await tcp_listening.serve(listener, handle, connections, on_error)

    async def _dispatch(self, stream: ByteStream, certified: str, http1: Http1 | None) -> None:
        if http1 is None:
            await self.serve_connection(stream, certified)
            return
        try:
            with anyio.fail_after(FIRST_BYTES_TIMEOUT_S):
                is_http2, replayed = await sniff(stream)
            await (self.serve_connection(replayed, certified) if is_http2 else http1(replayed))
        finally:
            await anyio.aclose_forcefully(stream)

    def _turn_away(self) -> None:
        if not self._crowded:
            self._crowded = True
            _log.warning(
                "the limit of %d open connections is reached: new ones are rejected",
                self._connections,
            )

    async def serve_connection(self, stream: ByteStream, certified: str = "") -> None:
        """Serve one connection until it ends; send GOAWAY when cancelled.

        ``certified`` is the common name of the client's certificate.
        """
        async with anyio.create_task_group() as calls:
            served = _Served(self, calls, certified)
            connection = Connection(
                stream,
                client=False,
                message_bytes_max=self._message_bytes_max,
                begun=served.begun,
                ended=served.ended,
            )
            try:
                await connection.run()
            finally:
                calls.cancel_scope.cancel()

    def method(self, call: Call) -> Unary | Streaming:
        """Validate a call's headers and return the method for its path. Raises GrpcError."""
        headers = dict(call.headers)
        if headers.get(b":method") != b"POST":
            verb = headers.get(b":method", b"")[:20].decode("latin-1")
            raise GrpcError(Code.INTERNAL, f"gRPC requires POST, got {verb}")
        if not headers.get(b"content-type", b"").startswith(b"application/grpc"):
            raise GrpcError(Code.INTERNAL, "the content-type is not application/grpc")
        path = headers.get(b":path", b"")
        found = self._methods.get(path)
        if found is None:
            raise GrpcError(Code.UNIMPLEMENTED, f"unknown method {path.decode('latin-1')}")
        return found

    async def run(self, call: Call, method: Unary | Streaming, certified: str) -> None:
        """Run a call's handler and send the final status."""
        peer = Peer(call.headers, certified)
        handle: Callable[[], Awaitable[None]]
        if isinstance(method, Unary):
            handle = partial(self._run_unary, call, method, peer)
        else:
            requests = _Requests(call, method.request)
            handle = partial[Awaitable[None]](method.handler, requests, ResponseWriter(call), peer)
        error = await self.invoke(call.headers, handle, lasting=isinstance(method, Streaming))
        if error is None:
            call.answer_headers()
            call.finish(Code.OK)
        else:
            call.finish(error.code, error.text)

    async def invoke(
        self, headers: Headers, handle: Callable[[], Awaitable[None]], *, lasting: bool
    ) -> GrpcError | None:
        """Run a call's handler, and return the gRPC error that it ended with, or None on success.

        The server's interceptor (its guard) and any ``grpc-timeout`` in the headers are applied.
        ``lasting`` is True for a streaming call.
        """
        timeout_s: float | None = None
        try:
            for name, value in headers:
                if name == b"grpc-timeout":
                    timeout_s = parse_timeout(value)
            with anyio.move_on_after(timeout_s):
                await self._guard(headers, handle, lasting=lasting)
                return None
            return GrpcError(Code.DEADLINE_EXCEEDED, "context deadline exceeded")
        except GrpcError as error:
            return error
        except Exception as error:
            # The last line of defence, as an HTTP server's 500: one call's bug ends that call.
            grpc_error = self._translate(error)
            if grpc_error is None:
                _log.exception("a handler failed")
                grpc_error = GrpcError(Code.UNKNOWN, f"{type(error).__name__}: {error}")
            return grpc_error

    async def _run_unary(self, call: Call, method: Unary, peer: Peer) -> None:
        data = await call.receive()
        if data is None or call.messages:
            count = "none" if data is None else "several"
            raise GrpcError(Code.INTERNAL, f"a unary call takes exactly one message, got {count}")
        answer = await method.handler(_parsed(method.request, data), peer)
        call.answer_headers()
        call.send_nowait(answer.SerializeToString())


class _Served:
    """The calls of one connection and the tasks that serve them."""

    def __init__(self, server: GrpcServer, tasks: anyio.abc.TaskGroup, certified: str) -> None:
        self._server = server
        self._certified = certified
        self._tasks = tasks

    def begun(self, call: Call) -> None:
        try:
            method = self._server.method(call)
        except GrpcError as error:
            call.finish(error.code, error.text)
            return
        if isinstance(method, Streaming):
            self._tasks.start_soon(self._serve, call, method)
        else:
            call.method = method

    def ended(self, call: Call) -> None:
        if call.method is not None and not call.finished:
            self._tasks.start_soon(self._serve, call, call.method)

    async def _serve(self, call: Call, method: Unary | Streaming) -> None:
        with anyio.CancelScope() as scope:
            call.on_failure = scope.cancel
            if call.error is None:
                await self._server.run(call, method, self._certified)
            else:
                call.finish(call.error.code, call.error.text)


class _Requests:
    """Iterator over a streaming call's requests. Unlike a generator, it needs no closing."""

    def __init__(self, call: Call, parser: Parser) -> None:
        self._call = call
        self._parser = parser

    def __aiter__(self) -> "_Requests":
        return self

    async def __anext__(self) -> Any:
        data = await self._call.receive()
        if data is None:
            raise StopAsyncIteration
        return _parsed(self._parser, data)


def _parsed(parser: Parser, data: bytes) -> Any:
    try:
        return parser.FromString(data)
    except ValueError as error:
        raise GrpcError(Code.INTERNAL, f"grpc: failed to unmarshal: {error}") from error
