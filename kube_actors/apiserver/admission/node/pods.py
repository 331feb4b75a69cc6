"""NodeRestriction checks for pods: a node creates only mirror pods and changes only its own."""

from collections.abc import Iterator
from typing import Any

from kube_actors.api import Object, errors
from kube_actors.api.validation import MIRROR
from kube_actors.apiserver.admission.node.errors import NodeRestrictionError
from kube_actors.apiserver.cache import WatchCache
from kube_actors.apiserver.objects import references

_NODES = errors.Resource("", "nodes", "Node")


def check_new_pod(node: str, pod: Object, cache: WatchCache) -> None:
    """Reject a pod that a kubelet creates, unless it is a mirror pod for its own node.

    The mirror pod must be owned by the Node and must not refer to API objects such as Secrets.
    Raises ``StatusError`` 404 if the owning Node does not exist yet.
    """
    if not references.is_mirror(pod):
        text = f'pod does not have "{MIRROR}" annotation, node "{node}" can only create'
        raise NodeRestrictionError(f"{text} mirror pods")
    if _node_of(pod) != node:
        raise NodeRestrictionError(
            f'node "{node}" can only create pods with spec.nodeName set to itself'
        )
    _check_owner(node, pod, cache)
    for kind, names in _referred(pod):
        if any(names):
            raise NodeRestrictionError(f'node "{node}" can not create pods that reference {kind}')


def _check_owner(node: str, pod: Object, cache: WatchCache) -> None:
    owners = pod["metadata"].get("ownerReferences") or []
    can = f'node "{node}" can only create pods with'
    if len(owners) > 1:
        raise NodeRestrictionError(f"{can} a single owner reference set to itself")
    owner: dict[str, Any] = owners[0] if owners else {}
    itself = ("v1", "Node", node)
    if (owner.get("apiVersion"), owner.get("kind"), owner.get("name")) != itself:
        raise NodeRestrictionError(f"{can} an owner reference set to itself")
    if not owner.get("controller"):
        raise NodeRestrictionError(f"{can} a controller owner reference set to itself")
    if owner.get("blockOwnerDeletion"):
        raise NodeRestrictionError(
            f'node "{node}" must not set blockOwnerDeletion on an owner reference'
        )
    entry = cache.resource("", "nodes").get("", node)
    if entry is None:
        raise errors.not_found(_NODES, node)
    uid, given = entry.decode()["metadata"]["uid"], owner.get("uid", "")
    if uid != given:
        raise NodeRestrictionError(f"node {node} UID mismatch: expected {given} got {uid}")


def _referred(pod: Object) -> Iterator[tuple[str, Iterator[Any]]]:
    spec = pod.get("spec") or {}
    yield "a service account", iter([spec.get("serviceAccountName") or spec.get("serviceAccount")])
    yield "secrets", references.secrets_of(pod)
    yield "configmaps", references.config_maps_of(pod)
    yield "persistentvolumeclaims", references.volume_claims_of(pod)
    yield "resourceclaims", iter(spec.get("resourceClaims") or ())
    volumes = spec.get("volumes") or ()
    yield "csidrivers (via CSI volumes)", references.csi_drivers_of(pod)
    yield "endpoints (via glusterFS volumes)", (volume.get("glusterfs") for volume in volumes)
    yield "clustertrustbundles", _projected(pod, "clusterTrustBundle")
    yield "podcertificates", _projected(pod, "podCertificate")


def _projected(pod: Object, kind: str) -> Iterator[Object]:
    """Yield the sources of one kind in a pod's projected volumes."""
    for volume in (pod.get("spec") or {}).get("volumes") or ():
        sources = (volume.get("projected") or {}).get("sources") or ()
        yield from (source[kind] for source in sources if kind in source)


def check_certificate_request(
    node: str, namespace: str, request: Object, cache: WatchCache
) -> None:
    """Reject a PodCertificateRequest unless a pod of this node has a volume that asks for it.

    A signer trusts the identities in the request, so each must be that of the stored object.
    """
    spec = request["spec"]
    if spec["nodeName"] != node:
        raise NodeRestrictionError(
            f'PodCertificateRequest.Spec.NodeName="{spec["nodeName"]}", which is not the '
            f'requesting node "{node}"'
        )
    named: dict[str, Object] = {}
    for role, scope in (("node", ""), ("pod", namespace), ("serviceAccount", namespace)):
        name, uid = spec[f"{role}Name"], spec[f"{role}UID"]
        entry = cache.resource("", f"{role.lower()}s").get(scope, name)
        if entry is None or (found := entry.decode())["metadata"]["uid"] != uid:
            raise NodeRestrictionError(f'there is no {role.lower()} "{name}" with the UID "{uid}"')
        named[role] = found
    pod, subject = named["pod"], f'pod "{namespace}/{spec["podName"]}"'
    if _node_of(pod) != node:
        raise NodeRestrictionError(
            f'{subject} is not running on node "{node}" named in the PodCertificateRequest'
        )
    if references.is_mirror(pod):
        raise NodeRestrictionError(f"{subject} is a mirror pod")
    if pod["spec"].get("serviceAccountName") != spec["serviceAccountName"]:
        raise NodeRestrictionError(f"{subject} has another serviceAccountName")
    if all(each["signerName"] != spec["signerName"] for each in _projected(pod, "podCertificate")):
        raise NodeRestrictionError(f'{subject} has no volume for the signer "{spec["signerName"]}"')


def check_changed_pod(node: str, subresource: str, new: Object, old: Object) -> None:
    """Reject a node's pod update unless it is a status update of one of its own pods.

    Even that must leave the labels and the resource claim statuses unchanged.
    """
    if subresource != "status":
        text = (
            f'unexpected operation "UPDATE", node "{node}" can only create and delete mirror pods'
        )
        raise NodeRestrictionError(text)
    if _node_of(old) != node:
        text = "can only update pod status for pods with spec.nodeName set to itself"
        raise NodeRestrictionError(f'node "{node}" {text}')
    if (old["metadata"].get("labels") or {}) != (new["metadata"].get("labels") or {}):
        raise NodeRestrictionError(f'node "{node}" cannot update labels through pod status')
    before, after = old.get("status") or {}, new.get("status") or {}
    if _claims(before) != _claims(after):
        raise NodeRestrictionError(f'node "{node}" cannot update resource claim statues')
    field = "extendedResourceClaimStatus"
    if before.get(field) != after.get(field):
        raise NodeRestrictionError(f'node "{node}" cannot update extended resource claim statuses')


def check_leaving_pod(node: str, pod: Object, *, evicted: bool) -> None:
    """Reject a kubelet's deletion or eviction of a pod that is not bound to its node."""
    if _node_of(pod) == node:
        return
    if evicted:
        raise NodeRestrictionError(
            f"node {node} can only evict pods with spec.nodeName set to itself"
        )
    raise NodeRestrictionError(
        f'node "{node}" can only delete pods with spec.nodeName set to itself'
    )


def _node_of(pod: Object) -> str:
    return (pod.get("spec") or {}).get("nodeName") or ""


def _claims(status: Object) -> list[tuple[Any, Any]]:
    claims = status.get("resourceClaimStatuses") or ()
    return [(claim.get("name"), claim.get("resourceClaimName")) for claim in claims]
