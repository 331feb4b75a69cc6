"""The pipeline's request and response types, the same for HTTP clients and for actors."""

from collections import deque
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Iterable,
    Iterator,
    Sequence,
)
from contextlib import AbstractAsyncContextManager
from typing import Any, Protocol
from urllib.parse import unquote_to_bytes, urlencode

import anyio
import attrs
import orjson

from kube_actors._base.frozen import define, frozen
from kube_actors.api import Object, errors, quote
from kube_actors.apiserver.cache import ErrorWatcher, Watcher

JSON = "application/json"
YAML = "application/yaml"
PARAMETERS_MAX = 1000
_ACCEPT_CHARS_MAX, _CHOICES_MAX = 1024, 32
PIECES_PER_STEP = 16
"""Chunks of a long response generated between yields to the event loop: a megabyte."""


Extra = tuple[tuple[str, tuple[str, ...]], ...]
"""A user's extra attributes: ordered pairs of a key and its values."""

_NODE_PREFIX, _NODES = "system:node:", "system:nodes"


@frozen
class User:
    """An authenticated user: name, groups, uid and extra attributes."""

    name: str
    groups: tuple[str, ...] = ()
    uid: str = ""
    # Excluded from equality: no rule uses it, and it contains the token's ID, which would turn
    # per-user caches into per-token caches.
    extra: Extra = attrs.field(default=(), eq=False)
    grants: tuple[tuple[str, str], ...] = ()
    """Extra RBAC rules that an in-process controller sends along; HTTP clients have none."""

    @property
    def node(self) -> str | None:
        """The node name if this user is a kubelet (possibly ""), otherwise None."""
        if _NODES not in self.groups or not self.name.startswith(_NODE_PREFIX):
            return None
        return self.name.removeprefix(_NODE_PREFIX)


def user_info(user: User) -> dict[str, Any]:
    """Return a user as an authentication/v1 UserInfo, omitting empty fields."""
    info: dict[str, Any] = {"username": user.name}
    if user.uid:
        info["uid"] = user.uid
    if user.groups:
        info["groups"] = list(user.groups)
    if user.extra:
        info["extra"] = {key: list(values) for key, values in user.extra}
    return info


ANONYMOUS = User("system:anonymous", ("system:unauthenticated",))


@frozen
class Credentials:
    """What a request presents to authenticate: an already known user, or a bearer token.

    ``user`` comes from a client certificate or from a calling actor. ``bearer`` is None without a
    token, and "" for an empty one.
    """

    user: User | None = None
    bearer: str | None = attrs.field(default=None, repr=False)
    impersonate: User | None = None


class Query:
    """The query parameters of a request URL; a repeated parameter keeps all its values."""

    __slots__ = ("_values",)

    def __init__(self, pairs: Iterable[tuple[str, str]] = ()) -> None:
        self._values: dict[str, list[str]] = {}
        for name, value in pairs:
            self._values.setdefault(name, []).append(value)

    @classmethod
    def parse(cls, text: str) -> "Query":
        """Parse a query string; a parameter without a value gets an empty one.

        Raises ``StatusError`` 400 for more than ``PARAMETERS_MAX`` parameters.
        """
        if not text:
            return cls()
        if text.count("&") >= PARAMETERS_MAX:
            raise errors.bad_request(
                f"too many query parameters: a query may have at most {PARAMETERS_MAX} parameters"
            )
        parts = (part.partition("=") for part in text.split("&") if part)
        return cls((_plain(name), _plain(value)) for name, _, value in parts)

    def __bool__(self) -> bool:
        return bool(self._values)

    def get(self, name: str) -> str:
        """Return a parameter's first value, "" if there is none."""
        values = self._values.get(name)
        return values[0] if values else ""

    def all(self, name: str) -> tuple[str, ...]:
        """Return all values of a parameter, in their order."""
        return tuple(self._values.get(name, ()))

    def text(self) -> str:
        """Encode the parameters as a query string."""
        return urlencode(self._values, doseq=True)

    def has(self, name: str) -> bool:
        """Check whether a parameter is present, with or without a value."""
        return name in self._values

    def flag(self, name: str) -> bool | None:
        """Return a boolean parameter, or None if absent; only ``0`` and ``false`` are false."""
        if name not in self._values:
            return None
        return self.get(name).lower() not in ("0", "false")

    def integer(self, name: str) -> int | None:
        """Parse a query parameter as a 64-bit integer; return None if it is absent or empty.

        Raises ``StatusError`` 400 if it is not such an integer.
        """
        value = self.get(name)
        if not value:
            return None
        digits = value[1:] if value[0] in "+-" else value
        if not (digits.isascii() and digits.isdigit()):
            text = f"strconv.ParseInt: parsing {quote(value)}: invalid syntax"
            raise errors.bad_request(text)
        if len(digits) > 19 or not -(2**63) <= int(value) < 2**63:
            text = f"strconv.ParseInt: parsing {quote(value)}: value out of range"
            raise errors.bad_request(text)
        return int(value)


def _plain(text: str) -> str:
    text = text.replace("+", " ")
    # Unquote as bytes: the string version is twenty times slower per escape.
    return unquote_to_bytes(text).decode("utf-8", "replace") if "%" in text else text


def _first_choices(accept: str) -> str:
    """Truncate an Accept header to bound memory use.

    Parsed headers are cached, even for anonymous clients, and take 100 times their size.
    """
    if len(accept) <= _ACCEPT_CHARS_MAX and accept.count(",") < _CHOICES_MAX:
        return accept
    return ",".join(accept[:_ACCEPT_CHARS_MAX].split(",")[:_CHOICES_MAX])


@define(kw_only=True)
class Request:
    """An API request. ``path`` has no query; ``body`` is complete once the transport has read it.

    ``headers`` are raw, with lower-case names. ``source_ips`` are the addresses of the client and
    its proxies, as they report them; ``audit_id`` is the client's ID for the audit log. ``as_of``
    is the revision of an injected stale read, or 0. ``peer_port`` is the client's TCP port, or 0.
    """

    method: str
    path: str
    query: Query
    credentials: Credentials
    content_type: str = JSON
    accept: str = attrs.field(default=JSON, converter=_first_choices)
    body: bytes = attrs.field(default=b"", repr=False)
    user_agent: str = ""
    source_ips: tuple[str, ...] = ()
    audit_id: str = ""
    as_of: int = 0
    peer_port: int = 0
    headers: Sequence[tuple[bytes, bytes]] = attrs.field(default=(), repr=False)


@frozen
class ApiServerResponse:
    """A response with a complete body; ``json`` is that body before it became YAML or protobuf."""

    status: int
    body: bytes = attrs.field(repr=False)
    content_type: str = JSON
    warnings: tuple[str, ...] = ()
    headers: tuple[tuple[str, str], ...] = ()
    json: bytes = attrs.field(default=b"", repr=False, eq=False)


@frozen
class ChunkedResponse:
    """A long 200 response whose chunks are generated as they are sent; it can be read only once.

    ``held_bytes`` estimates the memory that stays in use only because the response is unsent.
    ``rewrite`` transforms each chunk before it is sent, so that slow work can run off the event
    loop.
    """

    pieces: Iterator[bytes] = attrs.field(repr=False)
    held_bytes: int
    content_type: str = JSON
    warnings: tuple[str, ...] = ()
    headers: tuple[tuple[str, str], ...] = ()
    rewrite: Callable[[bytes], Awaitable[bytes]] | None = None

    async def whole(self) -> ApiServerResponse:
        """Join all chunks into one response, yielding to the event loop in between."""
        pieces = []
        for piece in self.pieces:
            pieces.append(await self.rewrite(piece) if self.rewrite else piece)
            if len(pieces) % PIECES_PER_STEP == 0:
                await anyio.lowlevel.checkpoint()
        return ApiServerResponse(
            200, b"".join(pieces), self.content_type, self.warnings, self.headers
        )


@define(eq=False)
class BufferedChunks:
    """Chunks that were encoded in advance, and their total size."""

    pieces: deque[bytes] = attrs.field(factory=deque, repr=False)
    size: int = 0


@frozen
class WatchResponse:
    """The response to a watch request. Whoever sends its events must call ``end`` afterwards."""

    watcher: Watcher | ErrorWatcher
    timeout_s: float
    content_type: str = JSON
    warnings: tuple[str, ...] = ()
    headers: tuple[tuple[str, str], ...] = ()
    ended: Callable[[], None] | None = None

    def end(self) -> None:
        """Close the watch, and call the callback ``ended`` if one is set."""
        self.watcher.end()
        if self.ended is not None:
            self.ended()


@frozen
class StreamResponse:
    """A response whose body is streamed, such as a container's log.

    ``chunks`` is an async context manager that opens the stream and yields an iterator of bytes.
    The headers go out with the first chunk, so that an earlier error gets its status code. A stream
    that may stay silent must therefore begin with an empty chunk.
    """

    chunks: AbstractAsyncContextManager[AsyncIterator[bytes]]
    content_type: str = "text/plain"
    headers: tuple[tuple[str, str], ...] = ()


class StreamingSession(Protocol):
    """An exec, attach or port-forward session with a process in a pod."""

    def output(self) -> AsyncGenerator[tuple[str, bytes]]:
        """Yield ``(stream name, bytes)`` until the process exits; raises ``StatusError``."""

    @property
    def result(self) -> Object:
        """The final ``Status``, available once ``output`` has ended."""

    async def write(self, data: bytes) -> None:
        """Write to stdin, waiting until the process accepts the data or exits."""

    async def end_input(self) -> None:
        """Close the process's stdin."""

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the process's terminal."""


@frozen
class SessionResponse:
    """The response to an exec, attach or port-forward request, which needs a connection upgrade.

    ``talk`` and ``look`` are async context managers that contact the kubelet, and may raise
    ``StatusError``. Entering ``talk`` starts the session. Entering ``look`` only has the kubelet
    validate the request. It is used if the client asked for no upgrade, so that the kubelet's error
    takes precedence over "Upgrade request required".

    ``streams`` names the streams that the client requested. For port-forward, ``dial`` opens one
    session per connection, and ``ports`` come from the query.
    """

    talk: AbstractAsyncContextManager[StreamingSession]
    look: AbstractAsyncContextManager[StreamingSession]
    streams: tuple[str, ...] = ()
    dial: Callable[[str], AbstractAsyncContextManager[StreamingSession]] | None = None
    ports: tuple[int, ...] = ()
    content_type: str = JSON
    warnings: tuple[str, ...] = ()
    headers: tuple[tuple[str, str], ...] = ()


@frozen
class Relayed:
    """A backend's response, as it is passed on to the client of a proxied request.

    ``pieces`` yields the body, and is None if the response cannot have one. After a 101 it yields
    the upgraded protocol's bytes, and the function ``say`` sends bytes to the backend.
    """

    status: int
    headers: list[tuple[bytes, bytes]] = attrs.field(repr=False)
    pieces: AsyncIterator[bytes] | None = attrs.field(repr=False)
    say: Callable[[bytes], Awaitable[None]] | None = None


@frozen
class ProxyResponse:
    """The response to a request that is proxied to a pod, Service, node or extension API server.

    Entering the context manager ``relayed`` sends the request, and may raise ``StatusError``.
    """

    relayed: AbstractAsyncContextManager[Relayed]
    content_type: str = JSON
    warnings: tuple[str, ...] = ()
    headers: tuple[tuple[str, str], ...] = ()


AnyAnswer = (
    ApiServerResponse
    | ChunkedResponse
    | WatchResponse
    | StreamResponse
    | SessionResponse
    | ProxyResponse
)


def object_response(obj: Any, status: int = 200) -> ApiServerResponse:
    """Return a response with ``obj`` encoded as JSON."""
    return ApiServerResponse(status, orjson.dumps(obj))


def error_response(error: errors.StatusError) -> ApiServerResponse:
    """Return an error's Status as a response, with Retry-After if the error has one."""
    headers: tuple[tuple[str, str], ...] = ()
    if error.retry_after_s:
        headers = (("retry-after", str(error.retry_after_s)),)
    return ApiServerResponse(error.code, orjson.dumps(error.status()), headers=headers)


def success_response(details: dict[str, Any] | None = None, *, code: int = 0) -> ApiServerResponse:
    """Return a response with a Success ``Status`` and optional ``details`` or ``code``."""
    status: dict[str, Any] = {
        "kind": "Status",
        "apiVersion": "v1",
        "metadata": {},
        "status": "Success",
    }
    if details:
        status["details"] = details
    if code:
        status["code"] = code
    return object_response(status)
