"""Webhook HTTP client with a connection pool."""

import ssl
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import lru_cache, partial
from random import Random

import anyio
import attrs
import orjson
from anyio.abc import ByteStream

from kube_actors._base.frozen import frozen
from kube_actors.actor import Actor, Clock
from kube_actors.actor.tcp import trusting
from kube_actors.api import Object, errors
from kube_actors.api.manifest import decode_yaml
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.config import CoroutinePods
from kube_actors.apiserver.webhooks.endpoints import endpoint_of
from kube_actors.apiserver.webhooks.failures import WebhookFailed, describe_connection_error
from kube_actors.apiserver.webhooks.hook import Hook
from kube_actors.apiserver.webhooks.simulated import SimulatedBackend
from kube_actors.net.outbound import (
    HttpConnection,
    MalformedResponse,
    StaleConnection,
    is_plaintext,
)

ANSWER_BYTES_MAX = 32 * 1024 * 1024
"""Large enough for the conversion of a long list; admission responses are far smaller."""
IDLE_S = 90.0
IDLE_MAX = 25
"""The maximum number of idle connections per webhook, as in client-go."""
_STATUS_BYTES_MAX = 1 << 16
_YAML_BYTES_MAX = 1 << 14
"""The most YAML that is parsed without yielding to the event loop."""
_REDIRECTS_MAX = 10
_REDIRECTS_WITH_BODY = (307, 308)
_REDIRECTS = (301, 302, 303, *_REDIRECTS_WITH_BODY)

_Place = tuple[str, int, str, bytes]


@frozen
class Reply:
    """A webhook's whole response."""

    status: int
    media_type: str
    location: str
    body: bytes = attrs.field(repr=False)


@frozen
class Route:
    """How to connect to a webhook server outside the cluster, such as an operator under test.

    The function ``connect`` opens a byte stream to it, or raises OSError. If ``tls`` is false, the
    stream carries plain HTTP.
    """

    connect: Callable[[], Awaitable[ByteStream]]
    tls: bool = True


Router = Callable[[Hook, Object | None], Route | None]
"""Gets a webhook and its Service, if any; None leaves the webhook to its URL or endpoints."""


@lru_cache(maxsize=256)
def _trust(bundle: bytes) -> ssl.SSLContext:
    try:
        context = trusting(bundle)
    except ValueError as error:
        raise WebhookFailed(f"unable to load root certificates: {error}") from None
    context.set_alpn_protocols(["http/1.1"])
    return context


class WebhookClient:
    """An apiserver's webhook client; ``run`` closes idle connections, and all when it ends."""

    def __init__(
        self,
        cache: WatchCache,
        clock: Clock,
        random: Random,
        *,
        bytes_max: int = ANSWER_BYTES_MAX,
        coroutine_pods: tuple[CoroutinePods, Actor] | None = None,
    ) -> None:
        self._coroutine_pods = coroutine_pods
        self._cache = cache
        self._clock = clock
        self._random = random
        self._bytes_max = bytes_max
        self._idle: dict[_Place, list[tuple[HttpConnection, float]]] = {}
        """Pooled connections, each with the time at which it became idle."""
        self.routers: Sequence[Router] = ()

    async def run(self) -> None:
        """Close idle connections periodically, and all of them when cancelled."""
        try:
            while True:
                await anyio.sleep(IDLE_S / 2)
                await self._close_idle(self._clock.monotonic() - IDLE_S)
        finally:
            await self._close_idle(float("inf"))

    async def post(self, hook: Hook, body: bytes, *, timeout_s: float, query: str = "") -> bytes:
        """Post JSON and return the JSON body of a successful response; raises ``WebhookFailed``.

        ``timeout_s`` covers the whole call, including lookup and connecting. ``query`` is appended
        to the path. The body may be sent twice if a pooled connection turns out to be closed.
        """
        path = f"{hook.path}?{query}" if query else hook.path
        try:
            with anyio.fail_after(timeout_s):
                reply = await self._follow(hook, path, body)
        except TimeoutError:
            text = f'Post "https://{hook.authority}{path}": context deadline exceeded'
            raise WebhookFailed(text) from None
        except SimulatedBackend:
            raise
        except WebhookFailed as error:
            raise WebhookFailed(f'Post "https://{hook.authority}{path}": {error}') from None
        if not 200 <= reply.status < 300:
            raise WebhookFailed(_refusal(reply))
        if not reply.body:
            raise WebhookFailed(f"0-length response with status code: {reply.status}")
        return _from_yaml(reply.body) if reply.media_type == "application/yaml" else reply.body

    async def _follow(self, hook: Hook, path: str, body: bytes | None) -> Reply:
        """Send the request and follow same-server redirects, like Go's ``http.Client``."""
        for _ in range(_REDIRECTS_MAX):
            reply = await self._exchange(hook, _request(hook, path, body))
            if reply.status not in _REDIRECTS or not reply.location:
                return reply
            path = hook.redirected(path, reply.location)
            body = body if reply.status in _REDIRECTS_WITH_BODY else None
        raise WebhookFailed(f"stopped after {_REDIRECTS_MAX} redirects")

    def _simulated_route(self, backend: SimulatedBackend) -> Route:
        """Return the way to a simulated pod if it runs a program; otherwise raise ``backend``."""
        pod = self._cache.resource("", "pods").get(*backend.pod.split("/"))
        if not (pod and self._coroutine_pods and self._coroutine_pods[0].serves(pod.decode())):
            raise backend
        pods, actor = self._coroutine_pods
        return Route(partial(pods.connect, actor, *backend.endpoint))

    async def _exchange(self, hook: Hook, request: bytes) -> Reply:
        host, port = hook.host, hook.port
        route = self._route(hook)
        if hook.service is not None and route is None:
            try:
                host, port = endpoint_of(self._cache, hook.service, self._random)
            except SimulatedBackend as backend:
                (host, port), route = backend.endpoint, self._simulated_route(backend)
        place = (host, port, hook.host, hook.ca_bundle)
        try:
            if route is not None:
                return await self._ask_routed(route, hook, request)
            while True:
                connection = await self._connection(place)
                try:
                    return await self._ask(connection, request)
                except StaleConnection:
                    # This terminates: each retry discards a pooled connection, and a new one is
                    # never stale.
                    continue
                finally:
                    await self._give_back(place, connection)
        except MalformedResponse as error:
            text = f"net/http: HTTP/1.x transport connection broken: {error}"
            raise WebhookFailed(text) from None
        except (
            OSError,
            anyio.EndOfStream,
            anyio.BrokenResourceError,
            anyio.ClosedResourceError,
        ) as error:
            raise WebhookFailed(describe_connection_error(error, host, port)) from None

    def _route(self, hook: Hook) -> Route | None:
        if not self.routers:
            return None
        services, named = self._cache.resource("", "services"), hook.service
        entry = services.get(named.namespace, named.name) if named else None
        routes = (router(hook, entry.decode() if entry else None) for router in self.routers)
        return next(filter(None, routes), None)

    async def _ask_routed(self, route: Route, hook: Hook, request: bytes) -> Reply:
        """Use a new connection each time, since the server behind a route comes and goes."""
        connection = HttpConnection(await route.connect())
        try:
            if route.tls and not is_plaintext(connection.stream):
                await connection.start_tls(_trust(hook.ca_bundle), hook.host)
            return await self._ask(connection, request)
        finally:
            await connection.aclose()

    async def _ask(self, connection: HttpConnection, request: bytes) -> Reply:
        await connection.request(request)
        pieces, size = [], 0
        while piece := await connection.read():
            pieces.append(piece)
            size += len(piece)
            if size > self._bytes_max:
                raise WebhookFailed(f"the response is larger than {self._bytes_max} bytes")
        headers = connection.headers
        media_type = headers.get("content-type", "").partition(";")[0].strip().lower()
        return Reply(connection.status, media_type, headers.get("location", ""), b"".join(pieces))

    async def _connection(self, place: _Place) -> HttpConnection:
        idle = self._idle.get(place)
        while idle:
            connection, _ = idle.pop()
            if not connection.is_stale():
                return connection
            await connection.aclose()
        host, port, name, bundle = place
        return await HttpConnection.open(host, port, _trust(bundle), name)

    async def _give_back(self, place: _Place, connection: HttpConnection) -> None:
        idle = self._idle.setdefault(place, [])
        if connection.reusable and len(idle) < IDLE_MAX:
            idle.append((connection, self._clock.monotonic()))
        else:
            await connection.aclose()

    async def _close_idle(self, before_s: float) -> None:
        for place in list(self._idle):
            idle = self._idle[place]
            old = [each for each, since_s in idle if since_s <= before_s]
            kept = [(each, since_s) for each, since_s in idle if since_s > before_s]
            if kept:
                self._idle[place] = kept
            else:
                del self._idle[place]
            for connection in old:
                await connection.aclose()


def _refusal(reply: Reply) -> str:
    """Return the error message for a failed response; for a ``Status``, its own message."""
    with suppress(ValueError, KeyError, TypeError):
        status = orjson.loads(reply.body[:_STATUS_BYTES_MAX])
        if (status["kind"], status["status"]) == ("Status", "Failure"):
            return str(status["message"])
    is_text = reply.media_type.startswith("text/")
    body_text = reply.body[:2048].decode(errors="replace").strip() if is_text else ""
    return errors.generic(reply.status, body_text or "unknown").message


def _from_yaml(body: bytes) -> bytes:
    if len(body) > _YAML_BYTES_MAX:
        raise WebhookFailed(
            f"a response larger than {_YAML_BYTES_MAX} bytes must be JSON, not YAML"
        )
    try:
        return orjson.dumps(decode_yaml(body).value)
    except (errors.StatusError, TypeError) as error:
        raise WebhookFailed(f"error converting YAML to JSON: {error}") from None


def _request(hook: Hook, path: str, body: bytes | None) -> bytes:
    """Return a POST of ``body``, a GET if there is none."""
    head = (
        f"{path} HTTP/1.1\r\nHost: {hook.authority}\r\n"
        "User-Agent: kube-apiserver-admission\r\nAccept: application/json, */*\r\n"
    )
    if body is None:
        return f"GET {head}\r\n".encode()
    about = f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n"
    return f"POST {head}{about}\r\n".encode() + body
