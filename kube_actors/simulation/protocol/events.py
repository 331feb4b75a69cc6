"""The event heap and the simulated clock."""

import sys
from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count
from typing import Any


class EventQueue:
    """Runs actions in the order of their times, and simultaneous ones in the order scheduled.

    Attributes:
        heap: Tuples of a time, a number from ``serial``, an action and its arguments.
        end_s: The time up to which events run; an action may change it.
        events: The number of actions that have run.
        checksum: The sum of their times, which differs between almost any two different runs.
    """

    def __init__(self) -> None:
        self.heap: list[tuple[float, int, Callable[..., None], tuple[Any, ...]]] = []
        self.serial = count()
        self.now_s = self.end_s = self.checksum = 0.0
        self.events = 0

    def after(self, delay_s: float, action: Callable[..., None], *arguments: object) -> None:
        """Schedule an action."""
        heappush(self.heap, (self.now_s + delay_s, next(self.serial), action, arguments))

    def first_at(self, time_s: float, action: Callable[..., None], *arguments: object) -> None:
        """Schedule an action before all that ``after`` schedules for the same time."""
        heappush(self.heap, (time_s, next(self.serial) - sys.maxsize, action, arguments))

    def run_events(self, limit: int = sys.maxsize) -> bool:
        """Run at most ``limit`` events; return True if none is left that is due by ``end_s``."""
        heap = self.heap
        for _ in range(limit):
            if not heap or heap[0][0] > self.end_s:
                return True
            self.now_s, _, action, arguments = heappop(heap)
            self.events += 1
            self.checksum += self.now_s
            if len(arguments) == 1:  # CPython inlines a call only if it has no star.
                action(arguments[0])
            else:
                action(*arguments)
        return False
