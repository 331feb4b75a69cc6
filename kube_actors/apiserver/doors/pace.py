"""Flows share the event loop, which is full long before the seats are.

A request takes a dozen turns of the loop, and a turn lasts as long as all that is ready: who has a
hundred requests under way would have fifty times the part of who has two. So a flow that has as
many under way as another asks for is ahead, and begins a further one only once in so many turns.
The turns are the clock: where requests wait for a disk or a webhook the loop has time, turns are
quick, and nobody is held back for long.
"""

import math
from collections import OrderedDict

import anyio

from kube_actors.actor.loop import loop_time

AT_ONCE = 2
"""So many requests of a flow are always begun at once."""
TURNS = 16
"""Who is ahead begins one after so many turns: about what one request takes."""
LATELY_S = 0.1
"""For so long after its last answer a flow is about: its next request may be on its way."""


class _Busy:
    """``asked`` counts a flow's requests, those in its ``line`` too. The first there keeps time."""

    __slots__ = ("asked", "line")

    def __init__(self) -> None:
        self.asked = 0
        self.line: OrderedDict[anyio.Event, None] = OrderedDict()

    @property
    def begun(self) -> int:
        return self.asked - len(self.line)


class Pace:
    """Flows are told apart by their key. Every ``begin`` that returns is followed by ``end``."""

    def __init__(self) -> None:
        self._flows: dict[str, _Busy] = {}
        self._last = ""
        self._last_s = self._other_s = -math.inf

    async def begin(self, flow: str, *, exempt: bool = False) -> None:
        """Return when a request of this flow may begin; at once if it is ``exempt``."""
        busy = self._flows.get(flow)
        if busy is None:
            busy = self._flows[flow] = _Busy()
        waits = not exempt and (busy.line or self._is_ahead(flow, busy))
        busy.asked += 1
        if not waits:
            return
        called = anyio.Event()
        busy.line[called] = None
        try:
            if len(busy.line) > 1:
                await called.wait()
            for _ in range(TURNS):
                if called not in busy.line or not self._is_ahead(flow, busy):
                    break
                await anyio.lowlevel.checkpoint()
        except BaseException:
            self.end(flow)
            raise
        finally:
            busy.line.pop(called, None)
            self._call(flow, busy)

    def end(self, flow: str) -> None:
        """Say that a request is answered."""
        busy = self._flows[flow]
        busy.asked -= 1
        if not busy.asked:
            del self._flows[flow]
        if flow != self._last:
            self._last, self._other_s = flow, self._last_s
        self._last_s = loop_time()

    def _call(self, flow: str, busy: _Busy) -> None:
        """Let those begin for whom there is room, and have the next one keep time."""
        while busy.line:
            next(iter(busy.line)).set()
            if self._is_ahead(flow, busy):
                return
            busy.line.popitem(last=False)

    def _is_ahead(self, flow: str, busy: _Busy) -> bool:
        begun = busy.begun
        if begun < AT_ONCE:
            return False
        if len(self._flows) > 1:
            return any(other.asked <= begun for other in self._flows.values() if other is not busy)
        seen_s = self._other_s if flow == self._last else self._last_s
        return loop_time() - seen_s < LATELY_S
