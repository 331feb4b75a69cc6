"""Serve the API to other actors, by messages instead of HTTP (the "actor channel").

An ``ApiRequest`` message is answered with an ``ApiResponse``, or with a stream of watch events.
API faults apply to the requests that have a user agent, which are those of the user's own code.
"""

from collections import Counter
from collections.abc import Awaitable, Callable
from functools import lru_cache, partial

import anyio
import attrs

from kube_actors.actor import Actor, Blob, Delivery, MalformedMessage, Workers
from kube_actors.api import errors
from kube_actors.apiserver.endpoints.channel_faults import (
    Failure,
    broken,
    rejected,
    send_with_faults,
)
from kube_actors.apiserver.endpoints.streaming.actors import ChannelSessions, SendItem
from kube_actors.apiserver.endpoints.watches import ChannelWatches
from kube_actors.apiserver.faults import FaultRuleSet, Injector, ResponseFaults, watched
from kube_actors.apiserver.pipeline import handle
from kube_actors.apiserver.request import (
    ANONYMOUS,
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
from kube_actors.client import (
    RETRIES_MAX,
    ApiRefused,
    ApiRequest,
    ApiResponse,
    LogChunk,
    ResponseHead,
    SessionInput,
    SessionSize,
)

NODE_USER_PREFIX = "system:node:"
PROXY_USER = "system:kube-proxy"
AUTHENTICATED = "system:authenticated"
NODE_GROUPS = frozenset({"system:nodes", AUTHENTICATED})

# User agents by actor name; they become the field managers of these actors' writes.
_PROGRAMS = {
    "controller": "kube-controller-manager",
    "controllers": "kube-controller-manager",
    "kubelet": "kubelet",
    "proxy": "kube-proxy",
    "scheduler": "kube-scheduler",
}
_SWEEP_S = 5.0
_BUSY = errors.too_many_requests("the apiserver has too many requests in flight")
_ONE_PORT = errors.bad_request("a port-forward from an actor must name exactly one port")
_NOT_A_CALL = errors.bad_request("watch, exec and proxy requests must be streams, not calls")
_Answered = ApiServerResponse | StreamResponse | WatchResponse | SessionResponse | ProxyResponse


class ChannelServer:
    """Serves the API requests that other actors send to one apiserver, each in its own task.

    A periodic task, ``run_sweep``, finds streams whose reader has left, which is cheaper than an
    extra task for each. Until then such a stream counts against its node's limit,
    ``node_streams_max``.
    """

    def __init__(self, actor: Actor, server: Server, rules: FaultRuleSet) -> None:
        self._actor = actor
        self._rules = rules
        self._callers = Workers(actor, self._answer)
        self._server = server
        self._in_flight = self._in_flight_with_faults = 0
        self._streams: dict[int, tuple[Delivery, anyio.CancelScope]] = {}
        self._opened = 0
        self._streams_of: Counter[str] = Counter()
        self._calls_of: Counter[str] = Counter()
        self._sessions = ChannelSessions()
        self._watches = ChannelWatches(actor, rules, server.cache)
        actor.spawn(self._watches.run, name="watches")

    def dispatch(self, delivery: Delivery) -> None:
        """Start serving an actor's API request in a new task, or reply 429 if overloaded."""
        if not isinstance(delivery.message, ApiRequest) or delivery.expects == "nothing":
            if isinstance(delivery.message, SessionInput | SessionSize):
                self._actor.spawn(self._sessions.take, delivery)
            else:
                # An unanswered message would stay in memory for as long as its sender likes.
                delivery.fail(
                    MalformedMessage(f"{type(delivery.message).__name__} is not a request")
                )
        elif delivery.message.user_agent and self._meets_faults(delivery):
            self._actor.spawn(self._answer_with_faults, delivery)
        elif delivery.expects == "stream" or self._takes_call(self._node_of(delivery)):
            self._callers.give(delivery)
        else:
            refusal = error_response(_BUSY)
            delivery.reply(ApiResponse(refusal.status, Blob(refusal.body)))

    def _node_of(self, delivery: Delivery) -> str:
        node_of = self._server.config.node_of
        return node_of(delivery.source) if node_of is not None else ""

    def _meets_faults(self, delivery: Delivery) -> bool:
        rules = self._rules
        return bool(rules.standing or rules.listeners) and not self._node_of(delivery)

    def _takes_call(self, node: str) -> bool:
        """Count a call as in flight, or return False if there is no capacity for it.

        A node is refused once it has as many calls in flight as there are free slots.
        """
        if self._in_flight + self._calls_of.get(node, 0) >= self._server.config.in_flight_max:
            return False
        self._in_flight += 1
        if node:
            self._calls_of[node] += 1
        return True

    async def run_sweep(self) -> None:
        """Periodically close streams whose reader has left."""
        while True:
            await anyio.sleep(_SWEEP_S)
            self._watches.sweep()
            for delivery, scope in list(self._streams.values()):
                if delivery.cancelled:
                    scope.cancel()

    def _answer(self, delivery: Delivery) -> Awaitable[None]:
        streamed = delivery.expects == "stream"
        return self._answer_stream(delivery) if streamed else self._answer_call(delivery)

    async def _answer_call(self, delivery: Delivery) -> None:
        try:
            answer = await self._handle(delivery)
            if not isinstance(answer, ApiServerResponse):
                answer = await _whole(answer)
            delivery.reply(ApiResponse(answer.status, Blob(answer.body), answer.warnings))
        finally:
            self._in_flight -= 1
            if node := self._node_of(delivery):
                _count_down(self._calls_of, node)

    async def _answer_with_faults(self, delivery: Delivery) -> None:
        """Serve a request under the fault rules, with the retries of an HTTP client.

        These calls have a limit of their own, so that delayed ones never crowd out the components.
        """
        is_call = delivery.expects == "reply"
        if is_call and self._in_flight_with_faults >= self._server.config.in_flight_max:
            delivery.fail(_refused(error_response(_BUSY)))
            return
        self._in_flight_with_faults += is_call
        try:
            retries = RETRIES_MAX
            while not delivery.cancelled and (failure := await self._attempt(delivery)):
                if not (retries and 0 < failure.retry_s < delivery.remaining_s):
                    delivery.fail(_refused(error_response(failure.error)))
                    return
                retries -= 1
                await anyio.sleep(failure.retry_s)
        finally:
            self._in_flight_with_faults -= is_call

    async def _attempt(self, delivery: Delivery) -> Failure | None:
        """Serve a request once under the fault rules; return the failure if one made it fail."""
        message, injector = delivery.message, Injector(self._rules, self._server)
        answer = await self._handle(delivery, injector)
        try:
            with injector.response:
                if injector.rejection is not None:
                    await injector.response.body()
                    return rejected(injector.rejection, injector.subresource)
                await self._respond_with_faults(answer, delivery, injector.response)
        except ConnectionAbortedError:
            if isinstance(answer, WatchResponse):
                answer.end()
            return broken(message, injector.subresource, in_body=injector.response.cut == "body")
        return None

    async def _respond_with_faults(
        self, answer: _Answered, delivery: Delivery, faults: ResponseFaults
    ) -> None:
        if delivery.expects == "reply":
            answer = await _whole(answer)
            await faults.body()
            delivery.reply(ApiResponse(answer.status, Blob(answer.body), answer.warnings))
        elif isinstance(answer, ApiServerResponse | WatchResponse):
            await faults.body()
            await self._stream(answer, delivery)
        else:
            if isinstance(answer, StreamResponse):
                await faults.head()
            writer = delivery.open()
            refusal = await self._copy(answer, delivery, partial(send_with_faults, faults, writer))
            await faults.body()
            writer.close(refusal)

    async def _handle(self, delivery: Delivery, injector: Injector | None = None) -> _Answered:
        message, node = delivery.message, self._node_of(delivery)
        if node and not _is_of_node(message, node):
            detail = f"{delivery.source} may act only for the node {node}, not as {message.user!r}"
            return error_response(errors.forbidden(None, "", detail))
        request = to_request(message, delivery.source)
        answer = await handle(self._server, request, injector.read_body if injector else None)
        if injector is not None:
            injector.trace(request, answer)
        if isinstance(answer, SessionResponse) and answer.dial and len(answer.ports) != 1:
            return error_response(_ONE_PORT)
        # A channel reply cannot be chunked.
        return await answer.whole() if isinstance(answer, ChunkedResponse) else answer

    async def _answer_stream(self, delivery: Delivery) -> None:
        config, node = self._server.config, self._node_of(delivery)
        if not node:
            await self._stream(await self._handle(delivery), delivery)
        elif self._streams_of[node] >= config.node_streams_max:
            text = f"the node {node} has {config.node_streams_max} streams open, which is its limit"
            await self._stream(error_response(errors.too_many_requests(text)), delivery)
        else:
            self._streams_of[node] += 1
            answer = await self._handle(delivery)
            if isinstance(answer, WatchResponse):
                ended = partial(self._release, node, answer.ended)
                self._watches.open(attrs.evolve(answer, ended=ended), delivery, None)
            else:
                await self._stream(answer, delivery)
                self._release(node)

    def _release(self, node: str, then: Callable[[], None] | None = None) -> None:
        _count_down(self._streams_of, node)
        if then is not None:
            then()

    async def _stream(self, answer: _Answered, delivery: Delivery) -> None:
        if isinstance(answer, ApiServerResponse):
            delivery.fail(_refused(answer))
        elif isinstance(answer, WatchResponse):
            message, subject = delivery.message, None
            if message.user_agent:
                subject = watched(to_request(message), message.user or ANONYMOUS.name)
            self._watches.open(answer, delivery, subject)
        else:
            writer = delivery.open()
            writer.close(await self._copy(answer, delivery, writer.send))

    async def _copy(
        self,
        answer: StreamResponse | SessionResponse | ProxyResponse,
        delivery: Delivery,
        send: SendItem,
    ) -> ApiRefused | None:
        """Send a stream until it ends or its reader leaves; return its error, if it has one."""
        self._opened += 1
        ticket = self._opened
        try:
            with anyio.CancelScope() as scope:
                self._streams[ticket] = (delivery, scope)
                if isinstance(answer, SessionResponse):
                    await self._sessions.hold(answer, delivery, ticket, send)
                elif isinstance(answer, ProxyResponse):
                    await _relay(answer, send)
                else:
                    await _send_log(answer, send)
        except errors.StatusError as error:
            return _refused(error_response(error))
        except anyio.BrokenResourceError:
            pass
        finally:
            del self._streams[ticket]
        return None


def _refused(response: ApiServerResponse) -> ApiRefused:
    return ApiRefused(response.status, Blob(response.body))


async def _send_log(answer: StreamResponse, send: SendItem) -> None:
    async with answer.chunks as chunks:
        async for chunk in chunks:
            if chunk:
                await send(LogChunk(Blob(chunk)))


async def _relay(answer: ProxyResponse, send: SendItem) -> None:
    async with answer.relayed as there:
        if there.status == 101:
            raise errors.bad_request("connection upgrades require HTTP")
        headers = tuple((n.decode("latin-1"), v.decode("latin-1")) for n, v in there.headers)
        await send(ResponseHead(there.status, headers))
        while there.pieces is not None:
            try:
                piece = await anext(there.pieces)
            except StopAsyncIteration:
                return
            except anyio.EndOfStream, anyio.BrokenResourceError:
                raise errors.service_unavailable("the response was interrupted") from None
            await send(LogChunk(Blob(piece)))


async def _whole(answer: _Answered) -> ApiServerResponse:
    """Return a response in the form of a call's single reply."""
    if isinstance(answer, ApiServerResponse):
        return answer
    if isinstance(answer, WatchResponse):
        answer.end()
    if not isinstance(answer, StreamResponse):
        return error_response(_NOT_A_CALL)
    try:
        async with answer.chunks as chunks:
            return ApiServerResponse(
                200, b"".join([chunk async for chunk in chunks]), answer.content_type
            )
    except errors.StatusError as error:
        return error_response(error)


def _is_of_node(message: ApiRequest, node: str) -> bool:
    """Check whether a node's process may make a request as the user that it names."""
    if message.grants:
        return False
    if message.user == f"{NODE_USER_PREFIX}{node}":
        return set(message.groups) <= NODE_GROUPS
    return message.user in ("", PROXY_USER) and set(message.groups) <= {AUTHENTICATED}


def to_request(message: ApiRequest, source: str = "") -> Request:
    """Convert an actor's message to a pipeline ``Request``, trusting the user that it names.

    ``source`` is the calling actor's address. A message without a user agent gets that of the
    matching Kubernetes component.
    """
    return Request(
        method=message.method,
        path=message.path,
        query=Query(message.query),
        credentials=_vouched(message.user, message.groups, message.grants),
        content_type=message.content_type,
        accept=message.accept,
        body=message.body,
        user_agent=message.user_agent or _PROGRAMS.get(source.partition("/")[0], "kube-actors"),
        headers=[(n.lower().encode(), v.encode()) for n, v in message.headers],
    )


@lru_cache(maxsize=256)
def _vouched(
    user: str, groups: tuple[str, ...], grants: tuple[tuple[str, str], ...]
) -> Credentials:
    return Credentials(User(user, groups, grants=grants) if user else ANONYMOUS)


def _count_down(counts: Counter[str], node: str) -> None:
    counts[node] -= 1
    if counts[node] <= 0:
        del counts[node]
