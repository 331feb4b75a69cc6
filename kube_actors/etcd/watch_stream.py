"""A watch on an external etcd, which delivers whole revisions and detects stalled streams."""

from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any

import anyio

from kube_actors.actor import ActorCrashed
from kube_actors.etcd import client_errors
from kube_actors.etcd.client import REQUIRE_LEADER, EtcdClient, Session, parse
from kube_actors.etcd.history import OFFSET_KEY
from kube_actors.etcd.key_values import event_from
from kube_actors.etcd.offsets import etcd_revision, from_etcd
from kube_actors.etcd.schema import pb
from kube_actors.net.grpc import Call, Code, GrpcError
from kube_actors.store.messages import Compacted, Event, Watch, Watched

CHECK_S = 0.5
"""Interval at which an idle watch checks whether its member has failed or stalled."""


@asynccontextmanager
async def open_watch(client: EtcdClient, request: Watch) -> AsyncGenerator[AsyncIterator[Watched]]:
    """Open a watch on an etcd member that has a leader, and yield its stream of events.

    Failures are raised as the errors of the ``Store`` interface, such as NoQuorum.
    """
    stream = await client.run(partial(_open, client, request), repeatable=True)
    try:
        yield stream
    finally:
        stream.call.cancel()


async def _open(client: EtcdClient, request: Watch, session: Session) -> "_Stream":
    start = request.start_revision or (await session.probe()).header.revision + 1
    # Verify now, so that any later change of the offset arrives as an event of this watch.
    offset = await session.verify(again=True)
    create = pb.WatchCreateRequest(
        key=request.key,
        range_end=request.range_end,
        start_revision=etcd_revision(start, offset),
        progress_notify=request.progress_notify,
        filters=[*([0] if request.no_put else []), *([1] if request.no_delete else [])],
        prev_kv=request.prev_kv,
        # A watch that catches up gets up to 1,000 revisions in one response, however large.
        fragment=True,
    )
    # A new token: some versions of etcd report an expired one as "permission denied" here.
    token = await session.credentials.refresh(session.subchannel, session.credentials.metadata)
    with anyio.move_on_after(session.timeout_s):
        path = "/etcdserverpb.Watch/Watch"
        call = await session.subchannel.begin(path, None, [*token, REQUIRE_LEADER])
        try:
            call.send_nowait(pb.WatchRequest(create_request=create).SerializeToString())
            stream = _Stream(client, session, call, request, offset)
            await stream.establish(start)
        except BaseException:
            call.cancel()
            raise
        return stream
    raise GrpcError(Code.DEADLINE_EXCEEDED, f"watch not created within {session.timeout_s:g} s")


class _Stream:
    def __init__(
        self, client: EtcdClient, session: Session, call: Call, request: Watch, offset: int
    ) -> None:
        self.call = call
        self._client, self._session, self._offset = client, session, offset
        self._sees_every_revision = (request.key, request.range_end) == (b"\0", b"\0") and not (
            request.no_put or request.no_delete
        )
        self._revision = 0
        self._first: Watched | None = None
        self._held: list[Event] = []

    async def establish(self, start: int) -> None:
        self._revision = start - 1
        created = await self._receive()
        self._first = Watched(min(start - 1, created.header.revision))

    def __aiter__(self) -> "_Stream":
        return self

    async def __anext__(self) -> Watched:
        if self._first is not None:
            first, self._first = self._first, None
            return first
        try:
            watched = await self._next_revisions()
        except GrpcError as error:
            server = str(self._session.subchannel.endpoint)
            if not client_errors.is_about_server(error):
                raise client_errors.refusal(
                    error, server=server, revision=self._revision
                ) from error
            self._client.abandon(self._session)
            raise ActorCrashed(f"{server} ({error.text})") from error
        self._revision = max(self._revision, watched.revision)
        return watched

    async def _next_revisions(self) -> Watched:
        while True:
            answer = await self._receive()
            events = [*self._held, *map(event_from, answer.events)]
            if any(event.kv.key == OFFSET_KEY for event in events):
                await self._session.verify(again=True)
            self._check_offset()
            whole = len(events)
            # The last revision of a fragment may go on in the next.
            while answer.fragment and whole and _same_revision(events[whole - 1], events[-1]):
                whole -= 1
            self._held = events[whole:]
            if whole:
                # While a watch catches up the header is ahead of the events.
                return Watched(events[whole - 1].kv.mod_revision, tuple(events[:whole]))
            if not events:
                return Watched(answer.header.revision)

    async def _receive(self) -> Any:
        data = await self._wait()
        if data is None:
            raise GrpcError(Code.UNAVAILABLE, "the watch was ended")
        answer = parse(pb.WatchResponse, data)
        if answer.compact_revision:
            raise Compacted(answer.compact_revision + self._offset)
        if answer.canceled:
            raise client_errors.from_cancel_reason(answer.cancel_reason)
        history = self._session.history
        if history is not None and not history.record(self._offset, None, answer):
            await self._session.verify(again=True)
        from_etcd(answer, self._offset)
        return answer

    async def _wait(self) -> bytes | None:
        """Receive a message. Stalls are measured in checks, so event loop lag hardly counts."""
        behind_s = 0.0
        while True:
            received = self.call.received_bytes
            with anyio.move_on_after(CHECK_S):
                return await self.call.receive()
            self._check_offset()
            if self.call.received_bytes != received:
                behind_s = 0.0
            elif self._session.abandoned:
                raise GrpcError(Code.UNAVAILABLE, "another request to this member failed")
            elif self._is_behind():
                behind_s += CHECK_S
                if behind_s >= self._session.timeout_s:
                    raise GrpcError(Code.UNAVAILABLE, "the watch has stalled behind newer writes")

    def _is_behind(self) -> bool:
        history = self._session.history
        newest = history.revision + self._offset if history is not None else 0
        return self._sees_every_revision and newest > self._revision

    def _check_offset(self) -> None:
        history = self._session.history
        if history is not None and history.offset and history.offset != self._offset:
            raise Compacted(history.offset + 1)


def _same_revision(one: Event, other: Event) -> bool:
    return one.kv.mod_revision == other.kv.mod_revision
