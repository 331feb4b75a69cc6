"""Cache records of Jobs and their pods.

A pod keeps the tracking finalizer until its UID is in the Job's status, so every pod is counted.
The UID leaves the status once the finalizer is gone.
"""

import sys
from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object, decimal_of, find_condition
from kube_actors.api.manifest import kept_json
from kube_actors.controllers.loop import (
    CachedObject,
    Reference,
    Whole,
    controller_uid,
    identity,
    labels_of,
    reference_to,
    seconds,
)
from kube_actors.controllers.objects.pods import FINISHED_PHASES, ready_since_s

TRACKING = "batch.kubernetes.io/job-tracking"
INDEX = "batch.kubernetes.io/job-completion-index"
OWNER_LABEL = "batch.kubernetes.io/controller-uid"
FAILURES = "batch.kubernetes.io/job-index-failure-count"
IGNORED = "batch.kubernetes.io/job-index-ignored-failure-count"
CONTROLLER = "kubernetes.io/job-controller"


@frozen
class JobRecord(Whole):
    """A cached Job.

    ``manual_in`` is its namespace if it sets ``manualSelector``, else "". It is indexed to find the
    Jobs that might adopt an orphaned pod.
    """

    manual_in: str


@frozen
class JobPod(CachedObject):
    """A cached pod of a Job.

    ``ended_s`` estimates when it finished. ``since_s`` is when it became ready or, if it is not
    ready, when it was created.

    ``exits`` and ``conditions`` are set only for a failed pod. They hold its (container, non-zero
    exit code) pairs, init containers last, and its conditions as (type, status).

    ``failures`` counts the earlier failed pods with the same completion index, except those that
    the ``podFailurePolicy`` ignored, which ``ignored`` counts.
    """

    owner_uid: str
    labels: Mapping[str, str]
    phase: str
    bound: bool
    ready: bool
    deleting: bool
    tracked: bool
    index: int | None
    restarts: int
    ended_s: float
    since_s: float = 0.0
    failures: int = 0
    ignored: int = 0
    exits: tuple[tuple[str, int], ...] = ()
    conditions: tuple[tuple[str, str], ...] = ()

    @property
    def active(self) -> bool:
        """Check whether the pod is neither finished nor being deleted."""
        return not self.deleting and self.phase not in FINISHED_PHASES

    @property
    def terminating(self) -> bool:
        """Check whether the pod is being deleted and has not finished yet."""
        return self.deleting and self.phase not in FINISHED_PHASES


@frozen
class JobState:
    """A Job, all pods it controls including finished ones, and the orphans it might adopt."""

    job: Object
    pods: Sequence[JobPod]
    orphans: Sequence[JobPod] = ()

    @property
    def owner(self) -> Reference:
        """A reference to the Job, for owner references and events."""
        return reference_to(self.job)

    @property
    def indexed(self) -> bool:
        """Check whether the Job's completion mode is Indexed."""
        return bool(self.job["spec"].get("completionMode") == "Indexed")

    @property
    def waits_for_the_end(self) -> bool:
        """Check whether a terminating pod must finish before it is counted and replaced."""
        spec = self.job["spec"]
        return spec.get("podReplacementPolicy") == "Failed" or "podFailurePolicy" in spec

    def failed(self, pod: JobPod) -> bool:
        """Check whether a pod counts as a failure."""
        return pod.phase == "Failed" or (pod.terminating and not self.waits_for_the_end)

    def counts(self, pod: JobPod) -> bool:
        """Check whether a pod counts for the Job; in an Indexed Job it needs a valid index."""
        if not self.indexed:
            return True
        return pod.index is not None and pod.index < self.job["spec"]["completions"]


def job_record(obj: Object) -> JobRecord:
    """Build a Job's cache record, which holds the full object."""
    manual = bool((obj.get("spec") or {}).get("manualSelector"))
    manual_in = obj["metadata"].get("namespace", "") if manual else ""
    return JobRecord(*identity(obj), kept_json(obj), manual_in)


def job_pod(obj: Object) -> JobPod:
    """Build a pod's cache record for the Job controller."""
    meta, status = obj["metadata"], obj.get("status") or {}
    notes = meta.get("annotations") or {}
    phase = sys.intern(status.get("phase", ""))
    failed = phase == "Failed"
    runs = [*(status.get("containerStatuses") or ()), *(status.get("initContainerStatuses") or ())]
    ready_s = ready_since_s(obj)
    return JobPod(
        *identity(obj),
        owner_uid=controller_uid(obj),
        labels=labels_of(obj),
        phase=phase,
        bound=bool((obj.get("spec") or {}).get("nodeName")),
        ready=ready_s is not None,
        deleting=bool(meta.get("deletionTimestamp")),
        tracked=TRACKING in (meta.get("finalizers") or ()),
        index=decimal_of(notes.get(INDEX, "")),
        restarts=sum(run.get("restartCount", 0) for run in runs),
        ended_s=_ended_s(meta, status),
        since_s=ready_s or seconds(meta.get("creationTimestamp")) or 0.0,
        failures=decimal_of(notes.get(FAILURES, "")) or 0,
        ignored=decimal_of(notes.get(IGNORED, "")) or 0,
        exits=_exits(runs) if failed else (),
        conditions=_conditions(status) if failed else (),
    )


def _exits(runs: Sequence[Mapping[str, Any]]) -> tuple[tuple[str, int], ...]:
    found = ((run["name"], (run.get("state") or {}).get("terminated") or {}) for run in runs)
    return tuple((name, ended["exitCode"]) for name, ended in found if ended.get("exitCode"))


def _conditions(status: Mapping[str, Any]) -> tuple[tuple[str, str], ...]:
    return tuple((one["type"], one["status"]) for one in status.get("conditions") or ())


def _ended_s(meta: Mapping[str, Any], status: Mapping[str, Any]) -> float:
    """Estimate when a pod finished, falling back to its deletion request or creation time."""
    runs = status.get("containerStatuses") or ()
    ended = [((run.get("state") or {}).get("terminated") or {}).get("finishedAt") for run in runs]
    times = [time for text in ended if (time := seconds(text)) is not None]
    if times and len(times) == len(runs):
        return max(times)
    ready = find_condition(status.get("conditions"), "Ready") or {}
    if ready.get("reason") == "PodFailed":
        return seconds(ready.get("lastTransitionTime")) or 0.0
    gone_s = seconds(meta.get("deletionTimestamp"))
    if gone_s is not None:
        return gone_s - float(meta.get("deletionGracePeriodSeconds") or 0)
    return seconds(meta.get("creationTimestamp")) or 0.0
