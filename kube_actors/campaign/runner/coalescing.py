"""Batches timers, so that a cluster's clock needs fewer jumps to skip idle time.

Each wake-up needs a jump of the clock, which is slow. The process tracer that advances the clock
sees only the time until an event loop's next timer. The loop knows each timer's whole duration, so
it can delay long timers slightly to make them fire together.
"""

import asyncio
import math
from collections.abc import Callable
from contextvars import Context
from typing import Final, TypeVarTuple

Args = TypeVarTuple("Args")

_SHARE: Final = 0.25
_SLACK_MAX_S: Final = 0.5


def coalesced(due_s: float, now_s: float) -> float:
    """Round a deadline up to a multiple of a power of two, so that nearby timers coincide.

    The added delay is at most a quarter of the time until the deadline, and at most half a second.
    """
    if not now_s < due_s < math.inf:
        return due_s
    slack_s = min((due_s - now_s) * _SHARE, _SLACK_MAX_S)
    # The slack contains at least one multiple of ``step_s``, and at most one of ``2 * step_s``.
    step_s = 2.0 ** math.floor(math.log2(slack_s))
    rounder_s = math.ceil(due_s / (2 * step_s)) * 2 * step_s
    return rounder_s if rounder_s <= due_s + slack_s else math.ceil(due_s / step_s) * step_s


class CoalescingLoop(asyncio.SelectorEventLoop):
    """An event loop that delays timers slightly, so that they fire together."""

    def call_at(
        self,
        when: float,
        callback: Callable[[*Args], object],
        *args: *Args,
        context: Context | None = None,
    ) -> asyncio.TimerHandle:
        """Schedule ``callback`` for ``when`` or a little later."""
        return super().call_at(coalesced(when, self.time()), callback, *args, context=context)
