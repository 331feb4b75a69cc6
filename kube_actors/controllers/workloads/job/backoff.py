"""Job backoff: the delay before a failed pod is replaced.

The delay starts at ten seconds and doubles with each failure since the last success, up to ten
minutes (pkg/controller/job/backoff_utils.go). It is computed from the existing pods, so it survives
a leader change.
"""

from collections.abc import Sequence

from kube_actors.controllers.workloads.job.records import JobPod, JobState

FIRST_S = 10.0
MAX_S = 600.0


def _left_s(failures: int, last_s: float, now_s: float) -> float:
    delay_s = min(FIRST_S * (1 << min(failures - 1, 10)), MAX_S)
    return max(0.0, last_s + delay_s - now_s)


def job_backoff_s(state: JobState, pods: Sequence[JobPod], now_s: float) -> float:
    """Return the remaining backoff, in seconds, before the Job may replace a failed pod."""
    succeeded_s = max((pod.ended_s for pod in pods if pod.phase == "Succeeded"), default=0.0)
    ends = [pod.ended_s for pod in pods if state.failed(pod) and pod.ended_s > succeeded_s]
    return _left_s(len(ends), max(ends), now_s) if ends else 0.0


def index_backoff_s(last: JobPod | None, now_s: float) -> float:
    """Return the seconds left before an index of an Indexed Job may be retried.

    ``last`` is the most recent failed pod of that index, or None if there is none.
    """
    if last is None:
        return 0.0
    return _left_s(last.failures + last.ignored + 1, last.ended_s, now_s)
