"""Job completion: decides whether a Job has succeeded or failed, and why.

An outcome already recorded in a condition is final. Failure is checked before success (``syncJob``
in pkg/controller/job); reasons and messages are Kubernetes'.
"""

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, find_condition, is_true
from kube_actors.controllers.loop import seconds
from kube_actors.controllers.workloads.job.counting import Count
from kube_actors.controllers.workloads.job.failure_policy import match_failure_policy
from kube_actors.controllers.workloads.job.intervals import read_intervals
from kube_actors.controllers.workloads.job.records import JobState

ANNOUNCED = {"Complete": "SuccessCriteriaMet", "Failed": "FailureTarget"}


@frozen
class Ending:
    """A Job's outcome: ``type`` (Complete or Failed), with its reason and message."""

    type: str
    reason: str
    message: str

    @property
    def failed(self) -> bool:
        """Return whether the Job has failed."""
        return self.type == "Failed"


def final_condition(job: Object) -> Object | None:
    """Return the Job's true Complete or Failed condition; None if it has not finished."""
    conditions = (job.get("status") or {}).get("conditions") or ()
    ended = (one for one in conditions if one.get("type") in ANNOUNCED)
    return next((one for one in ended if one.get("status") == "True"), None)


def decide_outcome(state: JobState, now: Count, now_s: float) -> Ending | None:
    """Decide whether the Job has succeeded or failed; None if it keeps running."""
    conditions = (state.job.get("status") or {}).get("conditions")
    for type_, announced in ANNOUNCED.items():
        known = find_condition(conditions, announced)
        if known is not None and is_true(conditions, announced):
            return Ending(type_, known.get("reason", ""), known.get("message", ""))
    return _failure(state, now, now_s) or _index_failure(state, now) or _success(state, now)


def _failure(state: JobState, now: Count, now_s: float) -> Ending | None:
    spec = state.job["spec"]
    for pod in state.pods:
        if "podFailurePolicy" in spec and state.failed(pod):
            verdict = match_failure_policy(spec, pod)
            if verdict.action == "FailJob":
                return Ending("Failed", "PodFailurePolicy", verdict.message)
    limit = spec.get("backoffLimit", 6)
    if now.failed > limit or _restarted_too_often(state, limit):
        text = "Job has reached the specified backoff limit"
        return Ending("Failed", "BackoffLimitExceeded", text)
    left_s = deadline_left_s(state.job, now_s)
    if left_s is not None and left_s <= 0:
        text = "Job was active longer than specified deadline"
        return Ending("Failed", "DeadlineExceeded", text)
    return None


def _restarted_too_often(state: JobState, limit: int) -> bool:
    """Check whether container restarts reach ``backoffLimit`` under restartPolicy OnFailure."""
    if (state.job["spec"]["template"].get("spec") or {}).get("restartPolicy") != "OnFailure":
        return False
    going = (pod for pod in state.pods if pod.phase in ("Running", "Pending"))
    return sum(pod.restarts for pod in going) >= max(1, limit)


def deadline_left_s(job: Object, now_s: float) -> float | None:
    """Return the seconds left of ``activeDeadlineSeconds``; None if no deadline is running.

    A resumed Job has no deadline until its Suspended condition clears, as its start time is stale.
    """
    status = job.get("status") or {}
    deadline, started_s = job["spec"].get("activeDeadlineSeconds"), seconds(status.get("startTime"))
    rests = job["spec"].get("suspend") or is_true(status.get("conditions"), "Suspended")
    if deadline is None or started_s is None or rests:
        return None
    return float(started_s + deadline - now_s)


def _index_failure(state: JobState, now: Count) -> Ending | None:
    if now.lost is None:
        return None
    spec, lost = state.job["spec"], len(now.lost)
    limit = spec.get("maxFailedIndexes")
    if limit is not None and lost > limit:
        text = "Job has exceeded the specified maximal number of failed indexes"
        return Ending("Failed", "MaxFailedIndexesExceeded", text)
    if lost and lost + now.succeeded >= spec["completions"]:
        return Ending("Failed", "FailedIndexes", "Job has failed indexes")
    return None


def _success(state: JobState, now: Count) -> Ending | None:
    spec = state.job["spec"]
    completions = spec.get("completions")
    for place, rule in enumerate((spec.get("successPolicy") or {}).get("rules") or ()):
        if _is_met(rule, now, completions or 0):
            return Ending("Complete", "SuccessPolicy", f"Matched rules at index {place}")
    reached = now.succeeded > 0 and not now.active
    if completions is not None:
        reached = now.succeeded >= completions
    text = "Reached expected number of succeeded pods"
    return Ending("Complete", "CompletionsReached", text) if reached else None


def _is_met(rule: Object, now: Count, completions: int) -> bool:
    enough = rule.get("succeededCount")
    if "succeededIndexes" not in rule:
        return enough is not None and now.succeeded >= max(1, enough)
    wanted = read_intervals(rule["succeededIndexes"], completions)
    if not len(wanted) or not len(now.completed):
        return False
    found = now.completed.shared_with(wanted)
    return found == len(wanted) or (enough is not None and found >= enough)
