"""What an actor function is given: its address, its mailbox and its ways to talk.

An actor is one async function ``async def run_x(actor: Actor, …) -> None`` that owns its state;
everything it knows of others came as a message. Answers to its own calls do not pass through the
mailbox, but a receive loop that awaits them stops receiving meanwhile: spawn a task instead.
"""

import random
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Protocol

import anyio

from kube_actors._compat_hooks import OldAttribute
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
from kube_actors.actor.supervision.passivation import Tasks


class Runtime(Protocol):
    """Where actors run: what a supervisor needs of its system, and all that an actor has of it."""

    timers: Timers
    open_supervisors: dict[object, None]
    """An ordered set."""

    def open_port(self, address: str, mailbox_max: int, overflow: Overflow) -> Port:
        """Give a new incarnation its address; ValueError when it is taken."""

    def close_port(self, port: Port) -> None:
        """End an incarnation's connection at once, and free its address."""

    def incarnate(self, port: Port, tasks: Tasks) -> "Actor":
        """Make the next incarnation of an address; no two draw the same numbers."""

    async def run_incarnation(
        self,
        port: Port,
        run: Callable[["Actor"], Awaitable[None]],
        entered: Callable[[anyio.CancelScope], None],
    ) -> None:
        """Run one incarnation to its end; ``entered`` is given the scope that ends it."""


class Actor:
    """One incarnation of an actor; ``runtime`` is for the supervisors that it opens."""

    __slots__ = ("_port", "_random", "_seed", "address", "clock", "runtime", "tasks")

    system = OldAttribute()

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
        """This incarnation's own randomness; made when it is first needed, as it is large."""
        if self._random is None:
            self._random = random.Random(self._seed)
        return self._random

    def uid(self) -> str:
        """Make a name in the shape of a version 4 UUID, from this actor's own randomness."""
        text = f"{self.random.getrandbits(128):032x}"
        variant = "89ab"[int(text[16], 16) & 3]
        return f"{text[:8]}-{text[8:12]}-4{text[13:16]}-{variant}{text[17:20]}-{text[20:]}"

    def tell(self, to: str, message: Any) -> None:
        """Send and forget; raises MalformedMessage when the message breaks its annotations."""
        frame = encode(message)
        self._port.send(Envelope(TELL, self.address, Address(to), 0, frame))

    async def call(self, to: str, message: Any, *, timeout_s: float = 30) -> Any:
        """Send and wait for the reply.

        Raises what the other side failed with, Unreachable when nobody has the address,
        Overloaded when its mailbox is full, ActorCrashed when it ended before it answered and
        DeadlineExceeded after ``timeout_s``. Leaving early tells the other side.
        """
        return await self._port.call(Address(to), message, timeout_s)

    def stream(self, to: str, message: Any, *, credit: int = 64) -> StreamReader:
        """Open a stream of replies of which at most ``credit`` wait here.

        ``async with actor.stream(…) as items: async for item in items: …``. Entry or iteration
        raises what the other side failed with, Unreachable, Overloaded or ActorCrashed.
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
        """Have ``tell`` called when messages wait, now and in the midst of their sending.

        It must be quick and raise nothing; None takes it back. See ``OnDemandHandler``.
        """
        self._port.on_arrival = tell
        if tell is not None and len(self._port.mailbox):
            tell()

    @property
    def resting(self) -> WaitQueue:
        """Where the actor's own function, and no task of it, waits: for messages too.

        It takes no task if the ``Child`` ``passivates``. Who is woken looks whether it was for him.
        """
        return self._port.parking

    @property
    def sleep(self) -> Callable[[float], Awaitable[None]]:
        """Waits for a number of seconds above 0: cheaper than ``anyio.sleep``, for tickers."""
        return self._port.library.sleep

    def flush(self) -> None:
        """Let what was sent leave now: before keeping the loop busy while others wait for it."""
        self._port.flush()

    def spawn(
        self, fn: Callable[..., Coroutine[Any, Any, None]], *args: Any, name: str = ""
    ) -> None:
        """Run a task that belongs to this actor: it dies with it, and its crash is the actor's."""
        self.tasks.start_soon(fn, *args, name=f"{self.address} {name}".strip())
