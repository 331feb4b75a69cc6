"""The scheduler's client-side rate limit, from ``clientConnection`` in its configuration."""

from kube_actors.actor import Metrics
from kube_actors.client import Client, RateLimitedTransport
from kube_actors.scheduler.configuration.process import Rate


def rate_limited(client: Client, rate: Rate | None, metrics: Metrics) -> Client:
    """Return a rate-limited client for the same user, with a token bucket of its own.

    If ``rate`` is None, the given client is returned unchanged.
    """
    if rate is None:
        return client
    transport = RateLimitedTransport(client.transport, rate.per_s, rate.burst, metrics)
    return Client(client.actor, transport.apiservers, transport=transport)
