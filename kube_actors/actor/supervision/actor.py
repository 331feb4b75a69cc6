"""The ``Actor`` handle passed to an actor function: its address, mailbox and send methods.

An actor is one async function ``async def run_x(actor: Actor, …) -> None`` that owns its state and
learns about others only through messages. Replies to its own calls bypass the mailbox, but a
receive loop that awaits a reply stops receiving meanwhile: spawn a task instead.
"""

import random
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from typing import Any, Protocol

import anyio

from kube_actors.actor.address import Address
from kube_actors.actor.loop import Clock, Timers, WaitQueue
from kube_actors.actor.messaging import (
    TELL,
    Delivery,
    Envelope,
    Overflow,
    Port,
    StreamReader,
    encode,
)
from kube_actors.actor.supervision.link_monitor import LinkMonitor
from kube_actors.actor.supervision.passivation import Tasks


class Runtime(Protocol):
    """The services that supervisors and actors need from the actor system.

    An incarnation is one run of an actor, from start to exit. A port is its network endpoint.
    """

    timers: Timers
    links: LinkMonitor
    on_launch: Callable[[str], None] | None
    """Called with the address of each supervised actor that has just been started."""
    open_supervisors: dict[object, None]
    """An ordered set."""
    observers: list[Callable[[Envelope | None], None]]
    """Called with each envelope that an actor sends."""

    @property
    def numbers(self) -> Iterator[int]:
        """The IDs for new calls and streams."""

    def open_port(self, address: str, mailbox_max: int, overflow: Overflow) -> Port:
        """Create the mailbox and network endpoint for an actor that is starting.

        Raises ValueError if the address is taken.
        """

    def close_port(self, port: Port) -> None:
        """Disconnect an actor from the network immediately and free its address."""

    def incarnate(self, port: Port, tasks: Tasks) -> "Actor":
        """Create the ``Actor`` handle for a new run of an actor, with its own random seed."""

    async def run_incarnation(
        self,
        port: Port,
        run: Callable[["Actor"], Awaitable[None]],
        entered: Callable[[anyio.CancelScope], None],
    ) -> None:
        """Run an actor function once, until it exits.

        ``entered`` is a callback that receives the cancel scope with which to stop it.
        """


class Actor:
    """The handle through which a running actor sends and receives messages and spawns tasks.

    Each restart gets a new handle. Pass its ``runtime`` to any ``Supervisor`` that the actor opens.
    """

    __slots__ = ("_port", "_random", "_seed", "address", "clock", "runtime", "tasks")

    def __init__(
        self, runtime: Runtime, port: Port, tasks: Tasks, *, clock: Clock, seed: str
    ) -> None:
        self.runtime = runtime
        self.address = port.address
        self.clock = clock
        self._seed = seed
        self._random: random.Random | None = None
        self._port = port
        self.tasks = tasks

    @property
    def random(self) -> random.Random:
        """The actor's seeded random generator, created on first use because it is large."""
        if self._random is None:
            self._random = random.Random(self._seed)
        return self._random

    def uid(self) -> str:
        """Return a version 4 UUID string drawn from this actor's random generator."""
        digits = f"{self.random.getrandbits(128):032x}"
        variant = "89ab"[int(digits[16], 16) & 3]
        return (
            f"{digits[:8]}-{digits[8:12]}-4{digits[13:16]}-{variant}{digits[17:20]}-{digits[20:]}"
        )

    def tell(self, to: str, message: Any) -> None:
        """Send a message without waiting for a reply.

        Raises:
            MalformedMessage: The message does not match its type annotations.
        """
        frame = encode(message)
        self._port.send(Envelope(TELL, self.address, Address(to), 0, frame))

    async def call(self, to: str, message: Any, *, timeout_s: float = 30) -> Any:
        """Send a message and return the reply.

        If the caller is cancelled or times out, the receiver is notified.

        Args:
            to: Address of the receiver.
            message: Instance of a ``message`` class.
            timeout_s: Seconds to wait for the reply.

        Raises:
            ActorError: The receiver failed the call with this error.
            Unreachable: No actor has the address.
            Overloaded: The receiver's mailbox is full.
            ActorCrashed: The receiver exited before it replied.
            DeadlineExceeded: No reply arrived within ``timeout_s``.
        """
        return await self._port.call(Address(to), message, timeout_s)

    def stream(self, to: str, message: Any, *, credit: int = 64) -> StreamReader:
        """Send a message and open a stream of replies.

        Use as ``async with actor.stream(…) as items: async for item in items: …``. Entering or
        iterating raises the receiver's error, Unreachable, Overloaded or ActorCrashed.

        Args:
            to: Address of the receiver.
            message: Instance of a ``message`` class.
            credit: Flow-control window: the maximum number of unread replies buffered here.
        """
        return StreamReader(self._port, Address(to), message, credit)

    async def receive(self) -> Delivery:
        """Wait for the next message."""
        return await self._port.receive()

    def receive_nowait(self) -> Delivery:
        """Take the next message; raises anyio.WouldBlock when there is none."""
        delivery = self._port.take()
        if delivery is None:
            raise anyio.WouldBlock
        return delivery

    def on_arrival(self, tell: Callable[[], None] | None) -> None:
        """Register ``tell`` as a callback for when the mailbox has messages; None removes it.

        It is called now if messages are waiting, and synchronously on each later delivery, so it
        must be fast and must not raise. See ``OnDemandHandler``.
        """
        self._port.on_arrival = tell
        if tell is not None and len(self._port.mailbox):
            tell()

    @property
    def resting(self) -> WaitQueue:
        """The wait queue in which the actor's main function sleeps; a new message wakes it.

        Spawned tasks must not use it. If the actor was started with ``Child.passivates``, it gives
        up its task while it waits here. Wake-ups may be spurious, so recheck the condition.
        """
        return self._port.parking

    @property
    def sleep(self) -> Callable[[float], Awaitable[None]]:
        """A cheaper ``anyio.sleep`` for periodic loops; the duration must be above 0."""
        return self._port.library.sleep

    def flush(self) -> None:
        """Flush buffered outgoing messages; call this before blocking the event loop."""
        self._port.flush()

    def spawn(
        self, fn: Callable[..., Coroutine[Any, Any, None]], *args: Any, name: str = ""
    ) -> None:
        """Start a task that is cancelled with this actor; if it raises, the actor crashes."""
        self.tasks.start_soon(fn, *args, name=f"{self.address} {name}".strip())
