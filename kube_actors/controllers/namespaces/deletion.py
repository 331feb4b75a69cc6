"""Namespace controller: deletes a terminating namespace's content, then finalizes it.

Pods are deleted first, so that nothing they use disappears before them. The namespace's conditions
report remaining content and finalizers in Kubernetes' wording (pkg/controller/namespace/deletion).
The ``kubernetes`` finalizer is removed only when every kind lists as empty. A kind that cannot be
discovered, listed or deleted is reported and blocks finalization, but the other kinds are still
deleted.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from kube_actors.api import Kind, Kinds, Object, StatusError, new_condition, set_condition
from kube_actors.controllers.loop import (
    Controller,
    Delete,
    DeleteAll,
    Discover,
    Effect,
    RequeueAfter,
    Round,
    Survey,
    Update,
    View,
    Watch,
    Whole,
    independent,
    whole,
)
from kube_actors.controllers.objects.statuses import write_status

FINALIZER = "kubernetes"
RECHECK_S = 1.0
_FAILED_RECHECK_S = 5.0
_NEEDED_VERBS = ("list", "delete")


def content_kinds(kinds: Kinds) -> tuple[str, ...]:
    """Return the group resources of all namespaced kinds that can be listed and deleted."""
    fresh = (kind for kind in kinds.all() if kind.api_version not in kinds.stale)
    return tuple(
        dict.fromkeys(kind.group_resource for kind in fresh if kind.namespaced and _deletable(kind))
    )


def _deletable(kind: Kind) -> bool:
    # Both Event resources share their storage, so deleting through one is enough.
    return kind.group != "events.k8s.io" and all(verb in kind.verbs for verb in _NEEDED_VERBS)


def reconcile(namespace: Object, round_: Round) -> tuple[Effect, ...]:
    """List the remaining content and delete it, or finalize the empty namespace."""
    (kinds,) = round_.need(Discover())
    name, resources = namespace["metadata"]["name"], content_kinds(kinds)
    lists = round_.need(*(Survey(kind, name, errors_ok=True) for kind in resources))
    found = dict(zip(resources, lists, strict=True))
    errors = {kind: each.message for kind, each in found.items() if isinstance(each, StatusError)}
    left = {kind: items for kind, items in found.items() if kind not in errors and items}
    errors |= {each.kind: each.message for each in round_.failures("delete") if each.kind in left}
    # As in Kubernetes, a failing kind is reported only as a failure, not as remaining content.
    remaining = {kind: items for kind, items in left.items() if kind not in errors}
    conditions = [*_failure_conditions(kinds.stale, errors), *_content_conditions(remaining)]
    status = _write_status(namespace, conditions, round_)
    if not (left or errors or kinds.stale):
        return (*status, Update(_finalized(namespace), "finalize"))
    now = {"pods": left["pods"]} if "pods" in remaining else left
    deletes = (_deletes(kinds.find(kind), name, items) for kind, items in now.items())
    recheck_s = RECHECK_S if remaining else _FAILED_RECHECK_S
    return (*independent(status, *deletes), RequeueAfter(recheck_s))


def _deletes(kind: Kind, namespace: str, items: Sequence[Object]) -> list[Effect]:
    untouched = [
        each["metadata"] for each in items if not each["metadata"].get("deletionTimestamp")
    ]
    if untouched and "deletecollection" in kind.verbs:
        return [DeleteAll(kind.group_resource, namespace)]
    return [Delete(kind.group_resource, namespace, each["name"]) for each in untouched]


def _finalized(namespace: Object) -> Object:
    """Return the namespace without the ``kubernetes`` finalizer and its resourceVersion."""
    spec = namespace.get("spec") or {}
    rest = [name for name in spec.get("finalizers") or () if name != FINALIZER]
    meta = {key: value for key, value in namespace["metadata"].items() if key != "resourceVersion"}
    return {
        "apiVersion": "v1",
        "kind": "Namespace",
        "metadata": meta,
        "spec": {**spec, "finalizers": rest},
    }


_Report = tuple[str, bool, str, str]
"""A condition's type, status, reason and message."""


def _write_status(namespace: Object, reports: list[_Report], round_: Round) -> tuple[Effect, ...]:
    old = namespace.get("status") or {}
    conditions = list(old.get("conditions") or ())
    for type_, bad, reason, message in reports:
        condition = new_condition(type_, str(bad), reason, message, round_.timestamp)
        conditions = set_condition(conditions, condition)
    return write_status(namespace, {**old, "phase": "Terminating", "conditions": conditions})


def _failure_conditions(stale: Sequence[str], errors: Mapping[str, str]) -> Iterator[_Report]:
    groups = ", ".join(f"{each}: stale GroupVersion discovery: {each}" for each in sorted(stale))
    yield (
        "NamespaceDeletionDiscoveryFailure",
        bool(stale),
        "DiscoveryFailed" if stale else "ResourcesDiscovered",
        f"Discovery failed for some groups, {len(stale)} failing: "
        f"unable to retrieve the complete list of server APIs: {groups}"
        if stale
        else "All resources successfully discovered",
    )
    yield (
        "NamespaceDeletionGroupVersionParsingFailure",
        False,
        "ParsedGroupVersions",
        "All legacy kube types successfully parsed",
    )
    messages = ", ".join(sorted(errors.values()))
    yield (
        "NamespaceDeletionContentFailure",
        bool(errors),
        "ContentDeletionFailed" if errors else "ContentDeleted",
        f"Failed to delete all resource types, {len(errors)} remaining: {messages}"
        if errors
        else "All content successfully deleted, may be waiting on finalization",
    )


def _content_conditions(left: Mapping[str, Sequence[Object]]) -> Iterator[_Report]:
    holders: Counter[str] = Counter()
    for items in left.values():
        for item in items:
            holders.update(item["metadata"].get("finalizers") or ())
    remaining = ", ".join(
        f"{_with_dot(kind)} has {len(left[kind])} resource instances" for kind in sorted(left)
    )
    finalizers = ", ".join(
        f"{name} in {holders[name]} resource instances" for name in sorted(holders)
    )
    yield (
        "NamespaceContentRemaining",
        bool(left),
        "SomeResourcesRemain" if left else "ContentRemoved",
        f"Some resources are remaining: {remaining}"
        if left
        else "All content successfully removed",
    )
    yield (
        "NamespaceFinalizersRemaining",
        bool(holders),
        "SomeFinalizersRemain" if holders else "ContentHasNoFinalizers",
        f"Some content in the namespace has finalizers remaining: {finalizers}"
        if holders
        else "All content-preserving finalizers finished",
    )


def _with_dot(group_resource: str) -> str:
    """Format a resource as Kubernetes' condition messages do: ``pods.`` for the core group."""
    return group_resource if "." in group_resource else f"{group_resource}."


def _keys(_view: View, _old: Whole | None, new: Whole | None) -> tuple[str, ...]:
    return (new.name,) if new is not None else ()


def gather(view: View, key: str) -> Object | None:
    """Return the namespace if it is terminating and still has the ``kubernetes`` finalizer."""
    record: Whole | None = view.get("namespaces", "", key)
    if record is None:
        return None
    namespace = record.object()
    held = FINALIZER in ((namespace.get("spec") or {}).get("finalizers") or ())
    return namespace if namespace["metadata"].get("deletionTimestamp") and held else None


NAMESPACE: Controller[Object] = Controller(
    name="namespace",
    account="namespace-controller",
    qps=400,  # As in kube-controller-manager, because it has to list every kind.
    burst=3000,
    watches=(Watch("namespaces", whole, _keys, updated=True),),
    gather=gather,
    reconcile=reconcile,
    workers=4,
)
