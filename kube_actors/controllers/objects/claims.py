"""Adoption and release of controlled objects (Kubernetes' ControllerRefManager).

Both are strategic patches of ``metadata.ownerReferences`` with a UID precondition, so a replaced
object is not touched. Before adopting, a controller must read the owner live. Otherwise a deleted
owner in a stale cache would adopt objects, and the garbage collector would delete them.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from kube_actors.api import Object
from kube_actors.api.selectors import LabelSelector
from kube_actors.controllers.loop import (
    CachedObject,
    Effect,
    Look,
    Patch,
    Reference,
    Round,
    Together,
)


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
    """Return the patches that adopt matching orphans and release objects that no longer match.

    ``owned`` are the cached objects of ``kind`` that ``owner`` controls, and ``orphans`` those
    without a controller. Before adopting, this raises Unanswered to read the owner from the API
    server. Without a selector it returns nothing. If anything is returned, the caller should
    recount its objects only once the cache shows the changes.
    """
    if selector is None:
        return ()
    matches = _remembering(selector)
    wanted = [one for one in orphans if not one.deleting and matches(one.labels)]
    question = Look(owner.kind, owner.namespace, owner.name)
    if wanted and not may_adopt(round_.need(question)[0], owner.uid):
        wanted = []
    claims = [adoption(kind, one, owner, finalizer=finalizer) for one in wanted]
    claims += [
        release(kind, one, owner.uid, finalizer=finalizer)
        for one in owned
        if not one.deleting and not matches(one.labels)
    ]
    return (Together(tuple(claims)),) if claims else ()


def _remembering(selector: LabelSelector) -> Callable[[Mapping[str, str]], bool]:
    """Return a matcher that caches its last result; a workload's pods share one label mapping."""
    last: Mapping[str, str] | None = None
    answer = False

    def matches(labels: Mapping[str, str]) -> bool:
        nonlocal last, answer
        if labels is not last:
            last, answer = labels, selector.matches(labels)
        return answer

    return matches


def adoption(kind: str, record: CachedObject, owner: Reference, *, finalizer: str = "") -> Patch:
    """Return a patch that makes ``owner`` an object's controller and adds ``finalizer``."""
    more = {"finalizers": [finalizer]} if finalizer else {}
    return _owners_patch(kind, record, owner.as_controller(), more)


def release(kind: str, record: CachedObject, owner_uid: str, *, finalizer: str = "") -> Patch:
    """Return a patch that removes an object's owner reference to ``owner_uid``.

    The patch also removes the given finalizer, if any.
    """
    more = {"$deleteFromPrimitiveList/finalizers": [finalizer]} if finalizer else {}
    return _owners_patch(kind, record, {"$patch": "delete", "uid": owner_uid}, more)


def _owners_patch(
    kind: str, record: CachedObject, reference: dict[str, Any], more: dict[str, Any]
) -> Patch:
    metadata = {"ownerReferences": [reference], **more}
    return record.patch(kind, type="strategic", any_version=True, metadata=metadata)


def may_adopt(answer: Object | None, owner_uid: str) -> bool:
    """Check that an owner read live still has the same UID and is not being deleted."""
    if answer is None:
        return False
    meta = answer["metadata"]
    return meta.get("uid") == owner_uid and not meta.get("deletionTimestamp")
