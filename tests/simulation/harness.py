"""A bare simulated network, with guests on it."""

import sys
from contextlib import asynccontextmanager
from random import Random

import anyio

from kube_actors.actor.loop import Timers, running_library, unwrap_single
from kube_actors.simulation.files import HostView
from kube_actors.simulation.network import Fabric
from kube_actors.simulation.processes import GuestProcess, Hooks, Invocation

EPOCH_S = 1_767_225_600.0


@asynccontextmanager
async def running_timers():
    timers = Timers(running_library())
    try:
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(timers.run)
            yield timers
            tasks.cancel_scope.cancel()
    except BaseExceptionGroup as group:
        raise unwrap_single(group) from None


class FaultyFabric(Fabric):
    """Loses and reorders packets, and drops all that the hosts in ``muted`` send."""

    def __init__(self, seed=0, loss=0.0):
        self.random, self.loss, self.muted = Random(seed), loss, set()

    def route(self, source, protocol, to):
        return to

    def delay_s(self, source, target):
        is_lost = source in self.muted or self.random.random() < self.loss
        return None if is_lost else self.random.uniform(0.0001, 0.002)


class Guest:
    """A program on a host, with its output."""

    def __init__(self, host, directory, seed="0", **options):
        self._output, self.notes, self._directory = bytearray(), [], directory
        self.process = GuestProcess(
            host,
            Hooks(self._output.extend, self.notes.append),
            seed=seed,
            wall_clock=lambda: EPOCH_S + host.timers.now(),
            **options,
        )

    @property
    def lines(self):
        return self._output.decode().splitlines()

    async def run(self, text, *arguments, search_path="/nowhere"):
        directory = self._directory
        directory.mkdir(exist_ok=True)
        (path := directory / "main.py").write_text(text)
        # One search path for all, so that they share a template process.
        invocation = Invocation(sys.executable, str(path), False, arguments, search_path)
        self.exit = await self.process.run(invocation, {}, HostView(directory, {}), directory)
        return self.exit
