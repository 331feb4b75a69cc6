"""Restart strategy, restart intensity (as in Erlang) and exponential backoff.

Pure: times are arguments. More than ``intensity`` restarts within ``window_s`` are a crash loop
(https://www.erlang.org/doc/system/sup_princ.html#maximum-restart-intensity) and escalate. Below
that limit, a child's restart delay doubles each time, until it stays up for a whole window.
"""

from enum import Enum

import attrs

from kube_actors._base.frozen import frozen


class Strategy(Enum):
    """Restart strategy: restart only the crashed child, all children, or it and all later ones."""

    ONE_FOR_ONE = "one_for_one"
    ONE_FOR_ALL = "one_for_all"
    REST_FOR_ONE = "rest_for_one"

    def affected(self, crashed: int, count: int) -> range:
        """Return the indexes, in start order, of the children to restart after a crash.

        ``crashed`` is the index of the child that crashed, and ``count`` the number of children.
        """
        if self is Strategy.ONE_FOR_ONE:
            return range(crashed, crashed + 1)
        return range(0 if self is Strategy.ONE_FOR_ALL else crashed, count)


@frozen
class Backoff:
    """Exponential restart delay in seconds, doubling from ``min_s`` up to ``max_s``."""

    min_s: float = attrs.field(validator=attrs.validators.ge(0))
    max_s: float = attrs.field(validator=attrs.validators.ge(0))

    def delay_s(self, crashes_in_a_row: int) -> float:
        """Return the delay after the n-th consecutive crash, counting from 1."""
        doublings = min(crashes_in_a_row - 1, 60)
        return float(min(self.min_s * 2**doublings, self.max_s))


class Intensity:
    """Tracks a supervisor's recent restarts to detect a crash loop."""

    def __init__(self, restarts_max: int, window_s: float) -> None:
        if restarts_max < 0 or window_s <= 0:
            raise ValueError("intensity must not be negative, and window_s must be positive")
        self._restarts_max = restarts_max
        self._window_s = window_s
        self._restart_times: list[float] = []

    def exceeded(self, now_s: float) -> bool:
        """Record a restart and return whether it exceeds the limit."""
        recent = self._restart_times[-self._restarts_max :] if self._restarts_max else []
        self._restart_times = [*recent, now_s]
        full = len(self._restart_times) > self._restarts_max
        return full and now_s - self._restart_times[0] <= self._window_s
