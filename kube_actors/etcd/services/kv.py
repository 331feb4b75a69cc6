"""etcd's KV service on the built-in store; each write runs as one store transaction."""

from typing import Any

from kube_actors.etcd.key_values import (
    delete_of,
    fill_delete,
    fill_put,
    fill_ranged,
    fill_txn,
    put_of,
    range_of,
    txn_of,
)
from kube_actors.etcd.schema import Parser, pb
from kube_actors.etcd.services.authenticator import Authenticator
from kube_actors.etcd.services.origin import Origin
from kube_actors.etcd.services.request_checks import check_delete, check_put, check_range, check_txn
from kube_actors.net.grpc import Methods, Peer, Unary
from kube_actors.store.messages import (
    Compact,
    DeleteDone,
    InvalidRequest,
    LeaseNotFound,
    LeaseTimeToLive,
    PutDone,
    Txn,
)


class KvService:
    """Implements etcd's KV service: Range, Put, DeleteRange, Txn and Compact."""

    def __init__(self, authenticator: Authenticator, origin: Origin) -> None:
        self._authenticator = authenticator
        self._origin = origin

    def methods(self) -> Methods:
        """Return the gRPC methods of ``etcdserverpb.KV``, keyed by path."""
        return {
            "/etcdserverpb.KV/Range": Unary(Parser(pb.RangeRequest), self.range),
            "/etcdserverpb.KV/Put": Unary(Parser(pb.PutRequest), self.put),
            "/etcdserverpb.KV/DeleteRange": Unary(Parser(pb.DeleteRangeRequest), self.delete_range),
            "/etcdserverpb.KV/Txn": Unary(Parser(pb.TxnRequest), self.txn),
            "/etcdserverpb.KV/Compact": Unary(Parser(pb.CompactionRequest), self.compact),
        }

    async def range(self, request: Any, peer: Peer) -> Any:
        """Handle Range, at the current or a past revision. Raises GrpcError where etcd does."""
        check_range(request)
        ranged = await self._authenticator.ask(peer, range_of(request))
        answer = pb.RangeResponse()
        fill_ranged(answer, ranged)
        return await self._origin.fill(answer, ranged.revision)

    async def put(self, request: Any, peer: Peer) -> Any:
        """Handle Put as a transaction of one operation; a missing lease has its own error."""
        check_put(request)
        try:
            done = await self._authenticator.ask(peer, Txn((), (put_of(request),)))
        except InvalidRequest:
            await self._check_lease(request.lease, peer)
            raise
        answer = pb.PutResponse()
        put = done.responses[0]
        assert isinstance(put, PutDone)
        fill_put(answer, put)
        return await self._origin.fill(answer, done.revision)

    async def _check_lease(self, lease: int, peer: Peer) -> None:
        """Raise LeaseNotFound if the lease is missing; etcd's Put reports that error first."""
        if lease and (await self._authenticator.ask(peer, LeaseTimeToLive(lease))).ttl_s < 0:
            raise LeaseNotFound(lease)

    async def delete_range(self, request: Any, peer: Peer) -> Any:
        """Handle DeleteRange as a transaction; the revision grows only if a key is deleted."""
        check_delete(request)
        done = await self._authenticator.ask(peer, Txn((), (delete_of(request),)))
        answer = pb.DeleteRangeResponse()
        deleted = done.responses[0]
        assert isinstance(deleted, DeleteDone)
        fill_delete(answer, deleted)
        return await self._origin.fill(answer, done.revision)

    async def txn(self, request: Any, peer: Peer) -> Any:
        """Handle Txn: evaluate the comparisons, then run one of the two branches atomically."""
        check_txn(request)
        done = await self._authenticator.ask(peer, txn_of(request))
        answer = pb.TxnResponse()
        fill_txn(answer, done)
        return await self._origin.fill(answer, done.revision)

    async def compact(self, request: Any, peer: Peer) -> Any:
        """Handle Compact. Raises GrpcError for an already compacted or a future revision."""
        await self._authenticator.ask(peer, Compact(request.revision))
        return await self._origin.fill(pb.CompactionResponse())
