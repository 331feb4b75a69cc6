"""Tasks of an actor that take one job after another: a new task costs more than a small job."""

from collections.abc import Awaitable, Callable
from typing import Generic, TypeVar

from kube_actors.actor.life.actor import Actor
from kube_actors.actor.loop import Slot, running_library

T = TypeVar("T")

IDLE_MAX = 64


class Workers(Generic[T]):
    """Like ``actor.spawn(work, job)``: no job waits for another, and a crash is the actor's."""

    def __init__(self, actor: Actor, work: Callable[[T], Awaitable[None]]) -> None:
        self._actor = actor
        self._work = work
        self._new_slot = running_library().slot
        self._idle: list[Slot] = []

    def give(self, job: T) -> None:
        """Have it begun in the loop's next turn."""
        # One that is done has been cancelled, with its actor.
        if not self._idle or self._idle[-1].done():
            self._idle.append(self._new_slot())
            self._actor.spawn(self._run, [self._idle[-1]])
        self._idle.pop().set_result(job)

    async def _run(self, first: list[Slot]) -> None:
        # A task keeps its arguments, and nobody shall keep a job that is done.
        slot = first.pop()
        while True:
            await self._work(await slot)
            if len(self._idle) >= IDLE_MAX:
                return
            slot = self._new_slot()
            self._idle.append(slot)
