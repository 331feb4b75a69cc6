"""The gRPC health service (grpc.health.v1), which reports whether the store can serve."""

from collections.abc import AsyncIterator
from typing import Any

import anyio

from kube_actors.actor import ActorError
from kube_actors.etcd.schema import Parser, pb
from kube_actors.etcd.services.origin import Origin
from kube_actors.net.grpc import Methods, Peer, ResponseWriter, Streaming, Unary

SERVING, NOT_SERVING = 1, 2
POLL_S = 1.0


class HealthService:
    """The gRPC health service: it reports SERVING while the member has a leader and a quorum."""

    def __init__(self, origin: Origin) -> None:
        self._origin = origin

    def methods(self) -> Methods:
        """Return the gRPC methods of ``grpc.health.v1.Health``, keyed by path."""
        service, parser = "/grpc.health.v1.Health", Parser(pb.HealthCheckRequest)
        return {
            f"{service}/Check": Unary(parser, self.check),
            f"{service}/Watch": Streaming(parser, self.watch),
        }

    async def check(self, request: Any, peer: Peer) -> Any:
        """Handle Check: report SERVING unless the store member is read-only or does not respond."""
        return pb.HealthCheckResponse(status=await self._state())

    async def watch(
        self, requests: AsyncIterator[Any], answers: ResponseWriter, peer: Peer
    ) -> None:
        """Send the health status now, and again whenever it changes."""
        reported_state = 0
        while True:
            state = await self._state()
            if state != reported_state:
                reported_state = state
                await answers.send(pb.HealthCheckResponse(status=state))
            await anyio.sleep(POLL_S)

    async def _state(self) -> int:
        try:
            status = await self._origin.status()
        except ActorError:
            return NOT_SERVING
        return NOT_SERVING if status.read_only else SERVING
