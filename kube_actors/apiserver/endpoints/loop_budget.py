"""Share the event loop fairly among the flows of API Priority and Fairness.

The event loop's CPU is saturated long before the concurrency limits are reached. A request takes a
dozen loop iterations, and each iteration runs all ready tasks. So a flow with a hundred requests in
flight would get fifty times the share of one with two.

A flow is therefore throttled (it is "ahead") once it has as many requests running as some other
flow has running and waiting. It then starts only one request every ``TURNS`` iterations. Iterations
serve as the clock: when requests wait for a disk or a webhook, iterations are quick and no flow is
delayed for long.
"""

import math
from collections import OrderedDict

import anyio

from kube_actors.actor.loop import loop_time

AT_ONCE = 2
"""A flow may always run this many requests without delay."""
TURNS = 16
"""Loop iterations between the starts of a flow that is ahead: about one request's worth."""
LATELY_S = 0.1
"""A flow counts as active for this long after a response, as its next request may follow."""


class _Busy:
    """Counts the running and waiting requests of one API Priority and Fairness flow.

    ``total`` is their total, and ``line`` is the queue of the waiting ones.
    """

    __slots__ = ("line", "total")

    def __init__(self) -> None:
        self.total = 0
        self.line: OrderedDict[anyio.Event, None] = OrderedDict()

    @property
    def begun(self) -> int:
        return self.total - len(self.line)


class FlowPacer:
    """Delays the requests of a busy flow, so that other flows get their share of the event loop.

    Flows are those of API Priority and Fairness. Every ``begin`` that returns must be followed by
    ``end``.
    """

    def __init__(self) -> None:
        self._flows: dict[str, _Busy] = {}
        self._last = ""
        self._last_s = self._other_s = -math.inf

    async def begin(self, flow: str, *, exempt: bool = False) -> None:
        """Wait until a request of this flow may start; an ``exempt`` one never waits."""
        busy = self._flows.get(flow)
        if busy is None:
            busy = self._flows[flow] = _Busy()
        waits = not exempt and (busy.line or self._is_ahead(flow, busy))
        busy.total += 1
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
        """Record that a request of this flow has finished."""
        busy = self._flows[flow]
        busy.total -= 1
        if not busy.total:
            del self._flows[flow]
        if flow != self._last:
            self._last, self._other_s = flow, self._last_s
        self._last_s = loop_time()

    def _call(self, flow: str, busy: _Busy) -> None:
        """Start a flow's waiting requests until it has its share of the event loop.

        The next request in line is woken to wait out its loop iterations.
        """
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
            return any(other.total <= begun for other in self._flows.values() if other is not busy)
        seen_s = self._other_s if flow == self._last else self._last_s
        return loop_time() - seen_s < LATELY_S
