"""Garbage collector: cascading deletion (background, foreground, orphan) by owner references.

The graph holds only metadata. An object with no existing owner is deleted (*background*). An owner
deleted in the *foreground* waits for its blocking dependents; one deleted with *orphan* first
removes their references to it. An owner missing from the cache is looked up live before its
dependents are deleted, and every delete has UID and resource version preconditions
(pkg/controller/garbagecollector). ConfigMaps and Secrets are large and seldom own anything, so the
cache follows only those that have owners or are terminating. It follows all of them, or all Events,
once some object names one as its owner.
"""

import sys
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Any

from attrs import evolve

from kube_actors._base.frozen import frozen
from kube_actors.api import BUILTIN, Kind, Kinds, Object, Propagation
from kube_actors.controllers.loop import (
    CachedObject,
    Controller,
    Delete,
    Effect,
    Emit,
    Key,
    Look,
    OwnerReference,
    Patch,
    Reference,
    RequeueAfter,
    Round,
    Together,
    View,
    Watch,
    identity,
    owners_of,
)

FOREGROUND = "foregroundDeletion"
ORPHAN = "orphan"
UNSEEN_RECHECK_S = 30.0
_NEEDED_VERBS = ("list", "watch", "delete", "patch")
_PARTLY_CACHED = ("configmaps", "secrets")
_OWNER_CACHES = {"configmaps": "ConfigMap", "secrets": "Secret", "events.events.k8s.io": "Event"}
"""For the resources that are not fully cached, the names of the watches that start on demand."""


@frozen
class GraphNode(CachedObject):
    """A node in the ownership graph: one object's metadata. ``kind`` is its group resource."""

    kind: str
    owners: tuple[OwnerReference, ...]
    finalizers: tuple[str, ...]
    deleting: bool

    @property
    def in_foreground(self) -> bool:
        """Check whether the object is in foreground deletion, waiting for its dependents."""
        return self.deleting and FOREGROUND in self.finalizers

    @property
    def orphaning(self) -> bool:
        """Check whether the object is being deleted with the orphan policy."""
        return self.deleting and ORPHAN in self.finalizers

    @property
    def key(self) -> Key:
        """The work queue key, ``<group resource> <namespace>/<name>``; all kinds share a queue."""
        return f"{self.kind} {self.namespace}/{self.name}"


@frozen
class Owner:
    """What the garbage collector's cache knows about one owner of an object.

    ``node`` is the cached owner, if any. ``question`` is the request that reads the owner from the
    API server, or None if its kind is unknown. ``elsewhere`` is true if the owner is in a different
    namespace from its dependent, which is invalid.
    """

    reference: OwnerReference
    node: GraphNode | None
    deleted: bool
    question: Look | None
    elsewhere: bool = False


@frozen
class GraphState:
    """The input for garbage collecting one object: the object, its owners and its dependents.

    ``about`` refers to the object itself. It is set only if an owner in another namespace may have
    to be reported in an event.
    """

    node: GraphNode
    owners: tuple[Owner, ...] = ()
    dependents: tuple[GraphNode, ...] = ()
    about: Reference | None = None


def graph_kinds(kinds: Kinds) -> tuple[Kind, ...]:
    """Return the kinds that the garbage collector watches, one per resource, without events."""
    chosen: dict[str, Kind] = {}
    for kind in kinds.all():
        usable = kind.plural != "events" and all(verb in kind.verbs for verb in _NEEDED_VERBS)
        if usable:
            chosen.setdefault(kind.group_resource, kind)
    return tuple(chosen.values())


def reconcile(state: GraphState, round_: Round) -> tuple[Effect, ...]:
    """Delete an object, or update its owner references and finalizers, as its owners require."""
    node = state.node
    if node.orphaning:
        return _let_go(state)
    if node.in_foreground:
        blocking = [one for one in state.dependents if _blocks(one, node.uid)]
        return (_without_finalizer(node, FOREGROUND),) if not blocking else ()
    if node.deleting or not node.owners:
        return ()
    questions = tuple(filter(None, (_next_question(owner, round_) for owner in state.owners)))
    return questions or (*_complaints(state), *_fate(state, round_))


def _next_question(owner: Owner, round_: Round) -> Look | None:
    """Return the live read that is still needed to know whether an owner exists, if any."""
    if owner.node is not None or owner.deleted or owner.question is None:
        return None
    return None if round_.has_answer(owner.question) else owner.question


def _complaints(state: GraphState) -> Iterator[Emit]:
    here = state.node.namespace
    for owner in state.owners:
        if not owner.elsewhere:
            continue
        one = owner.reference
        assert state.about is not None
        who = f"{one.api_version}/{one.kind}, namespace: {here}, name: {one.name}, uid: {one.uid}"
        text = f'ownerRef [{who}] does not exist in namespace "{here}"'
        yield Emit(state.about, "OwnerRefInvalidNamespace", text, "Warning")


def _fate(state: GraphState, round_: Round) -> tuple[Effect, ...]:
    """Decide whether to delete an object once its owners have been looked up."""
    node = state.node
    solid, dangling, waiting = _sorted(state.owners, round_)
    # An uncached owner (unknown kind or stale cache) may be deleted without an event, so poll.
    unseen = any(owner.node is None and owner.reference.uid in solid for owner in state.owners)
    later = (RequeueAfter(UNSEEN_RECHECK_S),) if unseen else ()
    if not dangling and not waiting:
        return later
    if solid:
        return (_without_owners(node, {*dangling, *waiting}), *later)
    if waiting and state.dependents:
        if any(dependent.in_foreground for dependent in state.dependents):
            # Break a possible cycle of blocking owners, which would otherwise wait forever.
            return (_unblocked(node),)
        return (_delete(node, "Foreground"),)
    if ORPHAN in node.finalizers:
        return (_delete(node, "Orphan"),)
    if FOREGROUND in node.finalizers:
        return (_delete(node, "Foreground"),)
    return (_delete(node, "Background"),)


def _sorted(owners: Sequence[Owner], round_: Round) -> tuple[list[str], list[str], list[str]]:
    """Split owner UIDs into existing, deleted, and waiting for dependents (foreground)."""
    solid: list[str] = []
    dangling: list[str] = []
    waiting: list[str] = []
    for owner in owners:
        uid = owner.reference.uid
        if owner.node is not None:
            (waiting if owner.node.in_foreground else solid).append(uid)
        elif owner.deleted:
            dangling.append(uid)
        elif owner.question is None:
            solid.append(uid)
        else:
            found = round_.answers[owner.question]
            meta = {} if found is None else found["metadata"]
            if meta.get("uid") != uid:
                dangling.append(uid)
            elif meta.get("deletionTimestamp") and FOREGROUND in (meta.get("finalizers") or ()):
                waiting.append(uid)
            else:
                solid.append(uid)
    return solid, dangling, waiting


def _blocks(dependent: GraphNode, owner_uid: str) -> bool:
    return any(owner.uid == owner_uid and owner.block_owner_deletion for owner in dependent.owners)


def _reference(owner: OwnerReference) -> dict[str, Any]:
    result: dict[str, Any] = {
        "apiVersion": owner.api_version,
        "kind": owner.kind,
        "name": owner.name,
        "uid": owner.uid,
    }
    if owner.controller:
        result["controller"] = True
    if owner.block_owner_deletion:
        result["blockOwnerDeletion"] = True
    return result


def _without_owners(node: GraphNode, uids: Iterable[str]) -> Patch:
    gone = frozenset(uids)
    rest = [_reference(owner) for owner in node.owners if owner.uid not in gone]
    return node.patch(node.kind, metadata={"ownerReferences": rest or None})


def _unblocked(node: GraphNode) -> Patch:
    owners = [{**_reference(owner), "blockOwnerDeletion": False} for owner in node.owners]
    return node.patch(node.kind, metadata={"ownerReferences": owners})


def _without_finalizer(node: GraphNode, finalizer: str) -> Patch:
    rest = [name for name in node.finalizers if name != finalizer]
    return node.patch(node.kind, metadata={"finalizers": rest or None})


def _let_go(state: GraphState) -> tuple[Effect, ...]:
    """Orphan the dependents, then remove the owner's orphan finalizer."""
    freed = tuple(_without_owners(dependent, {state.node.uid}) for dependent in state.dependents)
    finish = _without_finalizer(state.node, ORPHAN)
    return (Together(freed), finish) if freed else (finish,)


def _delete(node: GraphNode, propagation: Propagation) -> Delete:
    version = str(node.resource_version)
    return Delete(
        node.kind,
        node.namespace,
        node.name,
        node.uid,
        propagation=propagation,
        resource_version=version,
    )


def _projection(kind: str) -> Any:
    def project(obj: Object) -> GraphNode:
        meta = obj["metadata"]
        return GraphNode(
            *identity(obj),
            kind=kind,
            owners=owners_of(obj),
            finalizers=tuple(sys.intern(name) for name in meta.get("finalizers") or ()),
            deleting=bool(meta.get("deletionTimestamp")),
        )

    return project


def _owner_uids(node: GraphNode) -> tuple[str, ...]:
    return tuple(owner.uid for owner in node.owners)


@lru_cache(maxsize=4)
def _watched(kinds: Kinds) -> dict[str, None]:
    return dict.fromkeys(kind.group_resource for kind in graph_kinds(kinds))


def _dependents(view: View, uid: str) -> tuple[GraphNode, ...]:
    return tuple(
        node
        for kind in _watched(view.kinds)
        if view.shows(kind)
        for node in view.indexed(kind, "owner", uid)
    )


def _owner_cache(kind: Kind) -> str:
    return _OWNER_CACHES.get(kind.group_resource, kind.group_resource)


def _owner_of(view: View, node: GraphNode, reference: OwnerReference) -> Owner:
    kind = view.kinds.by_kind(reference.api_version, reference.kind)
    if kind is None or (kind.namespaced and not node.namespace):
        return Owner(reference, None, False, None)
    namespace = node.namespace if kind.namespaced else ""
    question, cache = Look(kind.group_resource, namespace, reference.name), _owner_cache(kind)
    found = view.get(cache, namespace, reference.name) if view.shows(cache) else None
    if found is not None and found.uid == reference.uid:
        return Owner(reference, found, False, question)
    return Owner(reference, None, view.was_deleted(reference.uid), question)


def gather(view: View, key: Key) -> GraphState | None:
    """Find an object's owners and dependents."""
    kind, _, place = key.partition(" ")
    namespace, _, name = place.partition("/")
    node: GraphNode | None = view.get(kind, namespace, name) if view.shows(kind) else None
    if node is None:
        return None
    owners = tuple(_placed(view, _owner_of(view, node, each)) for each in node.owners)
    # Dependents matter only to a terminating object, and to one that its owner's deletion takes.
    needed = node.deleting or any(each.node is None or each.node.deleting for each in owners)
    about = None
    if any(owner.elsewhere for owner in owners):
        own = view.kinds.find(kind)
        about = Reference(own.api_version, own.kind, namespace, name, node.uid)
    return GraphState(node, owners, _dependents(view, node.uid) if needed else (), about)


def _placed(view: View, owner: Owner) -> Owner:
    """Check other namespaces for an owner that is neither cached nor known to be deleted."""
    wanted = owner.reference
    if owner.node is not None or owner.deleted:
        return owner
    kind = view.kinds.by_kind(wanted.api_version, wanted.kind)
    if kind is None or not kind.namespaced or not view.shows(cache := _owner_cache(kind)):
        return owner
    namesakes = (view.get(cache, space.name, wanted.name) for space in view.values("namespaces"))
    return evolve(owner, elsewhere=any(each and each.uid == wanted.uid for each in namesakes))


def keys(view: View, old: GraphNode | None, new: GraphNode | None) -> list[Key]:
    """Return the work queue keys to reconcile after an object was added, changed or deleted.

    These are the object itself if it has owners or is terminating, and the owners and dependents
    that the change affects.
    """
    if old == new:
        return []
    if old is not None and new is not None and old.uid != new.uid:
        # After a relist, an object that was deleted and recreated appears as one update.
        return keys(view, old, None) + keys(view, None, new)
    woken: list[Key] = []
    if new is not None and (new.owners or new.deleting):
        woken.append(new.key)
    record = new if new is not None else old
    assert record is not None
    if new is None or (new.in_foreground and not (old is not None and old.in_foreground)):
        woken += [dependent.key for dependent in _dependents(view, record.uid)]
    if old is not None:
        woken += _former_owners(view, old, new)
    return woken


def _former_owners(view: View, old: GraphNode, new: GraphNode | None) -> list[Key]:
    """Enqueue owners that may have waited for this object."""
    now = () if new is None else new.owners
    lost = [reference for reference in old.owners if reference not in now]
    found = [_owner_of(view, old, reference).node for reference in lost]
    return [owner.key for owner in found if owner is not None and owner.deleting]


def _watch(kind: Kind) -> Watch:
    resource = kind.group_resource
    fields = ("ownerReferences", "deletionTimestamp") if resource in _PARTLY_CACHED else ()
    return Watch(resource, _projection(resource), keys, {"owner": _owner_uids}, with_fields=fields)


def _owner_watch(kind: str) -> Watch:
    project = _projection(BUILTIN.find(kind).group_resource)
    return Watch(kind, project, keys, lazy=True)


GARBAGE_COLLECTOR: Controller[GraphState] = Controller(
    name="garbage-collector",
    account="generic-garbage-collector",
    # Of two watches on a resource, the last is the one in which the loop expects its own writes.
    watches=(
        *map(_owner_watch, _OWNER_CACHES.values()),
        *map(_watch, graph_kinds(BUILTIN)),
    ),
    gather=gather,
    reconcile=reconcile,
    workers=16,
    custom=_watch,
    tracks_deletions=True,
    qps=40,  # kube-controller-manager doubles the rate for it, but not the burst.
)


def paced_collector(collector: Controller[GraphState]) -> Controller[GraphState]:
    """Return a variant of ``collector`` that is as late with its deletions as Kubernetes' own.

    An operator that recreates the dependents of an owner in foreground deletion can keep that
    owner from ever being removed on Kubernetes. A faster collector outruns such an operator.
    """

    def reconcile_after_reads(state: GraphState, round_: Round) -> tuple[Effect, ...]:
        effects, node = collector.reconcile(state, round_), state.node
        assert isinstance(effects, tuple)
        if effects or node.in_foreground:
            # Kubernetes reads the object, and then each of its owners. Preconditions make the
            # results unnecessary here, but the reads take time and count against the rate limit.
            owners = (each.question for each in state.owners if not (node.deleting or each.deleted))
            round_.need(Look(node.kind, node.namespace, node.name), *filter(None, owners))
        return effects

    return evolve(
        collector,
        reconcile=reconcile_after_reads,
        watches=tuple(evolve(watch, keys=_paced_keys) for watch in collector.watches),
        custom=lambda kind: evolve(_watch(kind), keys=_paced_keys),
    )


def _paced_keys(view: View, old: GraphNode | None, new: GraphNode | None) -> list[Key]:
    """Like ``keys``, but a dependent that is created during a foreground deletion has to wait.

    Kubernetes looks for such dependents only when it examines their owner again, which it does
    when the owner loses another dependent (``processDeletingDependentsItem``).
    """
    if old is None:
        assert new is not None
        # The initial list has dependents that a former leader should have deleted already.
        is_created = view.has_synced(new.kind) and new.owners and not new.deleting
        if is_created and all(_will_be_examined(view, new, owner) for owner in new.owners):
            return []
        return keys(view, old, new)
    woken = keys(view, old, new)
    for reference in old.owners:
        is_lost = new is None or new.uid != old.uid or reference not in new.owners
        owner = _owner_of(view, old, reference).node if is_lost else None
        if owner is not None and owner.in_foreground:
            woken += [each.key for each in _dependents(view, owner.uid) if not each.deleting]
    return woken


def _will_be_examined(view: View, node: GraphNode, reference: OwnerReference) -> bool:
    """Check whether an owner is in foreground deletion, and waits for a terminating dependent."""
    owner = _owner_of(view, node, reference).node
    if owner is None or not owner.in_foreground:
        return False
    return any(each.deleting and _blocks(each, owner.uid) for each in _dependents(view, owner.uid))
