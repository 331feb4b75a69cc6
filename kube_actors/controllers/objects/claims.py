"""Adoption and release of controlled objects (Kubernetes' ControllerRefManager).

Both are strategic patches of ``metadata.ownerReferences`` guarded by the object's uid, so an object
that was replaced meanwhile is not touched. Before adopting, a controller must look at the owner
live: a deleted owner that a stale view still shows would adopt what the garbage collector then
takes away.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Protocol

from kube_actors.api import Object
from kube_actors.api.selectors import LabelSelector
from kube_actors.controllers.loop import Effect, Look, Patch, Record, Reference, Round, Together


class Claimable(Protocol):
    """A record of an object that can be adopted or released."""

    namespace: str
    name: str
    uid: str
    labels: Mapping[str, str]
    deleting: bool


def claim(
    kind: str,
    owner: Reference,
    selector: LabelSelector | None,
    owned: Iterable[Any],
    orphans: Iterable[Any],
    round_: Round,
    *,
    finalizer: str = "",
) -> tuple[Effect, ...]:
    """Adopt the orphans that match and release what is owned and does not; () if all is in order.

    ``owned`` and ``orphans`` are ``Claimable`` records of ``kind``; without a selector nothing is
    claimed. What is owned changes by it: count again when the view shows that.
    """
    if selector is None:
        return ()
    matches = _remembering(selector)
    wanted = [one for one in orphans if not one.deleting and matches(one.labels)]
    question = Look(owner.kind, owner.namespace, owner.name)
    if wanted and not round_.asked(question):
        return (question,)
    if wanted and not may_adopt(round_.answers[question], owner.uid):
        wanted = []
    claims = [adoption(kind, one, owner, finalizer=finalizer) for one in wanted]
    claims += [
        release(kind, one, owner.uid, finalizer=finalizer)
        for one in owned
        if not one.deleting and not matches(one.labels)
    ]
    return (Together(tuple(claims)),) if claims else ()


def _remembering(selector: LabelSelector) -> Callable[[Mapping[str, str]], bool]:
    """Remember the last answer: pods of one workload share one mapping of labels."""
    last: Mapping[str, str] | None = None
    answer = False

    def matches(labels: Mapping[str, str]) -> bool:
        nonlocal last, answer
        if labels is not last:
            last, answer = labels, selector.matches(labels)
        return answer

    return matches


def controlled_by(owner: Reference) -> dict[str, Any]:
    """Make the owner reference by which ``owner`` controls an object."""
    return {
        "apiVersion": owner.api_version,
        "kind": owner.kind,
        "name": owner.name,
        "uid": owner.uid,
        "controller": True,
        "blockOwnerDeletion": True,
    }


def adoption(kind: str, record: Record, owner: Reference, *, finalizer: str = "") -> Patch:
    """Make ``owner`` the controller of an object if it still is the same, with ``finalizer``."""
    more = {"finalizers": [finalizer]} if finalizer else {}
    return _owners_patch(kind, record, controlled_by(owner), more)


def release(kind: str, record: Record, owner_uid: str, *, finalizer: str = "") -> Patch:
    """Take the owner reference of ``owner_uid`` off an object, and the owner's ``finalizer``."""
    more = {"$deleteFromPrimitiveList/finalizers": [finalizer]} if finalizer else {}
    return _owners_patch(kind, record, {"$patch": "delete", "uid": owner_uid}, more)


def _owners_patch(
    kind: str, record: Record, reference: dict[str, Any], more: dict[str, Any]
) -> Patch:
    body = {"metadata": {"uid": record.uid, "ownerReferences": [reference], **more}}
    return Patch(kind, record.namespace, record.name, body, type="strategic", gone_ok=True)


def may_adopt(answer: Object | None, owner_uid: str) -> bool:
    """Tell from a live look at the owner whether it is still itself and stays."""
    if answer is None:
        return False
    meta = answer["metadata"]
    return meta.get("uid") == owner_uid and not meta.get("deletionTimestamp")
