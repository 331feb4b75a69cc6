"""OwnerReferencesPermissionEnforcement: owner references need the rights that they imply.

The garbage collector deletes an object whose owners are gone, so changing its owners needs
``delete`` on it. ``blockOwnerDeletion`` delays an owner's deletion, so it needs ``update`` on the
owner's ``finalizers``. Source: ``plugin/pkg/admission/gc`` of Kubernetes.
"""

from typing import Final

from kube_actors.api import Object, errors
from kube_actors.apiserver.auth import Attributes
from kube_actors.apiserver.call import Call

NAME: Final = "OwnerReferencesPermissionEnforcement"
_FINALIZE_ANYTHING: Final = Attributes("update", "*", "*", "finalizers", name="*")


def validate(call: Call, new: Object, old: Object | None) -> None:
    """Raise ``StatusError`` 403 if the caller may not give ``new`` its owner references."""
    kind, subresource, authorizer = call.kind, call.target.subresource, call.server.authorizer
    owners, previous = _owners(new), _owners(old) if old else []
    if owners == previous or (kind.group_resource, subresource) == ("pods", "status"):
        return
    name, namespace = errors.name_of(new), call.namespace

    def require(attributes: Attributes, detail: str) -> None:
        if not authorizer.allows(call.user, attributes):
            # Upstream also prints the authorizer's error, which is nil.
            reason = authorizer.refusal(call.user, attributes)
            raise errors.forbidden(kind, name, f"{detail}: {reason}, <nil>")

    if old is not None:
        deletion = Attributes("delete", kind.group, kind.plural, subresource, namespace, name)
        require(deletion, "cannot set an ownerRef on a resource you can't delete")
    was_blocking = {each["uid"]: each.get("blockOwnerDeletion") for each in previous}
    for owner in owners:
        starts_blocking = owner.get("blockOwnerDeletion") and not was_blocking.get(owner["uid"])
        if not starts_blocking or authorizer.allows(call.user, _FINALIZE_ANYTHING):
            continue
        version, kind_name = owner["apiVersion"], owner["kind"]
        if (owner_kind := call.server.kinds.by_kind(version, kind_name)) is None:
            raise errors.forbidden(
                kind,
                name,
                "cannot set blockOwnerDeletion in this case because cannot find RESTMapping for "
                f'APIVersion {version} Kind {kind_name}: no matches for kind "{kind_name}" in '
                f'version "{version}"',
            )
        group, plural = owner_kind.group, owner_kind.plural
        scope = namespace if owner_kind.namespaced else ""
        require(
            Attributes("update", group, plural, "finalizers", scope, owner["name"]),
            "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't "
            "set finalizers on",
        )


def _owners(obj: Object) -> list[Object]:
    return obj["metadata"].get("ownerReferences") or []
