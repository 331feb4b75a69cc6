"""Runs one gRPC method for a JSON client; a client that disconnects cancels it."""

from collections.abc import AsyncIterator
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Any

import anyio
import orjson

from kube_actors.etcd.gateway.proto_json import InvalidJson, ObjectSplitter, decode, encode
from kube_actors.etcd.gateway.transports import Disconnected, HttpTransport
from kube_actors.etcd.schema import Parser, pb
from kube_actors.net.grpc import (
    MESSAGE_BYTES_MAX,
    Code,
    GrpcError,
    GrpcServer,
    Peer,
    ResponseWriter,
    Streaming,
    Unary,
)

DOCUMENT_BYTES_MAX = 2 * MESSAGE_BYTES_MAX
"""Size limit of one JSON request; base64 adds a third to the message size."""
REQUEST_TIMEOUT_S = 60.0
"""Timeout for reading the request body of a method that takes a single request."""

_HTTP_STATUS = {
    Code.CANCELLED: 408,
    Code.INVALID_ARGUMENT: 400,
    Code.DEADLINE_EXCEEDED: 504,
    Code.NOT_FOUND: 404,
    Code.ALREADY_EXISTS: 409,
    Code.PERMISSION_DENIED: 403,
    Code.RESOURCE_EXHAUSTED: 429,
    Code.FAILED_PRECONDITION: 400,
    Code.ABORTED: 409,
    Code.OUT_OF_RANGE: 400,
    Code.UNIMPLEMENTED: 501,
    Code.UNAVAILABLE: 503,
    Code.UNAUTHENTICATED: 401,
}
"""grpc-gateway's mapping; every other code is 500."""


async def run_call(
    server: GrpcServer, method: Unary | Streaming, transport: HttpTransport, *, bidirectional: bool
) -> None:
    """Serve one gateway call: parse its JSON, run the gRPC method, send the responses or error."""
    assert isinstance(method.request, Parser)
    await transport.accept()
    requests = _Requests(transport, method.request.name)
    with suppress(Disconnected):
        try:
            with anyio.fail_after(None if bidirectional else REQUEST_TIMEOUT_S):
                first = await requests.next()
        except TimeoutError:
            await _reject(
                transport, GrpcError(Code.CANCELLED, "timed out reading the request body")
            )
        except GrpcError as error:
            await _reject(transport, error)
        else:
            if first is None and not bidirectional:
                first = getattr(pb, method.request.name)()
            await _Call(server, transport, requests, bidirectional).run(method, first)


class _Requests:
    """Parses the JSON requests in a transport's input."""

    def __init__(self, transport: HttpTransport, name: str) -> None:
        self.name = name
        self._transport = transport
        self._splitter = ObjectSplitter()
        self._more = True

    async def next(self) -> Any:
        """Return the next request, None after the last. Raises GrpcError and Disconnected."""
        while (document := self._splitter.take()) is None and self._more:
            _check_size(self._splitter.pending, DOCUMENT_BYTES_MAX)
            data, self._more = await self._transport.read()
            self._splitter.feed(data)
        document = document or self._splitter.rest()
        if not document:
            return None
        _check_size(len(document), DOCUMENT_BYTES_MAX)
        try:
            request = decode(document, getattr(pb, self.name)())
        except InvalidJson as error:
            raise GrpcError(Code.INVALID_ARGUMENT, str(error)) from None
        _check_size(request.ByteSize(), MESSAGE_BYTES_MAX)
        return request


class _Call:
    """One gRPC method call made through the JSON gateway; it also writes the streamed responses."""

    def __init__(
        self, server: GrpcServer, transport: HttpTransport, requests: _Requests, bidirectional: bool
    ) -> None:
        self._server = server
        self._transport = transport
        self._requests = requests
        self._bidirectional = bidirectional
        self._response_name = requests.name.replace("Request", "Response")
        self._writing = anyio.Lock()
        self._body = b""

    async def run(self, method: Unary | Streaming, first: Any) -> None:
        # The certificate's common name is not a user here: a proxy may hold it (etcd's rule).
        peer = Peer(self._transport.metadata())
        queue, queued = anyio.create_memory_object_stream[Any](1)
        error: GrpcError | None = None
        ended = False
        with queue, queued:
            if first is not None:
                queue.send_nowait(first)
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self._read, queue, tasks.cancel_scope)
                handle = partial(self._handle, method, _QueuedRequests(queued), peer)
                lasting = isinstance(method, Streaming)
                error = await self._server.invoke(peer.headers, handle, lasting=lasting)
                ended = True
                tasks.cancel_scope.cancel()
        if ended:
            await self._end(error, streaming=isinstance(method, Streaming))

    async def _handle(
        self, method: Unary | Streaming, requests: AsyncIterator[Any], peer: Peer
    ) -> None:
        if isinstance(method, Unary):
            self._body = await _encoded(await method.handler(await anext(requests), peer))
        else:
            await method.handler(requests, ResponseWriter(self), peer)

    async def _read(self, queue: Any, call: anyio.CancelScope) -> None:
        """Queue the remaining requests, then wait for the client to disconnect."""
        with suppress(Disconnected):
            try:
                while self._bidirectional and (request := await self._requests.next()) is not None:
                    await queue.send(request)
            except GrpcError as error:
                await queue.send(error)
            queue.close()
            while True:
                await self._transport.read()
        call.cancel()

    async def _end(self, error: GrpcError | None, *, streaming: bool) -> None:
        if not streaming:
            await (
                _reject(self._transport, error)
                if error
                else self._transport.respond(200, self._body)
            )
            return
        if error is not None:
            status = _HTTP_STATUS.get(error.code, 500)
            described = {
                "grpc_code": int(error.code),
                "http_code": status,
                "message": error.text,
                "http_status": HTTPStatus(status).phrase,
            }
            await self._transport.write(orjson.dumps({"error": described}), status)
        await self._transport.finish()

    def answer_headers(self) -> None:
        """Do nothing: headers go with the first message, which determines the HTTP status."""

    async def send(self, *pieces: bytes) -> None:
        """Send one serialized response as a line of JSON."""
        async with self._writing:
            body = await _encoded(getattr(pb, self._response_name).FromString(b"".join(pieces)))
            try:
                await self._transport.write(b'{"result":%s}' % body)
            except OSError as error:
                raise GrpcError(Code.CANCELLED, "the client has disconnected") from error


class _QueuedRequests:
    """An async iterator over a streaming call's parsed requests; a queued error is raised."""

    def __init__(self, queued: AsyncIterator[Any]) -> None:
        self._queued = queued

    def __aiter__(self) -> "_QueuedRequests":
        return self

    async def __anext__(self) -> Any:
        item = await anext(self._queued)
        if isinstance(item, GrpcError):
            raise item
        return item


async def _encoded(response: Any) -> bytes:
    pieces: list[bytes] = []
    for piece in encode(response):
        if pieces:
            await anyio.lowlevel.checkpoint()
        pieces.append(piece)
    return b"".join(pieces)


async def _reject(transport: HttpTransport, error: GrpcError) -> None:
    body = {"error": error.text, "code": int(error.code), "message": error.text}
    await transport.respond(_HTTP_STATUS.get(error.code, 500), orjson.dumps(body))


def _check_size(size: int, limit: int) -> None:
    if size > limit:
        raise GrpcError(
            Code.RESOURCE_EXHAUSTED, f"grpc: received message larger than max ({size} vs. {limit})"
        )
