"""The HTTP transport as an ASGI application, mountable in any ASGI server or framework.

It only translates HTTP to the pipeline's ``Request`` and the response back. The body is read when
the pipeline asks for it, after authentication and authorization. Watches and logs are streamed with
back-pressure and end when the client disconnects.
"""

from collections.abc import Iterable, Mapping
from contextlib import nullcontext
from functools import lru_cache, partial

import anyio

from kube_actors.actor import Actor
from kube_actors.actor.loop import running_library
from kube_actors.api import errors, is_ip_address
from kube_actors.apiserver.asgi_types import AsgiApp, Receive, Scope, Send
from kube_actors.apiserver.cache import WakeQueue
from kube_actors.apiserver.endpoints.compression import compressed, takes_gzip
from kube_actors.apiserver.endpoints.disconnect import DisconnectScope
from kube_actors.apiserver.endpoints.frames import WatchChunkCache, watch_pieces
from kube_actors.apiserver.endpoints.impersonation import impersonated
from kube_actors.apiserver.endpoints.in_flight import InFlightLimiter, InFlightRequest
from kube_actors.apiserver.endpoints.json_layout import laid_out
from kube_actors.apiserver.endpoints.messages import as_messages, offered_token, without_token
from kube_actors.apiserver.endpoints.observed import show_request
from kube_actors.apiserver.endpoints.relaying import relay
from kube_actors.apiserver.endpoints.streaming.negotiation import hold
from kube_actors.apiserver.faults import (
    INJECTED,
    FaultRuleSet,
    Injector,
    Step,
    send_events,
    watched,
)
from kube_actors.apiserver.http import as_request
from kube_actors.apiserver.pipeline import handle
from kube_actors.apiserver.request import (
    PIECES_PER_STEP,
    AnyAnswer,
    ApiServerResponse,
    ChunkedResponse,
    Credentials,
    ProxyResponse,
    Query,
    Request,
    SessionResponse,
    StreamResponse,
    User,
    WatchResponse,
    error_response,
)
from kube_actors.apiserver.server import Server

_PROXIES_MAX = 64
"""Only the nearest forwarded addresses are parsed: a client can send 14,000, at 7 µs each."""
_NO_FAULTS = nullcontext()


def create_app(
    server: Server, *, faults: FaultRuleSet | None = None, actor: Actor | None = None
) -> AsgiApp:
    """Return the API of ``server`` as an ASGI app, with the fault injection rules of ``faults``.

    Given the server's ``actor``, it shows writes to the observers of that actor's messages.
    """
    rules = FaultRuleSet(anyio.current_time) if faults is None else faults
    limiter, wake_queue, pieces = InFlightLimiter(server), WakeQueue(), WatchChunkCache()

    async def app(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            await _lifespan(receive, send)
            return
        if scope["type"] == "websocket":
            scope = {**scope, "method": "GET"}
            receive, send = as_request(receive, send)
        elif scope["type"] != "http":
            raise ValueError(f"unsupported ASGI scope {scope['type']!r}")
        headers = _first(scope["headers"])
        tracked = InFlightRequest(limiter, scope["method"], headers, receive)
        injector = None
        if rules.standing or rules.listeners:
            injector = Injector(rules, server, tracked.read_body)
            send = partial(injector.response.send_asgi, scope, send)
        with injector.response if injector else _NO_FAULTS:
            try:
                request = _read(scope, headers)
                show_answer = None
                if actor is not None and actor.runtime.observers and request.method != "GET":
                    show_answer = show_request(actor, request)
                answer = await handle(server, request, (injector or tracked).read_body)
                send = as_messages(scope, answer, send)
                if injector is not None:
                    injector.trace(request, answer)
                if show_answer is not None:
                    show_answer(answer)
                tracked.answered(unfinished=isinstance(answer, ChunkedResponse))
                answer = laid_out(answer, request)
                if takes_gzip(headers.get(b"accept-encoding", b"")):
                    answer = compressed(answer)
                if isinstance(answer, SessionResponse):
                    await hold(answer, scope, receive, send)
                elif isinstance(answer, WatchResponse):
                    gone = DisconnectScope(scope, receive)
                    await _send_watch(
                        answer, request, tracked, gone, send, rules, server, pieces, wake_queue
                    )
                elif isinstance(answer, ProxyResponse):
                    await relay(answer, scope["type"], receive, send)
                elif isinstance(answer, StreamResponse):
                    await _send_stream(answer, tracked, DisconnectScope(scope, receive), send)
                else:
                    await _give(answer, tracked, send)
            except errors.StatusError as error:
                await _send(send, error_response(error), tracked)
            finally:
                tracked.leave()

    return app


async def _lifespan(receive: Receive, send: Send) -> None:
    while True:
        message = await receive()
        await send({"type": message["type"] + ".complete"})
        if message["type"] == "lifespan.shutdown":
            return


def _first(pairs: Iterable[tuple[bytes, bytes]]) -> dict[bytes, bytes]:
    """Return the headers by name; for a repeated header the first value wins, as in Go."""
    headers: dict[bytes, bytes] = {}
    for name, value in pairs:
        headers.setdefault(name, value)
    return headers


def _read(scope: Scope, headers: Mapping[bytes, bytes]) -> Request:
    """Return the request without its body; raises ``StatusError`` 400."""
    path = scope["path"]
    root = scope.get("root_path", "")
    if root and path.startswith(root):
        path = path[len(root) :] or "/"
    return Request(
        method=scope["method"],
        path=path,
        query=Query.parse(scope["query_string"].decode("latin-1")),
        credentials=_credentials(scope, headers),
        content_type=headers.get(b"content-type", b"application/json").decode("latin-1"),
        accept=headers.get(b"accept", b"application/json").decode("latin-1"),
        user_agent=headers.get(b"user-agent", b"").decode("latin-1"),
        source_ips=_source_ips(scope, headers),
        peer_port=(scope.get("client") or ("", 0))[1],
        audit_id=headers.get(b"audit-id", b"").decode("latin-1"),
        headers=scope["headers"] if scope["type"] == "http" else without_token(scope),
    )


def _source_ips(scope: Scope, headers: Mapping[bytes, bytes]) -> tuple[str, ...]:
    """Return the forwarded addresses, then the peer's; only the last can be trusted."""
    client = scope.get("client")
    forwarded_for = b"%b,%b" % (
        headers.get(b"x-forwarded-for", b""),
        headers.get(b"x-real-ip", b""),
    )
    read = _addresses if len(forwarded_for) < 256 else _addresses.__wrapped__
    return read(forwarded_for, client[0] if client else "")


@lru_cache(maxsize=256)
def _addresses(forwarded_for: bytes, peer: str) -> tuple[str, ...]:
    named = forwarded_for.decode("latin-1").rsplit(",", _PROXIES_MAX)[-_PROXIES_MAX:]
    found = dict.fromkeys([*map(str.strip, named), peer])
    return tuple(each for each in found if 0 < len(each) < 64 and is_ip_address(each))


def _credentials(scope: Scope, headers: Mapping[bytes, bytes]) -> Credentials:
    user = None
    certificate = (scope.get("extensions") or {}).get("kube_actors.client_certificate")
    if certificate and certificate["common_name"]:
        user = User(certificate["common_name"], certificate["organizations"])
    kind, _, token = headers.get(b"authorization", b"").decode("latin-1").partition(" ")
    bearer = token.strip() if kind.lower() == "bearer" else offered_token(scope)
    return Credentials(user, bearer if user is None else None, impersonated(scope["headers"]))


def _headers(answer: AnyAnswer, tracked: InFlightRequest) -> list[tuple[bytes, bytes]]:
    headers = [(b"content-type", answer.content_type.encode("latin-1")), *tracked.headers]
    headers.extend(_warnings(() if isinstance(answer, StreamResponse) else answer.warnings))
    headers.extend((n.encode("latin-1"), v.encode("latin-1")) for n, v in answer.headers)
    return headers


def _warnings(texts: tuple[str, ...]) -> list[tuple[bytes, bytes]]:
    # RFC 7234 section 5.5, with the agent "-" as kube-apiserver does.
    return [
        (b"warning", b'299 - "%b"' % _quoted(text).encode("utf-8", "replace")) for text in texts
    ]


def _quoted(text: str) -> str:
    printable = "".join(char if char.isprintable() else " " for char in text)
    return printable.replace("\\", "\\\\").replace('"', '\\"')


async def _give(
    answer: ApiServerResponse | ChunkedResponse, tracked: InFlightRequest, send: Send
) -> None:
    """Send a finite response; raises ``StatusError`` 429 before its first byte."""
    if isinstance(answer, ApiServerResponse):
        tracked.hold(len(answer.body))
        await _send(send, answer, tracked)
    else:
        tracked.hold(answer.held_bytes)
        await _start(send, answer, tracked)
        for number, piece in enumerate(answer.pieces, 1):
            body = await answer.rewrite(piece) if answer.rewrite else piece
            await send({"type": "http.response.body", "body": body, "more_body": True})
            if number % PIECES_PER_STEP == 0:
                # Sending to a fast reader never blocks, so yield to other tasks.
                await anyio.lowlevel.checkpoint()
        await send({"type": "http.response.body", "body": b""})


async def _send(send: Send, answer: ApiServerResponse, tracked: InFlightRequest) -> None:
    headers = _headers(answer, tracked)
    headers.append((b"content-length", b"%d" % len(answer.body)))
    await send({"type": "http.response.start", "status": answer.status, "headers": headers})
    await send({"type": "http.response.body", "body": answer.body})


async def _start(
    send: Send, answer: ChunkedResponse | WatchResponse | StreamResponse, tracked: InFlightRequest
) -> None:
    headers = _headers(answer, tracked)
    if b"cache-control" not in dict(headers):
        headers.append((b"cache-control", b"no-cache, private"))
    await send({"type": "http.response.start", "status": 200, "headers": headers})


async def _send_watch(
    answer: WatchResponse,
    request: Request,
    tracked: InFlightRequest,
    gone: DisconnectScope,
    send: Send,
    rules: FaultRuleSet,
    server: Server,
    pieces: WatchChunkCache,
    wake_queue: WakeQueue,
) -> None:
    watcher, whole, sleeper = answer.watcher, True, running_library().parking()
    watcher.wake = partial(wake_queue.wake, sleeper)
    try:
        # Flush the headers at once: clients wait for them before they consider the watch open.
        await _start(send, answer, tracked)
        await send({"type": "http.response.body", "body": b"", "more_body": True})
        async with gone as cancel_scope:
            # One cancel scope for both timeout and disconnect, since there are thousands of
            # watches.
            cancel_scope.deadline = anyio.current_time() + answer.timeout_s
            while (events := await watcher.next_batch()) or not watcher.closed:
                if not events:
                    await wake_queue.sleep(sleeper)
                    continue
                whole = ended = False
                if rules.standing or rules.listeners:
                    subject = watched(request, tracked.who)
                    send_step = partial(_send_step, answer.content_type, send)
                    ended = await send_events(rules, server.cache, subject, events, send_step)
                else:
                    await _send_pieces(pieces.of(events, answer.content_type), send)
                # Otherwise an idle watch would keep the events in memory.
                del events
                whole = True
                if ended:
                    break
        if whole:
            await send({"type": "http.response.body", "body": b""})
    except* OSError:
        # The client left while something was being sent to it.
        pass
    finally:
        answer.end()
    if not whole:
        raise ConnectionAbortedError("the watch ended in the middle of its events")


async def _send_pieces(pieces: Iterable[bytes], send: Send) -> None:
    for body in pieces:
        await send({"type": "http.response.body", "body": body, "more_body": True})


async def _send_step(content_type: str, send: Send, step: Step) -> None:
    """Send watch events; raises ``ConnectionAbortedError`` if a fault cuts the connection."""
    pieces = watch_pieces(step.events, content_type)
    if step.cut:
        first = next(pieces)
        await _send_pieces([first[: len(first) // 2]], send)
        raise ConnectionAbortedError(INJECTED)
    await _send_pieces(pieces, send)


async def _send_stream(
    answer: StreamResponse, tracked: InFlightRequest, gone: DisconnectScope, send: Send
) -> None:
    started = cut = False
    try:
        async with gone:
            async with answer.chunks as chunks:
                async for chunk in chunks:
                    if not started:
                        started = True
                        await _start(send, answer, tracked)
                    await send({"type": "http.response.body", "body": chunk, "more_body": True})
            if not started:
                await _start(send, answer, tracked)
            await send({"type": "http.response.body", "body": b""})
    except* errors.StatusError as group:
        error, cut = group.exceptions[0], started
        assert isinstance(error, errors.StatusError)
        if not started:
            await _send(send, error_response(error), tracked)
    except* OSError:
        pass
    if cut:
        raise ConnectionAbortedError("the stream's source disconnected")
