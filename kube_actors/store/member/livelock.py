"""Detects store members that keep each other busy while virtual time stands still."""

from collections.abc import Callable
from typing import Final

from kube_actors._base.invariants import Livelock
from kube_actors.actor import Actor

CHECK_EVERY: Final = 100
"""The rounds between two checks. In a round a member handles all that waits, even a backlog."""
_CALLS_MIN: Final = 20
"""More than the call numbers that the detectors of all members draw between two checks."""


class LivelockDetector:
    """Counts the rounds at one instant in which nothing is applied and no actor makes a call.

    ``progress`` returns the member's applied index, and the number of such rounds to allow.
    """

    def __init__(self, actor: Actor, progress: Callable[[], tuple[int, int]]) -> None:
        self._actor = actor
        self._progress = progress
        self._moment = (-1.0, 0)
        self._call_number = self._rounds = 0

    def check(self, event: object) -> None:
        """Raise Livelock if the rounds have long got nowhere; ``event`` is the last input."""
        runtime = self._actor.runtime
        applied, rounds_max = self._progress()
        before, self._moment = self._moment, (runtime.timers.now(), applied)
        if before != self._moment:
            self._rounds = 0
            return
        earlier, self._call_number = self._call_number, next(runtime.numbers)
        self._rounds = 0 if self._call_number - earlier > _CALLS_MIN else self._rounds + CHECK_EVERY
        if self._rounds >= rounds_max:
            raise Livelock(
                f"{self._actor.address} is in a loop of messages that takes no time, and has "
                f"committed nothing in {self._rounds:,} rounds at {self._moment[0]:.3f} s. If the "
                f"loop is intended, give the links a delay. The last input: {str(event)[:160]}"
            )
