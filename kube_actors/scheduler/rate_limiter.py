"""Client-side rate limiter: a token bucket as in client-go. Watches are not limited."""

import math

import anyio

from kube_actors.actor import Metrics
from kube_actors.client import ApiRequest, ApiResponse, Client, FailoverTransport
from kube_actors.scheduler.configuration import Rate


class _RateLimitedTransport(FailoverTransport):
    def __init__(self, transport: FailoverTransport, rate: Rate, metrics: Metrics) -> None:
        super().__init__(
            transport.actor, transport.apiservers, transport.user, transport.groups, metrics=metrics
        )
        self._rate = rate
        self._full_s = -math.inf

    async def request(self, request: ApiRequest) -> ApiResponse:
        now_s, interval_s = self.actor.clock.monotonic(), 1 / self._rate.per_s
        self._full_s = max(self._full_s, now_s) + interval_s
        await anyio.sleep(max(0.0, self._full_s - self._rate.burst * interval_s - now_s))
        return await super().request(request)


def paced(client: Client, rate: Rate | None, metrics: Metrics) -> Client:
    """Return a rate-limited client for the same user, with a token bucket of its own.

    If ``rate`` is None, the given client is returned unchanged.
    """
    if rate is None:
        return client
    transport = _RateLimitedTransport(client.transport, rate, metrics)
    return Client(client.actor, transport.apiservers, transport=transport)
