"""Timer coalescing for a cluster on skipped time, where each wake-up costs a jump.

The tracer sees only the gap to an event loop's next timer. The loop knows how long each timer is in
all, so it can let the long ones end together.
"""

import asyncio
import math
from collections.abc import Callable
from contextvars import Context
from typing import Final, TypeVarTuple

Args = TypeVarTuple("Args")

_SHARE: Final = 0.2
_STEP_MAX_S: Final = 0.25


def coalesced(due_s: float, now_s: float) -> float:
    """Round a deadline up to a multiple of a power of two, by at most a fifth of the wait."""
    if not now_s < due_s < math.inf:
        return due_s
    step_s = 2.0 ** math.floor(math.log2(min((due_s - now_s) * _SHARE, _STEP_MAX_S)))
    return math.ceil(due_s / step_s) * step_s


class CoalescingLoop(asyncio.SelectorEventLoop):
    """An event loop whose timers are ``coalesced``."""

    def call_at(
        self,
        when: float,
        callback: Callable[[*Args], object],
        *args: *Args,
        context: Context | None = None,
    ) -> asyncio.TimerHandle:
        """Schedule ``callback`` for ``when`` or a little later."""
        return super().call_at(coalesced(when, self.time()), callback, *args, context=context)
