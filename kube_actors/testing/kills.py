"""Kills and restarts the operator under test in a simulation.

The kills are part of the fault schedule, so minimizing a failing run also removes needless ones.
"""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import suppress
from random import Random
from typing import NamedTuple

import anyio

from kube_actors.actor import ActorError
from kube_actors.api import StatusError
from kube_actors.client import Client
from kube_actors.faults import Entry, KillOperator
from kube_actors.selftest.cluster import ClusterSimulation
from kube_actors.testing.crashing_transport import CrashingTransport

KILL = "kill-operator"
RESTART_S = 0.5
LIFE_S = 2.0
LIFE_WRITES = 2.0


class _Kill(NamedTuple):
    at_s: float
    writes: int


def draw_kills(seed: int, name: str, seconds: float) -> Iterator[Entry]:
    """Generate a seeded random schedule of kills for one operator, spanning ``seconds``.

    Each kill happens at a given time, or a few writes after it. The first is scheduled at time 0.
    """
    draw, at_s = Random(f"{seed}/{name}"), 0.0
    while at_s < seconds:
        writes = 1 + int(draw.expovariate(1 / LIFE_WRITES))
        kill = KillOperator(name, writes if draw.random() < 0.7 else 0)
        yield Entry(round(at_s, 3), kill)
        at_s += RESTART_S + draw.expovariate(1 / LIFE_S)


async def live(
    name: str,
    operator: Callable[[Client], Awaitable[None]],
    entries: Sequence[Entry],
    world: ClusterSimulation,
) -> None:
    """Run an operator in a simulated cluster, killing it as scheduled in ``entries``.

    It is restarted after a kill, after an API error, and if it returns.
    """
    begun_s = anyio.current_time()
    left = [
        _Kill(entry.at_s, entry.fault.writes)
        for entry in entries
        if isinstance(entry.fault, KillOperator) and name in entry.fault.targets
    ]
    while True:
        async with world.client(name) as client:
            with anyio.CancelScope() as life, suppress(StatusError, ActorError):
                if left and left[0].writes:
                    window = (begun_s + left[0].at_s, begun_s + world.plan.shape.faults_s)
                    client.transport = CrashingTransport(
                        client.transport, left[0].writes, window, life.cancel
                    )
                timed = next((kill for kill in left if not kill.writes), None)
                life.deadline = begun_s + timed.at_s if timed else life.deadline
                await operator(client)
        now_s, network = anyio.current_time(), world.network
        if life.cancel_called:
            del left[: left.index(timed) + 1 if timed and now_s >= life.deadline else 1]
            world.injector.evidence.count(KILL, (name,))
            if network.recording is not None:
                network.recording.window(name, now_s, now_s + RESTART_S, KILL)
        await anyio.sleep(RESTART_S)
