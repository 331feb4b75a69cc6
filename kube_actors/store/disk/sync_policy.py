"""Adaptive choice between running a WAL sync on the event loop or in a thread. Pure.

A fast disk syncs in less time than a round trip to a thread takes, so a process that runs only one
member is faster without the thread. A disk that is repeatedly slow is moved to a thread for a
period that doubles each time. Occasional slow saves are tolerated: any disk stalls, or the process
is descheduled. Large saves move to a thread sooner: they come from many clients, so the loop has
more requests to accept meanwhile.
"""

SLOW_MAX = 3
"""Number of very slow saves after which saves move to a thread.

``FORGIVEN_AFTER`` fast saves offset one of them. Slightly slow saves count less.
"""
FORGIVEN_AFTER = 32
VERY_SLOW = 8
"""A save is very slow if it exceeds the limit by this multiple of the limit."""

PENALTY_S = 1.0
PENALTY_MAX_S = 60.0
FAST_STREAK_MIN = 1000
"""Number of consecutive fast saves that resets the penalty period."""

SMALL_BYTES = 16 << 10
"""A save larger than this is assumed to come from many clients."""
LARGE_SAVE_FRACTION = 0.4
"""Large saves run on the loop only while the average save time is within this part of the limit."""
AVERAGE_WINDOW = 16
"""Approximate window, in saves, of the moving average of save time."""
AVERAGE_DECAY = 0.01
"""Decay of the average for each save sent to a thread, so that the loop is eventually retried."""


class SyncPolicy:
    """Decides whether a WAL write and its sync run on the event loop or in a thread.

    ``limit_s`` is how long they may block the loop. With 0, they always run in a thread.
    """

    def __init__(self, limit_s: float, *, bytes_max: int = 1 << 18) -> None:
        self._limit_s = limit_s
        self._bytes_max = bytes_max
        self._threads_until_s = 0.0
        self._penalty_s = PENALTY_S
        self._fast_streak = 0
        self._debt_s = 0.0
        self._average_s = 0.0

    def should_run_inline(self, size: int, now_s: float) -> bool:
        """Return whether a save of ``size`` bytes should run on the event loop."""
        if self._limit_s <= 0 or size > self._bytes_max or now_s < self._threads_until_s:
            return False
        if size > SMALL_BYTES and self._average_s > LARGE_SAVE_FRACTION * self._limit_s:
            self._average_s *= 1 - AVERAGE_DECAY
            return False
        return True

    def record_duration(self, seconds: float, now_s: float) -> None:
        """Record the duration of a save that ran on the event loop."""
        limit_s = self._limit_s
        self._average_s += (seconds - self._average_s) / AVERAGE_WINDOW
        if seconds <= limit_s:
            self._fast_streak += 1
            self._debt_s = max(0.0, self._debt_s - VERY_SLOW * limit_s / FORGIVEN_AFTER)
            if self._fast_streak >= FAST_STREAK_MIN:
                self._penalty_s = PENALTY_S
            return
        self._fast_streak = 0
        self._debt_s += min(seconds - limit_s, VERY_SLOW * limit_s)
        if self._debt_s <= (SLOW_MAX - 0.5) * VERY_SLOW * limit_s:
            return
        self._debt_s = 0.0
        self._threads_until_s = now_s + self._penalty_s
        self._penalty_s = min(2 * self._penalty_s, PENALTY_MAX_S)
