"""The node authorizer's rules per resource. Pure, apart from reading the graph and the cache.

Checks that need the object (whose pod a status belongs to, which labels a node sets) are left to
admission. Source: the reference page "Using Node Authorization".
"""

from collections.abc import Callable

from kube_actors.apiserver.auth.authorization import Attributes
from kube_actors.apiserver.auth.node.graph import NodeGraph
from kube_actors.apiserver.cache import WatchCache

LEASES = "kube-node-lease"
_READ = frozenset(("get", "list", "watch"))
_WRITE = frozenset(("create", "update", "patch"))
_OWN = _WRITE | {"get", "delete"}
_CREATE = frozenset(("create",))

# Verbs that every node is allowed, by (group, resource).
_ALIKE: dict[tuple[str, str], frozenset[str]] = {
    ("", "events"): _WRITE,
    ("", "services"): _READ,
    ("authentication.k8s.io", "tokenreviews"): _CREATE,
    ("authorization.k8s.io", "localsubjectaccessreviews"): _CREATE,
    ("authorization.k8s.io", "subjectaccessreviews"): _CREATE,
    ("certificates.k8s.io", "certificatesigningrequests"): _READ | _CREATE,
    ("certificates.k8s.io", "clustertrustbundles"): _READ,
    ("node.k8s.io", "runtimeclasses"): _READ,
    ("storage.k8s.io", "csidrivers"): _READ,
}


class NodeRules:
    """The node authorizer's rules, which decide which API requests a kubelet may make."""

    def __init__(self, cache: WatchCache) -> None:
        self.graph = NodeGraph(cache)
        self._pods = cache.resource("", "pods")
        self._attachments = cache.resource("storage.k8s.io", "volumeattachments")
        self._slices = cache.resource("resource.k8s.io", "resourceslices")
        self._pod_certificates = cache.resource("certificates.k8s.io", "podcertificaterequests")
        self._special: dict[tuple[str, str], Callable[[str, Attributes], str | None]] = {
            ("", "configmaps"): self._watched,
            ("", "nodes"): self._node,
            ("", "persistentvolumeclaims"): self._volume_claim,
            ("", "persistentvolumes"): self._gotten,
            ("", "pods"): self._pod,
            ("", "secrets"): self._watched,
            ("", "serviceaccounts"): self._token,
            ("certificates.k8s.io", "podcertificaterequests"): self._pod_certificate,
            ("coordination.k8s.io", "leases"): self._lease,
            ("resource.k8s.io", "resourceclaims"): self._gotten,
            ("resource.k8s.io", "resourceslices"): self._slice,
            ("storage.k8s.io", "csinodes"): self._csi_node,
            ("storage.k8s.io", "volumeattachments"): self._attachment,
        }

    def refusal(self, node: str, attributes: Attributes) -> str | None:
        """Authorize a kubelet's request; return None if allowed, otherwise the reason."""
        if attributes.path:
            return ""
        special = self._special.get((attributes.group, attributes.resource))
        if special is not None:
            return special(node, attributes)
        return (
            None
            if attributes.verb in _ALIKE.get((attributes.group, attributes.qualified), ())
            else ""
        )

    def _related(self, node: str, attributes: Attributes) -> str | None:
        if not attributes.name:
            return "No Object name found"
        if self.graph.leads(node, attributes.resource, attributes.namespace, attributes.name):
            return None
        return _unrelated(node)

    def _watched(self, node: str, attributes: Attributes) -> str | None:
        """Authorize reading a Secret or ConfigMap; a list or watch must name a single object."""
        if attributes.verb not in _READ:
            return "can only read resources of this type"
        if attributes.subresource:
            return "cannot read subresource"
        if not attributes.namespace:
            return "can only read namespaced object of this type"
        return self._related(node, attributes)

    def _gotten(self, node: str, attributes: Attributes) -> str | None:
        refused = _only_get(attributes)
        return self._related(node, attributes) if refused is None else refused

    def _volume_claim(self, node: str, attributes: Attributes) -> str | None:
        if attributes.subresource != "status":
            return self._gotten(node, attributes)
        if attributes.verb not in ("update", "patch"):
            return "can only get/update/patch this type"
        return self._related(node, attributes)

    def _token(self, node: str, attributes: Attributes) -> str | None:
        if attributes.verb == "get" and not attributes.subresource:
            # Image credential providers read the ServiceAccount's annotations (KEP-4412).
            return self._related(node, attributes)
        if attributes.verb != "create" or not attributes.name:
            return "can only create tokens for individual service accounts"
        if attributes.subresource != "token":
            return "can only create token subresource of serviceaccount"
        return self._related(node, attributes)

    def _node(self, node: str, attributes: Attributes) -> str | None:
        if attributes.subresource == "status" and attributes.verb in ("update", "patch"):
            return None
        if attributes.subresource:
            return ""
        if attributes.verb in _READ:
            # Check the name, not the graph: a kubelet reads its Node before creating it.
            if attributes.name == node:
                return None
            what = f"'{attributes.name}'" if attributes.name else "all nodes"
            return f"node '{node}' cannot read {what}, only its own Node object"
        return None if attributes.verb in _WRITE else ""

    def _pod(self, node: str, attributes: Attributes) -> str | None:
        allowed = {
            "": ("create", "delete"),
            "eviction": ("create",),
            "status": ("update", "patch"),
        }
        if attributes.verb in allowed.get(attributes.subresource, ()):
            return None
        if attributes.subresource or attributes.verb not in _READ:
            return ""
        if attributes.verb != "get" and attributes.fields.required("spec.nodeName") == node:
            return None
        if not attributes.name:
            return "can only list/watch pods with spec.nodeName field selector"
        pod = self._pods.get(attributes.namespace, attributes.name)
        return None if pod is not None and pod.node == node else _unrelated(node)

    def _lease(self, node: str, attributes: Attributes) -> str | None:
        if attributes.verb not in _OWN:
            return "can only get, create, update, patch, or delete a node lease"
        if attributes.namespace != LEASES:
            return f'can only access leases in the "{LEASES}" system namespace'
        # For a create, the name is not known yet; admission checks it.
        if attributes.verb != "create" and attributes.name != node:
            return "can only access node lease with the same name as the requesting node"
        return None

    def _csi_node(self, node: str, attributes: Attributes) -> str | None:
        if attributes.verb not in _OWN:
            return "can only get, create, update, patch, or delete a CSINode"
        if attributes.subresource:
            return "cannot authorize CSINode subresources"
        if attributes.verb != "create" and attributes.name != node:
            return "can only access CSINode with the same name as the requesting node"
        return None

    def _attachment(self, node: str, attributes: Attributes) -> str | None:
        refused = _only_get(attributes)
        if refused is not None:
            return refused
        entry = self._attachments.get("", attributes.name)
        owner = entry.decode()["spec"].get("nodeName") if entry is not None else None
        return None if owner == node else _unrelated(node)

    def _slice(self, node: str, attributes: Attributes) -> str | None:
        if attributes.subresource:
            return "cannot authorize ResourceSlice subresources"
        if attributes.verb == "create":
            return None
        if attributes.verb in ("get", "update", "patch", "delete"):
            entry = self._slices.get("", attributes.name)
            owner = entry.decode()["spec"].get("nodeName") if entry is not None else None
            return None if owner == node else _unrelated(node)
        if attributes.verb not in ("list", "watch", "deletecollection"):
            return ""
        if attributes.fields.required("spec.nodeName") == node:
            return None
        return "can only list/watch/deletecollection resourceslices with nodeName field selector"

    def _pod_certificate(self, node: str, attributes: Attributes) -> str | None:
        if attributes.subresource:
            return "nodes may not access the status subresource of PodCertificateRequests"
        if attributes.verb == "get":
            entry = self._pod_certificates.get(attributes.namespace, attributes.name)
            owner = entry.decode()["spec"]["nodeName"] if entry is not None else None
            return None if owner == node else _unrelated(node)
        if attributes.verb not in _READ | _CREATE:
            return f"nodes may not {attributes.verb} podcertificaterequests"
        if attributes.verb == "create" or attributes.fields.required("spec.nodeName") == node:
            return None
        return "can only list/watch podcertificaterequests with nodeName field selector"


def _only_get(attributes: Attributes) -> str | None:
    if attributes.verb != "get":
        return "can only get individual resources of this type"
    return "cannot get subresource" if attributes.subresource else None


def _unrelated(node: str) -> str:
    return f"no relationship found between node '{node}' and this object"
