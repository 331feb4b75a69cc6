"""The actor system: one network, one clock, one seed and the task that runs the timers.

Systems share nothing, so several can run in one process. A system runs no actors itself:
supervisors do, and ``ActorSystem.client`` lets an ordinary task act as an actor.
"""

import math
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from itertools import count
from types import TracebackType

import anyio
from anyio.abc import TaskGroup

from kube_actors.actor.address import Address
from kube_actors.actor.loop import Clock, Library, Timers, running_library, unwrap_single
from kube_actors.actor.memory_network import MemoryNetwork
from kube_actors.actor.messaging import Envelope, Mailbox, Network, Overflow, Port
from kube_actors.actor.supervision.actor import Actor
from kube_actors.actor.supervision.link_monitor import LinkMonitor
from kube_actors.actor.supervision.passivation import Tasks

EPOCH_S = 1_767_225_600.0
"""2026-01-01T00:00:00Z, the start time of the default clock."""

KEEPALIVES_MISSED_MAX = 3
"""Keepalives that may be missed in a row before a stream is given up."""


class ActorSystem:
    """Shared environment of a set of actors.

    ``async with ActorSystem(network, clock, seed) as system:``.

    Args:
        network: Carries the messages; a new ``MemoryNetwork`` by default.
        clock: Wall clock of the actors; by default it starts at ``EPOCH_S``.
        seed: Seed for the actors' random generators and the default network.
        keepalive_s: Seconds between stream keepalives.
        first_number: ID of the first call or stream. A restarted process must use a different one,
            or its peers would mistake new calls for duplicates of old ones.
    """

    library: Library
    timers: Timers

    def __init__(
        self,
        network: Network | None = None,
        clock: Clock | None = None,
        seed: int = 0,
        *,
        keepalive_s: float = 5.0,
        first_number: int = 1,
    ) -> None:
        self.network: Network = MemoryNetwork(seed) if network is None else network
        self.clock = Clock(EPOCH_S) if clock is None else clock
        self.seed = seed
        self.keepalive_s = keepalive_s
        self.numbers = count(first_number)
        self.ports: dict[Address, Port] = {}
        self.links = LinkMonitor(self.network, self.ports)
        self.open_supervisors: dict[object, None] = {}
        self.on_launch: Callable[[str], None] | None = None
        self.clock_at: Callable[[str], Clock] | None = None
        """Replaces ``clock.at`` as the source of each new incarnation's clock."""
        self.observers: list[Callable[[Envelope | None], None]] = []
        """Called with each envelope that an actor sends, and with None when the system ends."""
        self._sweeping = False
        self._lossy_since_s = math.inf
        self._incarnations: dict[Address, int] = {}
        self._tasks: TaskGroup | None = None

    async def __aenter__(self) -> "ActorSystem":
        self.library = running_library()
        self.timers = Timers(self.library)
        self.clock.now()
        self._tasks = anyio.create_task_group()
        await self._tasks.__aenter__()
        self._tasks.start_soon(self.timers.run, name="timers")
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> bool | None:
        assert self._tasks is not None
        self._tasks.cancel_scope.cancel()
        try:
            for port in list(self.ports.values()):
                self.close_port(port)
            for observer in tuple(self.observers):
                observer(None)
        except Exception as cleanup_error:
            if error is None:
                kind, error, traceback = (
                    type(cleanup_error),
                    cleanup_error,
                    cleanup_error.__traceback__,
                )
        try:
            return await self._tasks.__aexit__(kind, error, traceback)
        except BaseExceptionGroup as group:
            failure = unwrap_single(group)
        raise failure

    def through(self, network: Network) -> "ActorSystem":
        """Return a view of this system whose new actors use ``network``; all else is shared."""
        return _SystemView(self, network)

    def open_port(
        self, address: str, mailbox_max: int = 4096, overflow: Overflow = Overflow.REJECT
    ) -> Port:
        """Create the mailbox and network endpoint for an actor that is starting.

        Raises ValueError if the address is taken.
        """
        port = Port(self, Address(address), Mailbox(mailbox_max, overflow))
        self.ports[port.address] = port
        return port

    def close_port(self, port: Port) -> None:
        """Disconnect an actor from the network immediately and free its address."""
        port.close()
        if self.ports.get(port.address) is port:
            del self.ports[port.address]

    async def run_incarnation(
        self,
        port: Port,
        run: Callable[[Actor], Awaitable[None]],
        entered: Callable[[anyio.CancelScope], None],
    ) -> None:
        """Run an actor function once, until it exits; the tasks that it spawned end with it.

        ``entered`` is a callback that receives the cancel scope with which to stop it.
        """
        try:
            async with anyio.create_task_group() as tasks:
                entered(tasks.cancel_scope)
                await run(self.incarnate(port, tasks))
                tasks.cancel_scope.cancel()
        finally:
            self.close_port(port)

    @asynccontextmanager
    async def client(self, address: str, *, mailbox_max: int = 4096) -> AsyncIterator[Actor]:
        """Let the calling task act as an actor at ``address``; for tests and embedding."""
        port = self.open_port(address, mailbox_max)
        try:
            async with anyio.create_task_group() as tasks:
                yield self.incarnate(port, tasks)
                tasks.cancel_scope.cancel()
            return
        except BaseExceptionGroup as group:
            failure = unwrap_single(group)
        finally:
            self.close_port(port)
        raise failure

    def incarnate(self, port: Port, tasks: Tasks) -> Actor:
        """Create the ``Actor`` handle for a new run of an actor, with its own random seed."""
        address = port.address
        incarnation = self._incarnations.get(address, 0) + 1
        self._incarnations[address] = incarnation
        seed = f"{self.seed}/{address}/{incarnation}"
        clock_at = self.clock_at or self.clock.at
        return Actor(self, port, tasks, clock=clock_at(address), seed=seed)

    def stream_opened(self) -> None:
        """Start the keepalive timer for a newly opened stream, unless it is already running."""
        if not self._sweeping:
            self._sweeping = True
            self.timers.after(self.keepalive_s, self._sweep)

    def port_stopped(self, address: Address) -> None:
        """Tell the actors that rely on reaching ``address`` that it was paused or closed."""
        self.links.check(address)

    def _sweep(self) -> None:
        """Exchange keepalives; they are needed only on a lossy network."""
        now_s = self.library.time()
        if self.network.lossy:
            self._lossy_since_s = min(self._lossy_since_s, now_s)
            silent_since_s = now_s - KEEPALIVES_MISSED_MAX * self.keepalive_s
            if silent_since_s < self._lossy_since_s:
                silent_since_s = -math.inf
            port_results = [port.keep_alive(silent_since_s) for port in list(self.ports.values())]
            keep_sweeping = bool(port_results)
        else:
            keep_sweeping = any(port.has_streams for port in self.ports.values())
        self._sweeping = False
        if keep_sweeping:
            self.stream_opened()


class _SystemView(ActorSystem):
    """Shares the attributes of another system. Its slot gives it a ``network`` of its own."""

    __slots__ = ("network",)

    def __init__(self, system: ActorSystem, network: Network) -> None:
        self.__dict__ = system.__dict__
        self.network = network
