"""Receive loop for components whose only request is ``ReadMetrics``."""

from kube_actors.actor.errors import MalformedMessage
from kube_actors.actor.metrics import Metrics, ReadMetrics
from kube_actors.actor.supervision.actor import Actor


async def serve_metrics(actor: Actor, metrics: Metrics) -> None:
    """Reply to ``ReadMetrics`` calls forever, and reject all other messages."""
    while True:
        delivery = await actor.receive()
        if isinstance(delivery.message, ReadMetrics):
            delivery.reply(metrics.message())
        else:
            name = type(delivery.message).__name__
            delivery.fail(MalformedMessage(f"{actor.address} does not handle {name}"))
