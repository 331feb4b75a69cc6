"""Pod control: creates and deletes a workload's pods, and emits an event for each.

Reasons and messages are Kubernetes' (RealPodControl in pkg/controller/controller_utils.go). Creates
use slow start, so an exceeded quota or a bad template fails one request, not hundreds.
"""

from collections.abc import Iterable, Sequence

from kube_actors.api import Object
from kube_actors.controllers.loop import (
    Announce,
    CachedObject,
    Create,
    Delete,
    Reference,
    Round,
    Together,
)
from kube_actors.controllers.objects.naming import safe_suffix


def name_seed(owner_uid: str, owned: Iterable[CachedObject], round_: Round) -> str:
    """Return the seed for new pod names, which stays the same until the cache changes.

    A create retried after a lost response therefore finds its own pod. The seed depends on the
    existing pods and on how many were deleted, so names are not reused at once. After an
    ``AlreadyExists`` error it also changes with each attempt.
    """
    taken = any(each.reason == "AlreadyExists" for each in round_.failures("create")[:1])
    attempt = round_.failure.attempts if round_.failure and taken else 0
    seen = "\n".join(sorted(pod.uid for pod in owned))
    return safe_suffix(f"{owner_uid}\n{attempt}\n{round_.gone}\n{seen}", 20)


def as_retries(
    pods: Sequence[Object], owned: Iterable[CachedObject], round_: Round
) -> Sequence[Object]:
    """Give new pods the names of equal ones whose creation has an unknown outcome.

    The seed alone does not do that: it changes once the cache shows another pod of the same batch.
    """
    if not round_.unconfirmed:
        return pods
    cached = {pod.name for pod in owned}
    retries, others = [], list(pods)
    for earlier in round_.unconfirmed:
        name = earlier["metadata"]["name"]
        equal = (pod for pod in others if _renamed(pod, name) == earlier)
        if name not in cached and (pod := earlier if earlier in others else next(equal, None)):
            others.remove(pod)
            retries.append(earlier)
    return [*retries, *others]


def _renamed(pod: Object, name: str) -> Object:
    return {**pod, "metadata": {**pod["metadata"], "name": name}}


def create_pods(owner: Reference, pods: Iterable[Object]) -> tuple[Together, ...]:
    """Return an effect that creates the pods with slow start, or () if there are none."""
    announce = Announce(
        owner, "SuccessfulCreate", "Created pod: {name}", "FailedCreate", "Error creating: {error}"
    )
    creates = tuple(Create(pod, announce) for pod in pods)
    return (Together(creates, slow_start=True),) if creates else ()


def delete_pods(owner: Reference, pods: Iterable[CachedObject]) -> tuple[Together, ...]:
    """Return an effect that deletes the pods with UID preconditions, or () if there are none."""
    announce = Announce(
        owner, "SuccessfulDelete", "Deleted pod: {name}", "FailedDelete", "Error deleting: {error}"
    )
    deletes = tuple(
        Delete("Pod", pod.namespace, pod.name, pod.uid, announce=announce) for pod in pods
    )
    return (Together(deletes),) if deletes else ()
