"""Job status: pod counts, suspension, indexes and terminal conditions.

The interim condition (``FailureTarget``, ``SuccessCriteriaMet``) is set first; the final condition
waits until every pod is counted and none is running. Reasons and messages are Kubernetes'
(pkg/controller/job).
"""

from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import is_true, new_condition, set_condition
from kube_actors.controllers.loop import Effect, Emit, Round
from kube_actors.controllers.workloads.job.completion import ANNOUNCED, Ending
from kube_actors.controllers.workloads.job.counting import Count
from kube_actors.controllers.workloads.job.records import JobPod, JobState


@frozen
class PodChanges:
    """The changes that one reconcile of a Job makes to its existing pods.

    ``removed`` lists the pods to delete, and ``settled`` those whose tracking finalizer is removed.
    ``failures`` lists the ones among the latter that are newly counted as failed.
    """

    removed: tuple[JobPod, ...] = ()
    settled: tuple[JobPod, ...] = ()
    failures: tuple[JobPod, ...] = ()


def job_status(
    state: JobState, now: Count, ending: Ending | None, moved: PodChanges, round_: Round
) -> tuple[dict[str, Any], tuple[Effect, ...]]:
    """Return the Job's new status and the events for its changes."""
    old = state.job.get("status") or {}
    status: dict[str, Any] = dict(old)
    conditions = list(old.get("conditions") or ())
    events: list[Effect] = []
    suspended = bool(state.job["spec"].get("suspend"))
    if not suspended and not status.get("startTime"):
        status["startTime"] = round_.timestamp
    if ending is None:
        changed = _suspension(conditions, suspended, round_)
        if changed is not None:
            conditions = set_condition(conditions, changed)
            events.append(
                Emit(state.owner, changed["reason"].removeprefix("Job"), changed["message"])
            )
            if suspended:
                status.pop("startTime", None)
            else:
                # The deadline counts from here: a Job is not active while it is suspended.
                status["startTime"] = round_.timestamp
    else:
        conditions, final = _with_ending(state, now, ending, moved, round_)
        if final:
            events += _farewell(state, now, ending)
            if state.job["spec"].get("completions") != 0:
                status.setdefault("startTime", round_.timestamp)
            if not ending.failed:
                # It may have been started by a master whose clock is ahead of this one's.
                status["completionTime"] = max(round_.timestamp, status.get("startTime", ""))
    status |= {"conditions": conditions} if conditions else {}
    _write_numbers(status, state, now, moved)
    return status, tuple(events)


def _write_numbers(status: dict[str, Any], state: JobState, now: Count, moved: PodChanges) -> None:
    gone = {pod.uid for pod in moved.removed}
    active = [pod for pod in now.active if pod.uid not in gone]
    numbers = {
        "active": len(active),
        "ready": sum(1 for pod in active if pod.ready),
        "terminating": now.terminating + len(gone),
        "succeeded": now.counted_succeeded,
        "failed": now.counted_failed,
    }
    for member, number in numbers.items():
        if number or member in ("ready", "terminating"):
            status[member] = number
        else:
            status.pop(member, None)
    settled = {pod.uid for pod in moved.settled}
    done = [pod.uid for pod in now.new_succeeded if pod.uid in settled]
    noted = {
        "succeeded": [*now.noted.succeeded, *(() if state.indexed else done)],
        "failed": [*now.noted.failed, *(pod.uid for pod in moved.failures)],
    }
    status["uncountedTerminatedPods"] = {key: uids for key, uids in noted.items() if uids}
    if state.indexed:
        status["completedIndexes"] = str(now.completed)
    if now.lost is not None:
        status["failedIndexes"] = str(now.lost)


def _condition(type_: str, status: str, reason: str, message: str, round_: Round) -> Any:
    return new_condition(
        type_, status, reason, message, round_.timestamp, lastProbeTime=round_.timestamp
    )


def _suspension(conditions: list[Any], suspended: bool, round_: Round) -> Any:
    """Return the new Suspended condition, or None if the suspension state is unchanged."""
    if is_true(conditions, "Suspended") == suspended:
        return None
    if suspended:
        return _condition("Suspended", "True", "JobSuspended", "Job suspended", round_)
    return _condition("Suspended", "False", "JobResumed", "Job resumed", round_)


def _with_ending(
    state: JobState, now: Count, ending: Ending, moved: PodChanges, round_: Round
) -> tuple[list[Any], bool]:
    """Return the conditions with the Job's outcome, and whether the final one was set."""
    conditions = list((state.job.get("status") or {}).get("conditions") or ())
    announced = _condition(ANNOUNCED[ending.type], "True", ending.reason, ending.message, round_)
    conditions = set_condition(conditions, announced)
    noted = now.noted.succeeded or now.noted.failed
    if noted or moved.settled or moved.removed or now.active or now.terminating:
        return conditions, False
    final = _condition(ending.type, "True", ending.reason, ending.message, round_)
    return set_condition(conditions, final), True


def _farewell(state: JobState, now: Count, ending: Ending) -> list[Effect]:
    if ending.failed:
        return [Emit(state.owner, ending.reason, ending.message, "Warning")]
    completions = state.job["spec"].get("completions")
    events: list[Effect] = []
    if completions is not None and now.succeeded > completions:
        text = "Too many succeeded pods running after completion count reached"
        events.append(Emit(state.owner, "TooManySucceededPods", text, "Warning"))
    return [*events, Emit(state.owner, "Completed", "Job completed")]
