"""NodeRestriction entry points: dispatch a node's writes to the check for each resource."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from kube_actors.api import Kind, Object, errors
from kube_actors.apiserver.admission.attributes import Admission
from kube_actors.apiserver.admission.node import own_objects, pods
from kube_actors.apiserver.admission.node.errors import NodeRestrictionError
from kube_actors.apiserver.request import User

_NODES, _PODS, _CLAIMS = ("", "nodes"), ("", "pods"), ("", "persistentvolumeclaims")
_WRITES = ("create", "update", "patch", "delete")
# Resources of which a node may write only the object that is named after it.
_OWN: dict[tuple[str, str], Callable[[str, Object], None]] = {
    _NODES: own_objects.check_node,
    ("coordination.k8s.io", "leases"): own_objects.check_lease,
    ("storage.k8s.io", "csinodes"): own_objects.check_csi_node,
}


def restrict_create(admission: Admission, obj: Object) -> None:
    """Raise ``StatusError`` 403 if the user is a node that may not create ``obj``."""
    if admission.user.node is None:
        return
    with _restricted(admission.user, admission.kind, obj) as (node, resource):
        if resource in _OWN:
            _OWN[resource](node, obj)
        if resource == _NODES:
            own_objects.check_new_node(node, obj)
        elif resource == _PODS:
            pods.check_new_pod(node, obj, admission.cache)
        elif resource == _CLAIMS:
            raise NodeRestrictionError("may only update PVC status")
        elif resource == ("resource.k8s.io", "resourceslices"):
            own_objects.check_new_slice(node, obj)
        elif resource == ("certificates.k8s.io", "certificatesigningrequests"):
            own_objects.check_signing_request(admission.user.name, obj)
        elif resource == ("certificates.k8s.io", "podcertificaterequests"):
            pods.check_certificate_request(node, admission.namespace, obj, admission.cache)


def restrict_update(user: User, kind: Kind, subresource: str, new: Object, old: Object) -> None:
    """Raise ``StatusError`` 403 for an update that a node may not make."""
    if user.node is None:
        return
    with _restricted(user, kind, old) as (node, resource):
        if resource in _OWN:
            _OWN[resource](node, old)
        if resource == _NODES:
            own_objects.check_changed_node(node, new, old)
        elif resource == _PODS:
            pods.check_changed_pod(node, subresource, new, old)
        elif resource == _CLAIMS:
            own_objects.check_changed_claim(node, subresource, new, old)


def restrict_delete(user: User, kind: Kind, old: Object, subresource: str = "") -> None:
    """Raise ``StatusError`` 403 if the user is a node that may not delete or evict ``old``."""
    if user.node is None:
        return
    with _restricted(user, kind, old) as (node, resource):
        if resource in _OWN:
            _OWN[resource](node, old)
        elif resource == _PODS:
            pods.check_leaving_pod(node, old, evicted=subresource == "eviction")
        elif resource == _CLAIMS:
            raise NodeRestrictionError("may only update PVC status")


def restrict_subresource(user: User, kind: Kind, name: str, subresource: str, verb: str) -> None:
    """Raise a 403 if a node writes a pod subresource other than status or eviction."""
    known = subresource in ("", "status", "eviction")
    if user.node is None or (kind.group, kind.plural) != _PODS or known or verb not in _WRITES:
        return
    text = f"unexpected pod subresource \"{subresource}\", only 'status' and 'eviction' are allowed"
    raise errors.forbidden(kind, name, text)


@contextmanager
def _restricted(user: User, kind: Kind, obj: Object) -> Iterator[tuple[str, tuple[str, str]]]:
    """Yield the node and the resource; turn ``NodeRestrictionError`` into a 403 for ``obj``."""
    try:
        if not user.node:
            raise NodeRestrictionError(f'could not determine node from user "{user.name}"')
        yield user.node, (kind.group, kind.plural)
    except NodeRestrictionError as refused:
        raise errors.forbidden(kind, errors.name_of(obj), str(refused)) from None
