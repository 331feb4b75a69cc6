"""Job controller: runs pods until enough have succeeded or too many have failed.

The status is written first, so that a stale cache fails with a conflict before pods are changed.
When the Job finishes, active pods are deleted, and the final condition is written once none is
left. ``ttl_after_finished.py`` deletes finished Jobs.
"""

from collections.abc import Iterable

from kube_actors.controllers.loop import (
    Controller,
    Effect,
    Key,
    RequeueAfter,
    Round,
    View,
    Watch,
    attribute_index,
    independent,
    key_of,
    own_key,
    split_key,
)
from kube_actors.controllers.objects.claims import claim
from kube_actors.controllers.objects.owners import (
    BY_OWNER,
    BY_UID,
    owner_keys,
    workload,
    workload_selector,
)
from kube_actors.controllers.objects.statuses import write_status
from kube_actors.controllers.workloads.job.completion import (
    Ending,
    deadline_left_s,
    decide_outcome,
    final_condition,
)
from kube_actors.controllers.workloads.job.counting import Count, count
from kube_actors.controllers.workloads.job.failure_policy import match_failure_policy
from kube_actors.controllers.workloads.job.pods import MOVED_MAX, growth, surplus
from kube_actors.controllers.workloads.job.records import (
    CONTROLLER,
    OWNER_LABEL,
    TRACKING,
    JobPod,
    JobState,
    job_pod,
    job_record,
)
from kube_actors.controllers.workloads.job.status import PodChanges, job_status
from kube_actors.controllers.workloads.job.tracking import untrack
from kube_actors.controllers.workloads.pod_changes import delete_pods


def reconcile(state: JobState, round_: Round) -> tuple[Effect, ...]:
    """Reconcile a Job: adopt and count its pods, write its status, and create or delete pods."""
    job = state.job
    if job["spec"].get("managedBy", CONTROLLER) != CONTROLLER or final_condition(job) is not None:
        return ()
    if job["metadata"].get("deletionTimestamp"):
        return untrack(pod for pod in state.pods if pod.tracked)
    selector = workload_selector(job["spec"].get("selector"))
    pods, orphans = state.pods, state.orphans
    claims = claim("Pod", state.owner, selector, pods, orphans, round_, finalizer=TRACKING)
    if claims:
        return claims
    now = count(state)
    ending = decide_outcome(state, now, round_.now_s)
    moved = _moved(state, now, ending)
    status, events = job_status(state, now, ending, moved, round_)
    recorded, removals = (*write_status(job, status), *events), _removals(state, ending, moved)
    if ending is not None or job["spec"].get("suspend"):
        return (*recorded, *removals)
    effects: list[Effect] = []
    left_s = deadline_left_s({**job, "status": status}, round_.now_s)
    if left_s is not None:
        effects.append(RequeueAfter(max(0.0, left_s)))
    if not moved.removed:
        more = growth(state, now, round_)
        effects += more.creates
        if more.wait_s is not None:
            effects.append(RequeueAfter(more.wait_s))
    # A finalizer that cannot be removed from one pod does not keep the next pod from starting.
    return (*recorded, *independent(removals, effects))


def _moved(state: JobState, now: Count, ending: Ending | None) -> PodChanges:
    """Return the pods to delete and the pods whose tracking finalizer can be removed."""
    removed = surplus(state, now) if ending is None else now.active
    if ending is not None:
        settled = [pod for pod in state.pods if pod.tracked][:MOVED_MAX]
    else:
        held = {pod.uid for pod in now.held.values()}
        ended = (pod for pod in state.pods if pod.phase == "Succeeded" or state.failed(pod))
        settled = [pod for pod in ended if pod.tracked and pod.uid not in held][:MOVED_MAX]
    failed = {pod.uid for pod in now.new_failed}
    if ending is not None and ending.failed:
        # When the Job fails, every pod that has not succeeded counts as failed.
        failed |= {pod.uid for pod in state.pods if pod.phase != "Succeeded" and state.counts(pod)}
        failed -= {*now.noted.succeeded, *now.noted.failed}
    return PodChanges(removed, tuple(settled), _failures(state, settled, failed))


def _failures(state: JobState, settled: Iterable[JobPod], failed: set[str]) -> tuple[JobPod, ...]:
    spec = state.job["spec"]
    return tuple(
        pod for pod in settled if pod.uid in failed and match_failure_policy(spec, pod).counted
    )


def _removals(state: JobState, ending: Ending | None, moved: PodChanges) -> tuple[Effect, ...]:
    deletes = delete_pods(state.owner, moved.removed)
    if ending is not None and ending.failed:
        return (*deletes, *untrack(moved.settled))
    # Remove the finalizer from surplus pods first, so that they are not counted as failures.
    settled = {pod.uid for pod in moved.settled}
    uncounted = [pod for pod in moved.removed if pod.tracked and pod.uid not in settled]
    return (*untrack([*moved.settled, *uncounted]), *deletes)


def gather(view: View, key: Key) -> JobState | None:
    """Collect a Job, its pods, and those it might adopt."""
    job = workload(view, "jobs", key)
    if job is None:
        return None
    uid, namespace = job["metadata"]["uid"], split_key(key)[0]
    heading = namespace if job["spec"].get("manualSelector") else uid
    orphans = view.indexed("pods", "orphan", heading)
    return JobState(job, view.indexed("pods", "owner_uid", uid), orphans)


def _orphan(pod: JobPod) -> tuple[str, ...]:
    """Index an orphan pod by the Job UID in its labels and by its namespace."""
    if pod.owner_uid or pod.deleting:
        return ()
    named = pod.labels.get(OWNER_LABEL)
    return (named, pod.namespace) if named else (pod.namespace,)


_of_owner = owner_keys("jobs")


def _pod_keys(view: View, old: JobPod | None, new: JobPod | None) -> list[Key]:
    """Enqueue the Job that controls a pod, or those that might adopt it."""
    keys = _of_owner(view, old, new)
    if new is None or old == new or new.owner_uid or new.deleting:
        return keys
    named = view.indexed("jobs", "uid", new.labels.get(OWNER_LABEL, ""))
    manual = view.indexed("jobs", "manual_in", new.namespace)
    return [*keys, *(key_of(job.namespace, job.name) for job in (*named, *manual))]


JOB: Controller[JobState] = Controller(
    name="job",
    account="job-controller",
    watches=(
        Watch(
            "jobs",
            job_record,
            own_key,
            {**BY_UID, "manual_in": attribute_index("manual_in")},
            updated=True,
        ),
        Watch("pods", job_pod, _pod_keys, {**BY_OWNER, "orphan": _orphan}),
    ),
    gather=gather,
    reconcile=reconcile,
    idle_without="jobs",
    interval_s=0.05,
)
