"""TTL-after-finished controller: deletes a Job ``ttlSecondsAfterFinished`` after it finishes."""

from kube_actors.api import Object
from kube_actors.controllers.loop import (
    Controller,
    Delete,
    Effect,
    RequeueAfter,
    Round,
    View,
    Watch,
    own_key,
    seconds,
    whole,
)
from kube_actors.controllers.objects.owners import workload
from kube_actors.controllers.workloads.job.completion import final_condition


def reconcile(job: Object, round_: Round) -> tuple[Effect, ...]:
    """Delete a finished Job whose TTL has expired, or requeue it for the expiry."""
    final, ttl_s = final_condition(job), job["spec"].get("ttlSecondsAfterFinished")
    if final is None or ttl_s is None or job["metadata"].get("deletionTimestamp"):
        return ()
    ended_s = seconds(final.get("lastTransitionTime")) or round_.now_s
    left_s = ended_s + ttl_s - round_.now_s
    if left_s > 0:
        return (RequeueAfter(left_s),)
    meta = job["metadata"]
    return (Delete("Job", meta["namespace"], meta["name"], meta["uid"], "Foreground"),)


def gather(view: View, key: str) -> Object | None:
    """Return the cached Job, or None."""
    return workload(view, "jobs", key)


TTL_AFTER_FINISHED: Controller[Object] = Controller(
    name="ttl-after-finished",
    account="ttl-after-finished-controller",
    watches=(Watch("jobs", whole, own_key),),
    gather=gather,
    reconcile=reconcile,
    idle_without="jobs",
)
