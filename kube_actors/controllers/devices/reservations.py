"""Maintains a ResourceClaim's ``reservedFor`` and deallocates it after its last pod.

A pod missing from the cache may be new, so it is looked up live before its devices are freed.
"""

from collections.abc import Iterable, Mapping

from kube_actors._base.frozen import frozen
from kube_actors.api import DEVICE_FINALIZER, Object, device_claims_of
from kube_actors.controllers.devices.templates import POD_CLAIM_NAME
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Delete,
    Effect,
    Look,
    RequeueAfter,
    Round,
    Update,
    View,
    Watch,
    Whole,
    controller_uid,
    identity,
    key_of,
    own_key,
    split_key,
    whole,
)
from kube_actors.controllers.objects.pods import FINISHED_PHASES

_CLAIMS = "resourceclaims"
_UNSEEN_S = 10.0


@frozen
class Consumer(CachedObject):
    """A cached pod with the ``namespace/name`` keys of the ResourceClaims that it uses.

    ``done`` is true if the pod has finished or will never run.
    """

    claims: tuple[str, ...]
    bound: bool
    done: bool


@frozen
class Reserved:
    """The input for reconciling one ResourceClaim: the claim and the pods that use it, by UID."""

    claim: Whole
    pods: Mapping[str, Consumer]


def _consumer(pod: Object) -> Consumer:
    meta, bound = pod["metadata"], bool(pod.get("spec", {}).get("nodeName"))
    ended = (pod.get("status") or {}).get("phase") in FINISHED_PHASES
    claims = tuple(key_of(meta["namespace"], name) for name, _ in device_claims_of(pod) if name)
    return Consumer(
        *identity(pod), claims, bound, ended or ("deletionTimestamp" in meta and not bound)
    )


def _gather(view: View, key: str) -> Reserved | None:
    claim = view.get(_CLAIMS, *split_key(key))
    return (
        Reserved(claim, {pod.uid: pod for pod in view.indexed("pods", "claim", key)})
        if claim
        else None
    )


def reconcile(state: Reserved, round_: Round) -> tuple[Effect, ...]:
    """Take the next step for a ResourceClaim, based on the pods that still use it.

    A step is a single write: update ``reservedFor``, deallocate the devices, remove the finalizer
    or delete the claim.
    """
    claim, pods = state.claim.object(), dict(state.pods)
    meta, status = claim["metadata"], claim.get("status", {})
    before = status.get("reservedFor", [])
    looks = [
        Look("Pod", meta["namespace"], each["name"])
        for each in before
        if _is_pod(each) and each["uid"] not in pods
    ]
    if not all(map(round_.has_answer, looks)):
        return tuple(looks)
    pods |= {
        pod["metadata"]["uid"]: _consumer(pod) for look in looks if (pod := round_.answers[look])
    }
    living = {uid: pod for uid, pod in pods.items() if not pod.done}
    kept = [each for each in before if not _is_pod(each) or each["uid"] in living]
    known = {each["uid"] for each in kept}
    deleting, protected = (
        "deletionTimestamp" in meta,
        DEVICE_FINALIZER in meta.get("finalizers", ()),
    )
    if "allocation" in status and not deleting:
        # A pod created with ``nodeName`` bypassed the scheduler, so reserve the claim for it here.
        kept += [
            {"resource": "pods", "name": p.name, "uid": p.uid}
            for p in living.values()
            if p.bound and p.uid not in known
        ]
    if protected and "allocation" in status and not kept:
        return (Update({**claim, "status": {}}, "status"),)
    if kept != before:
        return (Update({**claim, "status": {**status, "reservedFor": kept}}, "status"),)
    # Keep the finalizer while a pod is pending: the scheduler adds it before it allocates.
    if protected and "allocation" not in status and (deleting or not living):
        meta["finalizers"].remove(DEVICE_FINALIZER)
        return (Update(claim),)
    owner = pods.get(controller_uid(claim))
    if (
        owner
        and owner.done
        and not (kept or deleting)
        and POD_CLAIM_NAME in meta.get("annotations", ())
    ):
        return (Delete("ResourceClaim", meta["namespace"], meta["name"], meta["uid"]),)
    # The cache may never get an event for a pod that was only seen live, so poll.
    return (RequeueAfter(_UNSEEN_S),) if looks else ()


def _is_pod(consumer: Object) -> bool:
    return (consumer.get("apiGroup", ""), consumer["resource"]) == ("", "pods")


def _claims(_view: View, old: Consumer | None, new: Consumer | None) -> Iterable[str]:
    return () if old == new else [key for pod in (old, new) if pod for key in pod.claims]


DEVICE_RESERVATIONS: Controller[Reserved] = Controller(
    name="resourceclaim-reservation",
    account="resource-claim-controller",
    watches=(
        Watch(_CLAIMS, whole, own_key),
        Watch(
            "pods",
            _consumer,
            _claims,
            {"claim": lambda pod: pod.claims},
            with_fields=("resourceClaims",),
        ),
    ),
    gather=_gather,
    reconcile=reconcile,
    idle_without=_CLAIMS,
)
