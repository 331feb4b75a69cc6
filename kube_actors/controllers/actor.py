"""The controller manager actor ``controllers/N``: leader election and controller supervision.

Each controller is its own actor, ``controller/<name>/N``, with its own client and informers. A
standby master caches nothing and reads only the Lease. On losing the Lease all controllers stop
before another master can acquire it: the renew deadline is shorter than the Lease duration.
"""

from collections.abc import Sequence
from functools import partial
from typing import Any

import anyio

from kube_actors.actor import Actor, Child, Metrics, Supervisor, serve_metrics
from kube_actors.client import QUEUE_MEANINGS, REQUEST_MEANINGS, Client, LeaderElector
from kube_actors.controllers.config import GROUPS, USER, ControllersConfig
from kube_actors.controllers.custom import CustomController
from kube_actors.controllers.loop import Controller, run_controller
from kube_actors.controllers.registry import select_controllers

LEASE_NAMESPACE = "kube-system"
LEASE_NAME = "kube-controller-manager"


async def run_controllers(
    actor: Actor, config: ControllersConfig, changes: Sequence[CustomController | str] = ()
) -> None:
    """Take part in leader election forever, and run the controllers while leading.

    ``changes`` adds users' controllers and removes built-in ones; see ``select_controllers``.
    Raises Escalated when a controller keeps crashing.
    """
    chosen = select_controllers(config, changes)
    metrics = Metrics({**QUEUE_MEANINGS, **REQUEST_MEANINGS})
    client = Client(actor, config.apiservers, user=USER, groups=GROUPS, metrics=metrics)
    elector = LeaderElector(
        client,
        LEASE_NAMESPACE,
        LEASE_NAME,
        config.identity,
        actor.clock,
        times=config.election,
        lazy=config.lazy_leases,
    )

    actor.spawn(serve_metrics, actor, metrics, name="metrics")

    async def lead() -> None:
        try:
            await _run_all(actor, config, chosen, metrics)
        finally:
            # Drop the work queue metrics: a standby master has no queues.
            metrics.before.clear()
            metrics.forget("workqueue_depth")

    await (elector.run(lead) if config.elects else lead())


async def _run_all(
    actor: Actor,
    config: ControllersConfig,
    chosen: Sequence[Controller[Any] | CustomController],
    metrics: Metrics,
) -> None:
    name = str(actor.address)
    async with Supervisor(actor.runtime, name=name, intensity=10, window_s=30.0) as supervisor:
        for controller in chosen:
            address = f"controller/{controller.name}/{config.master}"
            supervisor.start(Child(address, partial(_run_one, controller, config, metrics)))
        await anyio.sleep_forever()


async def _run_one(
    controller: Controller[Any] | CustomController,
    config: ControllersConfig,
    metrics: Metrics,
    actor: Actor,
) -> None:
    if isinstance(controller, CustomController):
        await controller.serve(Client(actor, config.apiservers, metrics=metrics), metrics)
    else:
        await run_controller(actor, controller, config, metrics)
