"""Callback-driven mailbox handling: a task runs only while there are messages.

Meant for actors that exist by the thousands, rarely receive messages, and use their main task for
other work.
"""

from collections.abc import Callable

import anyio

from kube_actors.actor.messaging import Delivery
from kube_actors.actor.supervision.actor import Actor
from kube_actors.actor.supervision.workers import Workers

_BATCH_MAX = 64
"""Messages handled before yielding to the event loop."""


class OnDemandHandler:
    """Context manager that passes an actor's messages to a handler, in place of a receive loop.

    ``answer`` is called with each delivery in order. If it raises, the actor crashes.
    """

    __slots__ = ("_actor", "_drain_scheduled", "_handler", "_open", "_workers")

    def __init__(self, actor: Actor, answer: Callable[[Delivery], None]) -> None:
        self._actor = actor
        self._handler = answer
        self._workers = Workers(actor, self._drain_mailbox, kept=0)
        self._open = self._drain_scheduled = False

    def __enter__(self) -> None:
        self._open = True
        self._actor.on_arrival(self._schedule_drain)

    def __exit__(self, *_: object) -> None:
        self._open = False
        self._actor.on_arrival(None)

    def _schedule_drain(self) -> None:
        if not self._drain_scheduled:
            self._drain_scheduled = True
            self._workers.give(None)

    async def _drain_mailbox(self, _job: None) -> None:
        """Handle messages until none is left, yielding to other tasks between batches."""
        while self._open:
            for _ in range(_BATCH_MAX):
                try:
                    delivery = self._actor.receive_nowait()
                except anyio.WouldBlock:
                    self._drain_scheduled = False
                    return
                self._handler(delivery)
            await anyio.lowlevel.checkpoint()
