"""Removes the Job tracking finalizer from counted pods and from pods whose Job is gone.

The second is a controller of its own, because it concerns pods, not Jobs. It asks the API server
about the Job first: a view that does not show a new Job yet must not make its pods uncountable.
"""

from collections.abc import Iterable, Sequence

from attrs import frozen

from kube_actors.api import Object
from kube_actors.controllers.loop import (
    Controller,
    Effect,
    Key,
    Look,
    Patch,
    Record,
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
class TrackedPod(Record):
    """A pod that a Job made: the Job's name and uid ("" without one), and whether it is tracked."""

    job: str
    job_uid: str
    tracked: bool


@frozen
class KnownJob(Record):
    """A Job; ``over`` once it has ended."""

    over: bool


def untrack(pods: Iterable[Record], *, as_seen: bool = False) -> tuple[Effect, ...]:
    """Take the finalizer off; no effect for no pods. ``as_seen``: unless the pod has changed."""
    body = {"$deleteFromPrimitiveList/finalizers": [TRACKING]}
    patches = tuple(
        Patch(
            "Pod",
            pod.namespace,
            pod.name,
            {"metadata": {**(pod.guard if as_seen else {"uid": pod.uid}), **body}},
            type="strategic",
            gone_ok=True,
        )
        for pod in pods
    )
    return (Together(patches),) if patches else ()


def tracked_pod(obj: Object) -> TrackedPod:
    """Cache what tells whether a pod's Job is still there."""
    meta = obj["metadata"]
    owners = [one for one in meta.get("ownerReferences") or () if one.get("controller")]
    name = next((one["name"] for one in owners if one.get("kind") == "Job"), "")
    tracked = TRACKING in (meta.get("finalizers") or ())
    return TrackedPod(*identity(obj), name, controller_uid(obj), tracked)


def known_job(obj: Object) -> KnownJob:
    """Cache whether a Job has ended."""
    return KnownJob(*identity(obj), over=final_condition(obj) is not None)


def reconcile(pod: TrackedPod, round_: Round) -> tuple[Effect, ...]:
    """Free a pod that no Job will ever count."""
    if pod.job:
        question = Look("Job", pod.namespace, pod.job)
        if not round_.asked(question):
            return (question,)
        job = round_.answers[question]
        if job is not None and job["metadata"]["uid"] == pod.job_uid:
            elsewhere = job["spec"].get("managedBy", CONTROLLER) != CONTROLLER
            if elsewhere or final_condition(job) is None:
                return ()
    # Another Job may adopt it at the same time, and its finalizer with it.
    return untrack((pod,), as_seen=True)


def gather(view: View, key: Key) -> TrackedPod | None:
    """Give a tracked pod whose Job is not to be seen, or has ended."""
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
