"""Client-side rate limiter: a token bucket as in client-go. Watches are not limited."""

import math

import anyio

from kube_actors.actor import Metrics
from kube_actors.client.messages import ApiRequest, ApiResponse
from kube_actors.client.transport import FailoverTransport


class RateLimitedTransport(FailoverTransport):
    """A transport with the servers and the user of another, and a token bucket of its own."""

    def __init__(
        self, transport: FailoverTransport, qps: float, burst: int, metrics: Metrics
    ) -> None:
        super().__init__(
            transport.actor, transport.apiservers, transport.user, transport.groups, metrics=metrics
        )
        self.user_agent = transport.user_agent
        self._qps, self._burst = qps, burst
        self._full_s = -math.inf

    async def request(self, request: ApiRequest) -> ApiResponse:
        """Wait for a token, and then send the request."""
        now_s, interval_s = self.actor.clock.monotonic(), 1 / self._qps
        self._full_s = max(self._full_s, now_s) + interval_s
        await anyio.sleep(max(0.0, self._full_s - self._burst * interval_s - now_s))
        return await super().request(request)
