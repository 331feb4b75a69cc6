"""NodeRestriction checks for Nodes, Leases, CSINodes, ResourceSlices, CSRs and claims. Pure."""

from typing import Any

from cryptography.x509.oid import NameOID

from kube_actors.api import Object, restricted_labels
from kube_actors.apiserver.admission.certificates import requested_subject
from kube_actors.apiserver.admission.node.errors import NodeRestrictionError

_LEASES = "kube-node-lease"
_KUBELET_SIGNERS = ("kubernetes.io/kubelet-serving", "kubernetes.io/kube-apiserver-client-kubelet")
_NODE_USER = "system:node:"
# The status fields that a kubelet updates when it expands a volume.
_CLAIM_STATUS = ("allocatedResourceStatuses", "allocatedResources", "capacity", "conditions")


def check_node(node: str, obj: Object) -> None:
    """Reject a kubelet's write to any Node object other than its own."""
    name = obj["metadata"].get("name", "")
    if name != node:
        raise NodeRestrictionError(f'node "{node}" is not allowed to modify node "{name}"')


def check_new_node(node: str, obj: Object) -> None:
    """Reject a Node that a kubelet registers with restricted labels or a ``configSource``.

    Restricted labels could attract workloads that are meant for other nodes.
    """
    if (obj.get("spec") or {}).get("configSource") is not None:
        text = f'node "{node}" is not allowed to create pods with a non-nil configSource'
        raise NodeRestrictionError(text)
    labels = restricted_labels(_labels(obj))
    if labels:
        text = f'node "{node}" is not allowed to set the following labels: {", ".join(labels)}'
        raise NodeRestrictionError(text)


def check_changed_node(node: str, new: Object, old: Object) -> None:
    """Reject a kubelet's update of its Node that changes a protected field.

    These are ``configSource``, the taints, the owner references and the restricted labels.
    """
    was, becomes = old.get("spec") or {}, new.get("spec") or {}
    source = becomes.get("configSource")
    if source is not None and source != was.get("configSource"):
        text = f'node "{node}" is not allowed to update configSource to a new non-nil configSource'
        raise NodeRestrictionError(text)
    if (becomes.get("taints") or []) != (was.get("taints") or []):
        raise NodeRestrictionError(f'node "{node}" is not allowed to modify taints')
    if _owners(new) != _owners(old):
        # Otherwise a nonexistent owner would make the garbage collector delete the Node.
        raise NodeRestrictionError(f'node "{node}" is not allowed to modify ownerReferences')
    before, after = _labels(old), _labels(new)
    changed = (key for key in {**before, **after} if before.get(key) != after.get(key))
    labels = restricted_labels(changed)
    if labels:
        raise NodeRestrictionError(f"is not allowed to modify labels: {', '.join(labels)}")


def check_lease(node: str, obj: Object) -> None:
    """Reject a kubelet's write to any Lease other than its own node's heartbeat Lease."""
    if obj["metadata"].get("namespace") != _LEASES:
        raise NodeRestrictionError(f'can only access leases in the "{_LEASES}" system namespace')
    if obj["metadata"].get("name") != node:
        raise NodeRestrictionError(
            "can only access node lease with the same name as the requesting node"
        )


def check_csi_node(node: str, obj: Object) -> None:
    """Reject a kubelet's write to the CSINode of another node."""
    if obj["metadata"].get("name") != node:
        raise NodeRestrictionError(
            "can only access CSINode with the same name as the requesting node"
        )


def check_new_slice(node: str, obj: Object) -> None:
    """Reject a ResourceSlice whose ``nodeName`` is not this node."""
    if (obj.get("spec") or {}).get("nodeName") != node:
        raise NodeRestrictionError(
            "can only create ResourceSlice with the same NodeName as the requesting node"
        )


def check_signing_request(user: str, obj: Object) -> None:
    """Reject a kubelet's CertificateSigningRequest for the certificate of another node."""
    spec = obj.get("spec") or {}
    if spec.get("signerName") not in _KUBELET_SIGNERS:
        return
    try:
        subject = requested_subject(obj)
    except ValueError as error:
        raise NodeRestrictionError(f"unable to parse csr: {error}") from None
    names = [each.value for each in subject.get_attributes_for_oid(NameOID.COMMON_NAME)]
    if any(str(name).startswith(_NODE_USER) and name != user for name in names):
        raise NodeRestrictionError(f"can only create a node CSR with CN={user}")


def check_changed_claim(node: str, subresource: str, new: Object, old: Object) -> None:
    """Reject a kubelet's PVC update unless it changes only the volume expansion status."""
    if subresource != "status":
        raise NodeRestrictionError("may only update PVC status")
    if _without_growth(new) != _without_growth(old):
        text = "is not allowed to update fields other than status.capacity and status.conditions"
        raise NodeRestrictionError(f'node "{node}" {text}')


def _without_growth(claim: Object) -> dict[str, Any]:
    dropped = ("resourceVersion", "managedFields")
    metadata = {key: value for key, value in claim["metadata"].items() if key not in dropped}
    status = {
        key: value for key, value in (claim.get("status") or {}).items() if key not in _CLAIM_STATUS
    }
    return {**claim, "metadata": metadata, "status": status}


def _labels(obj: Object) -> dict[str, str]:
    return dict(obj["metadata"].get("labels") or {})


def _owners(obj: Object) -> list[Any]:
    return list(obj["metadata"].get("ownerReferences") or ())
