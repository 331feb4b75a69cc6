"""The scheduler's Prometheus metrics, under kube-scheduler's names."""

from typing import Literal

from kube_actors.actor import Clock, Metrics, read_help_texts
from kube_actors.client import REQUEST_MEANINGS
from kube_actors.scheduler.queue import SchedulingQueue

_ATTEMPTS, _PENDING = "scheduler_schedule_attempts_total", "scheduler_pending_pods"
_ALGORITHM = "scheduler_scheduling_algorithm_duration_seconds"
_ATTEMPT = "scheduler_scheduling_attempt_duration_seconds"
_QUEUE = "queue"
HELP_TEXTS = {
    **REQUEST_MEANINGS,
    **read_help_texts(f"""\
{_PENDING} Number of pods waiting to be scheduled, by queue.
{_ATTEMPTS} Number of scheduling attempts, by profile and result.
{_ALGORITHM} Duration of the scheduling algorithm in seconds.
{_ATTEMPT} Duration of a scheduling attempt in seconds, including binding."""),
}
DURATION_BUCKETS_S = tuple(0.001 * 2**power for power in range(15))
Result = Literal["scheduled", "unschedulable", "error"]


class AttemptMetrics:
    """Records the Prometheus metrics of scheduling attempts while this scheduler is the leader.

    The start times passed to its methods are readings of ``clock.monotonic()``, in seconds.
    """

    def __init__(self, metrics: Metrics, clock: Clock, queue: SchedulingQueue) -> None:
        self._metrics = metrics
        self._clock = clock
        self._queue = queue
        metrics.before[_QUEUE] = self._update_pending_pods

    def observe_algorithm(self, began_s: float) -> None:
        """Record the duration of the scheduling algorithm for one pod, started at ``began_s``."""
        duration_s = self._clock.monotonic() - began_s
        self._metrics.histogram(_ALGORITHM, (), DURATION_BUCKETS_S).observe(duration_s)

    def observe_attempt(self, profile: str, result: Result, began_s: float) -> None:
        """Record an attempt's result and duration."""
        labels = (("profile", profile), ("result", result))
        self._metrics.count(_ATTEMPTS, labels)
        duration_s = self._clock.monotonic() - began_s
        self._metrics.histogram(_ATTEMPT, labels, DURATION_BUCKETS_S).observe(duration_s)

    def close(self) -> None:
        """Stop reporting queue metrics once leadership is lost."""
        del self._metrics.before[_QUEUE]
        self._metrics.forget(_PENDING)

    def _update_pending_pods(self) -> None:
        for place, pods in self._queue.counts().items():
            self._metrics.gauge(_PENDING, pods, (("queue", place),))
