"""Turns the ``Result`` of a user's reconcile function into API writes. All functions are pure."""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager

import orjson
from attrs import evolve

from kube_actors.api import Kind, Object
from kube_actors.api.resource_classes import Unreadable, to_data, to_objects
from kube_actors.controllers.custom.context import Cached
from kube_actors.controllers.loop import Announce, Delete, Patch, reference_to

_NO_OBJECT_VERSION = "1"
"""As a precondition, lets an apply create an object but not change one that exists."""


def set_finalizers(kind: Kind, record: Cached, finalizers: Sequence[str]) -> Patch:
    """Replace an object's finalizers, unless the object has changed since it was cached."""
    patch = record.patch(kind.qualified, metadata={"finalizers": list(finalizers)})
    about = reference_to(orjson.loads(record.json))
    announce = Announce(about, failed_reason="FailedFinalizer", failed_message="{error}")
    return evolve(patch, announce=announce)


def set_status(kind: Kind, obj: Object, status: object) -> Iterator[Patch]:
    """Yield the write that replaces an object's status, if the new status differs."""
    with _without_values("status"):
        wanted, meta = to_data(status), obj["metadata"]
    if wanted is None or wanted == obj.get("status"):
        return
    if not isinstance(wanted, dict):
        raise TypeError(
            "Result.status must be a dict or an attrs instance, dataclass or pydantic model, "
            f"not a {type(status).__name__}"
        )
    if kind.definition is None and not kind.has_status:
        raise ValueError(f"a {kind.kind} has no status: leave out Result.status")
    body = [
        # With the version that was read, a status computed from a stale object is a conflict.
        {"op": "replace", "path": "/metadata/resourceVersion", "value": meta["resourceVersion"]},
        {"op": "add", "path": "/status", "value": wanted},
    ]
    yield Patch(
        kind.qualified,
        meta.get("namespace", ""),
        meta["name"],
        body,
        "json",
        "status" if kind.has_status else "",
        gone_ok=True,
        from_user=True,
        announce=Announce(
            reference_to(obj), failed_reason="FailedStatus", failed_message="{error}"
        ),
    )


def apply_children(
    owner: Object, children: object, owned: Sequence[Kind], manager: str
) -> Iterator[tuple[Kind, Patch]]:
    """Yield each child's kind, and the server-side apply that writes it with an owner reference.

    ``owned`` has the kinds that the controller owns, and ``manager`` is its field manager. Raises
    ValueError for a manifest that cannot be such a child.
    """
    about = reference_to(owner)
    announce = Announce(about, failed_reason="FailedApply", failed_message="{name}: {error}")
    with _without_values("children"):
        objects = list(to_objects(children))
    for child in objects:
        kind = _kind_of(child, owned)
        meta = child["metadata"]
        meta.pop("managedFields", None)  # An object that was read has them; an apply must not.
        namespace = _namespace_of(child, kind, about.namespace)
        others = [other for other in meta.get("ownerReferences", ()) if other["uid"] != about.uid]
        meta["ownerReferences"] = [*others, about.as_controller()]
        name = evolve(kind, version=child["apiVersion"].rpartition("/")[2]).qualified
        apply = Patch(name, namespace, meta["name"], child, "apply", manager=manager)
        yield kind, evolve(apply, announce=announce, from_user=True)


def has_other_owner(child: Cached, owner: Object) -> bool:
    """Check whether an object other than ``owner`` controls a child.

    As in controller-runtime, an owner that was recreated under the same name is the same owner.
    """
    if child.owner_uid in ("", owner["metadata"]["uid"]):
        return False
    references = orjson.loads(child.json)["metadata"]["ownerReferences"]
    controller = next(reference for reference in references if reference.get("controller"))
    groups = {found["apiVersion"].rpartition("/")[0] for found in (controller, owner)}
    same_name = (child.owner_kind, child.owner_name) == (owner["kind"], owner["metadata"]["name"])
    return not same_name or len(groups) > 1


def guarded(apply: Patch, cached: Cached | None, owner_uid: str) -> Patch:
    """Make an apply fail if another owner has got the child since the cache saw it.

    All owners share the controller's field manager, so the server would swap their references.
    """
    if cached is None:
        guard = {"resourceVersion": _NO_OBJECT_VERSION}
    else:
        guard = {"uid": cached.uid} if cached.owner_uid == owner_uid else cached.guard
    return evolve(apply, body={**apply.body, "metadata": guard | apply.body["metadata"]})


def applied_by_another(child: Object, ours: Iterable[str]) -> bool:
    """Check whether only field managers other than ``ours`` applied a child's owner reference."""
    managers = {
        entry["manager"]
        for entry in child["metadata"].get("managedFields", ())
        if entry["operation"] == "Apply"
        and "f:ownerReferences" in entry.get("fieldsV1", {}).get("f:metadata", {})
    }
    return bool(managers) and managers.isdisjoint(ours)


def delete_child(owner: Object, kind: Kind, child: Cached) -> Delete:
    """Delete a child that its owner no longer wants."""
    about = reference_to(owner)
    announce = Announce(about, failed_reason="FailedDelete", failed_message="{name}: {error}")
    return Delete(
        kind.qualified, child.namespace, child.name, child.uid, "Background", announce=announce
    )


@contextmanager
def _without_values(field: str) -> Iterator[None]:
    """Keep a validator's message, which may quote a Secret, out of Events and logs."""
    try:
        yield
    except Unreadable as error:
        raise ValueError(f"Result.{field}: {error.path}: its class rejects the value") from None


def _kind_of(child: object, owned: Iterable[Kind]) -> Kind:
    if not isinstance(child, dict) or not {"apiVersion", "kind", "metadata"} <= child.keys():
        raise ValueError(
            "each of Result.children must be a dict with apiVersion, kind and metadata"
        )
    if not child["metadata"].get("name"):
        raise ValueError(f"a {child['kind']} in Result.children has no metadata.name")
    group = child["apiVersion"].rpartition("/")[0]
    for kind in owned:
        if (kind.group, kind.kind) == (group, child["kind"]):
            return kind
    raise ValueError(
        f"Result.children has a {child['kind']}: add that kind to the controller's owns"
    )


def _namespace_of(child: Object, kind: Kind, of_owner: str) -> str:
    namespace: str = child["metadata"].get("namespace", of_owner) if kind.namespaced else ""
    title = f"{child['kind']} {child['metadata']['name']!r}"
    if of_owner and namespace != of_owner:
        raise ValueError(
            f"{title} is outside the namespace {of_owner!r}, so its owner cannot own it"
        )
    if kind.namespaced and not namespace:
        raise ValueError(f"{title} needs metadata.namespace, because its owner is cluster-scoped")
    return namespace
