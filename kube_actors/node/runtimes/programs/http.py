"""An HTTP/1.1 client on the simulated network, with one connection for each request."""

import errno
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Self
from urllib.parse import SplitResult, quote, urlsplit
from weakref import WeakValueDictionary

import anyio
import orjson

from kube_actors.actor import Actor, Blob, message
from kube_actors.actor.loop import unwrap_single
from kube_actors.net.outbound import HttpConnection
from kube_actors.node.runtimes.programs.requests import (
    PORTS,
    Connect,
    encode_head,
    socket_errors,
    start_http,
)
from kube_actors.simulation.network import Host, Stream, connect

if TYPE_CHECKING:
    import httpx

BODY_BYTES_MAX: Final = 32 << 20
_BUFFERED_BYTES: Final = 256 << 10

Headers = tuple[tuple[str, str], ...]
HeadersLike = Mapping[str, str] | Iterable[tuple[str, str]]
Resolver = Callable[[str, int], Awaitable[tuple[str, int]]]
"""Maps a host and port to a pod's actor address and container port. Raises OSError."""

_embedders: WeakValueDictionary[int, Host] = WeakValueDictionary()
"""The embedding program's host in each cluster, by the ``id`` of the cluster's timers."""


@message("pod.http_response")
class Response:
    """An HTTP response from a simulated pod. Header names are in lower case."""

    status: int
    headers: Headers
    body: Blob

    @property
    def text(self) -> str:
        """The body, decoded as UTF-8."""
        return self.body.decode(errors="replace")

    def json(self) -> Any:
        """Parse the body as JSON. Raises ValueError."""
        return orjson.loads(self.body)


class HttpClient:
    """Sends HTTP requests to pods, by Service name or IP, over the simulated network.

    Get one from ``cluster.http`` or ``container.http``. One that is constructed directly sends as
    ``cluster.http`` does, to the pods that ``resolve`` chooses.
    """

    _connect: Connect

    def __init__(self, actor: Actor, resolve: Resolver, ip: str = "") -> None:
        async def connect_resolved(name: str, port: int) -> Stream:
            address, port = await resolve(name, port)
            host = _embedders[id(actor.runtime.timers)]
            return await connect(host.network.hosts.get(ip, host), address.split("/")[2], port)

        self._connect = connect_resolved

    @classmethod
    def over(cls, connect: Connect) -> Self:
        """Create a client that opens its connections with a function. The runtime calls this."""
        client = cls.__new__(cls)
        client._connect = connect
        return client

    @classmethod
    def of_embedder(cls, host: Host) -> Self:
        """Create the client behind ``cluster.http``. The cluster calls this."""
        _embedders[id(host.timers)] = host
        return cls.over(partial(connect, host))

    async def request(
        self,
        method: str,
        url: str,
        *,
        headers: HeadersLike = (),
        body: bytes = b"",
        json: Any = None,
        timeout_s: float = 5.0,
    ) -> Response:
        """Send one request, without retries or redirects, and return the response.

        Args:
            method: Such as "GET".
            url: Such as ``http://web.shop:8080/cart``. With ``https``, no certificate is verified.
            headers: Request headers.
            body: The request body.
            json: A value to send as a JSON body instead.
            timeout_s: The time limit of the whole request.

        Raises:
            ConnectionRefusedError: The Service has no ready pod, or nothing listens on the port.
            ConnectionResetError: The container ended during the request.
            TimeoutError: No response came, for example across a partition.
            OSError: The host is not a Service or pod of this cluster.
            ValueError: The URL or a header is invalid, or a body exceeds 32 MiB.
        """
        parts = urlsplit(url)
        if parts.scheme not in PORTS or not parts.hostname:
            raise ValueError(f"expected a URL such as http://SERVICE/path, not {url!r}")
        pairs = headers.items() if isinstance(headers, Mapping) else headers
        fields = [(name.lower(), value) for name, value in pairs]
        fields = [pair for pair in fields if pair[0] != "transfer-encoding"]
        defaults = {"host": parts.netloc.rpartition("@")[2], "connection": "close"}
        if json is not None:
            body, defaults["content-type"] = orjson.dumps(json), "application/json"
        if len(body) > BODY_BYTES_MAX:
            raise ValueError(f"a request body of {len(body):,} bytes exceeds 32 MiB")
        if body or method.upper() in ("POST", "PUT", "PATCH"):
            defaults["content-length"] = str(len(body))
        fields += [pair for pair in defaults.items() if pair[0] not in dict(fields)]
        target = (parts.path or "/") + (f"?{parts.query}" if parts.query else "")
        target = quote(target, safe="/?%!$&'()*+,;=:@[]")
        head = encode_head(method, target, fields)
        with anyio.move_on_after(timeout_s), socket_errors(defaults["host"]):
            return await self._exchange(parts, head, body)
        raise TimeoutError(errno.ETIMEDOUT, f"{defaults['host']}: no response in time")

    async def _exchange(self, url: SplitResult, head: bytes, body: bytes) -> Response:
        host = url.hostname or ""
        stream = await self._connect(host, url.port or PORTS[url.scheme])
        try:
            connection, head = await start_http(stream, url.scheme, host, head)
            if len(body) <= _BUFFERED_BYTES:
                await connection.request(head + body)
                return await _read_response(connection)
            # A server that answers while it reads would otherwise wait for us, and we for it.
            await connection.stream.send(head)
            try:
                async with anyio.create_task_group() as tasks:
                    tasks.start_soon(_upload, connection, body)
                    await connection.read_head(is_head=head.startswith(b"HEAD "))
                    response = await _read_response(connection)
                    tasks.cancel_scope.cancel()
            except BaseExceptionGroup as group:
                raise unwrap_single(group) from None
            return response
        finally:
            stream.close()

    async def get(self, url: str, *, headers: HeadersLike = (), timeout_s: float = 5.0) -> Response:
        """Send a GET request; see ``request``."""
        return await self.request("GET", url, headers=headers, timeout_s=timeout_s)

    async def post(
        self,
        url: str,
        *,
        headers: HeadersLike = (),
        body: bytes = b"",
        json: Any = None,
        timeout_s: float = 5.0,
    ) -> Response:
        """Send a POST request; see ``request``."""
        return await self.request(
            "POST", url, headers=headers, body=body, json=json, timeout_s=timeout_s
        )

    def transport(self) -> "httpx.AsyncBaseTransport":
        """Return a transport for ``httpx.AsyncClient(transport=…)``, with httpx's own errors.

        It streams requests and responses, of any size.
        """
        from kube_actors.node.runtimes.programs.httpx_transport import Transport

        return Transport(self._connect)


async def _upload(connection: HttpConnection, body: bytes) -> None:
    with suppress(anyio.BrokenResourceError):
        await connection.stream.send(body)


async def _read_response(connection: HttpConnection) -> Response:
    body = bytearray()
    while piece := await connection.read():
        body += piece
        if len(body) > BODY_BYTES_MAX:
            raise ValueError("the response exceeds 32 MiB: stream it with httpx and transport()")
    headers = tuple((name.decode(), value.decode("latin-1")) for name, value in connection.fields)
    return Response(connection.status, headers, Blob(bytes(body)))
