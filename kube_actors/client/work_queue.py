"""Rate-limited work queue for controllers, like client-go's ``workqueue``.

A key is processed by one worker at a time. Adding a queued key does nothing; adding a key that is
being processed requeues it when it is done. Keys come out in FIFO order. A key with several delayed
adds is queued at the earliest. Rate limiting doubles a key's delay with each failure, from 5 ms to
1000 s, until ``forget``. The size is bounded by the number of distinct keys.
"""

import heapq
from collections import deque
from collections.abc import Hashable
from typing import Any

import anyio

from kube_actors._base.frozen import frozen
from kube_actors.actor import Clock, Histogram, Metrics, read_help_texts

BACKOFF_FIRST_S = 0.005
BACKOFF_MAX_S = 1000.0
SECONDS = (1e-8, 1e-7, 1e-6, 1e-5, 1e-4, 1e-3, 1e-2, 0.1, 1.0, 10.0)
QUEUE_MEANINGS = read_help_texts("""\
workqueue_adds_total Number of keys added to the queue.
workqueue_depth Number of keys waiting in the queue.
workqueue_longest_running_processor_seconds Age of the longest-running work item.
workqueue_queue_duration_seconds Time that keys spent in the queue before processing.
workqueue_retries_total Number of keys requeued after a failure.
workqueue_unfinished_work_seconds Total time spent so far on the keys being processed.
workqueue_work_duration_seconds Time spent processing a key.""")


@frozen
class WorkQueueStatistics:
    """The numbers of keys that are queued, being processed, delayed, and failing."""

    waiting: int
    processing: int
    delayed: int
    failing: int


class WorkQueue:
    """A deduplicating queue of keys. Spawn ``run``, which queues delayed keys when they are due.

    Args:
        clock: The clock for delays.
        backoff_first_s: The first delay of ``add_rate_limited``.
        backoff_max_s: Its longest delay.
    """

    def __init__(
        self,
        clock: Clock,
        *,
        backoff_first_s: float = BACKOFF_FIRST_S,
        backoff_max_s: float = BACKOFF_MAX_S,
    ) -> None:
        self._clock = clock
        self._first_s = backoff_first_s
        self._max_s = backoff_max_s
        self._queue: deque[Any] = deque()
        # Since when each waits, and is worked on.
        self._dirty: dict[Hashable, float] = {}
        self._processing: dict[Hashable, float] = {}
        self._adds = self._retries = 0
        self._waited, self._worked = Histogram(SECONDS), Histogram(SECONDS)
        self._failures: dict[Hashable, int] = {}
        self._due_s: dict[Hashable, float] = {}
        self._heap: list[tuple[float, int, Any]] = []
        self._added = 0
        self._waiters: deque[anyio.Event] = deque()
        self._timer = anyio.Event()

    def __len__(self) -> int:
        return len(self._queue)

    def statistics(self) -> WorkQueueStatistics:
        """Return the current counts; a key may be included in several."""
        return WorkQueueStatistics(
            len(self._queue), len(self._processing), len(self._due_s), len(self._failures)
        )

    def tell(self, metrics: Metrics, name: str) -> None:
        """Export the queue's ``workqueue_*`` Prometheus metrics, labelled with ``name``.

        The registry ``metrics`` must have this module's HELP texts (``QUEUE_MEANINGS``).
        """
        labels = (("name", name),)
        metrics.gauge("workqueue_depth", len(self._queue), labels)
        now_s = self._clock.monotonic()
        working = [now_s - began_s for began_s in self._processing.values()]
        metrics.gauge("workqueue_unfinished_work_seconds", sum(working), labels)
        longest = "workqueue_longest_running_processor_seconds"
        metrics.gauge(longest, max(working, default=0), labels)
        metrics.counted("workqueue_adds_total", self._adds, labels)
        metrics.counted("workqueue_retries_total", self._retries, labels)
        metrics.put("workqueue_queue_duration_seconds", self._waited, labels)
        metrics.put("workqueue_work_duration_seconds", self._worked, labels)

    def add(self, key: Hashable) -> None:
        """Queue a key unless it is queued; a key being processed is requeued after ``done``."""
        if key in self._dirty:
            return
        self._dirty[key] = self._clock.monotonic()
        self._adds += 1
        if key not in self._processing:
            self._put(key)

    def _put(self, key: Hashable) -> None:
        self._queue.append(key)
        self._pass_on()

    def add_after(self, key: Hashable, delay_s: float) -> None:
        """Queue a key after a delay; with several pending delays the earliest wins."""
        if delay_s <= 0:
            self.add(key)
            return
        due_s = self._clock.monotonic() + delay_s
        known_s = self._due_s.get(key)
        if known_s is not None and known_s <= due_s:
            return
        self._due_s[key] = due_s
        self._added += 1
        first = not self._heap or due_s < self._heap[0][0]
        heapq.heappush(self._heap, (due_s, self._added, key))
        if first:
            self._timer.set()

    def add_rate_limited(self, key: Hashable) -> None:
        """Queue a key after its backoff delay, which doubles with each call until ``forget``."""
        failures = self._failures.get(key, 0)
        self._failures[key] = failures + 1
        self._retries += 1
        self.add_after(key, min(self._first_s * 2 ** min(failures, 40), self._max_s))

    def forget(self, key: Hashable) -> None:
        """Reset the key's backoff after a success."""
        self._failures.pop(key, None)

    def failures(self, key: Hashable) -> int:
        """Return how often a key was requeued with backoff since its last ``forget``."""
        return self._failures.get(key, 0)

    async def get(self) -> Any:
        """Wait for the next key and return it. Call ``done`` when it has been processed."""
        while not self._queue:
            waiter = anyio.Event()
            self._waiters.append(waiter)
            try:
                await waiter.wait()
            except BaseException:
                if waiter.is_set() and self._queue:
                    # Woken and cancelled at once: the key must not wait for the next add.
                    self._pass_on()
                elif waiter in self._waiters:
                    self._waiters.remove(waiter)
                raise
        key = self._queue.popleft()
        now_s = self._processing[key] = self._clock.monotonic()
        self._waited.observe(now_s - self._dirty.pop(key, now_s))
        return key

    def _pass_on(self) -> None:
        while self._waiters:
            waiter = self._waiters.popleft()
            if not waiter.is_set():
                waiter.set()
                return

    def done(self, key: Hashable) -> None:
        """Mark a key as processed, successfully or not; it is requeued if it was added
        meanwhile.
        """
        began_s = self._processing.pop(key, None)
        if began_s is not None:
            self._worked.observe(self._clock.monotonic() - began_s)
        if key in self._dirty:
            self._put(key)

    async def run(self) -> None:
        """Add delayed keys when they are due, until cancelled."""
        while True:
            self._timer = anyio.Event()
            now_s = self._clock.monotonic()
            while self._heap and self._heap[0][0] <= now_s:
                due_s, _, key = heapq.heappop(self._heap)
                # An earlier time replaced this one, or it was served: then it is stale.
                if self._due_s.get(key) == due_s:
                    del self._due_s[key]
                    self.add(key)
            if not self._heap:
                await self._timer.wait()
                continue
            with anyio.CancelScope(deadline=self._heap[0][0]):
                await self._timer.wait()
