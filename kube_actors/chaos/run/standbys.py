"""Detects whether a data store rejects more writes after the faults than before them.

Standby replicas reject writes even when the store is healthy. Only the share of rejected writes is
compared, not the pods that reject them: another pod may have become the primary, and it is not
known which pod a client file reaches through a Service.
"""

import math
from collections.abc import Awaitable, Callable, Collection
from typing import Final

import anyio

from kube_actors.chaos.record import UNANSWERED

Write = Callable[[], Awaitable[str]]
"""Writes once, and returns why that failed, or ""."""

_IN_TURN: Final = (1, 10)
_AT_RANDOM: Final = (8, 60)
"""Sample sizes per pod: to detect any refusal, and to measure the share of refusals."""
_PODS_MAX: Final = 5
"""The sample size stops growing at this many pods, so an extra standby may then go unnoticed."""
_SAMPLE_S: Final = 60.0
_RETRY_S: Final = 30.0
_CHANCE: Final = 1e-4
"""A streak of refusals counts as a failure if its probability without faults is below this."""


class Standbys:
    """The share of writes that standby replicas refuse without faults, as measured by ``learn``."""

    def __init__(self) -> None:
        self._reasons: Collection[str] = ()
        self._size = self._streak = 0
        self._share_min = 0.0
        self._due_s = math.inf
        self._shortfall = ""

    async def learn(self, write: Write, pods: int, *, is_round_robin: bool) -> None:
        """Before the faults, measure the share of writes that standby replicas refuse.

        This is done only if the writes are spread over several pods.
        """
        pilot, per_pod = _IN_TURN if is_round_robin else _AT_RANDOM
        if pods < 2 or not any(map(_is_refusal, await _sample(write, pilot * pods))):
            return
        pods = min(pods, _PODS_MAX)
        outcomes = await _sample(write, per_pod * pods)
        share = outcomes.count("") / len(outcomes)
        if 0 < share < 1:
            self._size = per_pod * pods
            self._reasons = set(filter(_is_refusal, outcomes))
            # The threshold is halfway to the share that one more refusing pod would give.
            self._share_min = max(share - 0.5 / pods, share / 2)
            self._streak = math.ceil(math.log(_CHANCE) / math.log(1 - share))

    def usual_streak(self, reason: str) -> int:
        """Return how many writes in a row may fail with the given reason in the healthy system."""
        return self._streak if reason in self._reasons else 0

    def doubt(self) -> None:
        """After a fault, mark the measured share of refused writes as outdated."""
        self._due_s = -math.inf

    async def shortfall(self, write: Write) -> str:
        """Return a message if more writes fail now than before the faults, or else "".

        This may call ``write`` many times, to measure the failure rate.
        """
        if self._size and anyio.current_time() >= self._due_s:
            outcomes = await _sample(write, self._size)
            self._due_s, self._shortfall = math.inf, ""
            if outcomes.count("") < self._share_min * len(outcomes):
                reason = next(filter(None, reversed(outcomes)))
                self._shortfall = f"{reason} more often than before the faults"
                self._due_s = anyio.current_time() + _RETRY_S
        return self._shortfall


def _is_refusal(reason: str) -> bool:
    return bool(reason) and reason not in UNANSWERED


async def _sample(write: Write, size: int) -> list[str]:
    """Send up to ``size`` writes back to back, within a time limit; return each error or ""."""
    outcomes: list[str] = []
    deadline_s = anyio.current_time() + _SAMPLE_S
    while len(outcomes) < size and anyio.current_time() < deadline_s:
        outcomes.append(await write())
    return outcomes
