"""Load balancer for the API servers: an ASGI app that routes each request to a healthy master.

It prefers masters whose store has a quorum, the store leader first (its writes need no forwarding).
Otherwise it picks any live master, which serves reads and rejects writes. When a master dies, its
pending requests get a 503, with Retry-After if they are safe to repeat. Paths under
``/debug/kube-actors/`` are handled here, for administrators only, so that they work when all
masters are down.
"""

import hmac
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Mapping
from functools import partial
from typing import Any

import anyio
import orjson
from anyio.abc import SocketAttribute
from anyio.streams.stapled import MultiListener

from kube_actors.actor import ActorError
from kube_actors.actor.tcp import listen_tcp
from kube_actors.api import StatusError, forbidden, service_unavailable, unauthorized
from kube_actors.apiserver.faults import FaultRuleSet
from kube_actors.apiserver.http import ASGI, as_request
from kube_actors.apiserver.webhooks import Router
from kube_actors.client.admin_api import REQUEST_BYTES_MAX
from kube_actors.cluster.mounted import HostServers, is_endless
from kube_actors.serialization import parse_json
from kube_actors.store import MemberStatus

Scope = dict[str, Any]
Message = dict[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]
AsgiApp = Callable[[Scope, Receive, Send], Awaitable[None]]
DebugHandler = Callable[[str, object], Awaitable[dict[str, Any] | AsyncIterator[bytes]]]

DEBUG_PREFIX = "/debug/kube-actors/"
NO_RESETS = "only a cluster that `kube-actors run` or `kube-actors up` itself starts can be reset"
SAFE_METHODS = ("GET", "HEAD", "OPTIONS")
PINNED_MASTER = "kube_actors.pinned_master"
"""An ASGI extension: only the master with its ``number`` may answer the request."""


class _Master:
    """A live master: its app, and the scopes of its in-flight requests."""

    def __init__(self, app: AsgiApp) -> None:
        self.app = app
        self.scopes: dict[int, anyio.CancelScope] = {}


class ApiLoadBalancer:
    """The cluster's load balancer. Masters are added with ``opened`` and removed with ``closed``.

    ``faults`` holds the API fault rules of all masters and survives their restarts. ``token`` is an
    administrator's bearer token; an empty one raises ``ValueError``.
    """

    def __init__(self, administrators: str, token: str, debug: DebugHandler) -> None:
        if not token:
            raise ValueError("the administrator's token is empty")
        self._masters: dict[int, _Master] = {}
        self._health: dict[int, MemberStatus | None] = {}
        self._best_first: list[int] = []
        self._administrators = administrators
        self._token = token
        self._debug = debug
        self.faults = FaultRuleSet(anyio.current_time)
        self._hosts = HostServers()
        self.forwarded = 0
        self._next_request: anyio.Event | None = None
        self.requests = 0
        self.serving: Callable[[Any], None] = lambda server: None
        """Called with each API server that starts serving."""
        self.webhook_routers: list[Router] = []
        """Asked by every API server before it resolves a webhook's address itself."""

    async def wait_request(self) -> None:
        """Wait until the next request comes."""
        if self._next_request is None:
            self._next_request = anyio.Event()
        await self._next_request.wait()

    def opened(self, master: int, app: AsgiApp) -> None:
        """Add a master to the load balancer's backends; ``app`` is its API server's ASGI app."""
        self._masters[master] = _Master(app)
        self._rank_all()

    def closed(self, master: int) -> None:
        """Remove a dead master and cancel its in-flight requests."""
        dead = self._masters.pop(master, None)
        self._rank_all()
        if dead is not None:
            for scope in list(dead.scopes.values()):
                scope.cancel()

    def set_health(self, health: Mapping[int, MemberStatus | None]) -> None:
        """Update each master's store status; None means that it did not respond in time."""
        self._health = dict(health)
        self._rank_all()

    def masters(self) -> list[int]:
        """Return the numbers of the running masters, in the order in which requests prefer them."""
        return self._best_first

    def _rank_all(self) -> None:
        self._best_first = sorted(self._masters, key=self._rank)

    def _rank(self, master: int) -> tuple[bool, bool, bool, int]:
        status = self._health.get(master)
        if status is None:
            return (True, True, True, master)
        return (False, status.read_only, status.leader != status.member, master)

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        # Every framework has ASGI types of its own, and only Any is all of them.
        if scope["type"] == "websocket":
            receive, send = as_request(receive, send)
        elif scope["type"] != "http":
            return
        self.requests += 1
        if self._next_request is not None:
            self._next_request.set()
            self._next_request = None
        path = scope["path"].removeprefix(scope.get("root_path", ""))
        if path.startswith(DEBUG_PREFIX):
            what = path.removeprefix(DEBUG_PREFIX)
            if self._is_administrator(scope):
                await self.answer_debug(what, receive, send)
            else:
                await send_error(send, self._debug_auth_error(what, scope))
            return
        pinned = (scope.get("extensions") or {}).get(PINNED_MASTER, {}).get("number")
        if pinned and pinned not in self._masters:
            raise ConnectionAbortedError("the master at the other end of this connection has died")
        for number in [pinned] if pinned else self.masters()[:1]:
            if scope.get("asgi") is not ASGI and _is_long_running(scope, path):
                await self._forward_endless(self._masters[number], scope, receive, send)
            else:
                await self._forward(self._masters[number], scope, receive, send)
            return
        await send_error(send, service_unavailable("no master is alive", retry_after_s=1))

    async def _forward_endless(
        self, master: _Master, scope: Scope, receive: Receive, send: Send
    ) -> None:
        """Forward a watch that came through the host's server, and end it with that server."""
        last: Message = {}

        async def recording_send(message: Message) -> None:
            nonlocal last
            last = message
            await send(message)

        forward = partial(self._forward, master, scope, receive, recording_send)
        if not await self._hosts.run_until_shutdown(scope.get("server"), forward):
            return
        if not last:
            await send_error(
                send, service_unavailable("the server is shutting down", retry_after_s=1)
            )
        elif last["type"] == "http.response.start" or last.get("more_body"):
            await send({"type": "http.response.body", "body": b""})

    async def _forward(self, master: _Master, scope: Scope, receive: Receive, send: Send) -> None:
        self.forwarded += 1
        ticket = self.forwarded
        started = False

        async def tracking_send(message: Message) -> None:
            nonlocal started
            started = True
            await send(message)

        cut = anyio.CancelScope()
        master.scopes[ticket] = cut
        try:
            with cut:
                await master.app(scope, receive, tracking_send)
        finally:
            master.scopes.pop(ticket, None)
        if not cut.cancelled_caught:
            return
        if started:
            # Only closing the connection can signal a truncated response.
            raise ConnectionAbortedError("the master died while it was answering")
        harmless = scope.get("method", "GET") in SAFE_METHODS
        text = "the master died before it answered"
        if not harmless:
            text += "; whether the write happened is unknown"
        await send_error(send, service_unavailable(text, retry_after_s=1 if harmless else 0))

    async def answer_debug(self, what: str, receive: Receive, send: Send) -> None:
        """Handle a debug API request. The caller must already have authorized it."""
        body = b""
        more = True
        while more and len(body) <= REQUEST_BYTES_MAX:
            message = await receive()
            if message["type"] != "http.request":
                return
            body += message.get("body", b"")
            more = message.get("more_body", False)
        try:
            if len(body) > REQUEST_BYTES_MAX:
                raise ValueError(f"the request exceeds the limit of {REQUEST_BYTES_MAX:,} bytes")
            answer = await self._debug(what, parse_json(body) if body else {})
            # An error before the first chunk can still get an error response.
            first = await anext(answer, b"") if isinstance(answer, AsyncIterator) else b""
        except (KeyError, ValueError) as error:
            await respond(send, 400, {"error": str(error.args[0] if error.args else error)})
        except ActorError as error:
            await respond(send, 503, {"message": f"{error}; try again later"})
        else:
            if isinstance(answer, AsyncIterator):
                await _stream(send, first, answer)
            else:
                await respond(send, 200, answer)

    def _is_administrator(self, scope: Scope) -> bool:
        if _impersonates(scope):
            return False
        certificate = (scope.get("extensions") or {}).get("kube_actors.client_certificate")
        if certificate and self._administrators in certificate.get("organizations", ()):
            return True
        token = bearer_token(scope)
        return bool(token) and hmac.compare_digest(token or b"", self._token.encode())

    def _debug_auth_error(self, what: str, scope: Scope) -> StatusError:
        if bearer_token(scope) == b"":
            return unauthorized()
        detail = f"{DEBUG_PREFIX}{what} is for administrators only"
        if _impersonates(scope):
            detail += ", and does not support impersonation"
        return forbidden(None, "", detail)


def _is_long_running(scope: Scope, path: str) -> bool:
    return scope.get("method") == "GET" and is_endless(path, scope.get("query_string", b""))


def _impersonates(scope: Scope) -> bool:
    """Check whether the request has impersonation headers."""
    return any(name.startswith(b"impersonate-") for name, _ in scope["headers"])


def bearer_token(scope: Scope) -> bytes | None:
    """Return the token of the Authorization header, None without one."""
    for name, value in scope["headers"]:
        kind, _, token = value.partition(b" ")
        if name == b"authorization" and kind.lower() == b"bearer":
            return bytes(token.strip())
    return None


async def _stream(send: Send, first: bytes, parts: AsyncIterator[bytes]) -> None:
    """Stream a response body. A later error can only be signalled by closing the connection."""
    headers = [(b"content-type", b"application/octet-stream")]
    try:
        await send({"type": "http.response.start", "status": 200, "headers": headers})
        await send({"type": "http.response.body", "body": first, "more_body": True})
        async for part in parts:
            await send({"type": "http.response.body", "body": part, "more_body": True})
        await send({"type": "http.response.body", "body": b""})
    finally:
        # Close the producer now instead of waiting for garbage collection.
        if isinstance(parts, AsyncGenerator):
            await parts.aclose()


async def respond(
    send: Send, status: int, body: Any, headers: tuple[tuple[bytes, bytes], ...] = ()
) -> None:
    """Send a JSON response from the load balancer itself."""
    data = orjson.dumps(body)
    await send(
        {
            "type": "http.response.start",
            "status": status,
            "headers": [
                (b"content-type", b"application/json"),
                (b"content-length", str(len(data)).encode()),
                *headers,
            ],
        }
    )
    await send({"type": "http.response.body", "body": data})


async def send_error(send: Send, error: StatusError) -> None:
    """Respond with the error's Status, and Retry-After if it has one."""
    status = error.status()
    after = (status.get("details") or {}).get("retryAfterSeconds")
    headers = ((b"retry-after", str(after).encode()),) if after else ()
    await respond(send, error.code, status, headers)


async def listen(address: str | None) -> tuple[Any, str, int]:
    """Listen on ``host:port``; return the listener, and the host and actual port to connect to.

    For None, return no listener and a placeholder address for API objects. Raises OSError.
    """
    if address is None:
        return None, "127.0.0.1", 6443
    host, _, port = address.rpartition(":")
    host = host.strip("[]") or "127.0.0.1"
    try:
        listener = await listen_tcp(host, int(port))
    except OSError as error:
        raise OSError(
            error.errno, f"cannot listen on {address}: {error.strerror or error}"
        ) from None
    return listener, connect_host(host), advertised_address(listener)[1]


def advertised_address(listener: MultiListener[Any]) -> tuple[str, int]:
    """Return the listener's IP and port for Endpoints objects, preferring IPv4."""
    bound: list[Any] = [each.extra(SocketAttribute.local_address) for each in listener.listeners]
    address, port = min(bound, key=lambda each: ":" in each[0])
    return connect_host(address), port


def connect_host(host: str) -> str:
    """Return the address to connect to locally: loopback if ``host`` is a wildcard."""
    return {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
