"""NodeRestriction admission plugin: a kubelet may write only its own objects and pods.

The authorizer checks the request; this plugin checks the objects. It restricts only nodes, even
where RBAC would allow them more. Each function raises the same 403 as Kubernetes.
"""

from kube_actors.apiserver.admission.node.restriction import (
    restrict_create,
    restrict_delete,
    restrict_subresource,
    restrict_update,
)
from kube_actors.apiserver.admission.node.tokens import restrict_token

__all__ = [
    "restrict_create",
    "restrict_delete",
    "restrict_subresource",
    "restrict_token",
    "restrict_update",
]
