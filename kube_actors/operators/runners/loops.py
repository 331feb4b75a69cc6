"""Event loops for a cluster whose operator is a process: with a faster clock, or forkable."""

import asyncio
import selectors
import socket
from typing import Any

from kube_actors.campaign.runner import CoalescingLoop


class _ScaledTimeSelector(selectors.DefaultSelector):
    pace = 1.0

    def select(self, timeout: float | None = None) -> Any:
        return super().select(None if timeout is None else timeout / self.pace)


class ScaledTimeLoop(asyncio.SelectorEventLoop):
    """A loop whose clock runs ``pace`` times as fast as the machine's."""

    def __init__(self, pace: float) -> None:
        selector = _ScaledTimeSelector()
        self._pace = selector.pace = pace
        super().__init__(selector)

    def time(self) -> float:
        """Return the loop's time, which runs ``pace`` times as fast as the machine's clock."""
        return super().time() * self._pace


class ForkableLoop(CoalescingLoop):
    """An event loop that can keep running in a forked process, though without its sockets."""

    _selector: selectors.BaseSelector
    _ssock: socket.socket

    @property
    def descriptor_count(self) -> int:
        """The number of file descriptors that the loop polls; a fork would miss their events."""
        return len(self._selector.get_map().keys() - {self._ssock.fileno()})

    def continue_in_fork(self) -> None:
        """In a forked child, replace the epoll and wake-up socket still shared with the parent."""
        self._selector.close()
        self._selector = selectors.DefaultSelector()
        self._close_self_pipe()  # type: ignore[attr-defined]
        self._make_self_pipe()  # type: ignore[attr-defined]
