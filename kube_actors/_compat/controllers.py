"""Old functions of ``kube_actors.controllers``."""

from typing import Any

from kube_actors.actor import Actor, Metrics
from kube_actors.client import QUEUE_MEANINGS, REQUEST_MEANINGS
from kube_actors.controllers import Controller, ControllersConfig, loop


async def run_controller(
    actor: Actor, controller: Controller[Any], config: ControllersConfig
) -> None:
    """Run one controller until cancelled, with metrics that nobody reads."""
    metrics = Metrics({**QUEUE_MEANINGS, **REQUEST_MEANINGS})
    await loop.run_controller(actor, controller, config, metrics)
