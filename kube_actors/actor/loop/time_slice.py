"""Keeps a task's steps short when its work never has to wait.

Work is timed by the loop's clock. On virtual time it takes none, so seeded runs are not affected.
"""

from typing import Final

import anyio

from kube_actors.actor.loop.clock import loop_time

SLICE_S: Final = 0.005


def work_takes_time() -> bool:
    """Check whether the loop's clock advances within a step, as no virtual clock does."""
    return loop_time() < loop_time()


class TimeSlice:
    """Adds up the time of its ``with`` blocks, which must not await."""

    __slots__ = ("_began_s", "_used_s")

    def __init__(self) -> None:
        self._used_s = self._began_s = 0.0

    def __enter__(self) -> None:
        self._began_s = loop_time()

    def __exit__(self, *_: object) -> None:
        self._used_s += loop_time() - self._began_s

    async def yield_if_used(self) -> None:
        """Let other tasks run once the blocks have taken ``SLICE_S``, and begin a new slice."""
        if self._used_s >= SLICE_S:
            self._used_s = 0.0
            await anyio.lowlevel.checkpoint()
