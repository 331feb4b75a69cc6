"""etcd's Lock and Election services, with the key layout of its client/v3/concurrency package.

Both are one queue: a contender puts ``NAME/LEASE`` (the lease in hex), attached to its lease, and
the key with the lowest create revision holds the lock or leads. So these services and clients that
run the recipe themselves, such as ``etcdctl lock`` and ``etcdctl elect``, exclude each other.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

import anyio

from kube_actors.actor import (
    ActorCrashed,
    ActorError,
    Blob,
    DeadlineExceeded,
    Overloaded,
    Unreachable,
)
from kube_actors.etcd.failures import to_grpc
from kube_actors.etcd.key_values import fill_kv
from kube_actors.etcd.schema import Parser, pb
from kube_actors.etcd.services.authenticator import Authenticator
from kube_actors.etcd.services.origin import Origin
from kube_actors.net.grpc import Code, GrpcError, Methods, Peer, ResponseWriter, Streaming, Unary
from kube_actors.store import StoreClient
from kube_actors.store.messages import (
    Compacted,
    Compare,
    CompareResult,
    CompareTarget,
    DeleteRange,
    EventType,
    KeyValue,
    LeaseGrant,
    NoQuorum,
    OutcomeUnknown,
    Put,
    Range,
    Ranged,
    SortOrder,
    SortTarget,
    Txn,
    Watch,
)

SESSION_TTL_S = 60
"""TTL of the lease that is granted for a request without one (etcd's default session)."""
RETRY_S = 0.2
WRITE_TIMEOUT_S = 5.0
"""How long a cancelled call may still take to enter the queue, and again to leave it."""

SESSION_EXPIRED = "mutex: session is expired"
NOT_LEADER = "election: not leader"
NO_LEADER = "election: no leader"
MISSING_LEADER = '"leader" field must be provided'

_ELECTING = (NoQuorum, OutcomeUnknown, Overloaded)
# A new read gets past each of these once the group has a leader again.
_TRANSIENT = (*_ELECTING, ActorCrashed, Compacted, DeadlineExceeded, Unreachable)


class ConcurrencyService:
    """Implements etcd's Lock and Election services, for distributed locks and leader election."""

    def __init__(self, store: StoreClient, authenticator: Authenticator, origin: Origin) -> None:
        self._store = store
        self._authenticator = authenticator
        self._origin = origin

    def methods(self) -> Methods:
        """Return the gRPC methods of ``v3lockpb.Lock`` and ``v3electionpb.Election``, by path."""
        lock, election = "/v3lockpb.Lock", "/v3electionpb.Election"
        return {
            f"{lock}/Lock": Unary(Parser(pb.LockRequest), self.lock),
            f"{lock}/Unlock": Unary(Parser(pb.UnlockRequest), self.unlock),
            f"{election}/Campaign": Unary(Parser(pb.CampaignRequest), self.campaign),
            f"{election}/Proclaim": Unary(Parser(pb.ProclaimRequest), self.proclaim),
            f"{election}/Leader": Unary(Parser(pb.LeaderRequest), self.leader),
            f"{election}/Observe": Streaming(Parser(pb.LeaderRequest), self.observe),
            f"{election}/Resign": Unary(Parser(pb.ResignRequest), self.resign),
        }

    async def lock(self, request: Any, peer: Peer) -> Any:
        """Handle Lock: wait until the caller holds the lock, and return the lock's key.

        A lease that already holds the lock gets the same key again.
        """
        with _client_errors():
            own, _ = await self._enqueue(peer, request.name, request.lease, b"")
            revision = await self._wait_first(peer, request.name, own, SESSION_EXPIRED)
        return await self._origin.fill(pb.LockResponse(key=own.key), revision)

    async def unlock(self, request: Any, peer: Peer) -> Any:
        """Delete the key that Lock returned; it is no error if the key is gone."""
        with _client_errors():
            done = await self._authenticator.ask(peer, Txn((), (DeleteRange(request.key),)))
        return await self._origin.fill(pb.UnlockResponse(), done.revision)

    async def campaign(self, request: Any, peer: Peer) -> Any:
        """Handle Campaign: wait until the caller is the leader of the election.

        A candidate that campaigns again with the same lease keeps its position in the queue.
        """
        with _client_errors():
            own, revision = await self._enqueue(peer, request.name, request.lease, request.value)
            if own.value != request.value:
                await self._proclaim(peer, own.key, own.create_revision, own.lease, request.value)
            # etcd reports success even if the candidate's lease expired while it waited.
            await self._wait_first(peer, request.name, own, NOT_LEADER)
        leader = pb.LeaderKey(
            name=request.name, key=own.key, rev=own.create_revision, lease=own.lease
        )
        return await self._origin.fill(pb.CampaignResponse(leader=leader), revision)

    async def proclaim(self, request: Any, peer: Peer) -> Any:
        """Handle Proclaim: change the value that the leader publishes, without a new election."""
        leader = _leader_key(request)
        with _client_errors():
            lease = await self._session(peer, leader.lease)
            revision = await self._proclaim(peer, leader.key, leader.rev, lease, request.value)
        return await self._origin.fill(pb.ProclaimResponse(), revision)

    async def resign(self, request: Any, peer: Peer) -> Any:
        """Handle Resign: give up leadership.

        Nothing changes if the caller's leader key is stale.
        """
        leader = _leader_key(request)
        with _client_errors():
            done = await self._authenticator.ask(peer, _removal(leader.key, leader.rev))
        return await self._origin.fill(pb.ResignResponse(), done.revision)

    async def leader(self, request: Any, peer: Peer) -> Any:
        """Return the leader's key and value; fails if there is no candidate."""
        with _client_errors():
            found = await self._authenticator.ask(peer, _oldest(request.name))
        if not found.kvs:
            raise GrpcError(Code.UNKNOWN, NO_LEADER)
        return await self._leader_response(found.kvs[0], found.revision)

    async def observe(
        self, requests: AsyncIterator[Any], answers: ResponseWriter, peer: Peer
    ) -> None:
        """Stream the current leader, then its proclamations and its successors, in order."""
        request = await anext(requests, None)
        if request is None:
            raise GrpcError(Code.INTERNAL, "Observe takes exactly one message, but got none")
        last: KeyValue | None = None

        async def send(kv: KeyValue, revision: int) -> None:
            nonlocal last
            # After a broken watch the same leader is read again.
            if kv != last:
                last = kv
                await answers.send(await self._leader_response(kv, revision))

        with _client_errors():
            while True:
                await _retrying(lambda: self._follow_leader(peer, request.name, send))

    async def _follow_leader(
        self, peer: Peer, name: bytes, send: Callable[[KeyValue, int], Awaitable[None]]
    ) -> None:
        """Send each value of the current leader, or of the next one, until its key is deleted."""
        oldest = _oldest(name)
        found: Ranged = await self._authenticator.ask(peer, oldest)
        if found.kvs:
            leader, revision = found.kvs[0], found.revision
        else:
            puts = Watch(oldest.key, oldest.range_end, found.revision + 1, no_delete=True)
            leader = await self._next_event(puts)
            revision = leader.mod_revision
        await send(leader, revision)
        async with self._store.watch(Watch(leader.key, start_revision=revision + 1)) as batches:
            async for batch in batches:
                for event in batch.events:
                    if event.type is EventType.DELETE:
                        return
                    await send(event.kv, event.kv.mod_revision)

    async def _leader_response(self, kv: KeyValue, revision: int) -> Any:
        response = pb.LeaderResponse()
        fill_kv(response.kv, kv)
        return await self._origin.fill(response, revision)

    async def _session(self, peer: Peer, lease: int) -> int:
        return lease or int((await self._authenticator.ask(peer, LeaseGrant(SESSION_TTL_S, 0))).id)

    async def _proclaim(self, peer: Peer, key: bytes, rev: int, lease: int, value: bytes) -> int:
        update = Txn((_created_at(key, rev),), (Put(key, Blob(value), lease),))
        done = await self._authenticator.ask(peer, update)
        if not done.succeeded:
            raise GrpcError(Code.UNKNOWN, NOT_LEADER)
        return int(done.revision)

    async def _enqueue(
        self, peer: Peer, name: bytes, lease: int, value: bytes
    ) -> tuple[KeyValue, int]:
        """Put the lease's key unless it exists; return the key and the store's revision."""
        lease = await self._session(peer, lease)
        key = b"%s/%x" % (name, lease)
        entry = Txn(
            (_created_at(key, 0),), (Put(key, Blob(value), lease), Range(key)), (Range(key),)
        )
        # Shielded: a call cancelled here would leave a key that nobody knows of.
        with anyio.move_on_after(WRITE_TIMEOUT_S, shield=True):
            done = await self._authenticator.ask(peer, entry)
            return done.responses[-1].kvs[0], done.revision
        raise OutcomeUnknown(f"{key!r} was not written in time")

    async def _wait_first(self, peer: Peer, name: bytes, own: KeyValue, lost: str) -> int:
        """Wait until ``own`` is the oldest key; return a revision at which it was.

        A call that fails or is cancelled leaves the queue. ``lost`` is the error for a key that
        was deleted meanwhile.
        """
        try:
            while await _retrying(lambda: self._outlast_predecessor(peer, name, own)):
                pass
            found: Ranged = await _retrying(lambda: self._authenticator.ask(peer, Range(own.key)))
        except BaseException:
            await self._leave(own)
            raise
        if not found.kvs or found.kvs[0].create_revision != own.create_revision:
            raise GrpcError(Code.UNKNOWN, lost)
        return found.revision

    async def _outlast_predecessor(self, peer: Peer, name: bytes, own: KeyValue) -> bool:
        """Wait for the deletion of the key just before ``own``; False if there is none.

        Each waiter watches one key, so a release wakes one of them.
        """
        found: Ranged = await self._authenticator.ask(peer, _predecessor(name, own))
        if found.kvs:
            await self._next_event(Watch(found.kvs[0].key, b"", found.revision + 1, no_put=True))
        return bool(found.kvs)

    async def _leave(self, own: KeyValue) -> None:
        # Not on behalf of the client: its token may be what failed. If this fails too, the key
        # goes with its lease. When no member is reachable the server is stopping: do not wait.
        removal = _removal(own.key, own.create_revision)
        with anyio.move_on_after(WRITE_TIMEOUT_S, shield=True), suppress(ActorError):
            await _retrying(lambda: self._store.txn(removal), _ELECTING)

    async def _next_event(self, watch: Watch) -> KeyValue:
        async with self._store.watch(watch) as batches:
            async for batch in batches:
                if batch.events:
                    return batch.events[0].kv
        raise Unreachable(self._store.known[0])


async def _retrying[T](
    attempt: Callable[[], Awaitable[T]], errors: tuple[type[ActorError], ...] = _TRANSIENT
) -> T:
    """Repeat through elections, member restarts and compactions, until the call is cancelled."""
    while True:
        try:
            return await attempt()
        except errors:
            await anyio.sleep(RETRY_S)


@contextmanager
def _client_errors() -> Iterator[None]:
    """Report store errors as UNKNOWN, as etcd does: its services are clients of its KV API.

    UNAVAILABLE is kept, because it makes clients try again.
    """
    try:
        yield
    except ActorError as error:
        status = to_grpc(error)
        if status is None or status.code is Code.UNAVAILABLE:
            raise
        raise GrpcError(Code.UNKNOWN, status.text) from error


def _leader_key(request: Any) -> Any:
    if not request.HasField("leader"):
        raise GrpcError(Code.UNKNOWN, MISSING_LEADER)
    return request.leader


def _created_at(key: bytes, revision: int) -> Compare:
    return Compare(key, CompareTarget.CREATE, CompareResult.EQUAL, revision)


def _removal(key: bytes, create_revision: int) -> Txn:
    return Txn((_created_at(key, create_revision),), (DeleteRange(key),))


def _oldest(name: bytes) -> Range:
    return _one_key(name, SortOrder.ASCEND, 0)


def _predecessor(name: bytes, own: KeyValue) -> Range:
    return _one_key(name, SortOrder.DESCEND, own.create_revision - 1)


def _one_key(name: bytes, order: SortOrder, max_create_revision: int) -> Range:
    # "0" follows "/", so this range is the prefix NAME/.
    return Range(
        name + b"/",
        name + b"0",
        limit=1,
        sort_order=order,
        sort_target=SortTarget.CREATE,
        max_create_revision=max_create_revision,
    )
