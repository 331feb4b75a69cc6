"""etcd's Lease service."""

from collections.abc import AsyncIterator
from typing import Any

from kube_actors.etcd.failures import LEASE_TTL_TOO_LARGE
from kube_actors.etcd.schema import Parser, pb
from kube_actors.etcd.services.authenticator import Authenticator
from kube_actors.etcd.services.origin import Origin
from kube_actors.net.grpc import Code, GrpcError, Methods, Peer, ResponseWriter, Streaming, Unary
from kube_actors.store.messages import (
    LeaseGrant,
    LeaseKeepAlive,
    LeaseNotFound,
    LeaseRevoke,
    LeaseTimeToLive,
    ListLeases,
)

TTL_S_MIN = 2
"""Shorter TTLs are raised to this, as in etcd with its default election timeout of 1 s."""
TTL_S_MAX = 9_000_000_000


class LeaseService:
    """Implements etcd's Lease service, which grants, revokes, renews, inspects and lists leases."""

    def __init__(self, authenticator: Authenticator, origin: Origin) -> None:
        self._authenticator = authenticator
        self._origin = origin

    def methods(self) -> Methods:
        """Return the gRPC methods of ``etcdserverpb.Lease``, keyed by path."""
        service = "/etcdserverpb.Lease"
        return {
            f"{service}/LeaseGrant": Unary(Parser(pb.LeaseGrantRequest), self.grant),
            f"{service}/LeaseRevoke": Unary(Parser(pb.LeaseRevokeRequest), self.revoke),
            f"{service}/LeaseKeepAlive": Streaming(
                Parser(pb.LeaseKeepAliveRequest), self.keep_alive
            ),
            f"{service}/LeaseTimeToLive": Unary(
                Parser(pb.LeaseTimeToLiveRequest), self.time_to_live
            ),
            f"{service}/LeaseLeases": Unary(Parser(pb.LeaseLeasesRequest), self.leases),
        }

    async def grant(self, request: Any, peer: Peer) -> Any:
        """Handle LeaseGrant; a TTL above etcd's limit (about 285 years) is OUT_OF_RANGE."""
        if request.TTL > TTL_S_MAX:
            raise GrpcError(Code.OUT_OF_RANGE, LEASE_TTL_TOO_LARGE)
        # As in etcd, the sign bit is not part of a lease ID.
        grant = LeaseGrant(max(TTL_S_MIN, request.TTL), request.ID & (1 << 63) - 1)
        state = await self._authenticator.ask(peer, grant)
        return await self._origin.fill(pb.LeaseGrantResponse(ID=state.id, TTL=state.granted_ttl_s))

    async def revoke(self, request: Any, peer: Peer) -> Any:
        """Handle LeaseRevoke, deleting the lease's keys atomically. Fails for an unknown lease."""
        await self._authenticator.ask(peer, LeaseRevoke(request.ID))
        return await self._origin.fill(pb.LeaseRevokeResponse())

    async def keep_alive(
        self, requests: AsyncIterator[Any], answers: ResponseWriter, peer: Peer
    ) -> None:
        """Renew the lease of each request; respond with a TTL of 0 if it does not exist."""
        async for request in requests:
            # Fill the header first, so that its revision cannot postdate the lease's expiry.
            answer = await self._origin.fill(pb.LeaseKeepAliveResponse(ID=request.ID))
            try:
                state = await self._authenticator.ask(peer, LeaseKeepAlive(request.ID))
                answer.TTL = max(0, state.ttl_s)
            except LeaseNotFound:
                answer.TTL = 0
            await answers.send(answer)

    async def time_to_live(self, request: Any, peer: Peer) -> Any:
        """Handle LeaseTimeToLive; a missing lease gives a TTL of -1 rather than an error."""
        try:
            state = await self._authenticator.ask(peer, LeaseTimeToLive(request.ID, request.keys))
        except LeaseNotFound:
            return await self._origin.fill(pb.LeaseTimeToLiveResponse(ID=request.ID, TTL=-1))
        answer = pb.LeaseTimeToLiveResponse(
            ID=state.id, TTL=state.ttl_s, grantedTTL=state.granted_ttl_s, keys=state.keys
        )
        return await self._origin.fill(answer)

    async def leases(self, request: Any, peer: Peer) -> Any:
        """Handle LeaseLeases: list the IDs of all leases."""
        answer = pb.LeaseLeasesResponse()
        for lease in (await self._authenticator.ask(peer, ListLeases())).ids:
            answer.leases.add().ID = lease
        return await self._origin.fill(answer)
