"""Removes the Job tracking finalizer from counted pods and from pods whose Job is gone.

The latter is a separate controller because it is keyed by pod. It first reads the Job live, so that
a stale cache cannot untrack the pods of a new Job.
"""

from collections.abc import Iterable, Sequence

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Effect,
    Key,
    Look,
    Round,
    Together,
    View,
    Watch,
    attribute_index,
    controller_uid,
    identity,
    key_of,
    own_key,
    split_key,
)
from kube_actors.controllers.workloads.job.completion import final_condition
from kube_actors.controllers.workloads.job.records import CONTROLLER, OWNER_LABEL, TRACKING


@frozen
class TrackedPod(CachedObject):
    """A cached pod, for the controller that removes leftover Job tracking finalizers.

    ``job`` and ``job_uid`` identify its Job ("" if it has none). ``tracked`` is true if the pod has
    the finalizer.
    """

    job: str
    job_uid: str
    tracked: bool


@frozen
class KnownJob(CachedObject):
    """A cached Job; ``over`` is True once it has finished."""

    over: bool


def untrack(pods: Iterable[CachedObject], *, as_seen: bool = False) -> tuple[Effect, ...]:
    """Return the patches that remove the Job tracking finalizer from pods.

    If ``as_seen`` is true, a patch applies only if its pod has not changed since it was cached.
    """
    body = {"$deleteFromPrimitiveList/finalizers": [TRACKING]}
    patches = tuple(
        pod.patch("Pod", type="strategic", any_version=not as_seen, metadata=body) for pod in pods
    )
    return (Together(patches),) if patches else ()


def tracked_pod(obj: Object) -> TrackedPod:
    """Build a pod's cache record with its Job and tracking finalizer."""
    meta = obj["metadata"]
    owners = [one for one in meta.get("ownerReferences") or () if one.get("controller")]
    name = next((one["name"] for one in owners if one.get("kind") == "Job"), "")
    tracked = TRACKING in (meta.get("finalizers") or ())
    return TrackedPod(*identity(obj), name, controller_uid(obj), tracked)


def known_job(obj: Object) -> KnownJob:
    """Build a Job's cache record, noting whether it has finished."""
    return KnownJob(*identity(obj), over=final_condition(obj) is not None)


def reconcile(pod: TrackedPod, round_: Round) -> tuple[Effect, ...]:
    """Remove the tracking finalizer from a pod whose Job is gone or has finished."""
    if pod.job:
        (job,) = round_.need(Look("Job", pod.namespace, pod.job))
        if job is not None and job["metadata"]["uid"] == pod.job_uid:
            elsewhere = job["spec"].get("managedBy", CONTROLLER) != CONTROLLER
            if elsewhere or final_condition(job) is None:
                return ()
    # Require an unchanged pod: another Job may be adopting it, finalizer included.
    return untrack((pod,), as_seen=True)


def gather(view: View, key: Key) -> TrackedPod | None:
    """Return a tracked pod if its Job is missing from the cache or has finished."""
    pod: TrackedPod | None = view.get("pods", *split_key(key))
    if pod is None or not pod.tracked:
        return None
    job: KnownJob | None = view.get("jobs", pod.namespace, pod.job) if pod.job else None
    return None if job is not None and job.uid == pod.job_uid and not job.over else pod


def _pods_of(view: View, old: KnownJob | None, new: KnownJob | None) -> Sequence[Key]:
    if new is not None and not new.over:
        return ()
    job = new if new is not None else old
    assert job is not None
    pods = view.indexed("pods", "job_uid", job.uid)
    return [key_of(pod.namespace, pod.name) for pod in pods if pod.tracked]


JOB_TRACKING: Controller[TrackedPod] = Controller(
    name="job-tracking",
    account="job-controller",
    watches=(
        Watch("jobs", known_job, _pods_of),
        Watch(
            "pods",
            tracked_pod,
            own_key,
            {"job_uid": attribute_index("job_uid")},
            label_selector=OWNER_LABEL,
        ),
    ),
    gather=gather,
    reconcile=reconcile,
)
