"""Cache records of Jobs and their pods.

A pod that is not counted yet carries the tracking finalizer, so none goes uncounted: it is taken
off when the status has its uid, and the uid leaves the status when the finalizer is gone.
"""

import sys
from collections.abc import Mapping, Sequence
from typing import Any

from attrs import frozen

from kube_actors.api import Object, decimal_of
from kube_actors.controllers.loop import (
    Record,
    Reference,
    Whole,
    controller_uid,
    identity,
    labels_of,
    reference_to,
    seconds,
    whole,
)
from kube_actors.controllers.objects import FINISHED_PHASES, find_condition, ready_since_s

TRACKING = "batch.kubernetes.io/job-tracking"
INDEX = "batch.kubernetes.io/job-completion-index"
OWNER_LABEL = "batch.kubernetes.io/controller-uid"
FAILURES = "batch.kubernetes.io/job-index-failure-count"
IGNORED = "batch.kubernetes.io/job-index-ignored-failure-count"
CONTROLLER = "kubernetes.io/job-controller"


@frozen
class JobRecord(Whole):
    """A Job; ``manual_in`` is its namespace if it chose its selector itself, else ""."""

    manual_in: str


@frozen
class JobPod(Record):
    """One pod; ``ended_s`` is when it ended, as well as can be told, ``since_s`` when it became
    ready or else was made.

    ``exits`` are (container, exit code) of those that failed, containers before init containers;
    they and ``conditions``, (type, status), are kept of failed pods only. ``failures`` and
    ``ignored`` count earlier pods of its index.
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
        """Return whether it is running or may still run."""
        return not self.deleting and self.phase not in FINISHED_PHASES

    @property
    def terminating(self) -> bool:
        """Return whether it was asked to go and has not ended yet."""
        return self.deleting and self.phase not in FINISHED_PHASES


@frozen
class JobState:
    """A Job, the pods that it controls, ended ones too, and pods without a controller."""

    job: Object
    pods: Sequence[JobPod]
    orphans: Sequence[JobPod] = ()

    @property
    def owner(self) -> Reference:
        """The Job as the owner of pods."""
        return reference_to(self.job)

    @property
    def indexed(self) -> bool:
        """Return whether each pod has an index of its own, so that success counts once
        per index.
        """
        return bool(self.job["spec"].get("completionMode") == "Indexed")

    @property
    def waits_for_the_end(self) -> bool:
        """Return whether a pod counts as failed, and is replaced, only when it has really ended."""
        spec = self.job["spec"]
        return spec.get("podReplacementPolicy") == "Failed" or "podFailurePolicy" in spec

    def failed(self, pod: JobPod) -> bool:
        """Check whether a pod counts as a failure."""
        return pod.phase == "Failed" or (pod.terminating and not self.waits_for_the_end)

    def counts(self, pod: JobPod) -> bool:
        """Check whether a pod has a place in this Job: an index that there is, if it is Indexed."""
        if not self.indexed:
            return True
        return pod.index is not None and pod.index < self.job["spec"]["completions"]


def job_record(obj: Object) -> JobRecord:
    """Cache a Job whole."""
    manual = bool((obj.get("spec") or {}).get("manualSelector"))
    kept = whole(obj)
    where = kept.namespace if manual else ""
    return JobRecord(
        kept.namespace, kept.name, kept.uid, kept.resource_version, kept.blob, manual_in=where
    )


def job_pod(obj: Object) -> JobPod:
    """Cache what counting a Job's pods needs."""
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
    """Return when the last container stopped; else when it was told to, or was made."""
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
