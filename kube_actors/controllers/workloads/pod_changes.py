"""Pod control: creates and deletes a workload's pods, and emits an event for each.

Reasons and messages are Kubernetes' (RealPodControl in pkg/controller/controller_utils.go). Creates
start slowly, so that a quota or a bad template is met by one request, not by hundreds.
"""

from collections.abc import Iterable

from kube_actors.api import Object
from kube_actors.controllers.loop import (
    Announce,
    Create,
    Delete,
    Record,
    Reference,
    Round,
    Together,
)
from kube_actors.controllers.objects import safe_suffix


def name_seed(owner_uid: str, owned: Iterable[Record], round_: Round) -> str:
    """Seed the names of new pods: equal as long as nothing is seen to change.

    A create whose answer was lost then meets its own pod. It depends on the pods that are there and
    on how many have gone, so no name is given again at once; one that something else has
    (``AlreadyExists``) moves on with the attempts.
    """
    taken = any(each.reason == "AlreadyExists" for each in round_.failures("create")[:1])
    attempt = round_.failure.attempts if round_.failure and taken else 0
    seen = "\n".join(sorted(pod.uid for pod in owned))
    return safe_suffix(f"{owner_uid}\n{attempt}\n{round_.gone}\n{seen}", 20)


def create_pods(owner: Reference, pods: Iterable[Object]) -> tuple[Together, ...]:
    """Create all of them; no effect for no pods."""
    announce = Announce(
        owner, "SuccessfulCreate", "Created pod: {name}", "FailedCreate", "Error creating: {error}"
    )
    creates = tuple(Create(pod, announce) for pod in pods)
    return (Together(creates, slow_start=True),) if creates else ()


def delete_pods(owner: Reference, pods: Iterable[Record]) -> tuple[Together, ...]:
    """Delete all of them by uid; no effect for no pods."""
    announce = Announce(
        owner, "SuccessfulDelete", "Deleted pod: {name}", "FailedDelete", "Error deleting: {error}"
    )
    deletes = tuple(
        Delete("Pod", pod.namespace, pod.name, pod.uid, announce=announce) for pod in pods
    )
    return (Together(deletes),) if deletes else ()
