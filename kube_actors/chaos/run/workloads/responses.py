"""Tracks the responses of one Service or workload, to decide whether it has recovered."""

import math
from collections import Counter, deque
from typing import Final

import anyio
from attrs import Factory, define

from kube_actors.chaos.record import Failure

_SERVER_ERROR: Final = "got status 5"
_OVERDUE: Final = 1.5


@define
class Responses:
    """The responses that one Service or workload has given to the load generator in one run.

    Attributes:
        failed: The failed requests of this run, by number.
        timings: The requests of a probe or a writer, as (time, latency, succeeded).
        declined: The number of requests in which only the page of a pod's probe failed.
        changes: The number of requests with an unusual response, by the kind of difference.
        lost_pages: The number of those in which a page no longer worked.
        seen_s: When the run had caught up with the API after a failure, by the request's number.
        answered_s: When the last successful visit of the pages began.
    """

    failed: dict[int, Failure] = Factory(dict)
    timings: list[tuple[float, float, bool]] = Factory(list)
    declined: int = 0
    changes: Counter[str] = Factory(Counter)
    lost_pages: int = 0
    seen_s: dict[int, float] = Factory(dict)
    answered_s: float = -math.inf
    _failed_s: float = -math.inf
    _reason: str = ""
    _errors_s: deque[float] = Factory(lambda: deque(maxlen=2))
    """The times of the last server errors that followed a success."""

    def add_failure(
        self, number: int, failure: Failure, usual_streak: int, *, is_partial: bool
    ) -> None:
        """Record a failed request. Up to ``usual_streak`` failures in a row are normal.

        With ``is_partial``, it is also normal that all endpoints but one fail.
        """
        self.failed[number] = failure
        now_s = anyio.current_time()
        is_server_error = failure.reason.startswith(_SERVER_ERROR) and not usual_streak
        if is_server_error and number - 1 not in self.failed:
            self._errors_s.append(now_s)
        if is_partial:
            usual_streak = max(usual_streak, failure.endpoints - 1)
        if all(earlier in self.failed for earlier in range(number - usual_streak, number)):
            self._failed_s, self._reason = now_s, failure.reason

    def recent_failure(self, within_s: float, changed_s: float) -> str:
        """Return the error of the latest failed request, if it failed in the last ``within_s``.

        Returns "" otherwise. Failures that also happen without faults are ignored.

        Server errors may recur at intervals, as from one dead connection in a pool. If two came
        after ``changed_s``, the time of the last change in the cluster, ``within_s`` is extended
        until the next such error is overdue.
        """
        if len(self._errors_s) == 2 and self._errors_s[0] > changed_s:
            within_s += _OVERDUE * (self._errors_s[1] - self._errors_s[0])
        return self._reason if anyio.current_time() - self._failed_s < within_s else ""
