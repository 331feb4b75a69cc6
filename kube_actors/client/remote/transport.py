"""API requests over HTTP, with credentials and client-go's retries (``rest/with_retry.go``)."""

import re
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any
from urllib.parse import quote

import anyio
import httpx
import orjson
from attrs import evolve

from kube_actors.actor import Blob, Delivery
from kube_actors.api import StatusError, errors
from kube_actors.client.kubeconfig import BadKubeconfig, without_password
from kube_actors.client.messages import STORED, ApiRefused, ApiRequest, ApiResponse
from kube_actors.client.remote.access import Access
from kube_actors.client.streaming import is_forwarded_header
from kube_actors.client.transport import RETRIES_MAX, USER_AGENT, status_of
from kube_actors.serialization import trusting

_CONNECT_S = 5.0
_ERROR_BYTES_MAX = 1 << 16
_PROXY = re.compile(r"/api/v1/(namespaces/[^/]+/(pods|services)|nodes)/[^/]+/proxy/")
_NOT_SENT = (httpx.ConnectError, httpx.ConnectTimeout, httpx.ProxyError)


def is_proxied(request: ApiRequest) -> bool:
    """Check whether a request uses the ``proxy`` subresource of a pod, Service or node."""
    return _PROXY.match(request.path) is not None


def refusal(error: StatusError) -> ApiRefused:
    """Convert a ``StatusError`` to the actor error with which an API server rejects a stream."""
    return ApiRefused(error.code, Blob(orjson.dumps(error.status())))


class Transport:
    """Sends API requests to one remote API server over a pool of HTTP connections.

    Close its httpx client, ``http``, when done. The constructor raises BadKubeconfig.
    """

    def __init__(self, access: Access) -> None:
        self._access = access
        config, tls = access.config, access.credentials.tls
        # httpx does not apply its sni_hostname extension inside a proxy's tunnel.
        tls.wrap_bio = partial(_wrap_bio, tls, config.server_name)  # type: ignore[method-assign]
        proxy = None
        if config.proxy:
            roots = trusting(b"") if config.proxy.startswith("https:") else None
            proxy = httpx.Proxy(config.proxy.replace("socks5h:", "socks5:", 1), ssl_context=roots)
        try:
            self.http = httpx.AsyncClient(
                base_url=access.server,
                verify=tls,
                proxy=proxy,
                timeout=httpx.Timeout(None, connect=_CONNECT_S),
                limits=httpx.Limits(max_connections=None),
                trust_env=False,
            )
        except ImportError:
            raise BadKubeconfig("a SOCKS proxy needs `pip install 'httpx[socks]'`") from None

    @asynccontextmanager
    async def open(self, request: ApiRequest, caller: Delivery) -> AsyncIterator[httpx.Response]:
        """Send an API request, and yield the successful HTTP response with its body still unread.

        The request is retried after a 429 or 5xx with Retry-After, and so is a read whose
        connection broke. It is retried at most ``RETRIES_MAX`` times, and only if the delay ends
        before the caller's deadline.

        Raises:
            ApiRefused: the server's response is a failure.
            StatusError: there is no response: 504 if a write may have happened, else 400, 401, 503.
        """
        try:
            response = await self._send_with_retries(request, caller)
            try:
                yield response
            finally:
                await _close(response)
        except (httpx.InvalidURL, httpx.LocalProtocolError) as error:
            raise errors.bad_request(f"the request cannot be sent: {error}") from None
        except (httpx.RequestError, ssl.SSLError) as error:
            proxy = self._access.config.proxy
            route = f" through {without_password(proxy)}" if proxy else ""
            text = f"{self._access.server} does not answer{route}: {_first_cause(error)!r}"
            harmless = request.method == "GET" or isinstance(error, _NOT_SENT)
            raise (errors.service_unavailable if harmless else errors.timeout)(text) from None
        except BadKubeconfig as error:
            raise errors.unauthorized(str(error)) from None

    async def _send_with_retries(self, request: ApiRequest, caller: Delivery) -> httpx.Response:
        proxied = is_proxied(request)
        retries = 0 if proxied else RETRIES_MAX
        while True:
            failure: Exception
            delay_s: int | None
            credentials = await self._access.headers()
            try:
                response = await self.http.send(self._build(request, credentials), stream=True)
            except (httpx.ReadError, httpx.WriteError, httpx.RemoteProtocolError) as error:
                is_tls = isinstance(_first_cause(error), ssl.SSLError)
                failure, delay_s = error, 1 if request.method == "GET" and not is_tls else None
            else:
                if response.is_success or (proxied and not response.is_error):
                    return response
                if response.status_code == 401:
                    self._access.credentials.rejected(credentials)
                delay_s = _retry_after_s(response)
                failure = await _failure(response, delay_s, proxied=proxied)
            if delay_s is None or not retries or delay_s >= caller.remaining_s:
                raise failure
            retries -= 1
            await anyio.sleep(delay_s)
            if caller.cancelled:
                raise failure

    def _build(self, request: ApiRequest, credentials: list[tuple[str, str]]) -> httpx.Request:
        # Resolved on the way, ".." would ask for another object as this user.
        if not {".", ".."}.isdisjoint(request.path.split("/")):
            raise httpx.InvalidURL("its path has a segment '.' or '..'")
        own = {
            b"accept": b"application/json" if request.accept == STORED else request.accept.encode(),
            b"user-agent": (request.user_agent or USER_AGENT).encode(),
        }
        # Through a proxy subresource the caller gets the body as it was sent.
        if is_proxied(request) or not self._access.config.compression:
            own[b"accept-encoding"] = b"identity"
        if not is_proxied(request):
            own[b"content-type"] = request.content_type.encode()
        given = ((name.lower().encode(), value.encode()) for name, value in request.headers)
        own |= {name: value for name, value in given if is_forwarded_header(name, value)}
        return self.http.build_request(
            request.method,
            quote(request.path, safe="/:"),
            params=request.query,
            headers=[*own.items(), *((key.encode(), value.encode()) for key, value in credentials)],
            content=bytes(request.body),
        )


def _wrap_bio(tls: ssl.SSLContext, name: str, *args: Any, **_given: Any) -> ssl.SSLObject:
    return ssl.SSLContext.wrap_bio(tls, args[0], args[1], server_hostname=name)


def _retry_after_s(response: httpx.Response) -> int | None:
    """Read a Retry-After in seconds; like client-go, ignore a date."""
    text = response.headers.get("retry-after", "")
    retriable = response.status_code == 429 or response.status_code >= 500
    return int(text) if retriable and re.fullmatch("[0-9]{1,9}", text) else None


async def _failure(response: httpx.Response, delay_s: int | None, *, proxied: bool) -> ApiRefused:
    """Read and close a failed response."""
    status, body = response.status_code, b""
    try:
        if status == 401:
            # Not read, so its connection ends: that keeps the certificate it began with.
            return refusal(errors.unauthorized())
        if proxied:
            async with closing(response.aiter_raw()) as pieces:
                async for piece in pieces:
                    if len(body := body + piece) >= _ERROR_BYTES_MAX:
                        break
        else:
            body = await response.aread()
    finally:
        await _close(response)
    if proxied or not delay_s:
        return ApiRefused(status, Blob(body))
    # Flow control rejects in plain text, so the header alone carries the delay.
    error = status_of(ApiResponse(status, Blob(body)))
    return refusal(evolve(error, details={**(error.details or {}), "retryAfterSeconds": delay_s}))


async def _close(response: httpx.Response) -> None:
    with anyio.CancelScope(shield=True):
        await response.aclose()


@asynccontextmanager
async def closing(pieces: AsyncIterator[bytes]) -> AsyncIterator[AsyncIterator[bytes]]:
    """Yield an httpx response body iterator, and close it fully when the block is left."""
    try:
        yield pieces
    finally:
        # httpx's generators do not close those below them: only an exception ends them all.
        with anyio.CancelScope() as ended:
            ended.cancel()
            async for _ in pieces:
                pass


def _first_cause(error: BaseException) -> BaseException:
    """Return the first cause with a message: on trio, httpx has none for untrusted certificates."""
    while not str(error) and (cause := error.__cause__ or error.__context__):
        error = cause
    return error
