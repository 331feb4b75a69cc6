"""Tasks of an actor that take one job after another: a new task costs more than a small job.

One that waits costs 5 kB, so those that a burst has made end soon after it.
"""

from collections.abc import Awaitable, Callable
from typing import Generic, TypeVar

from kube_actors.actor.loop import Slot, running_library
from kube_actors.actor.supervision.actor import Actor

T = TypeVar("T")

IDLE_MAX = 64
PATIENCE_S = 0.25
"""Who had no job for so long, or up to twice as long, is dismissed."""
_DISMISSED = object()


class Workers(Generic[T]):
    """Like ``actor.spawn(work, job)``: no job waits for another, and a crash is the actor's.

    ``kept`` of them stay however long they wait.
    """

    def __init__(self, actor: Actor, work: Callable[[T], Awaitable[None]], kept: int = 4) -> None:
        self._actor = actor
        self._work = work
        self._kept = kept
        self._new_slot = running_library().slot
        self._idle: list[Slot] = []
        self._unneeded = 0
        """The fewest that were idle since the last review: the first ones of ``_idle``."""
        self._reviewing = False

    def give(self, job: T) -> None:
        """Have it begun in the loop's next turn."""
        idle = self._idle
        # One that is done has been cancelled, with its actor.
        if not idle or idle[-1].done():
            idle.append(self._new_slot())
            self._actor.spawn(self._run, [idle[-1]])
        idle.pop().set_result(job)
        if len(idle) < self._unneeded:
            self._unneeded = len(idle)

    async def _run(self, first: list[Slot]) -> None:
        # A task keeps its arguments, and nobody shall keep a job that is done.
        slot = first.pop()
        while (job := await slot) is not _DISMISSED:
            await self._work(job)
            del job
            if len(self._idle) >= IDLE_MAX:
                return
            slot = self._new_slot()
            self._idle.append(slot)
            if not self._reviewing:
                self._plan_review()

    def _plan_review(self) -> None:
        self._unneeded = len(self._idle)
        self._reviewing = self._unneeded > self._kept
        if self._reviewing:
            self._actor.runtime.timers.after(PATIENCE_S, self._review)

    def _review(self) -> None:
        for _ in range(self._unneeded - self._kept):
            if not (slot := self._idle.pop(0)).done():
                slot.set_result(_DISMISSED)
        self._plan_review()
