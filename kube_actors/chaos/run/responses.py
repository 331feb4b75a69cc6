"""Tracks the responses of one Service or workload, to decide whether it has recovered."""

import math
from collections import Counter, deque
from typing import Final

import anyio
from attrs import Factory, define

from kube_actors.chaos.plan import Page
from kube_actors.chaos.record import Failure
from kube_actors.chaos.run.visits import Answer

_SERVER_ERROR: Final = "got status 5"
_BAD_REQUEST: Final = 400
_OVERDUE: Final = 1.5


@define
class Responses:
    """The responses that one Service or workload has given to the load generator.

    Attributes:
        is_partial: True if some endpoints did not answer before the faults.
        failed: The failed requests of this run, by number.
        timings: The requests of a probe or a writer, as (time, latency, succeeded).
        declined: The number of requests in which only the page of a pod's probe failed.
        changes: The number of requests with an unusual response, by the kind of difference.
        has_changed: For each page that has given its usual response, whether its latest differed.
        lost_pages: The pages that no longer work but give no server error, and what they give.
    """

    is_partial: bool = False
    failed: dict[int, Failure] = Factory(dict)
    timings: list[tuple[float, float, bool]] = Factory(list)
    declined: int = 0
    changes: Counter[str] = Factory(Counter)
    has_changed: dict[str, bool] = Factory(dict)
    lost_pages: dict[str, str] = Factory(dict)
    _failed_s: float = -math.inf
    _reason: str = ""
    _errors_s: deque[float] = Factory(lambda: deque(maxlen=2))
    """The times of the last server errors that followed a success."""

    def for_next_run(self) -> "Responses":
        """Return a copy of this response tracker for the next run, without this run's requests."""
        return Responses(self.is_partial, has_changed=self.has_changed, lost_pages=self.lost_pages)

    def add_failure(self, number: int, failure: Failure, usual_streak: int) -> None:
        """Record a failed request. Up to ``usual_streak`` failures in a row are normal."""
        self.failed[number] = failure
        now_s = anyio.current_time()
        is_server_error = failure.reason.startswith(_SERVER_ERROR) and not usual_streak
        if is_server_error and number - 1 not in self.failed:
            self._errors_s.append(now_s)
        if self.is_partial:
            usual_streak = max(usual_streak, failure.endpoints - 1)
        if all(earlier in self.failed for earlier in range(number - usual_streak, number)):
            self._failed_s, self._reason = now_s, failure.reason

    def compare(self, page: Page, answer: Answer) -> str:
        """Record a page's response; return how it differs from that before the faults, or ""."""
        change = page.change(answer.status, answer.path)
        # A page whose redirect never repeats may have a token in its path, so ignore the change.
        if change and page.path not in self.has_changed and answer.status < _BAD_REQUEST:
            return ""
        self.has_changed[page.path] = bool(change)
        self.lost_pages.pop(page.path, None)
        if page.is_lost(answer.status, answer.path):
            self.lost_pages[page.path] = change
        return change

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
