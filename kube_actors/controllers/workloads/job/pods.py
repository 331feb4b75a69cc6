"""Selects the Job pods to create or delete, and builds new pods.

Pod names are derived from the Job's UID and its cached pods, so a retry after a lost response
creates no duplicates. Indexed Jobs run one pod per index. A reconcile either deletes or creates
pods, never both (``manageJob`` in pkg/controller/job).
"""

from collections.abc import Mapping, Sequence
from typing import Any

from kube_actors._base.frozen import frozen
from kube_actors.api import Object
from kube_actors.controllers.loop import Effect, Round
from kube_actors.controllers.objects.naming import safe_suffix
from kube_actors.controllers.objects.pod_template import pod_from
from kube_actors.controllers.workloads.job.backoff import index_backoff_s, job_backoff_s
from kube_actors.controllers.workloads.job.counting import Count
from kube_actors.controllers.workloads.job.failure_policy import match_failure_policy
from kube_actors.controllers.workloads.job.records import (
    FAILURES,
    IGNORED,
    INDEX,
    OWNER_LABEL,
    TRACKING,
    JobPod,
    JobState,
)
from kube_actors.controllers.workloads.pod_changes import as_retries, create_pods, name_seed

MOVED_MAX = 500
NAME_MAX = 63
_PHASES = {"Pending": 0, "Unknown": 1, "Running": 2}


@frozen
class Growth:
    """The pods to create for a Job now, and the seconds until a backoff allows more."""

    creates: tuple[Effect, ...] = ()
    wait_s: float | None = None


def surplus(state: JobState, now: Count) -> tuple[JobPod, ...]:
    """Return the active pods that an unfinished Job should delete."""
    if state.job["spec"].get("suspend"):
        return now.active
    excess = max(0, len(now.active) - _wanted(state, now))
    ranked = sorted(now.active, key=_removal_rank)
    twins = _without_a_place(state, ranked) if state.indexed else []
    doomed = {pod.uid for pod in twins}
    others = [pod for pod in ranked if pod.uid not in doomed]
    return tuple([*twins, *others[: max(0, excess - len(twins))]][:MOVED_MAX])


def _removal_rank(pod: JobPod) -> tuple[bool, int, bool, float, int, str]:
    """Return the deletion sort key: pods that have made the least progress come first."""
    phase = _PHASES.get(pod.phase, 0)
    return (pod.bound, phase, pod.ready, -pod.since_s, -pod.restarts, pod.name)


def _without_a_place(state: JobState, ranked: Sequence[JobPod]) -> list[JobPod]:
    """Return the pods with an invalid index, and all but the best-ranked pod of each index."""
    best = {pod.index: pod.uid for pod in ranked if state.counts(pod)}
    return [pod for pod in ranked if best.get(pod.index) != pod.uid]


def _wanted(state: JobState, now: Count) -> int:
    spec = state.job["spec"]
    parallelism, completions = spec.get("parallelism", 1), spec.get("completions")
    if completions is not None:
        return int(max(0, min(parallelism, completions - now.succeeded)))
    return len(now.active) if now.succeeded else int(parallelism)


def growth(state: JobState, now: Count, round_: Round) -> Growth:
    """Return the requests that create a Job's missing pods, and any backoff left to wait."""
    missing = _wanted(state, now) - len(now.active)
    if state.waits_for_the_end:
        missing -= now.terminating
    if missing <= 0:
        return Growth()
    missing = min(missing, MOVED_MAX)
    if now.lost is None:
        wait_s = job_backoff_s(state, state.pods, round_.now_s)
        if wait_s > 0:
            return Growth(wait_s=wait_s)
    if not state.indexed:
        return Growth(_create(state, [None] * missing, now, round_))
    indexes = _free_indexes(state, now, missing)
    waits = {index: index_backoff_s(now.held.get(index), round_.now_s) for index in indexes}
    due: list[int | None] = [index for index, wait_s in waits.items() if wait_s <= 0]
    later = [wait_s for wait_s in waits.values() if wait_s > 0]
    return Growth(_create(state, due, now, round_), min(later, default=None))


def _free_indexes(state: JobState, now: Count, missing: int) -> list[int]:
    taken = {pod.index for pod in now.active}
    if state.waits_for_the_end:
        taken |= {pod.index for pod in state.pods if pod.terminating}
    free: list[int] = []
    for index in range(state.job["spec"]["completions"]):
        if len(free) == missing:
            break
        lost = now.lost is not None and index in now.lost
        if not (index in taken or index in now.completed or lost):
            free.append(index)
    return free


def _create(
    state: JobState, indexes: Sequence[int | None], now: Count, round_: Round
) -> tuple[Effect, ...]:
    job, owner = state.job, state.owner
    template = job["spec"]["template"]
    seed = name_seed(owner.uid, state.pods, round_)
    pods = []
    for place, index in enumerate(indexes):
        middle = "-" if index is None else f"-{index}-"
        base = f"{owner.name[: NAME_MAX - 5 - len(middle)]}{middle}"
        notes = {} if index is None else {INDEX: str(index)}
        pod = pod_from(
            template,
            owner,
            base + safe_suffix(f"{seed}/{place}", 5),
            generate_name=base,
            labels={OWNER_LABEL: owner.uid, **notes},
            annotations={**notes, **_tries(state, now, index)},
            spec={} if index is None else _with_index(template, owner.name, index),
        )
        finalizers = pod["metadata"].get("finalizers") or []
        pod["metadata"]["finalizers"] = [*finalizers, TRACKING]
        pods.append(pod)
    return create_pods(owner, as_retries(pods, state.pods, round_))


def _tries(state: JobState, now: Count, index: int | None) -> dict[str, str]:
    """Return the annotations that carry an index's failure counts to its next pod."""
    if index is None or now.lost is None:
        return {}
    last = now.held.get(index)
    if last is None:
        return {FAILURES: "0"}
    counted = match_failure_policy(state.job["spec"], last).counted
    failures, ignored = last.failures + counted, last.ignored + (not counted)
    return {FAILURES: str(failures)} | ({IGNORED: str(ignored)} if ignored else {})


def _with_index(template: Mapping[str, Any], job: str, index: int) -> dict[str, Any]:
    """Return the spec fields that set JOB_COMPLETION_INDEX and the pod's stable hostname."""
    spec = template.get("spec") or {}
    source = {"fieldRef": {"apiVersion": "v1", "fieldPath": f"metadata.labels['{INDEX}']"}}
    variable = {"name": "JOB_COMPLETION_INDEX", "valueFrom": source}
    result: dict[str, Any] = {"hostname": f"{job}-{index}"[:NAME_MAX]}
    for member in ("initContainers", "containers"):
        if spec.get(member):
            result[member] = [_with_variable(container, variable) for container in spec[member]]
    return result


def _with_variable(container: Object, variable: Object) -> Object:
    known = container.get("env") or []
    if any(one.get("name") == variable["name"] for one in known):
        return container
    return {**container, "env": [*known, variable]}
