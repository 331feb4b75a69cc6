"""Decides whether an application is healthy, and names the object that keeps it from being so."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Final, NamedTuple

from kube_actors.campaign import Check, check_failure
from kube_actors.campaign.runner import settle
from kube_actors.chaos.plan import (
    READY,
    Objects,
    name_of,
    pods_by_workload,
    replica_counts,
    retrying_jobs,
    state_of,
)
from kube_actors.chaos.record import CheckFails, NotReady, Problem
from kube_actors.node.pods import missing_references

_STABLE_S: Final = 10.0
_RETRIES_S: Final = 900.0
"""The time for a Job to use up the default ``backoffLimit``, whose back-offs add up to 630 s."""
_ATTEMPT_S: Final = 30.0
"""A Job whose next attempt runs for this long is left to run beside the faults."""


class Unhealthy(NamedTuple):
    """Why the application is not healthy, and the object concerned; "" for a failed check."""

    problem: Problem
    object: str


class RunStopped(Exception):
    """A run cannot continue, because ``obj`` still had ``problem`` after ``waited_s`` seconds."""

    def __init__(self, problem: Problem, obj: str, waited_s: float) -> None:
        super().__init__(problem, obj, waited_s)
        self.problem, self.object, self.waited_s = problem, obj, waited_s


async def await_health(
    diagnose: Callable[[], Awaitable[Unhealthy | None]],
    checks: Sequence[Check],
    objects: Callable[[], Objects],
    timeout_s: float,
) -> None:
    """Wait until ``diagnose``, which also applies ``checks``, has found nothing for a while.

    Raises RunStopped after ``timeout_s``.
    """
    if found := await settle(diagnose, timeout_s=timeout_s, stable_s=_STABLE_S):
        raise RunStopped(found.problem, found.object or _offender(checks, objects()), timeout_s)


async def await_job_retries(objects: Callable[[], Objects]) -> None:
    """Wait until no Job of the manifests is between a failure and its next attempt."""

    async def backs_off() -> bool:
        return not all(retrying_jobs(objects()).values())

    await settle(backs_off, timeout_s=_RETRIES_S, stable_s=_ATTEMPT_S)


def missing_replicas(
    objects: Objects,
    *,
    earlier: Collection[str] = (),
    lost: Collection[str] = (),
    excused_pods: Collection[str] = (),
) -> Unhealthy | None:
    """Return the first workload that has fewer ready replicas than it should.

    The ``earlier`` workloads must still exist, except for the ``lost`` ones. The ``excused_pods``
    count as ready.
    """
    counts = replica_counts(objects)
    for name in dict.fromkeys((*earlier, *counts)):
        ready, desired = counts.get(name, (0, 1))
        if ready < desired and name not in lost:
            pods = map(state_of, pods_by_workload(objects).get(name, ()))
            unready = [pod for pod in pods if pod.state != READY]
            others = [pod for pod in unready if pod.name not in excused_pods]
            if ready + len(unready) - len(others) < desired:
                return Unhealthy(NotReady(ready, desired, others[0] if others else None), name)
    return None


def unstartable_job(objects: Objects) -> Unhealthy | None:
    """Return the first Job with a pod that waits for a ConfigMap, a Secret or one of their keys."""
    stored = [*objects.get("configmaps", ()), *objects.get("secrets", ())]
    jobs = {job["metadata"]["uid"]: name_of(job) for job in objects.get("jobs", ())}
    for pod in objects.get("pods", ()):
        job = jobs.get((pod["metadata"].get("ownerReferences") or [pod["metadata"]])[0]["uid"])
        is_pending = job and pod["status"].get("phase") == "Pending"
        if job and is_pending and (missing := missing_references(pod, stored)):
            state = state_of(pod)._replace(message=next(iter(missing)))
            return Unhealthy(NotReady(0, 1, state), job)
    return None


def failed_check(checks: Sequence[Check], objects: Objects) -> Unhealthy | None:
    """Return the first failure of the user's ``--always`` or ``--expect`` checks."""
    text = check_failure(checks, objects)
    return Unhealthy(CheckFails(text), "") if text else None


def changed_object(before: Objects, after: Objects) -> str:
    """Name the objects that changed between two snapshots of the cluster.

    Objects are compared by Python identity, not by value.
    """
    old, new = (
        {id(obj): obj for some in side.values() for obj in some} for side in (before, after)
    )
    return ", ".join(sorted({name_of((old | new)[key]) for key in old.keys() ^ new.keys()})[:3])


def _offender(checks: Sequence[Check], objects: Objects) -> str:
    """Name the object that makes a check fail; "the cluster" if no single object is to blame."""
    check = next(check for check in checks if check_failure([check], objects))
    failure = check_failure([check], objects)
    for plural, some in objects.items():
        if check_failure([check], {**objects, plural: []}) != failure:
            for count in range(1, len(some) + 1):
                if check_failure([check], {**objects, plural: some[:count]}) == failure:
                    return name_of(some[count - 1])
    return "the cluster"
