"""etcd's Watch service; each gRPC stream maps to one multiplexed watch stream of the store.

If the store member that serves it fails, the RPC ends with UNAVAILABLE. etcd's clients then open a
new stream and resume after the last revision they saw.
"""

from collections.abc import AsyncIterator
from functools import partial
from typing import Any

import anyio

from kube_actors.actor import ActorError
from kube_actors.etcd.failures import as_status, refused_access
from kube_actors.etcd.key_values import fill_event
from kube_actors.etcd.schema import Parser, pb
from kube_actors.etcd.services.authenticator import Authenticator
from kube_actors.etcd.services.origin import Origin
from kube_actors.net.grpc import GrpcError, Methods, Peer, ResponseWriter, Streaming
from kube_actors.store import StoreClient, WatchSessionClient
from kube_actors.store.messages import (
    AccessRefused,
    InvalidRequest,
    MayRead,
    SessionItem,
    SessionKind,
    Watch,
)

INVALID_WATCH = -1
EMPTY_RANGE = "mvcc: watcher range is empty"


class WatchService:
    """The etcdserverpb.Watch service, which multiplexes many watches on one stream."""

    def __init__(self, store: StoreClient, authenticator: Authenticator, origin: Origin) -> None:
        self._store = store
        self._authenticator = authenticator
        self._origin = origin

    def methods(self) -> Methods:
        """Return the gRPC method of ``etcdserverpb.Watch``, keyed by path."""
        return {"/etcdserverpb.Watch/Watch": Streaming(Parser(pb.WatchRequest), self.watch)}

    async def watch(
        self, requests: AsyncIterator[Any], answers: ResponseWriter, peer: Peer
    ) -> None:
        """Serve one Watch stream until the client cancels it.

        As in etcd, the watches continue after the client has finished sending requests.
        """
        await self._origin.status()
        failures: list[ActorError | GrpcError] = []
        async with self._store.watch_session() as session, anyio.create_task_group() as tasks:
            asking = partial(self._ask, session, requests, answers, peer)
            tasks.start_soon(asking, failures, tasks.cancel_scope)
            # Catch it here, or the task group would wrap it in an exception group.
            try:
                await self._send_responses(session, answers)
            except (ActorError, GrpcError) as error:
                failures.append(error)
            tasks.cancel_scope.cancel()
        if failures:
            raise failures[0]

    async def _send_responses(self, session: WatchSessionClient, answers: ResponseWriter) -> None:
        joining = Joining()
        async for item in session:
            if pieces := joining.take(item, self._answer(item)):
                await answers.send_pieces(pieces)

    async def _ask(
        self,
        session: WatchSessionClient,
        requests: AsyncIterator[Any],
        answers: ResponseWriter,
        peer: Peer,
        failures: list[ActorError | GrpcError],
        scope: anyio.CancelScope,
    ) -> None:
        try:
            async for request in requests:
                await self._do(session, request, answers, peer)
        except (ActorError, GrpcError) as error:
            failures.append(error)
            scope.cancel()

    async def _do(
        self, session: WatchSessionClient, request: Any, answers: ResponseWriter, peer: Peer
    ) -> None:
        match request.WhichOneof("request_union"):
            case "create_request":
                await self._create(session, request.create_request, answers, peer)
            case "cancel_request":
                await _cancel(session, request.cancel_request.watch_id)
            case "progress_request":
                await session.progress()
            case _:
                # etcd ignores unknown request types.
                return

    async def _create(
        self, session: WatchSessionClient, request: Any, answers: ResponseWriter, peer: Peer
    ) -> None:
        key, end = request.key or b"\0", request.range_end
        try:
            await self._authenticator.ask(peer, MayRead(key, end))
        except AccessRefused as refused:
            await self._refuse(answers, as_status(refused_access(refused)))
            return
        if end not in (b"", b"\0") and key >= end:
            await self._refuse(answers, EMPTY_RANGE)
            return
        watch = Watch(
            key=key,
            range_end=end,
            start_revision=max(0, request.start_revision),
            prev_kv=request.prev_kv,
            progress_notify=request.progress_notify,
            no_put=0 in request.filters,
            no_delete=1 in request.filters,
        )
        try:
            await session.open(watch, watch_id=request.watch_id, fragment=request.fragment)
        except InvalidRequest as error:
            await self._refuse(answers, error.text)

    async def _refuse(self, answers: ResponseWriter, reason: str) -> None:
        answer = pb.WatchResponse(
            watch_id=INVALID_WATCH, created=True, canceled=True, cancel_reason=reason
        )
        await answers.send(await self._origin.fill(answer))

    def _answer(self, item: SessionItem) -> Any:
        answer = pb.WatchResponse(watch_id=item.watch_id)
        match item.kind:
            case SessionKind.CREATED:
                answer.created = True
            case SessionKind.CANCELED:
                answer.canceled = True
                answer.compact_revision = item.compact_revision
                answer.cancel_reason = "" if item.compact_revision else item.text
            case SessionKind.EVENTS:
                answer.fragment = item.fragment
                for event in item.events:
                    fill_event(answer.events.add(), event)
            case SessionKind.PROGRESS:
                pass
        self._origin.stamp(answer.header, self._origin.known, item.revision)
        return answer


class Joining:
    """Joins the fragments of a watch response, for watches that did not ask for fragmentation.

    Concatenated protobuf messages parse as one message with all their repeated fields, so the event
    loop never has to build a large message in one step.
    """

    def __init__(self) -> None:
        self._begun: dict[int, list[bytes]] = {}

    def take(self, item: SessionItem, answer: Any) -> list[bytes]:
        """Return the serialized parts of the response to send, or [] if more fragments follow."""
        if item.kind is SessionKind.CREATED and not item.fragment:
            self._begun[item.watch_id] = []
        elif item.kind is SessionKind.CANCELED:
            self._begun.pop(item.watch_id, None)
        begun = self._begun.get(item.watch_id)
        if begun is None or item.kind is not SessionKind.EVENTS:
            return [answer.SerializeToString()]
        answer.fragment = False
        begun.append(answer.SerializeToString())
        if item.fragment:
            return []
        self._begun[item.watch_id] = []
        return begun


async def _cancel(session: WatchSessionClient, watch_id: int) -> None:
    try:
        await session.cancel(watch_id)
    except InvalidRequest:
        # The watch has already ended; like etcd, send no response.
        return
