"""Probes and hooks that connect: TCP, HTTP and HTTPS.

Rules and messages are the kubelet's (``pkg/probe/http``): no certificate is verified, redirects are
followed while they stay on the host, at most 10 kB of a body are read, and a hook accepts any
response.
"""

import ssl
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from urllib.parse import urlsplit

import anyio
from anyio.abc import ByteStream
from attrs import evolve, field

from kube_actors._base.frozen import define
from kube_actors.api import with_port
from kube_actors.net.outbound import (
    HttpConnection,
    MalformedResponse,
    connect_tcp,
    connection_error_reason,
    is_plaintext,
    unverified_tls,
)
from kube_actors.node.probes.requests import Request

Connect = Callable[[int], Awaitable[ByteStream]] | None
"""Connects to a port of a pod on the simulated network; None for the real network."""

BODY_BYTES_MAX = 10240
HEAD_BYTES_MAX = 10 << 20
REQUESTS_MAX = 10
_REDIRECTS = (301, 302, 303, 307, 308)
_PORTS = {"http": 80, "https": 443}
_NOT_TLS = ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE")
_PLAIN_HTTP = "http: server gave HTTP response to HTTPS client"
_HEAD_TIMEOUT = "context deadline exceeded (Client.Timeout exceeded while awaiting headers)"
_BODY_TIMEOUT = (
    "context deadline exceeded (Client.Timeout or context cancellation while reading body)"
)


class ProbeFailed(Exception):
    """A probe or hook failed; the message describes the failure."""


class ProbeErrored(Exception):
    """The probe could not be executed, so the container's health is unknown.

    ``state`` is the probe result that the kubelet's event shows with the error.
    """

    def __init__(self, message: str, state: str = "unknown") -> None:
        super().__init__(message)
        self.state = state


@define
class _Response:
    """An HTTP response, with any error from reading its body and any redirect to follow."""

    status: int = 0
    redirect: Request | None = None
    body: bytes = field(default=b"", repr=False)
    body_error: str = ""


async def dial(host: str, port: int, connect: Connect = None) -> ByteStream:
    """Open a TCP connection. Raises ProbeFailed."""
    try:
        return await (connect(port) if connect else connect_tcp(host, port))
    except OSError as error:
        raise ProbeFailed(
            f"dial tcp {with_port(host, port)}: connect: {connection_error_reason(error)}"
        ) from None
    except ValueError:
        raise ProbeFailed(f"dial tcp: lookup {host}: no such host") from None


async def tcp_probe(host: str, port: int, timeout_s: float, connect: Connect = None) -> None:
    """Open a connection and close it. Raises ProbeFailed."""
    with anyio.move_on_after(timeout_s):
        await (await dial(host, port, connect)).aclose()
        return
    raise ProbeFailed(f"dial tcp {with_port(host, port)}: i/o timeout")


async def http_probe(request: Request, timeout_s: float, connect: Connect = None) -> str:
    """Send a probe's request; return a warning or "". Raises ProbeFailed, ProbeErrored."""
    response = await _fetch(request, timeout_s, connect)
    if response.body_error:
        raise ProbeErrored(response.body_error, "failure")
    if not 200 <= response.status < 400:
        raise ProbeFailed(f"HTTP probe failed with statuscode: {response.status}")
    if response.status < 300:
        return ""
    return f"Probe terminated redirects, Response body: {response.body.decode(errors='replace')}"


async def http_hook(request: Request, timeout_s: float, connect: Connect = None) -> str:
    """Send the HTTP request of a lifecycle hook. Raises ProbeFailed.

    Returns a warning if an HTTPS hook had to fall back to plain HTTP, and otherwise "".
    """
    try:
        await _fetch(request, timeout_s, connect)
    except ProbeFailed as failure:
        if str(failure).endswith(_PLAIN_HTTP):
            with suppress(ProbeFailed):
                await _fetch(
                    evolve(request.without("Authorization"), scheme="http"), timeout_s, connect
                )
                return (
                    f"request to HTTPS lifecycle hook {request.authority} got HTTP response, "
                    "retry with HTTP succeeded"
                )
        raise
    return ""


async def _fetch(request: Request, timeout_s: float, connect: Connect = None) -> _Response:
    """Follow redirects to the last response; one timeout covers all requests and the body."""
    deadline = anyio.current_time() + timeout_s
    for _ in range(REQUESTS_MAX):
        response = _Response()
        try:
            with anyio.CancelScope(deadline=deadline) as timeout:
                await _exchange(request, response, connect)
            if timeout.cancelled_caught and not response.status:
                raise ProbeFailed(_HEAD_TIMEOUT)
        except (ProbeFailed, ValueError) as error:
            raise ProbeFailed(f'Get "{request.url}": {error}') from None
        if response.redirect is None:
            return response
        request = response.redirect
    raise ProbeFailed(f'Get "{request.url}": stopped after {REQUESTS_MAX} redirects')


async def _exchange(request: Request, response: _Response, connect: Connect) -> None:
    """Fill in ``response`` as it arrives, so that a timeout leaves what was received."""
    if request.scheme not in _PORTS:
        raise ProbeFailed(f'unsupported protocol scheme "{request.scheme}"')
    url, data = urlsplit(request.url), request.encode()
    host = url.hostname or ""
    connection = HttpConnection(await dial(host, url.port or _PORTS[request.scheme], connect))
    async with aclosing(connection):
        try:
            if request.scheme == "https" and not is_plaintext(connection.stream):
                await connection.start_tls(unverified_tls(), host)
            await connection.request(data, HEAD_BYTES_MAX)
            await _read(connection, request, response)
        except (OSError, anyio.EndOfStream, anyio.BrokenResourceError, MalformedResponse) as error:
            if not response.status:
                raise ProbeFailed(_describe(error)) from None
            cut_short = isinstance(error, anyio.EndOfStream)
            response.body_error = "unexpected EOF" if cut_short else _describe(error)


async def _read(connection: HttpConnection, request: Request, response: _Response) -> None:
    location = connection.headers.get("location", "").encode("latin-1")
    if connection.status in _REDIRECTS and location:
        response.redirect = _local_redirect(request, location.decode(errors="replace"))
    # Preset the timeout error; it is cleared once the body is read to its end or the limit.
    response.status, response.body_error = connection.status, _BODY_TIMEOUT
    while response.redirect is None and len(response.body) < BODY_BYTES_MAX:
        if connection.status == 101 or not (piece := await connection.read()):
            break
        response.body += piece[: BODY_BYTES_MAX - len(response.body)]
    response.body_error = ""


def _local_redirect(request: Request, location: str) -> Request | None:
    following = request.redirected(location)
    stays = urlsplit(following.url).hostname == urlsplit(request.url).hostname
    return following if stays else None


def _describe(error: Exception) -> str:
    if isinstance(error, ssl.SSLError) and getattr(error, "reason", "") in _NOT_TLS:
        return _PLAIN_HTTP
    if isinstance(error, ssl.SSLZeroReturnError):  # The peer closed during the handshake.
        return "EOF"
    if isinstance(error, MalformedResponse):
        return f"malformed HTTP response: {error}"
    return connection_error_reason(error) or "EOF"
