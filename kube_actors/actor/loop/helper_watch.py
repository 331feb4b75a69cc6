"""Ends a cluster with ``HelperDied`` as soon as one of its helper processes dies."""

import os
from collections.abc import Callable
from typing import Final

import anyio
from anyio.abc import TaskGroup
from anyio.lowlevel import RunVar

from kube_actors.host import HelperDied, HelperProcess

_WATCHES: Final[RunVar[list["HelperWatch"]]] = RunVar("helper_watches")


class HelperWatch:
    """Watches the helpers that ``watch_helper`` names in this event loop during a ``with`` block.

    If one has died, the block raises ``HelperDied`` in place of its result or of any other error,
    which may be a consequence of that death.
    """

    def __init__(self) -> None:
        self._helpers: list[HelperProcess] = []
        self._tasks: TaskGroup | None = None
        self._abort: Callable[[HelperDied], None] | None = None

    def __enter__(self) -> "HelperWatch":
        self._watches = _WATCHES.get([])
        self._watches.append(self)
        _WATCHES.set(self._watches)
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        self._watches.remove(self)
        if not isinstance(error, GeneratorExit | KeyboardInterrupt | SystemExit):
            self.check()

    def interrupt(
        self, tasks: TaskGroup, abort: Callable[[HelperDied], None] | None = None
    ) -> None:
        """Raise a helper's death in ``tasks`` at once, until that task group is cancelled.

        ``abort`` gets the error first, to pass it to callers outside that group.
        """
        self._tasks, self._abort = tasks, abort
        for helper in self._helpers:
            tasks.start_soon(self._raise_death, helper)

    def add(self, helper: HelperProcess) -> None:
        """Watch a helper process that has been started."""
        self._helpers.append(helper)
        if self._tasks is not None and not self._tasks.cancel_scope.cancel_called:
            self._tasks.start_soon(self._raise_death, helper)

    def check(self) -> None:
        """Raise HelperDied if a helper has died."""
        for helper in self._helpers:
            if death := helper.death():
                if self._abort:
                    self._abort(death)
                raise death from None

    async def _raise_death(self, helper: HelperProcess) -> None:
        await helper_ended(helper)
        self.check()
        self._helpers.remove(helper)


async def helper_ended(helper: HelperProcess) -> None:
    """Wait until a helper process has ended, for any reason."""
    if not helper.is_watched:
        return
    # A copy, since only one task may wait for a descriptor, and the owner may close its own.
    lifeline = os.dup(helper.lifeline)
    try:
        await anyio.wait_readable(lifeline)
    finally:
        os.close(lifeline)


def watch_helper(helper: HelperProcess | None) -> None:
    """Make the death of ``helper``, if any, end the clusters that run in this event loop."""
    for watch in _WATCHES.get([]):
        if helper is not None:
            watch.add(helper)


def check_helpers() -> None:
    """Raise HelperDied if a helper of a cluster in this event loop has died."""
    for watch in _WATCHES.get([]):
        watch.check()
